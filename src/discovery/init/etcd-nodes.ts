import { posix } from 'node:path';
import type { Stored } from '../../kubernetes/api/api.ts';
import type { Member } from '../../kubernetes/members/member.ts';
import { toList, nonEmpty, parseJson, toRecord } from '../../text/json.ts';
import { isLoopback } from '../../pods/etcd-config/hosts.ts';
import { CLIENT_PORT, parseUrls, type ClientUrl } from '../client-url.ts';
import type { Node } from '../../objects/kinds.ts';

/** A control-plane node that runs an etcd member. */
export interface EtcdNode {
  readonly name: string;
  /** The Node object; null if nodes can't be read. */
  readonly node: Stored<Node> | null;
  /** The member's static pod, or null if etcd does not run in a pod. */
  readonly member: Member | null;
}

/**
 * Returns the member's host:port if it differs from the default, which is the node's address with etcd's default client
 * port. Returns null otherwise, or if the member's address is unknown.
 */
export function findCustomAddress(etcdNode: EtcdNode): string | null {
  const nodeHost = getNodeHost(etcdNode);
  const hosts = getExternalUrls(etcdNode).map((url) => ({
    host: ANY_ADDRESS.test(url.hostname) ? nodeHost : url.hostname,
    port: url.port,
  }));
  const { host = null, port } = hosts.find((url) => url.host === nodeHost) ?? hosts[0] ?? {};
  if (host === null || (host === nodeHost && port === CLIENT_PORT)) return null;
  return `${host}:${port}`;
}

/** True if the member listens only on loopback, so other nodes can't reach it. */
export function isLoopbackOnly(etcdNode: EtcdNode): boolean {
  return getClientUrls(etcdNode).length > 0 && getExternalUrls(etcdNode).length === 0;
}

const ANY_ADDRESS = /^(0\.0\.0\.0|\[::\])$/;

/** The annotation in which kubeadm records the client URLs of a node's etcd. */
export const ADVERTISED_URLS_ANNOTATION = 'kubeadm.kubernetes.io/etcd.advertise-client-urls';

/** Returns the member's client URLs without those on loopback. A loopback URL is kept if kubeadm advertises it. */
function getExternalUrls(etcdNode: EtcdNode): readonly ClientUrl[] {
  const advertisedUrls = parseUrls(etcdNode.member?.pod.annotations[ADVERTISED_URLS_ANNOTATION]);
  const advertised = new Set(advertisedUrls.map(({ host }) => host));
  return getClientUrls(etcdNode).filter(({ host, hostname }) => advertised.has(host) || !isLoopback(hostname));
}

/** Returns the URLs on which the member listens, or none if they are unknown. */
function getClientUrls({ node, member }: EtcdNode): readonly ClientUrl[] {
  const annotatedAddress = getRancherAnnotation(node, (distribution) => `etcd.${distribution}.cattle.io/node-address`);
  const listenUrls = parseUrls(member?.settings.getValue('listen-client-urls'));
  return listenUrls.length > 0 || annotatedAddress === null
    ? listenUrls
    : parseUrls(`https://${formatUrlHost(annotatedAddress)}`);
}

/** Returns the node's address, formatted for a URL, or null if it is unknown. */
function getNodeHost({ node, member }: EtcdNode): string | null {
  const podIp = nonEmpty(member?.object.status?.podIP);
  const internalAddress = node?.status?.addresses?.find(({ type }) => type === 'InternalIP');
  const ip = podIp ?? nonEmpty(internalAddress?.address);
  return ip === null ? null : formatUrlHost(ip);
}

function formatUrlHost(ip: string): string {
  return ip.includes(':') ? `[${ip}]` : ip;
}

/**
 * Returns the directory of the node's etcd certificates, or null if the distribution's default
 * applies.
 */
export function findCertDirectory({ node, member }: EtcdNode): string | null {
  // kubeadm's certificate directory is configurable.
  const certificate = member?.settings.getValue('cert-file') ?? null;
  if (certificate !== null) return posix.dirname(certificate);
  // k3s and RKE2 keep etcd's config file at a fixed path below their data directory.
  const [, fromConfigPath] =
    /^(\/.*)\/server\/db\/etcd\/config$/.exec(member?.settings.unreadableConfigFile ?? '') ?? [];
  const dataDirectory = fromConfigPath ?? findDataDirectory(node);
  return dataDirectory === null ? null : posix.join(dataDirectory, RANCHER_CERT_DIRECTORY);
}

/** The certificate directory, relative to the data directory of k3s and RKE2. */
export const RANCHER_CERT_DIRECTORY = 'server/tls/etcd';

/**
 * Returns the data directory from the annotations in which k3s and RKE2 record their arguments and
 * environment.
 */
function findDataDirectory(node: Stored<Node> | null): string | null {
  const parseAnnotation = (key: string) =>
    parseJson(getRancherAnnotation(node, (distribution) => `${distribution}.io/${key}`) ?? '');
  const args = toList(parseAnnotation('node-args'));
  const index = args.findLastIndex((arg) => arg === '--data-dir' || arg === '-d');
  const environment = toRecord(parseAnnotation('node-env'));
  const directory =
    (index === -1 ? null : nonEmpty(args[index + 1])) ??
    nonEmpty(environment['K3S_DATA_DIR']) ??
    nonEmpty(environment['RKE2_DATA_DIR']);
  return directory?.startsWith('/') === true ? directory : null;
}

/** Returns an annotation that both k3s and RKE2 set. `buildKey` builds its key from the name `k3s` or `rke2`. */
function getRancherAnnotation(node: Stored<Node> | null, buildKey: (distribution: string) => string): string | null {
  const annotations = node?.metadata.annotations ?? {};
  return annotations[buildKey('k3s')] ?? annotations[buildKey('rke2')] ?? null;
}
