import { UNKNOWN_VALUE } from '../../pods/etcd-options.ts';
import { tlsOfEtcdctl } from './etcdctl.ts';
import type { Member } from '../../cluster/members/member.ts';

/** A host that the pod does not show, such as its own IP, is one all the same. */
const UNKNOWN_HOST = 'untold';

/** The port of etcd and of a guard where none is given. */
export const CLIENT_PORT = 2379;
export const LOOPBACK = /^(localhost|127\..*|\[::1\])$/;

export type ClientUrl = Pick<URL, 'protocol' | 'host' | 'hostname'> & { readonly port: number };

/** Reads `URL,URL`, without sockets of the file system, which have no host. */
export function urlsIn(list: string | null | undefined): readonly ClientUrl[] {
  return (list ?? '').split(',').flatMap((text) => {
    const url = URL.parse(text);
    if (url === null || url.hostname === '') return [];
    // A URL forgets the ports 80 and 443.
    const [, port = CLIENT_PORT] = /:(\d+)\/?\s*$/.exec(text) ?? [];
    const { protocol, host, hostname } = url;
    return { protocol, host, hostname, port: Number(url.port || port) };
  });
}

/** The URL at which clients from outside the pod reach it; null: it does not tell. */
export function clientUrl({ settings: { text } }: Member): ClientUrl | null {
  const urls = [text('listen-client-urls'), text('advertise-client-urls')]
    .flatMap((list) => urlsIn(list?.replaceAll(UNKNOWN_VALUE, UNKNOWN_HOST)))
    .filter(({ protocol }) => /^https?:/.test(protocol));
  return urls.find(({ hostname }) => !LOOPBACK.test(hostname)) ?? urls[0] ?? null;
}

/** Nobody but the pod itself reaches it there. */
const LOCAL = /^\s*(unixs?:|https?:\/\/(127\.|localhost\b|\[::1\]))/;

/** Whether it is told to listen on loopback and Unix sockets alone. */
export function isLocal({ settings }: Member): boolean {
  const urls = settings.text('listen-client-urls');
  return urls !== null && urls.split(',').every((url) => LOCAL.test(url));
}

/** etcd listens as its URLs say, whatever certificates it has. */
export function speaksTls(member: Member): boolean {
  const url = clientUrl(member);
  if (url !== null) return url.protocol === 'https:';
  return member.settings.text('cert-file') !== null || tlsOfEtcdctl(member.object) !== null;
}
