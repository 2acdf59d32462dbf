import { isLeader, type ClusterView, type MemberView } from './cluster-view.ts';
import { hasTooFewVoters, countRequiredVoters, type RuleContext } from './rule-context.ts';
import type { ProofAnswer } from './situation.ts';
import type { ProofStep } from './verdict.ts';

/** Whether the remaining members have shown that they can keep working without the target, the pod under review. */
export interface Proof {
  readonly holds: boolean;
  /** A short explanation if the proof fails; otherwise empty. */
  readonly why: string;
}

/**
 * Evaluates the proof described in docs/decision.md. A voter passes if it served a linearizable read and still named
 * the same leader afterwards. Enough remaining healthy voters must pass: as many as the cluster's quorum, or all of
 * them if fewer remain. The leader must be neither terminating nor reserved.
 */
export function evaluateProof(context: RuleContext): Proof {
  const { view, remainingHealthyVoters } = context;
  if (view === null || view.leader.kind !== 'confirmed') return { holds: false, why: 'no leader' };
  const leader = view.members.find(({ id }) => isLeader(view, id));
  // `disruptionReason` is set if the leader's pod is terminating or reserved. The target's own reservation does not
  // count, so a target that leads and is reserved passes this check.
  if (leader?.disruptionReason !== null) {
    return { holds: false, why: 'the leader is itself about to go' };
  }
  if (context.memberId !== leader.id && isNamedLeaderAfterReads(context)) {
    return { holds: false, why: 'it has just been elected leader' };
  }
  const failures = remainingHealthyVoters.flatMap(
    (member) => describeFailure(member, view, context) ?? [],
  );
  const provenCount = remainingHealthyVoters.length - failures.length;
  // The proof fails if no voter would remain.
  const holds =
    provenCount > 0 && provenCount >= Math.min(view.quorum, remainingHealthyVoters.length);
  return { holds, why: holds ? '' : (failures[0] ?? 'no healthy voter would be left') };
}

/** Returns the remaining healthy voters that have passed the proof. */
export function listProvenVoters(context: RuleContext): readonly MemberView[] {
  const { view, remainingHealthyVoters } = context;
  return remainingHealthyVoters.filter(
    (member) => view !== null && describeFailure(member, view, context) === null,
  );
}

/** Builds the step that requests a proof from the remaining healthy voters and the lagging voters. */
export function buildProofStep(context: RuleContext): ProofStep {
  const members = [...context.remainingHealthyVoters, ...context.laggingVoters];
  return { kind: 'prove', pods: members.flatMap((member) => getAnsweringPods(member, context)) };
}

/** True if no proof has been requested yet, no obstacle prevents the request, and enough voters could give one. */
export function canRequestProof(context: RuleContext): boolean {
  const { proof, obstacle } = context.situation;
  const possibleVoters = context.remainingHealthyVoters.length + context.laggingVoters.length;
  return proof === null && obstacle === null && possibleVoters >= countRequiredVoters(context);
}

/** True if too few healthy voters would remain, but enough would if the lagging ones pass the proof. */
export function dependsOnLaggingVoters(context: RuleContext): boolean {
  return hasTooFewVoters(context) && canRequestProof(context);
}

/**
 * Returns the member's pods that answered the Status request. `pods` may also hold a silent pod, which was matched to
 * the member by name or address, but such a pod can't serve a read.
 */
function getAnsweringPods({ pods }: MemberView, { situation }: RuleContext): readonly string[] {
  return pods.filter((pod) => situation.answers?.get(pod)?.kind === 'status');
}

/** True if any member names the target as leader after its read. */
function isNamedLeaderAfterReads({ memberId, view, situation }: RuleContext): boolean {
  if (memberId === null) return false;
  return [...(situation.proof ?? [])].some(
    ([, { statusAfterRead }]) =>
      statusAfterRead?.clusterId === view?.clusterId && statusAfterRead?.leader === memberId,
  );
}

/** Returns the member's name and how it has failed the proof, or null if it has passed. */
function describeFailure(
  member: MemberView,
  view: ClusterView,
  context: RuleContext,
): string | null {
  const pods = getAnsweringPods(member, context);
  const [failure] = pods.flatMap(
    (pod) => findProofFailure(context.situation.proof?.get(pod), member, view) ?? [],
  );
  return failure === undefined ? null : `${pods.join('/')} ${failure}`;
}

function findProofFailure(
  answer: ProofAnswer | undefined,
  member: MemberView,
  view: ClusterView,
): string | null {
  if (answer?.served !== true) {
    return `did not serve a linearizable read (${answer?.cause ?? 'no answer'})`;
  }
  const { statusAfterRead } = answer;
  if (statusAfterRead === null) return 'did not answer after its read';
  if (statusAfterRead.id !== member.id || statusAfterRead.clusterId !== view.clusterId)
    return 'changed its identity';
  return isLeader(view, statusAfterRead.leader) ? null : 'names another leader after its read';
}
