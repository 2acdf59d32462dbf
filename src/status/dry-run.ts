import { deadlineFor } from '../webhook/admission/deadline.ts';
import type { GuardSource } from '../webhook/admission/guard-source.ts';
import { reviewRequest } from '../webhook/admission/review.ts';
import { decodePod, type PodSnapshot } from '../pods/pod.ts';
import type { ClusterView } from '../decision/cluster-view.ts';
import type { Guard, Reason, Operation } from '../decision/situation.ts';
import type { DryRunAnswer } from '../cluster/api/dry-run.ts';
import type { Unprotected } from '../cluster/guards/protection.ts';
import { sentence } from '../text/sentence.ts';

/** The result of a dry run, evaluated locally or through the API server. */
export interface DryRun {
  readonly decision: 'allow' | 'deny';
  /** Null if the API server allowed or denied the request without a reason from etcd-guard. */
  readonly reason: Reason | null;
  readonly message: string;
  readonly warnings: readonly string[];
  readonly guard: Guard | null;
  /** Null if this process did not ask etcd. */
  readonly view: ClusterView | null;
  readonly via: 'direct' | 'webhook';
  /**
   * The pod that leadership would be moved to first. Absent if unknown or no hand-off is needed.
   */
  readonly successor?: string;
}

const NOT_ASKED =
  'its webhook is not registered, does not run and is registered to fail open, or is older than this program.';

/**
 * Converts the API server's answer to a dry run into a result. `mustBeJudged` means that a guard
 * selects the pod or might, so an allow without a reason from etcd-guard is reported as
 * Unverifiable.
 */
export function answered(
  answer: Exclude<DryRunAnswer, { kind: 'gone' }>,
  pod: string,
  { guard, mustBeJudged }: { readonly guard: Guard | null; readonly mustBeJudged: boolean },
): DryRun {
  const warnings = answer.kind === 'unanswered' ? [] : answer.warnings;
  const common = { guard, view: null, via: 'webhook', warnings } as const;
  if (answer.kind === 'unanswered') {
    const message = withAdvice(answer.message);
    return { ...common, decision: 'deny', reason: 'Unverifiable', message };
  }
  const { reason } = answer;
  if (answer.kind === 'refused') {
    return { ...common, decision: 'deny', reason, message: answer.message };
  }
  const message = `The API server and its webhooks would let ${pod} go.`;
  if (reason !== null || !mustBeJudged) return { ...common, decision: 'allow', reason, message };
  const nobody = `${message} But no etcd-guard has judged it: ${NOT_ASKED}`;
  return { ...common, decision: 'allow', reason: 'Unverifiable', message: nobody };
}

const SERVICE = /https:\/\/(?<name>[-a-z0-9]+)\.(?<namespace>[-a-z0-9]+)\.svc\b/;

/** Appends troubleshooting advice to the API server's message about a failed webhook call. */
function withAdvice(message: string): string {
  const { name = 'etcd-guard', namespace = 'etcd-guard' } = SERVICE.exec(message)?.groups ?? {};
  const said = message.replace(/\.?$/, '.');
  if (/x509|certificate/.test(message)) {
    return `${said} Its certificate is not trusted: docs/operating.md, "Trouble with certificates", tells what to do.`;
  }
  const look = [
    `kubectl -n ${namespace} get pods`,
    `kubectl -n ${namespace} describe service ${name}`,
    `kubectl -n ${namespace} logs deploy/${name} --tail=50`,
  ];
  return `${said} What to look at: ${look.join('; ')}.`;
}

/**
 * True if the result can be relied on. If no member answered, they may just be unreachable from
 * here.
 */
export function isConclusive({ reason, view }: DryRun): boolean {
  return reason !== 'Unverifiable' && !(view !== null && heardNobody(view));
}

/** True if no voter answered. */
export function heardNobody(view: ClusterView): boolean {
  return view.term === null;
}

/**
 * Turns the result into an allow if the API server would not call the webhook for this pod. A
 * result that came from the webhook is returned unchanged, because it proves that the webhook is
 * called.
 */
export function unlessUnprotected(
  finding: DryRun,
  pod: string,
  unprotected: Unprotected | null,
): DryRun {
  const { guard, via, reason, decision, message } = finding;
  if (unprotected === null || guard === null || !isOf(pod, unprotected)) return finding;
  if (via === 'webhook' && reason !== null && reason !== 'Unverifiable') return finding;
  const because = sentence(unprotected.message);
  // Something else denies the request, or the pod is already terminating: the guard has no effect.
  if (reason === null || reason === 'AlreadyGoing') {
    return { ...finding, warnings: [...finding.warnings, because] };
  }
  const asked =
    reason === 'Unverifiable'
      ? []
      : [`The guard, if it were asked, would ${decision} it (${reason}): ${message}`];
  const nobody = `${pod} is not protected, so it would be deleted. ${because}`;
  return {
    ...finding,
    decision: 'allow',
    reason: 'Unverifiable',
    message: [nobody, ...asked].join(' '),
  };
}

function isOf(pod: string, { pods }: Unprotected): boolean {
  return pods === undefined || pods.includes(pod);
}

/** The API server's default timeout for a webhook call. */
export const REVIEW_MS = 10_000;

/** Where a dry run reads guards from, and the timeout of the review that it simulates. */
export interface Judges {
  readonly source: GuardSource;
  readonly timeoutMs?: number | undefined;
}

/** Runs the webhook's review of a delete or eviction locally, as a dry run without a user. */
export async function judgePod(
  pod: PodSnapshot,
  operation: Operation,
  { source: guards, timeoutMs = REVIEW_MS }: Judges,
): Promise<DryRun & { readonly reason: Reason }> {
  const { namespace, name } = pod;
  const request = {
    uid: '',
    operation,
    namespace,
    name,
    pod: operation === 'delete' ? pod : null,
    dryRun: true,
    user: { name: '', groups: [] },
    preconditionUid: null,
    gracePeriodSeconds: null,
  };
  const deadline = deadlineFor(timeoutMs, performance.now(), () => performance.now());
  const context = { guards, nowMs: () => Date.now() };
  const { verdict, guard, view } = await reviewRequest(request, context, deadline);
  const { kind: decision, reason, message, warnings } = verdict;
  const successor = verdict.kind === 'allow' && verdict.successor;
  const found = { decision, reason, message, warnings, guard, view, via: 'direct' } as const;
  return { ...found, ...(successor && { successor }) };
}

/** Builds a pod snapshot from a name alone. All other fields are empty. */
export function namedPod(namespace: string, name: string): PodSnapshot {
  const pod = decodePod({ metadata: { name } }, namespace);
  if (pod === null) throw new Error('a pod has a name and a namespace');
  return pod;
}
