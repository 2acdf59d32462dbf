import { setTimeout as sleep } from 'node:timers/promises';
import { Requests } from '../data/actor.ts';
import type { DataChaosCluster } from '../data/data-chaos-cluster.ts';
import type { MetricsFault } from '../data/history.ts';
import type { Member } from '../data/member.ts';
import { PODS } from '../data/pod-names.ts';
import { findLeader } from '../outage/cluster.ts';
import type { SeededRandom } from '../seeded-random.ts';

/** Long enough for a deleted pod to come back, so that requests also meet members that are starting. */
const BURSTS = 12;
const REQUESTS = { delete: 3, forceDelete: 1, evict: 4 };
/** The kills and the first requests begin within this time, in any order. */
const MAX_OFFSET_MS = 1_500;
const MAX_CRASH_MS = 4_000;

interface Victims {
  readonly members: readonly ('leader' | 'follower' | 'otherFollower')[];
  readonly replicas: number;
}

const VICTIMS: Readonly<Record<MetricsFault, Victims>> = {
  followerKilled: { members: ['follower'], replicas: 0 },
  leaderKilled: { members: ['leader'], replicas: 0 },
  twoMembersKilled: { members: ['leader', 'otherFollower'], replicas: 0 },
  replicaKilled: { members: [], replicas: 1 },
  bothReplicasKilled: { members: [], replicas: 2 },
  followerAndReplicaKilled: { members: ['follower'], replicas: 1 },
};

/** Kills the fault's victims while all pods are deleted and evicted again and again. Returns who was killed. */
export async function disturb(
  chaosCluster: DataChaosCluster,
  fault: MetricsFault,
  random: SeededRandom,
): Promise<string> {
  const leader = await findLeader(chaosCluster, PODS);
  const [follower, otherFollower] = random.shuffle(PODS.filter((pod) => pod !== leader));
  const { members: roles, replicas } = VICTIMS[fault];
  const names = new Set(roles.map((role) => ({ leader, follower, otherFollower })[role]));
  const members = chaosCluster.members.filter(({ name }) => names.has(name));
  await Promise.all([
    sendBursts(chaosCluster, random.fork()),
    killReplicas(chaosCluster, replicas, random.fork()),
    ...members.map((member) => killMember(chaosCluster, member, random.fork())),
  ]);
  return `${leader} led; members killed: ${[...names].join(', ') || 'none'}; replicas killed: ${replicas}`;
}

async function killMember({ history }: DataChaosCluster, member: Member, random: SeededRandom): Promise<void> {
  await sleep(random.pickBetween(0, MAX_OFFSET_MS));
  const from = Date.now();
  member.hold = 'crash';
  await member.stop(0);
  history.add({ kind: 'kill', name: member.name, from });
  await sleep(random.pickBetween(0, MAX_CRASH_MS));
  member.hold = null;
}

async function killReplicas({ installation }: DataChaosCluster, count: number, random: SeededRandom): Promise<void> {
  await sleep(random.pickBetween(0, MAX_OFFSET_MS));
  const replace = await installation.kill(count);
  await replace();
}

/** A burst has one or two requests for each pod. It does not wait for the one before. */
async function sendBursts(chaosCluster: DataChaosCluster, random: SeededRandom): Promise<void> {
  const sent: Promise<unknown>[] = [];
  await sleep(random.pickBetween(0, MAX_OFFSET_MS));
  for (let burst = 0; burst < BURSTS; burst += 1) {
    const pods = random.shuffle([...PODS, random.pick(PODS)]);
    sent.push(...pods.map((pod) => send(chaosCluster, random.pickWeighted(REQUESTS), pod)));
    await sleep(random.pickBetween(200, 1_500));
  }
  await Promise.all(sent);
}

/** Names the pod's uid, so that the audit log shows which pod of that name was deleted. */
async function send({ admin, findPod }: DataChaosCluster, request: keyof typeof REQUESTS, pod: string): Promise<void> {
  const uid = findPod(pod)?.metadata.uid;
  if (uid === undefined) return;
  const options = { preconditions: { uid }, ...(request === 'forceDelete' && { gracePeriodSeconds: 0 }) };
  const requests = new Requests(admin);
  await (request === 'evict' ? requests.evict(pod, options) : requests.deletePod(pod, options));
}
