import { getErrorCode } from './error.ts';

export const REJECTED_CERTIFICATES_LINK = 'docs/operate/certificates.md#rejected-certificates';

/**
 * Why OpenSSL or Node rejects a server's certificate: Node's error codes, each with OpenSSL's text. The text identifies
 * the error where the code is missing: grpc-js drops it, and Node reports the newer ones as UNSPECIFIED.
 */
const VERIFY_ERRORS = [
  ['UnknownCa', 'UNABLE_TO_VERIFY_LEAF_SIGNATURE', 'unable to verify the first certificate'],
  ['UnknownCa', 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY', 'unable to get local issuer certificate'],
  ['UnknownCa', 'UNABLE_TO_GET_ISSUER_CERT', 'unable to get issuer certificate'],
  ['UnknownCa', 'SELF_SIGNED_CERT_IN_CHAIN', 'self-signed certificate in certificate chain'],
  ['SelfSigned', 'DEPTH_ZERO_SELF_SIGNED_CERT', 'self-signed certificate'],
  ['WrongSignature', 'CERT_SIGNATURE_FAILURE', 'certificate signature failure'],
  ['Expired', 'CERT_HAS_EXPIRED', 'certificate has expired'],
  ['NotYetValid', 'CERT_NOT_YET_VALID', 'certificate is not yet valid'],
  ['WrongPurpose', 'INVALID_PURPOSE', 'unsuitable certificate purpose'],
  ['WrongPurpose', 'INVALID_PURPOSE', 'unsupported certificate purpose'],
  ['WrongName', 'ERR_TLS_CERT_ALTNAME_INVALID', "Hostname/IP does not match certificate's altnames"],
  ['WeakKey', 'EE_KEY_TOO_SMALL', 'EE certificate key too weak'],
  ['WeakKey', 'CA_KEY_TOO_SMALL', 'CA certificate key too weak'],
  ['WeakHash', 'CA_MD_TOO_WEAK', 'CA signature digest algorithm too weak'],
  ['Invalid', 'INVALID_CA', 'invalid CA certificate'],
  ['Invalid', 'PATH_LENGTH_EXCEEDED', 'path length constraint exceeded'],
  ['Invalid', 'CERT_CHAIN_TOO_LONG', 'certificate chain too long'],
  ['Invalid', 'CERT_REJECTED', 'certificate rejected'],
  ['Invalid', 'CERT_UNTRUSTED', 'certificate not trusted'],
  ['Invalid', 'KEYUSAGE_NO_CERTSIGN', 'key usage does not include certificate signing'],
  ['Invalid', 'UNHANDLED_CRITICAL_EXTENSION', 'unhandled critical extension'],
  ['Invalid', 'PERMITTED_VIOLATION', 'permitted subtree violation'],
  ['Invalid', 'EXCLUDED_VIOLATION', 'excluded subtree violation'],
] as const;

/** Why a server's certificate is rejected. `text` is what OpenSSL or Node said: it is only ever shown. */
export interface CertificateProblem {
  readonly kind: (typeof VERIFY_ERRORS)[number][0];
  readonly text: string;
}

/** Returns the problem behind an error of a TLS socket, or null if the error is not about the server's certificate. */
export function findCertificateProblem(error: unknown): CertificateProblem | null {
  if (!(error instanceof Error)) return null;
  const code = getErrorCode(error);
  // Node appends advice about --use-system-ca, which does not help with a cluster's own CA.
  const text = error.message.replace(/; if the root CA is installed locally.*$/s, '');
  const [kind] = VERIFY_ERRORS.find(([, known]) => known === code) ?? [];
  if (kind !== undefined) return { kind, text };
  return code === 'UNSPECIFIED' ? (parseCertificateProblem(text) ?? { kind: 'Invalid', text }) : null;
}

/** Like `findCertificateProblem`, for an error of which only the text is left. */
export function parseCertificateProblem(text: string): CertificateProblem | null {
  const [kind] = VERIFY_ERRORS.find(([, , known]) => text.startsWith(known)) ?? [];
  return kind === undefined ? null : { kind, text };
}

/** docs/operate/certificates.md has a row for each. */
export const CERTIFICATE_PHRASES: Readonly<Record<CertificateProblem['kind'], string>> = {
  UnknownCa: 'is not signed by a trusted CA',
  SelfSigned: 'is self-signed, or has the same subject as its CA',
  WrongSignature: 'does not match the key of the CA that it names',
  Expired: 'or its CA has expired',
  NotYetValid: 'or its CA is not valid yet',
  WrongPurpose: 'or its CA is not meant for this use',
  WrongName: 'is for another name',
  WeakKey: 'or its CA has a key that is too short',
  WeakHash: 'or its CA is signed with a weak hash',
  Invalid: 'is invalid',
};

/** Returns the words that follow "the certificate", such as `is not signed by a trusted CA; see LINK`. */
export function describeCertificateProblem({ kind, text }: CertificateProblem): string {
  const details = kind === 'WrongName' || kind === 'Invalid' ? ` (${text.replace(/^.*?altnames: /, '')})` : '';
  return `${CERTIFICATE_PHRASES[kind]}${details}; see ${REJECTED_CERTIFICATES_LINK}`;
}

/** The codes with which OpenSSL refuses to load a certificate that is below its security level. */
const LOAD_ERRORS: Readonly<Record<string, CertificateProblem['kind']>> = {
  ERR_SSL_EE_KEY_TOO_SMALL: 'WeakKey',
  ERR_SSL_CA_KEY_TOO_SMALL: 'WeakKey',
  ERR_SSL_CA_MD_TOO_WEAK: 'WeakHash',
};

/** Returns the problem behind an error of `createSecureContext`, or null unless our own certificate is too weak. */
export function findOwnCertificateProblem(error: unknown): CertificateProblem | null {
  const code = getErrorCode(error);
  const kind = LOAD_ERRORS[code];
  return kind === undefined ? null : { kind, text: code };
}
