import { buildClusterView } from '../../decision/cluster-view.ts';
import { UNTIL_NEXT_POLL_MS } from '../../etcd/types.ts';
import { checkByReadsIfInDoubt } from '../../status/check-by-reads.ts';
import { URGENT_RECONCILES_PER_SECOND, getIdleIntervalMs } from '../../status/intervals.ts';
import type { FileGuard, FileSource } from './file-source.ts';

const MEMBER_TIMEOUT_MS = 2_000;

/**
 * Polls the guards' etcd clusters, so that the gauges stay current when there are no reviews. A cluster with
 * reservations is polled up to once a second, so that a reservation ends soon after its member is back.
 */
export function startPollingClusters(
  source: Pick<FileSource, 'guards'>,
  poll: (guard: FileGuard) => Promise<void> = pollCluster,
): { stop(): void } {
  const inFlight = new Set<FileGuard>();
  const lastPollTicks = new WeakMap<FileGuard, number>();
  // A guard that has never been polled gets -1, so that it sorts first.
  const getLastPollTick = (guard: FileGuard): number => lastPollTicks.get(guard) ?? -1;
  let tick = 0;
  const timer = setInterval(() => {
    const { guards } = source;
    const intervalTicks = Math.ceil(getIdleIntervalMs(guards.length) / 1_000);
    // One tick is one second. Each guard is due once per interval. Its index picks the tick, to spread the load.
    const due = guards.filter((_, index) => index % intervalTicks === tick % intervalTicks);
    const urgent = guards.filter(isUrgent);
    const oldestFirst = urgent.toSorted((a, b) => getLastPollTick(a) - getLastPollTick(b));
    for (const guard of new Set([...due, ...oldestFirst.slice(0, URGENT_RECONCILES_PER_SECOND)])) {
      if (inFlight.has(guard)) continue;
      inFlight.add(guard);
      lastPollTicks.set(guard, tick);
      void poll(guard).finally(() => inFlight.delete(guard));
    }
    tick += 1;
  }, 1_000);
  timer.unref();
  return { stop: () => clearInterval(timer) };
}

function isUrgent({ ledger }: FileGuard): boolean {
  return ledger.size > 0;
}

export async function pollCluster(guard: FileGuard): Promise<void> {
  const cluster = guard.getCluster(null);
  const keepOpenMs = isUrgent(guard) ? UNTIL_NEXT_POLL_MS : 0;
  const answers = await cluster.etcd.ask(cluster.endpoints, MEMBER_TIMEOUT_MS, { keepOpenMs });
  // Read the ledger again after the answers, so that reservations made in the meantime count.
  const { reservations } = guard.getCluster(null);
  const view = buildClusterView({ ...cluster, reservations }, answers);
  cluster.reportRound(answers, await checkByReadsIfInDoubt(cluster, { answers, view }, MEMBER_TIMEOUT_MS));
}
