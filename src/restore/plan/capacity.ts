/* Checks that the source fits the volumes and etcd's quota, and says how much data a restore transfers. */
import { refuse } from './refusals.ts';

/** The free bytes for a member's data, for its WAL, and in the work folder. Usually these are on one volume. */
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

/** An etcd takes two WAL segments of 64 MB at once. steps.sh has the same number. */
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

/** Returns null if a copy of a member's files fits its own volume, and otherwise the free space that it would need. */
export function findReplayShortage(freeSpace: FreeSpace, copyBytes: number): number | null {
  return freeSpace.work < copyBytes + WAL_BYTES ? copyBytes + WAL_BYTES : null;
}

/** bbolt grows its file by up to this much more than it uses. */
const PREALLOCATED_BYTES = 16 * 2 ** 20;

/** Returns the least that a database uses of a file of this size. */
export function estimateUsedBytes(fileBytes: number): number {
  return Math.max(0, fileBytes - PREALLOCATED_BYTES);
}

/** Refuses a source with which etcd would take no writes. Returns a warning if that is only likely. */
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

/** What has yet to cross the user's connection. */
export interface Transfer {
  readonly sourceBytes: number;
  readonly members: number;
  /** The members that get the source before the stop. */
  readonly earlyUploads: number;
  /** True if the source is read after the stop, or may have to be read again. */
  readonly readsAfterStop: boolean;
  /** The size of the source's files, if their replay does not fit its volume. */
  readonly detourBytes: number;
  /** The old files that are downloaded, because they lie at a mount point. */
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
