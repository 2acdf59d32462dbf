/* Checks that the source fits the volumes and etcd's quota, and says how much data a restore transfers. */
import { refuse } from './refusals.ts';

/** The free bytes for a member's data, its WAL and the work directory. Usually all three are on one volume. */
export interface FreeSpace {
  readonly data: number;
  readonly wal: number;
  readonly work: number;
}

/** etcd's --quota-backend-bytes. */
export interface Quota {
  readonly bytes: number;
  /** False if this is etcd's default, and a start script may set another value. */
  readonly isCertain: boolean;
}

/** etcd allocates two WAL segments of 64 MB when it starts. steps.sh uses the same number. */
const WAL_BYTES = 140_000 * 1024;

/** Each volume holds the source twice: as a snapshot, and unpacked. */
export function checkSourceFits(
  volumes: readonly { readonly pod: string; readonly freeSpace: FreeSpace }[],
  sourceBytes: number,
): void {
  const needs: FreeSpace = { data: 2 * sourceBytes + WAL_BYTES, wal: WAL_BYTES, work: sourceBytes + WAL_BYTES };
  const short = volumes.flatMap(({ pod, freeSpace }) => {
    const place = (['data', 'work', 'wal'] as const).find((name) => freeSpace[name] < needs[name]);
    return place === undefined ? [] : [{ pod, freeBytes: freeSpace[place], neededBytes: needs[place] }];
  });
  if (short.length > 0) refuse({ kind: 'no-room', volumes: short });
}

/** Returns the free space that a replay needs, or null if the member's own volume has enough. */
export function findReplayShortage(freeSpace: FreeSpace, copyBytes: number): number | null {
  return freeSpace.work < copyBytes + WAL_BYTES ? copyBytes + WAL_BYTES : null;
}

/** bbolt preallocates up to this much beyond the space that it uses. */
const PREALLOCATED_BYTES = 16 * 2 ** 20;

/** Returns a lower bound for the used bytes of a database file of this size. */
export function estimateUsedBytes(fileBytes: number): number {
  return Math.max(0, fileBytes - PREALLOCATED_BYTES);
}

/**
 * Refuses a source that exceeds the quota, because etcd would reject all writes. If the quota is uncertain, returns a
 * warning instead.
 */
export function checkQuota(
  members: readonly { readonly pod: string; readonly quota: Quota | null }[],
  sourceBytes: number,
): string | null {
  const exceeded = members.flatMap(({ pod, quota }) => (quota && sourceBytes >= quota.bytes ? { pod, ...quota } : []));
  const certain = exceeded.find(({ isCertain }) => isCertain);
  if (certain !== undefined) refuse({ kind: 'over-quota', pod: certain.pod, sourceBytes, quotaBytes: certain.bytes });
  return exceeded.length === 0
    ? null
    : "Warning: the source is larger than etcd's default quota of 2 GiB. Unless the start script raises --quota-backend-bytes, the restored etcd takes no writes.";
}

/** The data that still has to be transferred between the user's machine and the cluster. */
export interface Transfer {
  readonly sourceBytes: number;
  readonly members: number;
  /** The number of members to which the source is uploaded before the stop. */
  readonly earlyUploads: number;
  /** True if the source is read after the stop, or may have to be read again. */
  readonly readsAfterStop: boolean;
  /** The size of the source's files if they must be replayed in another pod for lack of space. Otherwise 0. */
  readonly detourBytes: number;
  /** The size of the old files that are downloaded because the data directory is a mount point. */
  readonly originalBytes: number;
}

export function estimateTransfer(transfer: Transfer) {
  const { sourceBytes, members, earlyUploads, readsAfterStop, detourBytes, originalBytes } = transfer;
  // The member that has the data keeps its copy: one download, and an upload to each of the others.
  const directBytes = members * sourceBytes;
  const lateBytes = detourBytes === 0 ? directBytes : directBytes + 2 * detourBytes + sourceBytes;
  return {
    beforeStopBytes: earlyUploads * sourceBytes,
    afterStopBytes: (readsAfterStop ? lateBytes : 0) + originalBytes,
  };
}
