// When an EtcdGuard begins to ask etcd by its metrics, where it asks, and what it stores.
import { describe, expect, test } from 'vitest';
import { listProtectedClaims } from '../../../../src/kubernetes/guards/deletion-protection.ts';
import { parseGuard } from '../../../../src/kubernetes/guards/guard-resource.ts';
import { parseStoredRecords } from '../../../../src/kubernetes/guards/volume-records.ts';
import type { Json } from '../../../../src/text/json.ts';
import { reviewClaim } from '../../../claims/reviewing.ts';
import { METRICS_VERSIONS } from '../../../fakes/etcd-metrics.ts';
import { guardObject, namespaceObject, podObject } from '../../../fakes/kubernetes-objects.ts';
import { PODS } from '../../../faults/guarded-stateful-set.ts';
import { controlledBy, headlessService, memberPod } from '../../operator-objects.ts';
import { DATA_DIR, LISTENS, PROTECT, type Settings } from '../locked-etcd.ts';
import { finish, SecuredEtcd, start } from './secured-etcd.ts';

const TLS = '--listen-client-urls=https://0.0.0.0:2379';
const METRICS_URL = '--listen-metrics-urls=http://0.0.0.0:2381';
const PEERS = `--initial-cluster=${PODS.map((pod) => `${pod}=http://${pod}:2380`).join()}`;
const CLIENT_PORT = { name: 'client', containerPort: 2379 };
const METRICS_PORT = { name: 'metrics', containerPort: 2381 };
const PROBE = { httpGet: { path: '/health?exclude=NOSPACE', port: 2378 } };
const PROTECTED = ['LeaderProtected', 'allowed', 'allowed'];

const withFlags = (...flags: readonly string[]) => ({ args: [...flags, DATA_DIR, PEERS] });

function addSidecar({ api }: SecuredEtcd, sidecar: Json): void {
  for (const pod of PODS) {
    const { spec } = JSON.parse(JSON.stringify(api.at('Pod', pod)));
    api.merge('Pod', pod, { spec: { containers: [sidecar, ...spec.containers] } });
  }
}

function setClientReach({ etcd }: SecuredEtcd, reach: 'hangs' | 'answers'): void {
  for (const member of etcd.members) member.reach = reach;
}

describe('the listener', () => {
  test.each<[string, Json, number]>([
    ['the client port, if it has no TLS', withFlags(METRICS_URL, LISTENS), 2379],
    ['a metrics URL beside a client port with TLS', withFlags(TLS, METRICS_URL), 2381],
    [
      'the first metrics URL that is plain and not on loopback',
      withFlags(TLS, '--listen-metrics-urls=https://0.0.0.0:1,http://127.0.0.1:2,http://[::]:3,http://0.0.0.0:4'),
      3,
    ],
    ['that of --listen-client-http-urls', withFlags(LISTENS, '--listen-client-http-urls=http://0.0.0.0:2382'), 2382],
    [
      "a port named metrics, as k0smotron's, if the flags show none",
      { ...withFlags(TLS), ports: [CLIENT_PORT, METRICS_PORT] },
      2381,
    ],
    ['a metrics URL, if the client port does not answer', withFlags(METRICS_URL, LISTENS), 2381],
    ['the port of a plain probe, if the flags show none', { ...withFlags(TLS), livenessProbe: PROBE }, 2378],
    [
      'the port that a probe names',
      {
        ...withFlags(TLS),
        ports: [CLIENT_PORT, { name: 'probes', containerPort: 2378 }],
        readinessProbe: { httpGet: { path: '/readyz', port: 'probes', scheme: 'HTTP' } },
      },
      2378,
    ],
  ])('is %s', async (_, container, port) => {
    const site = new SecuredEtcd('3.6', { container });
    site.metrics.port = port;
    await site.settle();
    expect(await site.tryDeleting(...PODS)).toEqual(PROTECTED);
    expect([...site.metrics.addresses]).toEqual([0, 1, 2].map((ordinal) => `10.0.0.${ordinal}:${port}`));
  });

  test.each<[string, Json]>([
    ['only TLS', withFlags(TLS, '--listen-metrics-urls=https://0.0.0.0:2381')],
    ['only loopback', withFlags(TLS, '--listen-metrics-urls=http://localhost:2381')],
    ['a probe with TLS', { ...withFlags(TLS), livenessProbe: { httpGet: { ...PROBE.httpGet, scheme: 'HTTPS' } } }],
    ['a probe of another host', { ...withFlags(TLS), livenessProbe: { httpGet: { ...PROBE.httpGet, host: 'lb' } } }],
    [
      'a probe that a service mesh has redirected',
      { ...withFlags(TLS), livenessProbe: { httpGet: { path: '/app-health/etcd/livez', port: 15_020 } } },
    ],
    [
      'TLS on the port named metrics',
      { ...withFlags(TLS, '--listen-metrics-urls=https://0.0.0.0:2381'), ports: [CLIENT_PORT, METRICS_PORT] },
    ],
  ])('is missing, and nothing is asked, if the flags show %s', async (_, container) => {
    const site = await start('3.6', { container });
    expect([site.access, site.label, site.metrics.addresses.size]).toEqual(['none', undefined, 0]);
    expect(await site.tryDeleting(...PODS)).toEqual(PODS.map(() => 'allowed'));
  });

  test('must be shown by every pod', async () => {
    const site = new SecuredEtcd('3.6');
    site.requireTls('etcd-2');
    site.etcd.stop('etcd-2');
    await site.settle();
    expect(site.access).toBe('none');
  });

  test('is not needed by a bare pod that has never run a member', async () => {
    const site = await start('3.6');
    site.api.put(podObject('client', { spec: { containers: [{ name: 'shell' }] } }));
    const accesses = site.track(() => site.access);
    expect(await site.tryDeleting('etcd-0')).toEqual(['LeaderProtected']);
    await site.settle(200_000);
    expect([...accesses]).toEqual(['metrics']);
  });

  test('on a port named metrics counts only if it answers as etcd', async () => {
    const site = new SecuredEtcd('3.6', { container: { ...withFlags(TLS), ports: [CLIENT_PORT, METRICS_PORT] } });
    site.metrics.reach = 'servesOtherPage';
    await site.settle();
    expect([site.access, site.label, site.metrics.addresses.size]).toEqual(['none', undefined, 3]);
  });

  test('is found, and an EtcdGuard is created, if a launcher hides all flags and only a probe names it', async () => {
    const ports = [CLIENT_PORT, { name: 'peer', containerPort: 2380 }];
    const container = { command: ['/opt/bin/launcher'], args: [], env: [], ports, livenessProbe: PROBE };
    const site = new SecuredEtcd('3.5', { container });
    site.metrics.port = 2378;
    site.etcd.failure = { kind: 'ConnectionReset' };
    for (const member of site.etcd.members) member.reach = 'forbids';
    await site.settle();
    expect(await site.tryDeleting(...PODS)).toEqual(PROTECTED);
    site.crash(...PODS);
    await site.settle(200_000);
    expect(await site.tryDeleting('etcd-1')).toEqual(['Unverifiable']);
  });

  test("of a probe begins no protection if a wrapper's own page answers there", async () => {
    const readinessProbe = { httpGet: { path: '/readyz', port: 9095 } };
    const site = new SecuredEtcd('3.6', { container: { ...withFlags(TLS), readinessProbe } });
    site.metrics.reach = 'servesOtherPage';
    await site.settle();
    expect([site.access, site.label, site.describeRecords()]).toEqual(['none', undefined, '0 kept, 1 kept, 2 kept']);
    expect(await site.tryDeleting(...PODS)).toEqual(PODS.map(() => 'allowed'));
  });

  test("is never a sidecar's port", async () => {
    const site = new SecuredEtcd('3.6', { container: withFlags(TLS) });
    addSidecar(site, { name: 'exporter', ports: [METRICS_PORT] });
    await site.settle();
    expect([site.access, site.metrics.addresses.size]).toEqual(['none', 0]);
  });

  test("stays etcd's when a sidecar with a port named metrics is added, so that the protection does not end", async () => {
    const site = new SecuredEtcd('3.6', { container: { ...withFlags(TLS), ports: [CLIENT_PORT, METRICS_PORT] } });
    site.metrics.port = 2381;
    await site.settle();
    addSidecar(site, { name: 'exporter', ports: [{ name: 'metrics', containerPort: 9100 }] });
    await site.settle(200_000);
    expect(await site.tryDeleting(...PODS)).toEqual(PROTECTED);
  });

  test("is not asked on the host network, where the port is a node's", async () => {
    const site = new SecuredEtcd('3.6');
    for (const pod of PODS) site.api.merge('Pod', pod, { spec: { hostNetwork: true } });
    await site.settle();
    expect([site.label, site.metrics.addresses.size]).toEqual([undefined, 0]);
  });

  test('of a pod with IPv6 is asked at its address in brackets', async () => {
    const site = new SecuredEtcd('3.6', { container: withFlags('--listen-client-urls=http://[::]:2379') });
    for (const [at, pod] of PODS.entries()) site.api.merge('Pod', pod, { status: { podIP: `fd00::a${at}` } });
    await site.settle();
    expect(await site.tryDeleting(...PODS)).toEqual(PROTECTED);
    expect([...site.metrics.addresses]).toEqual(['[fd00::a0]:2379', '[fd00::a1]:2379', '[fd00::a2]:2379']);
  });
});

describe.each<[string, Json, Settings]>([
  ['without a login', { env: [] }, {}],
  ['with a password that auto-protect may read', {}, { readsAllSecrets: true }],
])('an etcd cluster %s, whose metrics have a port of their own,', (_, container, settings) => {
  function install(): SecuredEtcd {
    const site = new SecuredEtcd('3.5', { container: { ...withFlags(LISTENS, METRICS_URL), ...container } }, settings);
    site.metrics.port = 2381;
    return site;
  }

  test('is protected through that port while the client port has always been blocked, and then by the client', async () => {
    const site = install();
    setClientReach(site, 'hangs');
    await site.settle();
    expect([site.access, await site.tryDeleting(...PODS)]).toEqual(['metrics', PROTECTED]);
    expect([site.describeRecords(), site.findings]).toMatchObject([
      '0 kept, 1 kept, 2 kept',
      [{ reason: 'AutoProtected' }],
    ]);
    expect(site.findCondition('MetricsReachable')?.message).toContain("can't reach the client port");
    expect(site.findCondition('Authenticated')?.reason).toBe('env' in container ? undefined : 'CredentialsFailing');
    setClientReach(site, 'answers');
    await site.settle();
    expect([site.access, site.describeRecords()]).toEqual(['client', '0 answered, 1 answered, 2 answered']);
  });

  test('does not change to the metrics if the client port is blocked after the client has seen a quorum', async () => {
    const site = install();
    await site.settle();
    setClientReach(site, 'hangs');
    await site.settle(200_000);
    expect([site.access, site.metrics.addresses.size]).toEqual(['client', 0]);
    expect(await site.tryDeleting('etcd-1')).toEqual(['Unverifiable']);
  });
});

describe('the metrics are not used', () => {
  test('for an etcd cluster that lets the client in', async () => {
    const site = await start('3.6', { container: { env: [] } });
    expect([site.access, site.status.leader, site.metrics.addresses.size]).toEqual(['client', 'etcd-0', 0]);
  });

  test('if auto-protect may read the password', async () => {
    const site = await start('3.6', {}, { readsAllSecrets: true });
    expect([site.access, site.status.leader, site.metrics.addresses.size]).toEqual(['client', 'etcd-0', 0]);
  });

  test("by a user's EtcdGuard that etcd does not let in", async () => {
    const site = new SecuredEtcd('3.6');
    site.api.put(guardObject());
    for (const member of site.etcd.members) member.reach = 'forbids';
    await site.settle();
    expect([site.access, site.metrics.addresses.size]).toEqual(['client', 0]);
  });
});

describe.each(METRICS_VERSIONS)('the protection of etcd %s', (version) => {
  test.each([1, 2, 3, 5])('begins with the label, and without a warning, for %i members', async (replicas) => {
    const site = await start(version, { replicas });
    expect([site.access, site.label, site.etcd.calls]).toEqual(['metrics', 'auto', []]);
    expect(site.findings).toMatchObject([{ reason: 'AutoProtected' }]);
    expect(site.eventReasons).toEqual(['AutoProtected']);
  });

  test('begins although a member is down', async () => {
    const site = new SecuredEtcd(version);
    site.etcd.stop('etcd-2');
    await site.settle();
    expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'QuorumAtRisk', 'allowed']);
  });

  test.each<[string, (site: SecuredEtcd) => void]>([
    ['/health never passes, as on 3.5.0', ({ metrics }) => (metrics.reach = 'failsHealth')],
    ['the leader alone fails /health', ({ metrics }) => metrics.reachByPod.set('etcd-0', 'failsHealth')],
    ["only a proxy's 503 answers", ({ metrics }) => (metrics.reach = 'proxyFails')],
    ['a member that works is out of reach', ({ metrics }) => metrics.reachByPod.set('etcd-2', 'hangs')],
    ['there is no quorum', ({ etcd }) => PODS.slice(1).map((pod) => etcd.stop(pod))],
    ['three pods are three clusters', ({ etcd }) => etcd.members.map((member) => (member.isAlone = true))],
    [
      'three pods are three clusters with the same id',
      ({ etcd, metrics }) => {
        const { id } = etcd.member('etcd-0');
        for (const member of etcd.members) {
          member.isAlone = true;
          metrics.reports.set(member.pod, { id, members: version === '3.6' ? [id] : null });
        }
      },
    ],
    [
      'only one of three such clusters answers',
      ({ etcd, metrics }) => {
        for (const member of etcd.members) member.isAlone = true;
        for (const pod of PODS.slice(1)) metrics.reachByPod.set(pod, 'refuses');
      },
    ],
  ])('does not begin while %s', async (_, disturb) => {
    const site = new SecuredEtcd(version);
    disturb(site);
    await site.settle();
    expect([site.access, site.label, site.status.reason]).toEqual(['none', undefined, 'NeedsSecrets']);
    expect(site.findings).toMatchObject([{ reason: 'NeedsSecrets' }]);
    expect(await site.tryDeleting(...PODS)).toEqual(PODS.map(() => 'allowed'));
  });
});

describe('a secured etcd cluster gets an EtcdGuard without data to keep', () => {
  test('on emptyDirs', async () => {
    const site = new SecuredEtcd('3.6');
    for (const pod of PODS) site.api.merge('Pod', pod, { spec: { volumes: [{ name: 'data', emptyDir: {} }] } });
    await site.settle();
    expect([site.label, site.describeRecords()]).toEqual(['auto', '']);
    expect(await site.tryDeleting(...PODS)).toEqual(PROTECTED);
  });

  test('without deletion protection', async () => {
    const site = await start('3.6', {}, { deletionProtection: false });
    expect([site.label, listProtectedClaims(site.guard)]).toEqual(['auto', []]);
    expect(await site.tryDeleting(...PODS)).toEqual(PROTECTED);
  });
});

describe.each(METRICS_VERSIONS)('an EtcdGuard of etcd %s', (version) => {
  test('stores its count of voters, but nothing that means a quorum seen for good', async () => {
    const site = await start(version);
    const seen = site.track(() => parseGuard(site.api.at('EtcdGuard', 'etcd')).guard?.hasSeenQuorum);
    expect([await site.delete('etcd-1'), await site.evict('etcd-1')]).toMatchObject([
      { outcome: 'allowed' },
      { outcome: 'allowed' },
    ]);
    site.crash('etcd-1', 'etcd-2');
    await site.settle();
    expect([...seen]).toEqual([false]);
    expect(site.status.expectedVoters).toBe(3);
    expect(Object.keys(site.status).filter((key) => ['voters', 'quorumSeenTime'].includes(key))).toEqual([]);
  });

  test('enforces the quorum once the cluster has grown to three, and only warns after it has shrunk to one', async () => {
    const site = await start(version, { replicas: 1 });
    expect(site.guard).toHaveProperty('spec.policy.quorum', 'Warn');
    expect((await site.evict('etcd-0')).outcome).toBe('allowed');
    site.install({ replicas: 3 });
    await site.settle(200_000);
    expect(parseGuard(site.api.at('EtcdGuard', 'etcd')).guard?.spec.policy.quorum).toBe('Enforce');
    site.scaleDown(1);
    await site.settle(400_000);
    expect(site.guard).toHaveProperty('spec.policy.quorum', 'Warn');
    expect((await site.evict('etcd-0')).outcome).toBe('allowed');
  });

  test('writes no member into a record of a PVC, and marks none as removed', async () => {
    const site = await start(version, { replicas: 5 });
    site.scaleDown(3);
    await site.settle(200_000);
    const records = Object.values(parseStoredRecords(site.guard));
    expect(records).toHaveLength(5);
    expect(JSON.stringify(records)).not.toMatch(/member|removed|clusterId/);
  });

  test('reviews PVCs as if the metrics did not answer', async () => {
    const site = new SecuredEtcd(version);
    const reviewClaims = async () => {
      site.stop();
      site.metrics.addresses.clear();
      const claims = PODS.map((pod) => site.api.at('PersistentVolumeClaim', `data-${pod}`));
      const reviews = claims.map((oldObject) => reviewClaim(site.createReader(), { oldObject, dryRun: true }));
      return { outcomes: await finish(Promise.all(reviews)), asked: site.metrics.addresses.size };
    };
    site.metrics.reach = 'refuses';
    await site.settle();
    site.crash('etcd-2');
    await site.settle();
    const withoutMetrics = await reviewClaims();
    site.metrics.reach = 'answers';
    site.restart();
    await site.settle();
    expect([site.access, await reviewClaims()]).toEqual(['metrics', withoutMetrics]);
    // It is the admission policy that keeps the recorded PVCs.
    expect(withoutMetrics).toEqual({ outcomes: PODS.map(() => 'allowed'), asked: 0 });
    expect(site.describeRecords()).toBe('0 kept, 1 kept, 2 spare');
  });
});

test("an operator's pods are protected by their metrics", async () => {
  const site = new SecuredEtcd('3.5');
  site.api.remove('StatefulSet', 'etcd');
  site.api.put(headlessService({ name: 'etcd' }));
  for (const pod of PODS)
    site.api.put(memberPod(pod, { service: 'etcd', args: [TLS, '--client-cert-auth', METRICS_URL] }));
  site.metrics.port = 2381;
  await site.settle();
  expect(site.guard?.metadata.ownerReferences).toMatchObject([{ uid: controlledBy('KvCluster', 'etcd').uid }]);
  expect(await site.tryDeleting(...PODS)).toEqual(PROTECTED);
});

test('a label that a tool keeps removing is restored with growing delays', async () => {
  const site = await start('3.6');
  site.api.calls.length = 0;
  for (let elapsedMs = 0; elapsedMs < 60_000; elapsedMs += 250) {
    if (site.label !== undefined) site.api.put(namespaceObject('default', {}));
    await site.settle(250);
  }
  const writes = site.api.calls.filter(({ verb, plural }) => verb === 'patch' && plural === 'namespaces');
  // After 0, 2, 6, 14 and 30 seconds.
  expect(writes).toHaveLength(5);
  expect(site.eventReasons).toContain('LabelRestored');
  await site.settle();
  expect([site.access, site.label]).toEqual(['metrics', 'auto']);
});

test('an opt-out ends the protection by metrics', async () => {
  const site = await start('3.6');
  site.api.merge('StatefulSet', 'etcd', { metadata: { labels: { [PROTECT]: 'disabled' } } });
  await site.settle();
  expect([site.guard, await site.tryDeleting('etcd-0')]).toEqual([null, ['allowed']]);
});
