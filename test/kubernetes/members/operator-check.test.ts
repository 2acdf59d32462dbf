import { beforeEach, describe, expect, test } from 'vitest';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { createPodReviewHandler } from '../../../src/webhook/admission/pod-handler.ts';
import {
  accessReviews,
  etcd,
  listReservedPods,
  OPERATOR,
  reset,
  review,
  testNeededObject,
  type Webhook,
} from './operator-reviews.ts';
import { NEVER_BUSY } from '../../fakes/flow-control.ts';

const PODS: Webhook = {
  kind: 'Pod',
  create: (context) =>
    createPodReviewHandler({
      ...NEVER_BUSY,
      ...context,
      guards: new KubernetesSource(context.reader),
      nowMs: Date.now,
      monotonicMs: () => performance.now(),
    }),
};

beforeEach(reset);

describe('a pod that the quorum needs', () => {
  testNeededObject(PODS, 'etcd-1');
});

test('makes no access review for a follower that can be spared', async () => {
  expect(await review(PODS, 'etcd-1', OPERATOR)).toMatchObject({ reason: 'Spared' });
  expect(accessReviews).toEqual([]);
});

test('moves leadership for the operator, although policy.handOff does not name it', async () => {
  expect(await review(PODS, 'etcd-0', OPERATOR)).toMatchObject({ reason: 'Spared' });
  expect(etcd.moves).toEqual(['etcd-1']);
});

test('allows the operator to delete the leader when leadership can’t be moved', async () => {
  etcd.whenMoved = 'fails';
  expect(await review(PODS, 'etcd-0', OPERATOR)).toMatchObject({ reason: 'ExemptCaller' });
  expect(listReservedPods()).toEqual(['etcd-0']);
  expect(accessReviews).toHaveLength(3);
});
