import type { GuardStatus } from './guard-resource.ts';

/** How long a deleted pod may take to be created again. Also longer than the time between two writes of a status. */
const RECENT_MS = 120_000;

/**
 * True if the stored status shows that all voters were healthy a moment ago, so that a missing pod has only just been
 * deleted. The ledger can't tell that: a reservation ends with its pod.
 */
export function wasJustHealthy(status: GuardStatus, nowMs: number): boolean {
  const lastHealthyMs = findLastHealthyMs(status);
  return lastHealthyMs !== null && nowMs - lastHealthyMs < RECENT_MS;
}

function findLastHealthyMs({ conditions = [], lastCheckTime }: GuardStatus): number | null {
  const [reachable, healthy] = ['Reachable', 'Healthy'].map((name) => conditions.find(({ type }) => type === name));
  if (reachable?.status !== 'True' || healthy === undefined) return null;
  if (healthy.status === 'True') return lastCheckTime === undefined ? null : Date.parse(lastCheckTime);
  // If both conditions changed together, Healthy was Unknown or absent before, and not True.
  const changedMs = Date.parse(healthy.lastTransitionTime);
  return changedMs > Date.parse(reachable.lastTransitionTime) ? changedMs : null;
}
