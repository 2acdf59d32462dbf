import { X509Certificate, createPrivateKey, type KeyObject } from 'node:crypto';
import { isIP } from 'node:net';
import type { Json } from '../../text/json.ts';
import { sourceOfFile, type KeySource } from '../../pods/mounted-file.ts';
import type { ToldOptions } from '../../pods/etcd-options.ts';
import { mountsIn } from '../../pods/volumes.ts';
import type { Member } from '../../cluster/members/member.ts';

/** What the Secrets and ConfigMaps of a namespace hold, by name. */
export interface Material {
  /** null: there is no right to list them. */
  readonly secrets: ReadonlyMap<string, Data> | null;
  readonly configMaps: ReadonlyMap<string, Data>;
  readonly nowMs: number;
}

/** Who is told of files, and where it sees them. */
type Reader = Pick<Member, 'container' | 'object'> & { readonly settings: ToldOptions };

/** What the file that an option names is made of; null: none, or of no Secret or ConfigMap. */
export function fileOf(
  option: string,
  { settings, container, object }: Reader,
  material: Material,
): KeySource | null {
  const path = settings.text(option);
  if (path === null) return null;
  return sourceOfFile(path, mountsIn(container, object), (source) => mayBeThere(source, material));
}

/** What can't be read may be there. */
export function mayBeThere(source: KeySource, material: Material): boolean {
  const data = dataOf(source, material);
  return data === undefined || Object.hasOwn(data, source.key);
}

/** None where they can't be read. */
export function certificatesAt(
  source: KeySource | null,
  material: Material,
): readonly X509Certificate[] {
  return source === null ? [] : certificatesIn(dataOf(source, material)?.[source.key] ?? '');
}

/** Whether who reads the Secret of this CA can sign certificates, too. */
export function hasKeyOfCa(source: KeySource, material: Material): boolean {
  const data = source.kind === 'Secret' ? dataOf(source, material) : undefined;
  return data !== undefined && canSignAs(certificatesAt(source, material), data);
}

/** All that can be read, ConfigMaps first. */
export function everyKey({ secrets, configMaps }: Material): readonly KeySource[] {
  return [...keysOf('ConfigMap', configMaps), ...keysOf('Secret', secrets ?? new Map())];
}

function keysOf(kind: KeySource['kind'], all: ReadonlyMap<string, Data>): readonly KeySource[] {
  return [...all].flatMap(([name, data]) => Object.keys(data).map((key) => ({ kind, name, key })));
}

/** A reference to a certificate as in the spec of an EtcdGuard. */
export function referenceTo({ kind, name, key }: KeySource): Json {
  return kind === 'Secret' ? { secret: { name, key } } : { configMap: { name, key } };
}

function dataOf({ kind, name }: KeySource, material: Material): Data | undefined {
  return (kind === 'Secret' ? material.secrets : material.configMaps)?.get(name);
}

export type Data = Readonly<Record<string, string>>;

/** A certificate whose private key is beside it in a Secret, with those that were delivered with it. */
export interface KeyPair {
  readonly cert: KeySource;
  readonly key: KeySource;
  readonly certificate: X509Certificate;
  readonly intermediates: readonly X509Certificate[];
}

/** All certificates in a PEM text; what is none is passed over. */
function certificatesIn(text: string): readonly X509Certificate[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----/gs) ?? [];
  return blocks.flatMap((block) => parsed(() => new X509Certificate(block)) ?? []);
}

/** The certificates of a Secret whose private keys it has, too. */
function keyPairsIn(name: string, data: Data): readonly KeyPair[] {
  const keys = Object.entries(data).map(([key, text]) => ({ key, found: privateKeyIn(text) }));
  return Object.entries(data).flatMap(([key, text]) => {
    const [certificate, ...intermediates] = certificatesIn(text);
    if (certificate === undefined) return [];
    const own = keys.find(({ found }) => found !== null && certificate.checkPrivateKey(found));
    if (own === undefined) return [];
    const secret = { kind: 'Secret', name } as const;
    return [
      { cert: { ...secret, key }, key: { ...secret, key: own.key }, certificate, intermediates },
    ];
  });
}

/** Whether who reads the Secret can sign certificates as one of these authorities. */
function canSignAs(authorities: readonly X509Certificate[], data: Data): boolean {
  return Object.values(data).some((text) => {
    const key = privateKeyIn(text);
    return key !== null && authorities.some((one) => one.ca && one.checkPrivateKey(key));
  });
}

/** Whether one of these authorities has signed it, be it through others. */
export function isSignedBy(
  { certificate, intermediates }: Pick<KeyPair, 'certificate' | 'intermediates'>,
  authorities: readonly X509Certificate[],
): boolean {
  if (authorities.some((authority) => hasSigned(authority, certificate))) return true;
  const next = intermediates.find((one) => hasSigned(one, certificate));
  const others = intermediates.filter((one) => one !== next);
  return (
    next !== undefined && isSignedBy({ certificate: next, intermediates: others }, authorities)
  );
}

function hasSigned(authority: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
}

/** null: there is none, or it is encrypted. */
function privateKeyIn(text: string): KeyObject | null {
  return text.includes('PRIVATE KEY-----') ? parsed(() => createPrivateKey(text)) : null;
}

function parsed<T>(parse: () => T): T | null {
  try {
    return parse();
  } catch {
    return null;
  }
}

interface Demand {
  /** Those that they trust. */
  readonly authorities: readonly X509Certificate[];
  /** A certificate has to be for one of these hosts; none: for any. */
  readonly names: readonly string[];
  /** The member's own, for clients and for other members, as far as they can be read. */
  readonly own: readonly X509Certificate[];
  readonly nowMs: number;
}

/**
 * Of all that are in these Secrets, by name: the certificate of least power that members take, and why they would
 * not take others, as `the certificate in Secret old expired on 2026-01-31`.
 */
export function clientCertificate(secrets: ReadonlyMap<string, Data>, demand: Demand) {
  const signed = [...secrets]
    .flatMap(([name, data]) => keyPairsIn(name, data))
    .filter((pair) => !pair.certificate.ca && isSignedBy(pair, demand.authorities));
  const power = (pair: KeyPair) => powerOf(pair, secrets.get(pair.cert.name) ?? {}, demand);
  const [best] = signed
    .filter((pair) => faultOf(pair, demand) === null)
    .toSorted((a, b) => power(a) - power(b));
  const unfit = signed.flatMap((pair) => {
    const fault = faultOf(pair, demand);
    return fault === null ? [] : [`the certificate in Secret ${pair.cert.name} ${fault}`];
  });
  return { best, unfit };
}

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const ANY_USAGE = '2.5.29.37.0';

function faultOf({ certificate }: KeyPair, { names, nowMs }: Demand): string | null {
  if (Date.parse(certificate.validTo) < nowMs) return `expired on ${dayOf(certificate.validTo)}`;
  const isForClients = isFor(certificate, CLIENT_AUTH) || isFor(certificate, ANY_USAGE);
  if (!isForClients) return 'is for servers only';
  const isNamed = names.length === 0 || names.some((name) => isForHost(certificate, name));
  return isNamed ? null : 'has another name';
}

/** As Go has it: never by the subject's common name. */
function isForHost(certificate: X509Certificate, host: string): boolean {
  const found =
    isIP(host) === 0
      ? certificate.checkHost(host, { subject: 'never' })
      : certificate.checkIP(host);
  return found !== undefined;
}

/** What who reads the whole Secret could do with it; compared only. */
function powerOf({ cert, certificate }: KeyPair, data: Data, { authorities, own }: Demand): number {
  return [
    isFor(certificate, SERVER_AUTH),
    /^(CN=root|O=system:masters)$/m.test(certificate.subject),
    own.some(({ fingerprint256 }) => fingerprint256 === certificate.fingerprint256),
    // It may let in a member.
    /peer/.test(`${cert.name} ${cert.key}`),
    canSignAs(authorities, data),
  ].reduce((power, has, at) => power + (has ? 2 ** at : 0), 0);
}

function isFor({ keyUsage }: X509Certificate, usage: string): boolean {
  // Node's types say that there always are some; without any it is for all.
  const usages: readonly string[] | undefined = keyUsage;
  return usages === undefined || usages.length === 0 || usages.includes(usage);
}

/** `2026-01-31` */
export function dayOf(time: string): string {
  return new Date(time).toISOString().slice(0, 10);
}
