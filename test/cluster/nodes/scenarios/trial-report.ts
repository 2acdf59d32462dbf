import assert from 'node:assert/strict';
import type { TrialReport } from '../../../../src/cli/status/trial.ts';
import { MEMBERS } from '../../driver/etcd.ts';
import { getNode } from '../../driver/pods.ts';
import { kubectl, QUIET, run } from '../../driver/programs.ts';
import { waitUntil } from '../../driver/wait.ts';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { awaitOldVolumesGone } from '../drain.ts';
import { inAuditMode } from '../mode.ts';
import { awaitHealthyVoters, requestDeletion } from '../protection.ts';
import type { Scenario, Stage } from '../scenario.ts';
import { rollOutEtcd } from './audit.ts';

interface StatusOutput {
  readonly items: readonly { readonly metadata: { readonly namespace: string }; readonly trial?: TrialReport }[];
}

/** Runs the documented command. Its exit code is 3 while the etcd of an earlier scenario is being deleted. */
function runStatus(output: 'table' | 'json'): Promise<string> {
  const command = readBlock('docs/install/audit-mode.md:status');
  return run('bash', ['-c', `${command.trim()} -o ${output} || [ $? = 3 ]`], output === 'json' ? QUIET : {});
}

async function expectReport({ etcd }: Stage, state: TrialReport['state']): Promise<void> {
  const text = await runStatus('table');
  assert.match(text, new RegExp(`^${etcd.namespace}/etcd: The trial .*recorded 2 would-be denials and \\d`, 'm'));
  assert.match(text, /^transfer leadership +deletion .* pod\/etcd-\d +\S+:statefulset-controller$/m);
  assert.match(text, /^deny \(LeaderProtected\) +deletion +2 /m);
  const { items }: StatusOutput = JSON.parse(await runStatus('json'));
  const trial = items.find(({ metadata }) => metadata.namespace === etcd.namespace)?.trial;
  const denials = trial?.record?.wouldDeny?.map(({ kind, reason, count }) => ({ kind, reason, count }));
  assert.deepEqual(denials, [{ kind: 'Pod', reason: 'LeaderProtected', count: 2 }]);
  assert.equal(trial?.state, state);
}

async function awaitRecovery(stage: Stage): Promise<void> {
  await stage.guard.awaitReplicas();
  await awaitOldReplicasGone(stage);
  await stage.etcd.awaitMembers();
  await awaitHealthyVoters(stage, MEMBERS.length);
}

async function awaitOldReplicasGone({ guard }: Stage): Promise<void> {
  await waitUntil('the old replicas are gone', () => guard.pods.size === guard.replicas.length);
}

async function deleteLeader(stage: Stage): Promise<void> {
  const { etcd } = stage;
  const leader = await etcd.findLeader();
  const readUid = () => etcd.pods.get(leader)?.metadata?.uid;
  const oldUid = readUid();
  assert.equal(await requestDeletion(stage, leader), 'allowed');
  await waitUntil(`${leader} is replaced`, () => readUid() !== oldUid);
  await awaitRecovery(stage);
}

/** Puts both replicas on the leader's node, so that the drain ends whichever of them answers. */
async function drainLeaderAndReplicas(stage: Stage): Promise<void> {
  const { nodes, guard, etcd } = stage;
  const [node = ''] = (await guard.awaitReplicas()).map(getNode);
  await guard.moveReplicasTo([node, node]);
  await awaitOldReplicasGone(stage);
  await etcd.moveLeaderTo(etcd.getMemberOn(node));
  await awaitOldVolumesGone(stage);
  await kubectl('drain', node, '--disable-eviction', '--ignore-daemonsets', '--delete-emptydir-data', '--timeout=5m');
  await nodes.uncordon(node);
  await awaitRecovery(stage);
}

export const TRIAL_REPORT: Scenario = {
  name: 'trial-report',
  async run(stage) {
    await inAuditMode(stage, async () => {
      await deleteLeader(stage);
      await drainLeaderAndReplicas(stage);
      await rollOutEtcd(stage);
      await stage.guard.rollOut();
      await awaitRecovery(stage);
      for (const namespace of [stage.etcd.namespace, 'etcd-guard']) {
        await stage.cluster.request('DELETE', `/api/v1/namespaces/${namespace}/events`);
      }
      await expectReport(stage, 'Recording');
    });
    await expectReport(stage, 'Ended');
  },
};
