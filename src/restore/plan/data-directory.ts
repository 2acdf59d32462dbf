/* Decides which directories hold each member's data, from what its pod shows and what is on its volumes. */
import { posix } from 'node:path';
import { buildLayout, type Layout } from './folders.ts';
import { refuse } from './refusals.ts';
import type { DataLocation } from './settings.ts';

export interface Evidence {
  readonly pod: string;
  readonly location: DataLocation;
  /** The databases, WAL segments and markers on the member's PVCs. A marker is a path that has a restore's ID. */
  readonly paths: readonly string[];
}

/** The suffixes that folders.ts lists. */
const RESTORE_SUFFIX = /\.(restored|(source|placed|before|wiped|between|undone|original)-\d[\w-]*)(?=\/|$)/;
const MARKER = /^(.+)\.(source|placed|before|wiped|undone|original)-(\d[\w-]*?)(-[0-9a-f]{12})?$/;

/**
 * Returns the member's layout, or refuses. `id` names the restore that is resumed or undone. Its markers come first,
 * because the run that began it may have chosen another directory, and has moved the old data aside there.
 */
export function chooseLayout(member: Evidence, all: readonly Evidence[], id: string | undefined): Layout {
  const { location } = member;
  const marked = findMarkedLayout(member, id);
  if (marked !== undefined) return marked;
  if (location.kind === 'certain') return location.layout;
  return findUsedLayout(member) ?? inferFromPeers(member, all, id) ?? refuse(location.refusal);
}

/** Returns the latest restore that an undo without a record can mean. `isStopped` shows that it is unfinished. */
export function findMarkedRestore(all: readonly Evidence[], isStopped: boolean): string | undefined {
  const markers = all.flatMap((member) =>
    listMarkers(member).filter(({ part, kind }) =>
      kind === 'source' || kind === 'placed' ? isStopped : mayBeInUse(member, part),
    ),
  );
  return markers
    .map(({ id }) => id)
    .toSorted()
    .at(-1);
}

function mayBeInUse(member: Evidence, part: string): boolean {
  const databases = listLiveFiles(member).filter((path) => !isWalSegment(path));
  return (
    listCandidates(member).some(({ parts: [data] }) => data === part) ||
    (databases.length > 0 && databases.every((path) => path.startsWith(`${part}/`)))
  );
}

/** Files confirm only a sole candidate. Among several, they may be stale, and the next start may choose another. */
function findUsedLayout(member: Evidence): Layout | undefined {
  if (member.location.kind === 'unknown') return undefined;
  const { layout } = member.location;
  const directories = listLiveDirectories(member);
  return directories.includes(layout.snap) && directories.includes(layout.wal) ? layout : undefined;
}

/** A member that has lost its data can't confirm a directory, but it runs the same script as those that can. */
function inferFromPeers(member: Evidence, all: readonly Evidence[], id: string | undefined): Layout | undefined {
  const isGuess = member.location.kind === 'guess';
  const confirmed = all.flatMap((peer) => findMarkedLayout(peer, id) ?? (isGuess ? findUsedLayout(peer) : null) ?? []);
  const [layout, second] = listCandidates(member).filter((candidate) =>
    confirmed.some((other) => withoutOrdinals(other) === withoutOrdinals(candidate)),
  );
  if (layout === undefined || second !== undefined) return undefined;
  return listLiveDirectories(member).every((path) => path === layout.snap || path === layout.wal) ? layout : undefined;
}

function withoutOrdinals({ snap, wal }: Layout): string {
  return `${snap} ${wal}`.replaceAll(/\d+/g, '');
}

function findMarkedLayout(member: Evidence, id: string | undefined): Layout | undefined {
  const { pod, location, paths } = member;
  const walDirs = new Set([
    ...listCandidates(member).map(({ wal }) => wal),
    ...paths.filter(isWalSegment).map((path) => posix.dirname(path).replace(RESTORE_SUFFIX, '')),
  ]);
  const parts = [...new Set(listMarkers(member).flatMap((marker) => (marker.id === id ? marker.part : [])))];
  const markedWal = parts.find((part) => walDirs.has(part));
  if (location.kind === 'certain' && parts.includes(location.layout.parts[0]))
    return rebuildLayout(member, location.layout.parts[0], markedWal);
  const [data, second] = parts.filter((part) => !walDirs.has(part));
  if (data === undefined) return undefined;
  if (second !== undefined) refuse({ kind: 'hidden-setting', pod, flag: 'data-dir' });
  const layout = rebuildLayout(member, data, markedWal);
  // A separate WAL directory has no marker before the swap. If it stayed, etcd would start on its old WAL.
  const missesWal = listLiveDirectories(member).some(
    (path) => walDirs.has(path) && path !== layout.wal && !path.endsWith('/member/wal'),
  );
  if (location.kind !== 'certain' && markedWal === undefined && missesWal)
    refuse({ kind: 'hidden-setting', pod, flag: 'wal-dir' });
  return layout;
}

/** Returns the layout whose first part is `data`. */
function rebuildLayout(member: Evidence, data: string, markedWal: string | undefined): Layout {
  const candidates = listCandidates(member);
  const known = candidates.find(({ parts }) => parts[0] === data);
  const isMountPoint = known?.isMountPoint ?? posix.basename(data) === 'member';
  const walDir = markedWal ?? findWalOption(known ?? candidates[0]);
  return buildLayout(isMountPoint ? posix.dirname(data) : data, walDir, isMountPoint);
}

/** Returns null if the WAL is in its default place, which follows the data directory. */
function findWalOption(layout: Layout | undefined): string | null {
  return layout === undefined || layout.wal === posix.join(layout.snap, '../wal') ? null : layout.wal;
}

function listCandidates({ location }: Evidence): readonly Layout[] {
  return location.kind === 'unknown' ? location.candidates : [location.layout];
}

function listMarkers({ paths }: Evidence) {
  return paths.flatMap((path) => {
    const [, part, kind, id = ''] = MARKER.exec(path) ?? [];
    return part === undefined || RESTORE_SUFFIX.test(part) ? [] : { part, kind, id };
  });
}

/** Lists etcd's files, without the copies that restores have left. */
function listLiveFiles({ paths }: Evidence): readonly string[] {
  return paths.filter((path) => (isWalSegment(path) || path.endsWith('/snap/db')) && !RESTORE_SUFFIX.test(path));
}

function listLiveDirectories(member: Evidence): readonly string[] {
  return listLiveFiles(member).map((path) => posix.dirname(path));
}

function isWalSegment(path: string): boolean {
  return path.endsWith('.wal');
}
