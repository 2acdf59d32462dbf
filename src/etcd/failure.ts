import { CONNECTION_REFUSED, type RejectedSetting } from '../decision/situation.ts';
import { truncateLine } from '../text/sanitize.ts';
import { getErrorMessage } from '../text/error.ts';

/** The maximum length of an error text from a member. */
const MAX_MESSAGE_LENGTH = 200;

/** Describes why a request to a member failed. */
export interface Failure {
  /** `timeout` and `unreachable` mean that nothing answered. `error` is any other failure, such as a TLS error. */
  readonly kind: 'timeout' | 'unreachable' | 'error';
  /** The message shown to users. Messages of etcd have no `etcdserver: ` prefix. */
  readonly message: string;
  /** The state of the connection that the request used. `not-tried` means that the request was never sent on it. */
  readonly connection: 'intact' | 'lost' | 'not-tried';
  /** Names the connection setting that made the request fail. Absent if the failure has another cause. */
  readonly rejectedSetting?: RejectedSetting;
}

/** The result of a request. `src/etcd` returns a member's failures instead of throwing them. */
export type Outcome<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly failure: Failure };

export function describeTimeout(ms: number): string {
  return `no answer within ${(ms / 1000).toFixed(1)} s`;
}

export const TIMED_OUT: Failure = {
  kind: 'timeout',
  message: 'no answer in time',
  connection: 'lost',
};

const GRPC_ERROR = /^(?<code>\d+) [A-Z_]+: (?<details>.*)$/s;

// grpc-js reports most causes only in its error text. In the messages for users, "it" is the member.
const UNREACHABLE_CAUSES: readonly (readonly [pattern: RegExp, message: string])[] = [
  [/ECONNREFUSED/, CONNECTION_REFUSED],
  [/ECONNRESET|EPIPE|ECONNABORTED/, 'connection reset'],
  [/ETIMEDOUT/, 'connection timed out'],
  [/EHOSTUNREACH|ENETUNREACH|EHOSTDOWN/, 'no route to it'],
  [/ENOTFOUND|EAI_AGAIN|ENODATA|Name resolution failed/, 'name does not resolve'],
  [/^Connection dropped/, 'connection lost'],
  // A sidecar proxy answers like this when its member is not running.
  [/^upstream connect error.*connection failure|connection refused/i, 'no answer behind its proxy'],
];

// The channel was closed on our side, or is failing without a recorded cause ("Last error: null").
const NOT_TRIED =
  /^(?:Channel closed before call started|The channel has been closed|No connection established\. Last error: null)/;

/** Matches etcd's errors about the user, the password or the role, which the gRPC code alone does not identify. */
const LOGIN_ERROR = /^(?:user name |permission denied|authentication )/;

const PROTOCOL_CAUSES: readonly (readonly [
  pattern: RegExp,
  message: string,
  rejected: RejectedSetting,
])[] = [
  [/wrong version number|packet length too long/, 'TLS: it answers without TLS', 'tls'],
  [
    /disconnected before secure TLS/,
    'TLS: it closed the connection during the handshake (does it speak TLS?)',
    'tls',
  ],
  [/^Failed to connect/, 'it closed the connection at once (does it want TLS?)', 'tls'],
  [/^Protocol error/, 'it does not speak gRPC', 'protocol'],
];

/**
 * Classifies an error from the etcd3 client library. Unknown errors count as `error`, because treating the member as
 * silent could allow a deletion.
 */
export function classifyError(error: unknown): Failure {
  const { code, details } = parseGrpcError(error);
  const etcdMessage = /^etcdserver: (?<message>.*)$/s.exec(details)?.groups?.['message'];
  if (etcdMessage !== undefined)
    return {
      kind: 'error',
      message: truncateLine(etcdMessage, MAX_MESSAGE_LENGTH),
      connection: 'intact',
      ...(LOGIN_ERROR.test(etcdMessage) && { rejectedSetting: 'login' }),
    };
  // gRPC code 4 is DEADLINE_EXCEEDED.
  if (code === '4') return TIMED_OUT;
  if (NOT_TRIED.test(details)) {
    return { kind: 'error', message: 'the request could not be sent', connection: 'not-tried' };
  }
  return classifyTransportError(code, cleanDetails(details));
}

/** Classifies an error from a DNS look-up. */
export function classifyLookupError(error: unknown): Failure {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  if (code === 'ENOTFOUND' || code === 'ENODATA') return buildDnsFailure('name does not resolve');
  if (code === 'EAI_AGAIN')
    return buildDnsFailure('name does not resolve (no name server answers)');
  return { kind: 'error', message: `name look-up failed: ${code}`, connection: 'intact' };
}

function buildDnsFailure(message: string): Failure {
  return { kind: 'unreachable', message, connection: 'lost' };
}

/** Extracts the gRPC code and details from the message, which is all that etcd3 keeps of the error. */
function parseGrpcError(error: unknown): { readonly code: string; readonly details: string } {
  const message = getErrorMessage(error);
  const groups = GRPC_ERROR.exec(message)?.groups;
  return { code: groups?.['code'] ?? '', details: groups?.['details'] ?? message };
}

function classifyTransportError(code: string, cause: string): Failure {
  // grpc-js reports a broken connection as 1 CANCELLED, 13 INTERNAL or 14 UNAVAILABLE.
  const connection = ['1', '13', '14'].includes(code) ? 'lost' : 'intact';
  if (connection === 'lost') {
    const [, message] = UNREACHABLE_CAUSES.find(([pattern]) => pattern.test(cause)) ?? [];
    if (message !== undefined) return { kind: 'unreachable', message, connection };
  }
  const protocolCause = PROTOCOL_CAUSES.find(([pattern]) => pattern.test(cause));
  if (protocolCause !== undefined) {
    const [, message, rejectedSetting] = protocolCause;
    return { kind: 'error', message, connection, rejectedSetting };
  }
  const alert = /SSL routines:.*?\balert (?<alert>[a-z ]+)/.exec(cause)?.groups?.['alert'];
  if (alert !== undefined) {
    return {
      kind: 'error',
      message: `TLS: it rejected the handshake (${alert})`,
      connection,
      rejectedSetting: 'tls',
    };
  }
  const isTlsError = /certificate|SSL routines|\bTLS\b|altnames|\balert\b/i.test(cause);
  return isTlsError
    ? { kind: 'error', message: `TLS: ${cause}`, connection, rejectedSetting: 'tls' }
    : { kind: 'error', message: cause, connection };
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
