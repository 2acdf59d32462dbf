// What can be known in advance is checked while etcd still runs.
import { expect, test } from 'vitest';
import { StepError } from '../../src/restore/run/ports.ts';
import { FROM_FILE, runCommand, type Call } from './fake-ports.ts';
import { DATABASE_BYTES, SimulatedMembers, type Setting } from './simulated-members.ts';

const LIST = { kind: 'list' } as const;
const FROM_MEMBER = { kind: 'restore', source: 'kv-0' } as const;

test.each<[string, Setting, string]>([
  ['too little room', { spaceForCopies: 1.5 }, 'kv-2 has 290 MiB free, and needs at least 305 MiB'],
  ['too small a quota', { quotaBytes: DATABASE_BYTES / 2 }, '--quota-backend-bytes'],
  ['a member outside the StatefulSet', { outsider: 'responds' }, 'http://other-0'],
  ['such a member, while its own are down', { outsider: 'responds', crashing: ['kv-0', 'kv-1', 'kv-2'] }, 'other-0'],
  ['a wrong password', { loginProblem: 'rejected' }, 'etcdserver: authentication failed'],
  ['a policy for the real image', { admittedImages: /:v3$/ }, 'exempt the image example.com/etcd:-stopped-by-restore'],
  ['no password', { loginProblem: 'missing' }, '--password-file'],
])('%s is rejected before the stop, even with --force', async (_, setting, text) => {
  const simulated = new SimulatedMembers(setting);
  const { exitCode, said } = await runCommand(simulated, FROM_MEMBER);
  expect([exitCode, simulated.stops, simulated.transfers.all]).toEqual([1, 0, 0]);
  expect(said).toContain(text);
});

test.each<[string, Setting]>([
  ['just the room that the page asks for, under writes', { spaceForCopies: 2, lacksInPod: 'no-room' }],
  ['a file that exceeds the quota only by what bbolt has preallocated', { quotaBytes: DATABASE_BYTES - 4096 }],
  ['a dead member that a scale-down has left', { outsider: 'is dead' }],
  ["another cluster's member at the address of a dead one", { outsider: 'is of another cluster' }],
])('%s does not block a restore', async (_, setting) => {
  expect(await runCommand(new SimulatedMembers(setting), FROM_MEMBER)).toMatchObject({ exitCode: 0 });
});

test('the first upload makes room for the second, if writes begin after it', async () => {
  const setting = { spaceForCopies: 2, isIdle: true };
  const after = ({ name }: Call) => void (name === 'upload kv-2' && (setting.isIdle = false));
  const { exitCode, calls } = await runCommand(new SimulatedMembers(setting), FROM_MEMBER, { after });
  expect([exitCode, calls.filter((call) => call === 'upload kv-2').length]).toEqual([0, 2]);
});

test('a wrong password stops the listing before it copies a member', async () => {
  const simulated = new SimulatedMembers({ loginProblem: 'rejected' });
  const { exitCode, said } = await runCommand(simulated, LIST);
  expect([exitCode, simulated.transfers.all]).toEqual([1, 0]);
  expect(said).toContain('etcdserver: authentication failed');
});

test("a snapshot is restored although the members reject the snapshot's password", async () => {
  expect(await runCommand(new SimulatedMembers({ loginProblem: 'rejected' }), FROM_FILE)).toMatchObject({
    exitCode: 0,
  });
});

test('a member that is Ready is asked again after a timeout, and its files are not copied', async () => {
  const silent = ['kv-1'];
  const simulated = new SimulatedMembers({ silent });
  await runCommand(simulated, LIST, { after: ({ name }) => void (name === 'ask kv-1' && silent.pop()) });
  expect(simulated.transfers.all).toBe(0);
});

test('an etcd whose root has no password is restored with all its writes, and called unverified', async () => {
  const simulated = new SimulatedMembers({ loginProblem: 'certificate-only' });
  const { exitCode, said } = await runCommand(simulated, FROM_MEMBER);
  expect([exitCode, simulated.annotations]).toEqual([3, {}]);
  expect(said).toMatch(/unverified.*root has no password/);
  expect(simulated.read(simulated.getPod('kv-0'))).toMatchObject({ writes: [...simulated.acknowledged.keys()] });
  expect(simulated.read(simulated.getPod('kv-0'))?.cluster).toMatch(/^restore-/);
});

test('without a password, a start script that replaces the data is still noticed', async () => {
  const simulated = new SimulatedMembers({ loginProblem: 'certificate-only', restoresItself: true });
  expect((await runCommand(simulated, FROM_MEMBER)).said).toContain('NOT restored');
});

test.each([
  ['once is copied again', 1, /Copying it again.*Saved the data of kv-0.*Stopping/s],
  ['again and again is read after the stop', 9, /Stopping.*Saved the data of kv-0/s],
])('a survivor that restarts during its copy %s', async (_, times, story) => {
  // Because kv-1 answers, the stop is not free, and kv-0 is read while it runs.
  const simulated = new SimulatedMembers({ crashing: ['kv-2'], silent: ['kv-0'] });
  simulated.write(simulated.getPod('kv-1'), { cluster: 'empty', writes: [], bump: 0 });
  let copies = 0;
  const before = ({ name }: Call) => {
    if (name === 'saveArchive kv-0' && copies++ < times) throw new StepError('changed', 'its database has changed');
  };
  const { exitCode, said } = await runCommand(simulated, FROM_MEMBER, { before, force: false });
  expect(exitCode).toBe(0);
  expect(said).toMatch(story);
  expect(said).not.toMatch(/password|login|authentication/);
});

test.each([
  ['3.8', FROM_MEMBER, true],
  ['3.8', FROM_FILE, false],
  ['3.7', FROM_MEMBER, false],
])('etcd %s and %j: a warning about the WAL format before the question is %s', async (version, task, isWarned) => {
  const { exitCode, said } = await runCommand(new SimulatedMembers({ version }), task);
  expect([exitCode, /WAL format.*All members will be stopped/s.test(said)]).toEqual([0, isWarned]);
});

test('a source under writes is rejected before the stop if no pod has room to replay it', async () => {
  const simulated = new SimulatedMembers({ spaceForCopies: 2, lacksInPod: 'no-room', hasNoScratchPod: true });
  const { exitCode, said } = await runCommand(simulated, FROM_MEMBER);
  expect([exitCode, simulated.stops]).toEqual([1, 0]);
  expect(said).toContain('kv-0 has 340 MiB free, and needs at least 437 MiB');
});

test('a healthy etcd whose root has no password is not stopped without --force', async () => {
  const simulated = new SimulatedMembers({ loginProblem: 'certificate-only' });
  expect([(await runCommand(simulated, FROM_MEMBER, { force: false })).exitCode, simulated.stops]).toEqual([1, 0]);
});

test.each([
  [/./, 'example.com/etcd:-stopped-by-restore', false],
  [/:\w[\w.-]*$/, 'example.com/etcd:stopped-by-restore', true],
])('if admission accepts %s, a restore and its undo stop etcd with %s', async (admittedImages, image, isWarned) => {
  const simulated = new SimulatedMembers({ admittedImages });
  for (const task of [FROM_MEMBER, { kind: 'undo' } as const]) {
    const images: string[] = [];
    const after = ({ name }: Call) => void (name === 'stop kv-1' && images.push(simulated.getPod('kv-1').image));
    const { exitCode, said } = await runCommand(simulated, task, { after });
    expect([exitCode, images]).toEqual([0, [image]]);
    expect(/slow registry.*All members will be stopped/s.test(said)).toBe(isWarned);
  }
});
