import type { V1StatefulSet } from '@kubernetes/client-node';
import { setTimeout as delay } from 'node:timers/promises';
import { until } from '../harness/processes/until.ts';
import { PATIENT } from './cluster.ts';
import type { Invocation } from './command.ts';
import { MEMBERS, type Etcd } from './etcd.ts';
import type { Plan } from './plan.ts';
import { fillVolume } from './volumes.ts';

/** How long a volume stays full, or etcd-guard down, if the command waits for that to end. */
const OUTAGE_MS = 20_000;

/** Waits for the moment of the fault. Returns false if the restore has ended before it. */
export async function awaitMoment(etcd: Etcd, plan: Plan, restore: Invocation): Promise<boolean> {
  const watched = plan.source === 'survivor' ? [plan.member] : MEMBERS;
  const listStopped = etcd.trackRestarts();
  const findStopped = (): string[] => listStopped().filter((member) => watched.includes(member));
  const isReached = {
    begun: () => true,
    oneStopped: () => findStopped().length > 0,
    allStopped: () => findStopped().length === watched.length,
    oneStarted: () => findStopped().some((member) => etcd.isRunning(member)),
  }[plan.moment];
  await until(plan.moment, () => restore.hasEnded() || isReached(), { ...PATIENT, intervalMs: 50 });
  await Promise.race([delay(plan.delayMs), restore.exitCode]);
  return !restore.hasEnded();
}

async function deletePod({ cluster, path, pods }: Etcd, member: string): Promise<void> {
  const uid = pods.get(member)?.metadata?.uid;
  const annotations = { 'etcd-guard.io/break-glass': 'a fault of the judge' };
  const attempt = async (): Promise<unknown> => {
    await cluster.patch(`${path}/pods/${member}`, { metadata: { annotations } });
    return cluster.request('DELETE', `${path}/pods/${member}`);
  };
  await until(`${member} is deleted`, attempt, PATIENT);
  const isBack = (): boolean => {
    const { metadata, status } = pods.get(member) ?? {};
    return metadata?.uid !== uid && status?.podIP !== undefined;
  };
  await until(`${member} is back`, isBack, PATIENT);
}

/** Applies it on the server's side, and drops the annotations of kubectl's own field managers, as Flux does. */
async function applyAgain(etcd: Etcd): Promise<void> {
  const { metadata } = await etcd.cluster.request<V1StatefulSet>('GET', etcd.statefulSetPath);
  const byHand = JSON.stringify(metadata?.managedFields?.filter(({ manager }) => manager?.startsWith('kubectl')));
  const dropped = Object.keys(metadata?.annotations ?? {}).filter((name) => byHand.includes(`"f:${name}"`));
  const annotations = Object.fromEntries(dropped.map((name) => [name, null]));
  await etcd.cluster.patch(etcd.statefulSetPath, { metadata: { annotations } });
  await etcd.applyStatefulSet();
}

/** Causes the fault, and returns when it is over. */
export async function inject(
  etcd: Etcd,
  plan: Plan,
  restore: Invocation,
  runSecond: () => Promise<void>,
): Promise<unknown> {
  const awaitOutage = (): Promise<unknown> => Promise.race([restore.exitCode, delay(OUTAGE_MS)]);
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
      await etcd.cluster.stopGuard();
      await awaitOutage();
      return etcd.cluster.startGuard();
  }
}
