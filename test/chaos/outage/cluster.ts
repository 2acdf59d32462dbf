import { z } from 'zod';
import { getReadiness } from '../../harness/kubernetes/lost-node.ts';
import { until } from '../../harness/processes/until.ts';
import { Requests } from '../data/actor.ts';
import { PODS } from '../data/pod-names.ts';
import type { Member } from '../data/member.ts';
import type { DataChaosCluster } from '../data/data-chaos-cluster.ts';
import type { SeededRandom } from '../seeded-random.ts';

export const WAIT = { timeoutMs: 60_000, intervalMs: 300 };

/** True if the pod is Ready and not being deleted. */
export function isReady({ findPod }: DataChaosCluster, name: string): boolean {
  const pod = findPod(name);
  if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) return false;
  return getReadiness(pod) === 'True';
}

export function getNode({ findPod }: DataChaosCluster, name: string): string {
  return z.string().parse(findPod(name)?.spec?.['nodeName']);
}

/** Waits until one of these pods' members says that it leads, and returns that pod. */
export function findLeader({ etcd }: DataChaosCluster, pods: readonly string[]): Promise<string> {
  const find = async (): Promise<string | undefined> => {
    const roles = await Promise.all(pods.map((pod) => etcd.getRole(pod)));
    return pods.find((_, index) => roles[index]?.leads);
  };
  return until('a member leads', find, WAIT);
}

export async function makeLeader(chaosCluster: DataChaosCluster, { name }: Member): Promise<void> {
  const { etcd } = chaosCluster;
  const isLeader = async (): Promise<boolean> => {
    const leader = await findLeader(chaosCluster, PODS);
    if (leader === name) return true;
    const targetID = (await etcd.getRole(name)).id;
    await etcd.call(leader, 'maintenance/transfer-leadership', { targetID });
    return false;
  };
  await until(`${name} leads`, isLeader, WAIT);
}

/** Evicts a member's pod and waits until its successor is Ready, on this node or else on the emptiest. */
export async function movePod(chaosCluster: DataChaosCluster, { name }: Member, node?: string): Promise<void> {
  const { admin, nodes, findPod } = chaosCluster;
  const uid = findPod(name)?.metadata.uid;
  if (node !== undefined) nodes.wishes.set(name, node);
  await until(`${name} is evicted`, () => new Requests(admin).evict(name), WAIT);
  const isBack = (): boolean => findPod(name)?.metadata.uid !== uid && PODS.every((pod) => isReady(chaosCluster, pod));
  await until(`${name} is back`, isBack, WAIT);
}

/**
 * Returns the members in a random order, after giving each a node of its own; with `paired`, the first two share one.
 */
export async function arrange(
  chaosCluster: DataChaosCluster,
  random: SeededRandom,
  paired: boolean,
): Promise<[Member, Member, Member]> {
  const [first, second, third] = random.shuffle(chaosCluster.members);
  if (first === undefined || second === undefined || third === undefined) throw new RangeError();
  const isSameNode = (a: Member, b: Member): boolean => getNode(chaosCluster, a.name) === getNode(chaosCluster, b.name);
  if (isSameNode(third, first) || isSameNode(third, second)) await movePod(chaosCluster, third);
  if (isSameNode(second, first) !== paired) {
    await movePod(chaosCluster, second, paired ? getNode(chaosCluster, first.name) : undefined);
  }
  return [first, second, third];
}
