import { expect, test } from 'vitest';
import type { Container } from '../../../src/objects/pod.ts';
import { UNKNOWN_VALUE } from '../../../src/pods/etcd-config/environment.ts';
import { getEtcdPaths } from '../../../src/pods/etcd-config/paths.ts';

/** Returns the data directory, with `?` for each unknown part. */
function readDataDir(script: string, container: Partial<Container> = {}): string | undefined {
  const { dataDir } = getEtcdPaths({ name: 'etcd', command: ['sh', '-ec', script], ...container }, {});
  return dataDir?.replaceAll(UNKNOWN_VALUE, '?');
}

const START = 'exec etcd --data-dir "$DIR"';
const env = [
  { name: 'SET', value: '/env' },
  { name: 'EMPTY', value: '' },
  { name: 'OPTIONS', value: '--name a --data-dir /options' },
  { name: 'SECRET', valueFrom: { secretKeyRef: { name: 'etcd', key: 'dir' } } },
];

test.each<[string, string | undefined]>([
  [`DIR=/a; ${START}`, '/a'],
  [`DIR=/a; DIR=$DIR/b; ${START}`, '/a/b'],
  [`mkdir -p /a && export DIR=/a && ${START}`, '/a'],
  [`: "\${DIR:=/a}"; ${START}`, '/a'],
  [`DIR=/a\nstart() {\n  ${START}\n}\nstart`, '/a'],
  [`DIR=/a # it's not DIR=/b\ncat <<EOF\nDIR=/c\nEOF\n${START}`, '/a'],
  [`DIR=/a; if [ -d /a ]; then ${START} --name a; else ${START}; fi`, '/a'],
  [`DIR=/a\ncat <<EOF\n\tEOF\nDIR=/b\nEOF\n${START}`, '/a'],
  [`DIR=/a\ncat <<-EOF\n\tEOF\nDIR=/b\n${START}`, '/b'],
  [`DIR=/a; log() echo "$@"; ${START}`, '/a'],
  ['exec etcd --data-dir /a\nnever(reached)', '/a'],
  [`. /library; DIR=/a; ${START}`, '/a'],
  ['. /library; log; exec etcd --data-dir "$SET"', '/env'],
  ['source /library; start() { exec etcd --data-dir "$SET"; }; start', '/env'],
  ['etcd --data-dir "${SET:-/a}"', '/env'],
  ['etcd --data-dir "${EMPTY:-/a}"', '/a'],
  ['etcd --data-dir "${EMPTY-/a}"', undefined],
  ['etcd --data-dir "${UNSET-/a}"', '/a'],
  ['etcd --data-dir="${UNSET:=/a}"', '/a'],
  ['etcd --data-dir "${UNSET:-${SET}/a}"', '/env/a'],
  ['SET=/a; etcd --data-dir $(SET)', '/env'],
  ['SET=/a etcd --data-dir $SET', '/env'],
  ['etcd $OPTIONS', '/options'],
  ['ARGS="--data-dir=/a"; [ -d /a ] && ARGS="$ARGS --name a"; etcd $ARGS', '/a'],
  ['args=(\n  --data-dir "$SET"\n  --name a\n)\nexec etcd "${args[@]}"', '/env'],
  ['export ETCD_DATA_DIR="${ETCD_DATA_DIR:-/a}"; exec /launcher', '/a'],
  ['exec env ETCD_DATA_DIR=/a etcd', '/a'],
  ['su etcd -c "etcd --data-dir /a"', '/a'],
  ['gosu etcd etcdutl snapshot restore db --data-dir /b; gosu etcd etcd --data-dir /a', '/a'],
  ['sh -c "etcdctl version; etcd --data-dir /a"', '/a'],
  ['launch --tool /bin/etcdctl etcd --data-dir /a', '/a'],
  ['etcd --version; etcdutl snapshot restore db --data-dir /b; etcd --data-dir /a', '/a'],
  ['etcd --data-dir /data/a || etcd --data-dir /data/b', '/data/?'],
  ['etcd --data-dir "/data/$(hostname)"', '/data/?'],
  [`\uFEFF#!/bin/sh\nDIR=/a\n${START}`, '/a'],
])('the data directory of %j is %j', (script, expected) => {
  expect(readDataDir(script, { env })).toBe(expected);
});

test.each([
  START,
  `DIR=/a; [ -d /b ] && DIR=/b; ${START}`,
  `if [ -d /a ]; then DIR=/a; fi; ${START}`,
  `DIR=/a; read -r DIR </file; ${START}`,
  `DIR=/a; unset DIR; ${START}`,
  `DIR=/a; . /library; ${START}`,
  `. /library; DIR=/a; configure; ${START}`,
  'SET=/a; . /library; etcd --data-dir $SET',
  '. /library; etcd --data-dir ${EMPTY:-/a}',
  '. /library; export $(cat /file); etcd --data-dir $SET',
  `DIR=/a; export $(cat /file); ${START}`,
  `move() { DIR=/b; }; DIR=/a; move; ${START}`,
  `move() DIR=/b; DIR=/a; move; ${START}`,
  `DIR=/a; move() DIR=/b; ${START}`,
  `DIR=/a; while true; do etcd --data-dir $DIR; DIR=/b; done`,
  `\uFEFFDIR=/a\n${START}`,
  `DIR=/a\r\nif true; then\r\n${START}\r\nfi\r\n`,
  `DIR='/a; ${START}`,
  "etcd --data-dir '$SET'",
  'etcd --data-dir "${SECRET:-/a}"',
  'etcd --data-dir "${HOME:-/a}"',
  'etcd --data-dir "${1:-/a}"',
  'etcd --data-dir ~/a',
  'etcd ${SET:+--data-dir=/a}',
  'etcd --data-dir /a || etcd',
  'OPTIONS=--data-dir=/a etcd',
  '[ -d /a ] && ARGS=--data-dir=/a; exec $ETCD $ARGS',
  'ETCD_DATA_DIR=/a; exec etcd',
  'export $(echo ETCD_DATA_DIR=/a); exec etcd',
  `A=/a; ${'A=$A$A; '.repeat(40)} etcd --data-dir "\${A%/}"`,
  `#${'x'.repeat(70_000)}\netcd --data-dir /a`,
  `${'true;'.repeat(6_000)}etcd --data-dir /a`,
  `etcd --data-dir ${'${A:-'.repeat(5_000)}/a${'}'.repeat(5_000)}`,
])('the data directory of script %# is unknown', (script) => {
  expect(readDataDir(script, { env })).toBe('?');
});

test.each([
  ['', '?'],
  ['D', '?'],
  ['S3_', '/a'],
])('with the envFrom prefix %j, the default of DIR gives %j', (prefix, expected) => {
  const envFrom = [{ prefix, secretRef: { name: 'etcd' } }];
  expect(readDataDir('etcd --data-dir "${DIR:-/a}"', { envFrom })).toBe(expected);
});

test('a variable that the command sets for a script file is unknown there', () => {
  const script = 'etcd --data-dir "${DIR:-/a}"';
  expect(readDataDir('DIR=/b exec /start.sh', { args: [script] })).toBe('?');
  expect(readDataDir('', { command: ['env', 'DIR=/b', '/start.sh'], args: [script] })).toBe('?');
});

test('the WAL directory and the config file are resolved in the same way', () => {
  const script = 'D=/a; export ETCD_CONFIG_FILE=$D/conf; exec etcd --wal-dir "${WAL:-$D/wal}"';
  const paths = getEtcdPaths({ name: 'etcd', command: ['sh', '-c', script] }, {});
  expect(paths).toEqual({ dataDir: null, walDir: '/a/wal', configFile: '/a/conf' });
});

test('with envFrom, only a name in $(…) may be a variable that the kubelet replaces', () => {
  const envFrom = [{ secretRef: { name: 'etcd' } }];
  const loop = 'for i in $(seq 0 $((${SIZE} - 1))); do echo $i; done';
  expect(readDataDir(`${loop}; exec etcd --data-dir /a`, { envFrom })).toBe('/a');
  expect(readDataDir('', { command: ['etcd', '--data-dir', '$(DIR)'], envFrom })).toBe('?');
});

test('a variable that `env` sets without a shell is read', () => {
  expect(readDataDir('', { command: ['env', 'ETCD_DATA_DIR=/a', 'etcd'] })).toBe('/a');
});

test('pods with the same script get their own directories', () => {
  const command = ['sh', '-c', 'etcd --data-dir /$HOSTNAME/${DIR:-default}'];
  const read = (container: Partial<Container>, name = 'a', nodeName = 'n1') =>
    getEtcdPaths({ name: 'etcd', command, ...container }, { metadata: { name }, spec: { nodeName } }).dataDir;
  const ofNode = { env: [{ name: 'DIR', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }] };
  expect([read({}), read({}, 'b')]).toEqual(['/a/default', '/b/default']);
  expect([read(ofNode), read(ofNode, 'a', 'n2')]).toEqual(['/a/n1', '/a/n2']);
  expect(read({ envFrom: [{ secretRef: { name: 'etcd' } }] })).toBe(`/a/${UNKNOWN_VALUE}`);
});
