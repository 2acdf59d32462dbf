import { createDeadline } from '../webhook/admission/deadline.ts';
import { readCurrentView } from '../webhook/admission/expected-voters.ts';
import type { RoundOptions } from '../etcd/types.ts';
import type { GuardedCluster } from '../webhook/admission/guard-source.ts';
import type { PodSnapshot } from '../pods/pod.ts';
import { hasQuorum, type ClusterView } from '../decision/cluster-view.ts';
import { UNNAMED_LEADER } from '../decision/member-id.ts';
import { isLeaderNamed } from '../decision/messages/missing-pods.ts';
import { formatMessageWithoutReason } from '../decision/rules/break-glass.ts';
import type { Answer, Guard, Operation, Reason } from '../decision/situation.ts';
import type { ObjectMeta } from '../kubernetes/api/api.ts';
import type { ProtectionGap } from '../kubernetes/guards/protection.ts';
import type { NamespacedName } from '../kubernetes/guards/names.ts';
import { describeStepsForCrashedVoter, type RoundResult, type ClusterStatus } from './cluster-status.ts';
import { checkByReadsIfInDoubt } from './check-by-reads.ts';
import { isSkippedByDrain, isVerifiedAllow, simulateDrain, type ReviewedPod } from './drain.ts';
import {
  isConclusive,
  reviewLocally,
  DEFAULT_REVIEW_TIMEOUT_MS,
  type DryRunOptions,
  overrideIfUnprotected,
} from './dry-run.ts';
import type { AcceptedCondition } from './accepted-condition.ts';
import type { Leftovers } from './leftovers/leftovers.ts';
import type { OverallHealth } from './weaknesses.ts';
import { describeCause } from '../decision/messages/causes.ts';

/** A guard object from the API server or from a file. One from a file has no status. */
export interface StoredObject {
  readonly metadata: Partial<ObjectMeta>;
  readonly [field: string]: unknown;
}

/** A freshly read guard and its pods, before etcd is asked. */
export interface GuardSnapshot {
  readonly object: StoredObject;
  /** The etcd cluster as a whole. Unlike in a review, it was not read for one particular pod. */
  readonly cluster: GuardedCluster;
  /** The pods that the guard selects. */
  readonly pods: readonly PodSnapshot[];
  /** Why deletions of these pods are not reviewed. Null if no such gap is known. */
  readonly protectionGap: ProtectionGap | null;
  readonly accepted: AcceptedCondition;
  /** Absent for guards from files. */
  readonly leftovers?: Leftovers;
  /** Builds the status from etcd's answers (null if etcd was not asked). `now` is RFC 3339. */
  readonly buildStatus: (roundResult: RoundResult | null, now: string) => ClusterStatus;
  /** Reads whether a data directory would block a recovery. Absent for guards from files. */
  readonly readDirectoryNotes?: () => Promise<readonly string[]>;
}

/** The verdict that deleting or evicting a pod would get. */
export interface BriefVerdict {
  readonly decision: 'allow' | 'deny';
  readonly reason: Reason;
  /** The one-line message that the caller would see. */
  readonly message: string;
}

/** The verdict that deleting a pod would get at the time of the observation. */
export interface PodVerdict extends BriefVerdict {
  readonly pod: string;
  /** The name of the pod's node. Null if the pod is not scheduled or its node is unknown. */
  readonly node: string | null;
  /** The verdict on its eviction when its whole node is drained. Null if a drain leaves the pod on its node. */
  readonly drain: BriefVerdict | null;
  readonly terminating: boolean;
  /** True if the pod has an active reservation. */
  readonly reserved: boolean;
  /** False if the review was Unverifiable or no voter answered. Silent voters may be running but out of reach. */
  readonly conclusive: boolean;
}

/** A guard and its cluster at one moment. The CLI and the status page are rendered from this. */
export interface Observation extends Omit<GuardSnapshot, 'cluster' | 'pods' | 'buildStatus' | 'readDirectoryNotes'> {
  readonly guard: Guard;
  /** Why etcd-guard could not query the members, or null if it did. */
  readonly failure: string | null;
  readonly status: ClusterStatus;
  /** The cluster as its members report it. Null if they were not queried. */
  readonly view: ClusterView | null;
  readonly answers: ReadonlyMap<string, Answer>;
  readonly pods: readonly PodVerdict[];
  /** Set only while etcd is down. */
  readonly statefulSets?: RoundResult['statefulSets'];
  /** The steps for a crashed voter, which the condition Healthy has too. */
  readonly nextSteps?: string | null;
}

interface ObserveOptions extends DryRunOptions {
  /** Saves reviews for a caller that doesn't show `drain`, which then ignores the other members on a pod's node. */
  readonly judgesPodsAlone?: true;
}

/**
 * Asks etcd and dry-runs the deletion of each pod. The result is for display only; a review reads
 * everything again. A member counts as not answering if a review with `timeoutMs` would not have
 * waited for it.
 */
export async function observe(snapshot: GuardSnapshot, dryRunOptions: ObserveOptions): Promise<Observation> {
  const { cluster, buildStatus, pods: _pods, readDirectoryNotes: _, ...rest } = snapshot;
  const [roundResult, pods] = await Promise.all([
    cluster.failure === undefined ? askMembers(cluster, dryRunOptions.timeoutMs) : null,
    dryRunPods(snapshot, dryRunOptions),
  ]);
  return {
    ...rest,
    guard: cluster.guard,
    failure: cluster.failure ?? null,
    status: buildStatus(roundResult, new Date().toISOString()),
    view: roundResult?.view ?? null,
    answers: roundResult?.answers ?? new Map(),
    pods,
    ...(roundResult && getRecoveryFacts(roundResult, snapshot)),
  };
}

function getRecoveryFacts(
  roundResult: RoundResult,
  { cluster: { guard, pods }, leftovers }: GuardSnapshot,
): Pick<Observation, 'statefulSets' | 'nextSteps'> {
  if (!hasQuorum(roundResult.view)) return { statefulSets: roundResult.statefulSets };
  const isReplacing = Boolean(leftovers?.conditions.ReplacementFinished);
  return { nextSteps: describeStepsForCrashedVoter({ ...roundResult, guard, pods }, isReplacing) };
}

/** Asks all members once, with the per-member timeout of a review that has `timeoutMs`. */
export async function askMembers(
  cluster: GuardedCluster,
  timeoutMs = DEFAULT_REVIEW_TIMEOUT_MS,
  options: RoundOptions = {},
): Promise<RoundResult> {
  // The deadline is created only to compute the per-member timeout, so its start time and clock are dummies.
  const { memberTimeoutMs } = createDeadline(timeoutMs, 0, () => 0);
  const answers = await cluster.etcd.ask(cluster.endpoints, memberTimeoutMs, options);
  // If the StatefulSet's replicas can't be read, keep expecting the former number of voters. Only the status stores
  // that number, so one failed read must not erase it.
  const view = await readCurrentView(cluster, answers, memberTimeoutMs, cluster.formerVoters?.count);
  const isDown = view.memberListState === 'no-quorum' && !isLeaderNamed(answers);
  const statefulSets =
    (isDown || mayNeedReplacement(view, answers)) && (await cluster.readStatefulSets?.(memberTimeoutMs));
  return {
    answers,
    ...(statefulSets && { statefulSets }),
    view: await checkByReadsIfInDoubt(cluster, { answers, view }, memberTimeoutMs, options),
  };
}

/** True if the status may advise a replacement, which depends on who owns the StatefulSet. */
function mayNeedReplacement(view: ClusterView, answers: RoundResult['answers']): boolean {
  const isPodStopped = [...answers.values()].some((answer) => answer.kind === 'silent' && answer.isStopped);
  return hasQuorum(view) && (isPodStopped || view.voters < view.expectedVoters);
}

/** A pod's verdicts if no other pod goes. `dryRun` is the result for its eviction. */
interface PodJudgedAlone extends ReviewedPod {
  readonly verdict: PodVerdict;
}

async function dryRunPods(snapshot: GuardSnapshot, options: ObserveOptions): Promise<readonly PodVerdict[]> {
  const pods = await Promise.all(snapshot.pods.map((pod) => dryRunVerdicts(pod, snapshot, options)));
  if (options.judgesPodsAlone) return pods.map(({ verdict }) => verdict);
  const evicted = pods.filter(({ verdict }) => verdict.node !== null && verdict.drain !== null);
  const nodes = [...Map.groupBy(evicted, ({ verdict }) => verdict.node).values()];
  const denials = await Promise.all(nodes.map((onNode) => listDenialsDuringDrain(onNode, options)));
  const denialByPod = new Map(denials.flat());
  return pods.map(({ verdict }) => ({ ...verdict, drain: denialByPod.get(verdict.pod) ?? verdict.drain }));
}

/** Returns the pods of one node that may be evicted alone, but not after the others, each with its denial. */
async function listDenialsDuringDrain(
  pods: readonly PodJudgedAlone[],
  options: DryRunOptions,
): Promise<readonly (readonly [pod: string, denial: BriefVerdict])[]> {
  const drained = await simulateDrain(pods, options);
  const first = drained.find(({ dryRun }) => isVerifiedAllow(dryRun));
  return drained.flatMap(({ pod, verdict, dryRun: { decision, reason, message } }) => {
    if (first === undefined || decision === 'allow' || verdict.drain?.decision === 'deny') return [];
    const denial: BriefVerdict =
      reason === 'Unverifiable'
        ? { decision, reason, message }
        : {
            decision,
            reason: 'QuorumAtRisk',
            message: `${pod.name} would have to wait until ${first.pod.name} is healthy on another node.`,
          };
    return [[pod.name, denial]];
  });
}

/** Dry-runs the deletion of the pod, and also its eviction if that might get a different verdict. */
async function dryRunVerdicts(
  pod: PodSnapshot,
  { cluster: { guard, reservations }, protectionGap }: GuardSnapshot,
  dryRunOptions: DryRunOptions,
): Promise<PodJudgedAlone> {
  const { name, nodeName, terminating } = pod;
  const dryRun = async (operation: Operation) => {
    const result = withoutOverrideReason(await reviewLocally(pod, operation, dryRunOptions), name);
    // If `protectionGap` lists individual pods, only their deletes bypass the webhook; their evictions are reviewed.
    const isReviewed = operation === 'eviction' && protectionGap?.pods !== undefined;
    const effective = isReviewed ? result : overrideIfUnprotected(result, name, protectionGap);
    const { decision, reason, message } = effective;
    return { result, effective, verdict: { decision, reason: reason ?? result.reason, message } };
  };
  const deletion = await dryRun('delete');
  // These are the only cases in which a delete and an eviction get different verdicts.
  const mayDiffer = deletion.result.reason === 'LeaderProtected' || protectionGap?.pods?.includes(name);
  const eviction = mayDiffer && nodeName !== null ? await dryRun('eviction') : deletion;
  const verdict = {
    pod: name,
    node: nodeName,
    drain: isSkippedByDrain(pod) ? null : eviction.verdict,
    ...deletion.verdict,
    terminating,
    reserved: reservations.some((reservation) => reservation.pod === name),
    conclusive: isConclusive(deletion.result),
  };
  return { pod, guard: guard.name, dryRun: eviction.effective, verdict };
}

/** The status page shows these messages without a login. */
function withoutOverrideReason<T extends BriefVerdict>(verdict: T, pod: string): T {
  return verdict.reason === 'BreakGlass' ? { ...verdict, message: formatMessageWithoutReason(pod) } : verdict;
}

/** Describes a member's answer in a few words. */
export function describeAnswer(answer: Answer | undefined): string {
  if (answer === undefined) return 'no answer';
  if (answer.kind !== 'status') return describeCause(answer.cause);
  if (answer.leader === UNNAMED_LEADER) return 'has a leader, but does not say which';
  return answer.leader === null ? 'names no leader' : `names ${answer.leader} leader`;
}

/** Builds the message that no member answered, with the causes for the first three. */
export function describeNoAnswers(answers: ReadonlyMap<string, Answer>): string {
  const causes = [...answers].slice(0, 3).map(([pod, answer]) => `${pod}: ${describeAnswer(answer)}`);
  return `no member answers from here (${causes.join(', ')})`;
}

/** A guard's name and last known health, which are available without asking etcd. */
export interface ListedGuard extends NamespacedName {
  readonly overallHealth: OverallHealth;
}

/** Provides guards and their observations, from Kubernetes or from files. */
export interface StatusSource {
  /** The maximum number of observations started per second, across all clients. */
  readonly observationsPerSecond: number;
  /** Lists the cached guards, in no particular order. */
  listGuards(): readonly ListedGuard[];
  /**
   * Asks etcd and dry-runs the deletion of each pod. Returns null if the guard does not exist.
   * Rejects with a message meant for users.
   */
  observe(guard: NamespacedName): Promise<Observation | null>;
}
