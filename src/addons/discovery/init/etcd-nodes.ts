import { posix } from 'node:path';
import type { Stored } from '../../../cluster/api/api.ts';
import type { Member } from '../../../cluster/members/member.ts';
import { listOf, nonEmpty, parseJson, recordOf } from '../../../text/json.ts';
import { CLIENT_PORT, LOOPBACK, urlsIn, type ClientUrl } from '../client-url.ts';
import type { Node } from '../../../objects/kinds.ts';

/** A control-plane node that runs an etcd member. */
export interface EtcdNode {
  readonly name: string;
  /** Null if nodes can't be read. */
  readonly node: Stored<Node> | null;
  /** The member's static pod, or null if etcd does not run in a pod. */
  readonly member: Member | null;
}

/**
 * Returns the member's host:port, or null if it is unknown or is the node's address with the
 * default port.
 */
export function otherAddress(one: EtcdNode): string | null {
  const own = ownHost(one);
  const hosts = urlsForOthers(one).map((url) => ({
    host: ANY_ADDRESS.test(url.hostname) ? own : url.hostname,
    port: url.port,
  }));
  const { host = null, port } = hosts.find((url) => url.host === own) ?? hosts[0] ?? {};
  if (host === null || (host === own && port === CLIENT_PORT)) return null;
  return `${host}:${port}`;
}

/** True if the member listens only on loopback, so other nodes can't reach it. */
export function isOnLoopbackAlone(one: EtcdNode): boolean {
  return clientUrls(one).length > 0 && urlsForOthers(one).length === 0;
}

const ANY_ADDRESS = /^(0\.0\.0\.0|\[::\])$/;

/** The annotation in which kubeadm records the client URLs of a node's etcd. */
export const ADVERTISED = 'kubeadm.kubernetes.io/etcd.advertise-client-urls';

function urlsForOthers(one: EtcdNode): readonly ClientUrl[] {
  const told = urlsIn(one.member?.pod.annotations[ADVERTISED]);
  const advertised = new Set(told.map(({ host }) => host));
  return clientUrls(one).filter(
    ({ host, hostname }) => advertised.has(host) || !LOOPBACK.test(hostname),
  );
}

/** Returns the URLs on which the member listens, or none if they are unknown. */
function clientUrls({ node, member }: EtcdNode): readonly ClientUrl[] {
  const noted = ofRancher(node, (program) => `etcd.${program}.cattle.io/node-address`);
  const told = urlsIn(member?.settings.text('listen-client-urls'));
  return told.length > 0 || noted === null ? told : urlsIn(`https://${inUrl(noted)}`);
}

/** Returns the node's address, formatted for a URL, or null if it is unknown. */
function ownHost({ node, member }: EtcdNode): string | null {
  const ofPod = nonEmpty(member?.object.status?.podIP);
  const ofNode = node?.status?.addresses?.find(({ type }) => type === 'InternalIP');
  const ip = ofPod ?? nonEmpty(ofNode?.address);
  return ip === null ? null : inUrl(ip);
}

function inUrl(ip: string): string {
  return ip.includes(':') ? `[${ip}]` : ip;
}

/**
 * Returns the directory of the node's etcd certificates, or null if the distribution's default
 * applies.
 */
export function directoryOf({ node, member }: EtcdNode): string | null {
  // kubeadm's certificate directory is configurable.
  const certificate = member?.settings.text('cert-file') ?? null;
  if (certificate !== null) return posix.dirname(certificate);
  const [, ofConfig] =
    /^(\/.*)\/server\/db\/etcd\/config$/.exec(member?.settings.hidden ?? '') ?? [];
  const dataDirectory = ofConfig ?? dataDirectoryOf(node);
  return dataDirectory === null ? null : posix.join(dataDirectory, RANCHER_FILES);
}

/** The certificate directory, relative to the data directory of k3s and RKE2. */
export const RANCHER_FILES = 'server/tls/etcd';

/**
 * Returns the data directory from the annotations in which k3s and RKE2 record their arguments and
 * environment.
 */
function dataDirectoryOf(node: Stored<Node> | null): string | null {
  const noted = (key: string) =>
    parseJson(ofRancher(node, (program) => `${program}.io/${key}`) ?? '');
  const args = listOf(noted('node-args'));
  const at = args.findLastIndex((arg) => arg === '--data-dir' || arg === '-d');
  const environment = recordOf(noted('node-env'));
  const told =
    (at === -1 ? null : nonEmpty(args[at + 1])) ??
    nonEmpty(environment['K3S_DATA_DIR']) ??
    nonEmpty(environment['RKE2_DATA_DIR']);
  return told?.startsWith('/') === true ? told : null;
}

/** Returns an annotation that both k3s and RKE2 set, each with its own name in the key. */
function ofRancher(node: Stored<Node> | null, key: (program: string) => string): string | null {
  const annotations = node?.metadata.annotations ?? {};
  return annotations[key('k3s')] ?? annotations[key('rke2')] ?? null;
}
