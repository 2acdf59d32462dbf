import { FakeKubernetes } from './fake-kubernetes.ts';
import { statefulSetObject } from './kubernetes-objects.ts';

const deletionTimestamp = '2026-03-04T05:06:07Z';

/** What sets the StatefulSet apart in each state. Null if it does not exist. */
const METADATA = {
  Live: {},
  Deleting: { deletionTimestamp, finalizers: ['foregroundDeletion'] },
  Orphaning: { deletionTimestamp, finalizers: ['orphan'] },
  Replaced: { uid: 'another' },
  Gone: null,
};

export type Lifecycle = keyof typeof METADATA;

/** Returns an API server on which the StatefulSet `etcd`, as `podObject` refers to it, is in that state. */
export function createApiWithStatefulSet(lifecycle: Lifecycle): FakeKubernetes {
  const metadata = METADATA[lifecycle];
  if (metadata === null) return new FakeKubernetes();
  const set = statefulSetObject('etcd', 3);
  const spec = { ...set.spec, volumeClaimTemplates: [{ metadata: { name: 'data' } }] };
  return new FakeKubernetes({ ...set, metadata: { ...set.metadata, ...metadata }, spec });
}
