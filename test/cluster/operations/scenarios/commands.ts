import assert from 'node:assert/strict';
import { getNode } from '../../driver/pods.ts';
import { attempt } from '../../driver/programs.ts';
import { awaitOtherLeader, awaitSteady, readRoles } from '../checks.ts';
import { KUSTOMIZE } from '../installations.ts';
import type { Scenario } from '../scenario.ts';

/** Runs `etcd-guard LINE` in etcd-guard's pod. Throws unless it ends with one of these codes, and prints the text. */
async function expectCommand(line: string, codes: readonly (number | null)[], text: string): Promise<void> {
  const exec = ['exec', '-n', 'etcd-guard', 'deploy/etcd-guard', '--', 'etcd-guard'];
  const { exitCode, output } = await attempt('kubectl', [...exec, ...line.split(' ')]);
  assert.ok(codes.includes(exitCode), `etcd-guard ${line} ended with ${exitCode}:\n${output}`);
  assert.ok(output.includes(text), `etcd-guard ${line} did not print "${text}":\n${output}`);
}

export const COMMANDS: Scenario = {
  name: 'commands',
  purpose: 'each command runs by kubectl exec, with the permissions of etcd-guard',
  installation: KUSTOMIZE,
  async run(stage) {
    await awaitSteady(stage);
    const { leader, followers } = await readRoles(stage);
    await expectCommand('status -A', [0], '3/3');
    await expectCommand(`check ${leader} -n etcd`, [1], 'LeaderProtected');
    await expectCommand(`check ${followers[0]} -n etcd`, [0], 'Spared');
    await expectCommand(`check node/${getNode(stage.etcd.pods.get(leader))}`, [0, 1], leader);
    await expectCommand(`handoff ${leader} -n etcd --yes`, [0], leader);
    await expectCommand(`wait ${leader} -n etcd --for=deletable`, [0], leader);
    await expectCommand('explain QuorumAtRisk', [0], 'QuorumAtRisk');
    await expectCommand('init -n etcd', [0], 'kind: EtcdGuard');
    await expectCommand('init -A', [0], 'no permission to read poddisruptionbudgets');
    await awaitOtherLeader(stage, leader);
    await awaitSteady(stage);
  },
};
