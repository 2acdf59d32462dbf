import type { V1Scale, V1StatefulSet } from '@kubernetes/client-node';
import { setTimeout as delay } from 'node:timers/promises';
import type { Cluster } from '../driver/cluster.ts';
import { MEMBERS } from '../driver/etcd.ts';
import type { Invocation } from '../driver/programs.ts';
import { defer, runInNestedScope } from '../driver/scope.ts';
import { waitUntil } from '../driver/wait.ts';
import type { JudgedEtcd } from './etcd.ts';
import type { Plan } from './plan.ts';
import { fillVolume } from './volumes.ts';

/** How long a volume stays full, or etcd-guard down, if the command waits for that to end. */
const OUTAGE_MS = 20_000;

const GUARD_SCALE = '/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard/scale';

/** Read only once: a later run could find etcd-guard stopped by another run. */
let guardScale: Promise<V1Scale> | undefined;

/** Waits for the moment of the fault. Returns false if the restore has ended before it. */
export async function awaitMoment(etcd: JudgedEtcd, plan: Plan, restore: Invocation): Promise<boolean> {
  const watched = plan.source === 'survivor' ? [plan.member] : MEMBERS;
  const listStopped = etcd.trackRestarts();
  const findStopped = (): string[] => listStopped().filter((member) => watched.includes(member));
  const isReached = {
    begun: () => true,
    oneStopped: () => findStopped().length > 0,
    allStopped: () => findStopped().length === watched.length,
    oneStarted: () => findStopped().some((member) => etcd.isRunning(member)),
  }[plan.moment];
  await waitUntil(plan.moment, () => restore.hasEnded || isReached(), { intervalMs: 50 });
  await Promise.race([delay(plan.delayMs), restore.outcome]);
  return !restore.hasEnded;
}

async function deletePod({ cluster, path, pods }: JudgedEtcd, member: string): Promise<void> {
  const uid = pods.get(member)?.metadata?.uid;
  const annotations = { 'etcd-guard.io/break-glass': 'a fault of the judge' };
  const attempt = async (): Promise<unknown> => {
    await cluster.patch(`${path}/pods/${member}`, { metadata: { annotations } });
    return cluster.request('DELETE', `${path}/pods/${member}`);
  };
  await waitUntil(`${member} is deleted`, attempt);
  const isBack = (): boolean => {
    const { metadata, status } = pods.get(member) ?? {};
    return metadata?.uid !== uid && status?.podIP !== undefined;
  };
  await waitUntil(`${member} is back`, isBack);
}

/** Applies it on the server's side, and drops the annotations of kubectl's own field managers, as Flux does. */
async function applyAgain(etcd: JudgedEtcd): Promise<void> {
  const { metadata } = await etcd.cluster.request<V1StatefulSet>('GET', etcd.statefulSetPath);
  const byHand = JSON.stringify(metadata?.managedFields?.filter(({ manager }) => manager?.startsWith('kubectl')));
  const dropped = Object.keys(metadata?.annotations ?? {}).filter((name) => byHand.includes(`"f:${name}"`));
  const annotations = Object.fromEntries(dropped.map((name) => [name, null]));
  await etcd.cluster.patch(etcd.statefulSetPath, { metadata: { annotations } });
  await etcd.applyStatefulSet();
}

async function withoutGuard(cluster: Cluster, work: () => Promise<unknown>): Promise<void> {
  const { spec } = await (guardScale ??= cluster.request<V1Scale>('GET', GUARD_SCALE));
  await runInNestedScope('outage', async () => {
    defer(() => waitUntil('etcd-guard is scaled up', () => cluster.patch(GUARD_SCALE, { spec }).then(() => true)));
    await cluster.patch(GUARD_SCALE, { spec: { replicas: 0 } });
    // Otherwise the replicas would go on answering during their shutdown delay.
    const replicas = '/api/v1/namespaces/etcd-guard/pods?labelSelector=app.kubernetes.io/name=etcd-guard';
    await cluster.request('DELETE', replicas, { gracePeriodSeconds: 0 });
    await work();
  });
}

/** Causes the fault, and returns when it is over. */
export async function inject(
  etcd: JudgedEtcd,
  plan: Plan,
  restore: Invocation,
  runSecond: () => Promise<void>,
): Promise<unknown> {
  const awaitOutage = (): Promise<unknown> => Promise.race([restore.outcome, delay(OUTAGE_MS)]);
  switch (plan.fault) {
    case 'killed':
      return restore.kill(plan.signal);
    case 'podDeleted':
      return deletePod(etcd, plan.victim);
    case 'secondRun':
      return runSecond();
    case 'appliedAgain':
      return applyAgain(etcd);
    case 'volumeFills': {
      const free = await fillVolume(etcd, plan.victim);
      await awaitOutage();
      return free();
    }
    case 'guardStops':
      return withoutGuard(etcd.cluster, awaitOutage);
  }
}
