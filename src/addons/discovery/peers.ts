import { UNKNOWN_VALUE } from '../../pods/etcd-options.ts';
import { nonEmpty } from '../../text/json.ts';
import { startsEtcd, type Member } from '../../cluster/members/member.ts';

/** A smaller cluster can't lose any member, so every drain of its nodes would be denied forever. */
export const ENOUGH_MEMBERS = 3;

/** Returns the known host names and IPs at which peers reach this member, in lower case. */
export function peerHosts({ pod, object, settings }: Member): readonly string[] {
  const { hostname, subdomain } = object.spec ?? {};
  const domain = nonEmpty(subdomain);
  const ip = nonEmpty(object.status?.podIP);
  return [
    ...(domain === null ? [] : [`${nonEmpty(hostname) ?? pod.name}.${domain}`]),
    ...(ip === null ? [] : [ip]),
    ...hostsIn(settings.text('initial-advertise-peer-urls')),
  ];
}

/**
 * Returns the hosts in `initial-cluster`: the founding members, or the members when this one
 * joined.
 */
export function initialHosts({ settings }: Member): readonly string[] {
  return hostsIn(settings.text('initial-cluster'));
}

/** Returns the number of members in `initial-cluster`, including this one. */
export function initialMembers({ settings }: Member): number {
  return settings.text('initial-cluster')?.split(',').length ?? 1;
}

const FINDING_PEERS = ['discovery', 'discovery-srv', 'discovery-endpoints'];

/** True if the member certainly starts a single-member cluster, because it has no peers configured. */
export function beginsAlone(member: Member): boolean {
  const { container, settings } = member;
  const { text, hidden, isPartial } = settings;
  const isTold = hidden === null && !isPartial && startsEtcd(container);
  if (!isTold || FINDING_PEERS.some((name) => text(name) !== null)) return false;
  const cluster = text('initial-cluster');
  return cluster === null || ONE_MEMBER.test(cluster);
}

/** Matches a single `NAME=URL`. Either part may contain values that the pod spec does not reveal. */
const ONE_MEMBER = /^[^,=]+=https?:[^,]+$/;

/**
 * Parses the hosts from `URL,URL` or `NAME=URL,NAME=URL`. Skips unknown, loopback and wildcard
 * hosts.
 */
function hostsIn(urls: string | null): readonly string[] {
  const found = (urls ?? '').matchAll(/:\/\/(?<host>\[[^\]]*\]|[^:/,\s]+)/g);
  return Array.from(found, ({ groups }) => (groups?.['host'] ?? '').toLowerCase())
    .filter((host) => !host.includes(UNKNOWN_VALUE) && !NOWHERE.test(host))
    .map((host) => host.replaceAll(/[[\]]/g, ''));
}

const NOWHERE = /^(localhost|127\..*|\[::1?\]|0\.0\.0\.0)$/;
