import { createPrivateKey, X509Certificate } from 'node:crypto';
import { getSubject } from '../../webhook/server/certificate.ts';

const PEM_BLOCK = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/** The prefix of the common name of every CA that etcd-guard creates. */
export const CA_NAME_PREFIX = 'etcd-guard CA';

/** Parses the distinct certificates in a PEM text. `hasOnlyCertificates` is false if the text has anything else. */
export function parseCertificates(pem: string) {
  const blocks = pem.match(PEM_BLOCK) ?? [];
  const parsed = blocks.flatMap((block) => tryParse(() => new X509Certificate(block)) ?? []);
  const hasOnlyCertificates = pem.replaceAll(PEM_BLOCK, '').trim() === '' && parsed.length === blocks.length;
  return { certificates: deduplicate(parsed), hasOnlyCertificates };
}

export function formatPem(certificates: readonly X509Certificate[]): string {
  return certificates.map((certificate) => `${certificate.toString().trim()}\n`).join('');
}

export function isSameCertificate(certificate: X509Certificate, other: X509Certificate): boolean {
  return certificate.fingerprint256 === other.fingerprint256;
}

export function includesCertificate(certificates: readonly X509Certificate[], certificate: X509Certificate): boolean {
  return certificates.some((other) => isSameCertificate(certificate, other));
}

/** Removes duplicate certificates, comparing them by fingerprint. */
export function deduplicate(certificates: readonly X509Certificate[]): readonly X509Certificate[] {
  return [...new Map(certificates.map((certificate) => [certificate.fingerprint256, certificate])).values()];
}

/** True if the CA signed the certificate. Verifies the signature, since a matching issuer name proves nothing. */
export function hasSigned(authority: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
}

/** True if the CA's name says that etcd-guard created it. */
export function isOwnAuthority(authority: X509Certificate): boolean {
  return getSubject(authority).startsWith(`CN=${CA_NAME_PREFIX} `);
}

/** True if the key belongs to the CA and is ECDSA P-256, the only algorithm that we sign with. */
export function isSigningKey(pem: string, authority: X509Certificate): boolean {
  const key = tryParse(() => createPrivateKey(pem));
  if (key === null || !authority.checkPrivateKey(key)) return false;
  return key.asymmetricKeyDetails?.namedCurve === 'prime256v1';
}

/** Formats a CA for messages: its subject and the start of its fingerprint. */
export function formatAuthority(authority: X509Certificate): string {
  return `${getSubject(authority).replaceAll('\n', ', ')} (${authority.fingerprint256.slice(0, 11)})`;
}

function tryParse<T>(parse: () => T): T | null {
  try {
    return parse();
  } catch {
    return null;
  }
}
