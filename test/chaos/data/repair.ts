import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../harness/processes/until.ts';
import { Requests, isFulfilled } from './actor.ts';
import type { ListedMember } from './etcd-client.ts';
import { PODS } from './pod-names.ts';
import { STATEFULSET_PATH } from './objects.ts';
import type { DataChaosCluster } from './data-chaos-cluster.ts';

/** Longer than the two minutes for which an unused reservation may block other members. */
export const REPAIR_MS = 180_000;
const NO_QUORUM_MS = 20_000;
const STEP_MS = 700;

/**
 * Brings etcd back to three members as an administrator would, through the guard. Returns null once the
 * deletion of some pod would be allowed again, or else what still stood in the way when time ran out.
 */
export async function repair(chaosCluster: DataChaosCluster, { mayRestore = true } = {}): Promise<string | null> {
  const deadline = Date.now() + REPAIR_MS;
  let quorumSeenAt = Date.now();
  let problem: string | null = null;
  do {
    await ensurePods(chaosCluster);
    const cluster = await readCluster(chaosCluster);
    if (cluster !== null) {
      quorumSeenAt = Date.now();
      problem = await takeStep(chaosCluster, cluster);
      if (problem === null) return null;
    } else if (mayRestore && Date.now() > quorumSeenAt + NO_QUORUM_MS) {
      await restore(chaosCluster);
      quorumSeenAt = Date.now();
    }
    await sleep(STEP_MS);
  } while (Date.now() < deadline);
  return problem ?? 'etcd has no quorum';
}

/** Kills all members and keeps them down. */
export async function stopMembers({ members, writer }: DataChaosCluster): Promise<void> {
  await writer.stop();
  for (const member of members) member.hold = 'crash';
  await Promise.all(members.map((member) => member.stop(0)));
}

/** Makes a new cluster of the volume with the most writes, by `--force-new-cluster`. The others join it empty. */
export async function restore(chaosCluster: DataChaosCluster): Promise<void> {
  const { members, volumes, writer, etcd, history } = chaosCluster;
  await stopMembers(chaosCluster);
  volumes.takeCensus();
  const isTerminating = (pod: string): number => Number(volumes.find(pod)?.state !== 'bound');
  const [source = ''] = PODS.toSorted(
    (a, b) => volumes.countMissing(a) - volumes.countMissing(b) || isTerminating(a) - isTerminating(b),
  );
  history.addNote(`restore from ${source}`);
  for (const member of members) {
    if (member.name === source) {
      member.startMode = volumes.hasData(source) ? 'restore' : 'alone';
      member.hold = null;
    } else {
      volumes.wipe(member.name);
      member.startMode = 'join';
    }
  }
  volumes.takeCensus();
  const refill = async (): Promise<boolean> => {
    await ensurePods(chaosCluster);
    await etcd.enableAuth(source);
    await disarm(chaosCluster, source);
    // --force-new-cluster drops the entries that this member did not yet know to be committed.
    history.addNote(`${await writer.replay(source)} writes replayed`);
    return true;
  };
  await until(`${source} is restored`, refill, { timeoutMs: REPAIR_MS, intervalMs: STEP_MS });
  for (const member of members) member.hold = null;
}

interface Cluster {
  /** A pod whose member is part of a quorum. */
  readonly peer: string;
  readonly listed: readonly ListedMember[];
}

function readCluster({ etcd }: DataChaosCluster): Promise<Cluster | null> {
  const answers = PODS.map(async (peer) => ({ peer, listed: await etcd.listMembers(peer) }));
  return Promise.any(answers).catch(() => null);
}

/** Makes sure that each member has a pod and a PVC. */
async function ensurePods({ admin, findPod, volumes }: DataChaosCluster): Promise<void> {
  const requests = new Requests(admin);
  for (const pod of PODS) {
    if (findPod(pod) !== undefined && volumes.find(pod) === undefined) await requests.deletePod(pod);
  }
  const isMissing = PODS.some((pod) => findPod(pod) === undefined);
  if (!isMissing && (await admin.get(STATEFULSET_PATH)).spec?.['replicas'] === PODS.length) return;
  // The annotation ends the controller's backoff after deletions that were denied.
  const metadata = { annotations: { repaired: new Date().toISOString() } };
  await isFulfilled(admin.patch(STATEFULSET_PATH, { metadata, spec: { replicas: PODS.length } }));
}

/** Does the next thing that the cluster needs and says what it was. Returns null if nothing is left to do. */
async function takeStep(chaosCluster: DataChaosCluster, { peer, listed }: Cluster): Promise<string | null> {
  const { admin, etcd, volumes, members } = chaosCluster;
  const requests = new Requests(admin);
  await isFulfilled(disarm(chaosCluster, peer));
  const unlisted = PODS.filter((pod) => !listed.some((member) => member.pod === pod));
  const stale = unlisted.find((pod) => volumes.hasData(pod) || volumes.find(pod)?.state === 'terminating');
  if (stale !== undefined) {
    if (await requests.deleteClaim(stale)) await requests.deletePod(stale);
    return `the claim and pod of ${stale}, which is no member, are not deleted`;
  }
  const readiness = await Promise.all(members.map((member) => member.isReady()));
  const notReady = PODS.filter((pod, index) => readiness[index] !== true || unlisted.includes(pod));
  const leaving = listed.find(
    ({ pod }) => volumes.find(pod)?.state === 'terminating' && notReady.every((other) => other === pod),
  );
  if (leaving !== undefined) {
    await isFulfilled(etcd.call(peer, 'cluster/member/remove', { ID: leaving.id }));
    return `${leaving.pod} is not removed from the member list`;
  }
  if (notReady.length > 0) return `not ready: ${notReady.join(', ')}`;
  return checkWhole(chaosCluster, peer);
}

async function checkWhole({ admin, writer, findPod }: DataChaosCluster, peer: string): Promise<string | null> {
  const isSettled = PODS.every((name) => {
    const pod = findPod(name);
    return pod !== undefined && pod.metadata.deletionTimestamp === undefined;
  });
  if (!isSettled) return 'a pod is terminating';
  if (!(await isFulfilled(writer.write(peer)))) return 'etcd takes no writes';
  const requests = new Requests(admin);
  for (const pod of PODS) if (await requests.deletePod(pod, { dryRun: ['All'] })) return null;
  return 'etcd is whole, and the deletion of each pod is denied';
}

async function disarm({ etcd }: DataChaosCluster, pod: string): Promise<void> {
  for (const alarm of await etcd.listAlarms(pod)) {
    await etcd.call(pod, 'maintenance/alarm', { ...alarm, action: 'DEACTIVATE' });
  }
}
