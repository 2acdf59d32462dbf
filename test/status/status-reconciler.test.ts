import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { StatusReconciler, type ClusterMetrics } from '../../src/status/status-reconciler.ts';
import { watchGuards } from '../../src/status/watched-guards.ts';
import { buildClusterView } from '../../src/decision/cluster-view.ts';
import { policy } from '../../src/kubernetes/guards/schema.ts';
import {
  ApiError,
  type KubernetesObject,
  type ListOptions,
  type Resource,
  type WatchEvents,
} from '../../src/kubernetes/api/api.ts';
import { AUTO_MADE_LABELS, DISCOVERED_ANNOTATION } from '../../src/kubernetes/guards/auto-made.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { guardsIn } from '../../src/kubernetes/guards/guard-resource.ts';
import { LOOKS_LIKE_ETCD, NEED_NOT_WAIT, WAITS_FOR_GUARD } from '../../src/kubernetes/guards/protection.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  namespaceObject,
  nodeObject,
  ON_HOST_PATH,
  podObject as podWithoutVolume,
  type PodOptions,
  statefulSetObject,
  webhookObject,
} from '../fakes/kubernetes-objects.ts';
import { randomNumbers } from '../fakes/random-numbers.ts';
import type { ReconcileHook } from '../../src/status/reconcile-hook.ts';
import type { Mode } from '../../src/webhook/admission/mode.ts';
import { testLong } from '../harness/runner/once.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
/** The objects that make the API server send reviews for the namespace `default`. */
const INSTALLATION = [namespaceObject('default'), webhookObject()];
const NOW = '2026-03-04T05:06:07.000Z';
/** Long enough for the reconcile that is due every 30 s. */
const INTERVAL_MS = 31_000;

let etcd: FakeEtcd;
let api: FakeKubernetes;
let reader: ClusterReader;
let reconciler: StatusReconciler;
let looked: ClusterMetrics[];
let failures: string[];
let changes: ('news' | 'looked')[];
let holding: boolean;

beforeEach(() => {
  vi.useFakeTimers({ now: Date.parse(NOW) });
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(...INSTALLATION, guardObject(), ...PODS.map((pod) => podObject(pod)));
  holding = true;
});
afterEach(() => {
  reconciler.stop();
  reader.close();
  vi.useRealTimers();
});

function podObject(name: string, options: PodOptions = {}) {
  return podWithoutVolume(name, { ...options, spec: { ...ON_HOST_PATH, ...options.spec } });
}

const canWrite = (): boolean => holding;

async function start({
  roleLabels = false,
  injects = false,
  followers = [],
  mode = 'enforce',
}: {
  readonly mode?: Mode;
  readonly followers?: readonly ReconcileHook[];
  readonly roleLabels?: boolean;
  readonly injects?: boolean;
} = {}) {
  looked = [];
  failures = [];
  recordChanges();
  reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: () => Date.now(),
    onView: () => undefined,
  });
  const guards = watchGuards(api, {
    onChanged: (guard, before) => reconciler.onGuardChanged(guard, before),
    onDeleted: (guard) => reconciler.onGuardDeleted(guard),
    onFailed: () => undefined,
  });
  const onFailed = (about: string, { code }: ApiError): void => void failures.push(`${about} ${code}`);
  reconciler = new StatusReconciler({
    api,
    reader,
    guards,
    readMinorVersion: () => Promise.resolve(34),
    webhookConfiguration: 'etcd-guard',
    mayWrite: canWrite,
    mode,
    roleLabels,
    isInjectionInstalled: injects,
    hooks: followers,
    recordEvent: () => undefined,
    onObserved: (_guard, what) => looked.push(what),
    onFailed,
  });
  guards.start();
  reconciler.start();
  await advance(500);
}

async function restart(mode: Mode): Promise<void> {
  reconciler.stop();
  await start({ mode });
}

function advance(ms: number): Promise<unknown> {
  return vi.advanceTimersByTimeAsync(ms);
}

function readStatus(name = 'etcd'): Readonly<Record<string, unknown>> {
  const { status } = api.at('EtcdGuard', name);
  return typeof status === 'object' && status !== null ? { ...status } : {};
}

function listConditions(name = 'etcd'): string {
  const { conditions } = readStatus(name);
  if (!Array.isArray(conditions)) return '';
  return conditions.map(({ type, status, reason }: Record<string, string>) => `${type}=${status}/${reason}`).join(' ');
}

function readMessages(): string {
  const { conditions } = readStatus();
  return JSON.stringify(conditions);
}

/** The conditions after each write from now on. */
function listWrittenConditions(): readonly string[] {
  const written: string[] = [];
  const replace = api.replace.bind(api);
  api.replace = async (...args) => {
    const object = await replace(...args);
    written.push(listConditions());
    return object;
  };
  return written;
}

/** Counts the status writes, except those that only renew the timestamp. */
function countWrites(): number {
  return changes.filter((said) => said === 'news').length;
}

function countRenewals(): number {
  return changes.filter((said) => said === 'looked').length;
}

function serializeStatus({ status }: KubernetesObject): string {
  const timestamps = new Set(['lastCheckTime', 'renewTime']);
  return JSON.stringify(status ?? {}, (key, value: unknown) => (timestamps.has(key) ? undefined : value));
}

function recordChanges(): void {
  changes = [];
  const said = new Map<string, string>();
  api.watch(
    guardsIn(null),
    {},
    {
      onListed: (all) => all.forEach((one) => said.set(one.metadata.uid, serializeStatus(one))),
      onChanged: (one) => {
        const now = serializeStatus(one);
        changes.push(said.get(one.metadata.uid) === now ? 'looked' : 'news');
        said.set(one.metadata.uid, now);
      },
      onDeleted: () => undefined,
      onFailed: () => undefined,
    },
  );
}

function entry(pod: string) {
  return { pod, time: NOW, by: 'alice', reason: 'Spared', later: 1 };
}

/** As a review does: the guard, its pods, a swap. */
async function reserve(pod: string): Promise<unknown> {
  const object = await api.get(guardsIn('default'), 'etcd', 1_000);
  if (object === null) throw new Error('no guard');
  const { snapshot } = await reader.resolve(object, () => 1_000);
  if (snapshot === null) throw new Error('not read');
  const cluster = reader.buildCluster(snapshot, { uid: `uid-of-${pod}`, name: pod });
  return cluster.reserve({
    reason: 'Spared',
    by: 'alice',
    gracePeriodSeconds: null,
    handOffTo: null,
  });
}

async function settleWithin<T>(promise: Promise<T>, ms: number): Promise<T> {
  await Promise.race([promise, advance(ms)]);
  return promise;
}

function readRoleLabelsNow(): Readonly<Record<string, string | undefined>> {
  return Object.fromEntries(PODS.map((pod) => [pod, api.find('Pod', pod)?.metadata.labels?.['etcd-guard.io/role']]));
}

function listPatched(): readonly string[] {
  return api.calls.filter(({ verb }) => verb === 'patch').map(({ name }) => name);
}

function countReconciles(): number {
  return etcd.calls.filter((call) => call === 'ask').length;
}

/** Lists of namespaces never come. */
class WithoutNamespaces extends FakeKubernetes {
  override watch<T extends KubernetesObject>(resource: Resource<T>, options: ListOptions<T>, events: WatchEvents<T>) {
    if (resource.plural === 'namespaces') return { stop: () => undefined };
    return super.watch(resource, options, events);
  }
}

/** Lists of namespaces take a second. */
class LateNamespaces extends FakeKubernetes {
  override watch<T extends KubernetesObject>(resource: Resource<T>, options: ListOptions<T>, events: WatchEvents<T>) {
    if (resource.plural !== 'namespaces') return super.watch(resource, options, events);
    let watch: { stop(): void } | null = null;
    const timer = setTimeout(() => {
      watch = super.watch(resource, options, events);
    }, 1_000);
    return {
      stop() {
        clearTimeout(timer);
        watch?.stop();
      },
    };
  }
}

describe('the status of an EtcdGuard', () => {
  test('is written with all fields', async () => {
    await start();
    const member = { health: 'Healthy', lag: 0 };
    const condition = { lastTransitionTime: expect.any(String), observedGeneration: 1 };
    expect(readStatus()).toEqual({
      observedGeneration: 1,
      leader: 'etcd-0',
      voters: 3,
      healthyVoters: 3,
      health: '3/3',
      quorum: 2,
      disruptionsAllowed: 1,
      quorumSeenTime: expect.any(String),
      mode: 'Enforce',
      members: [
        { ...member, pod: 'etcd-0', name: 'etcd-0', id: 'a1', role: 'Leader' },
        { ...member, pod: 'etcd-1', name: 'etcd-1', id: 'a2', role: 'Follower' },
        { ...member, pod: 'etcd-2', name: 'etcd-2', id: 'a3', role: 'Follower' },
      ],
      volumes: {
        'uid-of-etcd-0': { pod: 'etcd-0', member: 'a1', clusterId: 'c1', raftIndex: '1000000' },
        'uid-of-etcd-1': { pod: 'etcd-1', member: 'a2', clusterId: 'c1', raftIndex: '1000000' },
        'uid-of-etcd-2': { pod: 'etcd-2', member: 'a3', clusterId: 'c1', raftIndex: '1000000' },
      },
      conditions: [
        {
          ...condition,
          type: 'Reachable',
          status: 'True',
          reason: 'QuorumAnswers',
          message: 'a quorum of voters agrees on the member list',
        },
        {
          ...condition,
          type: 'Healthy',
          status: 'True',
          reason: 'AllVotersHealthy',
          message: 'a leader is confirmed and all voters are healthy',
        },
        {
          ...condition,
          type: 'Accepted',
          status: 'True',
          reason: 'Accepted',
          message: 'protects 3 pods',
        },
        {
          ...condition,
          type: 'Resilient',
          status: 'True',
          reason: 'LossTolerated',
          message: 'there are enough voters to lose one, and no learner is behind',
        },
      ],
      lastCheckTime: expect.any(String),
    });
    expect(looked.at(-1)).toMatchObject({ reservations: 0, pods: 3, suspended: false });
  });

  test('reports a quorum on one node once there is another node', async () => {
    for (const pod of PODS) api.put(podObject(pod, { spec: { nodeName: 'a' } }));
    api.put(nodeObject('a'));
    await start();
    expect(readStatus()).not.toHaveProperty('reason');
    api.put(nodeObject('b'));
    await advance(3 * INTERVAL_MS);
    expect(readStatus()).toMatchObject({ reason: 'QuorumOnOneNode', disruptionsAllowed: 1 });
  });

  test('is not rewritten while nothing changes, or for small changes of the lag', async () => {
    await start();
    expect(countWrites()).toBe(1);
    await advance(300_000);
    etcd.member('etcd-1').lagEntries = 900;
    await advance(INTERVAL_MS);
    expect(countWrites()).toBe(1);
    // Too far behind to count: that is a change, how far behind then is none.
    etcd.member('etcd-1').lagEntries = 1_500;
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ health: '2/3' });
    expect(countWrites()).toBe(2);
    etcd.member('etcd-1').lagEntries = 9_000;
    await advance(INTERVAL_MS);
    expect(countWrites()).toBe(2);
    etcd.member('etcd-1').lagEntries = 16_000;
    await advance(INTERVAL_MS);
    expect(countWrites()).toBe(3);
  });

  test('keeps lastCheckTime less than two minutes old, however little happens', async () => {
    await start();
    for (let minute = 0; minute < 10; minute += 1) {
      await advance(60_000);
      const ageMs = Date.now() - Date.parse(String(readStatus()['lastCheckTime']));
      expect(ageMs).toBeLessThan(95_000);
    }
    expect(countWrites()).toBe(1);
    expect(countRenewals()).toBeLessThanOrEqual(10);
    // Nor does a look follow from a write that says no more than that.
    const before = looked.length;
    await advance(600_000);
    expect(looked.length - before).toBeLessThanOrEqual(23);
  });

  test('has a lastCheckTime in the future corrected', async () => {
    api.put(guardObject({ status: { lastCheckTime: '2040-01-01T00:00:00Z' } }));
    await start();
    expect(readStatus()).toMatchObject({ lastCheckTime: expect.stringMatching(/^2026-/) });
  });

  test('is rewritten for a changed message alone only 30 s after the last write', async () => {
    await start();
    await advance(60_000);
    etcd.stop('etcd-2');
    await advance(INTERVAL_MS);
    expect(countWrites()).toBe(2);
    expect(readMessages()).toContain('connection refused');
    // Its words are others at each of many looks, which something else gives reason for.
    let refuses = false;
    const until = Date.now() + 120_000;
    while (Date.now() < until) {
      refuses = !refuses;
      if (refuses) etcd.stop('etcd-2');
      else etcd.start('etcd-2');
      etcd.member('etcd-2').reach = 'hangs';
      api.change('Pod', 'etcd-2', (pod) => pod);
      await advance(3_000);
    }
    expect(countWrites() - 2).toBeGreaterThanOrEqual(2);
    expect(countWrites() - 2).toBeLessThanOrEqual(5);
    // The last words are written at last.
    etcd.start('etcd-2');
    await advance(2 * INTERVAL_MS);
    expect(readMessages()).toContain('no answer within');
    // A look that waits for a member that hangs may have to end first.
    etcd.member('etcd-2').reach = 'answers';
    await advance(2 * INTERVAL_MS);
    const before = countWrites();
    // Anything else is written at once.
    api.put(podObject('etcd-1', { terminating: true }));
    await advance(3_500);
    expect(countWrites()).toBe(before + 1);
  });

  test('is written once for each change, and a condition keeps its time until its status changes', async () => {
    await start();
    await advance(60_000);
    etcd.setLeader('etcd-2');
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ leader: 'etcd-2' });
    expect(countWrites()).toBe(2);
    const { conditions: before } = readStatus();
    etcd.stop('etcd-1');
    await advance(INTERVAL_MS);
    expect(countWrites()).toBe(3);
    expect(listConditions()).toContain('Healthy=False/NotAllVotersHealthy');
    const { conditions: after } = readStatus();
    const times = [before, after].map((all) =>
      Array.isArray(all) ? all.map(({ lastTransitionTime }) => String(lastTransitionTime)) : [],
    );
    expect(times[0]?.[0]).toBe(times[1]?.[0]);
    expect(times[0]?.[1]).not.toBe(times[1]?.[1]);
  });

  test('follows changes of pods, and what a review sees, at once', async () => {
    await start();
    await advance(60_000);
    api.put(podObject('etcd-1', { terminating: true }));
    await advance(1_000);
    expect(readStatus()).toMatchObject({ health: '2/3', disruptionsAllowed: 0 });
    api.put(podObject('etcd-1', { uid: 'second' }));
    await advance(2_000);
    expect(readStatus()).toMatchObject({ health: '3/3', disruptionsAllowed: 1 });
    await advance(60_000);
    etcd.setLeader('etcd-2');
    const guard = { namespace: 'default', name: 'etcd', policy: policy.parse({}), access: { kind: 'client' } as const };
    const view = buildClusterView({ guard, pods: [], reservations: [] }, new Map());
    reconciler.onReviewed(guard, view);
    await advance(1_000);
    expect(readStatus()).toMatchObject({ leader: 'etcd-2' });
  });

  test('is reconciled every second until the time in the watch-until annotation', async () => {
    const annotations = { 'etcd-guard.io/watch-until': '2026-03-04T05:07:07.000Z' };
    const guard = guardObject();
    api.put({ ...guard, metadata: { ...guard.metadata, annotations } });
    await start();
    await advance(20_000);
    etcd.setLeader('etcd-1');
    await advance(1_500);
    expect(readStatus()).toMatchObject({ leader: 'etcd-1' });
    const before = looked.length;
    await advance(30_000);
    expect(looked.length - before).toBeGreaterThanOrEqual(28);
    await advance(60_000);
    const after = looked.length;
    await advance(60_000);
    expect(looked.length - after).toBeLessThanOrEqual(4);
  });

  test('is not written without the Lease, or after the reconciler has stopped', async () => {
    await start();
    holding = false;
    etcd.setLeader('etcd-1');
    await advance(INTERVAL_MS);
    expect(countWrites()).toBe(1);
    holding = true;
    await advance(INTERVAL_MS);
    expect(countWrites()).toBe(2);
    reconciler.stop();
    etcd.setLeader('etcd-2');
    const calls = api.calls.length;
    await advance(300_000);
    expect(api.calls).toHaveLength(calls);
  });

  test('is not reported when the EtcdGuard is deleted during the reconcile', async () => {
    await start();
    await advance(60_000);
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    etcd.hold = () => released;
    api.put(podObject('etcd-1', { terminating: true }));
    await advance(500);
    expect(etcd.calls.slice(-2)).toEqual(['ask', 'prove']);
    const before = looked.length;
    api.remove('EtcdGuard', 'etcd');
    release();
    await advance(INTERVAL_MS);
    expect(looked).toHaveLength(before);
    expect(failures).toEqual([]);
  });

  test('is reported when it can’t be written, and written once it can', async () => {
    api.fault = ({ verb }) => (verb === 'replace' ? new ApiError('forbidden', 'missing permission "update"') : null);
    await start();
    expect(failures).toEqual(['default/etcd forbidden']);
    api.fault = () => null;
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ health: '3/3' });
  });
});

/** Reads of anything but the webhook's configuration. */
function listApiReadsSince(since: number): readonly string[] {
  return api.calls
    .slice(since)
    .filter(({ verb, plural }) => verb !== 'replace' && plural !== 'validatingwebhookconfigurations')
    .map(({ verb, plural }) => `${verb} ${plural}`);
}

/** Waits until the status has just been renewed, as it is once a minute, and no reconcile is running. */
async function runIdle(): Promise<void> {
  await advance(120_000);
  const before = countRenewals();
  while (countRenewals() === before) await advance(1_000);
  await advance(1_000);
}

describe('an EtcdGuard without watch events', () => {
  test('is reconciled twice a minute, with the same two reads each time', async () => {
    await start();
    await runIdle();
    const [calls, asked] = [api.calls.length, countReconciles()];
    await advance(600_000);
    const count = countReconciles() - asked;
    expect(count).toBeGreaterThanOrEqual(19);
    expect(count).toBeLessThanOrEqual(23);
    const each = Array.from({ length: count }, () => ['get etcdguards', 'list pods']).flat();
    expect(listApiReadsSince(calls)).toEqual(each);
  });

  test('costs one more read per reconcile when its members have PVCs, and reports a terminating one', async () => {
    for (const pod of PODS) {
      api.put(podObject(pod, { spec: claimingSpec(pod) }));
      api.put(claimObject(`data-${pod}`, { labels: { app: 'etcd' } }));
    }
    await start();
    await runIdle();
    const [calls, asked] = [api.calls.length, countReconciles()];
    await advance(120_000);
    const one = ['get etcdguards', 'list pods', 'list persistentvolumeclaims'];
    const each = Array.from({ length: countReconciles() - asked }, () => one).flat();
    expect(listApiReadsSince(calls)).toEqual(each);
    api.put(claimObject('data-etcd-1', { terminating: true }));
    await advance(INTERVAL_MS + 2_000);
    expect(readStatus()).toMatchObject({ reason: 'ClaimTerminating', health: '3/3' });
    expect(listConditions()).toContain('DataKept=False/ClaimTerminating');
  });

  test.each([
    ['another leader', () => etcd.setLeader('etcd-1'), { leader: 'etcd-1' }],
    ['a member that hangs', () => (etcd.member('etcd-1').reach = 'hangs'), { health: '2/3' }],
  ])('shows %s within 30 s', async (_what, happens, shown) => {
    await start();
    await runIdle();
    happens();
    await advance(INTERVAL_MS + 2_000);
    expect(readStatus()).toMatchObject(shown);
  });

  test('shows within 30 s that a Secret is gone, and that another EtcdGuard selects its pods', async () => {
    const secret = { kind: 'Secret', metadata: { name: 'login', namespace: 'default' } };
    const data = { username: 'cm9vdA==', password: 'c2VjcmV0' };
    api.put({ ...secret, data });
    api.put(guardObject({ spec: { members: { auth: { secretName: 'login' } } } }));
    await start();
    await runIdle();
    expect(readStatus()).toMatchObject({ health: '3/3' });
    api.remove('Secret', 'login');
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('Reachable=False/NotAsked');
    api.put({ ...secret, data });
    await runIdle();
    api.put(guardObject({ name: 'second' }));
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('Accepted=False/OverlapsAnotherGuard');
  });

  test('follows its pods within 30 s when a watch has stalled silently', async () => {
    await start();
    await runIdle();
    api.close();
    api.put(podObject('etcd-1', { terminating: true }));
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ health: '2/3' });
  });
});

describe('the conditions', () => {
  test('say that an EtcdGuard is suspended, even after its pods are gone', async () => {
    api.put(guardObject({ spec: { suspend: true } }));
    await start();
    expect(listConditions()).toContain('Accepted=False/Suspended');
    expect(looked.at(-1)).toMatchObject({ suspended: true });
    for (const pod of PODS) api.remove('Pod', pod);
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ reason: 'Suspended' });
  });

  test('say why etcd can’t be asked', async () => {
    for (const pod of PODS) etcd.stop(pod);
    await start();
    expect(listConditions()).toBe(
      'Reachable=False/NoAgreedMemberList Healthy=Unknown/NotReachable Accepted=True/Accepted Resilient=Unknown/NotReachable',
    );
    expect(readStatus()).toMatchObject({ disruptionsAllowed: 0, reason: 'NoAgreedMemberList' });
    expect(readMessages()).toContain(
      'no quorum of voters agrees on a member list; etcd-0: connection refused; etcd-1: connection refused',
    );
    expect(readStatus()).not.toHaveProperty('health');
    expect(readStatus()).not.toHaveProperty('leader');
  });

  test('say why an EtcdGuard with AllowUntilSeen is not in force yet', async () => {
    api.put(guardObject({ spec: { policy: { unknown: 'AllowUntilSeen' } } }));
    for (const pod of PODS) etcd.stop(pod);
    await start();
    expect(readStatus()).toMatchObject({ reason: 'NotInForceConnectionRefused' });
    expect(readStatus()).not.toHaveProperty('quorumSeenTime');
    expect(readStatus()['conditions']).toContainEqual(
      expect.objectContaining({
        type: 'InForce',
        status: 'False',
        reason: 'NotInForceConnectionRefused',
        message: expect.stringContaining('etcd-0: connection refused'),
      }),
    );
    expect(looked.at(-1)).toMatchObject({ inForce: false });

    for (const pod of PODS) etcd.start(pod);
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('InForce=True/QuorumSeen');
    expect(looked.at(-1)).toMatchObject({ inForce: true });
    const { quorumSeenTime } = readStatus();

    for (const pod of PODS) etcd.stop(pod);
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('InForce=True/QuorumSeen');
    expect(readStatus()).toMatchObject({ reason: 'NoAgreedMemberList', quorumSeenTime });
  });

  test('name the selector when it matches no pod', async () => {
    api.put(guardObject({ spec: { selector: { matchLabels: { app: 'other' } } } }));
    await start();
    expect(listConditions()).toBe(
      'Reachable=False/NoPodSelected Healthy=Unknown/NotReachable Accepted=False/NoPodSelected Resilient=Unknown/NotReachable',
    );
    expect(readStatus()).toMatchObject({ reason: 'NoPodSelected' });
    const words = 'no pod of this namespace matches spec.selector (app=other)';
    expect(readMessages().split(words)).toHaveLength(3);
  });

  test.each([
    ['FieldsIgnored', { policy: { fromTheFuture: true } }, 'True'],
    ['CertificatesNotChecked', { members: { tls: { insecureSkipVerify: true } } }, 'True'],
    ['Invalid', { policy: { quorum: 'Perhaps' } }, 'False'],
  ])('report %s for the spec', async (reason, spec, status) => {
    api.put(guardObject({ spec }));
    await start();
    expect(listConditions()).toContain(`Accepted=${status}/${reason}`);
  });

  test('say that the container of a silent member has ended', async () => {
    const containerStatuses = [{ name: 'etcd', state: { terminated: { exitCode: 137 } } }];
    api.put(podObject('etcd-2', { status: { containerStatuses } }));
    etcd.stop('etcd-2');
    await start();
    expect(readMessages()).toContain('etcd-2: its container has ended with exit code 137');
  });

  test('say that a Secret is missing', async () => {
    api.put(guardObject({ spec: { members: { auth: { secretName: 'none' } } } }));
    await start();
    expect(listConditions()).toContain('Reachable=False/NotAsked Healthy=Unknown/NotReachable');
    // Once, however many conditions there are.
    expect(readMessages().split('Secret default/none (spec.members.auth)')).toHaveLength(2);
  });

  test('say that another EtcdGuard selects the same pods, and no disruption is allowed', async () => {
    api.put(guardObject({ name: 'second' }));
    await start();
    for (const name of ['etcd', 'second']) {
      expect(listConditions(name)).toContain('Accepted=False/OverlapsAnotherGuard');
      expect(readStatus(name)).toMatchObject({
        disruptionsAllowed: 0,
        reason: 'OverlapsAnotherGuard',
      });
    }
    expect(readMessages()).toContain('EtcdGuard second has some of its pods too');
    const deletionTimestamp = NOW;
    api.change('EtcdGuard', 'second', ({ metadata, ...guard }) => ({
      ...guard,
      metadata: { ...metadata, deletionTimestamp },
    }));
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ disruptionsAllowed: 1 });
  });

  test('say that a user’s EtcdGuard takes precedence over an auto-made one', async () => {
    const { metadata, ...second } = guardObject({ name: 'second' });
    const labels = { 'etcd-guard.io/made-by': 'auto-protect' };
    api.put({ ...second, metadata: { ...metadata, labels } });
    await start();
    expect(listConditions()).toContain('Accepted=True/');
    expect(readStatus()).toMatchObject({ disruptionsAllowed: 1 });
    expect(listConditions('second')).toContain('Accepted=False/OverlapsAnotherGuard');
    expect(JSON.stringify(readStatus('second'))).toContain('EtcdGuard etcd takes precedence');
  });

  test('say that an auto-made EtcdGuard applies until the user’s has seen a quorum', async () => {
    const { metadata, ...second } = guardObject({ name: 'second' });
    const labels = { 'etcd-guard.io/made-by': 'auto-protect' };
    api.put({ ...second, metadata: { ...metadata, labels } });
    api.put(guardObject({ spec: { members: { port: 0 } } }));
    await start();
    await advance(3_600_000);
    expect(listConditions('second')).toContain('Accepted=True/');
    api.change('EtcdGuard', 'etcd', (guard) => ({
      ...guard,
      metadata: { ...guard.metadata, generation: 2 },
      spec: second.spec,
    }));
    await advance(5_000);
    expect(listConditions('second')).toContain('Accepted=False/OverlapsAnotherGuard');
  });

  test('follow at once when an overlapping EtcdGuard is created, changed or deleted', async () => {
    await start();
    await advance(3_600_000);
    const other = { matchLabels: { app: 'other' } };
    api.put(guardObject({ name: 'second' }));
    await advance(2_000);
    expect(readStatus()).toMatchObject({ reason: 'OverlapsAnotherGuard' });
    api.change('EtcdGuard', 'second', ({ metadata, ...guard }) => ({
      ...guard,
      metadata: { ...metadata, generation: 2 },
      spec: { selector: other },
    }));
    await advance(2_000);
    expect(readStatus()).not.toHaveProperty('reason');
    await advance(3_600_000);
    api.put(guardObject({ name: 'second' }));
    await advance(2_000);
    expect(readStatus()).toMatchObject({ reason: 'OverlapsAnotherGuard' });
    await advance(3_600_000);
    api.remove('EtcdGuard', 'second');
    await advance(2_000);
    expect(readStatus()).not.toHaveProperty('reason');
  });
});

async function stopAllMembers(): Promise<void> {
  for (const pod of PODS) etcd.stop(pod);
  await advance(INTERVAL_MS);
}

/** Two of five were removed from etcd; its StatefulSet has that many replicas. */
async function shrinkTo(replicas: number): Promise<void> {
  api.put(guardObject({ status: { voters: 5, quorum: 3 } }));
  for (const pod of PODS) api.put(podObject(pod, { owner: 'etcd' }));
  api.put(statefulSetObject('etcd', replicas));
  await start();
}

describe('an etcd that loses voters', () => {
  test('is still expected to have them, until it is scaled down', async () => {
    await shrinkTo(5);
    const lost = { voters: 3, expectedVoters: 5, disruptionsAllowed: 0, reason: 'VotersLost' };
    expect(readStatus()).toMatchObject(lost);
    api.put(statefulSetObject('etcd', 3));
    // Nothing tells of it.
    await advance(2 * INTERVAL_MS);
    expect(readStatus()).toMatchObject({ voters: 3, disruptionsAllowed: 1 });
    expect(readStatus()).not.toHaveProperty('expectedVoters');
    expect(readStatus()).not.toHaveProperty('reason');
  });

  test('is not reported when it was scaled down first', async () => {
    await shrinkTo(3);
    expect(readStatus()).not.toHaveProperty('expectedVoters');
  });

  test.each(['timeout', 'unreachable', 'refused'] as const)(
    'is still expected to have them after a read of its StatefulSet has failed (%s)',
    async (code) => {
      await shrinkTo(5);
      api.fault = ({ plural }) => (plural === 'statefulsets' ? new ApiError(code, 'busy') : null);
      await advance(2 * INTERVAL_MS);
      api.fault = () => null;
      await advance(2 * INTERVAL_MS);
      expect(readStatus()).toMatchObject({ voters: 3, expectedVoters: 5, reason: 'VotersLost' });
    },
  );

  test('is not expected to have them without permission to read StatefulSets', async () => {
    api.fault = ({ plural }) => (plural === 'statefulsets' ? new ApiError('forbidden', 'no such right') : null);
    await shrinkTo(5);
    expect(readStatus()).toMatchObject({ voters: 3, disruptionsAllowed: 1 });
    expect(readStatus()).not.toHaveProperty('expectedVoters');
  });

  test('is still expected to have them after an outage', async () => {
    await shrinkTo(5);
    await stopAllMembers();
    expect(readStatus()).toMatchObject({ voters: 3, expectedVoters: 5, health: '0/3' });
  });
});

describe('a total outage', () => {
  test('keeps the voters that were last known, none of them healthy', async () => {
    await start();
    expect(readStatus()).not.toHaveProperty('reason');
    await stopAllMembers();
    const silent = { health: 'Unknown' };
    expect(readStatus()).toMatchObject({
      voters: 3,
      healthyVoters: 0,
      health: '0/3',
      quorum: 2,
      disruptionsAllowed: 0,
      reason: 'NoAgreedMemberList',
      members: [
        { ...silent, pod: 'etcd-0', name: 'etcd-0', id: 'a1' },
        { ...silent, pod: 'etcd-1', name: 'etcd-1', id: 'a2' },
        { ...silent, pod: 'etcd-2', name: 'etcd-2', id: 'a3' },
      ],
    });
    expect(JSON.stringify(readStatus())).not.toContain('"role"');
    expect(readStatus()).not.toHaveProperty('leader');
    expect(looked.at(-1)).toMatchObject({
      voters: 3,
      view: { memberListState: 'no-quorum', voters: 0 },
    });
    const before = countWrites();
    await advance(2 * INTERVAL_MS);
    expect(countWrites()).toBe(before);
    for (const pod of PODS) etcd.start(pod);
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ health: '3/3', disruptionsAllowed: 1 });
    expect(readStatus()).not.toHaveProperty('reason');
  });

  test('keeps the last known voters while the pods are gone, and after they are back', async () => {
    await start();
    await stopAllMembers();
    for (const pod of PODS) api.remove('Pod', pod);
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ voters: 3, quorum: 2, reason: 'NoPodSelected' });
    expect(readStatus()).not.toHaveProperty('health');
    expect(readStatus()).not.toHaveProperty('healthyVoters');
    for (const pod of PODS) api.put(podObject(pod, { uid: `second-${pod}` }));
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ health: '0/3', reason: 'NoAgreedMemberList' });
  });

  test.each([
    ['has become invalid', { policy: { quorum: 'Perhaps' } }, 'Invalid'],
    ['names a Secret that is missing', { members: { auth: { secretName: 'none' } } }, 'NotAsked'],
  ])('is not reported when the EtcdGuard %s', async (_, spec, reason) => {
    await start();
    const { metadata } = guardObject();
    api.change('EtcdGuard', 'etcd', (guard) => ({
      ...guardObject({ spec }),
      status: guard['status'],
      metadata: { ...guard.metadata, ...metadata, generation: 2 },
    }));
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ voters: 3, quorum: 2, disruptionsAllowed: 0, reason });
    expect(readStatus()).not.toHaveProperty('health');
    expect(readStatus()).not.toHaveProperty('healthyVoters');
  });

  test('drops the last known voters when the selector now matches other pods', async () => {
    await start();
    for (const pod of PODS) etcd.stop(pod);
    api.put(podObject('db-0', { labels: { app: 'db' } }));
    const { metadata } = guardObject();
    const spec = { selector: { matchLabels: { app: 'db' } } };
    api.change('EtcdGuard', 'etcd', (guard) => ({
      ...guard,
      metadata: { ...guard.metadata, ...metadata, generation: 2 },
      spec,
    }));
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ reason: 'NoAgreedMemberList' });
    expect(readStatus()).not.toHaveProperty('voters');
  });
});

/** Without this match condition, the API server asks about all pods. */
function enableEtcdFilter(): void {
  const { webhooks, ...others } = webhookObject();
  const matchConditions = [{ name: LOOKS_LIKE_ETCD, expression: 'true' }];
  api.put({ ...others, webhooks: webhooks.map((one) => ({ ...one, matchConditions })) });
}

describe('pods that do not look like etcd', () => {
  const SIGN = 'etcd-guard.io/runs';
  const KV = { app: 'kv' };
  const spec = { containers: [{ name: 'kv', ports: [{ name: 'client', containerPort: 4001 }] }] };

  beforeEach(() => {
    api = new FakeKubernetes(...INSTALLATION, guardObject({ spec: { selector: { matchLabels: KV } } }));
    for (const pod of PODS) api.put(podObject(pod, { labels: KV, owner: 'kv', spec }));
  });

  test('are reported with the label to add, and count as unprotected', async () => {
    enableEtcdFilter();
    await start();
    expect(listConditions()).toContain('Accepted=False/NoSignOfEtcd');
    expect(readStatus()).toMatchObject({ reason: 'NoSignOfEtcd', health: '3/3' });
    expect(readMessages()).toContain(
      `kubectl label pod -n default etcd-0 etcd-1 etcd-2 ${SIGN}=etcd, and add the same label to the pod template of StatefulSet kv`,
    );
    expect([...reconciler.unguardedPods]).toEqual([['default', 3]]);

    api.put(podObject('etcd-0', { labels: { ...KV, [SIGN]: 'etcd' }, owner: 'kv', spec }));
    await advance(INTERVAL_MS);
    expect(readMessages()).toContain('kubectl label pod -n default etcd-1 etcd-2 ');
    expect([...reconciler.unguardedPods]).toEqual([['default', 2]]);

    for (const pod of PODS) {
      api.put(podObject(pod, { labels: { ...KV, [SIGN]: 'etcd' }, owner: 'kv', spec }));
    }
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('Accepted=True/Accepted');
    expect([...reconciler.unguardedPods]).toEqual([]);
  });

  test('are protected when the webhook does not filter for signs of etcd', async () => {
    await start();
    expect(listConditions()).toContain('Accepted=True/Accepted');
    expect([...reconciler.unguardedPods]).toEqual([]);
  });
});

/** As the failure policy FailForEtcd does, for namespaces with this label. */
function closeByName(protect: string): void {
  const { webhooks, ...others } = webhookObject();
  const closed = {
    ...webhooks[0],
    namespaceSelector: { matchLabels: { 'etcd-guard.io/protect': protect } },
    matchConditions: [{ name: WAITS_FOR_GUARD, expression: 'true' }],
  };
  api.put({ ...others, webhooks: [...webhooks, closed] });
}

/** Adds a pod that keeps its data on a claim. */
function addPodOnClaim(pod: string, claim: string, labels = {}): void {
  api.put(claimObject(claim, { labels }));
  api.put(podObject(pod, { spec: claimingSpec(pod, claim) }));
}

describe('names without "etcd", when the webhook fails closed only for names with it,', () => {
  beforeEach(() => {
    api.put(guardObject({ spec: { policy: { deletionProtection: false } } }));
  });

  test.each([
    ['kv-7d4b9c8f6-x7k2p', 'data-etcd-3', 'request to evict kv-7d4b9c8f6-x7k2p, since'],
    ['kv-x7k2p', 'data-3', 'request to delete the PVCs data-3, since'],
    ['kv-7d4b9c8f6-x7k2p', 'data-3', 'request to evict kv-7d4b9c8f6-x7k2p or to delete the PVCs data-3, since'],
  ])('are reported in a condition, but not in REASON: pod %s on %s', async (pod, claim, message) => {
    closeByName('enabled');
    addPodOnClaim(pod, claim);
    await start();
    expect(listConditions()).toContain('Accepted=True/NoEtcdInName');
    expect(readMessages()).toContain(message);
    expect(readStatus()).not.toMatchObject({ reason: 'NoEtcdInName' });
  });

  test.each([
    ['Fail', 'Ignore', 'NoEtcdInName'],
    ['Fail', 'Fail', 'Accepted'],
    ['Ignore', 'Ignore', 'Accepted'],
  ])('depend on both halves of the webhook: %s and %s is %s', async (first, second, reason) => {
    const { webhooks, ...others } = webhookObject();
    const buildHalf = (name: string, failurePolicy: string) => ({
      ...webhooks[0],
      failurePolicy,
      matchConditions: [{ name, expression: 'true' }],
    });
    api.put({ ...others, webhooks: [buildHalf(WAITS_FOR_GUARD, first), buildHalf(NEED_NOT_WAIT, second)] });
    addPodOnClaim('kv-7d4b9c8f6-x7k2p', 'data-3');
    await start();
    expect(listConditions()).toContain(`Accepted=True/${reason}`);
  });

  test('are reported beside another warning', async () => {
    closeByName('enabled');
    addPodOnClaim('kv-7d4b9c8f6-x7k2p', 'data-3');
    api.put(guardObject({ spec: { members: { tls: { insecureSkipVerify: true } } } }));
    await start();
    expect(listConditions()).toContain('Accepted=True/CertificatesNotChecked');
    expect(readMessages()).toContain('evict kv-7d4b9c8f6-x7k2p');
  });

  test.each([
    ['there are none', 'enabled', 'etcd-3'],
    ['that webhook covers only other namespaces', 'auto', 'kv-7d4b9c8f6-x7k2p'],
  ])('are not reported when %s', async (_case, protect, pod) => {
    closeByName(protect);
    addPodOnClaim(pod, `data-${pod}`);
    await start();
    expect(listConditions()).toContain('Accepted=True/Accepted');
  });

  test.each([
    ['a label of the PVC has "etcd"', { app: 'my-etcd' }, false],
    ['the PVC has deletion protection', {}, true],
    ['the PVC has deletion protection by default', {}, undefined],
  ])("are not reported when the pod's name ends in an ordinal, and %s", async (_case, labels, deletionProtection) => {
    closeByName('enabled');
    addPodOnClaim('kv-3', 'data-3', labels);
    api.put(guardObject({ spec: { policy: { deletionProtection } } }));
    await start();
    expect(listConditions()).toContain('Accepted=True/Accepted');
  });
});

test('a data-only EtcdGuard has no view for the metrics, so no alert says that its leader is missing', async () => {
  const { metadata, ...guard } = guardObject({ spec: { policy: { unknown: 'AllowUntilSeen' } } });
  const annotations = { [DISCOVERED_ANNOTATION]: '{"dataOnly":true}' };
  api.put({ ...guard, metadata: { ...metadata, labels: AUTO_MADE_LABELS, annotations } });
  api.put(namespaceObject('default', {}));
  await start();
  expect(looked.at(-1)).toMatchObject({ view: null, pods: 3 });
  expect(readStatus()).toMatchObject({ reason: 'NeedsSecrets' });
});

describe('a namespace that the webhook does not cover', () => {
  const LABEL = 'kubectl label namespace default etcd-guard.io/protect=enabled';

  test('is reported with the command that labels it, and the condition follows within a second', async () => {
    api.put(namespaceObject('default', {}));
    await start();
    expect(listConditions()).toContain('Accepted=False/NamespaceNotLabelled');
    expect(readStatus()).toMatchObject({ reason: 'NamespaceNotLabelled', health: '3/3' });
    expect(readMessages()).toContain(LABEL);
    await advance(60_000);
    api.put(namespaceObject('default'));
    await advance(1_200);
    expect(listConditions()).toContain('Accepted=True/Accepted');
    await advance(60_000);
    api.put(namespaceObject('default', { 'etcd-guard.io/protect': 'disabled' }));
    await advance(1_200);
    expect(listConditions()).toContain('Accepted=False/NamespaceNotLabelled');
  });

  test('is determined by the webhook’s current namespaceSelector', async () => {
    api.put(webhookObject({ matchLabels: { team: 'db' } }));
    await start();
    expect(readMessages()).toContain('kubectl label namespace default team=db');
    api.put(webhookObject());
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('Accepted=True/Accepted');
    api.put(webhookObject({ matchExpressions: [{ key: 'x', operator: 'Exists' }] }));
    await advance(INTERVAL_MS);
    expect(readMessages()).toContain('kubectl label namespace default x=enabled');
    api.put(webhookObject({}));
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('Accepted=True/Accepted');
  });

  test('is reported as WebhookNotRegistered while there is no webhook', async () => {
    api.remove('ValidatingWebhookConfiguration', 'etcd-guard');
    await start();
    expect(listConditions()).toContain('Accepted=False/WebhookNotRegistered');
    // Somebody installs it.
    api.put(webhookObject());
    await advance(3_200);
    expect(listConditions()).toContain('Accepted=True/Accepted');
    api.remove('ValidatingWebhookConfiguration', 'etcd-guard');
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('Accepted=False/WebhookNotRegistered');
  });

  test('is never reported when the webhook was registered before the EtcdGuard was applied', async () => {
    api.remove('ValidatingWebhookConfiguration', 'etcd-guard');
    api.remove('EtcdGuard', 'etcd');
    await start();
    await advance(5_100);
    const written = listWrittenConditions();
    api.put(webhookObject());
    api.put(guardObject());
    await advance(INTERVAL_MS);
    expect(written.length).toBeGreaterThan(0);
    expect(written.filter((text) => !text.includes('Accepted=True/Accepted'))).toEqual([]);
  });

  test('is not reported as protected while namespaces are still being listed', async () => {
    api = new LateNamespaces(namespaceObject('default', {}), guardObject(), ...PODS.map((pod) => podObject(pod)));
    await start();
    expect(listConditions()).toBe('');
    await advance(1_000);
    expect(listConditions()).toContain('Accepted=False/WebhookNotRegistered');
    const written = listWrittenConditions();
    api.put(webhookObject());
    for (const leader of ['etcd-1', 'etcd-2', 'etcd-0', 'etcd-1', 'etcd-2']) {
      etcd.setLeader(leader);
      api.change('Pod', 'etcd-0', (pod) => ({ ...pod, changed: leader }));
      await advance(1_000);
    }
    expect(written.length).toBeGreaterThan(1);
    expect(written.filter((text) => text.includes('Accepted=True'))).toEqual([]);
    expect(listConditions()).toContain('Accepted=False/NamespaceNotLabelled');
  });

  test('is determined by the default label when the configuration can’t be read', async () => {
    api.put(namespaceObject('default', {}));
    api.fault = ({ plural }) => (plural === 'validatingwebhookconfigurations' ? new ApiError('forbidden', 'no') : null);
    await start();
    expect(readMessages()).toContain(LABEL);
    expect(failures).toEqual([]);
  });

  test('is not reported while the API server does not answer', async () => {
    api.put(namespaceObject('default', {}));
    api.fault = ({ plural }) => (plural === 'validatingwebhookconfigurations' ? new ApiError('timeout', 'no') : null);
    await start();
    expect(listConditions()).toContain('Accepted=True/Accepted');
    expect(failures).toEqual(['namespaces timeout']);
    api.fault = () => null;
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('Accepted=False/NamespaceNotLabelled');
  });

  test('is not waited for indefinitely when namespaces are never listed', async () => {
    api = new WithoutNamespaces(webhookObject(), guardObject(), ...PODS.map((pod) => podObject(pod)));
    await start();
    expect(countWrites()).toBe(0);
    await advance(6_000);
    expect(listConditions()).toContain('Accepted=True/Accepted');
  });

  test('costs one read of the configuration every 30 s, however many namespaces there are', async () => {
    const guards = Array.from({ length: 300 }, (_, at) => {
      const guard = guardObject({ name: `guard-${at}` });
      return { ...guard, metadata: { ...guard.metadata, namespace: `ns-${at}` } };
    });
    const namespaces = guards.map(({ metadata }) => namespaceObject(metadata.namespace, {}));
    api = new FakeKubernetes(webhookObject(), ...guards, ...namespaces);
    await start();
    await advance(3_000);
    expect(listConditions('guard-299')).toContain('Accepted=False/NamespaceNotLabelled');
    const before = api.calls.length;
    await advance(90_000);
    const since = api.calls.slice(before);
    const reads = since.filter(({ plural }) => plural === 'validatingwebhookconfigurations');
    expect(reads).toHaveLength(3);
    expect(since.filter(({ plural }) => plural === 'namespaces')).toEqual([]);
  });
});

describe('the ledger', () => {
  test('keeps active entries unchanged, and drops those that have ended', async () => {
    const disruptedPods = { 'uid-of-etcd-1': entry('etcd-1'), gone: entry('etcd-9') };
    api.put(guardObject({ status: { disruptedPods } }));
    await start();
    expect(readStatus()).toMatchObject({ health: '2/3', disruptionsAllowed: 0 });
    expect(readStatus()['disruptedPods']).toEqual({ 'uid-of-etcd-1': entry('etcd-1') });
    await advance(121_000 + INTERVAL_MS);
    expect(readStatus()).toMatchObject({ health: '3/3' });
    expect(readStatus()).not.toHaveProperty('disruptedPods');
  });

  test('stays complete while pods can’t be read or the EtcdGuard is invalid', async () => {
    const disruptedPods = { 'uid-of-etcd-1': entry('etcd-1'), gone: entry('etcd-9') };
    api.put(guardObject({ status: { disruptedPods } }));
    api.fault = ({ plural }) => (plural === 'pods' ? new ApiError('forbidden', 'no') : null);
    await start();
    expect(listConditions()).toContain('Accepted=Unknown/PodsNotRead');
    expect(readStatus()['disruptedPods']).toEqual(disruptedPods);
    api.put(guardObject({ spec: { policy: { quorum: 'Perhaps' } }, status: { disruptedPods } }));
    await advance(INTERVAL_MS);
    expect(listConditions()).toContain('Accepted=False/Invalid');
    expect(readStatus()['disruptedPods']).toEqual(disruptedPods);
  });

  test('never loses an entry to a concurrent write of the status', async () => {
    const random = randomNumbers(7);
    const pause = () => new Promise<void>((resolve) => setTimeout(resolve, random() * 40));
    api.hold = pause;
    await start();
    const lost: number[] = [];
    for (let round = 0; round < 40; round += 1) {
      const pod = PODS[Math.floor(random() * 3)] ?? '';
      // Something to write, and somebody who reserves at the same time.
      etcd.setLeader(PODS[Math.floor(random() * 3)] ?? '');
      api.change('EtcdGuard', 'etcd', (guard) => guard);
      const held = reserve(pod);
      await advance(random() * 2_500);
      const outcome = await settleWithin(held, 5_000);
      const there = Object.keys(Object(readStatus()['disruptedPods']));
      if (outcome !== 'conflict' && !there.includes(`uid-of-${pod}`)) lost.push(round);
      // Its pod goes and comes back, so that the entry ends.
      if (random() < 0.3) api.put(podObject(pod, { uid: `uid-of-${pod}` }));
      else api.change('EtcdGuard', 'etcd', ({ status: _status, ...guard }) => guard);
      await advance(random() * 1_500);
    }
    expect(lost).toEqual([]);
    expect(countWrites()).toBeGreaterThan(40);
  });
});

describe('many EtcdGuards', () => {
  test('are all reconciled, a few at a time, and a changed one at once', async () => {
    const names = Array.from({ length: 400 }, (_, at) => `guard-${at}`);
    api = new FakeKubernetes(...names.map((name) => guardObject({ name })));
    let reading = 0;
    let most = 0;
    api.hold = async ({ verb, plural }, at) => {
      if (verb !== 'get' || plural !== 'etcdguards' || at !== 'start') return;
      reading += 1;
      most = Math.max(most, reading);
      await new Promise((resolve) => setTimeout(resolve, 10));
      reading -= 1;
    };
    await start();
    await advance(2_000);
    for (const name of names) expect(readStatus(name)).toHaveProperty('conditions');
    expect(most).toBe(8);
    await advance(60_000);
    const before = api.calls.length;
    api.put(guardObject({ name: 'guard-250', spec: { selector: { matchLabels: { app: 'db' } } } }));
    // Had it just been looked at, it would be a second later.
    await advance(1_200);
    expect(api.calls.slice(before)).toContainEqual({
      verb: 'get',
      plural: 'etcdguards',
      name: 'guard-250',
    });
  });

  testLong('are reconciled evenly, five a second, while nothing changes', async () => {
    const names = Array.from({ length: 900 }, (_, at) => `guard-${at}`);
    api = new FakeKubernetes(...names.map((name) => guardObject({ name })));
    await start();
    await advance(500);
    // As after the Lease has changed hands: all begin at once, and there is nothing to write.
    reconciler.stop();
    reconciler.start();
    await advance(1_000);
    const perSecond: number[] = [];
    const first = api.calls.length;
    for (let second = 0; second < 182; second += 1) {
      const before = api.calls.length;
      await advance(1_000);
      perSecond.push(listReadsSince(before).length);
    }
    expect(new Set(listReadsSince(first)).size).toBe(900);
    expect(listReadsSince(first).length).toBeLessThan(182 * 6);
    expect(Math.max(...perSecond)).toBeLessThan(30);
  });

  testLong('cost at most four writes a second at rest, which only renew lastCheckTime', async () => {
    const names = Array.from({ length: 280 }, (_, at) => `guard-${at}`);
    api = new FakeKubernetes(...names.map((name) => guardObject({ name })));
    await start();
    await advance(80_000);
    const [news, renewed] = [countWrites(), countRenewals()];
    await advance(80_000);
    expect(countWrites()).toBe(news);
    expect(countRenewals() - renewed).toBeGreaterThan(0);
    expect(countRenewals() - renewed).toBeLessThanOrEqual(80 * 4);
    const ages = names.map((name) => Date.now() - Date.parse(String(readStatus(name)['lastCheckTime'])));
    expect(Math.max(...ages)).toBeLessThan(126_000);
  });

  testLong('are reconciled no more often after all of them have changed', async () => {
    const names = Array.from({ length: 900 }, (_, at) => `guard-${at}`);
    api = new FakeKubernetes(...names.map((name) => guardObject({ name })));
    await start();
    // All have been looked at once, and their status was written for the first time.
    await advance(2_000);
    for (const name of names) expect(readStatus(name)).toHaveProperty('conditions');
    const first = api.calls.length;
    await advance(90_000);
    expect(new Set(listReadsSince(first)).size).toBe(900);
    // Twenty a second, and once more those that were the first to be written.
    expect(listReadsSince(first).length).toBeLessThan(90 * 27);
  });
});

/** The guards that were read since that many calls. */
function listReadsSince(call: number): readonly string[] {
  return api.calls
    .slice(call)
    .filter(({ verb, plural }) => verb === 'get' && plural === 'etcdguards')
    .map(({ name }) => name);
}

function suspend(suspended: boolean): void {
  api.change('EtcdGuard', 'etcd', (object) => ({
    ...object,
    spec: { ...Object(object['spec']), suspend: suspended },
  }));
}

describe('role labels', () => {
  test('mark the leader, and a new leader gets its label before the former one loses it', async () => {
    await start({ roleLabels: true });
    expect(readRoleLabelsNow()).toEqual({
      'etcd-0': 'leader',
      'etcd-1': 'follower',
      'etcd-2': 'follower',
    });
    await advance(INTERVAL_MS);
    const before = listPatched().length;
    etcd.setLeader('etcd-2');
    await advance(INTERVAL_MS);
    expect(readRoleLabelsNow()).toEqual({
      'etcd-0': 'follower',
      'etcd-1': 'follower',
      'etcd-2': 'leader',
    });
    expect(listPatched().slice(before)).toEqual(['etcd-2', 'etcd-0']);
  });

  test('stay as last known while no leader is confirmed', async () => {
    await start({ roleLabels: true });
    etcd.stop('etcd-0');
    etcd.stop('etcd-1');
    await advance(INTERVAL_MS);
    expect(readRoleLabelsNow()).toMatchObject({ 'etcd-0': 'leader', 'etcd-1': 'follower' });
  });

  test('are removed from pods that are not members or that no EtcdGuard selects any more', async () => {
    const role = { 'etcd-guard.io/role': 'follower' };
    api.put(podObject('web', { labels: { app: 'etcd', ...role } }));
    api.put(podObject('stray', { labels: { app: 'other', ...role } }));
    await start({ roleLabels: true });
    await advance(2_000);
    for (const pod of ['web', 'stray']) {
      expect(api.at('Pod', pod).metadata.labels).not.toHaveProperty('etcd-guard.io/role');
    }
    api.remove('EtcdGuard', 'etcd');
    await advance(2_000);
    expect(readRoleLabelsNow()).toEqual({});
  });

  test('are removed while the EtcdGuard is suspended, since a policy would keep the leader', async () => {
    await start({ roleLabels: true });
    expect(readRoleLabelsNow()).toMatchObject({ 'etcd-0': 'leader' });
    suspend(true);
    await advance(2_000);
    expect(readRoleLabelsNow()).toEqual({});
    suspend(false);
    await advance(2_000);
    expect(readRoleLabelsNow()).toMatchObject({ 'etcd-0': 'leader' });
  });

  test('are not written unless they are enabled', async () => {
    await start();
    await advance(INTERVAL_MS);
    expect(listPatched()).toEqual([]);
  });
});

describe('spec.inject without its component', () => {
  const inject = { readinessGate: true };

  test.each([
    [false, 'InjectionNotInstalled'],
    [true, undefined],
  ])('is reported after all other problems (installed: %s)', async (injects, reason) => {
    api.put(guardObject({ spec: { inject } }));
    await start({ injects });
    expect(readStatus()['reason']).toBe(reason);
    etcd.member('etcd-2').lagEntries = 5_000;
    await advance(2 * INTERVAL_MS);
    expect(readStatus()['reason']).toBe('NotAllVotersHealthy');
  });

  test('is reported first when no etcd was ever seen, since the EtcdGuard may exist only to inject', async () => {
    api.put(guardObject({ spec: { inject } }));
    for (const pod of PODS) etcd.stop(pod);
    await start();
    expect(readStatus()['reason']).toBe('InjectionNotInstalled');
  });
});

describe('a reconcile hook that is waiting', () => {
  let waits: boolean;
  let forgotten: string[];

  beforeEach(async () => {
    waits = true;
    forgotten = [];
    const follower: ReconcileHook = {
      onReconciled: async () => waits,
      forget: (guard) => void forgotten.push(guard),
      clear: () => void forgotten.push('all'),
    };
    await start({ followers: [follower] });
  });

  test('gets a reconcile every three seconds, however long it waits', async () => {
    await advance(10 * INTERVAL_MS);
    const before = countReconciles();
    await advance(30_000);
    expect(countReconciles() - before).toBeGreaterThanOrEqual(9);
    expect(countReconciles() - before).toBeLessThanOrEqual(11);
    waits = false;
    await advance(10 * INTERVAL_MS);
    const quiet = countReconciles();
    await advance(INTERVAL_MS);
    expect(countReconciles() - quiet).toBeLessThanOrEqual(2);
  });

  test('is told to forget an EtcdGuard that is gone, and to clear everything on stop', async () => {
    api.remove('EtcdGuard', 'etcd');
    await advance(1_000);
    const before = countReconciles();
    await advance(INTERVAL_MS);
    expect(countReconciles()).toBe(before);
    reconciler.stop();
    expect(forgotten).toEqual(['default/etcd', 'all']);
  });
});

describe('a member that answers Status, but serves no read', () => {
  const unready = { status: { conditions: [{ type: 'Ready', status: 'False' }] } };

  test.each([
    ['its pod is not Ready', () => api.put(podObject('etcd-2', unready))],
    ['it has an entry left to apply', () => (etcd.member('etcd-2').lagEntries = 1)],
  ])('is not healthy if %s', async (_, change) => {
    etcd.member('etcd-2').reach = 'servesNoRead';
    change();
    await start();
    await advance(3_000);
    expect(readStatus()).toMatchObject({ health: '2/3', disruptionsAllowed: 0 });
    expect(readMessages()).toContain('etcd-2: serves no reads');
    etcd.member('etcd-2').reach = 'answers';
    await advance(INTERVAL_MS);
    expect(readStatus()).toMatchObject({ health: '3/3', disruptionsAllowed: 1 });
  });

  test('is not probed for while no member is in doubt', async () => {
    await start();
    expect(readStatus()).toMatchObject({ health: '3/3' });
    expect(etcd.calls).not.toContain('prove');
  });
});

describe('the mode in the status', () => {
  const HEALTHY = 'Reachable=True/QuorumAnswers Healthy=True/AllVotersHealthy';

  test('follows a switch at once, and no condition changes its status', async () => {
    api.put(guardObject({ spec: { policy: { unknown: 'AllowUntilSeen' } } }));
    const common = `${HEALTHY} Accepted=True/Accepted Resilient=True/LossTolerated`;
    await start();
    const enforcing = readStatus();
    expect(enforcing).toMatchObject({ mode: 'Enforce' });
    expect(listConditions()).toBe(`${common} InForce=True/QuorumSeen`);

    await restart('audit');
    expect(readStatus()).toMatchObject({ mode: 'Audit', leader: 'etcd-0', disruptionsAllowed: 1 });
    expect(readStatus()).not.toHaveProperty('reason');
    expect(listConditions()).toBe(`${common} InForce=True/AuditMode Auditing=True/AuditMode`);
    expect(readMessages()).toContain('"not enforced in audit mode. When enforcing: protects 3 pods"');

    await restart('enforce');
    expect(readStatus()).toStrictEqual({ ...enforcing, lastCheckTime: expect.any(String), trial: expect.any(Object) });
  });

  test('causes no further writes in audit mode', async () => {
    await start({ mode: 'audit' });
    await advance(600_000);
    expect(countWrites()).toBe(1);
  });

  test.each([
    ['Suspended', { suspend: true }],
    ['Invalid', { policy: { leader: 'Nonsense' } }],
  ])('is also set for an EtcdGuard that is %s', async (reason, spec) => {
    api.put(guardObject({ spec }));
    await start({ mode: 'audit' });
    expect(readStatus()).toMatchObject({ mode: 'Audit', reason });
  });

  test('is corrected at once if an older version has left a stale value', async () => {
    await start();
    reconciler.stop();
    api.put({ ...api.at('EtcdGuard', 'etcd'), status: { ...readStatus(), mode: 'Audit' } });
    await start();
    expect(readStatus()).toMatchObject({ mode: 'Enforce' });
  });
});
