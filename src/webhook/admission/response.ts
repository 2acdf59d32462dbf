import { REASONS, type Reason } from '../../decision/situation.ts';
import { oneLine, shortLine } from '../../text/plain.ts';

/** The part of a review that its answer repeats; a cluster may ask in two versions. */
export interface ReviewId {
  readonly apiVersion: 'admission.k8s.io/v1' | 'admission.k8s.io/v1beta1';
  readonly uid: string;
}

/** Notes for the API server's audit log; values should not change between two reviews of one request. */
export type AuditNotes = Partial<
  Readonly<Record<'decision' | 'reason' | 'guard' | 'member' | 'lock', string>>
>;

/** What may accompany any answer: `warnings` are shown by kubectl, `audit` goes to the audit log. */
export interface Notes {
  readonly warnings?: readonly string[];
  readonly audit?: AuditNotes;
}

/** A refusal; `operation` decides which HTTP code makes its caller behave (fail, or retry later). */
export interface Refusal extends Notes {
  readonly operation: 'delete' | 'eviction';
  /** Made by `refusalText`: its lines are kept. */
  readonly message: string;
}

/** An answered AdmissionReview in its JSON form, ready to be sent with HTTP 200. */
export type ReviewAnswer = ReturnType<typeof answer>;

/** An HTTP answer whose body is still to be serialised. */
export interface Reply {
  readonly status: number;
  readonly body: unknown;
}

/** The API server cuts warnings to 256 runes each once all together are long; UTF-16 units are never fewer. */
const MAX_WARNING_UNITS = 256;

/** Lets the request through. */
export function allowed(asked: ReviewId, notes: Notes = {}): ReviewAnswer {
  return answer(asked, undefined, notes);
}

/** Lets the request through, changed by a JSON Patch (RFC 6902); without operations as it is. */
export function patched(asked: ReviewId, operations: readonly unknown[], notes: Notes) {
  const plain = allowed(asked, notes);
  const patch = Buffer.from(JSON.stringify(operations)).toString('base64');
  const change = operations.length > 0 && { patch, patchType: 'JSONPatch' };
  return { ...plain, response: { ...plain.response, ...change } };
}

/**
 * Refuses: a DELETE with 403, which ends it, an eviction with 429, which drains and autoscalers
 * retry in their own time as they do for a PodDisruptionBudget.
 */
export function denied(asked: ReviewId, refusal: Refusal): ReviewAnswer {
  const { operation, audit } = refusal;
  const message = refusal.message.replaceAll(/[^\n ][^\n]*/g, oneLine);
  // For programs: a client sees no audit annotations.
  const why = audit?.reason === undefined ? [] : [{ reason: audit.reason }];
  if (operation === 'delete')
    return answer(asked, failure(message, 'Forbidden', 403, why), refusal);
  // Never details.retryAfterSeconds: client-go would retry ten times without telling anyone.
  const causes = [{ reason: 'DisruptionBudget', message }, ...why];
  return answer(asked, failure(message, 'TooManyRequests', 429, causes), refusal);
}

/** Refuses a review that has a uid but nothing that could be judged. */
export function unusable(asked: ReviewId, message: string): ReviewAnswer {
  return answer(asked, failure(oneLine(message), 'BadRequest', 400));
}

/** Refuses because of our own failure; `message` is a plain sentence, never an error's own text. */
export function errored(asked: ReviewId, message: string): ReviewAnswer {
  return answer(asked, failure(oneLine(message), 'InternalError', 500));
}

/** What a body without a uid to echo gets. */
export function malformedReply(error: string): Reply {
  return { status: 400, body: { error } };
}

/** A metav1.Status in its JSON form. */
function failure(
  message: string,
  reason: string,
  code: number,
  causes: readonly { readonly reason: string; readonly message?: string }[] = [],
) {
  const details = causes.length > 0 && { details: { causes } };
  return { status: 'Failure', message, reason, code, ...details };
}

function answer(
  { apiVersion, uid }: ReviewId,
  status: ReturnType<typeof failure> | undefined,
  { warnings = [], audit = {} }: Notes = {},
) {
  const shown = warnings.map((text) => shortLine(text, MAX_WARNING_UNITS)).filter(Boolean);
  // The API server puts the webhook's name and a slash before each key, so keys hold none.
  const notes = Object.entries(audit).map(([key, value]) => [key, oneLine(value)] as const);
  const annotations = notes.filter(([, value]) => value !== '');
  return {
    apiVersion,
    kind: 'AdmissionReview',
    response: {
      uid,
      allowed: status === undefined,
      ...(status && { status }),
      ...(shown.length > 0 && { warnings: shown }),
      ...(annotations.length > 0 && { auditAnnotations: Object.fromEntries(annotations) }),
    },
  };
}

/** What a dry run that is let through is told, so that it can be told from one that was not judged. */
export function dryRunNotice(pod: string, reason: Reason): string {
  return `etcd-guard would let ${pod} go (${reason}).`;
}

const NOTICE = /^etcd-guard would let \S+ go \((?<reason>[A-Za-z]+)\)\.$/;

/** The reason in a notice; null for any other warning. */
export function noticedReason(warning: string): Reason | null {
  const given = NOTICE.exec(warning)?.groups?.['reason'];
  return REASONS.find((reason) => reason === given) ?? null;
}
