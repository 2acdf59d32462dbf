import { expect, test } from 'vitest';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';
import { reviewPodRequest } from '../../../src/webhook/admission/review.ts';
import { crashed, node, oneDown } from '../../faults/steps.ts';
import { World } from '../../faults/world.ts';
import { buildDeletion } from '../../kubernetes/guards/reviewing.ts';

test.each([
  ['a follower, which needs its reservation', 'deny', []],
  ['a member that is down', 'allow', [oneDown, crashed, node(true)]],
])('if the ledger conflicts until the deadline, the verdict on %s is %s', async (_, kind, steps) => {
  const world = new World();
  for (const step of steps) step(world);
  let elapsedMs = 0;
  world.api.hold = ({ verb }, at) => {
    if (verb !== 'replace' || at !== 'start') return;
    world.reserve('etcd-9', { claim: 'data-etcd-9' });
    elapsedMs += 1_000;
  };
  const context = { guards: new KubernetesSource(world.reader), nowMs: () => Date.now() };
  const deadline = createDeadline(10_000, 0, () => elapsedMs);
  const { verdict } = await reviewPodRequest(buildDeletion(world.api.at('Pod', 'etcd-2')), context, deadline);
  expect(verdict.kind).toBe(kind);
  expect(deadline.remainingMs()).toBeLessThanOrEqual(0);
});
