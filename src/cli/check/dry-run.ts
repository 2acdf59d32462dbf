import { recordOf } from '../../text/json.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { Via } from '../options.ts';
import type { Guard, Operation } from '../../decision/situation.ts';
import { names } from '../../decision/words/wording.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import { findScope } from '../../cluster/guards/protection.ts';
import { unprotectedNow } from '../../cluster/guards/unprotected-pods.ts';
import {
  answered,
  isConclusive,
  type DryRun,
  judgePod,
  unlessUnprotected,
} from '../../status/dry-run.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { explained, isFromCluster } from '../command.ts';
import { READ_MS } from '../guards/guards.ts';
import type { CommandApi, Guards } from '../guards/access.ts';

/** The API server itself waits up to 30 s for each webhook. */
const DRY_RUN_MS = 30_000;

interface PodOperation {
  readonly pod: PodSnapshot;
  readonly operation: Operation;
}

export interface DryRunQuestion extends PodOperation {
  readonly guards: Guards;
  readonly via: Via;
  /** Prints a note in addition to the result. */
  readonly note: (text: string) => void;
}

type Ruling = Pick<DryRun, 'decision' | 'reason'>;

export type CheckResult = DryRun['decision'] | 'unknown';

/**
 * Maps a verdict to the result for scripts. Unverifiable is always unknown, even if the policy
 * allows the deletion.
 */
export function outcomeOf({ decision, reason }: Ruling): CheckResult {
  return reason === 'Unverifiable' ? 'unknown' : decision;
}

export const EXIT_CODES: Readonly<Record<CheckResult, number>> = { allow: 0, deny: 1, unknown: 3 };

/** Formats a decision such as `allow (Spared)`. */
export function verdictWords({ decision, reason }: Ruling): string {
  return reason === null ? decision : `${decision} (${reason})`;
}

/**
 * Runs a dry run for the named pod in the guards' namespace. Returns null if the pod does not
 * exist.
 */
export async function askAboutNamed(
  name: string,
  question: Omit<DryRunQuestion, 'pod'>,
): Promise<DryRun | null> {
  const pod = await question.guards.pod(name);
  return pod === null ? null : askAbout({ ...question, pod });
}

/**
 * Runs a dry run for the pod. Returns null if the pod was removed meanwhile. Rejects if Kubernetes
 * cannot be read.
 */
export async function askAbout(question: DryRunQuestion): Promise<DryRun | null> {
  const { guards, pod } = question;
  const { api } = guards;
  if (api === null) {
    const finding = await judgePod(pod, question.operation, guards);
    return ofUnnamedPod(finding, pod, await guards.find(null));
  }
  // For an eviction the API server cannot match on the pod's fields, so it always calls the
  // webhook.
  const shown = question.operation === 'delete' ? [pod] : [];
  const [finding, unprotected] = await Promise.all([
    askInCluster(question, api),
    unprotectedNow(api, pod.namespace, findScope(api), shown),
  ]);
  return finding === null ? null : unlessUnprotected(finding, pod.name, unprotected);
}

function askInCluster(question: DryRunQuestion, api: CommandApi): Promise<DryRun | null> {
  switch (question.via) {
    case 'direct':
      return judgePod(question.pod, question.operation, question.guards);
    case 'webhook':
      return guardOf(question).then((guard) => askApiServer(api, question, guard));
    case 'auto':
      return directlyIfPossible(question, api);
  }
}

/**
 * Asks etcd directly, and falls back to the API server if that is inconclusive: the guard may reach
 * members that this process cannot.
 */
async function directlyIfPossible(
  question: DryRunQuestion,
  api: CommandApi,
): Promise<DryRun | null> {
  const { pod, operation, guards, note } = question;
  const direct = await judgePod(pod, operation, guards).catch((error: unknown) => {
    if (isFromCluster(error)) return error;
    throw error;
  });
  const failed = direct instanceof Error;
  if (!failed && isConclusive(direct)) return direct;
  try {
    const finding = await askApiServer(api, question, failed ? undefined : direct.guard);
    note(askedInstead(direct, finding));
    return finding;
  } catch (error) {
    if (!isFromCluster(error)) throw error;
    note(`etcd-guard: asking the API server instead failed: ${explained(error)}\n`);
    if (failed) throw direct;
    return unsure(direct);
  }
}

/**
 * Returns the note on why the API server was asked, without repeating the verdict's own message.
 */
function askedInstead(direct: DryRun | Error, finding: DryRun | null): string {
  if (!(direct instanceof Error) && finding?.message === direct.message) {
    return "etcd-guard: it can't be judged from here, and the guard, asked through the API server, says the same:\n";
  }
  const why = direct instanceof Error ? explained(direct) : whyUnsure(direct);
  return `etcd-guard: it can't be judged from here: ${why}\netcd-guard: so the API server was asked, which says:\n`;
}

/**
 * Describes why the direct attempt was inconclusive. Uses only the first line of an Unverifiable
 * message; any other verdict would read as if it were the cause.
 */
function whyUnsure({ reason, message }: DryRun): string {
  return reason === 'Unverifiable' ? message.replace(/\n.*/s, '') : 'no member answers.';
}

/** Turns a verdict reached without any member's answer into Unverifiable. */
function unsure(direct: DryRun): DryRun {
  if (direct.reason === 'Unverifiable') return direct;
  const message = `Can't tell: no member answers from here. If none answers the guard either: ${direct.message}`;
  return { ...direct, decision: 'deny', reason: 'Unverifiable', message };
}

/**
 * Sends a dry-run request to the API server. Returns null if the pod was removed meanwhile. `guard`
 * selects the pod; it is null if no guard does, and undefined if unknown, as for a user who may not
 * read guards.
 */
export async function askApiServer(
  api: Pick<CommandApi, 'dryRun'>,
  { pod, operation }: PodOperation,
  guard: Guard | null | undefined,
): Promise<DryRun | null> {
  const { namespace, name, uid, terminating } = pod;
  const answer = await api.dryRun({ namespace, name, uid, operation }, DRY_RUN_MS);
  if (answer.kind === 'gone') return null;
  // A pod that is terminating already is not reviewed.
  const mustBeJudged = guard === undefined || (guard !== null && !terminating);
  return answered(answer, name, { guard: guard ?? null, mustBeJudged });
}

async function guardOf({ guards, pod }: DryRunQuestion): Promise<Guard | null | undefined> {
  try {
    const { namespace, name } = pod;
    const { clusters } = await guards.source.read({ namespace, name, pod }, READ_MS);
    return clusters[0]?.guard ?? null;
  } catch (error) {
    if (isFromCluster(error)) return undefined;
    throw error;
  }
}

const MOST_NAMES = 20;

/**
 * For a pod that no guard file lists, adds the listed pods to the message. The files may describe
 * another etcd.
 */
export function ofUnnamedPod(
  finding: DryRun,
  { name, namespace }: { readonly name: string; readonly namespace: string },
  guards: readonly Pick<GuardSnapshot, 'cluster' | 'object'>[],
): DryRun {
  if (finding.reason !== 'NotGuarded') return finding;
  const named = guards.flatMap(({ cluster: { guard, pods } }) => {
    const place = guard.namespace === namespace ? '' : `${guard.namespace}/`;
    return pods.map((pod) => `${place}${pod.name}`);
  });
  const selecting = guards
    .filter(({ cluster }) => cluster.guard.namespace === namespace)
    .filter(({ object }) => recordOf(object['spec'])['selector'] !== undefined)
    .map(({ cluster }) => guardKey(cluster.guard));
  const who = selecting.length === 1 ? 'The EtcdGuard' : 'The EtcdGuards';
  const byLabels = `${who} ${selecting.join(', ')} may still select it by its labels, which its name does not tell.`;
  const message = [
    `No guard names a pod ${name} in namespace ${namespace}, so it is not protected. Pods that are named: ${names(named, MOST_NAMES)}.`,
    ...(selecting.length > 0 ? [byLabels] : []),
  ].join(' ');
  return { ...finding, message };
}
