/*
 * How often clusters are looked at between reviews, and their status written. A look opens connections to every
 * member, which takes most of its processor time.
 */

/** Without news a cluster is looked at once in this time, or less often where there are many. */
const QUIET_MS = 30_000;
const QUIET_PER_SECOND = 8;
/** Clusters about which there is news, or reservations: they take turns as well. */
export const PRESSING_PER_SECOND = 20;

/** Milliseconds between two looks at a quiet cluster, one of so many. */
export function quietMs(clusters: number): number {
  return Math.max(QUIET_MS, (clusters * 1_000) / QUIET_PER_SECOND);
}

/** The shortest time between two looks at one cluster. */
export const SOON_MS = 1_000;

/** What decides when a cluster is looked at next. */
export interface Pace {
  /** When something of it last changed, by `performance.now()`. */
  changedAt: number;
  /** Its place in the interval, from 0 to 1 at random: a new holder of the Lease begins with all at once. */
  readonly jitter: number;
}

/**
 * Gives the milliseconds until the next look at one of these clusters: at its place in the interval. A change seldom
 * comes alone, so after one it waits only as long as that is ago, until it counts as quiet.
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

/** A `lastCheckTime` that old is written anew: else a status that nobody keeps would look like a quiet one. */
const RENEW_MS = 60_000;
/** The rate of such writes for all objects of a kind together: each costs the API server as much as a node's heartbeat. */
const RENEWALS_PER_SECOND = 4;

/**
 * Gives how old `lastCheckTime` may get where there are so many objects. Infinity while the last write is young: an older CRD
 * has no place for the time, and drops it.
 */
export function renewAfterMs(objects: number, sinceWrittenMs: number): number {
  const renewMs = Math.max(RENEW_MS, (objects * 1_000) / RENEWALS_PER_SECOND);
  return sinceWrittenMs < renewMs ? Infinity : renewMs;
}

/** Tells whether it is due, as is a time to come that a clock that was wrong has left. */
export function isOld(lastCheckTime: string | undefined, nowMs: number, mayAgeMs: number): boolean {
  if (lastCheckTime === undefined) return mayAgeMs < Infinity;
  return Math.abs(nowMs - Date.parse(lastCheckTime)) > mayAgeMs;
}
