/* Compares the paths that etcd-guard reads from random start scripts with those that a real shell gives to etcd. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { UNKNOWN_VALUE } from '../../src/pods/etcd-config/environment.ts';
import { getEtcdPaths } from '../../src/pods/etcd-config/paths.ts';
import { readSettings, type DataLocation } from '../../src/restore/plan/settings.ts';
import { countCases, FuzzError, getSeed, Random, report, Tally } from '../fuzz/random.ts';
import { buildStartScript, LIBRARY_PATH } from '../fuzz/start-scripts.ts';
import { buildMember } from '../restore/objects.ts';

const directory = mkdtempSync(join(tmpdir(), 'start-scripts-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** Stands in for etcd, and prints the data directory that it was given. */
const ETCD = `#!/bin/sh
dir=$ETCD_DATA_DIR
while [ $# -gt 0 ]; do
  case $1 in --data-dir=*) dir=\${1#*=} ;; --data-dir) dir=$2 ;; esac
  shift
done
echo "dir:$dir"
`;
writeFileSync(join(directory, 'etcd'), ETCD, { mode: 0o755 });

const SHELLS = ['sh', 'bash'];
const OVERRIDING_LIBRARY = 'A=/sourced\nchange() { B=/changed; export ETCD_DATA_DIR=/changed; }\n';

/** Returns a library that keeps the variables which the pod sets, as the webhook assumes. */
const buildModestLibrary = ({ env }: Case): string => {
  const isSet = (variable: string): boolean => env.some(({ name, value }) => name === variable && value !== '');
  return `${isSet('A') ? '' : 'A=/sourced'}\nchange() { ${isSet('B') ? ':' : 'B=/changed'}; }\n`;
};

type Case = ReturnType<typeof buildStartScript>;

/** Returns the data directory of each etcd that the script starts. */
function runScript(shell: string, { script, env }: Case, library: string): readonly string[] {
  writeFileSync(join(directory, 'library'), library);
  const variables = Object.fromEntries(env.map(({ name, value }) => [name, value]));
  const options = { cwd: directory, env: { ...variables, PATH: `${directory}:/usr/bin:/bin` } };
  const output = execFileSync(shell, ['-c', script.replaceAll(LIBRARY_PATH, './library')], {
    ...options,
    encoding: 'utf8',
    stdio: 'pipe',
  });
  return output.match(/(?<=^dir:).*/gm) ?? [];
}

test.each(SHELLS)(
  'each part of a data directory that is not unknown is what %s gives to etcd',
  (shell) => {
    const tally = new Tally();
    for (let index = 0; index < countCases(400); index++) {
      const given = buildStartScript(new Random(getSeed(index)));
      const container = { name: 'etcd', command: [shell, '-c', given.script], env: given.env };
      const [known = '', unknown] = (getEtcdPaths(container, {}).dataDir ?? '').split(UNKNOWN_VALUE);
      tally.add(unknown === undefined ? 'known' : 'unknown');
      if (known === '' && unknown !== undefined) continue;
      const isWrong = (real: string): boolean => (unknown === undefined ? real !== known : !real.startsWith(known));
      const wrong = runScript(shell, given, buildModestLibrary(given)).find(isWrong);
      if (wrong !== undefined) throw new FuzzError(index, JSON.stringify(given), `read "${known}", but got "${wrong}"`);
    }
    report(`start scripts in ${shell}`, tally.counts);
    expect(tally.counts['known']).toBeGreaterThan(countCases(50));
  },
  600_000,
);

/** Mounts the PVC at the root, so that each directory is on it. */
async function locateData({ script, env }: Case, isMounted: boolean): Promise<DataLocation> {
  const files = new Map([
    ['/volumes/config/start.sh', script],
    ['/volumes/config/library.sh', isMounted ? OVERRIDING_LIBRARY : ''],
  ]);
  const volumeMounts = [
    { name: 'data', mountPath: '/' },
    { name: 'config', mountPath: '/config' },
  ];
  const { location } = await readSettings({
    member: buildMember({ command: isMounted ? ['sh', '/config/start.sh'] : ['sh', '-c', script], volumeMounts }),
    variables: new Map(env.map(({ name, value }) => [name, value])),
    flags: [],
    isOnlyMember: true,
    readFile: (path) => Promise.resolve(files.get(path) ?? ''),
  });
  return location;
}

test.each(SHELLS)(
  'the restore takes the directory that %s gives to etcd, unless it guesses past a file that it cannot read',
  async (shell) => {
    const tally = new Tally();
    for (let index = 0; index < countCases(500); index++) {
      const given = buildStartScript(new Random(getSeed(index)));
      const isMounted = index % 2 === 0;
      const location = await locateData(given, isMounted);
      tally.add(location.kind);
      if (location.kind === 'unknown') continue;
      const { snap } = location.layout;
      const library = location.kind === 'certain' || isMounted ? OVERRIDING_LIBRARY : '';
      // A script's only path is a guess even if it never reaches etcd. No files then confirm it.
      const wrong = runScript(shell, given, library).find(
        (real) => (real !== '' || location.kind === 'certain') && join('/volumes/data', real, 'member/snap') !== snap,
      );
      if (wrong !== undefined) throw new FuzzError(index, JSON.stringify(given), `read "${snap}", but got "${wrong}"`);
    }
    report(`the restore's start scripts in ${shell}`, tally.counts);
    expect(tally.counts['certain']).toBeGreaterThan(countCases(50));
  },
  600_000,
);
