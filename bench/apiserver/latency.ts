import { setTimeout as delay } from 'node:timers/promises';
import { KubeError, type KubeClient } from '../../test/harness/kubernetes/kube-client.ts';
import type { Bench } from '../bench.ts';
import { stopBackgroundWork } from '../counters.ts';
import type { Figures } from '../docs/results.ts';
import { atMost, formatMs, noTarget, type PartResult, type Row } from '../result.ts';
import { median, quantile } from '../statistics.ts';
import { interleave, noSlower } from '../versions.ts';
import type { Installation } from './installation.ts';
import { AUTO, BY_HAND, UNWATCHED, WITH_ETCD, WITH_LOCKS } from './namespaces.ts';
import { Pod } from './pod.ts';

/** Changes of one kind, one right after the other, as `kubectl delete pods --all` makes them. */
export const IN_A_ROW = 30;
/** A consistent LIST waits for etcd's progress, which the API server asks for at most this often. */
export const LIST_WAIT_MS = 100;

/** Without a review, only the webhooks' match conditions cost time. This is relative to a plain DELETE. */
const MAX_MATCHING_RATIO = 1.5;

const PACES = ['one by one', 'in a row'] as const;
type Pace = (typeof PACES)[number];

/** One kind of change. */
interface Kind {
  readonly what: string;
  /** The change that it is compared with, and how many times as long it may take one by one. */
  readonly against?: string;
  readonly atMost?: number;
  /** Set if the change causes a consistent LIST. */
  readonly lists?: true;
  /** Makes the change and returns how many milliseconds it took. Restores what it removed afterwards. */
  readonly take: () => Promise<number>;
}

const PLAIN_DELETE = 'DELETE that no webhook sees';
const NO_ETCD = 'DELETE of a pod that does not look like etcd';
const LEADER = 'DELETE of the leader (denied)';
const FOLLOWER = 'DELETE of a follower (allowed)';
const OWN_LEADER = `${LEADER} with a user's EtcdGuard`;
const OWN_FOLLOWER = `${FOLLOWER} with a user's EtcdGuard`;
const PLAIN_EVICTION = 'eviction that no webhook sees';
const NO_ETCD_EVICTION = 'eviction of a pod that is not etcd';
const FOLLOWER_EVICTION = 'eviction of a follower (allowed)';
const BESIDE_LOCK = 'label of a ConfigMap beside an ExclusiveLock';
const PLAIN_LABEL = 'label of a ConfigMap that no webhook sees';
const COMPARED_WITH_RELEASE = new Set([LEADER, OWN_FOLLOWER, NO_ETCD_EVICTION, FOLLOWER_EVICTION]);

/**
 * Times the same changes where no webhook sees them, where the API server finds no sign of etcd, and where the guard is
 * asked.
 */
export async function measureLatency(bench: Bench, installation: Installation): Promise<PartResult> {
  const kinds = [...(await listPodKinds(installation)), ...(await listLockKinds(installation))];
  const result = report(await measure(bench, kinds));
  const compared = kinds.filter(({ what }) => COMPARED_WITH_RELEASE.has(what));
  return { ...result, rows: [...result.rows, ...(await compareWithRelease(bench, installation, compared))] };
}

async function listPodKinds({ api: { admin }, etcd }: Installation): Promise<readonly Kind[]> {
  const { name: leaderName } = await etcd.waitForLeader();
  const [{ name: followerName } = { name: 'none' }] = await etcd.listFollowers();
  const plain = await Pod.create(admin, { namespace: UNWATCHED, name: 'shop-0' });
  const shop = await Pod.create(admin, { namespace: AUTO, name: 'shop-0' });
  const client = await Pod.create(admin, { namespace: AUTO, name: 'client-0' }, { 'client-of': 'etcd' });
  const leader = await Pod.read(admin, AUTO, leaderName);
  const follower = await Pod.read(admin, AUTO, followerName);
  const ownLeader = await Pod.read(admin, BY_HAND, leaderName);
  const ownFollower = await Pod.read(admin, BY_HAND, followerName);
  const against = PLAIN_DELETE;
  return [
    { what: PLAIN_DELETE, take: () => timeRemoval(plain, 'delete') },
    { what: NO_ETCD, against, atMost: MAX_MATCHING_RATIO, take: () => timeRemoval(shop, 'delete') },
    {
      what: 'DELETE of an unguarded one that does',
      lists: true,
      take: () => timeRemoval(client, 'delete'),
    },
    { what: LEADER, against, lists: true, take: () => timeRefusal(leader) },
    {
      what: FOLLOWER,
      against,
      lists: true,
      take: () => timeRemoval(follower, 'delete'),
    },
    { what: OWN_LEADER, against, take: () => timeRefusal(ownLeader) },
    {
      what: OWN_FOLLOWER,
      against,
      take: () => timeRemoval(ownFollower, 'delete'),
    },
    // The API server itself lists the budgets for each eviction.
    { what: PLAIN_EVICTION, lists: true, take: () => timeRemoval(plain, 'evict') },
    {
      what: NO_ETCD_EVICTION,
      against: PLAIN_EVICTION,
      lists: true,
      take: () => timeRemoval(shop, 'evict'),
    },
    {
      what: FOLLOWER_EVICTION,
      against: PLAIN_EVICTION,
      lists: true,
      take: () => timeRemoval(follower, 'evict'),
    },
  ];
}

async function listLockKinds({ api }: Installation): Promise<readonly Kind[]> {
  for (const namespace of [WITH_LOCKS, UNWATCHED]) {
    const path = `/api/v1/namespaces/${namespace}/configmaps`;
    await api.admin.create(path, { metadata: { name: 'settings' } });
  }
  await api.apply({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'ExclusiveLock',
    metadata: { name: 'other', namespace: WITH_LOCKS },
    spec: { selector: { matchLabels: { aura: 'red' } } },
  });
  return [
    { what: PLAIN_LABEL, take: () => timeLabel(api.admin, UNWATCHED) },
    { what: BESIDE_LOCK, against: PLAIN_LABEL, take: () => timeLabel(api.admin, WITH_LOCKS) },
  ];
}

type Timings = ReadonlyMap<Kind, Readonly<Record<Pace, number[]>>>;

async function measure(bench: Bench, kinds: readonly Kind[]): Promise<Timings> {
  const taken: Timings = new Map(kinds.map((kind) => [kind, { 'one by one': [], 'in a row': [] }]));
  const { deletes } = bench.options.lengths;
  bench.reportProgress(`${IN_A_ROW} changes of each kind in a row, then ${deletes} in turn`);
  // These also warm the guard up.
  for (const [kind, times] of taken) {
    for (let n = 0; n < IN_A_ROW; n += 1) times['in a row'].push(await kind.take());
  }
  for (let turn = 0; turn < deletes; turn += 1) {
    for (const [kind, times] of taken) times['one by one'].push(await takeAlone(kind));
  }
  return taken;
}

async function takeAlone(kind: Kind): Promise<number> {
  const ms = await kind.take();
  // Otherwise the next change would wait for this one's lists.
  if (kind.lists) await delay(LIST_WAIT_MS);
  return ms;
}

/** Sends the changes to a new replica of each version in turn. No replica has the Lease, now or afterwards. */
async function compareWithRelease(bench: Bench, installation: Installation, kinds: readonly Kind[]): Promise<Row[]> {
  bench.reportProgress('comparing with the latest release');
  const { replica } = installation;
  const programs = await bench.getPrograms();
  await installation.waitUntilHealthy(WITH_ETCD.length);
  await stopBackgroundWork(installation.api, replica);
  const replicas = {
    current: await installation.addReplica(programs.current),
    released: await installation.addReplica(programs.released),
  };
  const pairs = await interleave(bench.options.lengths.reviewPairs, async (version) => {
    await installation.routeTo(replicas[version]);
    const times = new Map<Kind, number>();
    // The shortest time leaves out the new connection, and most of the noise.
    for (const kind of kinds)
      times.set(kind, Math.min(await takeAlone(kind), await takeAlone(kind), await takeAlone(kind)));
    return times;
  });
  await installation.routeTo(replica);
  return kinds.map((kind) => noSlower(kind.what, pairs, (times) => times.get(kind) ?? Number.NaN));
}

async function timeRemoval(pod: Pod, how: 'delete' | 'evict'): Promise<number> {
  const ms = await time(() => pod[how]());
  await pod.replace();
  return ms;
}

function timeRefusal(leader: Pod): Promise<number> {
  return time(async () => {
    const error = await leader.delete().catch((caught: unknown) => caught);
    if (!(error instanceof KubeError && error.code === 403))
      throw new Error('the leader was not refused', { cause: error });
  });
}

let labels = 0;

function timeLabel(admin: KubeClient, namespace: string): Promise<number> {
  labels += 1;
  const metadata = { labels: { turn: String(labels) } };
  return time(() => admin.patch(`/api/v1/namespaces/${namespace}/configmaps/settings`, { metadata }));
}

async function time(work: () => Promise<unknown>): Promise<number> {
  const start = performance.now();
  await work();
  return performance.now() - start;
}

function getMedian(taken: Timings, what: string, pace: Pace = 'one by one'): number {
  return median([...taken].find(([kind]) => kind.what === what)?.[1][pace] ?? []);
}

function report(taken: Timings): PartResult {
  const kinds = [...taken];
  const lines = kinds.map(([{ what }, times]) => [
    what,
    ...PACES.flatMap((pace) => [formatMs(median(times[pace])), formatMs(quantile(times[pace], 0.99))]),
  ]);
  const columns = ['change', 'one by one', 'p99', `${IN_A_ROW} in a row`, 'p99'];
  const table = { title: 'At a real API server, medians', columns, lines };
  const rows = kinds.flatMap(([{ what, against, atMost: limit }, times]) => {
    if (against === undefined) return [];
    return PACES.map((pace) => {
      const [ms, plainMs] = [median(times[pace]), getMedian(taken, against, pace)];
      const comparison = {
        what: `${what}, ${pace}, relative to no webhook`,
        measured: formatMs(ms),
        against: `${formatMs(plainMs)} where no webhook sees it`,
        figure: ms / plainMs,
      };
      if (limit === undefined || pace === 'in a row') return noTarget(comparison);
      return atMost(limit, comparison);
    });
  });
  const data = Object.fromEntries(kinds.map(([{ what }, times]) => [what, times]));
  return { rows, tables: [table], figures: buildFigures(taken), data };
}

function buildFigures(taken: Timings): Figures {
  return {
    requestMs: {
      plainDelete: getMedian(taken, PLAIN_DELETE),
      noEtcd: getMedian(taken, NO_ETCD),
      leader: getMedian(taken, LEADER),
      follower: getMedian(taken, FOLLOWER),
      ownLeader: getMedian(taken, OWN_LEADER),
      ownFollower: getMedian(taken, OWN_FOLLOWER),
      plainEviction: getMedian(taken, PLAIN_EVICTION),
      noEtcdEviction: getMedian(taken, NO_ETCD_EVICTION),
      followerEviction: getMedian(taken, FOLLOWER_EVICTION),
      plainLabel: getMedian(taken, PLAIN_LABEL),
      labelWithLock: getMedian(taken, BESIDE_LOCK),
      plainDeleteInARow: getMedian(taken, PLAIN_DELETE, 'in a row'),
      leaderInARow: getMedian(taken, LEADER, 'in a row'),
      followerInARow: getMedian(taken, FOLLOWER, 'in a row'),
    },
  };
}
