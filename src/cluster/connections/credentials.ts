import { isUtf8 } from 'node:buffer';
import { createSecureContext } from 'node:tls';
import type { TlsSettings } from '../../etcd/port.ts';
import { checkAuthorities } from '../../sharing/server-identity.ts';
import { messageOf } from '../../text/error.ts';

/**
 * What can't be used of certificates and key, and OpenSSL's words against it, which repeat nothing of the
 * content; null: all can.
 */
export function faultOfTls({ ca, cert, key }: Pick<TlsSettings, PemName>) {
  const checks: Readonly<Record<PemName, () => unknown>> = {
    ca: () => ca !== null && checkAuthorities(ca.toString('latin1')),
    cert: () => cert !== null && createSecureContext({ cert }),
    key: () => cert !== null && key !== null && checkKey(cert, key),
  };
  for (const part of ['ca', 'cert', 'key'] as const) {
    try {
      checks[part]();
    } catch (error) {
      return { part, words: messageOf(error) };
    }
  }
  return null;
}

type PemName = 'ca' | 'cert' | 'key';

/** Throws unless the key is the certificate's. Of one with a passphrase OpenSSL says now this, now that. */
function checkKey(cert: Buffer, key: Buffer): void {
  if (/^(?:-----BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED)/m.test(key.toString('latin1'))) {
    throw new Error('it has a passphrase: store it without one');
  }
  createSecureContext({ cert, key });
}

/**
 * A name or password without the newline that editors, `echo` and `kubectl create secret --from-file`
 * leave at the end of it.
 */
export function lineIn(content: Buffer): string {
  return content.toString('utf8').replace(/\r?\n$/, '');
}

/** Why there is no name or password in it, as in "the file is empty"; null: there is. */
export function faultOfLine(content: Buffer): string | null {
  // In another code page it would be another password, and etcd's refusal would not tell why.
  if (!isUtf8(content)) return 'is not in UTF-8: save it so';
  return lineIn(content) === '' ? 'is empty' : null;
}
