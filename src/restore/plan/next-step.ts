/* Decides how a run goes on, from the record and from what is on the volumes. */
import { findLatestId, isPlaced, type Folders } from './folders.ts';
import type { Proof, RestoreRecord } from './record.ts';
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
  if (record === null || task.kind === 'undo') return;
  if (task.kind !== 'restore' || record.phase === 'undo' || task.source !== record.source)
    refuse({ kind: 'unfinished' });
}

/**
 * Returns where an unfinished restore goes on. A pod that is made anew starts at once, so whichever data most volumes
 * have may have taken writes. If that is the old data, it is read again. If it is the new, it stays.
 */
export function findNextStep(record: RestoreRecord, volumes: readonly Folders[]): 'read' | 'swap' | 'start' {
  const placed = volumes.filter((folders) => isPlaced(folders, record)).length;
  if (placed === volumes.length) return 'start';
  return record.proof !== undefined && (record.isSwapped || placed > volumes.length / 2) ? 'swap' : 'read';
}

/** Returns the restore that --undo takes back. */
export function findRestoreToUndo(record: RestoreRecord | null, volumes: readonly Folders[], force: boolean): string {
  const id = record?.id ?? findLatestId(volumes, 'before');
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
  readonly data: Pick<Proof, 'keys' | 'hash'> | 'compacted' | 'future';
}

export type Verdict = 'proved' | 'other-cluster' | 'other-data' | 'compacted';

export function compareWithProof(
  { clusterId, data }: Fingerprint,
  proof: Proof,
  newClusterId: string | undefined,
): Verdict {
  if (clusterId !== newClusterId) return 'other-cluster';
  if (data === 'compacted') return data;
  return data !== 'future' && data.keys === proof.keys && data.hash === proof.hash ? 'proved' : 'other-data';
}
