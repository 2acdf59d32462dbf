import { posix } from 'node:path';
import { UNKNOWN_VALUE } from '../../pods/etcd-config/environment.ts';
import type { ContainerSnapshot, PodSnapshot } from '../../pods/pod.ts';
import { findContainingMount, type Mount } from '../../pods/volumes.ts';
import type { DataRetention } from '../../decision/situation.ts';

/** Used when it is unknown whether a member's data outlives its pod, because only the pod's name is known. */
export const UNKNOWN_DATA_RETENTION: DataRetention = {
  kind: 'unknown',
  why: 'its pod does not show it',
};

const ON_NO_VOLUME: DataRetention = {
  kind: 'lost',
  where: 'in its container, on no volume',
  inContainer: true,
};

const ON_NO_LASTING_VOLUME: DataRetention = {
  kind: 'lost',
  where: 'on no volume that outlives the pod',
  mayBeInContainer: true,
};

const ON_HOST_PATH: DataRetention = { kind: 'retained', onHostPath: true };

/** Returns what happens to a member's data when its pod is deleted. `memberPort` identifies the etcd container. */
export function getDataRetention(pod: PodSnapshot, memberPort: number | null): DataRetention {
  const retentions = getEtcdContainers(pod, memberPort).map((container) =>
    getContainerDataRetention(container, pod.containers),
  );
  return getWorstRetention(retentions);
}

/**
 * True if the pod shows that the member's data goes with it. A review assumes so on less evidence: there a wrong guess
 * only refuses more.
 */
export function isDataCertainlyEphemeral(pod: PodSnapshot, memberPort: number): boolean {
  if (!listDataMounts(pod, memberPort).some(mayKeepData)) return true;
  const isLocationKnown = getEtcdContainers(pod, memberPort).every(
    ({ etcd, mayHideOptions }) => etcd.dataDir !== null || !mayHideOptions,
  );
  return isLocationKnown && getDataRetention(pod, memberPort).kind === 'lost';
}

/**
 * Like `getDataRetention`, but data that only seems to be lost, by etcd's default directory, is in an unknown place. And
 * data in an unknown directory is lost if no mount could keep it.
 */
export function getVerifiedDataRetention(pod: PodSnapshot, memberPort: number): DataRetention {
  const retention = getDataRetention(pod, memberPort);
  if (retention.kind === 'retained') return retention;
  if (isDataCertainlyEphemeral(pod, memberPort)) return retention.kind === 'lost' ? retention : ON_NO_LASTING_VOLUME;
  if (retention.kind === 'unknown') return retention;
  const why = 'its location is unknown, as envFrom or a script may set it';
  return { kind: 'unknown', why, ...(retention.inContainer && { inContainer: true }) };
}

/**
 * True if the data and the WAL can only be on an emptyDir or in the container, which both start empty. Other volumes that
 * are deleted with the pod may start with data, such as that of a volume snapshot.
 */
export function usesOnlyEmptyDirs(pod: PodSnapshot, memberPort: number): boolean {
  const named = getEtcdContainers(pod, memberPort).flatMap((one) => findDataMounts(one, pod.containers) ?? []);
  const possible = listDataMounts(pod, memberPort).filter(({ readOnly }) => !readOnly);
  return [...named, ...possible].every(({ volume }) => 'emptyDir' in volume.definition);
}

/** True if the data may be on a volume that outlives the pod, but the pod does not show its directory. */
export function hasUnknownDirectory(pod: PodSnapshot, memberPort: number): boolean {
  return getEtcdContainers(pod, memberPort).some((container) => {
    const isUnknown = getVerifiedDataRetention({ ...pod, containers: [container] }, memberPort).kind === 'unknown';
    return isUnknown && container.mounts.some(({ volume }) => volume.outlivesPod === true);
  });
}

/** For a pod whose data is deleted with it, returns the flag that misses a PVC of etcd's container, if it has one. */
export function findFlagMissingClaim(pod: PodSnapshot, memberPort: number): '--data-dir' | '--wal-dir' | null {
  const container = getEtcdContainers(pod, memberPort).find(({ mounts }) =>
    mounts.some(({ readOnly, volume }) => !readOnly && volume.definition.persistentVolumeClaim !== undefined),
  );
  if (container === undefined || getContainerDataRetention(container, pod.containers).kind !== 'lost') return null;
  const withoutWalDir = { ...container, etcd: { ...container.etcd, walDir: null } };
  return getContainerDataRetention(withoutWalDir, pod.containers).kind === 'lost' ? '--data-dir' : '--wal-dir';
}

/** True if each container that may run etcd is down, and can write to a PVC and to no volume that goes with the pod. */
export function keepsMounts(pod: PodSnapshot, memberPort: number, isDown: (container: string) => boolean): boolean {
  return listEtcdAndLookAlikes(pod, memberPort).every((container) => {
    if (getContainerDataRetention(container, pod.containers).kind === 'retained') return true;
    const volumes = container.mounts.filter(({ readOnly }) => !readOnly).map(({ volume }) => volume);
    const hasClaim = volumes.some(({ definition }) => definition.persistentVolumeClaim !== undefined);
    return isDown(container.name) && hasClaim && volumes.every(({ outlivesPod }) => outlivesPod === true);
  });
}

/**
 * Returns the names of the PVCs that etcd can write to. Returns null if a container that may run etcd has no such PVC,
 * has any other writable mount, or names a directory that is deleted with the pod.
 */
export function findWritableClaims(pod: PodSnapshot, memberPort: number): readonly string[] | null {
  const names = new Set<string>();
  for (const container of listEtcdAndLookAlikes(pod, memberPort)) {
    const writable = container.mounts.filter(({ readOnly }) => !readOnly);
    const claims = writable.flatMap(({ volume }) => volume.definition.persistentVolumeClaim?.claimName ?? []);
    if (claims.length === 0 || claims.length < writable.length || namesEphemeralDirectory(container)) return null;
    for (const claim of claims) names.add(claim);
  }
  return names.size === 0 ? null : [...names];
}

/** One of the two directories may be known although the other is not. */
function namesEphemeralDirectory({ etcd, mounts }: ContainerSnapshot): boolean {
  if (etcd.configFile !== null) return false;
  const snapDir = etcd.dataDir && `${etcd.dataDir}/member/snap`;
  return [snapDir, etcd.walDir].some((directory) => {
    const path = directory === null ? null : toAbsolutePath(directory, etcd.workingDir);
    return path !== null && getPathDataRetention(path, mounts).kind === 'lost';
  });
}

/** Returns the containers that may run etcd. The one that declares the port may be only a proxy. */
export function listEtcdAndLookAlikes(pod: PodSnapshot, memberPort: number): readonly ContainerSnapshot[] {
  return [...getEtcdContainers(pod, memberPort), ...pod.containers.filter(({ looksLikeEtcd }) => looksLikeEtcd)];
}

/**
 * Returns the containers that may run etcd: those that declare the member port, unless they have no etcd options and
 * others have `--listen-client-urls`. Without the port: those with that flag or a config file. Without that flag, also
 * those with a data directory, and a look-alike that shares its volume and may hide its WAL. Otherwise all.
 */
export function getEtcdContainers(
  { containers }: PodSnapshot,
  memberPort: number | null,
): readonly ContainerSnapshot[] {
  const declaringPort = containers.filter(({ ports }) => memberPort !== null && ports.includes(memberPort));
  const listening = containers.filter(({ etcd }) => etcd.listenClientUrls !== null);
  const isDeclaredBySidecar = listening.length > 0 && !declaringPort.some(hasEtcdOptions);
  if (declaringPort.length > 0) return isDeclaredBySidecar ? listening : declaringPort;
  const option = listening.length > 0 ? 'listenClientUrls' : 'dataDir';
  const withOptions = containers.filter(({ etcd }) => etcd[option] !== null || etcd.configFile !== null);
  const hidden = listening.length > 0 ? [] : containers.filter((one) => one.looksLikeEtcd && mayHideWal(one));
  const backedUp = hidden.filter(({ mounts }) => findMountSharedWithBackup(mounts, containers));
  return withOptions.length > 0 ? [...withOptions, ...backedUp] : containers;
}

/** True if hidden options may put the WAL on a volume that goes with the pod. A backup sidecar would not show that. */
function mayHideWal({ mounts, mayHideOptions, etcd }: ContainerSnapshot): boolean {
  const hasEphemeralMount = mounts.some((mount) => !mount.readOnly && !mayBePersistent(mount));
  return hasEphemeralMount && mayHideOptions && etcd.dataDir === null && etcd.configFile === null;
}

function hasEtcdOptions({ etcd }: ContainerSnapshot): boolean {
  return etcd.listenClientUrls !== null || etcd.dataDir !== null || etcd.configFile !== null;
}

/** Returns the mounts that may hold etcd's data or WAL. If their location is unknown, any mount may hold them. */
export function listDataMounts(pod: PodSnapshot, memberPort: number): readonly Mount[] {
  return getEtcdContainers(pod, memberPort).flatMap((container) => {
    const { mounts } = container;
    const dataMounts = findDataMounts(container, pod.containers);
    if (dataMounts !== null) return dataMounts;
    // With neither etcd options nor a persistent volume, this container may be only a sidecar of the etcd container.
    const mayBeSidecar = !hasEtcdOptions(container) && !mounts.some(mayBePersistent);
    return mayBeSidecar ? pod.containers.flatMap((other) => other.mounts) : mounts;
  });
}

/**
 * Returns the mounts that hold the container's data, or null if the location is unknown. Also returns null if the data
 * seems to be on no volume, because `envFrom` or a start script may name another directory.
 */
function findDataMounts(
  container: ContainerSnapshot,
  containers: readonly ContainerSnapshot[],
): readonly Mount[] | null {
  const { etcd, mounts } = container;
  if (etcd.configFile !== null) return null;
  const paths = getDataPaths(container);
  const candidates = paths?.flatMap((path) => listMountsAt(path, mounts)) ?? [
    etcd.walDir === null ? findMountSharedWithBackup(mounts, containers) : undefined,
  ];
  if (!candidates.every((mount) => mount !== undefined)) return null;
  const assumesDefaultDataDir = paths !== null && etcd.dataDir === null;
  return assumesDefaultDataDir && !candidates.every(mayBePersistent) ? null : candidates;
}

/** True if the volume outlives its pod, or if that is unknown (`outlivesPod` is null). */
function mayBePersistent({ volume }: Mount): boolean {
  return volume.outlivesPod !== false;
}

/** True if the mount may keep etcd's data. A PVC that is mounted read-only by mistake may have it from earlier. */
function mayKeepData(mount: Mount): boolean {
  return mayBePersistent(mount) && (!mount.readOnly || mount.volume.definition.persistentVolumeClaim !== undefined);
}

/** Returns the directories of etcd's snapshots and of its WAL, or null if they depend on unknown image defaults. */
function getDataPaths({ etcd, mounts }: ContainerSnapshot): readonly string[] | null {
  const directory = toAbsolutePath(etcd.dataDir ?? getDefaultDataDir(etcd.name ?? 'default', mounts), etcd.workingDir);
  if (directory === null) return null;
  const walDir = etcd.walDir === null ? null : toAbsolutePath(etcd.walDir, etcd.workingDir);
  return [`${directory}/member/snap`, walDir ?? `${directory}/member/wal`];
}

function getContainerDataRetention(
  container: ContainerSnapshot,
  containers: readonly ContainerSnapshot[],
): DataRetention {
  const { etcd, mounts } = container;
  // With a config file, etcd ignores its flags and environment variables.
  if (etcd.configFile !== null)
    return buildUnknownRetention(`its config file ${formatPath(etcd.configFile)} is not read`);
  const paths = getDataPaths(container);
  if (paths !== null) return getWorstRetention(paths.map((path) => getPathDataRetention(path, mounts)));
  const walDir = etcd.walDir && (toAbsolutePath(etcd.walDir, null) ?? UNKNOWN_VALUE);
  const guess = guessDataRetention(container, containers);
  return guess.kind === 'retained' && walDir ? getWorstRetention([guess, getPathDataRetention(walDir, mounts)]) : guess;
}

/** Returns etcd's default, `NAME.etcd`. An unknown name leaves the mount open only if a mount has such a name. */
function getDefaultDataDir(name: string, mounts: readonly Mount[]): string {
  const maySelectMount = mounts.some(({ path }) => path.includes('.etcd'));
  return `./${maySelectMount ? name : formatPath(name)}.etcd`;
}

/** Makes a path absolute. Returns null if the working directory is needed and unknown. */
function toAbsolutePath(path: string, workingDir: string | null): string | null {
  if (path.startsWith('/') || path.startsWith(UNKNOWN_VALUE)) return posix.normalize(path);
  return workingDir === null ? null : posix.join(workingDir, path);
}

function guessDataRetention(container: ContainerSnapshot, containers: readonly ContainerSnapshot[]): DataRetention {
  const mount = findMountSharedWithBackup(container.mounts, containers);
  if (mount !== undefined && !(mayBePersistent(mount) && mayHideWal(container))) return getMountDataRetention(mount);
  // The data may be on any of the mounts, or on none.
  if (container.mounts.some(mayBePersistent)) {
    return buildUnknownRetention("it names no data directory, and its image's default is not known");
  }
  return ON_NO_VOLUME;
}

/**
 * Finds the mount that etcd shares with a backup sidecar. The sidecar's options may name the data directory even if
 * etcd's options don't.
 */
function findMountSharedWithBackup(
  mounts: readonly Mount[],
  containers: readonly ContainerSnapshot[],
): Mount | undefined {
  const dataVolumeNames = new Set(
    containers.flatMap((container) => {
      const { dataDir, workingDir } = container.etcd;
      const directory = dataDir === null ? null : toAbsolutePath(dataDir, workingDir);
      return directory === null ? [] : (findContainingMount(directory, container.mounts)?.volume.name ?? []);
    }),
  );
  return mounts.find(({ volume }) => dataVolumeNames.has(volume.name));
}

function getPathDataRetention(path: string, mounts: readonly Mount[]): DataRetention {
  const retentions = listMountsAt(path, mounts).map(getMountDataRetention);
  const [retention = ON_NO_VOLUME] = retentions;
  if (retentions.every(({ kind }) => kind === 'retained')) return getWorstRetention(retentions);
  return retentions.every(({ kind }) => kind === retention.kind)
    ? retention
    : buildUnknownRetention('its data directory depends on values that its pod spec does not show');
}

/** Returns the mounts that a path may be on, several if part of it is unknown. `undefined` stands for no volume. */
function listMountsAt(path: string, mounts: readonly Mount[]): readonly (Mount | undefined)[] {
  const knownPrefix = path.split(UNKNOWN_VALUE, 1).join('');
  if (knownPrefix === path) return [findContainingMount(path, mounts)];
  const folder = knownPrefix.slice(0, knownPrefix.lastIndexOf('/') + 1);
  const mountsBelow = mounts.filter((mount) => `${mount.path}/`.startsWith(folder));
  return [findContainingMount(posix.resolve('/', folder), mounts), ...mountsBelow];
}

function getMountDataRetention(mount: Mount | undefined): DataRetention {
  if (mount === undefined) return ON_NO_VOLUME;
  const { outlivesPod, description, definition } = mount.volume;
  if (definition.hostPath !== undefined) return ON_HOST_PATH;
  if (outlivesPod === null) return buildUnknownRetention(`it is on ${description}`);
  return outlivesPod ? { kind: 'retained' } : { kind: 'lost', where: `on ${description}` };
}

/** Returns the worst retention. From worst to best, they are `lost`, `unknown`, on a hostPath and `retained`. */
function getWorstRetention(retentions: readonly DataRetention[]): DataRetention {
  return (
    retentions.find((retention) => retention === ON_NO_VOLUME) ??
    retentions.find(({ kind }) => kind === 'lost') ??
    retentions.find(({ kind }) => kind === 'unknown') ??
    retentions.find((retention) => retention === ON_HOST_PATH) ??
    retentions[0] ??
    UNKNOWN_DATA_RETENTION
  );
}

function buildUnknownRetention(why: string): DataRetention {
  return { kind: 'unknown', why };
}

function formatPath(path: string): string {
  return path.replaceAll(UNKNOWN_VALUE, '…');
}
