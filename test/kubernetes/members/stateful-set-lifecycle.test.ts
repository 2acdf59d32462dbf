import { assert, describe, expect, test } from 'vitest';
import { parseGuard } from '../../../src/kubernetes/guards/guard-resource.ts';
import { allOutlivePod, readClaimStates } from '../../../src/kubernetes/members/claims.ts';
import { toLivePod } from '../../../src/kubernetes/members/live-pod.ts';
import { readShutdown } from '../../../src/kubernetes/members/shutdown.ts';
import { readOwnerLifecycle } from '../../../src/kubernetes/members/stateful-set-lifecycle.ts';
import { readStatefulSetStates } from '../../../src/kubernetes/members/stateful-set.ts';
import { readDeletedOwnerCondition } from '../../../src/status/deleted-owners.ts';
import { claimingSpec, claimObject, guardObject, podObject, recordClaims } from '../../fakes/kubernetes-objects.ts';
import { createApiWithStatefulSet } from '../../fakes/stateful-set-lifecycles.ts';

const TIMEOUT_MS = 1_000;
const OWNER = { kind: 'StatefulSet', name: 'etcd', uid: 'uid-of-set-etcd' };

describe.each([
  { lifecycle: 'Live', shutdown: null, keepsData: true, condition: undefined, replicas: [3] },
  { lifecycle: 'Deleting', shutdown: 'stop', keepsData: false, condition: 'ClaimOwnerDeleted', replicas: [0] },
  { lifecycle: 'Orphaning', shutdown: null, keepsData: false, condition: undefined, replicas: [] },
  { lifecycle: 'Replaced', shutdown: 'stop', keepsData: false, condition: 'ClaimOwnerDeleted', replicas: [3] },
  { lifecycle: 'Gone', shutdown: 'stop', keepsData: false, condition: 'ClaimOwnerDeleted', replicas: [0] },
] as const)('a StatefulSet that owns a pod and its PVC, and is $lifecycle', (expected) => {
  const api = createApiWithStatefulSet(expected.lifecycle);
  api.put(claimObject('data-etcd-0', { owner: OWNER }));
  const object = api.put(guardObject({ status: { volumes: recordClaims(['etcd-0']) } }));
  const pod = toLivePod(podObject('etcd-0', { owner: 'etcd', spec: claimingSpec('etcd-0') }));
  assert(pod !== null);

  test('is recognized', async () => {
    expect(await readOwnerLifecycle(api, 'default', OWNER, TIMEOUT_MS)).toBe(expected.lifecycle);
  });

  test(`gives the pod the shutdown ${expected.shutdown}`, async () => {
    const shutdown = await readShutdown(pod, { caller: undefined, guard: object }, api, TIMEOUT_MS);
    expect(shutdown?.kind ?? null).toBe(expected.shutdown);
  });

  test(`lets a review rely on the PVC: ${expected.keepsData}`, async () => {
    expect(allOutlivePod(await readClaimStates(api, pod, 2379, () => TIMEOUT_MS))).toBe(expected.keepsData);
  });

  test(`gives the status the condition ${expected.condition}`, async () => {
    const { guard } = parseGuard(object);
    assert(guard);
    const condition = await readDeletedOwnerCondition({ object, guard, api, livePods: [pod] });
    expect(condition?.reason).toBe(expected.condition);
  });

  test(`gives the advice the replica counts [${expected.replicas.join()}]`, async () => {
    const states = await readStatefulSetStates([pod], api, TIMEOUT_MS);
    expect(states.map(({ replicas }) => replicas)).toEqual(expected.replicas);
  });
});
