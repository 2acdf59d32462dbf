import { isDataOnly } from '../decision/etcd-access.ts';
import { createDeadline } from '../webhook/admission/deadline.ts';
import type { GuardSource } from '../webhook/admission/guard-source.ts';
import type { Mode } from '../webhook/admission/mode.ts';
import { reviewPodRequest } from '../webhook/admission/review.ts';
import { parsePodSnapshot, type PodSnapshot } from '../pods/pod.ts';
import type { ClusterView } from '../decision/cluster-view.ts';
import type { Caller, Guard, Reason, Operation } from '../decision/situation.ts';
import type { DryRunAnswer } from '../kubernetes/api/dry-run.ts';
import type { ProtectionGap } from '../kubernetes/guards/protection.ts';
import { toSentence } from '../text/sentence.ts';

/** The result of a dry run, evaluated locally or through the API server. */
export interface DryRunResult {
  readonly decision: 'allow' | 'deny';
  /** etcd-guard's reason. Null if the API server allowed or denied the request without one. */
  readonly reason: Reason | null;
  readonly message: string;
  readonly warnings: readonly string[];
  readonly guard: Guard | null;
  /** The cluster as its members report it. Null if this process did not query them. */
  readonly view: ClusterView | null;
  /** `direct` if this process ran the review itself, `webhook` if it sent a dry run to the API server. */
  readonly via: 'direct' | 'webhook';
  /**
   * The pod that leadership would be moved to first. Absent if unknown or no hand-off is needed.
   */
  readonly successor?: string;
  /** Set if the webhook only reported this denial. */
  readonly isAuditMode?: true;
}

const WEBHOOK_NOT_CALLED_HINT =
  'its webhook is not registered, does not run and is registered to fail open, or is older than this program.';

/**
 * Converts the API server's answer to a dry run into a result. `mustBeReviewed` means that an EtcdGuard selects the pod
 * or might select it. If the request is then allowed without a reason from etcd-guard, the webhook did not review it,
 * and the result has the reason Unverifiable.
 */
export function toDryRunResult(
  answer: Exclude<DryRunAnswer, { kind: 'gone' }>,
  pod: string,
  { guard, mustBeReviewed }: { readonly guard: Guard | null; readonly mustBeReviewed: boolean },
): DryRunResult {
  const warnings = answer.kind === 'unanswered' ? [] : answer.warnings;
  const auditMode = answer.kind !== 'allowed' && answer.isAuditMode === true && { isAuditMode: true as const };
  const common = { guard, view: null, via: 'webhook', warnings, ...auditMode } as const;
  if (answer.kind === 'unanswered') {
    const message = appendAdvice(answer.message);
    return { ...common, decision: 'deny', reason: 'Unverifiable', message };
  }
  const { reason } = answer;
  if (answer.kind === 'refused') {
    return { ...common, decision: 'deny', reason, message: answer.message };
  }
  const message = `The API server and its webhooks would allow removing ${pod}.`;
  if (reason !== null || !mustBeReviewed) return { ...common, decision: 'allow', reason, message };
  const unreviewedMessage = `${message} But no etcd-guard has reviewed it: ${WEBHOOK_NOT_CALLED_HINT}`;
  return { ...common, decision: 'allow', reason: 'Unverifiable', message: unreviewedMessage };
}

const SERVICE_URL_PATTERN = /https:\/\/(?<name>[-a-z0-9]+)\.(?<namespace>[-a-z0-9]+)\.svc\b/;

/** Appends troubleshooting advice to the API server's message about a failed webhook call. */
function appendAdvice(message: string): string {
  const { name = 'etcd-guard', namespace = 'etcd-guard' } = SERVICE_URL_PATTERN.exec(message)?.groups ?? {};
  const messageWithPeriod = message.replace(/\.?$/, '.');
  if (/x509|certificate/.test(message)) {
    return `${messageWithPeriod} Its certificate is not trusted: docs/operate/certificates.md#trouble-with-certificates tells what to do.`;
  }
  const commands = [
    `kubectl -n ${namespace} get pods`,
    `kubectl -n ${namespace} describe service ${name}`,
    `kubectl -n ${namespace} logs deploy/${name} --tail=50`,
  ];
  return `${messageWithPeriod} What to look at: ${commands.join('; ')}.`;
}

/** False if the result is Unverifiable or no voter answered. Silent voters may be healthy but unreachable from here. */
export function isConclusive({ reason, view }: DryRunResult): boolean {
  return reason !== 'Unverifiable' && !(view !== null && hasNoAnswers(view));
}

/** True if no voter answered. Each answer either has a term, or is from the metrics. */
export function hasNoAnswers({ term, fromMetrics }: ClusterView): boolean {
  return term === null && fromMetrics === undefined;
}

/**
 * Turns the result into an allow if the API server would not call the webhook for this pod. A result with a verdict
 * from the webhook is returned unchanged, because that verdict proves that the webhook is called.
 */
export function overrideIfUnprotected(
  result: DryRunResult,
  pod: string,
  protectionGap: ProtectionGap | null,
): DryRunResult {
  if (protectionGap === null || result.guard === null || result.reason === 'NotGuarded') return result;
  if (isDataOnly(result.guard)) return explainDataOnly(result, pod, protectionGap);
  return isUnprotected(pod, protectionGap) ? explainGap(result, pod, protectionGap) : result;
}

function explainGap(result: DryRunResult, pod: string, protectionGap: ProtectionGap): DryRunResult {
  const { via, reason, decision, message } = result;
  if (via === 'webhook' && reason !== null && reason !== 'Unverifiable') return result;
  const explanation = toSentence(protectionGap.message);
  // Something else denies the request, or the pod is already terminating: etcd-guard has no effect.
  if (reason === null || reason === 'AlreadyGoing') {
    return { ...result, warnings: [...result.warnings, explanation] };
  }
  const hypotheticalVerdict =
    reason === 'Unverifiable' ? [] : [`If etcd-guard were asked, it would ${decision} it (${reason}): ${message}`];
  const unprotectedMessage = `${pod} is not protected, so it would be deleted. ${explanation}`;
  return {
    ...result,
    decision: 'allow',
    reason: 'Unverifiable',
    message: [unprotectedMessage, ...hypotheticalVerdict].join(' '),
  };
}

/**
 * The reason stays Unverifiable, so that no script takes a pod that etcd-guard can't check for one that etcd can spare.
 * A denial stands, because the namespace may have the label.
 */
function explainDataOnly(result: DryRunResult, pod: string, gap: ProtectionGap): DryRunResult {
  if (result.decision === 'deny' || result.reason !== 'Unverifiable') return result;
  const message = `${pod} is not protected, so it would be deleted. ${gap.message}`;
  return { ...result, message, ...(result.via === 'direct' && { warnings: [] }) };
}

/** True if the API server does not call the webhook when this pod is deleted. A gap without `pods` covers all pods. */
export function isUnprotected(pod: string, gap: ProtectionGap | null): boolean {
  return gap !== null && (gap.pods === undefined || gap.pods.includes(pod));
}

/** The API server's default timeout for a webhook call. */
export const DEFAULT_REVIEW_TIMEOUT_MS = 10_000;

/** Where a dry run reads guards from, and the timeout of the review that it simulates. */
export interface DryRunOptions {
  readonly source: GuardSource;
  readonly timeoutMs?: number | undefined;
  /** Who makes the request. The default is a user that no policy names. */
  readonly user?: Caller;
  /** In audit mode, the messages don't say that a pod is kept. */
  readonly mode?: Mode;
}

/** Runs the webhook's review of a delete or eviction locally, as a dry run. */
export async function reviewLocally(
  pod: PodSnapshot,
  operation: Operation,
  { source, timeoutMs = DEFAULT_REVIEW_TIMEOUT_MS, user = { name: '', groups: [] }, mode = 'enforce' }: DryRunOptions,
): Promise<DryRunResult & { readonly reason: Reason }> {
  const { namespace, name } = pod;
  const request = {
    uid: '',
    operation,
    namespace,
    name,
    pod: operation === 'delete' ? pod : null,
    dryRun: true,
    user,
    preconditionUid: null,
    gracePeriodSeconds: null,
  };
  const deadline = createDeadline(timeoutMs, performance.now(), () => performance.now());
  const context = { guards: source, mode, nowMs: () => Date.now() };
  const { verdict, guard, view } = await reviewPodRequest(request, context, deadline);
  const { kind: decision, reason, message, warnings } = verdict;
  const successor = verdict.kind === 'allow' && verdict.successor;
  const result = { decision, reason, message, warnings, guard, view, via: 'direct' } as const;
  return { ...result, ...(successor && { successor }) };
}

/** Builds a pod snapshot from a name alone. All other fields are empty. */
export function buildPodFromName(namespace: string, name: string): PodSnapshot {
  const pod = parsePodSnapshot({ metadata: { name } }, namespace);
  if (pod === null) throw new Error('the name or namespace of the pod is empty');
  return pod;
}
