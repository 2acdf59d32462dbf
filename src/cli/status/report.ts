import { isDataOnly } from '../../decision/etcd-access.ts';
import { describeSeveralClusters } from '../../decision/messages/several-clusters.ts';
import { getMemberName, type ClusterView } from '../../decision/cluster-view.ts';
import type { Guard, Reason } from '../../decision/situation.ts';
import { describeMissingMemberList } from '../../decision/messages/format.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import type { DisplayedStatus } from '../../status/cluster-status.ts';
import { type StoredObject, describeAnswer, type Observation } from '../../status/observation.ts';
import { describeWeaknesses } from '../../status/weaknesses.ts';
import { toSentence, capitalize } from '../../text/sentence.ts';
import type { Column } from '../table.ts';
import { describeLastKnownVoters, getDisruptedPodsField } from './recorded-status.ts';
import { describeHealthProblem } from '../../decision/messages/causes.ts';
import type { TrialReport } from './trial.ts';

/**
 * The verdict that deleting a pod would get now. `decision` is null if it cannot be determined from
 * here.
 */
export interface PodReport {
  readonly pod: string;
  readonly decision: 'allow' | 'deny' | null;
  readonly reason: Reason | null;
  readonly message: string;
}

/** Returns the object for `-o json`, without status and managedFields. */
export function buildDocument(kind: string, object: StoredObject) {
  const { managedFields: _, ...metadata } = { managedFields: null, ...object.metadata };
  return { apiVersion: 'etcd-guard.io/v1alpha1', kind, metadata, spec: object['spec'] };
}

/** One guard in the output of `etcd-guard status -o json`. */
interface GuardItem extends ReturnType<typeof buildDocument> {
  readonly status: DisplayedStatus;
  /** Present if `status` is the EtcdGuard's stored status, not a live observation. `why` says why it is shown. */
  readonly recorded?: { readonly lastWritten: string | null; readonly why: string };
  readonly pods: readonly PodReport[];
  /** Present in audit mode, and while the EtcdGuard has the record of a trial. */
  readonly trial?: TrialReport;
}

/** A guard's JSON item, plus details that only the text output shows. */
export interface GuardReport {
  /** The guard's `NAMESPACE/NAME`, such as `default/etcd`. */
  readonly title: string;
  readonly item: GuardItem;
  /** Each pod's answer, if the members agree on no member list. Otherwise null. */
  readonly memberAnswers: ReadonlyMap<string, string> | null;
  /** True if members answer but none names a leader. */
  readonly leaderless: boolean;
  /** Notes printed below the tables. */
  readonly notes: readonly string[];
  /** False if the cluster or any pod could not be judged. */
  readonly isConclusive: boolean;
}

/** An add-on's object, which is a row in the table of its kind. */
export interface ObjectReport {
  /** The kind's singular name, its key in `-o json`, and its table columns. */
  readonly kind: {
    readonly noun: string;
    readonly plural: string;
    readonly columns: readonly Column[];
  };
  /** The object's `NAMESPACE/NAME`. */
  readonly title: string;
  /** The table cells in column order. A cell may be empty. */
  readonly cells: Readonly<Record<string, string>>;
  /** The stored object, as printed by `etcd-guard status -o json`. */
  readonly item: ReturnType<typeof buildDocument> & { readonly status: unknown };
}

/** An etcd cluster that has no EtcdGuard. An entry of `skipped` in `-o json`. */
export interface SkippedCluster {
  readonly namespace: string;
  /** The name and kind of its StatefulSet or Service, or else of one of its pods. */
  readonly name: string;
  readonly kind: string;
  readonly reason: string;
  /** The cause and the next step, on one line. */
  readonly message: string;
}

/** An etcd cluster that a search of the pods has found, and that no EtcdGuard selects. */
export interface UnguardedCluster {
  readonly entry: SkippedCluster;
  /** Its pods, their owners and their Service, each as `Kind/name`. */
  readonly objects: readonly string[];
}

export interface StatusReport {
  readonly guards: readonly GuardReport[];
  /** The objects of add-ons, such as ExclusiveLocks. */
  readonly addOnObjects: readonly ObjectReport[];
  readonly skipped?: readonly SkippedCluster[];
  /** Why `skipped` lacks what auto-protect has reported. */
  readonly skippedFailure?: string;
  /** Why `skipped` lacks the clusters that only a search of the pods finds. */
  readonly searchFailure?: string;
}

export function buildGuardReport(observation: Observation): GuardReport {
  const { object, view, status, answers } = observation;
  const pods = observation.pods.map(toPodReport);
  const hasAgreedMemberList = view?.memberListState === 'agreed';
  const memberAnswers = new Map(Array.from(answers, ([pod, answer]) => [pod, describeAnswer(answer)]));
  // Without an agreed member list, one note gives the cause for all pods.
  const failedChecks = hasAgreedMemberList ? describePodsWithoutVerdict(pods) : [];
  const showsLastKnownVoters = !hasAgreedMemberList && status.voters !== null;
  return {
    title: toObjectKey(observation.guard),
    item: {
      ...buildDocument('EtcdGuard', object),
      pods,
      status: { ...getDisruptedPodsField(object), ...status },
    },
    memberAnswers: view === null || hasAgreedMemberList ? null : memberAnswers,
    leaderless: view?.leader.kind === 'leaderless',
    notes: [
      // Where no member is asked, nothing has failed. The note on the condition Accepted says so.
      ...(isDataOnly(observation.guard) ? [] : listObservationNotes(observation)),
      ...failedChecks,
      ...(showsLastKnownVoters ? describeLastKnownVoters(object, Date.now()) : []),
    ],
    isConclusive: isConclusive(observation),
  };
}

function isConclusive({ guard, view, pods }: Observation): boolean {
  return (view?.memberListState === 'agreed' || isDataOnly(guard)) && haveVerdicts(pods, guard);
}

/** True if each pod has a verdict. Where only the data is kept, an allow without a check is all that is expected. */
export function haveVerdicts(pods: readonly PodReport[], guard: Guard): boolean {
  return pods.every((pod) => hasVerdict(pod) || (isDataOnly(guard) && pod.decision === 'allow'));
}

/** Keeps only the fields that are printed in `pods`. */
export function toPodReport({ pod, decision, reason, message }: PodReport): PodReport {
  return { pod, decision, reason, message };
}

function hasVerdict({ decision, reason }: PodReport): boolean {
  return decision !== null && reason !== 'Unverifiable';
}

function listObservationNotes({ view, answers, failure, status, nextSteps }: Observation): readonly string[] {
  if (view === null) return [`The cluster can't be queried: ${failure}.`];
  const noPodsCondition = status.conditions.find(({ reason }) => reason === 'NoPodSelected');
  if (noPodsCondition !== undefined) return [toSentence(noPodsCondition.message)];
  const missingListNote = capitalize(describeMissingMemberList(view.memberListState) ?? '');
  if (view.memberListState === 'conflicting') {
    const { cause, advice } = describeSeveralClusters(answers);
    return [`${capitalize(cause)}. Next: ${advice}.`];
  }
  const leaderlessNote = view.leader.kind === 'leaderless' ? 'Voters answer, but none reports a leader.' : '';
  if (view.memberListState === 'no-quorum') return [`${missingListNote}. ${leaderlessNote}`.trim()];
  return [
    ...(view.leader.kind === 'leaderless' ? [leaderlessNote] : []),
    ...describeUnhealthyVoters(view),
    ...(nextSteps ? [toSentence(nextSteps)] : []),
    ...describeWeaknesses(status),
  ];
}

const MAX_LISTED_VOTERS = 9;

/** Returns one sentence per unhealthy voter. */
function describeUnhealthyVoters({ members }: ClusterView): readonly string[] {
  const unhealthy = members.filter(({ learner, health }) => !learner && health !== 'Healthy');
  const notes = unhealthy
    .slice(0, MAX_LISTED_VOTERS)
    .map((member) => `Voter ${getMemberName(member)} is not healthy: ${describeHealthProblem(member)}.`);
  const omittedCount = unhealthy.length - notes.length;
  return omittedCount > 0 ? [...notes, `And ${omittedCount} more voters are not healthy.`] : notes;
}

/** Reasons of the Accepted condition that appear nowhere else in the output. */
const REASONS_SHOWN_AS_NOTES: ReadonlySet<string> = new Set([
  'Suspended',
  'NeedsSecrets',
  'NamespaceNotLabelled',
  'WebhookNotRegistered',
  'NoSignOfEtcd',
  'OverlapsAnotherGuard',
  'FieldsIgnored',
  'CertificatesNotChecked',
  'NoEtcdInName',
]);

/** Returns the notes about the guard's spec. */
export function listSpecNotes(accepted: Observation['accepted']): readonly string[] {
  return REASONS_SHOWN_AS_NOTES.has(accepted.reason) ? [toSentence(accepted.message)] : [];
}

const MAX_LISTED_MESSAGES = 3;

/** Returns one note per distinct message among the pods that could not be checked. */
export function describePodsWithoutVerdict(pods: readonly PodReport[]): readonly string[] {
  const podsWithoutVerdict = pods.filter((pod) => !hasVerdict(pod));
  const byMessage = Map.groupBy(podsWithoutVerdict, ({ message }) => message);
  const notes = Array.from(byMessage, ([message, group]) => `${group.map(({ pod }) => pod).join(', ')}: ${message}`);
  const omittedCount = notes.length - MAX_LISTED_MESSAGES;
  if (omittedCount <= 0) return notes;
  return [...notes.slice(0, MAX_LISTED_MESSAGES), `And ${omittedCount} more like that: see -o json.`];
}
