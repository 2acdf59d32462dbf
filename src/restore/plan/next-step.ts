/* Decides a run's next step, from the record and from the files on the volumes. */
import { findLatestId, isPlaced, listLeftovers, type Folders } from './folders.ts';
import type { ExpectedState, RestoreRecord } from './record.ts';
import { refuse } from './refusals.ts';

/** What the user asks for. `source` has the same format as in a RestoreRecord. */
export type Task =
  | { readonly kind: 'list' | 'undo' }
  | { readonly kind: 'save'; readonly pod: string; readonly file: string }
  | { readonly kind: 'restore'; readonly source: string };

/** Returns the name of the source pod, or null if the source is a file. */
export function getSourcePod(source: string): string | null {
  return source.startsWith('sha256:') ? null : source;
}

export function checkNothingElseIsUnfinished(task: Task, record: RestoreRecord | null): void {
  if (record === null || task.kind === 'undo' || task.kind === 'save') return;
  if (task.kind !== 'restore' || record.phase === 'undo' || task.source !== record.source)
    refuse({ kind: 'unfinished' });
}

/**
 * Returns the step at which an unfinished restore resumes. A recreated pod starts immediately, so the members may have
 * accepted writes on whichever data most volumes have:
 * - If most volumes have the old data, the source is read again.
 * - If most volumes have the new data, they keep it.
 * - If most volumes have lost the new data after the swap, all volumes are restored again. Otherwise the members with
 *   blank logs would outvote a member that has more data.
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

/** Returns the ID of the restore that --undo reverts. */
export function findRestoreToUndo(record: RestoreRecord | null, volumes: readonly Folders[], force: boolean): string {
  // If all volumes were wiped, none has a `before` directory, and the old data is only in the user's tar files.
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

/**
 * Lists the pods whose volumes were replaced or emptied during the restore. Such a volume lacks what every volume
 * should have: a file of this restore once the source is unpacked, and the moved-aside old data after the swap.
 */
export function listWipedPods(
  { id, isSwapped, newClusterId, wipedPods = [] }: RestoreRecord,
  volumes: readonly Folders[],
): string[] {
  const isWiped = (folders: Folders): boolean =>
    lacksOriginal(folders, id) &&
    (isSwapped === true || (newClusterId !== undefined && listLeftovers(folders).length === 0));
  return volumes.filter((folders) => wipedPods.includes(folders.pod) || isWiped(folders)).map(({ pod }) => pod);
}

/**
 * Rebuilds the record of a restore whose members are stopped, since `kubectl replace` drops annotations. The restore's
 * ID is part of the name of the source file on each volume.
 */
export function rebuildRecord(volumes: readonly Folders[]): RestoreRecord | null {
  const id = findLatestId(volumes, 'source') ?? findLatestId(volumes, 'placed');
  return id === undefined ? null : { phase: 'swap', id, source: '' };
}

/**
 * A finished restore is undone on all volumes or on none. An unfinished restore can be undone although some old data is
 * lost, because the user must be able to end it. That requires --force if half of the volumes or more have lost it.
 */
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

/** What a member holds at the revision of the expected state. */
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
