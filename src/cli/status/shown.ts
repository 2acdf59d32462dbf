import { memberName, type ClusterView } from '../../decision/cluster-view.ts';
import type { Reason } from '../../decision/situation.ts';
import { whyNoList } from '../../decision/words/wording.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import type { ShownStatus } from '../../status/cluster-status.ts';
import { type StoredObject, answerWords, type Observation } from '../../status/observation.ts';
import { weaknessesOf } from '../../status/weaknesses.ts';
import { sentence, upperFirst } from '../../text/sentence.ts';
import type { Column } from '../table.ts';
import { lastKnownNote, ledgerIn } from './recorded-status.ts';

/**
 * The verdict that deleting a pod would get now. `decision` is null if it cannot be determined from
 * here.
 */
export interface ShownPod {
  readonly pod: string;
  readonly decision: 'allow' | 'deny' | null;
  readonly reason: Reason | null;
  readonly message: string;
}

/** Returns the object for `-o json`, without status and managedFields. */
export function documentOf(kind: string, object: StoredObject) {
  const { managedFields: _, ...metadata } = { managedFields: null, ...object.metadata };
  return { apiVersion: 'etcd-guard.io/v1alpha1', kind, metadata, spec: object['spec'] };
}

/** One guard in the output of `etcd-guard status -o json`. */
interface GuardItem extends ReturnType<typeof documentOf> {
  readonly status: ShownStatus;
  /** Present if `status` is the guard's recorded status instead of a live one, with the reason. */
  readonly recorded?: { readonly lastWritten: string | null; readonly why: string };
  readonly pods: readonly ShownPod[];
}

/** A guard's JSON item, plus details that only the text output shows. */
export interface Shown {
  /** `default/etcd` */
  readonly title: string;
  readonly item: GuardItem;
  /** Each pod's answer, if the members agree on no member list. Otherwise null. */
  readonly said: ReadonlyMap<string, string> | null;
  /** True if members answer but none names a leader. */
  readonly leaderless: boolean;
  /** Notes printed below the tables. */
  readonly notes: readonly string[];
  /** False if the cluster or any pod could not be judged. */
  readonly sure: boolean;
}

/** An add-on's object, which is a row in the table of its kind. */
export interface ShownObject {
  /** The kind's singular name, its key in `-o json`, and its table columns. */
  readonly kind: {
    readonly noun: string;
    readonly plural: string;
    readonly columns: readonly Column[];
  };
  /** `NAMESPACE/NAME` */
  readonly title: string;
  /** The table cells in column order. A cell may be empty. */
  readonly facts: Readonly<Record<string, string>>;
  /** The stored object, as printed by `etcd-guard status -o json`. */
  readonly item: ReturnType<typeof documentOf> & { readonly status: unknown };
}

export interface AllShown {
  readonly guards: readonly Shown[];
  readonly others: readonly ShownObject[];
}

export function shownObservation(seen: Observation): Shown {
  const { object, view, status, answers } = seen;
  const pods = seen.pods.map(podStatus);
  const isAgreed = view?.list === 'agreed';
  const said = new Map(Array.from(answers, ([pod, answer]) => [pod, answerWords(answer)]));
  const isFormer = !isAgreed && status.voters !== null;
  return {
    title: guardKey(seen.guard),
    item: {
      ...documentOf('EtcdGuard', object),
      pods,
      status: { ...ledgerIn(object), ...status },
    },
    said: view === null || isAgreed ? null : said,
    leaderless: view?.leader.kind === 'leaderless',
    notes: [...notesOn(seen), ...(isFormer ? lastKnownNote(object, Date.now()) : [])],
    sure: isAgreed && pods.every(isJudged),
  };
}

/** Keeps only the fields that are printed in `pods`. */
export function podStatus({ pod, decision, reason, message }: ShownPod): ShownPod {
  return { pod, decision, reason, message };
}

export function isJudged({ decision, reason }: ShownPod): boolean {
  return decision !== null && reason !== 'Unverifiable';
}

function notesOn({ view, fault, status, pods }: Observation): readonly string[] {
  if (view === null) return [`It can't be asked: ${fault}.`];
  const nothing = status.conditions.find(({ reason }) => reason === 'NoPodSelected');
  if (nothing !== undefined) return [sentence(nothing.message)];
  const noList = upperFirst(whyNoList(view.list) ?? '');
  if (view.list === 'several') return [`${noList}: the selector is too wide.`];
  const lost = view.leader.kind === 'leaderless' ? 'Voters answer, but none reports a leader.' : '';
  if (view.list === 'none') return [`${noList}. ${lost}`.trim()];
  const weak = weaknessesOf(
    view,
    pods.map(({ pod }) => pod),
  );
  return [
    ...(lost === '' ? [] : [lost]),
    ...notHealthy(view),
    ...weak.map((one) => sentence(one.sentence)),
  ];
}

const VOTERS_SHOWN = 9;

/** Returns one sentence per unhealthy voter. */
function notHealthy({ members }: ClusterView): readonly string[] {
  const sick = members.filter(({ learner, health }) => !learner && health !== 'Healthy');
  const shown = sick
    .slice(0, VOTERS_SHOWN)
    .map((member) => `Voter ${memberName(member)} is not healthy: ${member.why}.`);
  const more = sick.length - shown.length;
  return more > 0 ? [...shown, `And ${more} more voters are not healthy.`] : shown;
}

/** Reasons of the Accepted condition that appear nowhere else in the output. */
const NOTED: ReadonlySet<string> = new Set([
  'Suspended',
  'NamespaceNotLabelled',
  'WebhookNotRegistered',
  'NoSignOfEtcd',
  'OverlapsAnotherGuard',
  'FieldsIgnored',
  'CertificatesNotChecked',
]);

/** Returns the notes about the guard's spec. */
export function notesOnSpec({ accepted }: Pick<Observation, 'accepted'>): readonly string[] {
  return NOTED.has(accepted.reason) ? [sentence(accepted.message)] : [];
}

const REASONS_SHOWN = 3;

/** Returns one note per distinct message among the pods that the API server did not judge. */
export function whyNotJudged(pods: readonly ShownPod[]): readonly string[] {
  const unjudged = pods.filter((pod) => !isJudged(pod));
  const byMessage = Map.groupBy(unjudged, ({ message }) => message);
  const notes = Array.from(
    byMessage,
    ([message, same]) => `${same.map(({ pod }) => pod).join(', ')}: ${message}`,
  );
  const more = notes.length - REASONS_SHOWN;
  if (more <= 0) return notes;
  return [...notes.slice(0, REASONS_SHOWN), `And ${more} more like that: see -o json.`];
}
