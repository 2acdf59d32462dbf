// Counts how often the database crosses the user's connection. `npm run judge -- --measure` counts real bytes.
import { expect, test } from 'vitest';
import { FROM_FILE, runCommand } from './fake-ports.ts';
import { OLD, SimulatedMembers, type Setting } from './simulated-members.ts';

const FROM_MEMBER = { kind: 'restore', source: 'kv-0' } as const;
const crashing = ['kv-1', 'kv-2'];

test.each<[string, Setting, number, number]>([
  ['under writes', {}, 3, 5],
  ['without writes', { isIdle: true }, 0, 5],
  ['from a survivor that answers', { crashing }, 3, 3],
  ['from a survivor with a write that it has not applied', { crashing, unapplied: ['kv-0'] }, 3, 3],
  ['from a survivor that does not answer', { crashing, silent: ['kv-0'] }, 3, 3],
  ['when all members are down', { crashing: ['kv-0', ...crashing] }, 3, 3],
])('%s', async (_, setting, whileDown, all) => {
  const simulated = new SimulatedMembers(setting);
  const { exitCode } = await runCommand(simulated, FROM_MEMBER);
  expect([exitCode, simulated.transfers]).toEqual([0, { whileDown, all }]);
  expect(simulated.read(simulated.getPod('kv-1'))?.writes).toEqual([...simulated.acknowledged.keys()]);
  expect([...simulated.files.values()].at(-1)?.writes).toEqual(expect.arrayContaining([...OLD.writes]));
});

test('the listing reads the files of crashed members where they are', async () => {
  const simulated = new SimulatedMembers({ crashing });
  await runCommand(simulated, { kind: 'list' });
  expect(simulated.transfers.all).toBe(0);
});

test("while etcd serves, the listing leaves a crashed member's pod its memory", async () => {
  const { calls } = await runCommand(new SimulatedMembers({ crashing: ['kv-2'] }), { kind: 'list' });
  expect(calls.filter((call) => call.startsWith('replay'))).toEqual(['replay']);
});

test.each(['no-room', 'no-memory'] as const)(
  'with %s in its own pod, a member is read in another',
  async (lacksInPod) => {
    expect(
      await runCommand(new SimulatedMembers({ crashing, lacksInPod }), FROM_MEMBER, { force: false }),
    ).toMatchObject({
      exitCode: 0,
    });
  },
);

test.each<[Setting, string]>([
  [{}, 'up to 300 MiB before the stop, and up to 300 MiB while'],
  [{ crashing }, 'up to 100 MiB before the stop, and up to 0 MiB while'],
])('with %j the amount is shown before the question', async (setting, amount) => {
  const { said } = await runCommand(new SimulatedMembers(setting), FROM_MEMBER, {
    before: ({ name, kill }) => name === 'confirm' && kill(),
  });
  expect(said).toContain(amount);
});

test('each file that is left on the machine is announced', async () => {
  const simulated = new SimulatedMembers();
  const after = ({ name }: { name: string }) => {
    // The source is then the member with the latest writes.
    if (name === 'awaitStop kv-2')
      simulated.write(simulated.getPod('kv-0'), simulated.read(simulated.getPod('kv-2')) ?? OLD);
  };
  const { said } = await runCommand(simulated, FROM_MEMBER, { after });
  expect([...simulated.files.keys()].map((path) => said.includes(path))).toEqual([true, true]);
});

test('an unfinished restore names its file by its path', async () => {
  const simulated = new SimulatedMembers();
  await runCommand(simulated, FROM_FILE, {
    before: ({ name, kill }) => name === 'move kv-1' && simulated.stops > 0 && kill(),
  });
  expect((await runCommand(simulated, FROM_MEMBER)).said).toContain('the restore from last-night.db again');
});
