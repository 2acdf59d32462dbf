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

/** What a delete of one pod would get now; null: that can't be told from here. */
export interface ShownPod {
  readonly pod: string;
  readonly decision: 'allow' | 'deny' | null;
  readonly reason: Reason | null;
  readonly message: string;
}

/** An object without its status, as `-o json` shows it: without what only the API server has a use for. */
export function documentOf(kind: string, object: StoredObject) {
  const { managedFields: _, ...metadata } = { managedFields: null, ...object.metadata };
  return { apiVersion: 'etcd-guard.io/v1alpha1', kind, metadata, spec: object['spec'] };
}

/** One guard in the output of `etcd-guard status -o json`. */
interface GuardItem extends ReturnType<typeof documentOf> {
  readonly status: ShownStatus;
  /** `status` is what the guard itself wrote down, and why; absent: it is of this moment. */
  readonly recorded?: { readonly lastWritten: string | null; readonly why: string };
  readonly pods: readonly ShownPod[];
}

/** A guard, and what only people are told about it. */
export interface Shown {
  /** `default/etcd` */
  readonly title: string;
  readonly item: GuardItem;
  /** What each pod's member said, where that makes no cluster; null: it does. */
  readonly said: ReadonlyMap<string, string> | null;
  /** Members answer, and none names a leader. */
  readonly leaderless: boolean;
  /** Sentences for below the tables. */
  readonly notes: readonly string[];
  /** false: its cluster can't be judged. */
  readonly sure: boolean;
}

/** An add-on's object, which is a row in the table of its kind. */
export interface ShownObject {
  /** What people call one, the key of all in `-o json`, and their table. */
  readonly kind: {
    readonly noun: string;
    readonly plural: string;
    readonly columns: readonly Column[];
  };
  /** `NAMESPACE/NAME` */
  readonly title: string;
  /** What the table shows of it, in the order of its columns; empty: there is nothing to say. */
  readonly facts: Readonly<Record<string, string>>;
  /** In the output of `etcd-guard status -o json`, as it is stored. */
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

/** A row of `pods`. */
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

/** Why the count of healthy voters is not that of all, one sentence each. */
function notHealthy({ members }: ClusterView): readonly string[] {
  const sick = members.filter(({ learner, health }) => !learner && health !== 'Healthy');
  const shown = sick
    .slice(0, VOTERS_SHOWN)
    .map((member) => `Voter ${memberName(member)} is not healthy: ${member.why}.`);
  const more = sick.length - shown.length;
  return more > 0 ? [...shown, `And ${more} more voters are not healthy.`] : shown;
}

/** What nothing else says of a guard. */
const NOTED: ReadonlySet<string> = new Set([
  'Suspended',
  'NamespaceNotLabelled',
  'WebhookNotRegistered',
  'NoSignOfEtcd',
  'OverlapsAnotherGuard',
  'FieldsIgnored',
  'CertificatesNotChecked',
]);

/** What is to be said of its spec. */
export function notesOnSpec({ accepted }: Pick<Observation, 'accepted'>): readonly string[] {
  return NOTED.has(accepted.reason) ? [sentence(accepted.message)] : [];
}

const REASONS_SHOWN = 3;

/** Why the API server's answers leave pods unjudged, a note for each reason; none where all were judged. */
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
