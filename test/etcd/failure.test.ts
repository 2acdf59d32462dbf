import { describe, expect, test } from 'vitest';

import { classifyError, classifyLookupError, type Failure } from '../../src/etcd/failure.ts';
import { describeCause } from '../../src/decision/messages/causes.ts';
import { findRejectedSetting } from '../../src/decision/cause.ts';

const NO_CONNECTION = '14 UNAVAILABLE: No connection established. Last error: ';

function withMessage(failure: Failure) {
  return { ...failure, message: describeCause(failure.cause) };
}

describe('classifyError', () => {
  test('strips control characters from an error’s text, and truncates it', () => {
    const said = '2 UNKNOWN: etcdserver: \u001b[2Jgone\r\n\u202etxt\ud800';
    expect(describeCause(classifyError(new Error(said)).cause)).toBe('[2Jgone txt\ufffd');
    const long = new Error(`2 UNKNOWN: ${'x'.repeat(1e6)}`);
    expect(describeCause(classifyError(long).cause)).toHaveLength(200);
  });

  // As etcd3 1.1.2 on grpc-js 1.14 words them.
  test.each([
    ['error', 'permission denied', 'intact', '7 PERMISSION_DENIED: etcdserver: permission denied'],
    ['error', 'user name is empty', 'intact', '3 INVALID_ARGUMENT: etcdserver: user name is empty'],
    ['error', 'no leader', 'intact', '14 UNAVAILABLE: etcdserver: no leader'],
    ['error', 'request timed out', 'intact', '14 UNAVAILABLE: etcdserver: request timed out'],
    ['error', 'too many requests', 'intact', '8 RESOURCE_EXHAUSTED: etcdserver: too many requests'],
    ['error', 'not leader', 'intact', '9 FAILED_PRECONDITION: etcdserver: not leader'],
    ['error', 'unknown service X', 'intact', '12 UNIMPLEMENTED: unknown service X'],
    ['timeout', 'no answer', 'lost', '4 DEADLINE_EXCEEDED: Deadline exceeded after 1.502s'],
    ['unreachable', 'connection lost', 'lost', '14 UNAVAILABLE: Connection dropped'],
    [
      'unreachable',
      'no answer behind its proxy',
      'lost',
      '14 UNAVAILABLE: upstream connect error or disconnect/reset before headers. reset reason: remote connection failure, transport failure reason: delayed connect error: 111',
    ],
    // It runs, and does not like what the proxy sends.
    [
      'error',
      'upstream connect error or disconnect/reset before headers. reset reason: connection termination',
      'lost',
      '14 UNAVAILABLE: upstream connect error or disconnect/reset before headers. reset reason: connection termination',
    ],
    ['unreachable', 'connection reset', 'lost', '14 UNAVAILABLE: read ECONNRESET'],
    [
      'unreachable',
      'connection reset',
      'lost',
      '13 INTERNAL: Received RST_STREAM with code 2 triggered by internal client error: write EPIPE',
    ],
    [
      'unreachable',
      'connection refused',
      'lost',
      `${NO_CONNECTION}Error: connect ECONNREFUSED 127.0.0.1:1. Resolution note: `,
    ],
    [
      'unreachable',
      'name does not resolve',
      'lost',
      '14 UNAVAILABLE: Name resolution failed for target dns:no-such.invalid:2379',
    ],
    ['error', 'the request could not be sent', 'not-tried', '14 UNAVAILABLE: Channel closed before call started'],
    ['error', 'the request could not be sent', 'not-tried', `${NO_CONNECTION}null. Resolution note: `],
    [
      'error',
      'it closed the connection at once (does it want TLS?)',
      'lost',
      `${NO_CONNECTION}Failed to connect (2026-11-21T09:07:15.372Z). Resolution note: `,
    ],
    [
      'error',
      'TLS: it closed the connection during the handshake (does it speak TLS?)',
      'lost',
      `${NO_CONNECTION}Error: Client network socket disconnected before secure TLS connection was established. Resolution note: `,
    ],
    [
      'error',
      "TLS: its certificate is for another name (IP: 127.0.0.1 is not in the cert's list:); see docs/operate/certificates.md#rejected-certificates",
      'lost',
      `${NO_CONNECTION}Error [ERR_TLS_CERT_ALTNAME_INVALID]: Hostname/IP does not match certificate's altnames: IP: 127.0.0.1 is not in the cert's list: . Resolution note: `,
    ],
    [
      'error',
      'TLS: it answers without TLS',
      'lost',
      `${NO_CONNECTION}Error: 402DC5:error:0A00010B:SSL routines:tls_validate_record_header:wrong version number:../x.c:77:\n. Resolution note: `,
    ],
    [
      'error',
      'TLS: it rejected the handshake (bad certificate)',
      'lost',
      `${NO_CONNECTION}Error: 409D25:error:0A000412:SSL routines:ssl3_read_bytes:ssl/tls alert bad certificate:../rec_layer_s3.c:918:SSL alert number 42\n. Resolution note: `,
    ],
    [
      'error',
      'TLS: its certificate is not signed by a trusted CA; see docs/operate/certificates.md#rejected-certificates',
      'lost',
      `${NO_CONNECTION}Error: unable to verify the first certificate; if the root CA is installed locally, try running Node.js with --use-system-ca. Resolution note: `,
    ],
    [
      'error',
      'it does not speak gRPC',
      'lost',
      `${NO_CONNECTION}Protocol error (2026-11-21T09:07:15.396Z). Resolution note: `,
    ],
    ['error', 'Call cancelled', 'lost', '1 CANCELLED: Call cancelled'],
    ['error', 'something new', 'intact', 'something new'],
  ])('%s: %s (%s)', (kind, message, connection, thrown) => {
    expect(withMessage(classifyError(new Error(thrown)))).toMatchObject({
      kind,
      message,
      connection,
    });
  });

  test.each([
    ['login', '7 PERMISSION_DENIED: etcdserver: permission denied'],
    ['login', '3 INVALID_ARGUMENT: etcdserver: user name is empty'],
    ['login', '3 INVALID_ARGUMENT: etcdserver: authentication failed, invalid user ID or password'],
    ['tls', `${NO_CONNECTION}Failed to connect`],
    ['tls', `${NO_CONNECTION}Error: unable to verify the first certificate`],
    ['tls', `${NO_CONNECTION}Error: SSL routines:ssl3_read_bytes:ssl/tls alert bad certificate`],
    ['protocol', `${NO_CONNECTION}Protocol error`],
    [null, '14 UNAVAILABLE: etcdserver: no leader'],
    [null, '14 UNAVAILABLE: Connection dropped'],
  ])('names the rejected setting %s: %s', (rejected, thrown) => {
    expect(findRejectedSetting(classifyError(new Error(thrown)).cause)).toBe(rejected);
  });

  test('accepts a thrown value that is not an Error', () => {
    expect(classifyError('x')).toEqual({
      kind: 'error',
      cause: { kind: 'Other', text: 'x' },
      connection: 'intact',
    });
  });

  test('does not mistake an answer that mentions a broken connection for silence', () => {
    const answer = new Error('2 UNKNOWN: proxy: connect ECONNREFUSED');
    expect(classifyError(answer)).toMatchObject({ kind: 'error' });
  });
});

describe('classifyLookupError', () => {
  test.each([
    ['unreachable', 'ENOTFOUND', 'name does not resolve'],
    ['unreachable', 'EAI_AGAIN', 'name does not resolve (no name server answers)'],
    ['error', 'EMFILE', 'name look-up failed: EMFILE'],
  ])('%s: %s', (kind, code, message) => {
    const error = Object.assign(new Error('getaddrinfo'), { code });
    expect(withMessage(classifyLookupError(error))).toMatchObject({ kind, message });
  });
});
