import { formatNames } from '../decision/messages/format.ts';
import { API_TIMEOUT_MS } from '../kubernetes/api/api.ts';
import type { ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import {
  findWritableClaims,
  getEtcdContainers,
  hasUnknownDirectory,
  isDataCertainlyEphemeral,
  keepsMounts,
  listEtcdAndLookAlikes,
} from '../kubernetes/members/data-retention.ts';
import { getMemberPort } from '../kubernetes/members/live-pod.ts';
import { readRecoveryData, type RecoveryData } from '../kubernetes/members/recovery-data.ts';
import type { PodSnapshot } from '../pods/pod.ts';
import type { Mount } from '../pods/volumes.ts';
import { compareNames } from '../text/compare-names.ts';
import { toSingleLine } from '../text/sanitize.ts';
import { describeEphemeralData, keepsNeededData } from './placement.ts';

/** Returns notes on data directories that would block the recovery from a crash or a lost node. */
export async function readDirectoryNotes(snapshot: ClusterSnapshot | null): Promise<readonly string[]> {
  // Stand-in pods hold no etcd data.
  if (snapshot === null || snapshot.guard.spec.members.runOn === 'Nodes') return [];
  const reads = { api: snapshot.api, remainingMs: () => API_TIMEOUT_MS };
  // A condition already names the pods that show by themselves that their data is deleted with them.
  const pods = snapshot.livePods
    .filter((pod) => !isDataCertainlyEphemeral(pod, getMemberPort(snapshot.guard.spec, pod)))
    .toSorted((a, b) => compareNames(a.name, b.name));
  const all = await Promise.all(pods.map((pod) => readRecoveryData(pod, snapshot, reads)));
  // No change of the directory would cure a failed read.
  const complete = all.filter(({ isIncomplete }) => !isIncomplete);
  const notes = [describeMissedVolume(complete, snapshot), describeUnknownDirectory(complete)];
  return notes.filter((note) => note !== null);
}

/** Describes the pods whose ConfigMaps put the data on a volume that is deleted with the pod, or on none. */
function describeMissedVolume(all: readonly RecoveryData[], { guard, livePods }: ClusterSnapshot): string | null {
  const pods = all.filter(({ pod, port }) => isDataCertainlyEphemeral(pod, port));
  const sentence = describeEphemeralData({ pods, isDataKept: keepsNeededData(guard.spec) }, livePods.length);
  return sentence === null ? null : `According to a ConfigMap, ${sentence}.`;
}

/** The note suggests no directory and has no command, because a wrong guess would start the members empty. */
function describeUnknownDirectory(all: readonly RecoveryData[]): string | null {
  const blocked = all.filter(isBlockedByDirectory);
  if (blocked.length === 0) return null;
  const mountAdvice = adviseOnMounts(blocked);
  return [
    `etcd-guard can't tell the data directory of ${formatNames(blocked.map(({ pod }) => pod.name))}.`,
    'If a crash or a lost node costs the quorum, it may deny the deletions that bring etcd back, when enforcing.',
    `${mountAdvice === null ? 'To prevent that,' : `${mountAdvice} Otherwise`} write the directory that etcd already uses as a literal in the pod, in place of today's setting. Do the same for a separate WAL directory.`,
    ...(blocked.some(hasConfigFile) ? [CONFIG_FILE_ADVICE] : []),
    'With any other directory, the members start empty.',
  ].join(' ');
}

const CONFIG_FILE_ADVICE =
  'etcd ignores flags and variables while it has a config file, so replace the whole file, or mount it from a ConfigMap that etcd-guard may read.';

function isBlockedByDirectory({ pod, port, data, writesOnlyToClaims }: RecoveryData): boolean {
  // A literal directory would not cure a PVC that is being deleted.
  if (data.kind === 'retained' || data.viaClaimDeletion === true) return false;
  const doMountsDecide = writesOnlyToClaims && keepsMountsInCrash(pod, port);
  return !doMountsDecide && hasUnknownDirectory(pod, port);
}

function keepsMountsInCrash(pod: PodSnapshot, port: number): boolean {
  const crashing = new Set(getEtcdContainers(pod, port).map(({ name }) => name));
  return keepsMounts(pod, port, (name) => crashing.has(name));
}

/** Names the writable mounts that are not PVCs. Returns null unless making them read-only would unblock every pod. */
function adviseOnMounts(blocked: readonly RecoveryData[]): string | null {
  if (!blocked.every(isBlockedOnlyByMounts)) return null;
  const containers = blocked.flatMap(({ pod, port }) => listEtcdAndLookAlikes(pod, port));
  const mounts = new Set(
    containers.flatMap(({ name, mounts: all }) =>
      all.filter(isWritableNonClaim).map(({ path }) => toSingleLine(`${path || '/'} in container ${name}`)),
    ),
  );
  if (mounts.size === 0) return null;
  const names = [...mounts].join(' and ');
  return mounts.size === 1
    ? `The mount ${names} is writable, and is not a PVC. If that container only reads from it, readOnly: true on the mount is enough.`
    : `The mounts ${names} are writable, and are not PVCs. If all of them are only read from, readOnly: true on each mount is enough.`;
}

function isBlockedOnlyByMounts({ pod, port }: RecoveryData): boolean {
  const containers = pod.containers.map((container) => ({
    ...container,
    mounts: container.mounts.map((mount) => (isWritableNonClaim(mount) ? { ...mount, readOnly: true } : mount)),
  }));
  const changed = { ...pod, containers };
  return findWritableClaims(changed, port) !== null && keepsMountsInCrash(changed, port);
}

function isWritableNonClaim({ readOnly, volume }: Mount): boolean {
  return !readOnly && volume.definition.persistentVolumeClaim === undefined;
}

function hasConfigFile({ pod, port }: RecoveryData): boolean {
  return getEtcdContainers(pod, port).some(({ etcd }) => etcd.configFile !== null);
}
