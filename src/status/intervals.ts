/*
 * How often clusters are reconciled and their status is written. Most of a reconcile's CPU time
 * goes into opening a connection to every member.
 */

/** The minimum reconcile interval of a cluster without recent changes. */
const IDLE_INTERVAL_MS = 30_000;
/** Keeps a replica at rest below a tenth of a processor, also a slow one. */
const IDLE_RECONCILES_PER_SECOND = 5;
/** The rate limit shared by all clusters that changed recently or have reservations. */
export const URGENT_RECONCILES_PER_SECOND = 20;

/**
 * Returns the reconcile interval of an unchanged cluster, which grows with the number of clusters.
 */
export function getIdleIntervalMs(clusterCount: number): number {
  return Math.max(IDLE_INTERVAL_MS, (clusterCount * 1_000) / IDLE_RECONCILES_PER_SECOND);
}

/** The minimum time between two reconciles of one cluster. */
export const MIN_RECONCILE_INTERVAL_MS = 1_000;

/** The state from which a cluster's next reconcile is scheduled. */
export interface ReconcileSchedule {
  /** When the cluster last changed, as a `performance.now()` value. */
  changedAt: number;
  /**
   * A random offset into the interval, from 0 to 1. It spreads the load, because a replica that acquires the Lease
   * starts to reconcile all clusters at once.
   */
  readonly jitter: number;
}

/**
 * Returns the delay until a cluster's next reconcile. An unchanged cluster is reconciled once per interval, at its
 * random offset. Changes tend to come in bursts, so after a change the delay starts short and roughly doubles with each
 * reconcile. IDLE_INTERVAL_MS after its last change, the cluster counts as unchanged again.
 */
export function getReconcileDelayMs(
  schedule: ReconcileSchedule,
  schedules: ReadonlyMap<string, ReconcileSchedule>,
): number {
  const now = performance.now();
  const intervalMs = getIdleIntervalMs(schedules.size);
  const isUrgent = ({ changedAt }: ReconcileSchedule): boolean => now - changedAt < IDLE_INTERVAL_MS;
  if (isUrgent(schedule)) {
    const rateLimitMs = ([...schedules.values()].filter(isUrgent).length * 1_000) / URGENT_RECONCILES_PER_SECOND;
    const sinceChangeMs = now - schedule.changedAt;
    return Math.max(MIN_RECONCILE_INTERVAL_MS, Math.min(sinceChangeMs, IDLE_INTERVAL_MS - sinceChangeMs), rateLimitMs);
  }
  const untilOffsetMs = intervalMs - ((now + schedule.jitter * intervalMs) % intervalMs);
  return untilOffsetMs < MIN_RECONCILE_INTERVAL_MS ? intervalMs : untilOffsetMs;
}

/**
 * The age at which `lastCheckTime` is renewed, so that readers can distinguish a status that
 * nobody updates any more from a status that has not changed.
 */
const MIN_RENEW_INTERVAL_MS = 60_000;
/**
 * The rate limit for renewals across all objects of a kind. Each renewal costs the API server as much as a
 * node heartbeat.
 */
const RENEWALS_PER_SECOND = 4;

/** Returns the age at which `lastCheckTime` must be renewed. */
export function getStatusMaxAgeMs(objectCount: number): number {
  return Math.max(MIN_RENEW_INTERVAL_MS, (objectCount * 1_000) / RENEWALS_PER_SECOND);
}

/** Returns the age of `lastCheckTime` that shows an outage. It allows for a failed write or a new Lease holder. */
export function getMaxSilenceMs(clusterCount: number): number {
  return 2 * (getStatusMaxAgeMs(clusterCount) + getIdleIntervalMs(clusterCount));
}

/**
 * True if `lastCheckTime` needs renewing. A time far in the future, written by a wrong clock, is also renewed.
 */
export function needsStatusRefresh(lastCheckTime: string | undefined, nowMs: number, maxAgeMs: number): boolean {
  return lastCheckTime === undefined || Math.abs(nowMs - Date.parse(lastCheckTime)) > maxAgeMs;
}
