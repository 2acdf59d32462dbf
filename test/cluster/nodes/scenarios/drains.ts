import assert from 'node:assert/strict';
import { waitUntil } from '../../driver/wait.ts';
import { awaitOldVolumesGone, drain } from '../drain.ts';
import { keepingQuorum, QuorumLost } from '../quorum.ts';
import type { Scenario, Stage } from '../scenario.ts';

/** Each drain begins as soon as the node before it is uncordoned, while that node's member is still away. */
export async function drainOneByOne(stage: Stage): Promise<void> {
  const { nodes, writer } = stage;
  await awaitOldVolumesGone(stage);
  await keepingQuorum(stage, async (signal) => {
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
export async function drainAtOnce(stage: Stage, drained = stage.nodes.active): Promise<void> {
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
  await awaitOldVolumesGone(stage);
  await keepingQuorum(stage, (signal) =>
    Promise.all(drained.flatMap((node) => [drain(node, signal), reopen(node, signal)])),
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
