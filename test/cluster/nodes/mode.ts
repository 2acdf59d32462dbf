import type { V1Pod } from '@kubernetes/client-node';
import type { Mode } from '../../../src/webhook/admission/mode.ts';
import { kubectl, run } from '../driver/programs.ts';
import { defer, runInNestedScope } from '../driver/scope.ts';
import { waitUntil } from '../driver/wait.ts';
import { readBlock } from '../../harness/docs/blocks.ts';
import type { Stage } from './scenario.ts';

const BLOCKS = { enforce: 'docs/install/audit-mode.md:enforce', audit: 'docs/install/audit-mode.md:audit' } as const;

const getMode = (pod: V1Pod): Mode => (pod.spec?.containers[0]?.args?.includes('--mode=audit') ? 'audit' : 'enforce');

/** Runs the command of docs/install/audit-mode.md, and waits until no replica of the other mode is left. */
async function switchTo({ guard, etcd }: Stage, mode: Mode): Promise<void> {
  await run('bash', ['-ec', readBlock(BLOCKS[mode], { CHART: 'deploy/chart' })]);
  await waitUntil('the old replicas are gone', () => [...guard.pods.values()].every((pod) => getMode(pod) === mode));
  await guard.awaitReplicas();
  await waitUntil(`the EtcdGuard shows the mode ${mode}`, async () => {
    const shown = await kubectl('get', 'etcdguards', '-n', etcd.namespace, '-o', 'jsonpath={.items[*].status.mode}');
    return shown.toLowerCase() === mode;
  });
}

/** Switches to audit mode for the work, and back to enforcing afterwards, also after a failure. */
export async function inAuditMode(stage: Stage, work: () => Promise<void>): Promise<void> {
  const { nodes } = stage;
  await runInNestedScope('auditing', async () => {
    // The new replicas need nodes.
    defer(() => nodes.scheduleOnlyOn(nodes.active).then(() => switchTo(stage, 'enforce')));
    await switchTo(stage, 'audit');
    await work();
  });
}
