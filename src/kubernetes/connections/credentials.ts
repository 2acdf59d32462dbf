import { isUtf8 } from 'node:buffer';
import { createSecureContext } from 'node:tls';
import type { TlsSettings } from '../../etcd/types.ts';
import { validateCaBundle } from '../../tls/certificate-checks.ts';
import { describeCertificateProblem, findOwnCertificateProblem } from '../../text/certificate-problem.ts';
import { getErrorMessage } from '../../text/error.ts';

/**
 * Checks the CA, the certificate and the key, in that order. Returns the first part that OpenSSL rejects and the error
 * message, or null if all are valid. The message never quotes the PEM data.
 */
export function findTlsProblem({ ca, cert, key }: Pick<TlsSettings, PemName>) {
  const checks: Readonly<Record<PemName, () => unknown>> = {
    ca: () => ca !== null && validateCaBundle(ca.toString('latin1')),
    cert: () => cert !== null && createSecureContext({ cert }),
    key: () => cert !== null && key !== null && checkKey(cert, key),
  };
  for (const part of ['ca', 'cert', 'key'] as const) {
    try {
      checks[part]();
    } catch (error) {
      const problem = findOwnCertificateProblem(error);
      const message =
        problem === null ? getErrorMessage(error) : `the certificate ${describeCertificateProblem(problem)}`;
      return { part, message };
    }
  }
  return null;
}

type PemName = 'ca' | 'cert' | 'key';

/**
 * Throws unless the key matches the certificate. A passphrase is detected here because OpenSSL's error for it varies.
 */
function checkKey(cert: Buffer, key: Buffer): void {
  if (/^(?:-----BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED)/m.test(key.toString('latin1'))) {
    throw new Error('it has a passphrase: store it without one');
  }
  createSecureContext({ cert, key });
}

/** Decodes a user name or password, and strips the trailing newline that editors and `echo` leave in a file. */
export function decodeCredential(content: Buffer): string {
  return content.toString('utf8').replace(/\r?\n$/, '');
}

/** Returns why the content is not a valid user name or password, such as "is empty", or null if it is valid. */
export function findCredentialProblem(content: Buffer): string | null {
  // Text in another encoding would be decoded to a wrong name or password, and etcd's error would not show the cause.
  // UTF-16 without a byte-order mark can be valid UTF-8, but it has zero bytes.
  if (!isUtf8(content) || content.includes(0)) return 'is not in UTF-8: save it as UTF-8';
  return decodeCredential(content) === '' ? 'is empty' : null;
}
