import { expect, test } from 'vitest';
import { findStatefulSetEtcds } from '../../../src/discovery/auto/stateful-etcd.ts';

test('lists the pods of a StatefulSet by descending ordinal, not by name', () => {
  const spec = {
    containers: [{ name: 'etcd', args: ['--listen-client-urls=http://0.0.0.0:2379'] }],
  };
  const metadata = { name: 'etcd', namespace: 'default', uid: 'set', resourceVersion: '1' };
  const set = { metadata, spec: { template: { spec } } };
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', ...metadata }];
  const pods = ['etcd-10', 'etcd-8', 'etcd-9'].map((name) => ({
    metadata: { name, uid: name, resourceVersion: '1', ownerReferences },
  }));
  const [etcd] = findStatefulSetEtcds([set], pods);
  expect(etcd?.pods.map((pod) => pod.metadata.name)).toEqual(['etcd-10', 'etcd-9', 'etcd-8']);
});
