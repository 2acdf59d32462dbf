// What the status, the commands and the Events say about a guard that asks etcd by its metrics.

import { isInForce } from '../decision/etcd-access.ts';
import { CREDENTIALS_LINK, SILENCE_CAUSES } from '../decision/messages/by-metrics.ts';
import { NETWORK_POLICY_LINK } from '../decision/messages/network-policy.ts';
import { areMetricsSilent } from '../decision/metrics-silence.ts';
import { buildFalseCondition, buildTrueCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { findMetricsCondition, mayBeginWithMetrics, METRICS_CONDITION } from '../kubernetes/guards/etcd-access.ts';
import type { GuardStatus } from '../kubernetes/guards/guard-resource.ts';
import { toSentence } from '../text/sentence.ts';
import type { NewEvent } from '../webhook/admission/events.ts';
import { toGuardReference } from '../webhook/admission/guard-source.ts';
import { describeFailedAnswers, type RoundResult } from './cluster-status.ts';

const CLIENT_FEATURES =
  'leadership transfers, alarms, the check for the last good copy, and the commands replace and handoff';

/** Builds the condition MetricsReachable from the answers of the metrics, and of the etcd client if that was tried. */
export function buildMetricsCondition(
  { cluster }: ResolvedGuard,
  { answers }: RoundResult,
  clientRound: RoundResult,
): ConditionState {
  if (areMetricsSilent(answers, cluster.pods)) return buildSilentCondition(answers);
  const clientAnswers = [...clientRound.answers.values()];
  const isPortClosed = clientAnswers.length > 0 && clientAnswers.every(({ kind }) => kind === 'silent');
  const [why, remedy, link] = isPortClosed
    ? ["can't reach the client port of this etcd", 'Access to that port', NETWORK_POLICY_LINK]
    : ["can't log in to this etcd", 'Credentials', CREDENTIALS_LINK];
  const access = `etcd-guard ${why}, and checks the deletions of its pods by etcd's metrics`;
  const gain = `${remedy} would add ${CLIENT_FEATURES}: see ${link}`;
  const isEstimated = [...answers.values()].some((one) => one.kind === 'status' && one.fromMetrics?.isListEstimated);
  if (!isEstimated) return buildTrueCondition('MetricsAnswer', `${access}. ${gain}`);
  const estimate = 'Before etcd 3.6 they have no member list, so the voters are an estimate';
  return buildTrueCondition('MemberListEstimated', `${access}. ${estimate}. ${gain}`);
}

function buildSilentCondition(answers: RoundResult['answers']): ConditionState {
  const causes = describeFailedAnswers(answers).join('; ') || 'there is no pod';
  return buildFalseCondition(
    'MetricsSilent',
    `etcd does not answer at the port of its metrics, so etcd-guard denies the deletions that it can't check. ${SILENCE_CAUSES} (${causes})`,
  );
}

export function getStoredMetricsCondition(status: GuardStatus): ConditionState | null {
  const stored = findMetricsCondition(status);
  return stored === undefined ? null : { status: stored.status, reason: stored.reason, message: stored.message };
}

/** Returns a sentence on the metrics, or none if the guard does not use them. */
export function describeMetricsAccess({
  conditions = [],
}: {
  readonly conditions?: readonly Readonly<Record<'type' | 'message', string>>[] | undefined;
}): readonly string[] {
  return conditions.flatMap(({ type, message }) => (type === METRICS_CONDITION ? toSentence(message) : []));
}

/** Builds the Event for a guard whose pods have lost their listeners for the metrics. */
export function buildMetricsLostEvent({ cluster, object, guard }: ResolvedGuard): NewEvent {
  const until = guard !== null && mayBeginWithMetrics(object, guard) ? 'all pods serve them again, or ' : '';
  const effect = isInForce(cluster.guard)
    ? "Deletions can't be checked"
    : 'The leader and the quorum are not protected';
  return {
    involvedObjects: [toGuardReference(cluster)],
    type: 'Warning',
    reason: 'MetricsLost',
    action: 'Discovered',
    message: `EtcdGuard ${cluster.guard.name} no longer checks deletions by the metrics: a pod no longer serves them over plain HTTP. ${effect} until ${until}etcd-guard can log in: see ${CREDENTIALS_LINK}`,
  };
}
