import assert from 'node:assert/strict';
import { MEMBERS } from '../../driver/etcd.ts';
import { isTerminating } from '../../driver/pods.ts';
import { waitUntil } from '../../driver/wait.ts';
import { awaitOldVolumesGone, drain } from '../drain.ts';
import type { Scenario, Stage } from '../scenario.ts';

class QuorumLost extends Error {}

/** Runs the drains, and rejects as soon as they have taken two members at once. Ends any that are left. */
async function keepingQuorum(stage: Stage, drains: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const { etcd } = stage;
  await awaitOldVolumesGone(stage);
  const ended = new AbortController();
  const { promise: lost, reject } = Promise.withResolvers<never>();
  // Not by readiness, which lags: a member may rightly count as healthy before its pod is Ready.
  const isAway = (member: string): boolean => {
    const pod = etcd.pods.get(member);
    return isTerminating(pod) || pod?.status?.podIP === undefined;
  };
  const timer = setInterval(() => {
    const away = MEMBERS.filter(isAway);
    if (away.length > 1) reject(new QuorumLost(`${away.join(' and ')} were away at the same time`));
  }, 50);
  try {
    await Promise.race([drains(ended.signal), lost]);
  } finally {
    clearInterval(timer);
    ended.abort();
  }
}

/** Each drain begins as soon as the node before it is uncordoned, while that node's member is still away. */
function drainOneByOne(stage: Stage): Promise<void> {
  const { nodes, writer } = stage;
  return keepingQuorum(stage, async (signal) => {
    for (const node of nodes.active) {
      await drain(node, signal);
      await writer.awaitWrite();
      await nodes.uncordon(node);
    }
  });
}

/**
 * A node is uncordoned once its member is gone and etcd has taken a write without it. Waiting for the end of its drain
 * could deadlock: with all nodes cordoned, the PDB of etcd-guard keeps its last replica, which may be on that node.
 */
async function drainAtOnce(stage: Stage): Promise<void> {
  const { nodes, etcd, writer } = stage;
  const reopen = async (node: string, signal: AbortSignal): Promise<void> => {
    const member = etcd.getMemberOn(node);
    const getUid = (): string | undefined => etcd.pods.get(member)?.metadata?.uid;
    const uid = getUid();
    await waitUntil(`${member} has left ${node}`, () => getUid() !== uid, { signal });
    await waitUntil(`etcd takes a write without ${member}`, writer.trackProgress(), { signal });
    await nodes.uncordon(node);
  };
  // Otherwise a drain that starts late leaves its node open to the pods of the others.
  await nodes.scheduleOnlyOn([]);
  await keepingQuorum(stage, (signal) =>
    Promise.all(nodes.active.flatMap((node) => [drain(node, signal), reopen(node, signal)])),
  );
}

/** The control: it shows that the check of the simultaneous drains can fail. */
async function drainUnprotected(stage: Stage): Promise<void> {
  await assert.rejects(drainAtOnce(stage), QuorumLost, 'the drains kept the quorum without any protection');
  await stage.nodes.scheduleOnlyOn(stage.nodes.active);
}

export const DRAINS: readonly Scenario[] = [
  // First, since a new cluster has no etcd-guard to uninstall.
  { name: 'drains-unprotected', withoutGuard: true, etcd: { withoutBudget: true }, run: drainUnprotected },
  { name: 'drains-at-once', etcd: { withoutBudget: true }, run: drainAtOnce },
  { name: 'drains-at-once-with-pdb', run: drainAtOnce },
  { name: 'drains-one-by-one', etcd: { withoutBudget: true }, run: drainOneByOne },
];
