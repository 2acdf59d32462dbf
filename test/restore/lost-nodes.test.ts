import { describe, expect, test } from 'vitest';
import { StepError } from '../../src/restore/run/ports.ts';
import { FROM_FILE, runCommand, type Call } from './fake-ports.ts';
import { OLD, SimulatedMembers, type FakePod } from './simulated-members.ts';

const LIST = { kind: 'list' } as const;
const FROM_MEMBER = { kind: 'restore', source: 'kv-0' } as const;
const EMPTY = { ...OLD, writes: [] };

function loseTwo(node?: FakePod['node']): SimulatedMembers {
  const simulated = new SimulatedMembers();
  for (const pod of ['kv-1', 'kv-2']) simulated.loseNode(pod, node);
  return simulated;
}

test('the listing shows the survivor, and the steps for both lost nodes, the save first', async () => {
  const { exitCode, said } = await runCommand(loseTwo(), LIST);
  expect(exitCode).toBe(0);
  expect(said).toMatch(/^kv-0 +4 .*\nkv-1 .*not read.*\nkv-2 .*not read/m);
  expect(said).toMatch(
    /newer writes.*Power off node-of-kv-1, node-of-kv-2.*--from kv-0 --save.*delete pvc data-kv-1.*delete pvc data-kv-2.*delete pod .*kv-1.*delete pod .*kv-2.*--from kv-0$/ms,
  );
  expect(said).not.toMatch(/(delete|taint) node/);
});

test('a restore prints the same steps, and changes nothing', async () => {
  const simulated = loseTwo();
  const { exitCode, said } = await runCommand(simulated, FROM_MEMBER);
  expect([exitCode, simulated.stops]).toEqual([1, 0]);
  expect(said).toMatch(/delete pvc data-kv-1.*delete pvc data-kv-2/s);
});

test('a volume is to be replaced if its Node was deleted, but not if its pod only lacks a node', async () => {
  expect((await runCommand(loseTwo('deleted'), LIST)).said).toMatch(/delete pvc data-kv-1.*delete pvc data-kv-2/s);
  const { said } = await runCommand(loseTwo('unschedulable'), LIST);
  expect(said).toMatch(/0\/1 nodes are available.*#no-spare-node/s);
  expect(said).not.toContain('delete');
});

test.each(['readPersistentVolume', 'listNodes'])('no PVC is to be deleted if %s is forbidden', async (forbidden) => {
  const before = ({ name }: Call) => {
    if (name === forbidden) throw new Error('forbidden');
  };
  const { said } = await runCommand(loseTwo(), LIST, { before });
  expect(said).toContain('data-kv-1 may be tied to a lost node');
  expect(said).not.toContain('delete pvc');
});

test('with a quorum, the listing points to the replacement of the member, and prints no deletion', async () => {
  const simulated = new SimulatedMembers();
  simulated.loseNode('kv-2');
  const { said } = await runCommand(simulated, LIST);
  expect(said).toContain('docs/repair/members.md');
  expect(said).not.toContain('delete');
});

test.each([LIST, FROM_MEMBER])('no deletion is printed for %j if all volumes are on lost nodes', async (task) => {
  const simulated = loseTwo();
  simulated.loseNode('kv-0');
  const { said } = await runCommand(simulated, task);
  expect(said).toMatch(/the only copy.*Bring node-of-kv-0.*--snapshot FILE/s);
  expect(said).not.toContain('delete');
});

describe.each([
  ['responds', []],
  ['crashes', ['kv-0']],
])('if the only member within reach is empty and %s', (_, crashing) => {
  function loseData(): SimulatedMembers {
    const simulated = new SimulatedMembers({ crashing });
    simulated.write(simulated.getPod('kv-0'), EMPTY);
    for (const pod of ['kv-1', 'kv-2']) simulated.loseNode(pod);
    return simulated;
  }

  test.each([LIST, FROM_MEMBER])('no deletion is printed for %j', async (task) => {
    const { said } = await runCommand(loseData(), task);
    expect(said).toContain('kv-1, kv-2 may have the only copy');
    expect(said).not.toContain('delete');
  });

  test('a restore from a snapshot prints the deletions, and no save that would fail', async () => {
    const { said } = await runCommand(loseData(), FROM_FILE);
    expect(said).toMatch(/the only copy.*delete pvc data-kv-1.*delete pvc data-kv-2.*--snapshot last-night.db/s);
    expect(said).not.toContain('--save');
  });
});

function loseSandbox(): SimulatedMembers {
  const simulated = new SimulatedMembers({ silent: ['kv-0'], hasNoScratchPod: true });
  for (const pod of ['kv-1', 'kv-2']) simulated.loseNode(pod);
  return simulated;
}

describe('if the only member within reach can not be read', () => {
  test.each([LIST, FROM_MEMBER])('%j prints how to get it read, and no deletion', async (task) => {
    const { said } = await runCommand(loseSandbox(), task);
    expect(said).toMatch(/kv-0 was not read and may be empty.*permission to create pods.*--snapshot FILE/s);
    expect(said).not.toContain('delete');
  });

  test('a restore from a snapshot saves its files before the deletions', async () => {
    expect((await runCommand(loseSandbox(), FROM_FILE)).said).toMatch(/the only copy.*--from kv-0 --save.*delete pvc/s);
  });
});

test.each([
  ['has data', OLD, true],
  ['is empty', EMPTY, false],
])(
  'after nodes are lost during a restore, deletions depend on a stopped survivor that %s',
  async (_, data, deletes) => {
    const simulated = loseTwo();
    simulated.annotations = { 'etcd-guard.io/restore': 'swap 1 kv-0' };
    simulated.write(Object.assign(simulated.getPod('kv-0'), { isRunning: false }), data);
    for (const task of [FROM_MEMBER, { kind: 'undo' } as const])
      expect((await runCommand(simulated, task)).said.includes('delete pvc')).toBe(deletes);
  },
);

test('a quorum of empty members is not taken for the cluster whose data is on a lost node', async () => {
  const simulated = new SimulatedMembers({ isIdle: true });
  for (const pod of ['kv-0', 'kv-1']) simulated.write(simulated.getPod(pod), EMPTY);
  simulated.loseNode('kv-2');
  const { said } = await runCommand(simulated, LIST);
  expect(said).toMatch(/a quorum, but no data.*kv-2 may have the only copy/s);
  expect(said).not.toMatch(/needs no restore|replace|delete/);
});

test('a restore of a working etcd with a Pending pod says what it needs, and prints no deletion', async () => {
  const simulated = new SimulatedMembers();
  simulated.loseNode('kv-2', 'unschedulable');
  const { exitCode, said } = await runCommand(simulated, FROM_FILE, { force: true });
  expect([exitCode, simulated.stops]).toEqual([1, 0]);
  expect(said).toMatch(/Get kv-2 running.*--snapshot last-night.db --force$/ms);
  expect(said).not.toMatch(/needs no restore|delete/);
});

test('the listing goes on if a node turns out to be lost while its pod is opened', async () => {
  const simulated = new SimulatedMembers();
  const before = ({ name }: Call) => {
    if (name !== 'open kv-2') return;
    simulated.loseNode('kv-2');
    throw new StepError('node-lost', 'lost');
  };
  expect((await runCommand(simulated, LIST, { before })).said).toMatch(/^kv-1 +\d.*\nkv-2 .*not read/m);
});

test.each([
  ['no keys', [], 0],
  ['keys', [1], 1],
])('new members whose database has %s and no WAL', async (_, writes, exitCode) => {
  const simulated = new SimulatedMembers({ crashing: ['kv-1', 'kv-2'] });
  for (const pod of ['kv-1', 'kv-2'])
    simulated.getPod(pod).disk = new Map([[simulated.layout.snap, { ...OLD, writes }]]);
  expect(await runCommand(simulated, FROM_MEMBER, { force: false })).toMatchObject({ exitCode });
});

test('a single member grows back to three with all its writes, although the new members have no WAL', async () => {
  const simulated = new SimulatedMembers({ isSingle: true });
  for (const pod of ['kv-1', 'kv-2']) simulated.replacePod(pod, 'replaced');
  expect(await runCommand(simulated, FROM_MEMBER)).toMatchObject({ exitCode: 0 });
  expect(simulated.read(simulated.getPod('kv-2'))?.writes).toEqual([...simulated.acknowledged.keys()]);
});

test('the steps do not end with a restore from a volume that they replace', async () => {
  const { said } = await runCommand(loseTwo(), { kind: 'restore', source: 'kv-1' });
  expect(said).toMatch(/--from kv-0$/m);
  expect(said).not.toContain('--from kv-1');
});

test('an undo suggests no deletion of the volumes that have the old data', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_MEMBER);
  for (const pod of ['kv-1', 'kv-2']) simulated.loseNode(pod);
  const { exitCode, said } = await runCommand(simulated, { kind: 'undo' });
  expect([exitCode, said.includes('is gone from kv-1, kv-2'), said.includes('delete')]).toEqual([1, true, false]);
});

test("new members that have bootstrapped with the old ID don't replace a survivor that is read after the stop", async () => {
  const simulated = new SimulatedMembers({ crashing: ['kv-0'], isIdle: true });
  for (const pod of ['kv-1', 'kv-2'])
    simulated.write(simulated.getPod(pod), { ...OLD, writes: Array<number>(500).fill(0), bump: -499 });
  const before = ({ name }: Call) => {
    if (/^(saveArchive|replayInPlace) kv-0$/.test(name) && simulated.stops === 0)
      throw new StepError('changed', 'changed');
  };
  await runCommand(simulated, FROM_MEMBER, { before });
  expect(simulated.read(simulated.getPod('kv-1'))?.writes).toEqual(OLD.writes);
});
