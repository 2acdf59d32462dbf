import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { describe, expect, test } from 'vitest';
import { findIncomplete, findMissingPart, NEEDS, NEEDS_ON_OLDEST, listNeeds } from './parts.ts';
import { MissingBinary } from '../programs/require-binary.ts';

const ROOT = resolve(import.meta.dirname, '../../..');
const FILES = readdirSync(join(ROOT, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .map((file) => join('test', file))
  .sort();

/** Patterns in a test's source, each with the part that it shows the test needs. */
const PART_PATTERNS: readonly (readonly [RegExp, string])[] = [
  [/requireBinary\('kube-apiserver'/, 'kubernetes'],
  [/\bfindPinnedBinaries\('--oldest'/, 'oldest kubernetes'],
  [/\.startControllerManager\(/, 'kube-controller-manager'],
  [/\.startScheduler\(/, 'kube-scheduler'],
  [/\bfindCurrentKubectl\(/, 'current kubectl'],
  [/\bfindHelmBinary\(/, 'helm'],
  [/^import \{[^}]*\b(HELM_MAJORS|HelmMajor)\b/m, 'helm 3'],
  [/^import \{[^}]*\b(HELM_MAJORS|HelmMajor)\b/m, 'helm 4'],
  [/\bfindImageNode\(/, 'image Node'],
  [/\bfindLoginEtcd\(/, 'login etcd'],
  [/\bfindNewerEtcd\(/, 'newer etcd'],
  [/\bfindOtherNode\(/, 'other Nodes'],
  [/\b(buildEarlierProgram|readEarlierFile)\(/, 'history'],
  [/requirePlatform\('linux'\)/, 'linux'],
];
/** Programs that need no entry in NEEDS: bash is everywhere, and the others come with kube-apiserver. */
const NO_PARTS = new Set(['bash', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl']);

function readText(file: string): string {
  return readFileSync(join(ROOT, file), 'utf8');
}

/** Returns the file and all files of test/ that it imports, directly or not. Type imports are ignored. */
function collectImports(file: string, found = new Set<string>()): ReadonlySet<string> {
  if (found.has(file)) return found;
  found.add(file);
  const imports = readText(file).matchAll(/^(?:import|export) (?!type )[^;]*?'(\.[^']+\.ts)'/gm);
  for (const [, path = ''] of imports) {
    const target = relative(ROOT, resolve(ROOT, dirname(file), path));
    // Unit tests only list the scenarios of test/cluster, and run none.
    if (target.startsWith('test/') && !target.includes('/scenarios/')) collectImports(target, found);
  }
  return found;
}

function listNeededParts(file: string): readonly string[] {
  const texts = [...collectImports(file)].map(readText);
  const programs = texts.flatMap((text) =>
    [...text.matchAll(/requireBinary\('([^']+)'/g)].map(([, name = '']) => name),
  );
  const parts = PART_PATTERNS.filter(([pattern]) => texts.some((text) => pattern.test(text)));
  const all = [...programs.filter((name) => !NO_PARTS.has(name)), ...parts.map(([, p]) => p)];
  return [...new Set(all)].sort();
}

function mapToNeededParts(files: readonly string[]): Readonly<Record<string, readonly string[]>> {
  const needs = files.map((file) => [file, listNeededParts(file)] as const);
  return Object.fromEntries(needs.filter(([, parts]) => parts.length > 0));
}

function isOfProcesses(file: string): boolean {
  return /^test\/(integration|e2e)\//.test(file);
}

describe('the table of parts', () => {
  test('matches what the integration and e2e files require', () => {
    const table = Object.entries(NEEDS).map(([file, parts]) => [file, parts.toSorted()] as const);
    expect(Object.fromEntries(table)).toEqual(mapToNeededParts(FILES.filter(isOfProcesses)));
  });

  test('lists no other tests, which need no parts', () => {
    // This file mentions parts, but does not use them.
    const own = relative(ROOT, import.meta.filename);
    const others = FILES.filter((file) => !isOfProcesses(file) && file !== own);
    expect(others.length).toBeGreaterThan(100);
    expect(mapToNeededParts(others)).toEqual({});
  });

  test('can be checked, since tests require their programs by literal name', () => {
    const unnamed = FILES.filter((file) => isOfProcesses(file))
      .flatMap((file) => [...collectImports(file)])
      .filter((file) => /(?<!function )requireBinary\((?!')/.test(readText(file)));
    // These tests build their own PATH from programs that every system has.
    expect([...new Set(unnamed)]).toEqual([
      'test/integration/deploy-scripts.test.ts',
      'test/integration/download.test.ts',
      'test/integration/prometheus-script.test.ts',
    ]);
  });
});

function lackTerminal(part: string): Promise<string | undefined> {
  return Promise.resolve(['tmux', 'fish'].includes(part) ? `no ${part}` : undefined);
}

function lackOldest(part: string): Promise<string | undefined> {
  return Promise.resolve(part === 'oldest kubernetes' ? 'none' : undefined);
}

describe('without a part', () => {
  test('a file that needs it is skipped, and everything it lacks is named', async () => {
    expect([...(await findIncomplete(listNeeds('test/integration/'), lackTerminal))]).toEqual([
      ['test/integration/completion.test.ts', 'no tmux. no fish'],
      ['test/integration/terminal.test.ts', 'no tmux'],
    ]);
    expect([...(await findIncomplete(listNeeds('test/e2e/webhook'), lackTerminal))]).toEqual([]);
  });

  test('each part is looked up once, and a shared cause is reported once', async () => {
    const asked: string[] = [];
    const files = await findIncomplete(listNeeds('test/e2e/'), (part) => {
      asked.push(part);
      return Promise.resolve(part.startsWith('kube') ? 'no Kubernetes' : undefined);
    });
    expect(new Set(asked).size).toBe(asked.length);
    expect(files.get('test/e2e/controllers.test.ts')).toBe('no Kubernetes');
  });

  test('files that run again on the oldest Kubernetes also need that version', async () => {
    const files = [...(await findIncomplete(NEEDS_ON_OLDEST, lackOldest)).keys()];
    expect(files).toEqual(NEEDS_ON_OLDEST.map(([file]) => file));
    expect(files.filter((file) => NEEDS[file]?.includes('kubernetes') !== true)).toEqual([]);
    const firstRun = await findIncomplete(listNeeds('test/e2e/'), lackOldest);
    expect(files.filter((file) => firstRun.has(file))).toEqual([]);
  });

  test.each(['kube-controller-manager', 'kube-scheduler'])('only Linux is told to fetch %s', (name) => {
    expect(new MissingBinary(name, 'linux').message).toContain('scripts/kubernetes.sh');
    expect(new MissingBinary(name, 'darwin').message).not.toContain('scripts/kubernetes.sh');
  });

  test('the message names the program that is not installed', async () => {
    expect(await findMissingPart('no-such-program')).toBe('no-such-program is not installed');
    expect(await findMissingPart('sh')).toBeUndefined();
  });
});
