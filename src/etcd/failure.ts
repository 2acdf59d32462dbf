import { NO_ANSWER, type Cause } from '../decision/cause.ts';
import { parseCertificateProblem } from '../text/certificate-problem.ts';
import { truncateLine } from '../text/sanitize.ts';
import { getErrorMessage } from '../text/error.ts';

/** The maximum length of an error text from a member. */
const MAX_MESSAGE_LENGTH = 200;

/** Describes why a request to a member failed. */
export interface Failure {
  /** `timeout` and `unreachable` mean that nothing answered. `error` is any other failure, such as a TLS error. */
  readonly kind: 'timeout' | 'unreachable' | 'error';
  /** Texts of etcd have no `etcdserver: ` prefix. */
  readonly cause: Cause;
  /** The state of the connection that the request used. `not-tried` means that the request was never sent on it. */
  readonly connection: 'intact' | 'lost' | 'not-tried';
}

/** The result of a request. `src/etcd` returns a member's failures instead of throwing them. */
export type Outcome<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly failure: Failure };

export const TIMED_OUT: Failure = { kind: 'timeout', cause: NO_ANSWER, connection: 'lost' };

/** Returns the error as etcd worded it, or null if the failure is not an error of etcd. */
export function getEtcdError(cause: Cause): string | null {
  return cause.kind === 'Other' || cause.kind === 'LoginRejected' ? cause.text : null;
}

/** Returns the cause of a failure. A timeout gets the time that was allowed for the request. */
export function toCause({ kind, cause }: Failure, timeoutMs: number): Cause {
  return kind === 'timeout' ? { kind: 'Timeout', ms: timeoutMs } : cause;
}

export function toOutcomeLabel(outcome: Outcome<unknown>): 'ok' | 'error' | 'timeout' {
  if (outcome.ok) return 'ok';
  return outcome.failure.kind === 'timeout' ? 'timeout' : 'error';
}

const GRPC_ERROR = /^(?<code>\d+) [A-Z_]+: (?<details>.*)$/s;

// grpc-js reports most causes only in its error text.
const UNREACHABLE_CAUSES = [
  [/ECONNREFUSED/, 'ConnectionRefused'],
  [/ECONNRESET|EPIPE|ECONNABORTED/, 'ConnectionReset'],
  [/ETIMEDOUT/, 'ConnectionTimedOut'],
  [/EHOSTUNREACH|ENETUNREACH|EHOSTDOWN/, 'NoRoute'],
  [/ENOTFOUND|EAI_AGAIN|ENODATA|Name resolution failed/, 'NameNotFound'],
  [/^Connection dropped/, 'ConnectionLost'],
  // A sidecar proxy answers like this when its member is not running.
  [/^upstream connect error.*connection failure|connection refused/i, 'NothingBehindProxy'],
] as const;

// The channel was closed on our side, or is failing without a recorded cause ("Last error: null").
const NOT_TRIED =
  /^(?:Channel closed before call started|The channel has been closed|No connection established\. Last error: null)/;

/** Matches etcd's errors about the user, the password or the role, which the gRPC code alone does not identify. */
const LOGIN_ERROR = /^(?:user name |permission denied|authentication )/;

const PROTOCOL_CAUSES = [
  [/wrong version number|packet length too long/, 'NotTls'],
  [/disconnected before secure TLS/, 'ClosedInHandshake'],
  [/^Failed to connect/, 'ClosedAtOnce'],
  [/^Protocol error/, 'NotGrpc'],
] as const;

/**
 * Classifies an error from the etcd3 client library. Unknown errors count as `error`, because treating the member as
 * silent could allow a deletion.
 */
export function classifyError(error: unknown): Failure {
  const { code, details } = parseGrpcError(error);
  const etcdMessage = /^etcdserver: (?<message>.*)$/s.exec(details)?.groups?.['message'];
  if (etcdMessage !== undefined) {
    const kind = LOGIN_ERROR.test(etcdMessage) ? 'LoginRejected' : 'Other';
    return buildErrorFailure({ kind, text: truncateLine(etcdMessage, MAX_MESSAGE_LENGTH) });
  }
  // gRPC code 4 is DEADLINE_EXCEEDED, and 12 is UNIMPLEMENTED.
  if (code === '4') return TIMED_OUT;
  if (code === '12') return buildErrorFailure({ kind: 'Unimplemented', text: cleanDetails(details) });
  if (NOT_TRIED.test(details)) {
    return { kind: 'error', cause: { kind: 'NotSent' }, connection: 'not-tried' };
  }
  return classifyTransportError(code, cleanDetails(details));
}

/** Like `classifyError`, for a connection with TLS. */
export function classifyTlsError(error: unknown): Failure {
  const failure = classifyError(error);
  // etcd checks its list of revoked certificates after the handshake, and then closes the connection without a word.
  return failure.cause.kind === 'ClosedAtOnce' ? { ...failure, cause: { kind: 'ClosedAfterHandshake' } } : failure;
}

/** Classifies the failure of an HTTP request by Node's error code. An unknown code is a failure of our own. */
export function classifySocketError(code: string): Failure {
  const [, kind] = UNREACHABLE_CAUSES.find(([pattern]) => pattern.test(code)) ?? [];
  if (kind !== undefined) return { kind: 'unreachable', cause: { kind }, connection: 'lost' };
  // These are the codes of Node's HTTP parser.
  return buildErrorFailure({ kind: code.startsWith('HPE_') ? 'NotEtcdMetrics' : 'NotSent' });
}

/** Classifies an error from a DNS look-up. */
export function classifyLookupError(error: unknown): Failure {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  if (code === 'ENOTFOUND' || code === 'ENODATA') return buildDnsFailure({ kind: 'NameNotFound' });
  if (code === 'EAI_AGAIN') return buildDnsFailure({ kind: 'NoNameServer' });
  return buildErrorFailure({ kind: 'LookupFailed', text: code });
}

function buildDnsFailure(cause: Cause): Failure {
  return { kind: 'unreachable', cause, connection: 'lost' };
}

/** Builds a failure after which the connection can still be used. */
export function buildErrorFailure(cause: Cause): Failure {
  return { kind: 'error', cause, connection: 'intact' };
}

/** Extracts the gRPC code and details from the message, which is all that etcd3 keeps of the error. */
function parseGrpcError(error: unknown): { readonly code: string; readonly details: string } {
  const message = getErrorMessage(error);
  const groups = GRPC_ERROR.exec(message)?.groups;
  return { code: groups?.['code'] ?? '', details: groups?.['details'] ?? message };
}

function classifyTransportError(code: string, text: string): Failure {
  // grpc-js reports a broken connection as 1 CANCELLED, 13 INTERNAL or 14 UNAVAILABLE.
  const connection = ['1', '13', '14'].includes(code) ? 'lost' : 'intact';
  const [, kind] = UNREACHABLE_CAUSES.find(([pattern]) => pattern.test(text)) ?? [];
  return connection === 'lost' && kind !== undefined
    ? { kind: 'unreachable', cause: { kind }, connection }
    : { kind: 'error', cause: classifyProtocolError(text), connection };
}

function classifyProtocolError(text: string): Cause {
  const [, kind] = PROTOCOL_CAUSES.find(([pattern]) => pattern.test(text)) ?? [];
  if (kind !== undefined) return { kind };
  const problem = parseCertificateProblem(text);
  if (problem !== null) return { kind: 'UntrustedCertificate', problem };
  const alert = /SSL routines:.*?\balert (?<alert>[a-z ]+)/.exec(text)?.groups?.['alert'];
  if (alert !== undefined)
    return {
      kind: /certificate|unknown ca/.test(alert) ? 'CertificateRejected' : 'TlsAlert',
      text: alert,
    };
  const isTlsError = /certificate|SSL routines|\bTLS\b|altnames|\balert\b/i.test(text);
  return { kind: isTlsError ? 'TlsError' : 'Other', text };
}

function cleanDetails(details: string): string {
  const cause = details
    .replace(/^No connection established\. Last error: /, '')
    .replace(/\.? Resolution note:.*$/s, '')
    .replace(/; if the root CA is installed locally.*$/s, '')
    .replace(/^Error(?: \[[A-Z_]+\])?: /, '')
    .replace(/ \(\d{4}-\d\d-\d\dT[\d:.]+Z\)$/, '');
  return truncateLine(cause, MAX_MESSAGE_LENGTH);
}
