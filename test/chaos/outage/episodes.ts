import { setTimeout as sleep } from 'node:timers/promises';
import { NODE_LOSSES } from '../../harness/kubernetes/lost-node.ts';
import { until } from '../../harness/processes/until.ts';
import { isFulfilled } from '../data/actor.ts';
import type { OutageFault } from '../data/history.ts';
import type { Member } from '../data/member.ts';
import { TOLERATION_SECONDS, type DataChaosCluster } from '../data/data-chaos-cluster.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { arrange, findLeader, makeLeader, movePod, WAIT } from './cluster.ts';
import type { End, Scene } from './scene.ts';

const OTHER_PODS = 60;
/** Long enough for an eviction to time out after 10 s, and for kubectl to retry it. */
const DRAIN_MS = 17_000;
/** Longer than the taint controller's five tries can take at 10 s each, unless it is told to wait. */
const GIVING_UP_MS = 55_000;
const WRITE_INTERVAL_MS = 100;

/**
 * Causes faults in a healthy cluster, and ends the temporary ones. The other faults last until etcd has healed. Throws
 * if a fault did not take effect.
 */
type Episode = (scene: Scene, random: SeededRandom) => Promise<void>;

/** Starts a second fault. `other` is a member that is not on the lost or drained node. */
type Trouble = (scene: Scene, random: SeededRandom, other: Member) => Promise<End>;

const starveGuard: Trouble = (scene) => scene.starveGuard();
const hangGuard: Trouble = (scene) => scene.hangGuard();
const slowDownApi: Trouble = (scene, random) => scene.slowDownApi(random.pick([1_000, 2_000, 4_000]));
const killOneReplica: Trouble = (scene) => scene.killReplicas(1);
const killBothReplicas: Trouble = (scene) => scene.killReplicas(2);
const crash: Trouble = (scene, _, other) => scene.crash(other);
const stallDisk: Trouble = (scene, _, other) => scene.stallDisk(other);

export const EPISODES: Readonly<Record<OutageFault, Episode>> = {
  nodeLost: (scene, random) => losePermanently(scene, random, false),
  nodeOfTwoLost: (scene, random) => losePermanently(scene, random, true),
  nodeLostWithGuard: (scene, random) =>
    losePermanently(scene, random, random.chance(0.7), random.pick([killOneReplica, killBothReplicas])),
  nodeLostGuardLate: (scene, random) =>
    losePermanently(scene, random, random.chance(0.5), random.pick([starveGuard, hangGuard])),
  nodeLostApiSlow: (scene, random) => losePermanently(scene, random, random.chance(0.5), slowDownApi),
  nodeLostMemberDown: (scene, random) => losePermanently(scene, random, false, crash),
  nodeLostDiskStalls: (scene, random) => losePermanently(scene, random, false, stallDisk),
  nodeNotReadyFirst: loseAfterNotReady,
  powerCut: cutPower,
  nodeComesBack: loseTemporarily,
  diskStalls: drainBesideStalledDisk,
  stalledNodeDrained: drainStalledNode,
  guardStarved: (scene, random) => drainCrowdedNode(scene, random, starveGuard),
  guardHangs: (scene, random) => drainCrowdedNode(scene, random, hangGuard),
  apiSlow: (scene, random) => drainCrowdedNode(scene, random, slowDownApi),
};

/**
 * The second fault lasts until the node's pods are gone, or until the taint controller would have given up. A stalled
 * disk stays stalled, because Kubernetes without etcd-guard would restore the quorum despite it.
 */
async function losePermanently(scene: Scene, random: SeededRandom, paired: boolean, trouble?: Trouble): Promise<void> {
  const { chaosCluster } = scene;
  const [first, second, third] = await arrange(chaosCluster, random, paired);
  await chooseLeader(scene, random.pick([first, third]));
  const endTrouble = await trouble?.(scene, random, third);
  const pods = (paired ? [first, second] : [first]).map(({ name }) => chaosCluster.findPod(name));
  await scene.loseNode(first, random.chance(0.5), random.pick(NODE_LOSSES));
  const areGone = (): boolean =>
    pods.every((pod) => chaosCluster.findPod(pod?.metadata.name ?? '')?.metadata.uid !== pod?.metadata.uid);
  const timeoutMs = TOLERATION_SECONDS * 1_000 + GIVING_UP_MS;
  const haveLeft = await isFulfilled(until('its pods are gone', areGone, { timeoutMs }));
  if (haveLeft || trouble !== stallDisk) await endTrouble?.();
}

async function loseAfterNotReady(scene: Scene, random: SeededRandom): Promise<void> {
  const [first] = await arrange(scene.chaosCluster, random, true);
  await scene.loseNode(first, random.chance(0.5), 'after NotReady');
}

/** Only the node with one member returns. */
async function cutPower(scene: Scene, random: SeededRandom): Promise<void> {
  const [first, , survivor] = await arrange(scene.chaosCluster, random, true);
  await Promise.all([scene.loseNode(first, true, 'at once'), scene.restartWithoutProbe(survivor)]);
}

/** The node returns before, during or after the deletion of its pods. */
async function loseTemporarily(scene: Scene, random: SeededRandom): Promise<void> {
  const [first, , third] = await arrange(scene.chaosCluster, random, random.chance(0.7));
  await chooseLeader(scene, random.pick([first, third]));
  const comeBack = await scene.loseNode(first, random.chance(0.5), random.pick(NODE_LOSSES));
  await sleep(TOLERATION_SECONDS * 1_000 + random.pickBetween(-2_000, 4_000));
  await comeBack();
}

/** The stalled member has the newest pod, which makes it the likeliest successor of the leader. */
async function drainBesideStalledDisk(scene: Scene, random: SeededRandom): Promise<void> {
  const [stalled, leader, follower] = await arrange(scene.chaosCluster, random, false);
  await movePod(scene.chaosCluster, stalled);
  await chooseLeader(scene, leader);
  const endStall = await scene.stallDisk(stalled);
  scene.drain(random.chance(0.75) ? leader : follower);
  await recordWrites(scene.chaosCluster, leader.name, DRAIN_MS);
  await endStall();
}

/** The stall ends only with the pod. A leader that stalls goes on saying that it leads. */
async function drainStalledNode(scene: Scene, random: SeededRandom): Promise<void> {
  const { chaosCluster } = scene;
  const [stalled, second, third] = await arrange(chaosCluster, random, false);
  await chooseLeader(scene, random.pick([stalled, second]));
  await scene.stallDisk(stalled);
  const leader = await findLeader(chaosCluster, [second.name, third.name]);
  await until('etcd takes writes', () => isFulfilled(chaosCluster.writer.write(leader)), WAIT);
  scene.drain(stalled);
  await recordWrites(chaosCluster, leader, DRAIN_MS / 2);
}

/** The drain must wait: another member is down, or the node has two. */
async function drainCrowdedNode(scene: Scene, random: SeededRandom, trouble: Trouble): Promise<void> {
  const paired = random.chance(0.3);
  const [first, second, third] = await arrange(scene.chaosCluster, random, paired);
  await chooseLeader(scene, random.pick([first, second]));
  await scene.crowd(first, OTHER_PODS);
  const endCrash = paired ? undefined : await scene.crash(third);
  const endTrouble = await trouble(scene, random, third);
  scene.drain(first);
  await sleep(DRAIN_MS);
  await endTrouble();
  await endCrash?.();
}

async function chooseLeader({ chaosCluster, details }: Scene, member: Member): Promise<void> {
  await makeLeader(chaosCluster, member);
  details.push(`${member.name} leads`);
}

async function recordWrites({ writer, history }: DataChaosCluster, pod: string, durationMs: number): Promise<void> {
  const errors: string[] = [];
  let sent = 0;
  for (const deadline = Date.now() + durationMs; Date.now() < deadline; sent += 1) {
    await writer.write(pod).catch((error: unknown) => errors.push(String(error)));
    await sleep(WRITE_INTERVAL_MS);
  }
  history.add({ kind: 'writes', sent, errors });
}
