import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { findTlsProblem } from '../../src/kubernetes/connections/credentials.ts';
import {
  CERTIFICATE_PHRASES,
  describeCertificateProblem,
  findCertificateProblem,
} from '../../src/text/certificate-problem.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';

// test/e2e/trust.test.ts has the errors of real handshakes.

function buildError(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}

test('the table in docs/operate/certificates.md has a row for each problem, and no other', async () => {
  const page = await readFile(new URL('../../docs/operate/certificates.md', import.meta.url), 'utf8');
  const section = page.slice(page.indexOf('\n## Rejected certificates\n'));
  expect(section.match(/(?<=^\| `)[^`]+(?=` \|)/gm)).toEqual(Object.values(CERTIFICATE_PHRASES));
});

test("a verification error that has no phrase keeps OpenSSL's reason", () => {
  const problem = findCertificateProblem(buildError('UNSPECIFIED', 'unsupported name constraint type'));
  expect(problem && describeCertificateProblem(problem)).toBe(
    'is invalid (unsupported name constraint type); see docs/operate/certificates.md#rejected-certificates',
  );
});

test.each([
  ['ECONNREFUSED', 'connect ECONNREFUSED 127.0.0.1:6443'],
  ['ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED', 'tlsv13 alert certificate required'],
  ['ERR_PROXY_TUNNEL', 'certificate has expired'],
])("%s is not a problem of the server's certificate", (code, message) => {
  expect(findCertificateProblem(buildError(code, message))).toBeNull();
});

test('a client certificate for etcd whose key is too short is named as the cause', async () => {
  const authority = await CertificateAuthority.create();
  const { cert, key } = await authority.issue({ commonName: 'client', rsaBits: 768 });
  expect(findTlsProblem({ ca: null, cert: Buffer.from(cert), key: Buffer.from(key) })).toEqual({
    part: 'cert',
    message:
      'the certificate or its CA has a key that is too short; see docs/operate/certificates.md#rejected-certificates',
  });
});
