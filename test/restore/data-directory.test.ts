import { describe, expect, test } from 'vitest';
import type { Container } from '../../src/repair/objects.ts';
import { chooseLayout, findMarkedRestore, type Evidence } from '../../src/restore/plan/data-directory.ts';
import { buildLayout } from '../../src/restore/plan/folders.ts';
import { RefusalError } from '../../src/restore/plan/refusals.ts';
import { readSettings, type DataLocation } from '../../src/restore/plan/settings.ts';
import { FROM_FILE, runCommand, type Call } from './fake-ports.ts';
import { buildMember } from './objects.ts';
import { LAST_NIGHT, listBelow, OLD, SimulatedMembers } from './simulated-members.ts';

const FROM_MEMBER = { kind: 'restore', source: 'kv-0' } as const;
const UNDO = { kind: 'undo' } as const;
const ID = '20270101-120000-7';
const SOURCE = `source-${ID}-0123456789ab`;
const ASKS = 'asks for data-dir';

const refusal = { kind: 'hidden-setting', pod: 'kv-0', flag: 'data-dir' } as const;
const toLayout = (data: string, wal: string | null = null) => buildLayout(data, wal, false);
const certain = (data: string, wal?: string): DataLocation => ({ kind: 'certain', layout: toLayout(data, wal) });
const guess = (data: string, wal?: string): DataLocation => ({ kind: 'guess', layout: toLayout(data, wal), refusal });
const oneOf = (...all: readonly string[]): DataLocation => ({
  kind: 'unknown',
  candidates: all.map((data) => toLayout(data)),
  refusal,
});
const filesIn = (data: string, wal = `${data}/member/wal`) => [`${data}/member/snap/db`, `${wal}/0-0.wal`];
const toEvidence = (location: DataLocation, paths: readonly string[]): Evidence => ({ pod: 'kv-0', location, paths });

/** Returns the directories that a restore would rename. */
function choose(member: Evidence, peers: readonly Evidence[] = [], id?: string): string {
  try {
    return chooseLayout(member, [member, ...peers], id, 'restore').parts.join(' ');
  } catch (error) {
    if (error instanceof RefusalError && error.refusal.kind === 'hidden-setting')
      return `asks for ${error.refusal.flag}`;
    throw error;
  }
}

type Case = [title: string, location: DataLocation, paths: readonly string[], expected: string];

test.each<Case>([
  ['a certain directory without files', certain('/v/a'), filesIn('/v/b'), '/v/a'],
  ["a guess with etcd's files", guess('/v/a'), filesIn('/v/a'), '/v/a'],
  ['a guess with files elsewhere too', guess('/v/a'), [...filesIn('/v/a'), ...filesIn('/v/b')], ASKS],
  ['a guess beside a backup', guess('/v/a'), [...filesIn('/v/a'), ...filesIn('/v/a.bak')], '/v/a'],
  ['a guess with only a database', guess('/v/a'), ['/v/a/member/snap/db'], '/v/a'],
  ['a guess with only a WAL', guess('/v/a'), ['/v/a/member/wal/0-0.wal'], '/v/a'],
  ['a guess without its separate WAL', guess('/v/a', '/v/w'), ['/v/a/member/snap/db'], ASKS],
  ['a guess with only its separate WAL', guess('/v/a', '/v/w'), ['/v/w/0-0.wal'], ASKS],
  ['a guess without files', guess('/v/a'), [], ASKS],
  ['a guess above the files', guess('/v/a'), filesIn('/v/a/b'), ASKS],
  ['a guess whose WAL is elsewhere', guess('/v/a'), filesIn('/v/a', '/v/wal'), ASKS],
  [
    "a guess with only an earlier restore's files",
    guess('/v/a'),
    [`/v/a.before-${ID}`, ...filesIn(`/v/a.before-${ID}`)],
    ASKS,
  ],
  ['two candidates, one with files', oneOf('/v/a', '/v/b'), filesIn('/v/a'), ASKS],
])('a new restore on %s', (_, location, paths, expected) => {
  expect(choose(toEvidence(location, paths))).toBe(expected);
});

test.each<Case>([
  ['an empty volume', guess('/v/kv-0'), [], '/v/kv-0'],
  ['only a database', guess('/v/kv-0'), ['/v/kv-0/member/snap/db'], '/v/kv-0'],
  ['old data that was moved aside', guess('/v/kv-0'), filesIn(`/v/kv-0.before-${ID}`), '/v/kv-0'],
  ['data that the user has moved aside', guess('/v/kv-0'), filesIn('/v/kv-0.bak'), '/v/kv-0'],
  ['files elsewhere', guess('/v/kv-0'), filesIn('/v/b'), ASKS],
  ['another guess', guess('/v/b'), [], ASKS],
  ['two candidates', oneOf('/v/kv-0', '/v/b'), [], ASKS],
])('beside a survivor that confirms its guess, a member with %s', (_, location, paths, expected) => {
  expect(choose(toEvidence(location, paths), [toEvidence(guess('/v/kv-1'), filesIn('/v/kv-1'))])).toBe(expected);
});

test.each<Case>([
  ['in another directory', certain('/v/a'), [...filesIn('/v/a'), `/v/tmp.${SOURCE}`], '/v/tmp'],
  ['at the mount point', certain('/v/a'), [`/v/member.before-${ID}`], '/v/member'],
  ['of another restore', certain('/v/a'), [`/v/tmp.before-${ID}1`], '/v/a'],
  ['on the second candidate', oneOf('/v/a', '/v/b'), [...filesIn('/v/a'), `/v/b.original-${ID}`], '/v/b'],
  ['in two directories', oneOf(), [`/v/a.${SOURCE}`, `/v/b.${SOURCE}`], ASKS],
  ['in two directories, one of them named', certain('/v/b'), [`/v/a.${SOURCE}`, `/v/b.${SOURCE}`], '/v/b'],
  [
    'on a hidden WAL too',
    oneOf(),
    [`/v/w.before-${ID}`, `/v/w.before-${ID}/0-0.wal`, `/v/a.before-${ID}`],
    '/v/a /v/w',
  ],
  ['not yet on a known WAL', certain('/v/a', '/v/w'), [`/v/tmp.${SOURCE}`], '/v/tmp /v/w'],
  ['not yet on a hidden WAL', oneOf(), [...filesIn('/v/a', '/v/w'), `/v/a.${SOURCE}`], 'asks for wal-dir'],
])('an unfinished restore with markers %s', (_, location, paths, expected) => {
  expect(choose(toEvidence(location, paths), [], ID)).toBe(expected);
});

test('a volume that was replaced during a restore follows the markers of the others', () => {
  const location = oneOf('/v/a', '/v/b');
  expect(choose(toEvidence(location, []), [toEvidence(location, [`/v/b.${SOURCE}`])], ID)).toBe('/v/b');
});

test('an undo without a record ignores finished restores of another etcd on the volume', () => {
  const paths = [...filesIn('/v/a'), ...filesIn('/v/b'), '/v/a.before-1', '/v/b.before-2', `/v/tmp.${SOURCE}`];
  const all = [toEvidence(guess('/v/a'), paths)];
  expect([findMarkedRestore(all, false), findMarkedRestore(all, true)]).toEqual(['1', ID]);
});

describe("with etcd's files in /data/etcd", () => {
  const REAL = '/volumes/data/etcd';
  const SET = { ETCD_DATA_DIR: '/data/etcd' };
  const URLS = { ETCD_LISTEN_CLIENT_URLS: 'http://kv-0:1', ETCD_INITIAL_ADVERTISE_PEER_URLS: 'http://kv-0:2' };
  const BRANCH = 'if [ -d /data/old ]; then export ETCD_DATA_DIR=/data/old; fi; exec etcd';

  async function read(container: Partial<Container>, variables: object, flags: readonly string[] = []) {
    const entries = Object.entries({ ...URLS, ...variables });
    const { location } = await readSettings({
      member: buildMember({ ...container, env: entries.map(([name, value]) => ({ name, value })) }),
      variables: new Map(entries),
      flags,
      isOnlyMember: false,
      readFile: () => Promise.resolve(''),
    });
    return location;
  }

  test.each([
    ['if [ -f /data/s ]; then etcdutl snapshot restore /data/s --data-dir=/data/tmp; fi; exec etcd', SET, [], REAL],
    ['D=$D/etcd; exec etcd --data-dir=$D', { D: '/data' }, [], REAL],
    [
      'if true; then gosu etcd etcdutl snapshot restore /s --data-dir=/data/tmp; fi; exec gosu etcd etcd',
      SET,
      [],
      REAL,
    ],
    ['timeout 60 etcdutl snapshot restore /s --data-dir=/data/tmp; exec /entrypoint.sh', SET, [], REAL],
    ['exec etcd', SET, ['--data-dir=/data/new'], '/volumes/data/new'],
    [BRANCH, SET, [], ASKS],
    [BRANCH, SET, ['--data-dir=/data/new'], '/volumes/data/new'],
    ['D=/data/etcd; exec etcd --data-dir=$D', {}, [], REAL],
  ])('the script `%s` with %j and the flags %j', async (script, variables, flags, expected) => {
    const location = await read({ command: ['sh', '-c', script] }, variables, flags);
    expect(choose(toEvidence(location, filesIn(REAL)))).toBe(expected);
  });

  test.each(['/s/run.sh', 'cd /s; ./run.sh', 'exec etcd $(cat /s/flags)'])(
    '`%s` is trusted unless the only files are elsewhere',
    async (script) => {
      const location = await read({ command: ['sh', '-c', script] }, SET);
      const member = toEvidence(location, filesIn('/volumes/data/real'));
      expect(choose(member)).toBe(ASKS);
      expect(choose(member, [toEvidence(location, filesIn(REAL))])).toBe(REAL);
      expect(choose(toEvidence(location, []))).toBe(REAL);
    },
  );

  test.each([
    'HOSTNAME=$(hostname -s); exec etcd --data-dir=/data/${HOSTNAME}',
    'set -a; ETCD_DATA_DIR=/data/etcd; exec etcd',
    'declare -x ETCD_DATA_DIR=/data/etcd; exec etcd',
    'start(){ exec etcd "$@"; }; start --data-dir=/data/etcd',
    'ETCD_DATA_DIR=/data/etcd gosu etcd etcd & wait',
  ])('the only path in `%s` needs those files', async (script) => {
    const location = await read({ command: ['sh', '-c', script] }, { HOSTNAME: 'etcd' });
    expect([filesIn(REAL), []].map((paths) => choose(toEvidence(location, paths)))).toEqual([REAL, ASKS]);
  });

  test.each(['exec etcd', 'exec etcd --data-dir="$ETCD_DATA_DIR"'])(
    'after a sourced file, `%s` needs those files',
    async (start) => {
      const location = await read({ command: ['sh', '-c', `. /opt/lib.sh; ${start}`] }, SET);
      expect([filesIn(REAL), []].map((paths) => choose(toEvidence(location, paths)))).toEqual([REAL, ASKS]);
    },
  );

  test.each([
    [{}, REAL],
    [{ ETCD_CONFIG_FILE: '/opt/etcd.yaml' }, ASKS],
  ])("Bitnami's image with %j", async (variables, expected) => {
    const volumeMounts = [{ name: 'data', mountPath: '/bitnami/etcd/data', subPath: 'etcd' }];
    // A config file hides the URLs too.
    const flags = ['--listen-client-urls=http://kv-0:1', '--initial-advertise-peer-urls=http://kv-0:2'];
    const location = await read({ image: 'bitnami/etcd:3.5.21', volumeMounts }, variables, flags);
    expect(choose(toEvidence(location, filesIn(REAL))).replace(/\/member$/, '')).toBe(expected);
  });
});

test('files elsewhere on one volume stop a restore, but not the listing', async () => {
  const [simulated, location] = [new SimulatedMembers(), guess('/v/data')];
  simulated.replacePod('kv-2', 'replaced');
  simulated.write(simulated.getPod('kv-2'), OLD, toLayout('/v/other'));
  expect(await runCommand(simulated, { kind: 'list' }, { location })).toMatchObject({ exitCode: 0 });
  expect(await runCommand(simulated, FROM_FILE, { location })).toMatchObject({ exitCode: 1 });
});

test.each([certain('/v/real'), guess('/v/real')])(
  'a restore that began outside the $kind directory can only be undone once a volume is replaced',
  async (location) => {
    const { calls } = await runCommand(new SimulatedMembers({ isIdle: true }), FROM_FILE);
    const lastRename = calls.findLastIndex((call) => call.startsWith('move'));
    const simulated = new SimulatedMembers({ isIdle: true });
    await runCommand(simulated, FROM_FILE, { after: ({ index, kill }: Call) => void (index === lastRename && kill()) });
    simulated.replacePod('kv-2', 'replaced');
    simulated.write(simulated.getPod('kv-2'), OLD, toLayout('/v/real'));
    const before = new Map(simulated.getPod('kv-2').disk);
    expect((await runCommand(simulated, FROM_FILE, { location })).said).toContain('Run --undo, and restore again');
    expect(await runCommand(simulated, UNDO, { location })).toMatchObject({ exitCode: 0 });
    expect(simulated.getPod('kv-2').disk).toEqual(before);
    expect(simulated.read(simulated.getPod('kv-0'))).toEqual(OLD);
  },
);

test("the undo of such a restore renames neither the new volume's data nor its WAL", () => {
  const location = certain('/v/a', '/v/w');
  const member = toEvidence(location, filesIn('/v/a', '/v/w'));
  const all = [member, toEvidence(location, [`/v/member.before-${ID}`])];
  expect(chooseLayout(member, all, ID, 'undo').parts).toEqual(['/v/member']);
});

test.each<DataLocation>([guess('/v/other'), { kind: 'certain', layout: toLayout('/v/other'), mayBeOverridden: true }])(
  'a wrong directory ($kind) stops no member and writes nothing, even with --force',
  async (location) => {
    const simulated = new SimulatedMembers();
    const { exitCode, said } = await runCommand(simulated, FROM_FILE, { location });
    expect([exitCode, simulated.stops, simulated.getPod('kv-0').disk.size]).toEqual([1, 0, 2]);
    expect(said).toContain('-- --data-dir=');
  },
);

test('a survivor confirms the guess for two empty members, and the undo leaves them without a directory', async () => {
  const [simulated, location] = [new SimulatedMembers(), guess('/v/data')];
  for (const pod of ['kv-1', 'kv-2']) simulated.replacePod(pod, 'replaced');
  expect(await runCommand(simulated, FROM_MEMBER, { location })).toMatchObject({ exitCode: 0 });
  expect(await runCommand(simulated, UNDO, { location })).toMatchObject({ exitCode: 0 });
  expect(listBelow(simulated.getPod('kv-1'), '/v/data')).toEqual([]);
});

describe.each([certain('/v/other'), guess('/v/data'), oneOf()])(
  'if the directory is $kind to the next run',
  (location) => {
    test.each([
      [FROM_FILE, LAST_NIGHT],
      [UNDO, OLD],
    ])('%j ends a restore that was killed at any rename', async (task, { writes }) => {
      const { calls } = await runCommand(new SimulatedMembers({ isIdle: true }), FROM_FILE);
      const renames = [...calls.keys()].filter(
        (at) => at > calls.indexOf('stop kv-0') && calls[at]?.startsWith('move'),
      );
      expect(renames).toHaveLength(9);
      for (const rename of renames) {
        const simulated = new SimulatedMembers({ isIdle: true });
        await runCommand(simulated, FROM_FILE, { after: ({ index, kill }: Call) => void (index === rename && kill()) });
        expect(await runCommand(simulated, task, { location })).toMatchObject({ exitCode: 0 });
        expect(simulated.pods.map((pod) => simulated.read(pod)?.writes)).toEqual([writes, writes, writes]);
      }
    });
  },
);
