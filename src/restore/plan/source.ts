/* Compares the volumes and the source, to decide which data the restore keeps. */
import type { Peer } from './membership.ts';
import type { RestoreRecord } from './record.ts';
import { comparePositions, type WalTail } from './wal.ts';

/** What a volume or a snapshot holds. A field is absent if it is not known. */
export interface Contents {
  /** The name of the pod or the file. */
  readonly name: string;
  readonly revision?: number;
  /** The revision without the uncommitted end of the WAL, whose writes a later leader may have discarded. */
  readonly committed?: number;
  readonly keys?: number;
  /** The size that counts towards etcd's quota. The file may be larger. */
  readonly bytes?: number;
  readonly clusterId?: string;
  readonly memberId?: string;
  readonly hasLeader?: boolean;
  /** The other members, if they were read from the files. */
  readonly peers?: readonly Peer[];
  /** The IDs of the members that its CORRUPT alarms name. `0` stands for an alarm that names no member. */
  readonly corruptIds?: readonly string[];
  /** The raft index that etcd-guard last saw on the volume. It can't be compared with a revision. */
  readonly seenIndex?: number | undefined;
  readonly problem?: Problem;
}

/**
 * Why the contents are not fully known. Only `bad-wal` and `damaged` say anything about the data itself. `untried`
 * means that the files can be read only after the stop.
 */
export type Problem =
  | { readonly kind: 'bad-wal' }
  | { readonly kind: 'damaged'; readonly detail: string }
  | { readonly kind: 'tool-failed'; readonly detail: string }
  | { readonly kind: 'untried' };

/** A risk of restoring from a source. The user can accept it with --force. */
export type Doubt =
  | {
      readonly kind: 'corrupt' | 'corrupt-snapshot' | 'no-checksum' | 'other-cluster' | 'no-pod';
      readonly name: string;
    }
  | { readonly kind: 'problem'; readonly name: string; readonly problem: Problem }
  | { readonly kind: 'has-leader'; readonly names: readonly string[] }
  | {
      readonly kind: 'newer' | 'committed-more' | 'seen-ahead';
      readonly name: string;
      readonly source: string;
      readonly theirs: number;
      readonly ours: number;
    };

/** An empty etcd cluster starts at revision 1. */
export function hasData({ revision = 0 }: Contents): boolean {
  return revision > 1;
}

/** True if the member has a leader, and is not known to be empty. */
export function mayServeData(volume: Contents): boolean {
  return volume.hasLeader === true && (hasData(volume) || volume.problem !== undefined);
}

export function isCorrupt({ memberId }: Contents, volumes: readonly Contents[]): boolean {
  return volumes.some(({ corruptIds = [] }) => corruptIds.some((id) => id === '0' || id === memberId));
}

export function getCommitted({ committed, revision = 0 }: Contents): number {
  return committed ?? revision;
}

/** Returns the volume with the most data, among those that no CORRUPT alarm names. */
export function recommendSource(volumes: readonly Contents[]): Contents | undefined {
  return volumes
    .filter((volume) => hasData(volume) && !isCorrupt(volume, volumes))
    .toSorted((a, b) => getCommitted(b) - getCommitted(a) || (b.revision ?? 0) - (a.revision ?? 0))[0];
}

/** Lists the risks of restoring from a source, which is one of the volumes or a snapshot. */
export function listDoubts(
  source: Contents,
  volumes: readonly Contents[],
  claimsWithoutPod: readonly string[],
): Doubt[] {
  const doubts: Doubt[] = [];
  const { name, corruptIds = [] } = source;
  if (isCorrupt(source, volumes)) doubts.push({ kind: 'corrupt', name });
  if (!volumes.includes(source) && corruptIds.length > 0) doubts.push({ kind: 'corrupt-snapshot', name });
  for (const volume of new Set([...volumes, source]))
    doubts.push(...doubtUnread(source, volume), ...doubtNewer(source, volume));
  const names = volumes.filter(mayServeData).map((volume) => volume.name);
  if (names.length > 0) doubts.push({ kind: 'has-leader', names });
  return [...doubts, ...claimsWithoutPod.map((claim) => ({ kind: 'no-pod' as const, name: claim }))];
}

function doubtUnread(
  { name: source, seenIndex: ours }: Contents,
  { name, problem, seenIndex: theirs = 0 }: Contents,
): Doubt[] {
  // A volume that can't be read yet is no risk here, because it is compared after the stop.
  if (problem === undefined || problem.kind === 'untried') return [];
  const doubts: Doubt[] = [{ kind: 'problem', name, problem }];
  return ours !== undefined && theirs > ours ? [...doubts, { kind: 'seen-ahead', name, source, theirs, ours }] : doubts;
}

function doubtNewer(source: Contents, volume: Contents): Doubt[] {
  const { name, revision = 0 } = volume;
  if (!hasData(volume) || source.revision === undefined) return [];
  if (areOfDifferentClusters(source, volume)) return [{ kind: 'other-cluster', name }];
  // Members that follow the same leader differ only because they were queried at different times. They are read again
  // after the stop.
  if (source.hasLeader && volume.hasLeader) return [];
  if (revision > source.revision)
    return [{ kind: 'newer', name, source: source.name, theirs: revision, ours: source.revision }];
  const [theirs, ours] = [getCommitted(volume), getCommitted(source)];
  return theirs > ours ? [{ kind: 'committed-more', name, source: source.name, theirs, ours }] : [];
}

function areOfDifferentClusters(a: Contents, b: Contents): boolean {
  return a.clusterId !== undefined && b.clusterId !== undefined && a.clusterId !== b.clusterId;
}

/** The end of a stopped member's WAL. */
export interface StoppedLog extends Pick<WalTail, 'clusterId' | 'lastEntry' | 'lastWrite' | 'commit'> {
  readonly pod: string;
}

/**
 * Returns the volumes with writes that the snapshot lacks, best first. Members stop at different times, so even the
 * source member may lack acknowledged writes. The log that would win a raft election contains all of them.
 */
export function rankLateWrites(
  { source, taken, seen, oldClusterId, corruptPods = [], followsLeader = false }: RestoreRecord,
  logs: readonly StoppedLog[],
): readonly StoppedLog[] {
  const hasNews = ({ lastWrite }: StoppedLog): boolean =>
    taken === undefined ||
    (lastWrite.index > taken.commit && (taken.lastEntry === null || comparePositions(lastWrite, taken.lastEntry) > 0));
  const clusterId = oldClusterId ?? logs.find(({ pod }) => pod === source)?.clusterId;
  const sound = logs.filter(
    (log) => log.clusterId === clusterId && (log.pod === source || !corruptPods.includes(log.pod)),
  );
  const own = sound.find(({ pod }) => pod === source);
  const ranked = sound
    .filter((log) => followsLeader || hasFoundLeader(own, taken ?? seen) || log === own)
    .toSorted((a, b) => comparePositions(b.lastEntry, a.lastEntry));
  const [best] = ranked;
  if (best === undefined || !hasNews(best)) return [];
  // The user chose the source member, so it comes first unless it lacks a write.
  const preferred = ranked.filter((log) => log === own && comparePositions(log.lastWrite, best.lastWrite) === 0);
  return [...new Set([...preferred, ...ranked])].filter(hasNews);
}

/**
 * True if the copy is intact and not behind the source. The cluster ID and the log length don't show that: emptied
 * members bootstrap a new cluster with the old ID, and its log can be longer than the source's.
 */
export function continuesSource(copy: Contents, { taken, seen }: RestoreRecord): boolean {
  return copy.problem === undefined && hasData(copy) && (copy.revision ?? 0) >= ((taken ?? seen)?.revision ?? 0);
}

/** True if the source's commit index has advanced since it was read, which is possible only with a leader. */
function hasFoundLeader(source: StoppedLog | undefined, read: RestoreRecord['seen']): boolean {
  return source !== undefined && read !== undefined && read.commit > 0 && source.commit > read.commit;
}

export function formatProblem(problem: Problem): string {
  switch (problem.kind) {
    case 'bad-wal':
      return "its WAL can't be replayed, so its latest writes may be missing";
    case 'damaged':
      return `it can't be read (${problem.detail})`;
    case 'tool-failed':
      return `this command failed to read it, which says nothing about its data (${problem.detail})`;
    case 'untried':
      return 'not read: it does not respond, and its files can be read only once it is stopped';
  }
}

export function formatDoubts(doubts: readonly Doubt[]): string {
  return ['These risks require --force:', ...doubts.map(formatDoubt)].join('\n  - ');
}

// oxlint-disable-next-line complexity -- one case for each doubt
function formatDoubt(doubt: Doubt): string {
  switch (doubt.kind) {
    case 'corrupt':
      return `a CORRUPT alarm names ${doubt.name}, or names no member`;
    case 'corrupt-snapshot':
      return 'the snapshot was taken during a CORRUPT alarm';
    case 'no-checksum':
      return `${doubt.name} has no checksum: it is a copy of member/snap/db, or cut short`;
    case 'problem':
      return `${doubt.name} can't be compared: ${formatProblem(doubt.problem)}`;
    case 'other-cluster':
      return `${doubt.name} can't be compared: it has the data of another cluster`;
    case 'no-pod':
      return `the PVC ${doubt.name} can't be compared: it has no pod. If it may have newer data and its node is available, scale up first`;
    case 'seen-ahead':
      return `${doubt.name} was ahead of ${doubt.source}: etcd-guard saw raft index ${doubt.theirs} against ${doubt.ours}`;
    case 'newer':
      return `${doubt.name} has newer data, which etcd would lose: revision ${doubt.theirs} against ${doubt.ours}`;
    case 'committed-more':
      return `${doubt.name} may have newer data: it has committed revision ${doubt.theirs} against ${doubt.ours}`;
    case 'has-leader':
      return `etcd may need no restore, and may still take writes. These members have a leader: ${doubt.names.join(' ')}`;
  }
}

export function formatKeys(count: number): string {
  return `${count} ${count === 1 ? 'key' : 'keys'}`;
}
