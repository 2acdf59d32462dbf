import type { X509Certificate } from 'node:crypto';
import { TLSSocket } from 'node:tls';
import { checkAuthorities } from '../../sharing/server-identity.ts';
import { orInvalid, subjectOf } from './certificate.ts';
import { openFiles, type FollowedFiles } from './followed-files.ts';
import type { HttpRefusal } from './refusal.ts';

/** The authorities whose certificates callers have to present, in PEM; throws a ServerError that names the file. */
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

/** What the handshake of a connection has shown; no later one changes it, as none is negotiated anew. */
interface Handshake {
  readonly refusal: HttpRefusal | null;
  /** Connections that were let in stay so until then. */
  readonly untilMs: number;
}

/** Who may ask: what a connection's certificate says is read once, its expiry looked at each time. */
export class ClientGate {
  readonly #names: readonly string[];
  readonly #nowMs: () => number;
  readonly #shown = new WeakMap<TLSSocket, Handshake>();

  /** Without names each certificate of the authority is let in; the clock is that of certificates. */
  constructor(names: readonly string[], nowMs: () => number = () => Date.now()) {
    this.#names = names;
    this.#nowMs = nowMs;
  }

  /**
   * Why the peer of a connection may not ask, or null if it may. Handshakes succeed without a
   * certificate, so that a client without one is told so in words, and a probe still sees that TLS works.
   */
  clientCertificateError(socket: unknown): HttpRefusal | null {
    if (!(socket instanceof TLSSocket)) return NO_CERTIFICATE;
    const { refusal, untilMs } = this.#shown.get(socket) ?? this.#read(socket);
    // A connection, or a session that is resumed, can outlive the certificate that opened it.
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

/** The common name and the DNS names, each whole. */
function namesOf(certificate: X509Certificate): readonly string[] {
  const { subjectAltName = '' } = certificate;
  // Line breaks in a value are escaped.
  const attributes = subjectOf(certificate).split('\n');
  const common = attributes.filter((line) => line.startsWith('CN='));
  // A value that holds a comma is quoted: what stands inside is no name of its own.
  const other = [
    ...subjectAltName.matchAll(/(?<=^|, )(?<type>[\w ]+):(?:"(?:[^"\\]|\\.)*"|(?<name>[^",]*))/g),
  ];
  return [
    ...common.map((line) => line.slice('CN='.length)),
    ...other.flatMap(({ groups }) => (groups?.['type'] === 'DNS' ? [groups['name'] ?? ''] : [])),
  ];
}
