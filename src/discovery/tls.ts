import type { X509Certificate } from 'node:crypto';
import type { Member } from '../kubernetes/members/member.ts';
import { listVolumeSources, type KeySource } from '../pods/mounted-file.ts';
import { getMounts } from '../pods/volumes.ts';
import { nonEmpty } from '../text/json.ts';
import { toSingleLine } from '../text/sanitize.ts';
import { getSubject } from '../webhook/server/certificate.ts';
import {
  holdsCaPrivateKey,
  parseStoredCertificates,
  findClientCertificate,
  isSelfSigned,
  isSignedBy,
  isTrustedBy,
  formatExpiryDate,
  type KeyPair,
} from './certificates.ts';
import { findTlsEtcdctl } from './etcdctl.ts';
import {
  listAllKeys,
  findFileSource,
  mayExist,
  type ConfiguredContainer,
  type NamespaceData,
} from './namespace-data.ts';
import {
  mergeFragments,
  toKeyReference,
  buildIncompleteFragment,
  buildFragment,
  type MembersSpec,
  type SpecFragment,
} from './spec-fragment.ts';

/** A part of an EtcdGuard's `spec.members.tls`, as discovered from the etcd pods. */
export type TlsFragment = SpecFragment<NonNullable<MembersSpec['tls']>>;

const SELF_SIGNED: TlsFragment = buildFragment(
  { insecureSkipVerify: true },
  'each member signs its own certificate, so etcd-guard has no CA to verify it',
);

/** Derives `spec.members.tls` from the pod of a member that serves TLS. */
export function deriveTls(member: Member, namespaceData: NamespaceData): TlsFragment {
  const { getValue, isOn } = member.settings;
  if (getValue('cert-file') === null) {
    const etcdctl = isOn('auto-tls') ? null : findTlsEtcdctl(member.object);
    // With auto-TLS, etcd requires no client certificate, regardless of its other flags.
    return etcdctl === null ? SELF_SIGNED : deriveTlsFromEtcdctl(etcdctl, namespaceData);
  }
  // etcd requires a client certificate whenever a trusted CA is configured.
  const requiresClientCert = isOn('client-cert-auth') || getValue('trusted-ca-file') !== null;
  return mergeFragments(
    deriveServerTrust(member, namespaceData),
    requiresClientCert ? deriveClientCert(member, namespaceData) : buildFragment(),
  );
}

/**
 * Derives `spec.members.tls` from the mounted certificates, for pods that don't reveal their TLS
 * settings.
 */
export function deriveTlsFromMounts({ container, object }: Member, namespaceData: NamespaceData): TlsFragment {
  const mounted = getMounts(container, object).flatMap(({ volume }) => listVolumeSources(volume.definition));
  const sources = listAllKeys(namespaceData).filter(({ kind, name }) =>
    mounted.some((candidate) => candidate.kind === kind && candidate.name === name),
  );
  const findSource = (matches: (certificate: X509Certificate) => boolean) =>
    sources.find((source) => parseStoredCertificates(source, namespaceData).some(matches));
  const ca = findSource((certificate) => certificate.ca) ?? findSource(isSelfSigned);
  if (ca === undefined) return buildIncompleteFragment('its pods are given no CA');
  const { best } = findClientCertificate(namespaceData, {
    authorities: parseStoredCertificates(ca, namespaceData),
  });
  return mergeFragments(
    buildCaFragment(ca, namespaceData),
    best === undefined ? buildFragment() : buildKeyPairFragment(best),
  );
}

/**
 * Derives `spec.members.tls` from the settings of etcdctl in the pod, for when etcd's own settings
 * are unknown.
 */
function deriveTlsFromEtcdctl(etcdctl: ConfiguredContainer, namespaceData: NamespaceData): TlsFragment {
  const { getValue, isOn } = etcdctl.settings;
  const [ca, cert, key] = ['cacert', 'cert', 'key'].map((option) => findFileSource(option, etcdctl, namespaceData));
  const server = isOn('insecure-skip-tls-verify') ? SELF_SIGNED : ca && buildCaFragment(ca, namespaceData);
  const file = getValue('cert');
  const note = `client certificate from Secret ${cert?.name}, which etcdctl in its pods uses`;
  const client =
    cert && key?.kind === 'Secret' ? buildClientCertFragment(cert, key, note) : buildFileNotInSecretFragment(file);
  return mergeFragments(
    server ?? buildFileNotInSecretFragment(getValue('cacert')),
    file === null ? buildFragment() : client,
  );
}

/** Reports that etcdctl uses a file that the guard can't read. A null `file` stands for the system's CAs. */
function buildFileNotInSecretFragment(file: string | null): TlsFragment {
  const source = file === null ? "the system's CAs" : toSingleLine(file);
  return buildIncompleteFragment(
    `etcdctl in its pods connects with ${source}, which no Secret or ConfigMap holds: store that in a Secret, and write the EtcdGuard by hand (docs/reference/etcdguard.md)`,
  );
}

function deriveClientCert(member: Member, namespaceData: NamespaceData): TlsFragment {
  const parseOptionFile = (option: string) =>
    parseStoredCertificates(findFileSource(option, member, namespaceData), namespaceData);
  const authorities = parseOptionFile('trusted-ca-file');
  if (namespaceData.secrets === null) return useServerCertAsClient(member, namespaceData, 'Secrets');
  if (authorities.length === 0) return useServerCertAsClient(member, namespaceData, 'the CA that they trust');
  const memberCertificates = ['cert-file', 'peer-cert-file'].flatMap((option) => parseOptionFile(option).slice(0, 1));
  const names = member.settings.getValue('client-cert-allowed-hostname')?.split(',') ?? [];
  const { best, problems } = findClientCertificate(namespaceData, {
    authorities,
    hostnames: names,
    memberCertificates,
  });
  if (best !== undefined) {
    const note = `Secret ${best.cert.name} also holds the CA's private key, which etcd-guard could then read: put a client certificate into another Secret, and run init again`;
    const notes = holdsCaPrivateKey(best.cert, namespaceData, authorities) ? [note] : [];
    return mergeFragments(buildKeyPairFragment(best), buildFragment({}, ...notes));
  }
  const details = problems.length === 0 ? '' : ` (${problems.join(', ')})`;
  const nameClause = names.length === 0 ? '' : ` for the DNS name ${names.join(' or ')}`;
  return buildIncompleteFragment(
    `it asks for a client certificate${nameClause}, and no Secret of the namespace has one${details}: sign one with its CA, and store it with kubectl create secret tls`,
  );
}

/**
 * Falls back to the members' server certificate, which is usually valid for clients too. `unreadableSource` tells the
 * user what could not be read in the search for a client certificate.
 */
function useServerCertAsClient(member: Member, namespaceData: NamespaceData, unreadableSource: string): TlsFragment {
  const cert = findFileSource('cert-file', member, namespaceData);
  const key = findFileSource('key-file', member, namespaceData);
  if (cert === null || key?.kind !== 'Secret') {
    return buildIncompleteFragment(
      "it asks for a client certificate, and the members' own certificate is not in a Secret: write its EtcdGuard by hand (docs/reference/etcdguard.md)",
    );
  }
  const note = `client certificate from Secret ${cert.name}, the members' own, since ${unreadableSource} can't be read from here: it may be for servers only`;
  return buildClientCertFragment(cert, key, note);
}

function buildKeyPairFragment({ cert, key, certificate }: KeyPair): TlsFragment {
  const subject = getSubject(certificate).replaceAll('\n', ', ') || 'without a subject';
  const note = `client certificate ${subject} from Secret ${cert.name}, valid until ${formatExpiryDate(certificate)}`;
  return buildClientCertFragment(cert, key, note);
}

function buildClientCertFragment(cert: KeySource, key: KeySource, note: string): TlsFragment {
  return buildFragment({ cert: toReference(cert), keySecret: toKeyReference(key) }, note);
}

function toReference(source: KeySource) {
  return source.kind === 'Secret' ? { secret: toKeyReference(source) } : { configMap: toKeyReference(source) };
}

/** Finds the CA that verifies a member's certificate, and the server name to expect. */
function deriveServerTrust(member: Member, namespaceData: NamespaceData): TlsFragment {
  const serverCert = findFileSource('cert-file', member, namespaceData);
  const [certificate] = parseStoredCertificates(serverCert, namespaceData);
  const ca = findCaSource(member, serverCert, namespaceData);
  if (ca === undefined) {
    return buildIncompleteFragment(
      'the CA that signed its certificate was not found: put the certificate of that CA into a Secret of the namespace',
    );
  }
  const serverName = certificate && findServerName(certificate, member);
  return mergeFragments(
    buildCaFragment(ca, namespaceData),
    buildFragment(serverName === undefined ? {} : { serverName }),
  );
}

function buildCaFragment(ca: KeySource, namespaceData: NamespaceData): TlsFragment {
  const note = `Secret ${ca.name} also holds the CA's private key, which etcd-guard could then read: put only the certificate into another Secret, and run init again`;
  return buildFragment({ ca: toReference(ca) }, ...(holdsCaPrivateKey(ca, namespaceData) ? [note] : []));
}

/**
 * Finds the CA that signed the member's certificate, usually the one in `--trusted-ca-file`. Prefers a copy that is
 * stored without the CA's private key. The last resort is a bundle of the member that has its own certificate.
 */
function findCaSource(member: Member, serverCert: KeySource | null, namespaceData: NamespaceData) {
  const chain = parseStoredCertificates(serverCert, namespaceData);
  const likelySources = [
    findFileSource('trusted-ca-file', member, namespaceData),
    serverCert && { ...serverCert, key: 'ca.crt' },
  ]
    .filter((source) => source !== null)
    .filter((source) => mayExist(source, namespaceData));
  if (chain.length === 0) return likelySources[0];
  const sources = [...likelySources, ...listAllKeys(namespaceData)];
  const hasSigned = (source: KeySource): boolean => isSignedBy(chain, parseStoredCertificates(source, namespaceData));
  return (
    sources.find((source) => hasSigned(source) && !holdsCaPrivateKey(source, namespaceData)) ??
    sources.find(hasSigned) ??
    likelySources.find((source) => isTrustedBy(chain, parseStoredCertificates(source, namespaceData)))
  );
}

/**
 * Returns the server name to verify: a DNS name from the certificate, in which `{pod}` replaces a leading `*` or the
 * pod's name. Returns undefined if the certificate already covers the pod's IP or one of the pod's usual DNS names.
 * Also returns undefined if the certificate has no usable DNS name.
 */
function findServerName(certificate: X509Certificate, { pod, object }: Member): string | undefined {
  const { hostname, subdomain = '' } = object.spec ?? {};
  const name = `${nonEmpty(hostname) ?? pod.name}.${subdomain}`;
  const service = `${name}.${pod.namespace}.svc`;
  const podDnsNames = [name, `${name}.${pod.namespace}`, service, `${service}.cluster.local`];
  const ip = nonEmpty(object.status?.podIP);
  if (podDnsNames.some((dnsName) => certificate.checkHost(dnsName) !== undefined)) return undefined;
  if (ip !== null && certificate.checkIP(ip) !== undefined) return undefined;
  return findDnsName(certificate)?.replace(/^\*/, '{pod}').replace(pod.name, '{pod}');
}

/** Returns the certificate's first DNS name other than localhost. */
function findDnsName({ subjectAltName }: X509Certificate): string | undefined {
  return subjectAltName?.match(/(?<=DNS:)[-.*\w]+/g)?.find((dnsName) => dnsName !== 'localhost');
}
