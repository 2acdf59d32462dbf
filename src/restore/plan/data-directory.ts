/* Decides which directories hold each member's data, from what its pod shows and what is on its volumes. */
import { posix } from 'node:path';
import { buildLayout, type Layout } from './folders.ts';
import type { Task } from './next-step.ts';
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
/** A directory that a user has moved aside, such as `data.bak` or `member.old-1`. */
const BACKUP = /\.(bak|old)\b[^/]*\//;
const MARKER = /^(.+)\.(source|placed|before|wiped|undone|original)-(\d[\w-]*?)(-[0-9a-f]{12})?$/;

/**
 * Returns the member's layout, or refuses. `id` names the restore that is resumed or undone. Its markers come first,
 * because the run that began it may have chosen another directory, and has moved the old data aside there.
 */
export function chooseLayout(
  member: Evidence,
  all: readonly Evidence[],
  id: string | undefined,
  task: Task['kind'],
): Layout {
  const { pod, location } = member;
  const marked = findMarkedLayout(member, id);
  if (marked !== undefined) return marked;
  const diverged = findDivergedLayout(member, all, id);
  if (diverged !== undefined && task !== 'save')
    return task === 'undo' ? diverged : refuse({ kind: 'mixed-directories', pod });
  if (location.kind !== 'certain')
    return findUsedLayout(member) ?? inferFromPeers(member, all, id, task) ?? refuse(location.refusal);
  if (id === undefined) checkNotOverridden(member, all);
  return location.layout;
}

/** Refuses if the member has etcd's files elsewhere, and no member has any where its pod shows them. */
function checkNotOverridden(member: Evidence, all: readonly Evidence[]): void {
  const { pod, location } = member;
  if (location.kind !== 'certain' || !location.mayBeOverridden || !hasFilesOutside(member, location.layout)) return;
  const isUsed = all.some((peer) => listCandidates(peer).some((layout) => hasFilesIn(peer, layout)));
  if (!isUsed) refuse({ kind: 'hidden-setting', pod, flag: 'data-dir' });
}

/**
 * If the peers' markers are not where their pods show the data, returns that place on this member's volume. It leaves
 * out a separate WAL directory, which belongs to the member's real data.
 */
function findDivergedLayout(member: Evidence, all: readonly Evidence[], id: string | undefined): Layout | undefined {
  for (const peer of all) {
    const marked = findMarkedLayout(peer, id);
    if (marked === undefined || peer.location.kind === 'unknown' || marked.snap === peer.location.layout.snap) continue;
    const dataDir = posix.join(marked.snap, '../..').replaceAll(peer.pod, member.pod);
    const layout = buildLayout(dataDir, null, marked.isMountPoint);
    if (!listCandidates(member).some(({ snap }) => snap === layout.snap)) return layout;
  }
  return undefined;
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

/**
 * Returns the only candidate if all of the member's files are in it. Files confirm none of several candidates, because
 * they may be stale, and the next start may choose another.
 */
function findUsedLayout(member: Evidence): Layout | undefined {
  if (member.location.kind === 'unknown') return undefined;
  const { layout } = member.location;
  const isWalConfirmed = findWalOption(layout) === null || listLiveDirectories(member).includes(layout.wal);
  return isWalConfirmed && hasFilesIn(member, layout) && !hasFilesOutside(member, layout) ? layout : undefined;
}

/**
 * True if the data directory has a database or a WAL, since a damaged member may have only one of them. A separate WAL
 * does not count, because it does not show the data directory.
 */
function hasFilesIn(member: Evidence, { snap }: Layout): boolean {
  return listLiveDirectories(member).some((path) => posix.dirname(path) === posix.dirname(snap));
}

function hasFilesOutside(member: Evidence, { snap, wal }: Layout): boolean {
  return listLiveDirectories(member).some((path) => path !== snap && path !== wal && !BACKUP.test(`${path}/`));
}

/**
 * Returns the only candidate that the peers' markers or files confirm. A member that has lost its data can't confirm a
 * directory, but it runs the same script as its peers.
 */
function inferFromPeers(
  member: Evidence,
  all: readonly Evidence[],
  id: string | undefined,
  task: Task['kind'],
): Layout | undefined {
  const isGuess = member.location.kind === 'guess';
  const confirmed = all.flatMap((peer) => findMarkedLayout(peer, id) ?? (isGuess ? findUsedLayout(peer) : null) ?? []);
  const [layout, second] = listCandidates(member).filter((candidate) =>
    confirmed.some((other) => withoutOrdinals(other) === withoutOrdinals(candidate)),
  );
  if (layout === undefined || second !== undefined) return undefined;
  // Reject the layout if there are files elsewhere, which may be the real data. A listing moves nothing, so it is exempt.
  return task === 'list' || !hasFilesOutside(member, layout) ? layout : undefined;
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
  // Refuse a separate WAL directory that the layout misses, because etcd would start on its old WAL. Such a directory
  // has no marker before the swap.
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
