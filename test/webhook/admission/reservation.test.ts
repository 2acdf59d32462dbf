import { expect, test } from 'vitest';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';
import { reviewPodRequest } from '../../../src/webhook/admission/review.ts';
import { crashed, node, oneDown } from '../../faults/steps.ts';
import { GuardedStatefulSet } from '../../faults/guarded-stateful-set.ts';
import { buildDeletion } from '../../kubernetes/guards/reviewing.ts';

test.each([
  ['a follower, which needs its reservation', 'deny', []],
  ['a member that is down', 'allow', [oneDown, crashed, node(true)]],
])('if the ledger conflicts until the deadline, the verdict on %s is %s', async (_, kind, steps) => {
  const guarded = new GuardedStatefulSet();
  for (const step of steps) step(guarded);
  let elapsedMs = 0;
  guarded.api.hold = ({ verb }, at) => {
    if (verb !== 'replace' || at !== 'start') return;
    guarded.reserve('etcd-9', { claim: 'data-etcd-9' });
    elapsedMs += 1_000;
  };
  const context = { guards: new KubernetesSource(guarded.reader), nowMs: () => Date.now() };
  const deadline = createDeadline(10_000, 0, () => elapsedMs);
  const { verdict } = await reviewPodRequest(buildDeletion(guarded.api.at('Pod', 'etcd-2')), context, deadline);
  expect(verdict.kind).toBe(kind);
  expect(deadline.remainingMs()).toBeLessThanOrEqual(0);
});
