import { expect, test } from 'vitest';
import { Arguments } from '../../src/cli/options/arguments.ts';
import { RESTORE } from '../../src/cli/options/restore.ts';
import { LOCK_ANNOTATION } from '../../src/repair/lock.ts';
import { StepError } from '../../src/restore/run/ports.ts';
import { buildRestoreFinishedCondition } from '../../src/status/leftovers/restore.ts';
import { toStringMap } from '../../src/text/json.ts';
import { FROM_ARCHIVE, FROM_FILE, runCommand, type Call } from './fake-ports.ts';
import { IMAGE } from './objects.ts';
import { LAST_NIGHT, OLD, SimulatedMembers } from './simulated-members.ts';

const FROM_MEMBER = { kind: 'restore', source: 'kv-0' } as const;
const UNDO = { kind: 'undo' } as const;

function outcome(exitCode: number, text: string) {
  const said: unknown = expect.stringContaining(text);
  return { exitCode, said };
}

const killAt = (name: string) => ({ before: (call: Call) => call.name === name && call.kill() });
const killInSwap = (simulated: SimulatedMembers, pod: string) => ({
  before: (call: Call) => call.name === `move ${pod}` && simulated.stops > 0 && call.kill(),
});
const listClusters = (simulated: SimulatedMembers) => [
  ...new Set(simulated.pods.map((pod) => simulated.read(pod)?.cluster)),
];

test('takes the writes that came after the source had stopped, and says from whom', async () => {
  const simulated = new SimulatedMembers();
  expect(await runCommand(simulated, FROM_MEMBER)).toMatchObject(outcome(0, 'kv-1 has the latest writes'));
  expect(simulated.read(simulated.getPod('kv-0'))?.writes).toEqual([...simulated.acknowledged.keys()]);
});

test('counts a single key in the singular', async () => {
  expect(await runCommand(new SimulatedMembers(), FROM_FILE)).toMatchObject(outcome(0, "the source's 1 key with"));
});

test('leaves only the data and the original on each volume', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER);
  const folders = simulated.pods.flatMap(({ disk }) =>
    [...disk.keys()].map((path) => path.replace(/(-\d+)?\/member.*/, '')),
  );
  expect(new Set(folders)).toEqual(new Set(['/v/data', '/v/data.before']));
});

test('refuses to work beside a run that renews its lock, but lists', async () => {
  const simulated = new SimulatedMembers();
  const before = () => (simulated.annotations = { [LOCK_ANNOTATION]: `other ${Math.floor(simulated.nowMs / 4_000)}` });
  expect(await runCommand(simulated, FROM_MEMBER, { before })).toMatchObject(outcome(1, 'another run is at work'));
  expect(await runCommand(simulated, { kind: 'list' }, { before })).toMatchObject(outcome(0, 'has the most data'));
  expect([simulated.stops, simulated.version]).toEqual([0, 0]);
});

test('is resumed by the command that the status prints after an interruption', async () => {
  const simulated = new SimulatedMembers();
  const identity = { namespace: 'shop', name: 'kv', uid: 'uid', resourceVersion: '1' };
  const readCondition = () =>
    buildRestoreFinishedCondition([{ metadata: { ...identity, annotations: toStringMap(simulated.annotations) } }]);
  await runCommand(simulated, FROM_MEMBER, killInSwap(simulated, 'kv-1'));
  const [, words = ''] = /`etcd-guard restore (.*?)`/.exec(readCondition()?.message ?? '') ?? [];
  const args = new Arguments(RESTORE, words.split(' '));
  const { namespace, name, from } = RESTORE.parse(args);
  expect([namespace, name, ...args.problems]).toEqual(['shop', 'kv']);
  expect(await runCommand(simulated, { kind: 'restore', source: from ?? '' })).toMatchObject(outcome(0, 'Resuming'));
  expect(readCondition()).toBeNull();
});

test('writes its record again after the StatefulSet was replaced', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER, {
    ...killInSwap(simulated, 'kv-1'),
    after: ({ name }) => void (name === 'awaitStop kv-2' && (simulated.annotations = {})),
  });
  expect(await runCommand(simulated, FROM_MEMBER)).toMatchObject(outcome(0, 'Resuming'));
});

test('deletes the pods that sit in back-off once their data is in place, and no others', async () => {
  const { calls, exitCode } = await runCommand(new SimulatedMembers({ crashing: ['kv-1', 'kv-2'] }), FROM_MEMBER, {
    force: false,
  });
  expect([exitCode, calls.filter((call) => call.startsWith('deletePod'))]).toEqual([
    0,
    ['deletePod kv-1', 'deletePod kv-2'],
  ]);
  expect(calls.indexOf('deletePod kv-1')).toBeGreaterThan(calls.findLastIndex((call) => call.startsWith('move')));
});

test('deletes no pod whose member has started although its status still shows the back-off', async () => {
  const simulated = new SimulatedMembers({ crashing: ['kv-1', 'kv-2'] });
  const before = ({ name }: Call) => {
    if (name === 'readStatefulSet' && simulated.getPod('kv-1').image === IMAGE && simulated.stops > 0)
      simulated.wait(5_000);
  };
  const { calls, exitCode } = await runCommand(simulated, FROM_MEMBER, { before });
  expect([exitCode, calls.filter((call) => call.startsWith('deletePod'))]).toEqual([0, []]);
});

test('waits out the back-off of a pod whose preStop hook would remove its member', async () => {
  const simulated = new SimulatedMembers({ crashing: ['kv-1', 'kv-2'], removesMemberOnStop: true });
  const { calls, exitCode } = await runCommand(simulated, FROM_MEMBER);
  expect([exitCode, calls.filter((call) => call.startsWith('deletePod'))]).toEqual([0, []]);
});

test('ends as unverified after a compaction, and blocks no later run', async () => {
  const simulated = Object.assign(new SimulatedMembers(), { isCompacted: true });
  const result = await runCommand(simulated, FROM_MEMBER);
  expect(result).toMatchObject(outcome(3, 'unverified'));
  expect([result.said.includes('Restored'), simulated.annotations]).toEqual([false, {}]);
});

test('starts the members again if a trial that had to wait for the stop refuses the source', async () => {
  const simulated = new SimulatedMembers({ hasNoScratchPod: true, silent: ['kv-0', 'kv-1', 'kv-2'] });
  const result = await runCommand(simulated, FROM_FILE, { force: false });
  expect(result).toMatchObject(outcome(1, 'kv-0 has newer data'));
  expect(result.said).toContain('start again on their old data');
  expect([listClusters(simulated), simulated.getQuorum().length, simulated.annotations]).toEqual([['old'], 3, {}]);
});

test('goes on from a machine that lacks the saved source', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER, killAt('start kv-0'));
  simulated.files.clear();
  simulated.replacePod('kv-0', 'replaced');
  expect(await runCommand(simulated, FROM_MEMBER)).toMatchObject(outcome(0, 'Restored'));
});

test('undoes a finished restore on all volumes or on none, even with --force', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER);
  simulated.replacePod('kv-2', 'replaced');
  expect(await runCommand(simulated, UNDO)).toMatchObject(outcome(1, 'is gone from kv-2'));
  expect(simulated.stops).toBe(3);
});

test('undoes on full volumes, with the copies on the machine of the user', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER);
  simulated.isFull = true;
  expect(await runCommand(simulated, UNDO)).toMatchObject(outcome(0, 'Saved the old files of kv-2'));
  expect(listClusters(simulated)).toEqual(['old']);
});

test('each undo goes back by one restore', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER);
  const first = listClusters(simulated);
  await runCommand(simulated, FROM_FILE);
  await runCommand(simulated, UNDO);
  expect(listClusters(simulated)).toEqual(first);
  await runCommand(simulated, UNDO);
  expect(listClusters(simulated)).toEqual(['old']);
});

test('repeats an undo whose data a start script has replaced, but only with --force', async () => {
  const simulated = new SimulatedMembers({ restoresItself: true });
  expect(await runCommand(simulated, FROM_MEMBER)).toMatchObject(outcome(3, 'NOT restored'));
  await runCommand(simulated, UNDO);
  simulated.restoresItself = false;
  expect(await runCommand(simulated, UNDO, { force: false })).toMatchObject(outcome(1, 'undone already'));
  await runCommand(simulated, UNDO);
  expect(listClusters(simulated)).toEqual(['old']);
});

test('brings back the originals that a start script has deleted from the mount point', async () => {
  const simulated = new SimulatedMembers({ restoresItself: true, layout: 'mount point' });
  await runCommand(simulated, FROM_MEMBER);
  simulated.restoresItself = false;
  expect(await runCommand(simulated, UNDO, { force: false })).toMatchObject(outcome(0, 'Undone'));
  expect(listClusters(simulated)).toEqual(['old']);
});

test.each(['before', 'after'])(
  'what a start script leaves %s the swap is recorded never counts as the original',
  async (when) => {
    const simulated = new SimulatedMembers({ restoresItself: true, layout: 'mount point' });
    await runCommand(
      simulated,
      FROM_MEMBER,
      when === 'before' ? killInSwap(simulated, 'kv-2') : killAt('testWrite kv-0'),
    );
    for (const { name } of simulated.pods) simulated.replacePod(name);
    simulated.restoresItself = false;
    await runCommand(simulated, FROM_MEMBER);
    expect(await runCommand(simulated, UNDO, { force: false })).toMatchObject(outcome(0, 'Undone'));
    expect(listClusters(simulated)).toEqual(['old']);
  },
);

test('does not say "Restored" if the WALs with the last writes are gone', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER, killAt('readWal kv-0'));
  for (const pod of ['kv-1', 'kv-2']) simulated.replacePod(pod, 'replaced');
  expect(await runCommand(simulated, FROM_MEMBER)).toMatchObject(outcome(3, 'too few WALs'));
});

test('takes no late writes from a longer log whose data is behind the source', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER, killAt('readWal kv-0'));
  simulated.write(simulated.getPod('kv-1'), { ...OLD, writes: Array<number>(500).fill(0), bump: -499 });
  expect(await runCommand(simulated, FROM_MEMBER)).toMatchObject(outcome(0, 'kv-1 is left out'));
  expect(simulated.read(simulated.getPod('kv-1'))?.writes).toEqual([...simulated.acknowledged.keys()]);
});

test('undoes the unfinished restore, not an earlier one, after its record was dropped', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER);
  const first = listClusters(simulated);
  await runCommand(simulated, FROM_FILE, killAt('unpack kv-0'));
  simulated.annotations = {};
  expect(await runCommand(simulated, UNDO)).toMatchObject(outcome(0, 'Undone'));
  expect(listClusters(simulated)).toEqual(first);
});

test("saves a stopped member's old data while a restore is unfinished", async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_FILE, killAt('start kv-0'));
  await runCommand(simulated, { kind: 'save', pod: 'kv-0', file: 'saved.db' });
  expect(simulated.files.get('saved.db')?.cluster).toBe('old');
});

test("saves a silent member's files if no pod can run a trial, and calls them unverified", async () => {
  const simulated = new SimulatedMembers({ hasNoScratchPod: true, silent: ['kv-0'] });
  const task = { kind: 'save', pod: 'kv-0', file: 'saved.db' } as const;
  expect(await runCommand(simulated, task)).toMatchObject(outcome(0, 'as saved.db, unverified'));
  expect([simulated.files.get('saved.db')?.cluster, simulated.violations]).toEqual(['old', []]);
  simulated.replacePod('kv-0', 'replaced');
  expect(await runCommand(simulated, task)).toMatchObject(outcome(1, 'kv-0 has no data'));
});

test('says that the saved files lack the WAL, and how to get a snapshot', async () => {
  const simulated = new SimulatedMembers({ hasNoScratchPod: true, silent: ['kv-0'] });
  let copies = 0;
  const before = ({ name }: Call) => {
    if (name === 'saveArchive kv-0' && copies++ === 0) throw new StepError('damaged', 'input/output error');
  };
  const result = await runCommand(simulated, { kind: 'save', pod: 'kv-0', file: 'saved.db' }, { before });
  expect(result).toMatchObject(outcome(0, 'latest writes may be missing'));
  expect(result.said).toContain('--password-file');
});

test("doubts an archive whose WAL can't be replayed", async () => {
  const result = await runCommand(new SimulatedMembers({ hasBadWals: true }), FROM_ARCHIVE, { force: false });
  expect(result).toMatchObject(outcome(1, "last-night.tar can't be compared: its WAL"));
});

test('goes on with the saved file if the record names no snapshot, and never with a source that was emptied since', async () => {
  const simulated = leaveUnfinished('swap', 0);
  simulated.annotations = { 'etcd-guard.io/restore': 'swap 1 kv-0' };
  simulated.write(simulated.getPod('kv-0'), { ...OLD, writes: [] });
  expect(await runCommand(simulated, FROM_MEMBER)).toMatchObject(outcome(3, 'kv-0 has no data'));
  simulated.files.set('ns-kv-0-1.db', OLD);
  expect(await runCommand(simulated, FROM_MEMBER)).toMatchObject(outcome(0, "the source's 3 keys"));
});

/** Returns an unfinished restore that has only the phase annotation, and has swapped that many volumes. */
function leaveUnfinished(phase: string, swapped: number): SimulatedMembers {
  const simulated = new SimulatedMembers();
  simulated.annotations = { 'etcd-guard.io/restore': `${phase} 1 ${FROM_FILE.source}` };
  const restored = { ...LAST_NIGHT, cluster: 'restore-1', bump: 1_000 };
  for (const [index, pod] of simulated.pods.entries()) {
    Object.assign(pod, { image: 'example.com/etcd:stopped-by-restore', isRunning: false });
    const [live, aside, folder] =
      index < swapped ? [restored, OLD, '/v/data.before-1'] : [OLD, restored, '/v/data.restored'];
    simulated.write(pod, live);
    simulated.write(pod, aside, { snap: `${folder}/member/snap`, wal: `${folder}/member/wal` });
  }
  return simulated;
}

test.each([
  ['swap', 0],
  ['swap', 2],
  ['swap', 3],
  ['check', 3],
])('finishes or undoes a restore without a record in the phase %s, with %i volumes swapped', async (phase, swapped) => {
  const [finished, undone] = [leaveUnfinished(phase, swapped), leaveUnfinished(phase, swapped)];
  expect(await runCommand(finished, FROM_FILE, { force: false })).toMatchObject(outcome(0, 'Restored'));
  expect(await runCommand(undone, UNDO, { force: false })).toMatchObject(outcome(0, 'Undone'));
  expect([listClusters(finished), listClusters(undone)]).toEqual([['restore-1'], ['old']]);
});
