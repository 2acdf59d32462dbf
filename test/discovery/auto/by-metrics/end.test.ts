// Only a changed spec of etcd's pods ends the protection by metrics.
import { describe, expect, test } from 'vitest';
import { FakeEtcd } from '../../../fakes/etcd.ts';
import { METRICS_VERSIONS } from '../../../fakes/etcd-metrics.ts';
import { podObject } from '../../../fakes/kubernetes-objects.ts';
import { PODS } from '../../../faults/guarded-stateful-set.ts';
import { DATA_DIR } from '../locked-etcd.ts';
import { SecuredEtcd, start } from './secured-etcd.ts';

const READY = { conditions: [{ type: 'Ready', status: 'True' }] };
const WITH_TLS = { name: 'etcd', image: 'etcd', args: ['--listen-client-urls=https://0.0.0.0:2379', DATA_DIR] };

/** Adds a pod that the EtcdGuard selects, and that has a controller. */
function addPod({ api }: SecuredEtcd, name: string, container: object): void {
  api.put(
    podObject(name, { owner: 'other', ownerKind: 'ReplicaSet', spec: { containers: [container] }, status: READY }),
  );
}

/** Keeps auto-protect from narrowing the selector, as a user's edit does. */
function pinSelector({ api }: SecuredEtcd): void {
  api.merge('EtcdGuard', 'etcd', { spec: { selector: { matchExpressions: [{ key: 'app', operator: 'Exists' }] } } });
}

test("a member's pod without a listener ends the protection at once, even before the status says so", async () => {
  const site = await start('3.6');
  site.stop();
  site.requireTls('etcd-2');
  expect(await site.tryDeleting('etcd-1')).toEqual(['allowed']);
  site.restart();
  await site.settle();
  expect([site.access, site.status.reason, site.gauges?.view]).toEqual(['none', 'NeedsSecrets', null]);
  expect(site.events.filter(({ reason }) => reason === 'MetricsLost')).toMatchObject([
    { type: 'Warning', message: expect.stringMatching(/plain HTTP.*The leader and the quorum are not protected/) },
  ]);
});

test('the protection then begins again once the metrics show a quorum, and not at their first answer', async () => {
  const site = await start('3.6');
  site.requireTls('etcd-2');
  await site.settle();
  site.metrics.reach = 'refuses';
  site.metrics.reachByPod.set('etcd-0', 'answers');
  site.install();
  await site.settle();
  expect(site.access).toBe('none');
  site.metrics.reach = 'answers';
  await site.settle();
  expect(await site.tryDeleting('etcd-0')).toEqual(['LeaderProtected']);
});

test('a reinstallation with TLS ends the protection, although the status knows none of the new pods', async () => {
  const site = await start('3.6');
  pinSelector(site);
  site.scaleDown(0);
  addPod(site, 'secure-0', WITH_TLS);
  await site.settle();
  expect([site.access, await site.tryDeleting('secure-0')]).toEqual(['none', ['allowed']]);
});

describe.each(METRICS_VERSIONS)('on etcd %s', (version) => {
  test("a Deployment's pod with etcd's labels does not let a drain take an only member on an emptyDir", async () => {
    const site = new SecuredEtcd(version, { replicas: 1 });
    site.api.merge('Pod', 'etcd-0', { spec: { volumes: [{ name: 'data', emptyDir: {} }] } });
    await site.settle();
    const accesses = site.track(() => site.access);
    addPod(site, 'client', { name: 'shell' });
    const outcomes = [(await site.evict('etcd-0')).outcome];
    await site.settle();
    outcomes.push((await site.evict('etcd-0')).outcome);
    expect([...accesses]).toEqual(['metrics']);
    expect(outcomes).not.toContain('allowed');
  });

  test('a client pod ends nothing while etcd has no pod', async () => {
    const site = await start(version);
    pinSelector(site);
    site.scaleDown(0);
    addPod(site, 'client', { name: 'shell' });
    await site.settle();
    expect(site.access).toBe('metrics');
  });

  test('a client pod is not taken for the pod of a member that was added and has not started', async () => {
    const site = await start(version);
    pinSelector(site);
    site.api.merge('StatefulSet', 'etcd', { spec: { replicas: 4 } });
    site.etcd = new FakeEtcd([...PODS, 'etcd-3']);
    site.etcd.stop('etcd-3');
    addPod(site, 'client', { name: 'shell' });
    const accesses = site.track(() => site.access);
    await site.settle();
    expect([...accesses, site.status.health]).toEqual(['metrics', '3/4']);
  });

  test('a pod that joins under a new name without a listener ends the protection, so its operator can finish', async () => {
    const site = await start(version);
    pinSelector(site);
    site.api.merge('StatefulSet', 'etcd', { spec: { replicas: 4 } });
    site.etcd = new FakeEtcd([...PODS, 'next-3']);
    addPod(site, 'next-3', WITH_TLS);
    await site.settle();
    expect([site.access, await site.tryDeleting('etcd-0')]).toEqual(['none', ['allowed']]);
  });

  test('if several such pods join at once, the denial names them, and prints the override', async () => {
    const site = await start(version);
    pinSelector(site);
    site.api.merge('StatefulSet', 'etcd', { spec: { replicas: 5 } });
    site.etcd = new FakeEtcd([...PODS, 'next-3', 'next-4']);
    for (const pod of ['next-3', 'next-4']) addPod(site, pod, WITH_TLS);
    await site.settle();
    const { message } = await site.delete('etcd-1');
    expect(message).toContain("can't check next-3, next-4, whose spec shows no metrics");
    expect(message).toContain('etcd-guard.io/break-glass=');
  });
});
