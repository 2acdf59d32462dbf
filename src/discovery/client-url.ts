import { UNKNOWN_VALUE } from '../pods/etcd-config/environment.ts';
import { getHost, isLoopback } from '../pods/etcd-config/hosts.ts';
import { findTlsEtcdctl } from './etcdctl.ts';
import type { Member } from '../kubernetes/members/member.ts';

/** Replaces a host that the pod spec does not reveal, such as the pod IP, so that the URL still parses. */
const UNKNOWN_HOST = 'unknown-host';

/** The default client port of etcd and of an EtcdGuard. */
export const CLIENT_PORT = 2379;

export type ClientUrl = Pick<URL, 'protocol' | 'host' | 'hostname'> & { readonly port: number };

/** Parses a comma-separated list of URLs. Skips Unix socket paths, which have no host. */
export function parseUrls(list: string | null | undefined): readonly ClientUrl[] {
  return (list ?? '').split(',').flatMap((text) => {
    const url = URL.parse(text);
    if (url === null || url.hostname === '') return [];
    // URL drops the default ports 80 and 443, so take the port from the text.
    const [, port = CLIENT_PORT] = /:(\d+)\/?\s*$/.exec(text) ?? [];
    const { protocol, host, hostname } = url;
    return { protocol, host, hostname, port: Number(url.port || port) };
  });
}

/** Returns the URL at which clients outside the pod reach the member, or null if it is unknown. */
export function findClientUrl({ settings: { getValue } }: Member): ClientUrl | null {
  const urls = [getValue('listen-client-urls'), getValue('advertise-client-urls')]
    .flatMap((list) => parseUrls(list?.replaceAll(UNKNOWN_VALUE, UNKNOWN_HOST)))
    .filter(({ protocol }) => /^https?:/.test(protocol));
  return urls.find(({ hostname }) => !isLoopback(hostname)) ?? urls[0] ?? null;
}

/** True if the member listens only on loopback addresses and Unix sockets. */
export function listensOnlyLocally({ settings }: Member): boolean {
  const urls = settings.getValue('listen-client-urls');
  return urls !== null && urls.split(',').every((url) => /^\s*unixs?:/.test(url) || isLoopback(getHost(url)));
}

/** True if the member serves TLS. The URL scheme decides this, even if certificates are configured. */
export function servesTls(member: Member): boolean {
  const url = findClientUrl(member);
  if (url !== null) return url.protocol === 'https:';
  return member.settings.getValue('cert-file') !== null || findTlsEtcdctl(member.object) !== null;
}
