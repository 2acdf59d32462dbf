import { REASONS, type Reason } from '../../decision/situation.ts';
import { oneLine, shortLine } from '../../text/plain.ts';

/** The fields of a review that its response echoes. The API server may use either version. */
export interface ReviewId {
  readonly apiVersion: 'admission.k8s.io/v1' | 'admission.k8s.io/v1beta1';
  readonly uid: string;
}

/** Annotations for the API server's audit log. Values should not change between two reviews of one request. */
export type AuditNotes = Partial<
  Readonly<Record<'decision' | 'reason' | 'guard' | 'member' | 'lock', string>>
>;

/** Optional parts of any response: kubectl shows `warnings`, and `audit` goes to the audit log. */
export interface Notes {
  readonly warnings?: readonly string[];
  readonly audit?: AuditNotes;
}

/** A denial. `operation` selects the HTTP code, which makes the caller either fail or retry later. */
export interface Refusal extends Notes {
  readonly operation: 'delete' | 'eviction';
  /** Formatted by `refusalText`. Its line breaks are preserved. */
  readonly message: string;
}

/** An AdmissionReview response in its JSON form, ready to be sent with HTTP 200. */
export type ReviewAnswer = ReturnType<typeof answer>;

/** An HTTP response whose body is not yet serialised. */
export interface Reply {
  readonly status: number;
  readonly body: unknown;
}

/**
 * The API server truncates each warning to 256 runes if their total is too long. A string never has more runes than
 * UTF-16 units, so this limit is safe.
 */
const MAX_WARNING_UNITS = 256;

/** Builds a response that allows the request. */
export function allowed(asked: ReviewId, notes: Notes = {}): ReviewAnswer {
  return answer(asked, undefined, notes);
}

/** Builds a response that allows the request with a JSON Patch (RFC 6902). An empty patch is omitted. */
export function patched(asked: ReviewId, operations: readonly unknown[], notes: Notes) {
  const plain = allowed(asked, notes);
  const patch = Buffer.from(JSON.stringify(operations)).toString('base64');
  const change = operations.length > 0 && { patch, patchType: 'JSONPatch' };
  return { ...plain, response: { ...plain.response, ...change } };
}

/**
 * Builds a denial. A DELETE gets 403, which is final. An eviction gets 429, which drains and autoscalers retry as they
 * do for a PodDisruptionBudget.
 */
export function denied(asked: ReviewId, refusal: Refusal): ReviewAnswer {
  const { operation, audit } = refusal;
  const message = refusal.message.replaceAll(/[^\n ][^\n]*/g, oneLine);
  // Clients can't see audit annotations, so the reason is repeated as a cause for programs to read.
  const why = audit?.reason === undefined ? [] : [{ reason: audit.reason }];
  if (operation === 'delete')
    return answer(asked, failure(message, 'Forbidden', 403, why), refusal);
  // Never set details.retryAfterSeconds: client-go would silently retry ten times.
  const causes = [{ reason: 'DisruptionBudget', message }, ...why];
  return answer(asked, failure(message, 'TooManyRequests', 429, causes), refusal);
}

/** Builds the denial for a review that has a uid but is otherwise malformed. */
export function unusable(asked: ReviewId, message: string): ReviewAnswer {
  return answer(asked, failure(oneLine(message), 'BadRequest', 400));
}

/** Builds the denial for an internal error. `message` must be written for users, never an exception's own text. */
export function errored(asked: ReviewId, message: string): ReviewAnswer {
  return answer(asked, failure(oneLine(message), 'InternalError', 500));
}

/** Builds the HTTP 400 response for a body that has no uid to echo. */
export function malformedReply(error: string): Reply {
  return { status: 400, body: { error } };
}

/** Builds a metav1.Status in its JSON form. */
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
  // The API server prefixes each key with the webhook's name and a slash, so keys must not contain a slash.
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

/** Formats the warning for an allowed dry run, which lets the caller tell it from a request that was not reviewed. */
export function dryRunNotice(pod: string, reason: Reason): string {
  return `etcd-guard would let ${pod} go (${reason}).`;
}

const NOTICE = /^etcd-guard would let \S+ go \((?<reason>[A-Za-z]+)\)\.$/;

/** Extracts the reason from a dry-run notice. Returns null for any other warning. */
export function noticedReason(warning: string): Reason | null {
  const given = NOTICE.exec(warning)?.groups?.['reason'];
  return REASONS.find((reason) => reason === given) ?? null;
}
