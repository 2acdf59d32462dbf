import type { Answer, PodForRules } from './situation.ts';

/**
 * True if no member's metrics answer, or if a member works, and its metrics don't answer although its pod is Ready. The
 * network may then be the cause. That is not so if a member is down, catches up or has a stalled disk.
 */
export function areMetricsSilent(
  answers: ReadonlyMap<string, Answer>,
  pods: readonly Pick<PodForRules, 'name' | 'ready'>[],
): boolean {
  const statuses = [...answers.values()].filter((answer) => answer.kind === 'status');
  const peerNames = new Set(
    statuses.flatMap(({ fromMetrics }) => fromMetrics?.silentPeers ?? []).map(({ name }) => name),
  );
  // A peer without a name may run in any silent pod.
  const isConnected = (pod: string) => peerNames.has(pod) || peerNames.has('');
  return (
    statuses.length === 0 ||
    pods.some(({ name, ready }) => ready && answers.get(name)?.kind !== 'status' && isConnected(name))
  );
}
