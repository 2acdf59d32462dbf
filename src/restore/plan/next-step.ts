/* Decides how a run goes on, from the record and from what is on the volumes. */
import { findLatestId, isPlaced, listLeftovers, type Folders } from './folders.ts';
import type { ExpectedState, RestoreRecord } from './record.ts';
import { refuse } from './refusals.ts';

/** What the user asks for. The source of a restore is written as in a RestoreRecord. */
export type Task =
  | { readonly kind: 'list' | 'undo' }
  | { readonly kind: 'save'; readonly pod: string; readonly file: string }
  | { readonly kind: 'restore'; readonly source: string };

/** Returns the pod that is the source, or null if a file is. */
export function getSourcePod(source: string): string | null {
  return source.startsWith('sha256:') ? null : source;
}

export function checkNothingElseIsUnfinished(task: Task, record: RestoreRecord | null): void {
  if (record === null || task.kind === 'undo' || task.kind === 'save') return;
  if (task.kind !== 'restore' || record.phase === 'undo' || task.source !== record.source)
    refuse({ kind: 'unfinished' });
}

/**
 * Returns where an unfinished restore goes on. A pod that is made anew starts at once, so whichever data most volumes
 * have may have taken writes. If that is the old data, it is read again. If it is the new, it stays. If most
 * volumes have lost the new data, all begin again: members with blank logs would outvote the one that has more.
 */
export function findNextStep(
  record: RestoreRecord,
  volumes: readonly Folders[],
): 'read' | 'swap' | 'swap-all' | 'start' {
  const placed = volumes.filter((folders) => isPlaced(folders, record)).length;
  if (placed === volumes.length) return 'start';
  if (record.proof === undefined) return 'read';
  if (record.isSwapped) return placed < volumes.length / 2 ? 'swap-all' : 'swap';
  return placed > volumes.length / 2 ? 'swap' : 'read';
}

/** Returns the restore that --undo takes back. */
export function findRestoreToUndo(record: RestoreRecord | null, volumes: readonly Folders[], force: boolean): string {
  // If all volumes were wiped, the originals are only in the user's files.
  const wiped = findLatestId(volumes, 'wiped');
  const id =
    record?.id ?? findLatestId(volumes, 'before') ?? (wiped === findLatestId(volumes, 'undone') ? undefined : wiped);
  if (id !== undefined) return id;
  const undone = findLatestId(volumes, 'original') ?? refuse({ kind: 'nothing-to-undo' });
  return force ? undone : refuse({ kind: 'undone-already', id: undone });
}

/** True if the volume has lost the data that this restore moved aside. */
export function lacksOriginal(folders: Folders, id: string): boolean {
  return folders.parts.some(
    (part) => !['before', 'original'].some((kind) => folders.paths.has(`${part}.${kind}-${id}`)),
  );
}

/** Once the source is unpacked, each volume has a file of the restore; after the swap, each has its original aside. */
export function listWipedPods(
  { id, isSwapped, newClusterId, wipedPods = [] }: RestoreRecord,
  volumes: readonly Folders[],
): string[] {
  const isWiped = (folders: Folders): boolean =>
    lacksOriginal(folders, id) &&
    (isSwapped === true || (newClusterId !== undefined && listLeftovers(folders).length === 0));
  return volumes.filter((folders) => wipedPods.includes(folders.pod) || isWiped(folders)).map(({ pod }) => pod);
}

/** `kubectl replace` drops the record. For stopped members, the name of the source on their volumes has its ID. */
export function rebuildRecord(volumes: readonly Folders[]): RestoreRecord | null {
  const id = findLatestId(volumes, 'source') ?? findLatestId(volumes, 'placed');
  return id === undefined ? null : { phase: 'swap', id, source: '' };
}

/** A finished restore is undone on all volumes or on none. An unfinished one must have a way out. */
export function checkUndo(undo: {
  id: string;
  lost: readonly string[];
  members: number;
  isFinished: boolean;
  force: boolean;
}): void {
  const { id, lost, members, isFinished, force } = undo;
  if (isFinished ? lost.length > 0 : lost.length >= members / 2 && !force) {
    refuse({ kind: 'originals-missing', id, pods: lost, isForcible: !isFinished });
  }
}

/** What a member holds at the revision of a proof. */
export interface Fingerprint {
  readonly clusterId: string;
  readonly data: Pick<ExpectedState, 'keys' | 'hash'> | 'compacted' | 'future';
}

export type Verdict = 'proved' | 'other-cluster' | 'other-data' | 'compacted';

export function compareWithExpected(
  { clusterId, data }: Fingerprint,
  expected: ExpectedState,
  newClusterId: string | undefined,
): Verdict {
  if (clusterId !== newClusterId) return 'other-cluster';
  if (data === 'compacted') return data;
  return data !== 'future' && data.keys === expected.keys && data.hash === expected.hash ? 'proved' : 'other-data';
}
