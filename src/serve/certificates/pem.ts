import { createPrivateKey, X509Certificate } from 'node:crypto';
import { subjectOf } from '../../webhook/server/certificate.ts';

const BLOCK = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/** Authorities of ours have a name that begins so. */
export const AUTHORITY_NAME = 'etcd-guard CA';

/** All certificates of a PEM text; not `clean` if it holds anything else. */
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

/** Each of them once. */
export function distinct(certificates: readonly X509Certificate[]): readonly X509Certificate[] {
  return [...new Map(certificates.map((one) => [one.fingerprint256, one])).values()];
}

/** Whether this authority has signed it; names alone prove nothing. */
export function hasSigned(authority: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
}

/** Whether a guard has made it, as far as a name can tell. */
export function isOurs(authority: X509Certificate): boolean {
  return subjectOf(authority).startsWith(`CN=${AUTHORITY_NAME} `);
}

/** Whether this key can sign for the authority as we do, which is ECDSA on P-256. */
export function isSigningKey(pem: string, authority: X509Certificate): boolean {
  const key = attempt(() => createPrivateKey(pem));
  if (key === null || !authority.checkPrivateKey(key)) return false;
  return key.asymmetricKeyDetails?.namedCurve === 'prime256v1';
}

/** How messages name an authority: its name and the beginning of its fingerprint. */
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
