import type { X509Certificate } from 'node:crypto';
import { TLSSocket } from 'node:tls';
import { validateCaBundle } from '../../tls/certificate-checks.ts';
import { wrapCertificateError, getSubject } from './certificate.ts';
import { loadFiles, type ReloadableFiles } from './reloadable-files.ts';
import type { HttpRejection } from './rejection.ts';

/**
 * Loads the CA bundle (PEM) that client certificates are verified against. Throws a ServerError that names the
 * file.
 */
export function loadClientAuthority(file: string): Promise<ReloadableFiles<string>> {
  return loadFiles([file], ([ca = '']) => {
    wrapCertificateError(`${file} can't be used as a CA for clients`, () => validateCaBundle(ca));
    return ca;
  });
}

const NO_CERTIFICATE: HttpRejection = {
  kind: 'Unauthenticated',
  error: 'no client certificate was presented, and this server requires one (--client-ca)',
};

/** The result of checking a connection's client certificate. It can't change, as renegotiation is disabled. */
interface ClientCheck {
  readonly rejection: HttpRejection | null;
  /** When the client certificate expires, in milliseconds since the epoch. */
  readonly expiresAtMs: number;
}

/** Authenticates clients. A certificate is verified once per connection, and its expiry is checked on every request. */
export class ClientAuthenticator {
  readonly #names: readonly string[];
  readonly #nowMs: () => number;
  readonly #checks = new WeakMap<TLSSocket, ClientCheck>();

  /** If `names` is empty, any certificate from the CA is accepted. `nowMs` is the wall clock. */
  constructor(names: readonly string[], nowMs: () => number = () => Date.now()) {
    this.#names = names;
    this.#nowMs = nowMs;
  }

  /**
   * Returns why the client is rejected, or null if it is accepted. The handshake succeeds without a
   * certificate, so that a client without one gets a readable error and a probe can still check TLS.
   */
  checkClient(socket: unknown): HttpRejection | null {
    if (!(socket instanceof TLSSocket)) return NO_CERTIFICATE;
    const { rejection, expiresAtMs } = this.#checks.get(socket) ?? this.#checkConnection(socket);
    // A connection or a resumed session can outlive the certificate that opened it.
    return rejection ?? (this.#nowMs() >= expiresAtMs ? buildNotAcceptedRejection('CERT_HAS_EXPIRED') : null);
  }

  #checkConnection(socket: TLSSocket): ClientCheck {
    const certificate = socket.getPeerX509Certificate();
    const expiresAtMs = certificate?.validToDate.getTime() ?? 0;
    const check = { rejection: this.#checkCertificate(certificate, socket), expiresAtMs };
    this.#checks.set(socket, check);
    return check;
  }

  #checkCertificate(certificate: X509Certificate | undefined, socket: TLSSocket): HttpRejection | null {
    if (certificate === undefined) return NO_CERTIFICATE;
    if (!socket.authorized) return buildNotAcceptedRejection(String(socket.authorizationError));
    const names = this.#names;
    if (names.length === 0 || getCertificateNames(certificate).some((name) => names.includes(name))) {
      return null;
    }
    return {
      kind: 'Forbidden',
      error: 'the client certificate has none of the allowed names (--client-name)',
    };
  }
}

/** Node's HTTPS server ignores `allowPartialTrustChain`, so a client's chain has to end in a self-signed root. */
const MISSING_ROOT_CODES: ReadonlySet<string> = new Set([
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
  'SELF_SIGNED_CERT_IN_CHAIN',
]);

function buildNotAcceptedRejection(code: string): HttpRejection {
  const advice = MISSING_ROOT_CODES.has(code)
    ? 'the file of --client-ca must include the root CA, not only an intermediate: see docs/operate/certificates.md#the-ca-of-clients'
    : '--client-ca names the trusted CA';
  return { kind: 'Unauthenticated', error: `the client certificate is not accepted (${code}); ${advice}` };
}

/** Returns the certificate's common names and DNS names. */
function getCertificateNames(certificate: X509Certificate): readonly string[] {
  const { subjectAltName = '' } = certificate;
  // The subject has one attribute per line. Splitting is safe, because line breaks within a value are escaped.
  const attributes = getSubject(certificate).split('\n');
  const commonNames = attributes.filter((line) => line.startsWith('CN='));
  // A value that contains a comma is quoted. Text inside the quotes must not be read as another name.
  const altNames = [...subjectAltName.matchAll(/(?<=^|, )(?<type>[\w ]+):(?:"(?:[^"\\]|\\.)*"|(?<name>[^",]*))/g)];
  return [
    ...commonNames.map((line) => line.slice('CN='.length)),
    ...altNames.flatMap(({ groups }) => (groups?.['type'] === 'DNS' ? [groups['name'] ?? ''] : [])),
  ];
}
