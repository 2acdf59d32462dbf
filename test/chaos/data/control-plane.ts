import { setTimeout as sleep } from 'node:timers/promises';
import { buildCrd } from '../../harness/operator/manifests.ts';
import { until } from '../../harness/processes/until.ts';
import { NAMESPACE, NAMESPACE_PATH } from './objects.ts';
import type { Disturbance } from './mistake-episode.ts';
import type { DataChaosCluster } from './data-chaos-cluster.ts';

/** With so many, an API server is often ready before its admission policies know the kind EtcdGuard. */
const OTHER_CRDS = Array.from({ length: 40 }, (_, index) => buildCrd('Widget', `group-${index}.example.test`));
const MAX_RESTARTS = 3;
const WAIT = { timeoutMs: 90_000, intervalMs: 300 };

/** Restarts the API server until it has started without knowing the kind EtcdGuard, or three times. */
export const restartApiServer: Disturbance = async (chaosCluster) => {
  const { api, history } = chaosCluster;
  await api.apply(...OTHER_CRDS);
  const gapsMs: number[] = [];
  while (gapsMs.length < MAX_RESTARTS && !gapsMs.some((gapMs) => gapMs > 0)) {
    history.addNote('the API server is killed');
    await api.restart();
    // Controllers end when they can't renew their lease.
    const [gapMs] = await Promise.all([measurePolicyGap(chaosCluster), chaosCluster.restartControllers()]);
    gapsMs.push(gapMs);
  }
  return `the API server restarted, and lacked the policy for ${gapsMs.join(', then ')} ms`;
};

/** New controllers have no backoff, so the garbage collector tries everything again at once. */
export const restartControllers: Disturbance = async (chaosCluster, _dice, durationMs) => {
  await chaosCluster.restartControllers();
  await sleep(durationMs);
  return 'the controllers restarted';
};

/** Uses the documented off switch, while etcd-guard runs or is down. */
export const switchOff: Disturbance = async (chaosCluster, random, durationMs) => {
  const { installation, history } = chaosCluster;
  const isDown = random.chance(0.5);
  const startSuccessors = await installation.kill(isDown ? installation.processes.length : 0);
  try {
    history.addNote('the guard is switched off', await installation.switchOff());
    await restartControllers(chaosCluster, random, durationMs);
  } finally {
    await startSuccessors();
    await installation.install();
  }
  return `the guard was ${isDown ? 'down and ' : ''}switched off`;
};

/** Waits until deletion protection covers the namespace again, or the namespace is deleted. Returns the gap in ms. */
async function measurePolicyGap({ admin }: DataChaosCluster): Promise<number> {
  const startedAt = Date.now();
  let gapMs = 0;
  const isOver = async (): Promise<boolean> => {
    const answer = await admin.delete(NAMESPACE_PATH, { dryRun: ['All'] }).then(() => null, String);
    if (answer?.includes('has deletion protection')) return true;
    gapMs = Date.now() - startedAt;
    const [namespace] = await admin.list(`/api/v1/namespaces?fieldSelector=metadata.name=${NAMESPACE}`);
    return namespace?.status?.['phase'] !== 'Active';
  };
  await until('the API server evaluates the policy', isOver, WAIT);
  return gapMs;
}
