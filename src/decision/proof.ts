import { isLeader, type ViewForRules, type MemberView } from './cluster-view.ts';
import { UNNAMED_LEADER } from './member-id.ts';
import { hasTooFewVoters, countRequiredVoters, type RuleContext } from './rule-context.ts';
import type { ProofAnswerForRules } from './situation.ts';
import type { ProofStep } from './verdict.ts';
import { NO_ANSWER, type Cause } from './cause.ts';

/** How one voter has failed the proof. */
type VoterFailure =
  | { readonly kind: 'ReadNotServed'; readonly cause: Cause }
  | { readonly kind: 'NoStatusAfterRead' | 'OtherIdentity' | 'OtherLeader' | 'UnnamedLeader' };

/** Why the remaining members have not shown that they can keep working without the target, the pod under review. */
export type ProofFailure =
  | { readonly kind: 'NoLeader' | 'LeaderDisrupted' | 'JustElected' | 'NoVoterLeft' }
  | (VoterFailure & { readonly pods: readonly string[] });

/**
 * Evaluates the proof described in docs/dev/decision.md. A voter passes if it served a linearizable read and still named
 * the same leader afterwards. Enough remaining healthy voters must pass: as many as the cluster's quorum, or all of
 * them if fewer remain. The leader must be neither terminating nor reserved. Returns null if the proof holds.
 */
export function findProofFailure(context: RuleContext): ProofFailure | null {
  const { view, remainingHealthyVoters } = context;
  if (view === null || view.leader.kind !== 'confirmed') return { kind: 'NoLeader' };
  const leader = view.members.find(({ id }) => isLeader(view, id));
  // The target's own reservation is no disruption, so a target that leads and is reserved passes this check.
  if (leader === undefined || leader.isDisrupted) return { kind: 'LeaderDisrupted' };
  if (context.memberId !== leader.id && isNamedLeaderAfterReads(context)) return { kind: 'JustElected' };
  const failures = remainingHealthyVoters.flatMap((member) => findVoterFailure(member, view, context) ?? []);
  const provenCount = remainingHealthyVoters.length - failures.length;
  // The proof fails if no voter would remain.
  const holds = provenCount > 0 && provenCount >= Math.min(view.quorum, remainingHealthyVoters.length);
  return holds ? null : (failures[0] ?? { kind: 'NoVoterLeft' });
}

/** Returns the remaining healthy voters that have passed the proof. */
export function listProvenVoters(context: RuleContext): readonly MemberView[] {
  const { view, remainingHealthyVoters } = context;
  return remainingHealthyVoters.filter((member) => view !== null && findVoterFailure(member, view, context) === null);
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
    ([, { statusAfterRead }]) => statusAfterRead?.clusterId === view?.clusterId && statusAfterRead?.leader === memberId,
  );
}

/** Returns how the member has failed the proof, or null if it has passed. */
function findVoterFailure(member: MemberView, view: ViewForRules, context: RuleContext): ProofFailure | null {
  const pods = getAnsweringPods(member, context);
  const [failure] = pods.flatMap((pod) => checkAnswer(context.situation.proof?.get(pod), member, view) ?? []);
  return failure === undefined ? null : { ...failure, pods };
}

function checkAnswer(
  answer: ProofAnswerForRules | undefined,
  member: MemberView,
  view: ViewForRules,
): VoterFailure | null {
  if (answer?.served !== true) return { kind: 'ReadNotServed', cause: answer?.cause ?? NO_ANSWER };
  const { statusAfterRead } = answer;
  if (statusAfterRead === null) return { kind: 'NoStatusAfterRead' };
  if (statusAfterRead.id !== member.id || statusAfterRead.clusterId !== view.clusterId)
    return { kind: 'OtherIdentity' };
  if (statusAfterRead.leader === UNNAMED_LEADER) return { kind: 'UnnamedLeader' };
  return isLeader(view, statusAfterRead.leader) ? null : { kind: 'OtherLeader' };
}
