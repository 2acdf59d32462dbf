import { isDataOnly } from '../../decision/etcd-access.ts';
import { toRecord } from '../../text/json.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { Via } from '../options.ts';
import type { Guard, Operation } from '../../decision/situation.ts';
import { formatNames } from '../../decision/messages/format.ts';
import { onApiError, type KubernetesObject } from '../../kubernetes/api/api.ts';
import { guardsIn, parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { discoverWebhookScope, type ProtectionGap } from '../../kubernetes/guards/protection.ts';
import { readProtection } from '../../kubernetes/guards/unprotected-pods.ts';
import {
  toDryRunResult,
  isConclusive,
  type DryRunResult,
  reviewLocally,
  overrideIfUnprotected,
} from '../../status/dry-run.ts';
import { buildDataOnlyGap } from '../../status/data-only.ts';
import { getRecordedMode } from '../../status/mode.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { describeError, isKubernetesError } from '../command.ts';
import { READ_TIMEOUT_MS } from '../guards/guards.ts';
import type { CommandApi, GuardAccess } from '../guards/access.ts';

// Finds out, without deleting anything, whether a pod may be deleted or evicted. The answer comes from querying etcd
// directly, or from a dry-run request to the API server.

/** The API server itself waits up to 30 s for each webhook. */
const DRY_RUN_TIMEOUT_MS = 30_000;

interface PodOperation {
  readonly pod: PodSnapshot;
  readonly operation: Operation;
}

export interface DryRunRequest extends PodOperation {
  readonly guards: GuardAccess;
  readonly via: Via;
  /** Prints a note in addition to the result. */
  readonly printNote: (text: string) => void;
}

type DecisionAndReason = Pick<DryRunResult, 'decision' | 'reason'>;

export type CheckResult = DryRunResult['decision'] | 'unknown';

/**
 * Maps a verdict to the result for scripts. Unverifiable is always unknown, even if the policy
 * allows the deletion.
 */
export function toCheckResult({ decision, reason }: DecisionAndReason): CheckResult {
  return reason === 'Unverifiable' ? 'unknown' : decision;
}

export const EXIT_CODES: Readonly<Record<CheckResult, number>> = { allow: 0, deny: 1, unknown: 3 };

/** Formats a decision such as `allow (Spared)`. */
export function formatDecision({ decision, reason }: DecisionAndReason): string {
  return reason === null ? decision : `${decision} (${reason})`;
}

/**
 * Runs a dry run for the named pod in the guards' namespace. Returns null if the pod does not
 * exist.
 */
export async function dryRunByName(name: string, request: Omit<DryRunRequest, 'pod'>): Promise<DryRunResult | null> {
  const pod = await request.guards.readPod(name);
  return pod === null ? null : dryRunPod({ ...request, pod });
}

/**
 * Runs a dry run for the pod. Returns null if the pod was removed meanwhile. Rejects if Kubernetes
 * cannot be read.
 */
export async function dryRunPod(request: DryRunRequest): Promise<DryRunResult | null> {
  const { guards, pod } = request;
  const { api } = guards;
  // There is no API client if the guards come from files.
  if (api === null) {
    const result = await reviewLocally(pod, request.operation, guards);
    return explainUnlistedPod(result, pod, await guards.find(null));
  }
  // For a deletion, the webhook's match conditions may filter out the pod. For an eviction the API server cannot match
  // on the pod's fields, so it always calls the webhook.
  const podsToMatch = request.operation === 'delete' ? [pod] : [];
  const [result, { protectionGap }] = await Promise.all([
    dryRunInKubernetes(request, api),
    readProtection(api, pod.namespace, discoverWebhookScope(api), podsToMatch),
  ]);
  if (result === null) return null;
  const gap =
    result.guard !== null && isDataOnly(result.guard) ? await readDataOnlyGap(result.guard, api) : protectionGap;
  const verdict = overrideIfUnprotected(result, pod.name, gap);
  if (await isInAuditMode(verdict, api)) request.printNote(AUDIT_MODE_NOTE);
  return verdict;
}

const AUDIT_MODE_NOTE =
  'etcd-guard: this installation is in audit mode: it denies nothing, and transfers no leadership. The result shows what enforcing would do.\n';

/** True if the webhook only reported the denial, or if the status of the pod's EtcdGuard shows audit mode. */
async function isInAuditMode({ isAuditMode, guard }: DryRunResult, api: CommandApi): Promise<boolean> {
  if (isAuditMode === true || guard === null) return isAuditMode === true;
  const object = await readGuardObject(guard, api);
  return object !== null && getRecordedMode(parseGuardStatus(object)) === 'audit';
}

/** Returns null if the EtcdGuard can't be read. */
function readGuardObject({ namespace, name }: Guard, api: CommandApi): Promise<KubernetesObject | null> {
  return api.get(guardsIn(namespace), name, READ_TIMEOUT_MS).catch(onApiError(null));
}

async function readDataOnlyGap(guard: Guard, api: CommandApi): Promise<ProtectionGap | null> {
  const object = await readGuardObject(guard, api);
  return object && buildDataOnlyGap(object);
}

async function dryRunInKubernetes(request: DryRunRequest, api: CommandApi): Promise<DryRunResult | null> {
  switch (request.via) {
    case 'direct':
      return reviewLocally(request.pod, request.operation, request.guards);
    case 'webhook':
      return dryRunViaApiServer(api, request, await readGuardForPod(request));
    case 'auto':
      return dryRunWithFallback(request, api);
  }
}

/**
 * Queries etcd directly, and falls back to a server-side dry run if that is inconclusive: the webhook might reach
 * members that this process cannot.
 */
async function dryRunWithFallback(request: DryRunRequest, api: CommandApi): Promise<DryRunResult | null> {
  const { pod, operation, guards, printNote } = request;
  const direct = await reviewLocally(pod, operation, guards).catch((error: unknown) => {
    if (isKubernetesError(error)) return error;
    throw error;
  });
  const directFailed = direct instanceof Error;
  // If the guard does not ask etcd, the webhook knows no more.
  if (!directFailed && (isConclusive(direct) || (direct.guard !== null && isDataOnly(direct.guard)))) return direct;
  try {
    const result = await dryRunViaApiServer(api, request, directFailed ? undefined : direct.guard);
    printNote(describeFallback(direct, result));
    return result;
  } catch (error) {
    if (!isKubernetesError(error)) throw error;
    printNote(`etcd-guard: the server-side dry run failed too: ${describeError(error)}\n`);
    if (directFailed) throw direct;
    return toUnverifiable(direct);
  }
}

/**
 * Returns the note on why the API server was asked, without repeating the verdict's own message.
 */
function describeFallback(direct: DryRunResult | Error, result: DryRunResult | null): string {
  if (!(direct instanceof Error) && result?.message === direct.message) {
    return 'etcd-guard: the direct check was inconclusive, and a server-side dry run gives the same result:\n';
  }
  const why = direct instanceof Error ? describeError(direct) : describeInconclusive(direct);
  return `etcd-guard: the direct check was inconclusive: ${why}\netcd-guard: result of a server-side dry run instead:\n`;
}

/**
 * Describes why querying etcd directly was inconclusive. For Unverifiable that is the first line of the message. The
 * message of any other verdict is not used, because the user would mistake it for the cause.
 */
function describeInconclusive({ reason, message }: DryRunResult): string {
  return reason === 'Unverifiable' ? message.replace(/\n.*/s, '') : 'no member answers.';
}

/** Turns a verdict reached without any member's answer into Unverifiable. */
function toUnverifiable(direct: DryRunResult): DryRunResult {
  if (direct.reason === 'Unverifiable') return direct;
  const message = `Can't tell: no member answers from here. If the webhook gets no answer either: ${direct.message}`;
  return { ...direct, decision: 'deny', reason: 'Unverifiable', message };
}

/**
 * Sends a dry-run request to the API server. Returns null if the pod was removed meanwhile. `guard` is the EtcdGuard
 * that selects the pod: null if none does, and undefined if that is unknown, as for a user without permission to read
 * EtcdGuards.
 */
export async function dryRunViaApiServer(
  api: Pick<CommandApi, 'dryRun'>,
  { pod, operation }: PodOperation,
  guard: Guard | null | undefined,
): Promise<DryRunResult | null> {
  const { namespace, name, uid, terminating } = pod;
  const answer = await api.dryRun({ namespace, name, uid, operation }, DRY_RUN_TIMEOUT_MS);
  if (answer.kind === 'gone') return null;
  // A pod that is terminating already is not reviewed.
  const mustBeReviewed = guard === undefined || (guard !== null && !terminating);
  return toDryRunResult(answer, name, { guard: guard ?? null, mustBeReviewed });
}

/** Returns the guard that selects the pod: null if none does, and undefined if the guards can't be read. */
async function readGuardForPod({ guards, pod }: DryRunRequest): Promise<Guard | null | undefined> {
  try {
    const { namespace, name } = pod;
    const { clusters } = await guards.source.read({ namespace, name, pod }, READ_TIMEOUT_MS);
    return clusters[0]?.guard ?? null;
  } catch (error) {
    if (isKubernetesError(error)) return undefined;
    throw error;
  }
}

const MAX_NAMES = 20;

/**
 * For a pod that no guard file lists, replaces the message with one that names the listed pods, so that the user
 * notices if the files describe another etcd.
 */
export function explainUnlistedPod(
  result: DryRunResult,
  { name, namespace }: { readonly name: string; readonly namespace: string },
  guards: readonly Pick<GuardSnapshot, 'cluster' | 'object'>[],
): DryRunResult {
  if (result.reason !== 'NotGuarded') return result;
  const podNames = guards.flatMap(({ cluster: { guard, pods } }) => {
    const prefix = guard.namespace === namespace ? '' : `${guard.namespace}/`;
    return pods.map((pod) => `${prefix}${pod.name}`);
  });
  const guardsWithSelector = guards
    .filter(({ cluster }) => cluster.guard.namespace === namespace)
    .filter(({ object }) => toRecord(object['spec'])['selector'] !== undefined)
    .map(({ cluster }) => toObjectKey(cluster.guard));
  const subject = guardsWithSelector.length === 1 ? 'The EtcdGuard' : 'The EtcdGuards';
  const selectorNote = `${subject} ${guardsWithSelector.join(', ')} may still select it by its labels, which can't be checked from its name alone.`;
  const message = [
    `No EtcdGuard names a pod ${name} in namespace ${namespace}, so it is not protected. Pods that are named: ${formatNames(podNames, MAX_NAMES)}.`,
    ...(guardsWithSelector.length > 0 ? [selectorNote] : []),
  ].join(' ');
  return { ...result, message };
}
