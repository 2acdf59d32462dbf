import { expect, onTestFinished, test } from 'vitest';
import { serveKubernetes } from '../../src/claims/webhook.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { claimingSpec, claimObject, guardObject, podObject } from '../fakes/kubernetes-objects.ts';
import { CONTEXT, review } from '../faults/guarded-stateful-set.ts';

test('the first break-glass on a PVC increases a series that already exists, and not the counter for pods', async () => {
  const claim = claimObject('data-etcd-0');
  const annotations = { 'etcd-guard.io/break-glass': 'the disk is gone' };
  const oldObject = { ...claim, metadata: { ...claim.metadata, annotations } };
  const api = new FakeKubernetes(guardObject(), podObject('etcd-0', { spec: claimingSpec('etcd-0') }), oldObject);
  const etcd = new FakeEtcd(['etcd-0']);
  const reader = new ClusterReader({ ...CONTEXT, api, connect: () => etcd, onView: () => undefined });
  onTestFinished(() => reader.close());
  const metrics = new Metrics('test');
  const { handle } = serveKubernetes({
    ...CONTEXT,
    reader,
    metrics,
    isRecordedVolume: () => false,
    checkOperator: () => Promise.reject(new Error('no custom resource owns this PVC')),
  });
  const scrape = async () => (await metrics.renderExposition('')).body.match(/^etcdguard_(break_glass|claim)_.*/gm);
  const pods = 'etcdguard_break_glass_total{namespace="default",guard="etcd"}';
  const claims = 'etcdguard_claim_reviews_total{decision="allow",reason="BreakGlass",namespace="default",guard="etcd"}';

  metrics.addGuard({ namespace: 'default', name: 'etcd' });
  expect(await scrape()).toEqual([`${pods} 0`, `${claims} 0`]);
  expect(await review(handle, 'persistentvolumeclaims', { operation: 'DELETE', oldObject })).toBe('allowed');
  expect(await scrape()).toEqual([`${pods} 0`, `${claims} 1`]);
});
