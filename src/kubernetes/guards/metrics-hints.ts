import type { MetricsHints } from '../../etcd/types.ts';
import type { ApiGetter } from '../api/api.ts';
import { readReplicas } from '../members/former-voters.ts';
import type { LivePod } from '../members/live-pod.ts';
import { getLastKnownVoters, type EtcdGuard } from './guard-resource.ts';

interface GuardWithPods {
  readonly guard: EtcdGuard;
  readonly livePods: readonly LivePod[];
  readonly api: ApiGetter;
  readonly recentPodCount?: number;
}

/** Returns what Kubernetes knows of a cluster that etcd's metrics lack. */
export function getMetricsHints({ guard, livePods, api, recentPodCount }: GuardWithPods): MetricsHints {
  const { members = [] } = guard.status;
  const lastPods = members.flatMap(({ id, pod, name = pod }) => (id && name ? [[id, pod ?? name] as const] : []));
  return {
    pods: livePods.map(({ name }) => name),
    lastPods: new Map(lastPods),
    async readSize(timeoutMs) {
      const replicas = await readReplicas(guard.namespace, livePods, api, timeoutMs);
      // If the replicas can't be read, the last count is the safe guess. It also stands for the recent number of pods,
      // which only the replica that writes the status knows.
      const lastCount = getLastKnownVoters(guard.status) ?? 0;
      const wanted = replicas === 0 ? (recentPodCount ?? lastCount) : (replicas ?? lastCount);
      return Math.max(livePods.length, wanted);
    },
  };
}
