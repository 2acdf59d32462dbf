import { REASONS, type Reason } from '../../decision/situation.ts';
import { appendReason } from '../../text/denial.ts';
import { toSingleLine, truncateLine } from '../../text/sanitize.ts';

export const REVIEW_API_VERSION = 'admission.k8s.io/v1';

/** What the response to a review has to echo. */
export interface ReviewId {
  readonly uid: string;
}

/**
 * Annotations for the API server's audit log. The API server may review one request twice and does not overwrite an
 * annotation, so the values should be the same in both reviews.
 */
export type AuditAnnotations = Partial<
  Readonly<Record<'decision' | 'reason' | 'guard' | 'member' | 'lock' | 'would-deny', string>>
>;

/** Optional parts of any response: kubectl shows `warnings`, and `audit` goes to the audit log. */
export interface ResponseExtras {
  readonly warnings?: readonly string[];
  readonly audit?: AuditAnnotations;
}

/** A denial. `operation` selects the HTTP code: 403 makes the caller of a delete fail, 429 makes a drain retry. */
export interface Denial extends ResponseExtras {
  readonly operation: 'delete' | 'eviction';
  /** Formatted by `formatDenial`. Its line breaks are preserved. */
  readonly message: string;
  /** A reason that `etcd-guard explain` knows, or null if this kind of denial has none. */
  readonly reason: string | null;
}

/** An AdmissionReview response in its JSON form, ready to be sent with HTTP 200. */
export type ReviewResponse = ReturnType<typeof buildResponse>;

/** An HTTP response whose body is not yet serialised. */
export interface Reply {
  readonly status: number;
  readonly body: unknown;
}

/** True if the body of a reply is an AdmissionReview, and not an error. */
export function isReviewResponse(body: unknown): body is ReviewResponse {
  return typeof body === 'object' && body !== null && 'response' in body;
}

/**
 * The maximum length of a warning in UTF-16 code units. The API server truncates each warning to 256 runes if all
 * warnings together are too long. A string never has more runes than code units, so this limit is safe.
 */
export const MAX_WARNING_UNITS = 256;

/** Builds a response that allows the request. */
export function allowed(reviewId: ReviewId, extras: ResponseExtras = {}): ReviewResponse {
  return buildResponse(reviewId, undefined, extras);
}

/** Builds a response that allows the request with a JSON Patch (RFC 6902). An empty patch is omitted. */
export function patched(reviewId: ReviewId, operations: readonly unknown[], extras: ResponseExtras) {
  const unpatched = allowed(reviewId, extras);
  const patch = Buffer.from(JSON.stringify(operations)).toString('base64');
  const patchFields = operations.length > 0 && { patch, patchType: 'JSONPatch' };
  return { ...unpatched, response: { ...unpatched.response, ...patchFields } };
}

/**
 * Builds a denial. A DELETE gets 403, which is final. An eviction gets 429, which drains and autoscalers retry as they
 * do for a PodDisruptionBudget.
 */
export function denied(reviewId: ReviewId, denial: Denial): ReviewResponse {
  // Sanitize each line separately, which keeps the line breaks and the indentation.
  const message = denial.message.replaceAll(/[^\n ][^\n]*/g, toSingleLine);
  const status = buildFailureStatus(message, denial.reason, denial.operation === 'delete' ? 403 : 429);
  return buildResponse(reviewId, status, denial);
}

/** Adds a line for tools that recognize a denial that is worth a retry by these words, as Ansible playbooks do. */
export function compareWithBudget(evictionDenial: string): string {
  return `${evictionDenial}\nLike a disruption budget, etcd-guard checks again at each retry.`;
}

/** Makes client-go repeat a denied request after this time, up to ten times. It does so for 429, but never for 403. */
export function withRetry(review: ReviewResponse, retryAfterSeconds?: number): ReviewResponse {
  return retryAfterSeconds === undefined ? review : toTooManyRequests(review, retryAfterSeconds);
}

/** Gives a denial the code 429. Without `retryAfterSeconds`, client-go returns it to its caller at once. */
export function toTooManyRequests(review: ReviewResponse, retryAfterSeconds?: number): ReviewResponse {
  const { status } = review.response;
  if (status === undefined) return review;
  const details = { causes: [], ...status.details, ...(retryAfterSeconds !== undefined && { retryAfterSeconds }) };
  const retried = { ...status, reason: STATUS_REASONS[429], code: 429 as const, details };
  return { ...review, response: { ...review.response, status: retried } };
}

/** Builds the denial for a review that has a uid but is otherwise malformed. */
export function badRequest(reviewId: ReviewId, message: string): ReviewResponse {
  return buildResponse(reviewId, buildFailureStatus(toSingleLine(message), 'BadRequest', 400));
}

/** Builds the denial for an internal error. `message` must be written for users, never an exception's own text. */
export function errored(reviewId: ReviewId, message: string): ReviewResponse {
  return buildResponse(reviewId, buildFailureStatus(toSingleLine(message), 'InternalError', 500));
}

/** Builds the HTTP 400 response for a body that has no uid to echo. */
export function buildMalformedReply(error: string): Reply {
  return { status: 400, body: { error } };
}

const STATUS_REASONS = { 400: 'BadRequest', 403: 'Forbidden', 429: 'TooManyRequests', 500: 'InternalError' } as const;

/**
 * Builds a metav1.Status in its JSON form. Clients can't see audit annotations, so it names etcd-guard's reason in the
 * message for people, and as a cause for programs.
 */
function buildFailureStatus(denial: string, reason: string | null, code: keyof typeof STATUS_REASONS) {
  const message = reason === null ? denial : appendReason(denial, reason);
  const causes: readonly { readonly reason: string; readonly message?: string }[] = [
    ...(code === 429 ? [{ reason: 'DisruptionBudget', message }] : []),
    ...(reason === null ? [] : [{ reason }]),
  ];
  // No details.retryAfterSeconds: client-go would silently retry ten times.
  const details = causes.length > 0 && { details: { causes } };
  return { status: 'Failure', message, reason: STATUS_REASONS[code], code, ...details };
}

/** If a warning that is too long ends with a link, the link becomes the next warning: half a link leads nowhere. */
function shortenWarning(text: string): readonly string[] {
  const linkStart = text.length > MAX_WARNING_UNITS ? text.search(/ \(?https?:\/\/\S+$/) : -1;
  const parts = linkStart === -1 ? [text] : [text.slice(0, linkStart), text.slice(linkStart + 1)];
  return parts.map((part) => truncateLine(part, MAX_WARNING_UNITS));
}

function buildResponse(
  { uid }: ReviewId,
  status: ReturnType<typeof buildFailureStatus> | undefined,
  { warnings = [], audit = {} }: ResponseExtras = {},
) {
  const shortWarnings = warnings.flatMap(shortenWarning).filter(Boolean);
  // The API server prefixes each key with the webhook's name and a slash, so keys must not contain a slash.
  const auditEntries = Object.entries(audit).map(([key, value]) => [key, toSingleLine(value)] as const);
  const annotations = auditEntries.filter(([, value]) => value !== '');
  return {
    apiVersion: REVIEW_API_VERSION,
    kind: 'AdmissionReview',
    response: {
      uid,
      allowed: status === undefined,
      ...(status && { status }),
      ...(shortWarnings.length > 0 && { warnings: shortWarnings }),
      ...(annotations.length > 0 && { auditAnnotations: Object.fromEntries(annotations) }),
    },
  };
}

/** Formats the warning for an allowed dry run. It shows the caller that the request was really reviewed. */
export function formatDryRunNotice(pod: string, reason: Reason): string {
  return `etcd-guard would let ${pod} go (${reason}).`;
}

const DRY_RUN_NOTICE = /^etcd-guard would let \S+ go \((?<reason>[A-Za-z]+)\)\.$/;

/** Extracts the reason from a dry-run notice. Returns null for any other warning. */
export function parseDryRunNotice(warning: string): Reason | null {
  const reasonText = DRY_RUN_NOTICE.exec(warning)?.groups?.['reason'];
  return REASONS.find((reason) => reason === reasonText) ?? null;
}
