/** Decides whether a PersistentVolumeClaim with etcd data may be deleted. The decision table is `ROWS`. */
import { isExempt, mayBeGarbageCollector } from '../decision/callers.ts';
import { isInForce } from '../decision/etcd-access.ts';
import type { RuleContext } from '../decision/rule-context.ts';
import {
  hasQuorum,
  buildClusterView,
  findRemainingVoters,
  type ClusterView,
  type MemberView,
  type ViewForRules,
  isLeader,
  isDisruption,
} from '../decision/cluster-view.ts';
import { findNewerData, CORRUPT_ALARM_WITHOUT_MEMBER, type LastCopyRisk } from '../decision/last-copy.ts';
import type { MemberId } from '../decision/member-id.ts';
import type { DeletionProtector } from '../decision/messages/deletion-protection.ts';
import { isAllowedAsOperator } from '../decision/operator.ts';
import { findProofFailure, buildProofStep, type ProofFailure } from '../decision/proof.ts';
import { isBreakGlassActive } from '../decision/rules/break-glass.ts';
import type {
  BreakGlass,
  CustomResourceOwner,
  DataRecord,
  Reason,
  Situation,
  SituationForRules,
  VolumeFacts,
} from '../decision/situation.ts';
import type { QueryStep, ProofStep } from '../decision/verdict.ts';
import { buildFactsFromName } from '../kubernetes/members/pod-facts.ts';

/** The reasons of the decision table for pods that also apply to claims, plus `DataInUse`. */
export type ClaimReason =
  | Exclude<Reason, 'PreconditionStale' | 'KnownDown' | 'LeaderProtected' | 'Spared'>
  | 'DataInUse';

/** A PersistentVolumeClaim that is to be deleted. */
interface ClaimForRules {
  readonly namespace: string;
  readonly name: string;
  readonly terminating: boolean;
  /** True if the claim has never had a volume. */
  readonly hasNoVolume: boolean;
  /** True if the claim's phase is Lost: its PersistentVolume is gone. A member may still run on the disk behind it. */
  readonly isVolumeLost: boolean;
  readonly breakGlass: BreakGlass | null;
  /** The custom resource that is the claim's controller; absent if there is none. */
  readonly customOwner?: CustomResourceOwner;
  /** The pods that keep etcd data on the claim, including those about to be created. */
  readonly pods: readonly string[];
  /** True if all of `pods` lose their data anyway, because another of their claims is being deleted. */
  readonly dataAlreadyLost: boolean;
  /** True if none of `pods` shows a sign of running etcd. */
  readonly noSignOfEtcd: boolean;
  /** The claim's entry in `status.volumes`; absent if it has none. */
  readonly dataRecord?: DataRecord;
  /** Set if no pod uses the claim or is about to. Then `pods` holds the last pod that `status.volumes` recorded. */
  readonly unused?: true;
  /**
   * Set if no StatefulSet will create a pod for the claim, and etcd's pods are gone. Under `shutdown: Allow` it is
   * enough that they are going.
   */
  readonly shutDown?: true;
  /** The EtcdGuard whose deletion protection keeps the claim; absent if none does. */
  readonly protectedBy?: DeletionProtector | undefined;
  /** True if that EtcdGuard's record of the claim says that its member was removed from etcd. */
  readonly memberRemoved?: boolean;
}

/** A claim with the facts that only messages use. */
export interface ClaimFacts extends ClaimForRules {
  readonly dataRecord?: VolumeFacts;
}

/** Everything that a verdict on a claim may depend on. */
interface ClaimSituationForRules extends Omit<SituationForRules, 'target' | 'request' | 'handOff'> {
  readonly claim: ClaimForRules;
  readonly request: Pick<Situation['request'], 'user' | 'dryRun'>;
}

/** All inputs of a decision about a claim, and of its messages. */
export interface ClaimSituation extends Omit<Situation, 'target' | 'request' | 'handOff'> {
  readonly claim: ClaimFacts;
  readonly request: ClaimSituationForRules['request'];
}

/** A claim's situation together with what is derived from etcd's answers. */
interface EvaluationForRules {
  readonly situation: ClaimSituationForRules;
  /** The state of the cluster according to its members' answers; null if etcd has not been queried. */
  readonly view: ViewForRules | null;
  /** The members whose data is, or may be, on the claim. */
  readonly members: readonly MemberView[];
  /** Healthy voters that would keep their data. */
  readonly remainingHealthyVoters: readonly MemberView[];
  /** Voters that would keep their data, and are unhealthy only because they lag. */
  readonly laggingVoters: readonly MemberView[];
  /** Why the remaining voters could not prove that they have all data. Null if they proved it, or were not asked. */
  readonly proofFailure: ProofFailure | null;
  /** Why the claim may hold the last good copy although a quorum answers; null if nothing suggests that. */
  readonly lastCopyRisk: LastCopyRisk | null;
}

/** An evaluation with the facts that only messages use. */
export interface ClaimEvaluation extends EvaluationForRules {
  readonly situation: ClaimSituation;
  readonly view: ClusterView | null;
}

export interface ClaimDecision {
  readonly kind: 'allow' | 'deny';
  readonly reason: ClaimReason | 'DeletionProtected';
  /** True if a reservation has to be written before the deletion is allowed. */
  readonly reserve: boolean;
  readonly evaluation: ClaimEvaluation;
  /** The reason of the row that denied the claim, if the operator is allowed or the reason is `DeletionProtected`. */
  readonly overriddenReason?: ClaimReason;
}

interface Row {
  /** The name by which the specification, comments and tests cite the row. */
  readonly name: string;
  readonly reason: ClaimReason;
  /** The condition in words, as docs/dev/decision.md prints it. "It" is the claim. */
  readonly when: string;
  readonly kind: ClaimDecision['kind'];
  /** Set if a deletion that this row allows needs a reservation. */
  readonly reserves?: true;
  /** Returns whether the row matches, or the query to etcd that is needed to find out. */
  readonly applies: (evaluation: EvaluationForRules) => boolean | QueryStep | ProofStep;
}

/** Tells the caller to query etcd's members and then to call `decideClaim` again. */
const QUERY_STEP: QueryStep = { kind: 'ask' };

/**
 * The decision table for claims; the first matching row wins. `quorum: Warn` and `unknown: Allow` have no effect here,
 * because they accept downtime but not data loss. docs/dev/decision.md lists the same rows.
 *
 * The rows reuse the reason codes of pod deletions, so two codes don't read literally. `NotRunningHere` means that no
 * running etcd uses the claim. `NothingToLose` means that the other voters have all of the claim's data.
 */
export const ROWS: readonly Row[] = [
  {
    name: 'pvc-not-guarded',
    reason: 'NotGuarded',
    when: 'no pod that an EtcdGuard selects keeps its data on it',
    kind: 'allow',
    applies: ({ situation: { guards } }) => guards.length === 0,
  },
  {
    name: 'pvc-terminating',
    reason: 'AlreadyGoing',
    when: 'it is being deleted already, or another PVC of the same member is',
    kind: 'allow',
    applies: ({ situation: { claim } }) => claim.terminating || claim.dataAlreadyLost,
  },
  {
    name: 'pvc-not-in-use',
    reason: 'NotRunningHere',
    when: 'it has never had a volume; or it has lost its volume, and no pod of it is Ready or answers; or its etcd cluster is shut down, no operator might still need it, and it is not protected (with a warning)',
    kind: 'allow',
    applies: (evaluation) =>
      evaluation.situation.claim.hasNoVolume || isFreedByShutdown(evaluation.situation) || isLostAndIdle(evaluation),
  },
  {
    name: 'pvc-suspended',
    reason: 'Suspended',
    when: 'each EtcdGuard of its pods has `spec.suspend: true`, and it is not protected',
    kind: 'allow',
    applies: ({ situation }) => isSuspended(situation),
  },
  {
    name: 'pvc-break-glass',
    reason: 'BreakGlass',
    when: 'a person annotated the PVC itself with a reason, and the annotation has not expired',
    kind: 'allow',
    applies: ({ situation: { claim, nowMs } }) => isBreakGlassActive(claim.breakGlass, nowMs),
  },
  {
    name: 'pvc-exempt-caller',
    reason: 'ExemptCaller',
    when: 'each EtcdGuard of its pods names the caller in `policy.exempt`',
    kind: 'allow',
    applies: ({ situation: { request, guards } }) => isExempt(request.user, guards),
  },
  {
    name: 'pvc-ambiguous-guard',
    reason: 'AmbiguousGuard',
    when: 'more than one EtcdGuard selects its pods',
    kind: 'deny',
    applies: ({ situation: { guards } }) => guards.length > 1,
  },
  {
    name: 'pvc-no-sign-of-etcd',
    reason: 'NotAMember',
    when: 'its pods show no sign of etcd, no pod of its EtcdGuard answers, that EtcdGuard has never seen a quorum, and it is not protected',
    kind: 'allow',
    reserves: true,
    applies: (evaluation) =>
      evaluation.situation.claim.noSignOfEtcd && areAllSilent(evaluation) && hasNeverSeenQuorum(evaluation),
  },
  {
    name: 'pvc-quorum-never-seen',
    reason: 'Unverifiable',
    when: 'the policy is `unknown: AllowUntilSeen`, no quorum of this cluster has ever answered, etcd is not known to be leaderless, and it is not protected',
    kind: 'allow',
    reserves: true,
    applies: (evaluation) =>
      evaluation.situation.guards[0]?.policy.unknown === 'AllowUntilSeen' && hasNeverSeenQuorum(evaluation),
  },
  {
    name: 'pvc-unverifiable',
    reason: 'Unverifiable',
    when: 'etcd can’t be evaluated: time ran out, its members don’t agree on a member list, or no quorum names a leader. Or the PVC may hold the [last good copy](#the-last-good-copy)',
    kind: 'deny',
    applies: (evaluation) => evaluation.lastCopyRisk !== null || isUnverifiable(evaluation),
  },
  {
    name: 'pvc-not-a-member',
    reason: 'NotAMember',
    when: 'its member is not in the member list, as after `etcdctl member remove`, or runs on another volume',
    kind: 'allow',
    applies: ({ view, members }) => view?.memberListState === 'agreed' && members.length === 0,
  },
  {
    name: 'pvc-learner',
    reason: 'Learner',
    when: 'its member has no vote',
    kind: 'allow',
    applies: ({ view, members }) => view?.memberListState === 'agreed' && members.every(({ learner }) => learner),
  },
  {
    name: 'pvc-quorum-lost',
    reason: 'QuorumLost',
    when: 'voters answer, but none reports a leader: the PVC may hold the last copy',
    kind: 'deny',
    applies: ({ view }) => view?.leader.kind === 'leaderless',
  },
  {
    name: 'pvc-quorum-at-risk',
    reason: 'QuorumAtRisk',
    when: 'fewer healthy voters than the quorum would keep their data',
    kind: 'deny',
    applies: hasTooFewVoters,
  },
  {
    name: 'pvc-in-use',
    reason: 'DataInUse',
    when: 'its member leads, or answers and follows, or its pod is Ready: the member has to leave the member list first',
    kind: 'deny',
    applies: (evaluation) =>
      isPodReady(evaluation) ||
      evaluation.members.some((member) => !member.learner && isServing(member, evaluation.view)),
  },
  {
    name: 'pvc-quorum-check',
    reason: 'Unverifiable',
    when: 'the quorum check has not shown that the other voters have all of the data, or no reservation can be written',
    kind: 'deny',
    applies: (evaluation) => {
      const { proof, obstacle } = evaluation.situation;
      return proof === null && obstacle === null
        ? buildClaimProofStep(evaluation)
        : obstacle !== null || evaluation.proofFailure !== null;
    },
  },
  {
    name: 'pvc-unhealthy-voter',
    reason: 'NothingToLose',
    when: 'its member is an unhealthy voter, and a quorum of the other voters has all of its data',
    kind: 'allow',
    reserves: true,
    applies: () => true,
  },
];

/** Returns the decision on a claim, or the query to etcd that is needed first. Does no I/O. */
export function decideClaim(situation: ClaimSituation): ClaimDecision | QueryStep | ProofStep {
  const withoutProof = evaluateClaim(situation);
  const evaluation = { ...withoutProof, proofFailure: findClaimProofFailure(withoutProof) };
  if (isKeptFromCollector(situation)) return { kind: 'deny', reason: 'DeletionProtected', reserve: false, evaluation };
  for (const { applies, kind, reason, reserves = false } of ROWS) {
    const match = applies(evaluation);
    if (match === false) continue;
    if (match !== true) return match;
    if (kind === 'deny') return deny(reason, evaluation);
    return { kind, reason, reserve: reserves && !situation.request.dryRun, evaluation };
  }
  throw new Error('the last row applies to everything');
}

/**
 * True if the garbage collector asks for a protected claim whose member was not removed from etcd. It retries for ever,
 * so it would find a moment in which that member is down, long after anybody meant the deletion.
 */
function isKeptFromCollector({ claim, request, guards, nowMs }: ClaimSituationForRules): boolean {
  if (claim.protectedBy === undefined || !mayBeGarbageCollector(request.user)) return false;
  const isOverridden = isBreakGlassActive(claim.breakGlass, nowMs) || isExempt(request.user, guards);
  return claim.memberRemoved !== true && !claim.terminating && !isOverridden;
}

/** Returns the decision for a row that denies: etcd's operator is let through, unless the claim is protected. */
function deny(reason: ClaimReason, evaluation: ClaimEvaluation): ClaimDecision {
  const { situation } = evaluation;
  const { protectedBy, ...claim } = situation.claim;
  const denial = { kind: 'deny', reason, reserve: false, evaluation } as const;
  if (protectedBy === undefined) return isAllowedAsOperator(situation) ? allowOperator(reason, evaluation) : denial;
  // Name the protection where it is the obstacle, so that nobody turns it off in vain.
  const isObstacle = claim.shutDown === true || decideClaim({ ...situation, claim }).kind === 'allow';
  return isObstacle ? { ...denial, reason: 'DeletionProtected', overriddenReason: reason } : denial;
}

/**
 * True if etcd is shut down, and nothing keeps the claim. An operator might have removed the pods only temporarily, so
 * its claims go only once their owner is deleted.
 */
function isFreedByShutdown({ claim, request, guards }: ClaimSituationForRules): boolean {
  const isCollected = mayBeGarbageCollector(request.user) && guards.every(({ policy }) => policy.shutdown === 'Allow');
  const isKept = claim.protectedBy !== undefined || (claim.customOwner !== undefined && !isCollected);
  return claim.shutDown === true && !isKept;
}

function isSuspended({ claim, guards }: ClaimSituationForRules): boolean {
  return claim.protectedBy === undefined && guards.every(({ suspended }) => suspended === true);
}

/** True if the claim has lost its PersistentVolume, and no member shows that it still runs on that disk. */
function isLostAndIdle(evaluation: EvaluationForRules): boolean | QueryStep {
  const { claim, guards, answers, obstacle } = evaluation.situation;
  if (!claim.isVolumeLost || isPodReady(evaluation)) return false;
  if (claim.unused === true) return true;
  // The survivor of a lost quorum is not Ready, but answers.
  if (answers !== null) return claim.pods.every((pod) => (answers.get(pod)?.kind ?? 'silent') === 'silent');
  const canAsk = obstacle === null && guards.length === 1 && !isSuspended(evaluation.situation);
  return canAsk && QUERY_STEP;
}

/** Allows etcd's operator a deletion that the table denies. Asks for a reservation if the ledger can be written. */
function allowOperator(overriddenReason: ClaimReason, evaluation: ClaimEvaluation): ClaimDecision {
  const { request, obstacle } = evaluation.situation;
  const reserve = !request.dryRun && obstacle === null;
  return { kind: 'allow', reason: 'ExemptCaller', reserve, evaluation, overriddenReason };
}

function evaluateClaim(situation: ClaimSituation): ClaimEvaluation {
  const { guards, pods, reservations, answers, proof, claim } = situation;
  const [guard] = guards;
  const defaults = {
    situation,
    view: null,
    members: [],
    remainingHealthyVoters: [],
    laggingVoters: [],
    proofFailure: null,
    lastCopyRisk: null,
  };
  if (guard === undefined || answers === null) return defaults;
  const view = buildClusterView({ guard, pods, reservations }, answers, proof);
  const ids = getMemberIds(claim, view);
  const members = view.members.filter(({ id }) => ids.includes(id));
  const { healthy: remainingHealthyVoters, lagging: laggingVoters } = findRemainingVoters(view, ids);
  // For an unused claim, `claim.pods` names its former pod. Leave that pod out: it may run on another volume by now.
  const volume = { pods: claim.unused ? [] : claim.pods, dataRecord: claim.dataRecord };
  // If a CORRUPT alarm names no member, the other voters may be the ones with the damaged data.
  const mayBeUndamagedCopy = view.hasCorruptAlarmWithoutMember === true && members.some(({ learner }) => !learner);
  const lastCopyRisk =
    findNewerData(volume, view, answers, proof) ?? (mayBeUndamagedCopy ? CORRUPT_ALARM_WITHOUT_MEMBER : null);
  return { ...defaults, view, members, remainingHealthyVoters, laggingVoters, lastCopyRisk };
}

/** Returns the ids of the members whose data may be on the claim. A null means that a pod might run no member. */
function getMemberIds(claim: ClaimFacts, view: ViewForRules): readonly (MemberId | null)[] {
  // Several members may share a claim (ReadWriteMany), and a pod that does not answer may match several members.
  if (claim.unused !== true) return claim.pods.flatMap((pod) => view.candidateMemberIds(pod));
  // No pod uses the claim. So if the recorded member answers (`lag` is not null), its data is on another volume.
  const member = view.members.find(({ id }) => id === claim.dataRecord?.member);
  return member?.lag === null ? [member.id] : [];
}

/** True if a pod that uses the claim is Ready. Such a pod serves clients even if etcd-guard can't reach it. */
export function isPodReady({ situation: { claim, pods } }: EvaluationForRules): boolean {
  return claim.unused !== true && pods.some(({ name, ready }) => ready === true && claim.pods.includes(name));
}

/**
 * True if no quorum of this cluster has ever answered, and no quorum answers now. When the reservation is written, the
 * compare-and-swap on the ledger ensures that no other review has seen a quorum in the meantime.
 */
function hasNeverSeenQuorum({ situation, view }: EvaluationForRules): boolean | QueryStep {
  const { guards, obstacle, claim } = situation;
  // A claim is protected from its member's first answer on, whether or not a quorum has answered.
  if (guards[0] === undefined || isInForce(guards[0]) || claim.protectedBy !== undefined) return false;
  // After a transient failure, the next attempt may well see a quorum.
  if (obstacle !== null && obstacle.kind !== 'Misconfigured') return false;
  if (view === null) return obstacle === null ? QUERY_STEP : true;
  // Members that answer without a leader show that an etcd exists, and may hold the last copy of its data.
  return !hasQuorum(view) && view.leader.kind !== 'leaderless';
}

function areAllSilent({ situation: { answers } }: EvaluationForRules): boolean {
  return [...(answers?.values() ?? [])].every(({ kind }) => kind === 'silent');
}

function isUnverifiable({ situation, view }: EvaluationForRules): boolean | QueryStep {
  if (view === null) return situation.obstacle === null ? QUERY_STEP : true;
  if (view.leader.kind === 'leaderless') return false;
  return view.memberListState !== 'agreed' || view.leader.kind !== 'confirmed';
}

/**
 * True if too few healthy voters would keep their data. If the lagging voters would make up the difference, asks for a
 * proof first: a voter that serves the linearizable read no longer counts as lagging.
 */
function hasTooFewVoters(evaluation: EvaluationForRules): boolean | ProofStep {
  const { situation, view, remainingHealthyVoters, laggingVoters } = evaluation;
  const needed = view?.quorum ?? 0;
  if (remainingHealthyVoters.length >= needed) return false;
  const { proof, obstacle } = situation;
  const mayBeEnough = remainingHealthyVoters.length + laggingVoters.length >= needed;
  return proof === null && obstacle === null && mayBeEnough ? buildClaimProofStep(evaluation) : true;
}

/**
 * True if the member is serving. That includes a member whose pod is about to be deleted: it works until then, and the
 * writes that it acknowledges would be lost.
 */
function isServing(member: MemberView, view: ViewForRules | null): boolean {
  const { health, isOnlyLagging, problem } = member;
  const servesUntilDeleted = isDisruption(problem);
  return isLeader(view, member.id) || health === 'Healthy' || isOnlyLagging || servesUntilDeleted;
}

function buildClaimProofStep(evaluation: EvaluationForRules): ProofStep {
  return buildProofStep(buildRuleContext(evaluation, null));
}

function findClaimProofFailure(evaluation: EvaluationForRules): ProofFailure | null {
  if (evaluation.situation.proof === null) return null;
  // Learners are checked too: a learner may have been promoted and elected since the member list was read.
  const [failure = null] = evaluation.members.flatMap(
    ({ id }) => findProofFailure(buildRuleContext(evaluation, id)) ?? [],
  );
  return failure;
}

/**
 * Builds a RuleContext as if the member's pod were deleted along with its data, so that claims can reuse the proof of
 * the rules for pods.
 */
function buildRuleContext(evaluation: EvaluationForRules, memberId: MemberId | null): RuleContext {
  const { situation, view, remainingHealthyVoters, laggingVoters, members } = evaluation;
  const { namespace, name } = situation.claim;
  const pod = situation.claim.pods[0] ?? name;
  return {
    situation: {
      ...situation,
      request: { ...situation.request, operation: 'delete', preconditionUid: null },
      target: {
        ...buildFactsFromName(namespace, pod),
        data: { kind: 'lost', where: `on PVC ${name}`, viaClaimDeletion: true },
      },
      handOff: { kind: 'not-attempted' },
    },
    guard: situation.guards[0] ?? null,
    view,
    answer: situation.answers?.get(pod) ?? null,
    member: members.find(({ id }) => id === memberId) ?? null,
    memberId,
    candidateIds: members.map(({ id }) => id),
    remainingHealthyVoters,
    laggingVoters,
    targetReservation: null,
  };
}
