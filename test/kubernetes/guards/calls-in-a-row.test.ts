import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { AUTO_MADE_LABELS } from '../../../src/kubernetes/guards/auto-made.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { toCachedGuard, type CachedGuard } from '../../../src/status/watched-guards.ts';
import { sleep } from '../../../src/webhook/admission/deadline.ts';
import type { GuardedRequest } from '../../../src/webhook/admission/request.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  podObject,
  statefulSetObject,
  statusWith,
} from '../../fakes/kubernetes-objects.ts';
import { eviction } from '../../fakes/requests.ts';
import { buildDeletion, reviewPod } from './reviewing.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
/** Each call to the API server takes this long on the fake clock, so a review's time counts its calls in a row. */
const CALL_MS = 2_000;
const SHOP = { labels: { app: 'shop' }, spec: { containers: [{ name: 'shop' }] } };
const SELECTS_SHOP = { selector: { matchLabels: SHOP.labels } };

let etcd: FakeEtcd;
let api: FakeKubernetes;
let reader: ClusterReader;
/** What the replica's watch shows. */
let watched: readonly CachedGuard[];

beforeEach(() => {
  vi.useFakeTimers({ now: Date.parse('2026-03-04T05:06:07.000Z') });
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(
    statefulSetObject('etcd', PODS.length),
    podObject('shop-7', SHOP),
    ...PODS.map((pod) => buildMember(pod)),
    ...PODS.map((pod) => claimObject(`data-${pod}`, { labels: { app: 'etcd' } })),
  );
  api.hold = (_call, at) => (at === 'end' ? sleep(CALL_MS) : undefined);
  const connect = () => etcd;
  reader = new ClusterReader({ api, connect, nowMs: () => Date.now(), onView: () => undefined });
  watched = [toCachedGuard(putAutoMadeGuard())];
});
afterEach(() => {
  reader.close();
  vi.useRealTimers();
});

function buildMember(name: string, options: Parameters<typeof podObject>[1] = {}) {
  return podObject(name, { owner: 'etcd', spec: claimingSpec(name), ...options });
}

function putAutoMadeGuard(pods = PODS) {
  const guard = guardObject({ spec: { policy: { shutdown: 'Allow' } }, status: statusWith(pods) });
  return api.put({ ...guard, metadata: { ...guard.metadata, labels: AUTO_MADE_LABELS } });
}

function putUserGuard(name: string, spec = {}, status = {}) {
  return api.put(guardObject({ name, spec, status: { ...statusWith(PODS), ...status } }));
}

function deleteRequest(name: string): GuardedRequest {
  return buildDeletion(api.at('Pod', name));
}

/** Returns the verdict, and how many calls to the API server it has waited for, one after the other. */
async function review(request: GuardedRequest): Promise<string> {
  const guards = new KubernetesSource(reader, 'name', () => watched);
  const startMs = performance.now();
  const outcome = reviewPod(guards, request).then(
    ({ verdict }) => `${verdict.kind} ${verdict.reason} after ${(performance.now() - startMs) / CALL_MS}`,
    String,
  );
  await vi.advanceTimersByTimeAsync(10_000);
  return outcome;
}

describe('with an auto-made EtcdGuard, and API calls that take two seconds', () => {
  test.each(['shop-7', 'gone'])('allows evicting %s, which is not etcd, after one call', async (name) => {
    expect(await review(eviction(name))).toBe('allow NotGuarded after 1');
    expect(api.calls).toEqual([{ verb: 'get', plural: 'pods', name }]);
  });

  test.each([eviction, deleteRequest])(
    'allows removing a follower after three sequential calls: %o',
    async (request) => {
      expect(await review(request('etcd-1'))).toBe('allow Spared after 3');
      expect(api.calls.filter(({ plural }) => plural === 'etcdguards')).toHaveLength(2);
    },
  );

  test('allows evicting a follower that the status does not list yet after four sequential calls', async () => {
    watched = [toCachedGuard(putAutoMadeGuard(['etcd-0']))];
    expect(await review(eviction('etcd-1'))).toBe('allow Spared after 4');
  });

  test('refuses to evict a member that the quorum needs after two sequential calls', async () => {
    etcd.stop('etcd-2');
    expect(await review(eviction('etcd-1'))).toBe('deny QuorumAtRisk after 2');
  });

  test('allows evicting a client of etcd after two sequential calls', async () => {
    api.put(podObject('client-8', { labels: { app: 'etcd-client' } }));
    expect(await review(eviction('client-8'))).toBe('allow NotGuarded after 2');
  });
});

test('with a user’s EtcdGuard, allows evicting a follower after three sequential calls and no consistent list', async () => {
  watched = [toCachedGuard(putUserGuard('etcd'))];
  expect(await review(eviction('etcd-1'))).toBe('allow Spared after 3');
  expect(api.calls.filter(({ verb, cached }) => verb === 'list' && !cached)).toEqual([]);
});

describe('a member that shows no sign of etcd is judged', () => {
  beforeEach(() => {
    api.hold = () => undefined;
    for (const pod of PODS) api.put(podObject(pod, SHOP));
    api.remove('Pod', 'shop-7');
    etcd.stop('etcd-2');
  });

  test('when a watched EtcdGuard selects it, although its status lists no pod', async () => {
    watched = [toCachedGuard(putUserGuard('etcd', SELECTS_SHOP, { members: [] }))];
    expect(await review(eviction('etcd-1'))).toMatch(/^deny QuorumAtRisk/);
  });

  test('when the watch shows no EtcdGuard in its namespace', async () => {
    putUserGuard('etcd', SELECTS_SHOP);
    watched = [];
    expect(await review(eviction('etcd-1'))).toMatch(/^deny QuorumAtRisk/);
  });

  test('when the watch fails while the pod is read', async () => {
    watched = [toCachedGuard(putUserGuard('other', {}, { members: [] }))];
    putUserGuard('etcd', SELECTS_SHOP);
    api.hold = () => void (watched = []);
    expect(await review(eviction('etcd-1'))).toMatch(/^deny QuorumAtRisk/);
  });
});

describe('while the watch and the cache of the API server lag', () => {
  test('judges a pod that looks like etcd by an EtcdGuard that neither shows', async () => {
    api.remove('EtcdGuard', 'etcd');
    const other = putUserGuard('other', SELECTS_SHOP, { members: [] });
    watched = [toCachedGuard(other)];
    api.stallCache();
    putAutoMadeGuard();
    etcd.stop('etcd-2');
    expect(await review(eviction('etcd-1'))).toMatch(/^deny QuorumAtRisk/);
  });

  test.each([
    ['an auto-made EtcdGuard', () => putAutoMadeGuard()],
    ['a user’s EtcdGuard of that name', () => putUserGuard('etcd')],
  ])('uses the ledger of the EtcdGuard that took over when the watch shows %s', async (_, put) => {
    watched = [toCachedGuard(put())];
    putAutoMadeGuard();
    api.stallCache();
    const entry = { by: 'joe', reason: 'Spared', pod: 'etcd-2', time: '2026-03-04T05:06:00Z' };
    putUserGuard('second', {}, { disruptedPods: { 'uid-of-etcd-2': entry } });
    expect(await review(eviction('etcd-1'))).toMatch(/^deny QuorumAtRisk/);
  });
});

test.each<[string, () => void]>([
  ['terminating', () => api.put(buildMember('etcd-1', { terminating: true }))],
  ['gone', () => api.remove('Pod', 'etcd-1')],
])('an eviction judges the successor of a pod that was %s when the list began', async (_, end) => {
  end();
  etcd.stop('etcd-2');
  api.hold = async ({ plural }, at) => {
    if (plural !== 'etcdguards' || at !== 'end') return;
    await sleep(CALL_MS);
    api.put(buildMember('etcd-1', { uid: 'its-successor' }));
  };
  expect(await review(eviction('etcd-1'))).toMatch(/^deny QuorumAtRisk/);
});
