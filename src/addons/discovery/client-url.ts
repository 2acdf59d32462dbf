import { UNKNOWN_VALUE } from '../../pods/etcd-options.ts';
import { tlsOfEtcdctl } from './etcdctl.ts';
import type { Member } from '../../cluster/members/member.ts';

/** A host that the pod does not show, such as its own IP, is one all the same. */
const UNKNOWN_HOST = 'untold';

/** The URL at which clients from outside the pod reach it; null: it does not tell. */
export function clientUrl({ settings: { text } }: Member): URL | null {
  const urls = [text('listen-client-urls'), text('advertise-client-urls')]
    .flatMap((list) => (list ?? '').split(','))
    .map((url) => url.trim().replaceAll(UNKNOWN_VALUE, UNKNOWN_HOST))
    .filter((url) => /^https?:/.test(url) && URL.canParse(url))
    .map((url) => new URL(url));
  const outside = urls.find(({ hostname }) => !/^(127\.|localhost$|\[::1\]$)/.test(hostname));
  return outside ?? urls[0] ?? null;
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
