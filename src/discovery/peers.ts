import { UNKNOWN_VALUE } from '../pods/etcd-config/environment.ts';
import { getHost, isLoopback, isWildcard } from '../pods/etcd-config/hosts.ts';
import { nonEmpty } from '../text/json.ts';
import type { Member } from '../kubernetes/members/member.ts';
import { listInitialMembers } from '../kubernetes/members/bootstrap.ts';

/** Returns the known host names and IPs at which peers reach this member, in lower case. */
export function getPeerHosts(member: Member): readonly string[] {
  const { pod, object } = member;
  const { hostname, subdomain } = object.spec ?? {};
  const domain = nonEmpty(subdomain);
  const ip = nonEmpty(object.status?.podIP);
  return [
    ...(domain === null ? [] : [`${nonEmpty(hostname) ?? pod.name}.${domain}`]),
    ...(ip === null ? [] : [ip]),
    ...getHosts(member, 'initial-advertise-peer-urls'),
  ];
}

/** Returns the hosts in etcd's `initial-cluster` setting: the founding members, or the members when this one joined. */
export function getInitialHosts(member: Member): readonly string[] {
  return getHosts(member, 'initial-cluster');
}

/**
 * Returns the hosts in a setting. A host with the bare name of the member's StatefulSet is a Service, and gets its full
 * name. Otherwise the Service `etcd-2` would match `etcd-2.etcd`, which is a pod of another cluster.
 */
function getHosts({ pod, owner, settings }: Member, option: string): readonly string[] {
  const hosts = parseHosts(settings.getValue(option));
  return hosts.map((host) => (owner === `StatefulSet/${host}` ? `${host}.${pod.namespace}.svc` : host));
}

/** True if one host equals or extends the other: `etcd-0.etcd` matches `etcd-0.etcd.default.svc`. */
export function isSameHost(host: string, other: string): boolean {
  return host === other || host.startsWith(`${other}.`) || other.startsWith(`${host}.`);
}

/** Returns the number of members in `initial-cluster`, including this one. */
export function countInitialMembers(member: Member): number {
  return Math.max(1, listInitialMembers(member).length);
}

/**
 * Parses the hosts from `URL,URL` or `NAME=URL,NAME=URL`. Skips unknown, loopback and wildcard
 * hosts.
 */
function parseHosts(urls: string | null): readonly string[] {
  return (urls ?? '')
    .split(/[,\s]/)
    .map(getHost)
    .filter((host) => host !== '' && !host.includes(UNKNOWN_VALUE) && !isLoopback(host) && !isWildcard(host))
    .map((host) => host.replaceAll(/[[\]]/g, ''));
}
