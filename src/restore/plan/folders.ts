/*
 * Plans the renames on a volume. Beside the member's folder DATA, and beside a separate WAL, there may be:
 *
 *   DATA.source-…       the snapshot; renamed to DATA.placed-… in the swap
 *   DATA.restored       the snapshot, unpacked
 *   DATA.before-ID      the original
 *   DATA.wiped-ID       what a volume had in its place, if the original was lost on the way
 *   DATA.between-RUN    what a pod has left that started in the middle of a restore
 *   DATA.undone-ID      what an undo has replaced
 *   DATA.original-ID    the copy of the original that an undo keeps
 */
import type { RestoreRecord } from './record.ts';

/** Where a member's files are, as the ephemeral container sees them. */
export interface Layout {
  /** The folders that are renamed: the data directory, and the WAL if it is outside of that. */
  readonly parts: readonly [string, ...string[]];
  readonly snap: string;
  readonly wal: string;
  /** A mount point can't be renamed, so its folder `member` is. The originals then stay within a start script's reach. */
  readonly isMountPoint: boolean;
}

/** A member's layout, and those of the paths above that exist. */
export interface Folders extends Layout {
  readonly pod: string;
  readonly paths: ReadonlySet<string>;
}

/** A rename. If `from` is null, `to` becomes an empty folder: a member without data has that as its original. */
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

/** The two folders of a member's files. */
export type MemberFiles = Pick<Layout, 'snap' | 'wal'>;

/** Returns where the files are while each part has this suffix. */
export function locateFiles(
  { parts: [data, walPart = data], snap, wal }: Layout,
  getSuffix: (part: string) => string,
): MemberFiles {
  const locate = (path: string, part: string): string => `${part}${getSuffix(part)}${path.slice(part.length)}`;
  return { snap: locate(snap, data), wal: locate(wal, walPart) };
}

/** Returns where the files from before this restore are, moved aside or not. */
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
 * Returns the path of an empty folder that stands in for the source. It shows that this restore has been on the volume,
 * and that the volume was not replaced since.
 */
export function getSourceMark({ parts: [data] }: Layout, id: string): string {
  return `${data}.source-${id}-${'0'.repeat(12)}`;
}

/** True if the member would start on the snapshot that the record names. */
export function isPlaced(folders: Folders, record: RestoreRecord): boolean {
  const { parts, paths } = folders;
  // Version 0.3.1 left no mark.
  const isMarked =
    record.taken === undefined ? record.phase === 'check' : paths.has(getSourcePaths(folders, record).placed);
  const isSwapped = (part: string): boolean =>
    !paths.has(`${part}.restored`) && ['before', 'wiped'].some((kind) => paths.has(`${part}.${kind}-${record.id}`));
  return isMarked && parts.every(isSwapped);
}

/** Lists what a restore has made for itself. No member has run on any of it. The mark `placed` has to go first. */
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
    // The rename that lets the member start on the new data has to be the one that makes it count as placed.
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

/** Returns the ID of the latest restore that has left such a folder. IDs begin with the time. */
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
