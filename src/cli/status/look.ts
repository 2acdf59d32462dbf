import type { PodSnapshot } from '../../pods/pod.ts';
import type { ConfigOf } from '../options.ts';
import { ApiError } from '../../cluster/api/api.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import { shownIn } from '../../cluster/guards/guard-resource.ts';
import { heardNobody, unlessUnprotected } from '../../status/dry-run.ts';
import {
  unheardWords,
  observe,
  type GuardSnapshot,
  type Observation,
} from '../../status/observation.ts';
import { Semaphore } from '../../sharing/semaphore.ts';
import { sentence } from '../../text/sentence.ts';
import { askApiServer } from '../check/dry-run.ts';
import { explained } from '../command.ts';
import { isGuarding } from '../guards/guards.ts';
import type { CommandApi, Guards } from '../guards/access.ts';
import {
  whyNotJudged,
  isJudged,
  notesOnSpec,
  podStatus,
  shownObservation,
  documentOf,
  type AllShown,
  type ShownPod,
  type Shown,
} from './shown.ts';
import { lastKnownNote, lastWritten, recordedNote, unseenNote } from './recorded-status.ts';

/** Limits concurrent requests: clusters asked directly, or pods checked through the API server. */
const AT_ONCE = 8;

/** Selects the guards to show. A null namespace means all namespaces. */
export type StatusQuery = Pick<ConfigOf<'status'>, 'name' | 'namespace' | 'via'>;

/**
 * Reads the status of the guards and, unless one guard is named, the add-ons' objects. etcd gets
 * the same time as in a review with `timeoutMs`, which defaults to the API server's default
 * timeout.
 */
export async function lookAtAll(
  guards: Guards,
  { name, namespace, via }: StatusQuery,
  timeoutMs?: number,
): Promise<AllShown> {
  const asking = { guards, via, slots: new Semaphore(AT_ONCE), timeoutMs };
  const [shown, others = []] = await Promise.all([
    guards.find(namespace, name).then((all) => Promise.all(all.map((one) => look(one, asking)))),
    name === null ? guards.others?.(namespace) : [],
  ]);
  return { guards: shown, others };
}

interface Asking extends Pick<StatusQuery, 'via'> {
  readonly guards: Guards;
  readonly slots: Semaphore;
  readonly timeoutMs: number | undefined;
}

async function look(found: GuardSnapshot, asking: Asking): Promise<Shown> {
  const { guards, via, slots } = asking;
  const shown =
    via === 'webhook' && guards.api !== null
      ? await throughWebhook(found, guards.api, slots)
      : await slots.run(() => directly(found, asking));
  const deleted = 'This EtcdGuard is being deleted, and protects nothing.';
  const notes = [
    ...(isGuarding(found) ? [] : [deleted]),
    ...unseenNote(found.object, Date.now()),
    ...shown.notes,
    ...notesOnSpec(found),
  ];
  return { ...shown, notes };
}

/**
 * Asks etcd directly. With `--via=auto`, falls back to the recorded status if no member answers.
 */
async function directly(found: GuardSnapshot, { guards, via, timeoutMs }: Asking): Promise<Shown> {
  const seen = await observe(found, { source: guards.source, timeoutMs });
  if (via !== 'auto' || !isUnheard(seen) || !hasRecord(found)) return shownObservation(seen);
  const pods = seen.pods.map((pod) =>
    pod.conclusive || seen.unprotected !== null
      ? podStatus(pod)
      : { ...podStatus(pod), decision: null, reason: 'Unverifiable' as const },
  );
  return recorded(found, seen.fault ?? unheardWords(seen.answers), pods, [ASK_THE_API_SERVER]);
}

const ASK_THE_API_SERVER =
  'The API server can be asked instead: etcd-guard status --via=webhook, or etcd-guard check POD.';

/** True if no member answered or none could be asked. */
function isUnheard({ view, answers }: Observation): boolean {
  return view === null || (answers.size > 0 && heardNobody(view));
}

async function throughWebhook(
  found: GuardSnapshot,
  api: CommandApi,
  slots: Semaphore,
): Promise<Shown> {
  const pods = await Promise.all(
    found.pods.map((pod) => slots.run(() => judgeByWebhook(pod, found, api))),
  );
  const why = 'etcd was not asked (--via=webhook)';
  // If the namespace is unprotected, one note already covers all pods.
  const hint = found.unprotected === null ? whyNotJudged(pods) : [];
  return recorded(found, why, pods, hint);
}

/** Builds a report from the status that the guard has written. */
function recorded(
  found: GuardSnapshot,
  why: string,
  pods: readonly ShownPod[],
  hint: readonly string[],
): Shown {
  const { object } = found;
  const status = shownIn(object);
  const reachable = status.conditions?.find(({ type }) => type === 'Reachable');
  const former = reachable?.status === 'True' ? [] : lastKnownNote(object, Date.now());
  const notes = hasRecord(found)
    ? [recordedNote(object, why, Date.now()), ...former]
    : [`${sentence(why)} The guard has recorded nothing about the cluster yet, either.`];
  return {
    title: guardKey(found.cluster.guard),
    item: {
      ...documentOf('EtcdGuard', object),
      pods,
      status,
      recorded: { lastWritten: lastWritten(object), why },
    },
    said: null,
    leaderless: false,
    notes: [...notes, ...hint],
    sure: pods.every(isJudged),
  };
}

/** True if the status describes the cluster, not just reservations or a failure to reach it. */
function hasRecord({ object }: GuardSnapshot): boolean {
  return shownIn(object).voters !== undefined;
}

async function judgeByWebhook(
  pod: PodSnapshot,
  { cluster: { guard }, unprotected }: GuardSnapshot,
  api: CommandApi,
): Promise<ShownPod> {
  const { name } = pod;
  const untold = { pod: name, decision: null, reason: null };
  try {
    const finding = await askApiServer(api, { pod, operation: 'delete' }, guard);
    if (finding === null) return { ...untold, message: `${name} has just gone.` };
    return podStatus({ pod: name, ...unlessUnprotected(finding, name, unprotected) });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return { ...untold, message: explained(error) };
  }
}
