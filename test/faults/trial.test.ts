import { expect, onTestFinished, test, vi } from 'vitest';
import { advance, startReplica, type Replica } from '../status/trial/replica.ts';
import { claimReserved, guard, reserved, type Step } from './steps.ts';
import { sweepController, type ControllerScene } from './sweep.ts';
import type { GuardedStatefulSet } from './guarded-stateful-set.ts';

const TIME = '2020-01-01T00:00:00.000Z';
const wouldTransfer = { count: 1, lastTime: TIME, lastObject: 'etcd-0', lastCaller: 'jane', recentObjects: [] };
const recording = guard({ status: { trial: { startTime: TIME, renewTime: TIME, wouldTransfer } } });

test('no fault makes the recorder lose an entry, count it twice, or drop anything else', async () => {
  // The sweep clears all timers between two runs. With this jitter, no request is waiting for its timeout then.
  const jitter = vi.spyOn(Math, 'random').mockReturnValue(0.5);
  onTestFinished(() => jitter.mockRestore());
  const replicas = new WeakMap<GuardedStatefulSet, Replica>();
  // The request is made only once, so the recorder itself has to make up for a failed write.
  const record: Step = async (guarded) => {
    if (!replicas.has(guarded)) {
      const replica = startReplica(guarded);
      replicas.set(guarded, replica);
      replica.recordDenial('uid-of-etcd-0');
      return;
    }
    await Promise.all([replicas.get(guarded)?.recorder.close(4_000), advance(4_000)]);
  };
  const scene: ControllerScene = ['trial', ['+would deny 1'], recording, reserved('etcd-2'), claimReserved];
  expect(await sweepController(record, scene)).toEqual([]);
});

test.each([
  ['starts', 'audit', ['+trial'], []],
  ['resumes', 'audit', ['+trial gap 1'], [recording]],
  ['ends', 'enforce', ['+trial gap 1', '+trial end'], [recording]],
] as const)('no fault makes the Lease holder drop anything as it %s a record', async (title, mode, changes, steps) => {
  const reconcile: Step = async (guarded) => {
    const replica = startReplica(guarded, mode);
    await replica.acquireLease();
    replica.reconciler.stop();
  };
  expect(await sweepController(reconcile, [title, changes, ...steps])).toEqual([]);
});
