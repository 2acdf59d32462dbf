import type { Advice } from '../../text/denial.ts';
import { isAskedByMetrics, type MessageContext } from '../rule-context.ts';
import { formatNames, formatRetrySuffix } from './format.ts';

/** Advises on remaining voters that reach the leader, but too few of each other. */
export function buildPeerNetworkAdvice(context: MessageContext): Advice {
  const pods = context.remainingHealthyVoters.flatMap((member) => member.pods.slice(0, 1)).toSorted();
  return [`check the network between the peer ports of ${formatNames(pods)}${formatRetrySuffix(context)}`];
}

/**
 * Advises on members without a leader, while others have one. By metrics, a learner among them counts as a voter, so
 * they can hide a quorum for as long as they are cut off. Returns null in any other state.
 */
export function findCutOffAdvice(context: MessageContext): Advice | null {
  const answers = [...(context.situation.answers ?? [])];
  const pods = answers.flatMap(([pod, answer]) => (answer.kind === 'status' && answer.leader === null ? pod : []));
  if (!isAskedByMetrics(context) || pods.length === 0 || pods.length === answers.length) return null;
  const names = formatNames(pods.toSorted());
  return [`retry in a few seconds; if that lasts, check the network between the leader and ${names}`];
}
