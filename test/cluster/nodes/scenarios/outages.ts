import assert from 'node:assert/strict';
import { MEMBERS } from '../../driver/etcd.ts';
import { getNode, isTerminating } from '../../driver/pods.ts';
import { waitUntil } from '../../driver/wait.ts';
import { awaitHealthyVoters, expectDenied, requestDeletion } from '../protection.ts';
import type { Scenario, Stage } from '../scenario.ts';

/** Moves etcd's leadership to the node whose replica holds the Lease, and returns that node. */
export async function gatherLeaders({ guard, etcd }: Stage): Promise<string> {
  const node = getNode(await waitUntil('a replica holds the Lease', () => guard.findLeaseHolder()));
  await etcd.moveLeaderTo(etcd.getMemberOn(node));
  return node;
}

/** The taint controller gives up after a refusal, so this also shows that it got none. */
async function awaitTaintEviction({ etcd }: Stage, member: string): Promise<void> {
  await waitUntil(`Kubernetes deletes ${member}`, () => isTerminating(etcd.pods.get(member)));
}

/** Checks that etcd and etcd-guard go on without a node that was just lost. */
export async function expectTakeover(stage: Stage, node: string): Promise<void> {
  const { guard, etcd, writer } = stage;
  const lost = etcd.getMemberOn(node);
  const survivors = MEMBERS.filter((member) => member !== lost);
  // At once, while Kubernetes still shows three Ready pods, and a PDB would let one go.
  await expectDenied(stage, survivors);
  await writer.awaitWrite();
  await waitUntil('the other replica holds the Lease', async () => {
    const holder = await guard.findLeaseHolder();
    return holder !== undefined && getNode(holder) !== node;
  });
  await awaitHealthyVoters(stage, survivors.length);
  await awaitTaintEviction(stage, lost);
  await expectDenied(stage, survivors);
  await writer.awaitWrite();
}

async function losePower(stage: Stage): Promise<void> {
  const node = await gatherLeaders(stage);
  await stage.nodes.kill(node);
  await expectTakeover(stage, node);
  await stage.nodes.start(node);
}

async function partition(stage: Stage): Promise<void> {
  const node = await gatherLeaders(stage);
  await stage.nodes.cut(node);
  await expectTakeover(stage, node);
  await stage.nodes.join(node);
}

/** Both replicas are on one node, which loses power and takes a member with it. */
async function loseBothReplicas(stage: Stage): Promise<void> {
  const { nodes, guard, etcd, writer } = stage;
  const node = await gatherLeaders(stage);
  const lost = etcd.getMemberOn(node);
  const survivors = MEMBERS.filter((member) => member !== lost);
  await guard.moveReplicasTo([node, node]);
  await waitUntil('the replica that was moved has stopped', () => guard.pods.size === guard.replicas.length);
  await nodes.kill(node);

  const verdicts = await Promise.all(survivors.map((member) => requestDeletion(stage, member)));
  assert.deepEqual(verdicts, ['unanswered', 'unanswered'], `deleting the survivors was ${verdicts.join(' and ')}`);
  await writer.awaitWrite();
  await awaitTaintEviction(stage, lost);

  await guard.awaitReplicas((pod) => getNode(pod) !== node);
  await expectDenied(stage, survivors);
  await nodes.start(node);
}

async function restartAll({ nodes }: Stage): Promise<void> {
  await Promise.all(nodes.active.map((node) => nodes.kill(node)));
  await Promise.all(nodes.active.map((node) => nodes.start(node)));
}

export const OUTAGES: readonly Scenario[] = [
  { name: 'power-loss', run: losePower },
  { name: 'partition', run: partition },
  { name: 'both-replicas-lost', run: loseBothReplicas },
  { name: 'restart-all', run: restartAll },
];
