import { posix } from 'node:path';
import { UNKNOWN_VALUE } from '../../pods/etcd-options.ts';
import type { ContainerSnapshot, PodSnapshot } from '../../pods/pod.ts';
import { mountAbove, type Mount } from '../../pods/volumes.ts';
import type { DataPlace } from '../../decision/situation.ts';

/** The data location of a pod of which only the name is known. */
export const NOT_SHOWN: DataPlace = { kind: 'unknown', why: 'its pod does not show it' };

const ON_NO_VOLUME: DataPlace = {
  kind: 'goes',
  where: 'in its container, on no volume',
  inContainer: true,
};

/** Returns what happens to a member's data when its pod is deleted. `memberPort` identifies the etcd container. */
export function dataPlaceOf(pod: PodSnapshot, memberPort: number | null): DataPlace {
  const places = etcdContainers(pod, memberPort).map((one) => placeIn(one, pod.containers));
  return worst(places);
}

/**
 * Returns the containers that may run etcd: those that declare the port, else those with a data directory or config
 * file option, else all. A sidecar may declare the port instead of etcd, so a container with listen URLs is preferred
 * to one without any etcd options.
 */
export function etcdContainers(
  { containers }: PodSnapshot,
  memberPort: number | null,
): readonly ContainerSnapshot[] {
  const declaring = containers.filter(
    ({ ports }) => memberPort !== null && ports.includes(memberPort),
  );
  const listening = containers.filter(({ etcd }) => etcd.listenClientUrls !== null);
  const isDeclaredBySidecar = listening.length > 0 && !declaring.some(hasEtcdOptions);
  if (declaring.length > 0) return isDeclaredBySidecar ? listening : declaring;
  const told = containers.filter(({ etcd }) => etcd.dataDir !== null || etcd.configFile !== null);
  return told.length > 0 ? told : containers;
}

function hasEtcdOptions({ etcd }: ContainerSnapshot): boolean {
  return etcd.listenClientUrls !== null || etcd.dataDir !== null || etcd.configFile !== null;
}

/** Returns the mounts that may hold etcd's data or WAL. If the pod does not show where these are, any mount may. */
export function listDataMounts(pod: PodSnapshot, memberPort: number): readonly Mount[] {
  return etcdContainers(pod, memberPort).flatMap((container) => {
    const { mounts } = container;
    const dataMounts = findDataMounts(container, pod.containers);
    if (dataMounts !== null) return dataMounts;
    // With neither options nor a persistent volume, this container may be a sidecar of the real etcd.
    const mayBeSidecar = !hasEtcdOptions(container) && !mounts.some(isPersistent);
    return mayBeSidecar ? pod.containers.flatMap((other) => other.mounts) : mounts;
  });
}

/** Returns null if the place is unknown or on no volume: `envFrom` or a start script may name another directory. */
function findDataMounts(
  container: ContainerSnapshot,
  containers: readonly ContainerSnapshot[],
): readonly Mount[] | null {
  const { etcd, mounts } = container;
  if (etcd.configFile !== null) return null;
  const paths = getDataPaths(container);
  const candidates = paths?.flatMap((path) => listMountsAt(path, mounts)) ?? [
    sharedWithBackup(mounts, containers),
  ];
  if (!candidates.every((mount) => mount !== undefined)) return null;
  const isGuessed = paths !== null && etcd.dataDir === null;
  return isGuessed && !candidates.every(isPersistent) ? null : candidates;
}

function isPersistent({ volume }: Mount): boolean {
  return volume.outlivesPod !== false;
}

/** Returns the directories of etcd's snapshots and of its WAL; null if only the image knows them. */
function getDataPaths({ etcd }: ContainerSnapshot): readonly string[] | null {
  const directory = absolute(etcd.dataDir, etcd.workingDir);
  if (directory === null) return null;
  const walDir = etcd.walDir === null ? null : absolute(etcd.walDir, etcd.workingDir);
  return [`${directory}/member/snap`, walDir ?? `${directory}/member/wal`];
}

function placeIn(container: ContainerSnapshot, all: readonly ContainerSnapshot[]): DataPlace {
  const { etcd, mounts } = container;
  // With a config file, etcd ignores its flags and environment variables.
  if (etcd.configFile !== null)
    return unknown(`its config file ${shown(etcd.configFile)} is not read`);
  const paths = getDataPaths(container);
  if (paths === null) return withoutDirectory(container, all);
  return worst(paths.map((path) => placeAt(path, mounts)));
}

/** Makes a path absolute. Returns null if it is missing or relative, and only the image knows the working directory. */
function absolute(path: string | null, workingDir: string | null): string | null {
  if (path !== null && (path.startsWith('/') || path.startsWith(UNKNOWN_VALUE)))
    return posix.normalize(path);
  return workingDir === null ? null : posix.join(workingDir, path ?? 'default.etcd');
}

function withoutDirectory(
  { mounts }: ContainerSnapshot,
  all: readonly ContainerSnapshot[],
): DataPlace {
  const mount = sharedWithBackup(mounts, all);
  if (mount !== undefined) return placeOn(mount);
  // The data may be on any of the mounts, or on none.
  if (mounts.some(({ volume }) => volume.outlivesPod !== false)) {
    return unknown('it names no data directory, and its image may have any');
  }
  return ON_NO_VOLUME;
}

/**
 * Finds the mount that etcd shares with a backup sidecar, whose options name the data directory even if etcd's don't.
 */
function sharedWithBackup(
  mounts: readonly Mount[],
  all: readonly ContainerSnapshot[],
): Mount | undefined {
  const theirs = new Set(
    all.flatMap((one) => {
      const { dataDir, workingDir } = one.etcd;
      const directory = dataDir === null ? null : absolute(dataDir, workingDir);
      return directory === null ? [] : (mountAbove(directory, one.mounts)?.volume.name ?? []);
    }),
  );
  return mounts.find(({ volume }) => theirs.has(volume.name));
}

function placeAt(path: string, mounts: readonly Mount[]): DataPlace {
  const [place = ON_NO_VOLUME, ...others] = listMountsAt(path, mounts).map(placeOn);
  return others.every(({ kind }) => kind === place.kind)
    ? place
    : unknown('its data directory depends on what its pod does not show');
}

/** Returns the mounts that a path may be on, several if part of it is unknown. `undefined` stands for no volume. */
function listMountsAt(path: string, mounts: readonly Mount[]): readonly (Mount | undefined)[] {
  const known = path.split(UNKNOWN_VALUE, 1).join('');
  if (known === path) return [mountAbove(path, mounts)];
  const folder = known.slice(0, known.lastIndexOf('/') + 1);
  const below = mounts.filter((mount) => `${mount.path}/`.startsWith(folder));
  return [mountAbove(posix.resolve('/', folder), mounts), ...below];
}

function placeOn(mount: Mount | undefined): DataPlace {
  if (mount === undefined) return ON_NO_VOLUME;
  const { outlivesPod, type } = mount.volume;
  if (outlivesPod === null) return unknown(`it is on ${type}`);
  return outlivesPod ? { kind: 'stays' } : { kind: 'goes', where: `on ${type}` };
}

/** Returns the worst of the locations: data that is lost, then unknown, then kept. */
function worst(places: readonly DataPlace[]): DataPlace {
  return (
    places.find((place) => place === ON_NO_VOLUME) ??
    places.find(({ kind }) => kind === 'goes') ??
    places.find(({ kind }) => kind === 'unknown') ??
    places[0] ??
    NOT_SHOWN
  );
}

function unknown(why: string): DataPlace {
  return { kind: 'unknown', why };
}

function shown(path: string): string {
  return path.replaceAll(UNKNOWN_VALUE, '…');
}
