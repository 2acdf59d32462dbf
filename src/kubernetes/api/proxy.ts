import { BlockList, isIP, isIPv6 } from 'node:net';
import { domainToASCII } from 'node:url';

/**
 * Returns the URL of the proxy that kubectl would use for this server, or null. Follows Go's httpproxy. Node's own
 * proxy support can't be used: NO_PROXY usually lists cluster addresses as CIDR ranges, which Node does not support.
 */
export function findProxy(server: URL, environment: Readonly<Record<string, string | undefined>>): string | null {
  const getVariable = (name: string): string => environment[name] || environment[name.toLowerCase()] || '';
  const proxy = getVariable(server.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY');
  if (proxy === '' || isExempt(server, getVariable('NO_PROXY'))) return null;
  const url = SCHEMES.test(proxy) ? proxy : `http://${proxy}`;
  return isProxyUrl(url) ? url : null;
}

const SCHEMES = /^(?:https?|socks5h?):\/\//i;

/** True if the URL is valid and has a supported proxy scheme. */
export function isProxyUrl(url: string): boolean {
  return SCHEMES.test(url) && URL.canParse(url);
}

interface Target {
  readonly host: string;
  readonly port: string;
}

/** True if the server is on loopback or matches NO_PROXY, a comma-separated list of addresses, ranges and domains. */
function isExempt(server: URL, noProxy: string): boolean {
  const target = {
    // An IPv6 address without its brackets.
    host: server.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: server.port || (server.protocol === 'https:' ? '443' : '80'),
  };
  const isLoopback = ['127.0.0.0/8', '::1/128'].some((range) => isInRange(target.host, range));
  if (target.host === 'localhost' || isLoopback) return true;
  return noProxy.split(',').some((entry) => matches(target, entry.trim().toLowerCase()));
}

function matches({ host, port }: Target, entry: string): boolean {
  if (entry === '*') return true;
  const parts = /^(?:\[(?<ipv6>.*)\]|(?<name>[^:]*)):(?<port>[^:]*)$/.exec(entry)?.groups ?? {};
  const entryPort = parts['port'] || port;
  const name = parts['ipv6'] ?? parts['name'] ?? entry;
  return entryPort === port && (isInRange(host, name) || isInDomain(host, name));
}

/** `example.com` matches that domain and its subdomains; `.example.com` and `*.example.com` match only subdomains. */
function isInDomain(host: string, name: string): boolean {
  const domain = name.replace(/^\*(?=\.)/, '');
  const ascii = domainToASCII(domain.replace(/^\./, ''));
  if (ascii === '') return false;
  return host.endsWith(`.${ascii}`) || (host === ascii && !domain.startsWith('.'));
}

/** True if the host is in the range, which is a CIDR or a single address. False if either is malformed. */
function isInRange(host: string, range: string): boolean {
  const [net = '', bits, ...rest] = range.split('/');
  if (isIP(net) === 0 || isIP(host) === 0 || rest.length > 0) return false;
  const maxBits = isIPv6(net) ? 128 : 32;
  const prefix = bits === undefined ? maxBits : Number(/^\d+$/.exec(bits)?.[0] ?? Number.NaN);
  if (!(prefix <= maxBits)) return false;
  const list = new BlockList();
  list.addSubnet(net, prefix, getIpFamily(net));
  return list.check(host, getIpFamily(host));
}

function getIpFamily(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4';
}
