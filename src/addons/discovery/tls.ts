import type { X509Certificate } from 'node:crypto';
import { filledFrom, type KeySource } from '../../pods/mounted-file.ts';
import { mountsIn } from '../../pods/volumes.ts';
import { nonEmpty, recordOf } from '../../text/json.ts';
import { oneLine } from '../../text/plain.ts';
import { subjectOf } from '../../webhook/server/certificate.ts';
import { speaksTls } from './client-url.ts';
import { tlsOfEtcdctl, type EtcdctlSettings } from './etcdctl.ts';
import {
  clientCertificate,
  dayOf,
  isSignedBy,
  type KeyPair,
  type Material,
  certificatesAt,
  everyKey,
  fileOf,
  hasKeyOfCa,
  mayBeThere,
  referenceTo,
} from './material.ts';
import type { Member } from '../../cluster/members/member.ts';
import { joined, keyOf, missing, NOTHING, type Part } from './part.ts';

/** `spec.members.tls`, if it speaks TLS. */
export function tlsOf(member: Member, material: Material): Part {
  if (!speaksTls(member)) return NOTHING;
  const part = certificatesFor(member, material);
  return { ...part, spec: { tls: part.spec } };
}

function certificatesFor(member: Member, material: Material): Part {
  const { text, isOn } = member.settings;
  if (text('cert-file') === null) {
    const etcdctl = isOn('auto-tls') ? null : tlsOfEtcdctl(member.object);
    // Who signs for itself asks for no client certificate, whatever else it is told.
    return etcdctl === null ? SELF_SIGNED : sameAs(etcdctl, member, material);
  }
  // etcd asks for a certificate as soon as it is told whom to trust.
  const isAsked = isOn('client-cert-auth') || text('trusted-ca-file') !== null;
  return joined(authorityOf(member, material), isAsked ? clientOf(member, material) : NOTHING);
}

/** `spec.members.tls` of one whose pods don't tell what it has: by the certificates that they are given. */
export function mountedTls(member: Member, material: Material): Part {
  const { container, object } = member;
  const mounted = mountsIn(container, object).flatMap(({ volume }) =>
    filledFrom(volume.definition),
  );
  const names = new Set(mounted.map(({ kind, name }) => `${kind}/${name}`));
  const ca = everyKey(material)
    .filter(({ kind, name }) => names.has(`${kind}/${name}`))
    .find((source) => certificatesAt(source, material).some((one) => one.ca));
  if (ca === undefined) return missing('its pods are given no CA');
  const { secrets, nowMs } = material;
  const authorities = certificatesAt(ca, material);
  const { best } = clientCertificate(secrets ?? new Map(), {
    authorities,
    names: [],
    own: [],
    nowMs,
  });
  const client = best === undefined ? NOTHING : shown(best, noteOn(best));
  const part = joined(checkedBy(ca, material), client);
  return { ...part, spec: { tls: part.spec } };
}

const SELF_SIGNED: Part = {
  ...NOTHING,
  spec: { insecureSkipVerify: true },
  notes: ['each member signs its own certificate, so the guard has nothing to check it by'],
};

/** What etcdctl uses in the pod, where nothing tells what etcd itself has. */
function sameAs(etcdctl: EtcdctlSettings, { object }: Member, material: Material): Part {
  const { text, isOn, container } = etcdctl;
  const [ca, cert, key] = ['cacert', 'cert', 'key'].map((option) =>
    fileOf(option, { settings: etcdctl, container, object }, material),
  );
  const server = isOn('insecure-skip-tls-verify') ? SELF_SIGNED : ca && checkedBy(ca, material);
  const file = text('cert');
  const note = `client certificate from Secret ${cert?.name}, which etcdctl in its pods has`;
  const client = cert && key?.kind === 'Secret' ? shown({ cert, key }, note) : notStored(file);
  return joined(server ?? notStored(text('cacert')), file === null ? NOTHING : client);
}

function notStored(file: string | null): Part {
  const by = file === null ? "the system's CAs" : oneLine(file);
  return missing(
    `etcdctl in its pods reaches it by ${by}, and no Secret or ConfigMap has that: put it into one, and write the EtcdGuard by hand (docs/etcdguard.md)`,
  );
}

function clientOf(member: Member, material: Material): Part {
  const { secrets, nowMs } = material;
  const authorities = certificatesAt(fileOf('trusted-ca-file', member, material), material);
  if (secrets === null || authorities.length === 0) return uncheckedClient(member, material);
  const own = ['cert-file', 'peer-cert-file'].flatMap((option) =>
    certificatesAt(fileOf(option, member, material), material).slice(0, 1),
  );
  const names = member.settings.text('client-cert-allowed-hostname')?.split(',') ?? [];
  const { best, unfit } = clientCertificate(secrets, { authorities, names, own, nowMs });
  if (best === undefined) {
    const why = unfit.length === 0 ? '' : ` (${unfit.join(', ')})`;
    const named = names.length === 0 ? '' : ` for the DNS name ${names.join(' or ')}`;
    return missing(
      `it asks for a client certificate${named}, and no Secret of the namespace has one${why}: sign one with its CA, store it by kubectl create secret tls, and run init again`,
    );
  }
  return shown(best, noteOn(best));
}

function noteOn({ cert, certificate }: KeyPair): string {
  const subject = subjectOf(certificate).replaceAll('\n', ', ') || 'without a subject';
  const until = dayOf(certificate.validTo);
  return `client certificate ${subject} from Secret ${cert.name}, valid until ${until}`;
}

/** The members' own: most take it from clients, too. */
function uncheckedClient(member: Member, material: Material): Part {
  const hidden = material.secrets === null ? 'Secrets' : 'the CA that they trust';
  const cert = fileOf('cert-file', member, material);
  const key = fileOf('key-file', member, material);
  if (cert === null || key?.kind !== 'Secret') {
    return missing(
      'it asks for a client certificate, and its own is in no Secret: write its EtcdGuard by hand (docs/etcdguard.md)',
    );
  }
  return shown(
    { cert, key },
    `client certificate from Secret ${cert.name}, the members' own, since ${hidden} can't be read from here: it may be for servers only`,
  );
}

function shown(
  { cert, key }: { readonly cert: KeySource; readonly key: KeySource },
  note: string,
): Part {
  const spec = { cert: referenceTo(cert), keySecret: keyOf(key) };
  return { ...NOTHING, spec, sources: [cert, key], notes: [note] };
}

/** Finds the CA by which a guard checks a member's certificate, and the name in it. */
function authorityOf(member: Member, material: Material): Part {
  const own = fileOf('cert-file', member, material);
  const [certificate] = certificatesAt(own, material);
  const ca = sourceOfCa(member, own, material);
  if (ca === null) {
    return missing(
      "it can't be told who signed its certificate: put the certificate of that CA into a Secret of the namespace, and run init again",
    );
  }
  const serverName = certificate === undefined ? null : otherName(certificate, member);
  return joined(checkedBy(ca, material), {
    ...NOTHING,
    spec: serverName === null ? {} : { serverName },
  });
}

function checkedBy(ca: KeySource, material: Material): Part {
  const note = `Secret ${ca.name} has the private key of the CA, too, which the guard then may read: put the certificate alone into another Secret, and run init again`;
  const notes = hasKeyOfCa(ca, material) ? [note] : [];
  return { ...NOTHING, spec: { ca: referenceTo(ca) }, sources: [ca], notes };
}

/** Mostly those whom it trusts itself; the same may lie elsewhere, without its private key beside it. */
function sourceOfCa(member: Member, own: KeySource | null, material: Material): KeySource | null {
  const [certificate, ...intermediates] = certificatesAt(own, material);
  const trusted = fileOf('trusted-ca-file', member, material);
  const beside = own === null ? null : { ...own, key: 'ca.crt' };
  const likely = [trusted, beside]
    .filter((source) => source !== null)
    .filter((source) => mayBeThere(source, material));
  if (certificate === undefined) return likely[0] ?? null;
  const signed = { certificate, intermediates };
  const signing = [...likely, ...everyKey(material)].filter((source) =>
    isSignedBy(signed, certificatesAt(source, material)),
  );
  return signing.find((source) => !hasKeyOfCa(source, material)) ?? signing[0] ?? null;
}

/** A name in the certificate, if it has none by which a guard knows the pod. */
function otherName(certificate: X509Certificate, { pod, object }: Member): string | null {
  const { hostname, subdomain } = recordOf(object['spec']);
  const name = `${nonEmpty(hostname) ?? pod.name}.${nonEmpty(subdomain) ?? ''}`;
  const service = `${name}.${pod.namespace}.svc`;
  const known = [name, `${name}.${pod.namespace}`, service, `${service}.cluster.local`];
  const ip = nonEmpty(recordOf(object['status'])['podIP']);
  const isKnown =
    known.some((one) => certificate.checkHost(one) !== undefined) ||
    (ip !== null && certificate.checkIP(ip) !== undefined);
  if (isKnown) return null;
  const names = (certificate.subjectAltName ?? '').matchAll(/DNS:(?<name>[-.*\w]+)/g);
  const other = Array.from(names, ({ groups }) => groups?.['name'] ?? '').find(
    (one) => one !== 'localhost',
  );
  return other?.replace(/^\*/, '{pod}').replace(pod.name, '{pod}') ?? null;
}
