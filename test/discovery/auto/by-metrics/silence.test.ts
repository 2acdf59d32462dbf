// When an EtcdGuard gives up metrics that don't answer.
import { describe, expect, test } from 'vitest';
import { ApiError } from '../../../../src/kubernetes/api/api.ts';
import { METRICS_VERSIONS } from '../../../fakes/etcd-metrics.ts';
import { PODS } from '../../../faults/guarded-stateful-set.ts';
import { start, type SecuredEtcd } from './secured-etcd.ts';

/** Longer than any silence that is tolerated, including the time to notice it. */
const LONG_MS = 200_000;
const RETRY = /retry in (?<seconds>\d+) s: once the metrics have not answered for two minutes/;

/** Returns as soon as the status reports the silence. */
async function awaitSilence(site: SecuredEtcd): Promise<void> {
  for (let second = 0; second < 40 && site.findCondition('MetricsReachable')?.status !== 'False'; second += 1)
    await site.settle(1_000);
  expect(site.status.reason).toBe('MetricsSilent');
}

describe.each(METRICS_VERSIONS)('on etcd %s', (version) => {
  test.each(['hangs', 'refuses', 'proxyFails', 'servesOtherPage'] as const)(
    'if each pod %s, that denies for two minutes, and then only the data is kept',
    async (reach) => {
      const site = await start(version);
      site.metrics.reach = reach;
      expect(await site.tryDeleting('etcd-1')).toEqual(['Unverifiable']);
      await awaitSilence(site);
      await site.settle(110_000);
      expect(await site.tryDeleting('etcd-1')).toEqual(['Unverifiable']);
      await site.settle(15_000);
      expect([site.access, await site.tryDeleting('etcd-0')]).toEqual(['none', ['allowed']]);
      expect(site.describeRecords()).toBe('0 kept, 1 kept, 2 kept');
    },
  );

  test('old pods that a NetworkPolicy cuts off can be deleted when the denial says, which blames no member', async () => {
    const site = await start(version);
    for (const pod of ['etcd-0', 'etcd-1']) site.metrics.reachByPod.set(pod, 'hangs');
    await awaitSilence(site);
    await site.settle(30_000);
    const { message } = await site.delete('etcd-1');
    const seconds = Number(RETRY.exec(message)?.groups?.['seconds']);
    expect(message).toMatch(RETRY);
    expect(message).toContain('NetworkPolicy');
    expect(message).not.toMatch(/bring.* back|restore|replace|spec\.members/);
    expect(seconds).toBeLessThan(95);
    await site.settle(seconds * 1_000 + 3_000);
    expect((await site.delete('etcd-1')).outcome).toBe('allowed');
  });

  test('one member that works, is Ready and does not answer is silence', async () => {
    const site = await start(version);
    site.metrics.reachByPod.set('etcd-2', 'hangs');
    const { message } = await site.delete('etcd-1');
    expect(message).toMatch(RETRY);
    expect(message).not.toMatch(/bring.* back/);
    await site.settle(LONG_MS);
    expect(site.access).toBe('none');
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
  ])('a member that %s does not end the protection of the others', async (_, disturb) => {
    const site = await start(version);
    const accesses = site.track(() => site.access);
    disturb(site);
    await site.settle(LONG_MS);
    const { outcome, message } = await site.delete('etcd-1');
    expect([...accesses, outcome]).toEqual(['metrics', expect.stringMatching(/QuorumAtRisk|Unverifiable/)]);
    expect(message).not.toContain('two minutes');
  });
});

test('the end is announced once by a Warning Event, and by the reason NeedsSecrets', async () => {
  const site = await start('3.6');
  site.metrics.reach = 'hangs';
  await site.settle(2 * LONG_MS);
  expect(site.events.filter(({ reason }) => reason === 'MetricsLost')).toMatchObject([
    { type: 'Warning', message: expect.stringMatching(/two minutes.*The leader and the quorum are not protected/) },
  ]);
  expect([site.findings, site.status]).toMatchObject([[{ reason: 'NeedsSecrets' }], { reason: 'NeedsSecrets' }]);
  expect(site.gauges).toMatchObject({ view: null, voters: null });
  expect([site.status.leader, site.status.disruptionsAllowed]).toEqual([undefined, undefined]);
});

test('the protection begins again once the metrics show a quorum, and not at their first answer', async () => {
  const site = await start('3.6');
  site.metrics.reach = 'refuses';
  await site.settle(LONG_MS);
  site.metrics.reachByPod.set('etcd-0', 'answers');
  await site.settle();
  expect(site.access).toBe('none');
  site.metrics.reach = 'answers';
  await site.settle();
  expect([await site.tryDeleting('etcd-0'), site.findings]).toMatchObject([
    ['LeaderProtected'],
    [{ reason: 'AutoProtected' }],
  ]);
});

test('the two minutes begin anew after an answer', async () => {
  const site = await start('3.6');
  const accesses = site.track(() => site.access);
  for (const reach of ['refuses', 'answers', 'refuses'] as const) {
    site.metrics.reach = reach;
    await site.settle(100_000);
  }
  expect([...accesses]).toEqual(['metrics']);
});

test('the two minutes go on when another replica takes the Lease', async () => {
  const site = await start('3.6');
  site.metrics.reach = 'refuses';
  await awaitSilence(site);
  await site.settle(100_000);
  site.restart();
  await site.settle(25_000);
  expect(site.access).toBe('none');
});

test('an outage of etcd-guard is no silence', async () => {
  const site = await start('3.6');
  site.stop();
  site.metrics.reach = 'refuses';
  await site.settle(LONG_MS);
  site.restart();
  await site.settle(60_000);
  expect([site.label, await site.tryDeleting('etcd-1')]).toEqual(['auto', ['Unverifiable']]);
});

test.each<[string, (site: SecuredEtcd) => void]>([
  ["requests that can't be sent", ({ metrics }) => (metrics.reach = 'isNotAsked')],
  [
    'timeouts while etcd-guard is overloaded',
    (site) => {
      site.isBusy = true;
      site.metrics.reach = 'hangs';
    },
  ],
  [
    'timeouts while the event loop is blocked',
    (site) => {
      site.metrics.onRound = () => (site.activeMs += 1_500);
      site.metrics.reach = 'hangs';
    },
  ],
  [
    "pods that can't be read",
    (site) => (site.fault = ({ plural }) => (plural === 'pods' ? new ApiError('refused', 'answered 503') : null)),
  ],
])('%s are no silence', async (_, disturb) => {
  const site = await start('3.6');
  disturb(site);
  await site.settle(2 * LONG_MS);
  expect(Date.now() - Date.parse(site.status.lastCheckTime ?? '')).toBeLessThan(LONG_MS);
  expect([site.access, site.findCondition('MetricsReachable')?.status]).toEqual(['metrics', 'True']);
  expect(await site.tryDeleting('etcd-1')).not.toEqual(['allowed']);
});

test('a pod without a listener ends the protection at once, even before the status says so', async () => {
  const site = await start('3.6');
  site.stop();
  site.requireTls('etcd-2');
  expect(await site.tryDeleting('etcd-1')).toEqual(['allowed']);
  site.restart();
  await site.settle(2_000);
  expect([site.access, site.events]).toEqual([
    'none',
    expect.arrayContaining([
      expect.objectContaining({ reason: 'MetricsLost', message: expect.stringContaining('plain HTTP') }),
    ]),
  ]);
});

test('an etcd cluster that is scaled to zero gets no warning, and is protected again when it returns', async () => {
  const site = await start('3.6');
  site.scaleDown(0);
  await site.settle(LONG_MS);
  site.install();
  await site.settle();
  expect(site.eventReasons).not.toContain('MetricsLost');
  expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'allowed', 'allowed']);
});

test('without a readiness probe, a member that hangs but stays connected ends the protection', async () => {
  const site = await start('3.6');
  site.metrics.reachByPod.set('etcd-2', 'hangs');
  await site.settle(LONG_MS);
  expect(await site.tryDeleting(...PODS)).toEqual(PODS.map(() => 'allowed'));
});
