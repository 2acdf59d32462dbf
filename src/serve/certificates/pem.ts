import { createPrivateKey, X509Certificate } from 'node:crypto';
import { subjectOf } from '../../webhook/server/certificate.ts';

const BLOCK = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/** The prefix of the common name of every CA that etcd-guard creates. */
export const AUTHORITY_NAME = 'etcd-guard CA';

/** Parses the distinct certificates in a PEM text. `clean` is false if the text contains anything else. */
export function certificatesIn(pem: string) {
  const blocks = pem.match(BLOCK) ?? [];
  const found = blocks.flatMap((block) => attempt(() => new X509Certificate(block)) ?? []);
  const clean = pem.replaceAll(BLOCK, '').trim() === '' && found.length === blocks.length;
  return { certificates: distinct(found), clean };
}

export function pemOf(certificates: readonly X509Certificate[]): string {
  return certificates.map((one) => `${one.toString().trim()}\n`).join('');
}

export function isSame(one: X509Certificate, other: X509Certificate): boolean {
  return one.fingerprint256 === other.fingerprint256;
}

export function has(certificates: readonly X509Certificate[], one: X509Certificate): boolean {
  return certificates.some((other) => isSame(one, other));
}

/** Removes duplicates. */
export function distinct(certificates: readonly X509Certificate[]): readonly X509Certificate[] {
  return [...new Map(certificates.map((one) => [one.fingerprint256, one])).values()];
}

/** True if the CA signed the certificate. Verifies the signature, since a matching issuer name proves nothing. */
export function hasSigned(authority: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
}

/** True if the CA's name says that etcd-guard created it. */
export function isOurs(authority: X509Certificate): boolean {
  return subjectOf(authority).startsWith(`CN=${AUTHORITY_NAME} `);
}

/** True if the key belongs to the CA and is ECDSA P-256, the only algorithm that we sign with. */
export function isSigningKey(pem: string, authority: X509Certificate): boolean {
  const key = attempt(() => createPrivateKey(pem));
  if (key === null || !authority.checkPrivateKey(key)) return false;
  return key.asymmetricKeyDetails?.namedCurve === 'prime256v1';
}

/** Formats a CA for messages: its subject and the start of its fingerprint. */
export function nameOf(authority: X509Certificate): string {
  return `${subjectOf(authority).replaceAll('\n', ', ')} (${authority.fingerprint256.slice(0, 11)})`;
}

function attempt<T>(parse: () => T): T | null {
  try {
    return parse();
  } catch {
    return null;
  }
}
