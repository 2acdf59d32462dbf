import { describe, expect, test } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import type { Json } from '../../../src/text/json.ts';
import { guardObject, namespaceObject } from '../../fakes/kubernetes-objects.ts';
import { LockedEtcd, PROTECT } from './locked-etcd.ts';

const countLabelWrites = ({ api }: LockedEtcd) =>
  api.calls.filter(({ verb, plural }) => verb === 'patch' && plural === 'namespaces').length;

async function start(spec: Json = {}): Promise<LockedEtcd> {
  const site = new LockedEtcd();
  site.api.put(guardObject({ name: 'mine', spec }));
  await site.settle(1_000);
  return site;
}

describe("a namespace with a user's EtcdGuard", () => {
  test.each<[string, Json]>([
    ['selects no pod', {}],
    ['is suspended', { suspend: true }],
    ['is invalid', { members: { port: 0 } }],
  ])('gets the label, and an Event on the EtcdGuard, even if that %s', async (_, spec) => {
    const site = await start(spec);
    expect(site.label).toBe('auto');
    expect(site.events).toMatchObject([
      { reason: 'LabelRestored', involvedObjects: [{ kind: 'EtcdGuard', name: 'mine' }] },
    ]);
  });

  test.each(['enabled', 'disabled', 'other'])('keeps the value %s', async (value) => {
    const site = new LockedEtcd();
    site.api.put(namespaceObject('default', { [PROTECT]: value }));
    site.api.put(guardObject());
    await site.settle();
    expect([site.label, countLabelWrites(site)]).toEqual([value, 0]);
  });

  test.each<[string, string, Json]>([
    ['it is kube-system', 'kube-system', {}],
    ['it is etcd-guard', 'etcd-guard', {}],
    ['the EtcdGuard is terminating', 'default', { deletionTimestamp: '2026-03-04T05:06:07Z' }],
  ])('gets no label if %s', async (_, namespace, metadata) => {
    const site = new LockedEtcd();
    site.api.put(namespaceObject(namespace, {}));
    site.api.put({ ...guardObject(), metadata: { name: 'mine', namespace, ...metadata } });
    await site.settle();
    expect(countLabelWrites(site)).toBe(0);
  });

  test('gets the label back each time, but only once a minute if a tool keeps removing it', async () => {
    const site = await start();
    for (let second = 0; second < 600; second += 5) {
      site.api.put(namespaceObject('default', {}));
      await site.settle(5_000);
    }
    expect(countLabelWrites(site)).toBeLessThan(20);
    await site.settle(61_000);
    expect(site.label).toBe('auto');
  });

  test('gets the label after a write has failed, however long that took', async () => {
    const site = new LockedEtcd();
    site.api.hold = ({ verb }) => (verb === 'patch' ? new Promise((done) => setTimeout(done, 2_000)) : undefined);
    site.fault = ({ verb }) => (verb === 'patch' ? new ApiError('forbidden', 'a policy says no') : null);
    site.api.put(guardObject());
    await site.settle(300_000);
    expect(site.label).toBeUndefined();
    site.fault = () => null;
    await site.settle(65_000);
    expect(site.label).toBe('auto');
  });

  test('stays without the label once the EtcdGuard is deleted', async () => {
    const site = await start();
    site.api.remove('EtcdGuard', 'mine');
    site.api.put(namespaceObject('default', {}));
    await site.settle();
    expect(site.label).toBeUndefined();
  });
});
