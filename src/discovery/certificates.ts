/*
 * Parses the certificates in the Secrets and ConfigMaps of a namespace, and searches them for a client certificate that
 * an etcd's members would accept. A `KeySource` names one data key of a Secret or ConfigMap, not a private key.
 */
import { X509Certificate, createPrivateKey } from 'node:crypto';
import { isIP } from 'node:net';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import type { KeySource } from '../pods/mounted-file.ts';
import { getOwn } from '../text/json.ts';
import { getObjectData, listAllKeys, type NamespaceData, type ObjectData } from './namespace-data.ts';

type Certificates = readonly X509Certificate[];

/**
 * Caches the certificates of each Secret or ConfigMap by key while its data is in use. Parsing a certificate takes
 * about a third of a millisecond, and discovery searches all certificates of a namespace for each of its etcds.
 */
const parsedCertificates = new WeakMap<ObjectData, Map<string, Certificates>>();

/** How long `preloadCertificates` may block the event loop before it yields. */
const PRELOAD_STEP_MS = 10;

/**
 * Parses all PEM certificates in a Secret or ConfigMap key. Other PEM blocks and invalid certificates are
 * skipped.
 */
export function parseStoredCertificates(source: KeySource | null, namespaceData: NamespaceData): Certificates {
  const data = source === null ? undefined : getObjectData(source, namespaceData);
  if (source === null || data === undefined) return [];
  const byKey = parsedCertificates.get(data) ?? new Map<string, Certificates>();
  const certificates = byKey.get(source.key) ?? parseCertificates(getOwn(data, source.key) ?? '');
  parsedCertificates.set(data, byKey.set(source.key, certificates));
  return certificates;
}

function parseCertificates(text: string): Certificates {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  return blocks.flatMap((block) => tryParse(() => new X509Certificate(block)) ?? []);
}

/**
 * Parses and caches the certificates of a namespace, yielding to the event loop regularly, so that a later search for a
 * certificate does not block reviews.
 */
export async function preloadCertificates(namespaceData: NamespaceData): Promise<void> {
  let stepStartMs = performance.now();
  for (const source of listAllKeys(namespaceData)) {
    parseStoredCertificates(source, namespaceData);
    if (performance.now() - stepStartMs < PRELOAD_STEP_MS) continue;
    await yieldToEventLoop();
    stepStartMs = performance.now();
  }
}

/** Looks for the certificate's unencrypted private key in the certificate's Secret. Returns its location, or null. */
function findPrivateKey(source: KeySource, certificate: X509Certificate, namespaceData: NamespaceData) {
  const data = source.kind === 'Secret' ? getObjectData(source, namespaceData) : undefined;
  const [key] =
    Object.entries(data ?? {})
      .filter(([, text]) => text.includes('PRIVATE KEY-----'))
      .find(([, text]) => tryParse(() => certificate.checkPrivateKey(createPrivateKey(text)))) ?? [];
  return key === undefined ? null : { ...source, key };
}

function tryParse<T>(parse: () => T): T | null {
  try {
    return parse();
  } catch {
    return null;
  }
}

/**
 * True if the source's Secret also holds the private key of one of these CAs, so that anyone who can read the Secret
 * can sign certificates.
 */
export function holdsCaPrivateKey(
  source: KeySource,
  namespaceData: NamespaceData,
  authorities = parseStoredCertificates(source, namespaceData),
): boolean {
  return authorities.some((authority) => authority.ca && findPrivateKey(source, authority, namespaceData) !== null);
}

/** True if Go and etcd-guard accept the chain with this CA bundle, in which every certificate is a trust anchor. */
export function isTrustedBy(chain: Certificates, bundle: Certificates): boolean {
  const [first] = chain;
  return (first !== undefined && isAmong(first, bundle)) || isSignedBy(chain, bundle);
}

/**
 * True if one of the CAs signed the chain's first certificate, directly or through the
 * intermediates. A self-signed certificate that is among the CAs needs no right to sign others, in Go as in OpenSSL.
 */
export function isSignedBy([first, ...others]: Certificates, authorities: Certificates): boolean {
  const hasSigned = (certificate: X509Certificate) =>
    first?.checkIssued(certificate) && first.verify(certificate.publicKey);
  if (authorities.some(hasSigned)) return true;
  if (first !== undefined && isAmong(first, authorities) && isSelfSigned(first)) return true;
  const next = others.find(hasSigned);
  if (next === undefined) return false;
  return isSignedBy([next, ...others.filter((certificate) => certificate !== next)], authorities);
}

/** True if the certificate is signed with its own key, as by cert-manager's SelfSigned issuer. */
export function isSelfSigned(certificate: X509Certificate): boolean {
  return certificate.issuer === certificate.subject && certificate.verify(certificate.publicKey);
}

function isAmong({ fingerprint256 }: X509Certificate, certificates: Certificates = []): boolean {
  return certificates.some((other) => other.fingerprint256 === fingerprint256);
}

/** A certificate and its private key, both in one Secret. */
export interface KeyPair {
  /** Where the certificate is stored: the Secret and the data key. */
  readonly cert: KeySource;
  /** Where the private key is stored. */
  readonly key: KeySource;
  readonly certificate: X509Certificate;
}

/** What the members require of a client certificate. */
interface ClientCertRequirements {
  /** The CAs that the members trust. */
  readonly authorities: Certificates;
  /** The certificate must be valid for one of these hosts. If empty, any host is accepted. */
  readonly hostnames?: readonly string[];
  /** The member's own server and peer certificates, if they are readable. */
  readonly memberCertificates?: Certificates;
}

/**
 * Searches the Secrets for client certificates that the members would accept, and returns the least privileged one. If
 * there is none, `problems` says why the certificates from a trusted CA are unusable, such as `the certificate in
 * Secret old expired on 2026-01-31`.
 */
export function findClientCertificate(
  namespaceData: NamespaceData,
  requirements: ClientCertRequirements,
): { readonly best: KeyPair | undefined; readonly problems: readonly string[] } {
  const { authorities } = requirements;
  const candidates = listAllKeys(namespaceData).flatMap((cert) => {
    const chain = parseStoredCertificates(cert, namespaceData);
    const [certificate] = chain;
    if (certificate === undefined) return [];
    // A CA's key is not borrowed, unless the members serve with it, as with one certificate by `openssl req -x509`.
    if (certificate.ca && !isAmong(certificate, requirements.memberCertificates)) return [];
    return [{ cert, certificate, chain, score: scorePrivilege(cert, certificate, requirements) }];
  });
  const rejections = new Map<KeySource, string>();
  let fallback: KeyPair | undefined;
  // Signatures and private keys are slow to check, so the search ends at the first certificate that is good enough.
  for (const { cert, certificate, chain } of candidates.toSorted((a, b) => a.score - b.score)) {
    const key = isTrustedBy(chain, authorities) && findPrivateKey(cert, certificate, namespaceData);
    if (!key) continue;
    const problem = findCertificateProblem(certificate, requirements);
    if (problem !== null) rejections.set(cert, `the certificate in Secret ${cert.name} ${problem}`);
    // A Secret with the CA's private key is the most privileged, so it is the last resort.
    else if (holdsCaPrivateKey(cert, namespaceData, authorities)) fallback ??= { cert, key, certificate };
    else return { best: { cert, key, certificate }, problems: [] };
  }
  return { best: fallback, problems: candidates.flatMap(({ cert }) => rejections.get(cert) ?? []) };
}

/** The OIDs of the X.509 extended key usages. */
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const ANY_USAGE = '2.5.29.37.0';

function findCertificateProblem(
  certificate: X509Certificate,
  { hostnames = [] }: ClientCertRequirements,
): string | null {
  if (Date.parse(certificate.validTo) < Date.now()) return `expired on ${formatExpiryDate(certificate)}`;
  const isForClients = allowsUsage(certificate, CLIENT_AUTH) || allowsUsage(certificate, ANY_USAGE);
  if (!isForClients) return 'is for servers only';
  const hasName = hostnames.length === 0 || hostnames.some((name) => isForHost(certificate, name));
  return hasName ? null : 'is not valid for that name';
}

/** True if the certificate is valid for the host. Like Go, it ignores the subject's common name. */
function isForHost(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  return certificate.checkHost(host, { subject: 'never' }) !== undefined;
}

/**
 * Ranks how much access the certificate's Secret would give to anyone who can read it. A higher score means more
 * access. Each condition below outweighs all earlier conditions together.
 */
function scorePrivilege(cert: KeySource, certificate: X509Certificate, requirements: ClientCertRequirements): number {
  return [
    // Not a matter of access: of a self-signed certificate's two copies, tls.crt is the one that belongs to the key.
    cert.key === 'ca.crt',
    allowsUsage(certificate, SERVER_AUTH),
    /^(CN=root|O=system:masters)$/m.test(certificate.subject),
    isAmong(certificate, requirements.memberCertificates),
    // A peer certificate could be used to join as a member.
    /peer/.test(`${cert.name} ${cert.key}`),
  ].reduce((score, applies, index) => score + (applies ? 2 ** index : 0), 0);
}

function allowsUsage({ keyUsage }: X509Certificate, usage: string): boolean {
  // Node's types omit that keyUsage can be undefined. A certificate without usages is valid for all
  // of them.
  const usages: readonly string[] | undefined = keyUsage;
  return usages === undefined || usages.length === 0 || usages.includes(usage);
}

/** Formats the certificate's expiry date: `2026-01-31`. */
export function formatExpiryDate({ validTo }: X509Certificate): string {
  return new Date(validTo).toISOString().slice(0, 10);
}
