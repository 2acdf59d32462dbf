import type { CoreV1EventList } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { parseTrialRecord } from '../../../../src/kubernetes/guards/trial-record.ts';
import { MEMBERS } from '../../driver/etcd.ts';
import { readInstallArguments } from '../../driver/guard.ts';
import { getName, getNode } from '../../driver/pods.ts';
import { kubectl, run } from '../../driver/programs.ts';
import { defer } from '../../driver/scope.ts';
import { waitUntil } from '../../driver/wait.ts';
import { awaitOldVolumesGone, drain } from '../drain.ts';
import { inAuditMode } from '../mode.ts';
import { awaitHealthyVoters, awaitProtection, requestDeletion } from '../protection.ts';
import type { Scenario, Stage } from '../scenario.ts';

interface EtcdGuardList {
  readonly items: readonly { readonly metadata: { readonly uid: string }; readonly spec: unknown }[];
}

/** The README's command sets no value that a switch could lose. This one restarts no replica. */
async function setOtherValue(): Promise<void> {
  const upgrade = ['upgrade', '--reset-values', ...readInstallArguments()];
  defer(() => run('helm', upgrade));
  await run('helm', [...upgrade, '--set', 'commonAnnotations.owner=storage']);
}

/** Returns what a switch must keep: the chart's other values, and the EtcdGuard. */
async function readKept({ cluster, etcd }: Stage) {
  const printed = await run('helm', ['get', 'values', 'etcd-guard', '-n', 'etcd-guard', '-o', 'json']);
  const { mode: _mode, ...values }: Record<string, unknown> = JSON.parse(printed);
  // Not all namespaces: that of the previous scenario may still be terminating.
  const path = `/apis/etcd-guard.io/v1alpha1/namespaces/${etcd.namespace}/etcdguards`;
  const { items } = await cluster.request<EtcdGuardList>('GET', path);
  return { values, guards: items.map(({ metadata, spec }) => ({ uid: metadata.uid, spec })) };
}

/** Returns the operations of all requests in the record of the trial. */
async function listTrialOperations({ cluster, etcd }: Stage): Promise<readonly string[]> {
  const path = `/apis/etcd-guard.io/v1alpha1/namespaces/${etcd.namespace}/etcdguards/etcd`;
  const { wouldDeny = [], wouldTransfer } = parseTrialRecord(await cluster.request<unknown>('GET', path)) ?? {};
  return [...wouldDeny, wouldTransfer].flatMap((tally) => tally?.operations ?? []).map(({ operation }) => operation);
}

/** Counts etcd-guard's leadership transfers in this etcd, by the replicas' counters and by the Events. */
async function countTransfers({ cluster, guard, etcd }: Stage) {
  const samples = (await Promise.all(guard.replicas.map((pod) => guard.readMetrics(pod))))
    .flatMap((metrics) => metrics.split('\n'))
    .filter((line) => line.startsWith('etcdguard_handoffs_total{') && line.includes(`"${etcd.namespace}"`))
    .filter((line) => !line.includes('outcome="refused"'));
  const path = `${etcd.path}/events?fieldSelector=reason=LeadershipMoved`;
  const { items } = await cluster.request<CoreV1EventList>('GET', path);
  return { counted: samples.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0), events: items.length };
}

/** Moves leadership to a node without a replica of etcd-guard, whose drain resets no counter. Returns that node. */
async function isolateLeader({ nodes, guard, etcd }: Stage): Promise<string> {
  const replicaNodes = new Set((await guard.awaitReplicas()).map(getNode));
  const node = nodes.active.find((name) => !replicaNodes.has(name));
  assert.ok(node, 'two replicas are on all three nodes');
  await etcd.moveLeaderTo(etcd.getMemberOn(node));
  return node;
}

async function drainLeader(stage: Stage): Promise<void> {
  const { nodes, etcd, writer } = stage;
  const node = await isolateLeader(stage);
  await awaitOldVolumesGone(stage);
  await drain(node);
  await writer.awaitWrite();
  await nodes.uncordon(node);
  await etcd.awaitMembers();
  await awaitHealthyVoters(stage, MEMBERS.length);
}

export async function rollOutEtcd({ etcd }: Stage): Promise<void> {
  const readUids = () => MEMBERS.map((member) => etcd.pods.get(member)?.metadata?.uid);
  const old = readUids();
  await kubectl('rollout', 'restart', 'statefulset/etcd', '-n', etcd.namespace);
  await waitUntil('every member is replaced', () => readUids().every((uid) => uid && !old.includes(uid)));
  await etcd.awaitMembers();
}

async function disruptInAuditMode(stage: Stage): Promise<void> {
  const { guard, etcd } = stage;
  assert.equal(await requestDeletion(stage, await etcd.findLeader(), { dryRun: true }), 'allowed');
  const listReplicas = () => guard.replicas.map(getName).toSorted();
  const replicas = listReplicas();
  await drainLeader(stage);
  await rollOutEtcd(stage);
  assert.deepEqual(listReplicas(), replicas, 'a replica was replaced, and its counters are lost');
  assert.deepEqual(await countTransfers(stage), { counted: 0, events: 0 }, 'etcd-guard transferred leadership');
  await waitUntil("the trial has the drain's eviction and the rollout's deletion apart", async () => {
    const operations = await listTrialOperations(stage);
    return operations.includes('Eviction') && operations.includes('Deletion');
  });
}

export const AUDIT: Scenario = {
  name: 'audit-mode',
  async run(stage) {
    await setOtherValue();
    const kept = await readKept(stage);
    await inAuditMode(stage, async () => {
      assert.deepEqual(await readKept(stage), kept);
      await disruptInAuditMode(stage);
    });
    assert.deepEqual(await readKept(stage), kept);

    // The control: it shows that the counters and the Events would have shown a transfer.
    await awaitProtection(stage);
    await drainLeader(stage);
    await waitUntil('the transfer is counted and reported', async () => {
      const { counted, events } = await countTransfers(stage);
      return counted > 0 && events > 0;
    });
  },
};
