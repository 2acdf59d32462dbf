import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { describe, expect, test } from 'vitest';

const SRC = resolve(import.meta.dirname, '../src');

/** The layers of src, from the top down: each imports only from those below it. */
const LAYERS = [
  'main.ts',
  'registry.ts',
  'addons',
  'discovery',
  'statefulsets',
  'claims',
  'replace',
  'restore',
  'repair',
  'serve',
  'cli',
  'status',
  'kubernetes',
  'webhook',
  'telemetry',
  'etcd',
  'decision',
  'pods',
  'objects',
  'tls',
  'concurrency',
  'text',
];

/** The add-ons that the default installation runs. The others are in `addons`. */
const BUILT_IN = ['claims', 'discovery', 'statefulsets'];

/** In folders that do I/O, upper layers may import only these files: ports, and pure modules. */
const PORTS_ONLY: Readonly<Record<string, RegExp>> = {
  etcd: /^etcd\/(types|connect)\.ts$/,
};

/** Tests of add-ons that stand with those on a real API server, that race against the core, or that need auto-protect. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  'integration/control-plane-manifests.test.ts': 'discovery',
  'e2e/locks.test.ts': 'addons/locks',
  'e2e/policy-and-table.test.ts': 'claims',
  'kubernetes/guards/ledger-races.test.ts': 'claims',
  'discovery/auto/by-metrics/beginning.test.ts': 'claims',
  'discovery/auto/by-metrics/secured-etcd.ts': 'statefulsets',
};

function listFiles(folder: string): readonly string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((f) => f.endsWith('.ts'));
}

interface Import {
  readonly file: string;
  readonly target: string;
}

/** Files are named from that folder, what they import from src. */
function listImports(folder = SRC): readonly Import[] {
  return listFiles(folder).flatMap((file) => {
    const text = readFileSync(join(folder, file), 'utf8');
    const found = text.matchAll(/(?:from|import)\s*\(?\s*'(\.[^']+)'/g);
    return [...found].map(([, path]) => ({
      file,
      target: relative(SRC, resolve(folder, dirname(file), path ?? '')),
    }));
  });
}

function getTopFolder(file: string): string {
  return file.split('/')[0] ?? file;
}

/** Returns the directory of the file's add-on, such as `claims` or `addons/locks`, or null if it is in none. */
function addOn(file: string): string | null {
  if (BUILT_IN.includes(getTopFolder(file))) return getTopFolder(file);
  return /^addons\/[^/]+(?=\/)/.exec(file)?.[0] ?? null;
}

describe('the layout of src', () => {
  test('assigns every folder and file to a layer', () => {
    expect([...new Set(listFiles(SRC).map(getTopFolder))].sort()).toEqual([...LAYERS].sort());
  });

  test('imports never point to a higher layer', () => {
    const wrong = listImports().filter(({ file, target }) => {
      const [from, to] = [getTopFolder(file), getTopFolder(target)];
      return from !== to && !target.startsWith('..') && LAYERS.indexOf(to) < LAYERS.indexOf(from);
    });
    expect(wrong).toEqual([]);
  });

  // The linter's rule against cycles ignores dynamic imports.
  test('no file imports itself through other files', () => {
    const imports = Map.groupBy(listImports(), ({ file }) => file);
    const visited = new Set<string>();
    const findCycles = (file: string, path: readonly string[]): readonly string[] => {
      if (path.includes(file)) return [[...path.slice(path.indexOf(file)), file].join(' -> ')];
      if (visited.has(file)) return [];
      visited.add(file);
      return (imports.get(file) ?? []).flatMap(({ target }) => findCycles(target, [...path, file]));
    };
    expect([...imports.keys()].flatMap((file) => findCycles(file, []))).toEqual([]);
  });

  test('no add-on imports another', () => {
    const wrong = listImports().filter(({ file, target }) => {
      const [from, to] = [addOn(file), addOn(target)];
      return from !== null && to !== null && from !== to;
    });
    expect(wrong).toEqual([]);
  });

  test('an add-on is registered in one line, and loaded only when one of its hooks is called', () => {
    const lines = readFileSync(join(SRC, 'registry.ts'), 'utf8').split('\n');
    const registered = lines.flatMap((line) => [...new Set(line.match(/(?<==> import\('\.\/)[^']+/g)?.map(addOn))]);
    const folders = [...BUILT_IN, ...readdirSync(join(SRC, 'addons')).map((name) => `addons/${name}`)];
    expect(registered.map(String).sort()).toEqual(folders.sort());
    expect(lines.filter((line) => /^import (?!type)/.test(line))).toEqual([]);
    expect(listImports().filter(({ file, target }) => file === 'main.ts' && addOn(target) !== null)).toEqual([]);
  });

  test.each(['test', 'scripts', 'bench'])(
    "in %s, only an add-on's own tests import the add-on or its tests",
    (folder) => {
      const wrong = listImports(join(SRC, '..', folder)).filter(({ file, target }) => {
        const imported = addOn(target.replace('../test/', ''));
        return imported !== null && imported !== addOn(file) && imported !== ELSEWHERE[file];
      });
      expect(wrong).toEqual([]);
    },
  );

  test('no test imports add-ons through the registry', () => {
    const wrong = listImports(import.meta.dirname).filter(({ target }) => target === 'registry.ts');
    expect(wrong).toEqual([]);
  });

  test('etcd is used through its interface, and only cli, serve and replace connect to it', () => {
    const wrong = listImports().filter(({ file, target }) => {
      const ports = PORTS_ONLY[getTopFolder(target)];
      if (ports === undefined || getTopFolder(file) === getTopFolder(target)) return false;
      if (target === 'etcd/connect.ts') return !['cli', 'serve', 'replace'].includes(getTopFolder(file));
      return !ports.test(target);
    });
    expect(wrong).toEqual([]);
  });

  test('the options of a command import only the shared options', () => {
    const wrong = listImports().filter(
      ({ file, target }) =>
        file.startsWith('cli/options/') &&
        /^cli\/options[./]/.test(target) &&
        !/^cli\/options\/(arguments|kubernetes|object-names)\.ts$/.test(target),
    );
    expect(wrong).toEqual([]);
  });

  test('the certificate code imports only its interfaces and helpers, and never reads the clock', () => {
    const wrong = listImports().filter(
      ({ file, target }) =>
        file.startsWith('serve/certificates/') &&
        !/^(serve\/certificates\/.*|(text|objects)\/.*|kubernetes\/api\/(api|resources)|webhook\/server\/certificate)\.ts$/.test(
          target,
        ),
    );
    expect(wrong).toEqual([]);
    for (const file of listFiles(join(SRC, 'serve/certificates'))) {
      expect(readFileSync(join(SRC, 'serve/certificates', file), 'utf8'), `in ${file}`).not.toMatch(
        /Date\.now|new Date\(\)|performance\.|Math\.random/,
      );
    }
  });

  test('the decision code uses no library, clock or environment', () => {
    for (const file of listFiles(join(SRC, 'decision'))) {
      const text = readFileSync(join(SRC, 'decision', file), 'utf8');
      const imported = [...text.matchAll(/from '([^']+)'/g)].map(([, path = '']) =>
        path.startsWith('.') ? relative(SRC, resolve(SRC, 'decision', dirname(file), path)) : path,
      );
      expect(
        imported.filter((path) => !/^(decision|text)\//.test(path)),
        `in ${file}`,
      ).toEqual([]);
      expect(text, `in ${file}`).not.toMatch(/Date\.now|new Date\(\)|process\.|performance\.|Math\.random/);
    }
  });

  test.each(['restore', 'replace'])(
    '%s plans without I/O, runs through its ports, and is loaded only by its command',
    (folder) => {
      const rooms = ['command.ts', 'io', 'run', 'plan'];
      const getDepth = (file: string): number => rooms.findIndex((room) => file.startsWith(`${folder}/${room}`));
      const inward = listImports().filter(({ file, target }) => file !== 'main.ts' && getDepth(target) >= 0);
      expect(inward.filter(({ file, target }) => getDepth(file) < 0 || getDepth(file) > getDepth(target))).toEqual([]);
      for (const file of listFiles(SRC).filter((path) => getDepth(path) >= rooms.indexOf('run'))) {
        expect(readFileSync(join(SRC, file), 'utf8'), `in ${file}`).not.toMatch(/'node:(?!path')|Date\.now|process\./);
      }
    },
  );

  test('no file is read directly as UTF-8, bypassing the shared decoder', () => {
    const found = listFiles(SRC).filter((file) =>
      /readFile\w*\([^;]*['"]utf-?8['"]/.test(readFileSync(join(SRC, file), 'utf8')),
    );
    expect(found).toEqual([]);
  });
});
