import { UNKNOWN_VALUE } from '../../pods/etcd-options.ts';
import { nonEmpty, recordOf } from '../../text/json.ts';
import { startsEtcd, type Member } from '../../cluster/members/member.ts';

/** With fewer members none can be spared: each drain of their nodes would be refused, for good. */
export const ENOUGH_MEMBERS = 3;

/** What is known of the hosts by which other members reach this one, in lower case. */
export function peerHosts({ pod, object, settings }: Member): readonly string[] {
  const { hostname, subdomain } = recordOf(object['spec']);
  const domain = nonEmpty(subdomain);
  const ip = nonEmpty(recordOf(object['status'])['podIP']);
  return [
    ...(domain === null ? [] : [`${nonEmpty(hostname) ?? pod.name}.${domain}`]),
    ...(ip === null ? [] : [ip]),
    ...hostsIn(settings.text('initial-advertise-peer-urls')),
  ];
}

/** The hosts of `initial-cluster`: of the members that began the cluster, or those that one was added to. */
export function initialHosts({ settings }: Member): readonly string[] {
  return hostsIn(settings.text('initial-cluster'));
}

/** How many members `initial-cluster` names, itself among them. */
export function initialMembers({ settings }: Member): number {
  return settings.text('initial-cluster')?.split(',').length ?? 1;
}

const FINDING_PEERS = ['discovery', 'discovery-srv', 'discovery-endpoints'];

/** Whether it surely begins an etcd of its own: one that is told of no peers does. */
export function beginsAlone(member: Member): boolean {
  const { container, settings } = member;
  const { text, hidden, isPartial } = settings;
  const isTold = hidden === null && !isPartial && startsEtcd(container);
  if (!isTold || FINDING_PEERS.some((name) => text(name) !== null)) return false;
  const cluster = text('initial-cluster');
  return cluster === null || ONE_MEMBER.test(cluster);
}

/** `NAME=URL`; both may have parts that the pod does not show. */
const ONE_MEMBER = /^[^,=]+=https?:[^,]+$/;

/** URLs in `URL,URL` or `NAME=URL,NAME=URL`, without those that the pod does not show, or that are its own loopback. */
function hostsIn(urls: string | null): readonly string[] {
  const found = (urls ?? '').matchAll(/:\/\/(?<host>\[[^\]]*\]|[^:/,\s]+)/g);
  return Array.from(found, ({ groups }) => (groups?.['host'] ?? '').toLowerCase())
    .filter((host) => !host.includes(UNKNOWN_VALUE) && !NOWHERE.test(host))
    .map((host) => host.replaceAll(/[[\]]/g, ''));
}

const NOWHERE = /^(localhost|127\..*|\[::1?\]|0\.0\.0\.0)$/;
