import { deadlineFor } from '../webhook/admission/deadline.ts';
import { currentView } from '../webhook/admission/expected-voters.ts';
import type { RoundOptions } from '../etcd/port.ts';
import type { GuardedCluster } from '../webhook/admission/guard-source.ts';
import type { PodSnapshot } from '../pods/pod.ts';
import type { ClusterView } from '../decision/cluster-view.ts';
import type { Answer, Guard, Operation, Reason } from '../decision/situation.ts';
import type { ObjectMeta } from '../cluster/api/api.ts';
import type { Unprotected } from '../cluster/guards/protection.ts';
import type { GuardName } from '../cluster/guards/guard-name.ts';
import type { Answered, ClusterStatus } from './cluster-status.ts';
import { outlastsDrain } from './drain.ts';
import { isConclusive, judgePod, REVIEW_MS, type Judges, unlessUnprotected } from './dry-run.ts';
import type { Acceptance } from './spec-acceptance.ts';
import type { Standing } from './weaknesses.ts';

/** An object as the API server has it, or as a file does: then it has no status. */
export interface StoredObject {
  readonly metadata: Partial<ObjectMeta>;
  readonly [field: string]: unknown;
}

/** A guard and its pods as they were just read, before etcd is asked. */
export interface GuardSnapshot {
  readonly object: StoredObject;
  /** No pod of it is about to go. */
  readonly cluster: GuardedCluster;
  /** Those that the guard selects. */
  readonly pods: readonly PodSnapshot[];
  /** null: the API server asks the webhook about its pods, as far as is known. */
  readonly unprotected: Unprotected | null;
  readonly accepted: Acceptance;
  /** null: etcd was not asked. `now` is RFC 3339. */
  readonly statusOf: (answered: Answered | null, now: string) => ClusterStatus;
}

/** What taking away a pod would get. */
export interface BriefVerdict {
  readonly decision: 'allow' | 'deny';
  readonly reason: Reason;
  /** One line, as the caller would read it. */
  readonly message: string;
}

/** What a delete of a pod would get at that moment. */
export interface PodVerdict extends BriefVerdict {
  readonly pod: string;
  /** null: it has none, or that is not known. */
  readonly node: string | null;
  /** What its eviction would get, as by the drain of its node; null: a drain leaves it there. */
  readonly drain: BriefVerdict | null;
  readonly terminating: boolean;
  /** Its deletion was allowed, and that still counts. */
  readonly reserved: boolean;
  /** false: no member answered, which may be so only from here. */
  readonly conclusive: boolean;
}

/** A guard and its cluster at one moment: whatever shows them is made of this. */
export interface Observation extends Omit<GuardSnapshot, 'cluster' | 'pods' | 'statusOf'> {
  readonly guard: Guard;
  /** Why its cluster can't be asked; null: it was. */
  readonly fault: string | null;
  readonly status: ClusterStatus;
  /** null: etcd was not asked. */
  readonly view: ClusterView | null;
  readonly answers: ReadonlyMap<string, Answer>;
  readonly pods: readonly PodVerdict[];
}

/**
 * Asks etcd, and judges a delete of each pod as a dry run. For people and programs that look on: a review reads
 * everything anew. A member is silent if it takes longer than a review of `timeoutMs` would wait.
 */
export async function observe(snapshot: GuardSnapshot, judges: Judges): Promise<Observation> {
  const { cluster, statusOf, pods: selected, ...rest } = snapshot;
  const [answered, pods] = await Promise.all([
    cluster.fault === undefined ? askMembers(cluster, judges.timeoutMs) : null,
    Promise.all(selected.map((pod) => verdictOn(pod, snapshot, judges))),
  ]);
  return {
    ...rest,
    guard: cluster.guard,
    fault: cluster.fault ?? null,
    status: statusOf(answered, new Date().toISOString()),
    view: answered?.view ?? null,
    answers: answered?.answers ?? new Map(),
    pods,
  };
}

/** Asks all members once, with the time that a review of `timeoutMs` would give each. */
export async function askMembers(
  cluster: GuardedCluster,
  timeoutMs = REVIEW_MS,
  options: RoundOptions = {},
): Promise<Answered> {
  const { fullMemberMs } = deadlineFor(timeoutMs, 0, () => 0);
  const answers = await cluster.etcd.ask(cluster.endpoints, fullMemberMs, options);
  // The status alone remembers how many voters there were: one read that fails must not make it forget.
  const view = await currentView(cluster, answers, fullMemberMs, cluster.formerVoters?.count);
  return { answers, view };
}

async function verdictOn(
  pod: PodSnapshot,
  { cluster: { reservations }, unprotected }: GuardSnapshot,
  judges: Judges,
): Promise<PodVerdict> {
  const { name, nodeName, terminating } = pod;
  const judge = async (operation: Operation) => {
    const finding = await judgePod(pod, operation, judges);
    const isAsked = operation === 'eviction' && unprotected?.pods !== undefined;
    const { decision, reason, message } = isAsked
      ? finding
      : unlessUnprotected(finding, name, unprotected);
    return { finding, verdict: { decision, reason: reason ?? finding.reason, message } };
  };
  const { finding, verdict } = await judge('delete');
  // In no other case does it matter which of the two is asked for.
  const differs = finding.reason === 'LeaderProtected' || unprotected?.pods?.includes(name);
  const evicted = differs && nodeName !== null ? (await judge('eviction')).verdict : verdict;
  return {
    pod: name,
    node: nodeName,
    drain: outlastsDrain(pod) ? null : evicted,
    ...verdict,
    terminating,
    reserved: reservations.some((one) => one.pod === name),
    conclusive: isConclusive(finding),
  };
}

/** What a member said, in a few words. */
export function answerWords(answer: Answer | undefined): string {
  if (answer === undefined) return 'no answer';
  if (answer.kind !== 'status') return answer.cause;
  return answer.leader === null ? 'names no leader' : `names ${answer.leader} leader`;
}

/** Says that nobody has answered from here, with what the first members said instead. */
export function unheardWords(answers: ReadonlyMap<string, Answer>): string {
  const causes = [...answers].slice(0, 3).map(([pod, answer]) => `${pod}: ${answerWords(answer)}`);
  return `no member answers from here (${causes.join(', ')})`;
}

/** A guard, and all that is known of it without asking. */
export interface ListedGuard extends GuardName {
  readonly standing: Standing;
}

/** The port to the guards, wherever they come from. */
export interface StatusSource {
  /** Looks that may begin within any second, for all clients together. */
  readonly looksPerSecond: number;
  /** Lists the guards from memory, in no order. */
  known(): readonly ListedGuard[];
  /** Asks etcd and judges each pod as a dry run; null: there is no such guard. Rejects with a sentence. */
  look(guard: GuardName): Promise<Observation | null>;
}
