// Metrics that don't answer deny deletions, however long that lasts.
import { describe, expect, test } from 'vitest';
import { ApiError } from '../../../../src/kubernetes/api/api.ts';
import { METRICS_VERSIONS } from '../../../fakes/etcd-metrics.ts';
import { PODS } from '../../../faults/guarded-stateful-set.ts';
import { SecuredEtcd, start } from './secured-etcd.ts';

const LONG_MS = 300_000;
const BOTH_CAUSES = /Either etcd is down or hangs, or a NetworkPolicy/;
const OVERRIDE = 'etcd-guard.io/break-glass=';
const LASTING_WAY_OUT = 'set policy.unknown: Allow';

describe.each(METRICS_VERSIONS)('on etcd %s', (version) => {
  test.each(['hangs', 'refuses', 'proxyFails', 'servesOtherPage'] as const)(
    'if each pod %s, the denial and the status name both causes, and the denial prints the override',
    async (reach) => {
      const site = await start(version);
      site.metrics.reach = reach;
      await site.settle(LONG_MS);
      const { outcome, message } = await site.delete('etcd-1');
      expect([outcome, site.status.reason]).toEqual(['Unverifiable', 'MetricsSilent']);
      expect(message).toMatch(BOTH_CAUSES);
      expect(message).toContain(OVERRIDE);
      expect(site.findCondition('MetricsReachable')?.message).toMatch(BOTH_CAUSES);
      expect(site.describeRecords()).toBe('0 kept, 1 kept, 2 kept');
    },
  );

  test('after the quorum is lost and the containers restart, the pods stay protected and the alert has its cause', async () => {
    const site = await start(version);
    site.crash(...PODS);
    await site.settle(LONG_MS);
    expect(await site.tryDeleting(...PODS)).toEqual(PODS.map(() => 'Unverifiable'));
    expect(site.status).toMatchObject({ reason: 'MetricsSilent', health: '0/3', disruptionsAllowed: 0 });
    expect(site.gauges).toMatchObject({ inForce: true, voters: 3, view: { memberListState: 'no-quorum' } });
    expect(site.findings).toMatchObject([{ reason: 'AutoProtected', access: 'metrics' }]);
    expect(site.eventReasons).toEqual(['AutoProtected']);
    expect((await site.delete('etcd-1')).message).not.toContain(LASTING_WAY_OUT);
  });

  test('an only member on an emptyDir that has crashed is not evicted', async () => {
    const site = new SecuredEtcd(version, { replicas: 1 });
    site.api.merge('Pod', 'etcd-0', { spec: { volumes: [{ name: 'data', emptyDir: {} }] } });
    await site.settle();
    site.crash('etcd-0');
    await site.settle(LONG_MS);
    expect((await site.evict('etcd-0')).outcome).toBe('Unverifiable');
  });

  test('without a readiness probe, a member that hangs can be deleted, and the others stay protected', async () => {
    const site = await start(version);
    site.metrics.reachByPod.set('etcd-2', 'hangs');
    await site.settle(LONG_MS);
    expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'QuorumAtRisk', 'allowed']);
    const { message } = await site.delete('etcd-1');
    expect(message).toMatch(BOTH_CAUSES);
    expect(message).toContain(OVERRIDE);
    expect(message).not.toContain(LASTING_WAY_OUT);
    site.api.merge('EtcdGuard', 'etcd', { spec: { policy: { unknown: 'Allow' } } });
    expect(await site.tryDeleting('etcd-1')).toEqual(['QuorumAtRisk']);
  });

  test('old pods that a NetworkPolicy cuts off can be replaced under the policy that the denial names', async () => {
    const site = await start(version);
    for (const pod of ['etcd-0', 'etcd-1']) site.metrics.reachByPod.set(pod, 'hangs');
    await site.settle(LONG_MS);
    const { message } = await site.delete('etcd-1');
    expect(message).toMatch(BOTH_CAUSES);
    expect(message).toContain(LASTING_WAY_OUT);
    expect(message).not.toMatch(/bring.* back|restore|replace|spec\.members/);
    site.api.merge('EtcdGuard', 'etcd', { spec: { policy: { unknown: 'Allow' } } });
    await site.settle(LONG_MS);
    expect([await site.tryDeleting('etcd-1'), site.describeRecords()]).toEqual([['allowed'], '0 kept, 1 kept, 2 kept']);
    site.metrics.reachByPod.clear();
    expect(await site.tryDeleting('etcd-0')).toEqual(['LeaderProtected']);
  });

  test.each<[string, (site: SecuredEtcd) => void]>([
    ['is down', (site) => site.crash('etcd-2')],
    [
      'catches up, and does not answer yet',
      (site) => {
        site.metrics.reachByPod.set('etcd-2', 'refuses');
        site.setReady('etcd-2', false);
      },
    ],
    ['has a disk that stalls', ({ metrics }) => metrics.reachByPod.set('etcd-2', 'stalls')],
  ])('a member that %s is not blamed on the network', async (_, disturb) => {
    const site = await start(version);
    disturb(site);
    await site.settle();
    const { outcome, message } = await site.delete('etcd-1');
    expect(outcome).toMatch(/QuorumAtRisk|Unverifiable/);
    expect(message).not.toContain('NetworkPolicy');
    expect(site.findCondition('MetricsReachable')?.status).toBe('True');
  });
});

test('a port that is closed later gets the Event PortUnreachable, and deletions resume once it is open', async () => {
  const site = await start('3.6');
  site.metrics.reach = 'hangs';
  await site.settle(LONG_MS);
  expect(new Set(site.eventReasons)).toEqual(new Set(['AutoProtected', 'PortUnreachable']));
  expect(site.access).toBe('metrics');
  site.metrics.reach = 'answers';
  expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'allowed', 'allowed']);
  await site.settle();
  expect(site.status.reason).toBeUndefined();
});

test.each<[string, (site: SecuredEtcd) => void]>([
  ["requests that can't be sent", ({ metrics }) => (metrics.reach = 'isNotAsked')],
  [
    "pods that can't be read",
    (site) => (site.fault = ({ plural }) => (plural === 'pods' ? new ApiError('refused', 'answered 503') : null)),
  ],
])('%s end no protection', async (_, disturb) => {
  const site = await start('3.6');
  disturb(site);
  await site.settle(LONG_MS);
  expect(Date.now() - Date.parse(site.status.lastCheckTime ?? '')).toBeLessThan(LONG_MS / 2);
  expect(site.access).toBe('metrics');
  expect(await site.tryDeleting('etcd-1')).not.toEqual(['allowed']);
});

test('an etcd cluster that is scaled to zero gets no warning, and is protected again when it returns', async () => {
  const site = await start('3.6');
  site.scaleDown(0);
  await site.settle(LONG_MS);
  expect([site.status.reason, site.findings]).toMatchObject(['NoPodSelected', [{ reason: 'ScaledToZeroOrPaused' }]]);
  site.install();
  await site.settle();
  expect(site.eventReasons).not.toContain('MetricsLost');
  expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'allowed', 'allowed']);
});
