import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeLoss } from '../../test/harness/kubernetes/lost-node.ts';
import { requireStallableDisk } from '../../test/harness/processes/stalled-disk.ts';
import { PODS } from './manifests.ts';
import type { Scenario } from './scenarios.ts';
import type { Etcd, Layout } from './bench-cluster.ts';

/** A scenario in which something is broken. Each run has a new etcd, with a node of its own to lose or to drain. */
export interface FaultScenario extends Scenario {
  readonly layout: Layout;
  /** How long a review may keep etcd down. 0 where the pod under review runs on meanwhile. */
  readonly reviewSeconds: number;
}

const [FIRST, SECOND, LAST] = PODS;
/** Three times what Kubernetes needs: the taint controller has long given up by then. */
const HEALING_MS = 25_000;
/** etcd commits to its database within 100 ms of a write. */
const COMMIT_MS = 500;
/** With the member they fill a node. */
const OTHER_PODS = Array.from({ length: 109 }, (_, index) => `web-${index}`);
/** As `kubectl drain` waits after a refusal. */
const DRAIN_RETRY_MS = 5_000;
const DRAIN_TRIES = 12;
const TRIES_BEFORE_REPAIR = 2;

export const NOT_READY_NODE: FaultScenario = {
  title: 'A node with two members reports NotReady and is then lost',
  layout: { onOwnNode: [SECOND, LAST] },
  leader: SECOND,
  getsSigterm: true,
  leaderChanges: null,
  // A review waits 2 s for members that are silent.
  reviewSeconds: 3,
  play: (etcd) => loseNode(etcd, 'after NotReady'),
};

export const LOST_NODE: FaultScenario = {
  ...NOT_READY_NODE,
  title: 'A node with two members is lost',
  headline: 'secondsWithoutWrites',
  play: (etcd) => loseNode(etcd, 'at once'),
};

export const STALLED_DISK: FaultScenario = {
  title: "The leader's node is drained while a follower's disk is stalled",
  layout: { onOwnNode: [FIRST], withFsync: LAST },
  leader: FIRST,
  getsSigterm: true,
  leaderChanges: 1,
  reviewSeconds: 0,
  async prepare({ namespace, members }) {
    await requireStallableDisk();
    // The newest pod is the guard's first choice for a hand-off.
    await namespace.replace(LAST, 'evict');
    await namespace.waitUntilSettled();
    // A member that stalls while it commits to its database is silent, which is easy to tell. This one answers Status.
    await sleep(COMMIT_MS);
    await members.stallDisk(LAST);
    await namespace.reportFault(LAST, 'not ready');
  },
  play: (etcd) =>
    drain(etcd, { member: FIRST, others: [] }, async () => {
      await etcd.members.repairDisk(LAST);
      await etcd.namespace.reportReady(LAST);
    }),
};

export const STARVED_GUARD: FaultScenario = {
  title: 'A full node is drained while a member is down and etcd-guard is short of CPU',
  layout: { onOwnNode: [SECOND] },
  leader: FIRST,
  getsSigterm: true,
  leaderChanges: 0,
  reviewSeconds: 0,
  prepare: ({ namespace }) => namespace.runOtherPods(OTHER_PODS),
  async play(etcd) {
    const repair = await crash(etcd, LAST);
    await etcd.withStarvedGuard(() => drain(etcd, { member: SECOND, others: OTHER_PODS }, repair));
  },
};

export const DRAIN_WITH_DEADLINE: FaultScenario = {
  title: 'A drain reaches its deadline and deletes a follower while another member is down',
  layout: { onOwnNode: [SECOND] },
  leader: FIRST,
  getsSigterm: true,
  leaderChanges: 0,
  reviewSeconds: 0,
  headline: 'secondsWithoutWrites',
  play: async (etcd) => drain(etcd, { member: SECOND, others: [], hasDeadline: true }, await crash(etcd, LAST)),
};

export const FAULT_SCENARIOS: readonly FaultScenario[] = [
  LOST_NODE,
  NOT_READY_NODE,
  STALLED_DISK,
  STARVED_GUARD,
  DRAIN_WITH_DEADLINE,
];

async function loseNode({ namespace, members, node }: Etcd, loss: NodeLoss): Promise<void> {
  const pods = await Promise.all([SECOND, LAST].map((pod) => namespace.getPod(pod)));
  for (const { metadata } of pods) members.freeze(metadata.name);
  await node.lose(loss);
  // An etcd that does not heal is a result, and shows in the counts.
  await Promise.allSettled(pods.map((pod) => namespace.waitUntilReplaced(pod, HEALING_MS)));
  // Its keys are read afterwards.
  members.thaw();
}

/** Kills a member, and returns what brings it back. */
async function crash({ namespace, members }: Etcd, pod: string): Promise<() => Promise<void>> {
  await members.kill(pod);
  await namespace.reportFault(pod, 'crashed');
  return async () => {
    await members.restart(pod);
    await namespace.reportReady(pod);
  };
}

interface Drain {
  readonly member: string;
  readonly others: readonly string[];
  /** After two refusals the member's pod is deleted instead, as by Karpenter when a `terminationGracePeriod` ends. */
  readonly hasDeadline?: boolean;
}

/**
 * Cordons the etcd's own node, and evicts its member and the other pods at once. The fault is repaired once the member
 * is back or has been refused twice, so that each setting gets the same job done.
 */
async function drain(
  { namespace, node }: Etcd,
  { member, others, hasDeadline = false }: Drain,
  repair: () => Promise<void>,
): Promise<void> {
  const pod = await namespace.getPod(member);
  await node.drain((evictor) => {
    const evict = (name: string): Promise<boolean> => evictor.evict(namespace.name, name);
    const remove = (name: string): Promise<boolean> => (hasDeadline ? namespace.tryToDelete(name) : evict(name));
    const insist = async (name: string): Promise<void> => {
      if (!(await retry(() => remove(name), DRAIN_TRIES))) throw new Error(`${name} holds the drain`);
    };
    const replaceMember = async (): Promise<void> => {
      const isGone = (await retry(() => evict(member), TRIES_BEFORE_REPAIR)) || (hasDeadline && (await remove(member)));
      if (!isGone) {
        await Promise.all([repair(), sleep(DRAIN_RETRY_MS)]);
        await insist(member);
      }
      await namespace.waitUntilReplaced(pod);
      if (isGone) await repair();
    };
    // The member is the last in the queue.
    return Promise.all([...others.map((other) => insist(other)), replaceMember()]);
  });
}

/** Returns false if no try succeeds. */
async function retry(attempt: () => Promise<boolean>, tries: number): Promise<boolean> {
  for (let tried = 0; tried < tries; tried += 1) {
    if (tried > 0) await sleep(DRAIN_RETRY_MS);
    if (await attempt()) return true;
  }
  return false;
}
