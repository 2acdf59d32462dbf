import { deadlineFor } from '../webhook/admission/deadline.ts';
import type { GuardSource } from '../webhook/admission/guard-source.ts';
import { reviewRequest } from '../webhook/admission/review.ts';
import { decodePod, type PodSnapshot } from '../pods/pod.ts';
import type { ClusterView } from '../decision/cluster-view.ts';
import type { Guard, Reason, Operation } from '../decision/situation.ts';
import type { DryRunAnswer } from '../cluster/api/dry-run.ts';
import type { Unprotected } from '../cluster/guards/protection.ts';
import { sentence } from '../text/sentence.ts';

/** What a dry run came to, by our own code or by the API server. */
export interface DryRun {
  readonly decision: 'allow' | 'deny';
  /** null: the API server let it pass, or refused it for a reason of its own. */
  readonly reason: Reason | null;
  readonly message: string;
  readonly warnings: readonly string[];
  readonly guard: Guard | null;
  /** null: etcd was not asked from here. */
  readonly view: ClusterView | null;
  readonly via: 'direct' | 'webhook';
  /** The pod that leadership would be moved to first; absent: it need not be moved, or that is not known. */
  readonly successor?: string;
}

const NOT_ASKED =
  'its webhook is not registered, does not run and is registered to fail open, or is older than this program.';

/**
 * The result of a dry run by the API server and all of its webhooks. `mustBeJudged`: a guard selects the pod, or may,
 * so that who lets it go has to say why.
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

/** The API server names the service that it asked, and why in vain; what to look at it can't know. */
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

/** Tells whether a dry run counts: that no member has answered may be so only from here. */
export function isConclusive({ reason, view }: DryRun): boolean {
  return reason !== 'Unverifiable' && !(view !== null && heardNobody(view));
}

/** Tells whether not one voter answered. */
export function heardNobody(view: ClusterView): boolean {
  return view.term === null;
}

/**
 * What a dry run comes to where the API server asks no guard: the pod is not judged, whatever a guard
 * would say. A guard's own answer by way of the API server shows that it is asked after all.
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
  // Others refuse it, or it is going already, whether a guard is asked or not.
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

/** What the API server allows a webhook by default. */
export const REVIEW_MS = 10_000;

/** Whom a dry run asks, and how long a review would take that is like it. */
export interface Judges {
  readonly source: GuardSource;
  readonly timeoutMs?: number | undefined;
}

/** What a delete or an eviction of the pod would get now, by the webhook's own code; a dry run, without a user. */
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

/** A pod that is named, not shown: what only its object could tell is taken as absent. */
export function namedPod(namespace: string, name: string): PodSnapshot {
  const pod = decodePod({ metadata: { name } }, namespace);
  if (pod === null) throw new Error('a pod has a name and a namespace');
  return pod;
}
