import { MIN_FAULT_TOLERANT_SIZE } from '../cluster-view.ts';
import { protectsDataInPod, type MessageContext } from '../rule-context.ts';
import { describeVoterShortage, describeRemainingAndRequiredVoters, type PodDenial } from './advice.ts';
import { buildDisposableDataAdvice, SNAPSHOT_ADVICE } from './deletion-protection.ts';
import { formatClusterName } from './format.ts';

/**
 * Describes a deletion that leaves too few voters, and that `quorum: Warn` would allow if the target's data outlived it.
 * Returns null in any other case.
 */
export function describeDataInPod(context: MessageContext): PodDenial | null {
  const { guard, view, situation } = context;
  const { name, data } = situation.target;
  if (guard?.policy.quorum !== 'Warn' || view === null || data.kind !== 'lost') return null;
  if (data.viaClaimDeletion === true || !protectsDataInPod(context)) return null;
  const loss = `The data of ${name} would be lost with its pod: it is ${data.where}.`;
  const cluster = formatClusterName(context);
  // A larger cluster can spare the member once the others are back.
  if (view.expectedVoters >= MIN_FAULT_TOLERANT_SIZE) {
    const { cause, ...advice } = describeVoterShortage(context);
    return {
      ...advice,
      why: [loss, `Without it, ${cluster} ${describeRemainingAndRequiredVoters(context)}: ${cause}.`],
    };
  }
  const effect = view.voters === 1 ? `${cluster} has no other copy` : `${cluster} would never have a quorum again`;
  const verb = situation.isAuditMode ? 'would wait when enforcing' : 'wait';
  return {
    why: [loss, `Drains and rollouts ${verb}, because ${effect}.`],
    next: [SNAPSHOT_ADVICE, buildDisposableDataAdvice(guard)],
    offersOverride: true,
  };
}
