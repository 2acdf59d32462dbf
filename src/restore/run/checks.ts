/* The preflight checks of a restore, which run before etcd is stopped. */
import { checkQuota, checkSourceFits, estimateUsedBytes, findReplayShortage } from '../plan/capacity.ts';
import { listOutsideUrls, type Peer } from '../plan/membership.ts';
import { refuse } from '../plan/refusals.ts';
import type { Contents } from '../plan/source.ts';
import { getScratchPod } from './choose-sandbox.ts';
import type { Volume } from './ports.ts';
import type { Session } from './session.ts';

export async function checkFreeSpace(session: Session, sourceBytes: number): Promise<void> {
  const volumes = await session.withFolders(async (volume, folders) => ({
    pod: volume.pod,
    freeSpace: await volume.measureFreeSpace(folders),
  }));
  checkSourceFits(volumes, sourceBytes);
}

/** Returns a warning if the source may exceed etcd's quota. */
export function checkSourceSize({ volumes }: Session, { bytes }: Contents, fileBytes: number): string | null {
  const quotas = volumes.map(({ pod, settings: { quota } }) => ({ pod, quota }));
  return checkQuota(quotas, bytes ?? estimateUsedBytes(fileBytes));
}

/** Returns the shortage of space that forces a replay into another pod, or null if the member's volume has enough. */
export async function findDetour(volume: Volume) {
  const folders = await volume.list();
  const freeSpace = await volume.measureFreeSpace(folders);
  // Files that can't be read are not replayed at all.
  const copyBytes = await volume.measureCopy(folders).catch(() => 0);
  const neededBytes = findReplayShortage(freeSpace, copyBytes);
  return neededBytes === null ? null : { pod: volume.pod, freeBytes: freeSpace.work, neededBytes, copyBytes };
}

/** For a member that is read after the stop: refuses unless its volume or the temporary pod can run the replay. */
export async function checkReplayFits(session: Session, volume: Volume): Promise<void> {
  const detour = await findDetour(volume);
  if (detour !== null && (await getScratchPod(session)) === null) refuse({ kind: 'no-room', volumes: [detour] });
}

/**
 * Refuses if a member outside the StatefulSet responds. A member that doesn't respond, such as one left over from a
 * scale-down, is ignored. Returns the number of members, if the running source member has listed them.
 */
export async function checkMembership(
  session: Session,
  source: Contents,
  read: readonly Contents[],
): Promise<number | undefined> {
  const { volumes } = session;
  // Ignore members that have bootstrapped their own cluster. They say nothing about the source's cluster.
  const related = read.filter(({ clusterId }) => !source.clusterId || !clusterId || clusterId === source.clusterId);
  const members = volumes.map(({ pod, settings: { peerUrls } }) => ({
    pod,
    peerUrls,
    memberId: related.find(({ name }) => name === pod)?.memberId,
  }));
  const clusterIds = related.flatMap(({ clusterId }) => clusterId ?? []);
  const lists = await listPeers(session, related);
  const known = lists.flat();
  const peers = known.length > 0 ? known : volumes.flatMap(({ settings }) => settings.initialPeers);
  const probes = listOutsideUrls(peers, members).map(async (url) => {
    const responses = await Promise.all(volumes.map((volume) => volume.probePeer(url)));
    const isMember = responses.some(
      (response) =>
        response && (!response.clusterId || clusterIds.length === 0 || clusterIds.includes(response.clusterId)),
    );
    return isMember ? [url] : [];
  });
  const urls = (await Promise.all(probes)).flat();
  if (urls.length > 0) refuse({ kind: 'outside-members', urls });
  return source.peers === undefined ? lists[related.indexOf(source)]?.length || undefined : undefined;
}

async function listPeers(session: Session, read: readonly Contents[]): Promise<(readonly Peer[])[]> {
  const running = await session.listRunning();
  return Promise.all(
    read.map(async ({ name, peers }) => peers ?? (running.includes(name) ? session.getVolume(name).listPeers() : [])),
  );
}
