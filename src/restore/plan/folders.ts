/*
 * Plans the renames on a volume. These paths may exist next to the member's data directory DATA, and next to a separate
 * WAL directory. "The original" is the data that the member had before the restore.
 *
 *   DATA.source-…       the snapshot; the swap renames it to DATA.placed-…, which marks the volume as swapped
 *   DATA.restored       the unpacked snapshot
 *   DATA.before-ID      the original
 *   DATA.wiped-ID       what the volume had instead, if the original was lost during the restore
 *   DATA.between-RUN    data left by a pod that started in the middle of a restore
 *   DATA.undone-ID      the data that an undo has replaced
 *   DATA.original-ID    the copy of the original that an undo keeps
 */
import type { RestoreRecord } from './record.ts';

/** Where a member's files are, as the ephemeral container sees them. */
export interface Layout {
  /** The directories that are renamed: the data directory, and the WAL directory if it is elsewhere. */
  readonly parts: readonly [string, ...string[]];
  readonly snap: string;
  readonly wal: string;
  /**
   * True if the data directory is a mount point. That can't be renamed, so its subdirectory `member` is renamed
   * instead. The original then stays inside the data directory, where a start script could delete it.
   */
  readonly isMountPoint: boolean;
}

/** A member's layout, and which of the paths listed at the top of this file exist. */
export interface Folders extends Layout {
  readonly pod: string;
  readonly paths: ReadonlySet<string>;
}

/** A rename. If `from` is null, `to` is created as an empty directory, such as the original of an empty member. */
export type Move = readonly [from: string | null, to: string];

export function buildLayout(dataDir: string, walDir: string | null, isMountPoint: boolean): Layout {
  const data = isMountPoint ? `${dataDir}/member` : dataDir;
  const wal = walDir ?? `${dataDir}/member/wal`;
  return {
    parts: wal.startsWith(`${data}/`) ? [data] : [data, wal],
    snap: `${dataDir}/member/snap`,
    wal,
    isMountPoint,
  };
}

/** The two directories that hold a member's files. */
export type MemberFiles = Pick<Layout, 'snap' | 'wal'>;

/** Returns the paths of the files when each directory in `parts` is renamed with the given suffix. */
export function locateFiles(
  { parts: [data, walPart = data], snap, wal }: Layout,
  getSuffix: (part: string) => string,
): MemberFiles {
  const locate = (path: string, part: string): string => `${part}${getSuffix(part)}${path.slice(part.length)}`;
  return { snap: locate(snap, data), wal: locate(wal, walPart) };
}

/** Returns the paths of the files from before this restore, whether or not they have been moved aside yet. */
export function locateOriginal(folders: Folders, id: string): MemberFiles {
  return locateFiles(folders, (part) => (folders.paths.has(`${part}.before-${id}`) ? `.before-${id}` : ''));
}

export function hasAll({ parts, paths }: Folders, suffix: string): boolean {
  return parts.every((part) => paths.has(`${part}${suffix}`));
}

export function getSourcePaths({ parts: [data] }: Layout, { id, taken }: RestoreRecord) {
  const name = `${id}-${taken?.sha256.slice(0, 12)}`;
  return { uploaded: `${data}.source-${name}`, placed: `${data}.placed-${name}` };
}

/**
 * Returns the path of an empty marker directory, used while the volume has no copy of the source. The marker shows that
 * this restore has written to the volume, and that the volume has not been replaced since.
 */
export function getSourceMark({ parts: [data] }: Layout, id: string): string {
  return `${data}.source-${id}-${'0'.repeat(12)}`;
}

/** True if the member would start on the snapshot that the record names. */
export function isPlaced(folders: Folders, record: RestoreRecord): boolean {
  const { parts, paths } = folders;
  // A restore whose record names no snapshot has left no marker, so the phase decides.
  const isMarked =
    record.taken === undefined ? record.phase === 'check' : paths.has(getSourcePaths(folders, record).placed);
  const isSwapped = (part: string): boolean =>
    !paths.has(`${part}.restored`) && ['before', 'wiped'].some((kind) => paths.has(`${part}.${kind}-${record.id}`));
  return isMarked && parts.every(isSwapped);
}

/**
 * Lists the restore's temporary files. They are safe to delete, because no member has run on them. The `placed` marker
 * must be deleted first: with the marker but without `.restored`, a half-swapped volume would look swapped.
 */
export function listLeftovers({ parts, paths }: Folders): readonly string[] {
  return [/^\.(placed|source)-[\w-]+-[0-9a-f]{12}$/, /^\.restored$/].flatMap((suffix) =>
    [...paths].filter((path) => parts.some((part) => path.startsWith(part) && suffix.test(path.slice(part.length)))),
  );
}

export function planSwap(folders: Folders, record: RestoreRecord, run: string): readonly Move[] {
  const { uploaded, placed } = getSourcePaths(folders, record);
  const suffix = record.wipedPods?.includes(folders.pod) ? `.wiped-${record.id}` : `.before-${record.id}`;
  return [
    ...folders.parts.map((part) => moveAside(folders, part, suffix, run)),
    // Set the marker before the data is renamed. The rename that lets the member start on the new data is then also the
    // one that makes `isPlaced` true.
    [uploaded, placed],
    ...folders.parts.map((part): Move => [`${part}.restored`, part]),
  ];
}

export function planUndo(folders: Folders, id: string, run: string): readonly Move[] {
  const parts = folders.parts.filter((part) => folders.paths.has(`${part}.before-${id}`));
  return [
    ...parts.map((part) => moveAside(folders, part, `.undone-${id}`, run)),
    ...parts.map((part): Move => [`${part}.before-${id}`, part]),
  ];
}

function moveAside({ paths }: Folders, part: string, suffix: string, run: string): Move {
  return [paths.has(part) ? part : null, paths.has(`${part}${suffix}`) ? `${part}.between-${run}` : `${part}${suffix}`];
}

/** Returns the ID of the latest restore that left a path of this kind. IDs begin with a timestamp, so they sort. */
export function findLatestId(
  volumes: readonly Folders[],
  kind: 'before' | 'wiped' | 'undone' | 'original' | 'source' | 'placed',
): string | undefined {
  const ids = volumes.flatMap(({ parts: [data], paths }) => {
    const prefix = `${data}.${kind}-`;
    return [...paths]
      .filter((path) => path.startsWith(prefix))
      .map((path) => path.slice(prefix.length).replace(/-[0-9a-f]{12}$/, ''));
  });
  return ids
    .filter((id) => /^\d[\w-]*$/.test(id))
    .toSorted()
    .at(-1);
}
