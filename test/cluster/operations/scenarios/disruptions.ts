import type { V1Node } from '@kubernetes/client-node';
import { MEMBERS } from '../../driver/etcd.ts';
import { getNode } from '../../driver/pods.ts';
import { kubectl } from '../../driver/programs.ts';
import { defer } from '../../driver/scope.ts';
import { waitUntil } from '../../driver/wait.ts';
import { Writer } from '../../driver/writer.ts';
import { awaitSteady, expectSurvivors, listLivePods, putThroughService } from '../checks.ts';
import { KUSTOMIZE } from '../installations.ts';
import type { Scenario, Stage } from '../scenario.ts';

/** Does the work while a client writes. Throws if an acknowledged write is lost. Returns a summary. */
export async function underWrites(stage: Stage, work: (stage: Stage) => Promise<void>): Promise<string> {
  const writer = new Writer(stage.etcd);
  writer.start();
  await writer.awaitWrite();
  const startMs = performance.now();
  await work(stage);
  await waitUntil('the Service reaches etcd', () => putThroughService('after', 'the disruption').then(() => true));
  const summary = await writer.finish();
  const [fromMs, toMs] = writer.findLongestPause(startMs);
  return `${summary}; longest pause ${((toMs - fromMs) / 1000).toFixed(1)} s`;
}

/**
 * The volumes are local, so an evicted member would wait for its node, and the PDB for that member. The node is
 * therefore uncordoned as soon as the drain has cordoned it.
 */
async function drain(stage: Stage, node: string): Promise<void> {
  const isCordoned = async (): Promise<boolean | undefined> =>
    (await stage.cluster.request<V1Node>('GET', `/api/v1/nodes/${node}`)).spec?.unschedulable;
  const before = listLivePods(stage.etcd, node);
  defer(() => kubectl('uncordon', node));
  await Promise.all([
    kubectl('drain', node, '--pod-selector=app.kubernetes.io/name=etcd', '--ignore-daemonsets', '--timeout=5m'),
    waitUntil(`${node} is cordoned`, isCordoned).then(() => kubectl('uncordon', node)),
  ]);
  await awaitSteady(stage);
  await expectSurvivors(stage, before, 0);
}

async function drainEachNode(stage: Stage): Promise<void> {
  await awaitSteady(stage);
  for (const node of new Set(MEMBERS.map((member) => getNode(stage.etcd.pods.get(member))))) await drain(stage, node);
}

async function restartEtcd(stage: Stage): Promise<void> {
  await awaitSteady(stage);
  const before = listLivePods(stage.etcd);
  await kubectl('rollout', 'restart', '-n', 'etcd', 'statefulset/etcd');
  await waitUntil('every pod is replaced', () => !listLivePods(stage.etcd).some((uid) => before.includes(uid)));
  await awaitSteady(stage);
  await expectSurvivors(stage, before, 0);
}

export const DISRUPTIONS: readonly Scenario[] = [
  {
    name: 'drain',
    purpose: "each of etcd's nodes is drained, and no acknowledged write is lost",
    installation: KUSTOMIZE,
    run: (stage) => underWrites(stage, drainEachNode),
  },
  {
    name: 'etcd-rollout',
    purpose: 'the same for a rolling restart of etcd',
    installation: KUSTOMIZE,
    run: (stage) => underWrites(stage, restartEtcd),
  },
];
