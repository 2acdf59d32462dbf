import { expect, onTestFinished, test, vi } from 'vitest';
import { Lease } from '../../src/kubernetes/api/lease.ts';
import { toRecord } from '../../src/text/json.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { listStored } from './fixtures.ts';

test.each(listStored('Lease'))('the Lease of $release is respected, and taken over once it expires', async (stored) => {
  const { name, object } = stored;
  vi.useFakeTimers();
  const api = new FakeKubernetes(object);
  const events = { onStartedLeading: () => undefined, onStoppedLeading: () => undefined, onFailed: () => undefined };
  const lease = new Lease(api, { namespace: 'etcd-guard', name, identity: 'new' }, events);
  onTestFinished(async () => {
    await lease.stop();
    vi.useRealTimers();
  });
  const spec = toRecord(object['spec']);

  lease.start();
  await vi.advanceTimersByTimeAsync(14_000);
  expect([lease.isHeld, api.at('Lease', name)['spec']]).toEqual([false, spec]);

  await vi.advanceTimersByTimeAsync(5_000);
  expect(lease.isHeld).toBe(true);
  expect(api.at('Lease', name)['spec']).toEqual({
    ...spec,
    holderIdentity: 'new',
    acquireTime: expect.any(String),
    renewTime: expect.any(String),
    leaseTransitions: Number(spec['leaseTransitions']) + 1,
  });
});
