/* Compares the paths that etcd-guard reads from random start scripts with those that a real shell gives to etcd. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { UNKNOWN_VALUE } from '../../src/pods/etcd-config/environment.ts';
import { getEtcdPaths } from '../../src/pods/etcd-config/paths.ts';
import { countCases, FuzzError, getSeed, Random, report, Tally } from '../fuzz/random.ts';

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
writeFileSync(join(directory, 'library'), 'A=/sourced\nchange() { B=/changed; }\n');

const NAMES = ['A', 'A', 'B', 'ETCD_DATA_DIR'];

function buildValue(random: Random): string {
  const name = random.pick(NAMES);
  const path = random.pick(['/data', '/data/db', '/tmp/db']);
  const operator = random.pick([':-', ':-', '-', ':=', '=', ':+', '%']);
  const nested = `\${${name}:-\${${random.pick(NAMES)}${operator}${path}}}`;
  const value = random.pick([path, path, `$${name}`, `\${${name}}/x`, `\${${name}${operator}${path}}`, nested]);
  return random.pick([value, value, `"${value}"`, `"${value}"`, `'${value}'`, '""', `"$(echo ${value})"`]);
}

function buildStart(random: Random): string {
  const value = buildValue(random);
  const flags = random.pick([`--data-dir=${value}`, `--name x \\\n  --data-dir ${value}`, '--name x']);
  return `${random.pick(['', '', `${random.pick(NAMES)}=${buildValue(random)} `])}etcd ${flags}`;
}

function buildSimpleCommand(random: Random): string {
  const [name, value] = [random.pick(NAMES), buildValue(random)];
  if (random.oneIn(8)) return buildStart(random);
  if (!random.oneIn(3)) return `${random.pick(['', 'export '])}${name}=${value}`;
  return random.pick([
    `: ${value}`,
    `: "\${${name}:=/default}"`,
    `export ${name}`,
    `unset ${name}`,
    `read -r ${name} </dev/null`,
    `eval '${name}=/evaluated'`,
    `export $(echo ${name}=/computed)`,
    `${name}=${value} true`,
    `true "${name}=/quoted; fi" >/dev/null 2>&1`,
    '. ./library',
    'change 2>/dev/null',
    'later 2>/dev/null',
  ]);
}

function buildCommand(random: Random, depth: number): string {
  if (depth === 0 || !random.oneIn(3)) return buildSimpleCommand(random);
  const [first, second] = [buildCommand(random, depth - 1), buildCommand(random, depth - 1)];
  const condition = random.pick(['true', 'false']);
  return random.pick([
    `if ${condition}; then ${first}; else ${second}; fi`,
    `if ${condition}\nthen\n${first}\n${second}\nfi`,
    `${condition} && ${first} && ${second}`,
    `${condition} &&\n${first} || ${second}`,
    `${condition} || ${first} && ${second}`,
    `${first} | cat`,
    `${first} && true & wait`,
    `( ${first}; ${second} )`,
    `{ ${first}; ${second}; }`,
    `case ${condition} in true | yes) ${first} ;; *) ${second} ;; esac`,
    `for ${random.pick(['i', 'A'])} in /one /two; do ${first}; ${second}; done`,
    `later() { ${buildSimpleCommand(random).replace('later', 'true')}; }`,
    `true # it's A=/comment\n${first}`,
    `true <<EOF\nA=/document's\nEOF\n${first}`,
  ]);
}

function buildCase(random: Random) {
  const commands = Array.from({ length: random.below(5) }, () => buildCommand(random, 2));
  const script = [...commands, buildStart(random), 'true'].join(random.pick(['\n', '; ']));
  const env = random.pickSome([...new Set(NAMES)], 2).map((name) => ({ name, value: random.pick(['/env', '']) }));
  return { script, env };
}

/** Returns the data directory of each etcd that the script starts. */
function runScript(shell: string, { script, env }: ReturnType<typeof buildCase>): readonly string[] {
  const variables = Object.fromEntries(env.map(({ name, value }) => [name, value]));
  const options = { cwd: directory, env: { ...variables, PATH: `${directory}:/usr/bin:/bin` } };
  const output = execFileSync(shell, ['-c', script], { ...options, encoding: 'utf8', stdio: 'pipe' });
  return output.match(/(?<=^dir:).*/gm) ?? [];
}

test.each(['sh', 'bash'])(
  'each part of a data directory that is not unknown is what %s gives to etcd',
  (shell) => {
    const tally = new Tally();
    for (let index = 0; index < countCases(400); index++) {
      const given = buildCase(new Random(getSeed(index)));
      const container = { name: 'etcd', command: [shell, '-c', given.script], env: given.env };
      const [known = '', unknown] = (getEtcdPaths(container, {}).dataDir ?? '').split(UNKNOWN_VALUE);
      tally.add(unknown === undefined ? 'known' : 'unknown');
      if (known === '' && unknown !== undefined) continue;
      const isWrong = (real: string): boolean => (unknown === undefined ? real !== known : !real.startsWith(known));
      const wrong = runScript(shell, given).find(isWrong);
      if (wrong !== undefined) throw new FuzzError(index, JSON.stringify(given), `read "${known}", but got "${wrong}"`);
    }
    report(`start scripts in ${shell}`, tally.counts);
    expect(tally.counts['known']).toBeGreaterThan(countCases(50));
  },
  600_000,
);
