import { viewOf } from '../../decision/cluster-view.ts';
import { UNTIL_NEXT_LOOK_MS } from '../../etcd/port.ts';
import { PRESSING_PER_SECOND, quietMs } from '../../status/intervals.ts';
import type { FileGuard, FileSource } from './file-source.ts';

const MEMBER_MS = 2_000;

/**
 * Polls the clusters so that the gauges stay fresh without reviews. A cluster with reservations is
 * polled every second, so that a reservation ends soon after its member is back.
 */
export function refreshClusters(
  source: Pick<FileSource, 'guards'>,
  look: (guard: FileGuard) => Promise<void> = lookAt,
): { stop(): void } {
  const busy = new Set<FileGuard>();
  const lookedAt = new WeakMap<FileGuard, number>();
  const tickOf = (guard: FileGuard): number => lookedAt.get(guard) ?? -1;
  let tick = 0;
  const timer = setInterval(() => {
    const { guards } = source;
    const every = Math.ceil(quietMs(guards.length) / 1_000);
    const due = guards.filter((_, index) => index % every === tick % every);
    const pressing = guards.filter(isPressing);
    const longestAgo = pressing.toSorted((one, other) => tickOf(one) - tickOf(other));
    for (const guard of new Set([...due, ...longestAgo.slice(0, PRESSING_PER_SECOND)])) {
      if (busy.has(guard)) continue;
      busy.add(guard);
      lookedAt.set(guard, tick);
      void look(guard).finally(() => busy.delete(guard));
    }
    tick += 1;
  }, 1_000);
  timer.unref();
  return { stop: () => clearInterval(timer) };
}

function isPressing({ ledger }: FileGuard): boolean {
  return ledger.size > 0;
}

async function lookAt(guard: FileGuard): Promise<void> {
  const cluster = guard.clusterFor(null);
  const keepMs = isPressing(guard) ? UNTIL_NEXT_LOOK_MS : 0;
  const answers = await cluster.etcd.ask(cluster.endpoints, MEMBER_MS, { keepMs });
  // Read the ledger again after the answers, so that reservations made in the meantime count.
  const { reservations } = guard.clusterFor(null);
  cluster.endReservations(answers, viewOf({ ...cluster, reservations }, answers));
}
