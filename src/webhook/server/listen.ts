import { once } from 'node:events';
import type { Server } from 'node:net';
import { getErrorMessage, getErrorCode } from '../../text/error.ts';
import { ServerError } from './error.ts';

/** An address to listen on. A null `host` means all IPv4 and IPv6 addresses. */
export interface ListenAddress {
  readonly host: string | null;
  readonly port: number;
}

const ADDRESS = /^(?:\[(?<ipv6>[0-9A-Fa-f:.]+(?:%[\w.-]+)?)\]|(?<host>[^\s:[\]]*)):(?<port>\d{1,5})$/;
const MAX_PORT = 65_535;

/** Parses `HOST:PORT`, `[IPV6]:PORT` or `:PORT`. Returns null for anything else. */
export function parseListenAddress(text: string): ListenAddress | null {
  const groups = ADDRESS.exec(text)?.groups;
  if (groups === undefined) return null;
  const port = Number(groups['port']);
  if (port > MAX_PORT) return null;
  return { host: groups['ipv6'] ?? (groups['host'] || null), port };
}

/** Formats an address as `HOST:PORT`, with an IPv6 host in brackets. */
export function formatAddress(address: { readonly host: string; readonly port: number }): string {
  const host = address.host.includes(':') ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}

/** Starts listening and returns the bound address. Throws a ServerError that names the address. */
export async function listenOn(server: Server, { host, port }: ListenAddress): Promise<{ host: string; port: number }> {
  server.listen({ port, ...(host !== null && { host }) });
  try {
    await once(server, 'listening');
  } catch (error) {
    const address = formatAddress({ host: host ?? '', port });
    throw getErrorCode(error) === 'EADDRINUSE'
      ? new ServerError('address-in-use', `${address} is already in use by another process`, error)
      : new ServerError('address-unusable', `can't listen on ${address}: ${getErrorMessage(error)}`, error);
  }
  return getBoundAddress(server);
}

export function getBoundAddress(server: Server): { host: string; port: number } {
  const bound = server.address();
  if (bound === null || typeof bound === 'string') {
    throw new ServerError('address-unusable', 'the server does not listen on a TCP port');
  }
  return { host: bound.address, port: bound.port };
}
