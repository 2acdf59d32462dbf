import type { X509Certificate } from 'node:crypto';
import { TLSSocket } from 'node:tls';
import { checkAuthorities } from '../../sharing/server-identity.ts';
import { orInvalid, subjectOf } from './certificate.ts';
import { openFiles, type FollowedFiles } from './followed-files.ts';
import type { HttpRefusal } from './refusal.ts';

/**
 * Loads the CA bundle (PEM) that client certificates are verified against. Throws a ServerError that names the
 * file.
 */
export function openClientAuthority(file: string): Promise<FollowedFiles<string>> {
  return openFiles([file], ([ca = '']) => {
    orInvalid(`${file} can't be used as an authority for clients`, () => checkAuthorities(ca));
    return ca;
  });
}

const NO_CERTIFICATE: HttpRefusal = {
  kind: 'Unauthenticated',
  error: 'no client certificate was presented, and this server wants one (--client-ca)',
};

/** The result of checking a connection's client certificate. It can't change, as renegotiation is disabled. */
interface Handshake {
  readonly refusal: HttpRefusal | null;
  /** When the client certificate expires, in milliseconds since the epoch. */
  readonly untilMs: number;
}

/** Authenticates clients. A certificate is checked once per connection, its expiry on every request. */
export class ClientGate {
  readonly #names: readonly string[];
  readonly #nowMs: () => number;
  readonly #shown = new WeakMap<TLSSocket, Handshake>();

  /** If `names` is empty, any certificate from the CA is accepted. `nowMs` is the wall clock. */
  constructor(names: readonly string[], nowMs: () => number = () => Date.now()) {
    this.#names = names;
    this.#nowMs = nowMs;
  }

  /**
   * Returns why the client is rejected, or null if it is accepted. The handshake succeeds without a
   * certificate, so that such a client gets a readable error and a probe can still check TLS.
   */
  clientCertificateError(socket: unknown): HttpRefusal | null {
    if (!(socket instanceof TLSSocket)) return NO_CERTIFICATE;
    const { refusal, untilMs } = this.#shown.get(socket) ?? this.#read(socket);
    // A connection or a resumed session can outlive the certificate that opened it.
    return refusal ?? (this.#nowMs() >= untilMs ? notAccepted('CERT_HAS_EXPIRED') : null);
  }

  #read(socket: TLSSocket): Handshake {
    const certificate = socket.getPeerX509Certificate();
    const untilMs = certificate?.validToDate.getTime() ?? 0;
    const shown = { refusal: this.#refusalOf(certificate, socket), untilMs };
    this.#shown.set(socket, shown);
    return shown;
  }

  #refusalOf(certificate: X509Certificate | undefined, socket: TLSSocket): HttpRefusal | null {
    if (certificate === undefined) return NO_CERTIFICATE;
    if (!socket.authorized) return notAccepted(String(socket.authorizationError));
    const names = this.#names;
    if (names.length === 0 || namesOf(certificate).some((name) => names.includes(name))) {
      return null;
    }
    return {
      kind: 'Forbidden',
      error: 'the client certificate has none of the names that are let in (--client-name)',
    };
  }
}

function notAccepted(why: string): HttpRefusal {
  const error = `the client certificate is not accepted (${why}); --client-ca names who issues them`;
  return { kind: 'Unauthenticated', error };
}

/** Returns the certificate's common names and DNS names. */
function namesOf(certificate: X509Certificate): readonly string[] {
  const { subjectAltName = '' } = certificate;
  // Line breaks in a value are escaped.
  const attributes = subjectOf(certificate).split('\n');
  const common = attributes.filter((line) => line.startsWith('CN='));
  // A value that contains a comma is quoted. Text inside the quotes must not be read as another name.
  const other = [
    ...subjectAltName.matchAll(/(?<=^|, )(?<type>[\w ]+):(?:"(?:[^"\\]|\\.)*"|(?<name>[^",]*))/g),
  ];
  return [
    ...common.map((line) => line.slice('CN='.length)),
    ...other.flatMap(({ groups }) => (groups?.['type'] === 'DNS' ? [groups['name'] ?? ''] : [])),
  ];
}
