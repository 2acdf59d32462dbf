import { parseBelief } from '../../test/chaos/raft-log.ts';

/** A write that is not acknowledged within this time counts as hurt. */
const SLOW_MS = 1_000;
/** Shorter pauses are hand-overs and scheduling. An election takes at least etcd's default timeout of a second. */
const OUTAGE_MS = 500;

/** One write. Times are those of `performance.now()`. */
export interface Write {
  readonly key: string;
  /** When it was due, even if it was sent later. */
  readonly dueMs: number;
  /** Null if it failed. */
  readonly acknowledgedMs: number | null;
}

/** What etcd's clients went through in one run of a scenario. */
export interface Counts {
  readonly leaderChanges: number;
  readonly hurtWrites: number;
  readonly secondsWithoutWrites: number;
  readonly lostWrites: number;
  readonly membersLeftDown: number;
}

/** Counts the writes that failed or were slow. */
export function countHurtWrites(writes: readonly Write[]): number {
  return writes.filter(({ dueMs, acknowledgedMs }) => acknowledgedMs === null || acknowledgedMs - dueMs > SLOW_MS)
    .length;
}

/** Counts the writes that were acknowledged and whose keys etcd no longer has. */
export function countLostWrites(writes: readonly Write[], stored: ReadonlySet<string>): number {
  return writes.filter(({ key, acknowledgedMs }) => acknowledgedMs !== null && !stored.has(key)).length;
}

/**
 * Adds up the long pauses in which no member acknowledged a write, from the first write that was due to the last. It
 * cannot tell their cause: a lost quorum, an election, or a stalled machine.
 */
export function countSecondsWithoutWrites(writes: readonly Write[]): number {
  const [firstMs, lastMs] = [writes.at(0)?.dueMs ?? 0, writes.at(-1)?.dueMs ?? 0];
  const acknowledged = writes.flatMap(({ acknowledgedMs }) => acknowledgedMs ?? []);
  const times = [firstMs, ...acknowledged.filter((ms) => ms < lastMs), lastMs].sort((a, b) => a - b);
  const pauses = times.map((ms, index) => ms - (times[index - 1] ?? ms));
  return pauses.filter((ms) => ms > OUTAGE_MS).reduce((sum, ms) => sum + ms, 0) / 1_000;
}

/** Counts the leader changes in the log that all members write to. A leader that is elected again is no change. */
export function countLeaderChanges(log: string): number {
  const leaders = log
    .split('\n')
    .map((line) => parseBelief(line))
    // Followers learn of a leader late, and again after each restart.
    .flatMap((belief) => (belief !== undefined && belief.id === belief.leader ? belief.id : []));
  return leaders.filter((id, index) => index > 0 && id !== leaders[index - 1]).length;
}
