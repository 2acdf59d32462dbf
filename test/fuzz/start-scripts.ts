/* Generates start scripts that compute etcd's data directory in random ways. */
import type { Random } from './random.ts';

/** The file that the scripts may source. */
export const LIBRARY_PATH = '/config/library.sh';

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
    `. ${LIBRARY_PATH}`,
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

export function buildStartScript(random: Random) {
  const commands = Array.from({ length: random.below(5) }, () => buildCommand(random, 2));
  const script = [...commands, buildStart(random), 'true'].join(random.pick(['\n', '; ']));
  const env = random.pickSome([...new Set(NAMES)], 2).map((name) => ({ name, value: random.pick(['/env', '']) }));
  return { script, env };
}
