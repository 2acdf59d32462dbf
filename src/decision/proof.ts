import { isLeader, type ViewForRules, type MemberView } from './cluster-view.ts';
import { UNNAMED_LEADER } from './member-id.ts';
import { hasTooFewVoters, countRequiredVoters, isAskedByMetrics, type RuleContext } from './rule-context.ts';
import type { ProofAnswerForRules } from './situation.ts';
import type { ProofStep } from './verdict.ts';
import { NO_ANSWER, type Cause } from './cause.ts';

/** How one voter has failed the proof. */
type VoterFailure =
  | { readonly kind: 'ReadNotServed'; readonly cause: Cause }
  | { readonly kind: 'NoStatusAfterRead' | 'OtherIdentity' | 'OtherLeader' | 'UnnamedLeader' };

/** Why the remaining members have not shown that they can keep working without the target, the pod under review. */
export type ProofFailure =
  | { readonly kind: 'NoLeader' | 'LeaderDisrupted' | 'JustElected' | 'NoVoterLeft' | 'NotConnected' }
  | (VoterFailure & { readonly pods: readonly string[] });

/**
 * Evaluates the proof described in docs/dev/decision.md. A voter passes if it served a linearizable read and still named
 * the same leader afterwards. Enough remaining healthy voters must pass: as many as the cluster's quorum, or all of
 * them if fewer remain. The leader must be neither terminating nor reserved, except as `mustAwaitLeader` says.
 * Returns null if the proof holds.
 */
export function findProofFailure(context: RuleContext): ProofFailure | null {
  const { view } = context;
  if (view === null || view.leader.kind !== 'confirmed') return { kind: 'NoLeader' };
  const leader = view.members.find(({ id }) => isLeader(view, id));
  // The target's own reservation is no disruption, so a target that leads and is reserved passes this check.
  if (leader === undefined || mustAwaitLeader(leader, context)) return { kind: 'LeaderDisrupted' };
  if (context.memberId !== leader.id && isNamedLeaderAfterReads(context)) return { kind: 'JustElected' };
  return findFailureOfVoters(leader, view, context);
}

function findFailureOfVoters(leader: MemberView, view: ViewForRules, context: RuleContext): ProofFailure | null {
  const { remainingHealthyVoters } = context;
  const failures = remainingHealthyVoters.flatMap((member) => findVoterFailure(member, view, context) ?? []);
  const provenCount = remainingHealthyVoters.length - failures.length;
  const requiredCount = Math.min(view.quorum, remainingHealthyVoters.length);
  // The proof fails if no voter would remain.
  if (provenCount === 0 || provenCount < requiredCount) return failures[0] ?? { kind: 'NoVoterLeft' };
  return lacksSuccessor(leader, requiredCount, context) ? { kind: 'NotConnected' } : null;
}

/**
 * True if the leader's pod is about to go, and the target has to wait for its successor.
 *
 * By metrics, a reserved leader keeps leading until its pod is deleted, and a PDB may hold that up until the target is
 * replaced. So a target that is not healthy or not Ready need not wait for it. A healthy one may be its successor.
 */
function mustAwaitLeader(leader: MemberView, context: RuleContext): boolean {
  const { pods, target } = context.situation;
  const isUnready = pods.some(({ name, unready }) => name === target.name && unready);
  const isBroken = isUnready || context.member?.health !== 'Healthy';
  const mayPass = isAskedByMetrics(context) && leader.problem?.kind === 'Reserved' && isBroken;
  return leader.isDisrupted && !mayPass;
}

/**
 * True if the leader leaves without a transfer by etcd-guard, and no proven voter is connected to enough others to be
 * elected. Their reads show only that each of them reaches the leader.
 */
function lacksSuccessor(leader: MemberView, requiredCount: number, context: RuleContext): boolean {
  if (!isAskedByMetrics(context) || (context.memberId !== leader.id && !leader.isDisrupted)) return false;
  const voters = listProvenVoters(context);
  const reportsLink = (from: MemberView, to: MemberView) =>
    from.pods.some((pod) => context.situation.proof?.get(pod)?.connectedPeers?.includes(to.id));
  // etcd 3.5 can report a connected peer as disconnected, so one side's report is enough.
  const countVotes = (candidate: MemberView) =>
    voters.filter((voter) => voter === candidate || reportsLink(voter, candidate) || reportsLink(candidate, voter))
      .length;
  return !voters.some((candidate) => countVotes(candidate) >= requiredCount);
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
