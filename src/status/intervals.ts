/*
 * How often clusters are reconciled and their status is written. Most of a reconcile's CPU time
 * goes into opening a connection to every member.
 */

/** The minimum reconcile interval of a cluster without recent changes. */
const QUIET_MS = 30_000;
const QUIET_PER_SECOND = 8;
/** The rate limit shared by all clusters that changed recently or have reservations. */
export const PRESSING_PER_SECOND = 20;

/**
 * Returns the reconcile interval of an unchanged cluster, which grows with the number of clusters.
 */
export function quietMs(clusters: number): number {
  return Math.max(QUIET_MS, (clusters * 1_000) / QUIET_PER_SECOND);
}

/** The minimum time between two reconciles of one cluster. */
export const SOON_MS = 1_000;

/** The state from which a cluster's next reconcile is scheduled. */
export interface Pace {
  /** When the cluster last changed, as a `performance.now()` value. */
  changedAt: number;
  /**
   * A random offset into the interval, from 0 to 1. It spreads the load, because a new Lease holder
   * starts on all clusters at once.
   */
  readonly jitter: number;
}

/**
 * Returns the delay until a cluster's next reconcile. An unchanged cluster runs at its offset in
 * the interval. Changes tend to come in bursts, so after one the delay is the time since that
 * change, until the cluster counts as unchanged again.
 */
export function nextLookMs(pace: Pace, all: ReadonlyMap<string, Pace>): number {
  const now = performance.now();
  const intervalMs = quietMs(all.size);
  const isPressing = ({ changedAt }: Pace): boolean => now - changedAt < QUIET_MS;
  if (isPressing(pace)) {
    const turnMs = ([...all.values()].filter(isPressing).length * 1_000) / PRESSING_PER_SECOND;
    const agoMs = now - pace.changedAt;
    return Math.max(SOON_MS, Math.min(agoMs, QUIET_MS - agoMs), turnMs);
  }
  const untilPlaceMs = intervalMs - ((now + pace.jitter * intervalMs) % intervalMs);
  return untilPlaceMs < SOON_MS ? intervalMs : untilPlaceMs;
}

/**
 * The age at which `lastCheckTime` is renewed, so that an abandoned status can be told from a
 * stable one.
 */
const RENEW_MS = 60_000;
/**
 * The rate limit for renewals across all objects of a kind. Each costs the API server as much as a
 * node heartbeat.
 */
const RENEWALS_PER_SECOND = 4;

/**
 * Returns the maximum age of `lastCheckTime` for this number of objects. Returns Infinity if the
 * last write is recent: an older CRD prunes the field, which would cause a write on every
 * reconcile.
 */
export function renewAfterMs(objects: number, sinceWrittenMs: number): number {
  const renewMs = Math.max(RENEW_MS, (objects * 1_000) / RENEWALS_PER_SECOND);
  return sinceWrittenMs < renewMs ? Infinity : renewMs;
}

/**
 * True if `lastCheckTime` needs renewing. A time far in the future, from a wrong clock, does too.
 */
export function isOld(lastCheckTime: string | undefined, nowMs: number, mayAgeMs: number): boolean {
  if (lastCheckTime === undefined) return mayAgeMs < Infinity;
  return Math.abs(nowMs - Date.parse(lastCheckTime)) > mayAgeMs;
}
