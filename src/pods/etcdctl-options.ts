import type { Container } from '../objects/pod.ts';
import { UNKNOWN_VALUE } from './etcd-config/environment.ts';
import { isLoopback, isWildcard } from './etcd-config/hosts.ts';
import type { OptionLookup } from './etcd-config/options.ts';

const DEFAULT_ENDPOINT = 'http://127.0.0.1:2379';

/**
 * Derives the flags that etcdctl needs to reach the member from inside its container. `flags` is null if the pod spec
 * does not reveal the necessary etcd options. `hasUser` is true if the container's environment already names an etcd
 * user.
 */
export function getEtcdctlOptions({ env = [] }: Container, etcd: OptionLookup) {
  // etcdctl exits if an option is given both as a flag and as a variable.
  const isSetInEnvironment = (flag: string): boolean => {
    const variable = `ETCDCTL_${flag.slice(2).replace(/=.*/s, '').replaceAll('-', '_')}`;
    return env.some(({ name }) => name === variable.toUpperCase());
  };
  const flags = buildFlags(etcd)?.filter((flag) => !isSetInEnvironment(flag));
  const areFlagsKnown = flags?.every((flag) => !flag.includes(UNKNOWN_VALUE)) === true;
  // If the flags are unknown but the environment names a CA, assume that it configures etcdctl completely.
  const fallback = isSetInEnvironment('--cacert') ? [] : null;
  return { flags: areFlagsKnown ? flags : fallback, hasUser: isSetInEnvironment('--user') };
}

/** Returns null if the pod spec does not show how to reach the member. */
function buildFlags(etcd: OptionLookup): readonly string[] | null {
  const listenUrls = etcd.getValue('listen-client-urls')?.split(',');
  if (listenUrls === undefined || etcd.getValue('config-file') !== null) return null;
  const loopbackUrls = listenUrls.flatMap((url) => toLoopbackUrl(url) ?? []);
  const plainUrl = loopbackUrls.find((url) => url.startsWith('http:'));
  if (plainUrl !== undefined) return plainUrl === DEFAULT_ENDPOINT ? [] : [`--endpoints=${plainUrl}`];
  return buildFlagsWithoutPlainLoopback(etcd, loopbackUrls);
}

/** Returns the URL at which a listener is reached over the loopback interface, or null if it is not. */
function toLoopbackUrl(listenUrl: string): string | null {
  const [, scheme, host = '', port] = /^(https?):\/\/([\w.:[\]]+):(\d+)\/?$/.exec(listenUrl) ?? [];
  const address = isWildcard(host) || host === 'localhost' ? '127.0.0.1' : host;
  return isLoopback(address) ? `${scheme}://${address}:${port}` : null;
}

/** Returns the flags for a member that has no plain HTTP listener on loopback. */
function buildFlagsWithoutPlainLoopback(etcd: OptionLookup, loopbackUrls: readonly string[]): readonly string[] | null {
  // A member that signs its own certificate ignores its trusted CA.
  const isAutoTls = etcd.isOn('auto-tls') && etcd.getValue('cert-file') === null;
  const ca = isAutoTls ? null : etcd.getValue('trusted-ca-file');
  const advertisedUrls = etcd.getValue('advertise-client-urls')?.split(',') ?? [];
  // With a CA, etcdctl verifies the server certificate. Prefer the advertised URLs then, because the certificate should
  // cover their hosts but may lack the loopback address.
  const urls = ca === null ? [loopbackUrls, advertisedUrls] : [advertisedUrls, loopbackUrls];
  const url = urls.flat().find((candidate) => !candidate.includes(UNKNOWN_VALUE));
  if (url === undefined) return null;
  return [`--endpoints=${url}`, ...(url.startsWith('https:') ? buildTlsFlags(etcd, ca) : [])];
}

function buildTlsFlags({ getValue }: OptionLookup, ca: string | null): readonly string[] {
  // Without a trusted CA, etcd asks for no client certificate, and the pod has no CA to verify the server with.
  // etcdctl 3.4 and 3.5 ignore the second flag without the first.
  if (ca === null) return ['--insecure-transport=false', '--insecure-skip-tls-verify'];
  // Prefer the peer certificate if the same CA is trusted for peers and clients. A peer certificate always allows
  // client authentication; a server certificate usually does.
  const prefix = getValue('peer-trusted-ca-file') === ca ? 'peer-' : '';
  const [cert, key] = ['cert', 'key'].map((part) => getValue(`${prefix}${part}-file`) ?? UNKNOWN_VALUE);
  return [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`];
}
