import { oneLine } from '../text/plain.ts';
import { isNeverSeen, isOverdue, losesVolume, type Case } from './case.ts';
import type { AllowOutcome, RuleResult } from './rules/rule.ts';
import { WORDS } from './table.ts';
import type { Allow, Verdict } from './verdict.ts';
import { leaderWithoutPod } from './words/missing-voters.ts';
import { cluster, guardName, names, pod, sharedAddress } from './words/wording.ts';

/** Builds the verdict for a rule's result by adding the message and warnings. */
export function worded(c: Case, outcome: RuleResult): Verdict {
  if (outcome.kind === 'allow') return allowed(c, outcome);
  const message = WORDS[outcome.reason].message(c);
  return { ...outcome, member: c.memberId, message, warnings: clusterWarnings(c) };
}

function allowed(c: Case, outcome: AllowOutcome): Allow {
  const { reason, reserve } = outcome;
  const { message, byPolicy = message } = WORDS[reason];
  // Write a new reservation in two cases. An old one might expire before this deletion happens. And
  // an allow that relies on no quorum ever having been seen needs the compare-and-swap to confirm
  // that this is still true.
  const isAnew = isOverdue(c) || (reserve === 'required' && isNeverSeen(c));
  const standing = isAnew ? null : c.own;
  return {
    ...outcome,
    reason: reserve === 'required' ? (standing?.reason ?? reason) : reason,
    member: c.memberId,
    message: oneLine(byPolicy(c)),
    warnings: warningsOf(c, outcome),
    reserve: c.situation.request.dryRun || standing !== null ? 'no' : reserve,
  };
}

function warningsOf(c: Case, { reason, reserve, successor }: AllowOutcome): readonly string[] {
  const { data } = c.situation.target;
  const found = [
    ...(WORDS[reason].warnings?.(c) ?? []),
    ...clusterWarnings(c),
    leaderWithoutPod(c),
  ];
  // An only voter is not included: its rule's warning already mentions the data loss.
  const isMember = reason !== 'NotAMember' && (reserve === 'required' || losesVolume(c));
  if (data.kind === 'goes' && isMember) {
    found.push(`${pod(c)} keeps its data ${data.where}: it goes with the pod.`);
  }
  if (successor !== undefined) {
    found.push(`Leadership of ${cluster(c)} would be moved from ${pod(c)} to ${successor} first.`);
  }
  return found.map(oneLine).filter((text) => text !== '');
}

/** Returns the warnings about the cluster that both allows and denials carry. */
function clusterWarnings(c: Case): readonly string[] {
  if (c.view === null) return [];
  const found: string[] = [];
  // The decision is about the member that answers, so a wrong address would protect the wrong pod.
  const other = nameOfAnotherPod(c);
  if (other !== null) {
    found.push(
      `The member that answers for pod ${pod(c)} calls itself ${other}: check the addresses of EtcdGuard ${guardName(c)}.`,
    );
  }
  const shared = sharedAddress(c.situation.pods);
  if (shared !== null) found.push(`${shared}: only one member can be asked there.`);
  const full = c.view.noSpace;
  if (full.length > 0) {
    found.push(
      `${cluster(c)} has a NOSPACE alarm (member ${names(full)}): it refuses writes until it is defragmented and disarmed.`,
    );
  }
  return found;
}

/**
 * Returns the name of the member that answers for the target if another guarded pod has that name;
 * otherwise null.
 */
function nameOfAnotherPod({ answer, situation }: Case): string | null {
  if (answer?.kind !== 'status') return null;
  const name = answer.list?.find(({ id }) => id === answer.id)?.name;
  if (name === undefined || name === situation.target.name) return null;
  return situation.pods.some((one) => one.name === name) ? name : null;
}
