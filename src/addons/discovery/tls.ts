import type { X509Certificate } from 'node:crypto';
import type { Member } from '../../cluster/members/member.ts';
import { filledFrom, type KeySource } from '../../pods/mounted-file.ts';
import { mountsIn } from '../../pods/volumes.ts';
import { nonEmpty } from '../../text/json.ts';
import { oneLine } from '../../text/plain.ts';
import { subjectOf } from '../../webhook/server/certificate.ts';
import {
  canSign,
  certificatesAt,
  clientCertificate,
  isSignedBy,
  lastDayOf,
  type KeyPair,
} from './certificates.ts';
import { tlsOfEtcdctl } from './etcdctl.ts';
import { everyKey, fileOf, mayBeThere, type FileUser, type Material } from './material.ts';
import { joined, keyOf, missing, told, type Members, type Part } from './part.ts';

/** A part of `spec.members.tls`. */
export type TlsPart = Part<NonNullable<Members['tls']>>;

const SELF_SIGNED: TlsPart = told(
  { insecureSkipVerify: true },
  'each member signs its own certificate, so the guard has nothing to check it by',
);

/** Derives `spec.members.tls` from the pod of a member that serves TLS. */
export function tlsOf(member: Member, material: Material): TlsPart {
  const { text, isOn } = member.settings;
  if (text('cert-file') === null) {
    const etcdctl = isOn('auto-tls') ? null : tlsOfEtcdctl(member.object);
    // With auto-TLS, etcd requires no client certificate, regardless of its other flags.
    return etcdctl === null ? SELF_SIGNED : sameAs(etcdctl, material);
  }
  // etcd requires a client certificate whenever a trusted CA is configured.
  const isAsked = isOn('client-cert-auth') || text('trusted-ca-file') !== null;
  return joined(authorityOf(member, material), isAsked ? clientOf(member, material) : told());
}

/**
 * Derives `spec.members.tls` from the mounted certificates, for pods that don't reveal their TLS
 * settings.
 */
export function mountedTls({ container, object }: Member, material: Material): TlsPart {
  const given = mountsIn(container, object).flatMap(({ volume }) => filledFrom(volume.definition));
  const ca = everyKey(material)
    .filter(({ kind, name }) => given.some((one) => one.kind === kind && one.name === name))
    .find((source) => certificatesAt(source, material).some((one) => one.ca));
  if (ca === undefined) return missing('its pods are given no CA');
  const { best } = clientCertificate(material, { authorities: certificatesAt(ca, material) });
  return joined(checkedBy(ca, material), best === undefined ? told() : shownPair(best));
}

/**
 * Derives `spec.members.tls` from the settings of etcdctl in the pod, for when etcd's own are
 * unknown.
 */
function sameAs(etcdctl: FileUser, material: Material): TlsPart {
  const { text, isOn } = etcdctl.settings;
  const [ca, cert, key] = ['cacert', 'cert', 'key'].map((one) => fileOf(one, etcdctl, material));
  const server = isOn('insecure-skip-tls-verify') ? SELF_SIGNED : ca && checkedBy(ca, material);
  const file = text('cert');
  const note = `client certificate from Secret ${cert?.name}, which etcdctl in its pods has`;
  const client = cert && key?.kind === 'Secret' ? shown(cert, key, note) : notStored(file);
  return joined(server ?? notStored(text('cacert')), file === null ? told() : client);
}

function notStored(file: string | null): TlsPart {
  const by = file === null ? "the system's CAs" : oneLine(file);
  return missing(
    `etcdctl in its pods reaches it by ${by}, and no Secret or ConfigMap has that: put it into one, and write the EtcdGuard by hand (docs/etcdguard.md)`,
  );
}

function clientOf(member: Member, material: Material): TlsPart {
  const inFile = (option: string) => certificatesAt(fileOf(option, member, material), material);
  const authorities = inFile('trusted-ca-file');
  if (material.secrets === null) return uncheckedClient(member, material, 'Secrets');
  if (authorities.length === 0) return uncheckedClient(member, material, 'the CA that they trust');
  const own = ['cert-file', 'peer-cert-file'].flatMap((option) => inFile(option).slice(0, 1));
  const names = member.settings.text('client-cert-allowed-hostname')?.split(',') ?? [];
  const { best, unfit } = clientCertificate(material, { authorities, names, own });
  if (best !== undefined) return shownPair(best);
  const why = unfit.length === 0 ? '' : ` (${unfit.join(', ')})`;
  const named = names.length === 0 ? '' : ` for the DNS name ${names.join(' or ')}`;
  return missing(
    `it asks for a client certificate${named}, and no Secret of the namespace has one${why}: sign one with its CA, store it by kubectl create secret tls, and run init again`,
  );
}

/** Falls back to the members' server certificate, which is usually valid for clients too. */
function uncheckedClient(member: Member, material: Material, hidden: string): TlsPart {
  const cert = fileOf('cert-file', member, material);
  const key = fileOf('key-file', member, material);
  if (cert === null || key?.kind !== 'Secret') {
    return missing(
      'it asks for a client certificate, and its own is in no Secret: write its EtcdGuard by hand (docs/etcdguard.md)',
    );
  }
  const note = `client certificate from Secret ${cert.name}, the members' own, since ${hidden} can't be read from here: it may be for servers only`;
  return shown(cert, key, note);
}

function shownPair({ cert, key, certificate }: KeyPair): TlsPart {
  const subject = subjectOf(certificate).replaceAll('\n', ', ') || 'without a subject';
  const note = `client certificate ${subject} from Secret ${cert.name}, valid until ${lastDayOf(certificate)}`;
  return shown(cert, key, note);
}

function shown(cert: KeySource, key: KeySource, note: string): TlsPart {
  return told({ cert: referenceTo(cert), keySecret: keyOf(key) }, note);
}

function referenceTo(source: KeySource) {
  return source.kind === 'Secret' ? { secret: keyOf(source) } : { configMap: keyOf(source) };
}

/** Finds the CA that verifies a member's certificate, and the server name to expect. */
function authorityOf(member: Member, material: Material): TlsPart {
  const own = fileOf('cert-file', member, material);
  const [certificate] = certificatesAt(own, material);
  const ca = sourceOfCa(member, own, material);
  if (ca === undefined) {
    return missing(
      "it can't be told who signed its certificate: put the certificate of that CA into a Secret of the namespace, and run init again",
    );
  }
  const serverName = certificate && otherName(certificate, member);
  return joined(checkedBy(ca, material), told(serverName === undefined ? {} : { serverName }));
}

function checkedBy(ca: KeySource, material: Material): TlsPart {
  const note = `Secret ${ca.name} has the private key of the CA, too, which the guard then may read: put the certificate alone into another Secret, and run init again`;
  return told({ ca: referenceTo(ca) }, ...(canSign(ca, material) ? [note] : []));
}

/**
 * Finds the CA that signed the member's certificate, usually its trusted CA. Prefers a copy that is
 * stored without the CA's private key.
 */
function sourceOfCa(member: Member, own: KeySource | null, material: Material) {
  const chain = certificatesAt(own, material);
  const likely = [fileOf('trusted-ca-file', member, material), own && { ...own, key: 'ca.crt' }]
    .filter((source) => source !== null)
    .filter((source) => mayBeThere(source, material));
  if (chain.length === 0) return likely[0];
  const signing = [...likely, ...everyKey(material)].filter((source) =>
    isSignedBy(chain, certificatesAt(source, material)),
  );
  return signing.find((source) => !canSign(source, material)) ?? signing[0];
}

/**
 * Returns a DNS name from the certificate if it covers none of the pod's usual names, otherwise
 * undefined.
 */
function otherName(certificate: X509Certificate, { pod, object }: Member): string | undefined {
  const { hostname, subdomain } = object.spec ?? {};
  const name = `${nonEmpty(hostname) ?? pod.name}.${nonEmpty(subdomain) ?? ''}`;
  const service = `${name}.${pod.namespace}.svc`;
  const known = [name, `${name}.${pod.namespace}`, service, `${service}.cluster.local`];
  const ip = nonEmpty(object.status?.podIP);
  if (known.some((one) => certificate.checkHost(one) !== undefined)) return undefined;
  if (ip !== null && certificate.checkIP(ip) !== undefined) return undefined;
  const names = certificate.subjectAltName?.match(/(?<=DNS:)[-.*\w]+/g);
  const other = names?.find((one) => one !== 'localhost');
  return other?.replace(/^\*/, '{pod}').replace(pod.name, '{pod}');
}
