/* Classifies the hosts in etcd's URLs. `URL` can't parse these if a part of them is unknown. */

/** Returns the host of `URL` or `NAME=URL` in lower case, or an empty string. An IPv6 address keeps its brackets. */
export function getHost(url: string): string {
  return /:\/\/(\[[^\]]*\]|[^:/,\s]+)/.exec(url)?.[1]?.toLowerCase() ?? '';
}

export function isLoopback(host: string): boolean {
  return /^(localhost|127\..*|\[::1\])$/.test(host);
}

/** True if a server that listens on this host accepts connections on all interfaces. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '[::]';
}

/** Returns the URL at which a listener can be reached from within its own pod. */
export function toLocalUrl(listenUrl: string): string {
  const host = getHost(listenUrl);
  return isWildcard(host) ? listenUrl.replace(host, host.startsWith('[') ? 'localhost' : '127.0.0.1') : listenUrl;
}
