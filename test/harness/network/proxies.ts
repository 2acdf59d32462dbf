import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect, createServer as createTcpServer, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { getBoundAddress } from '../../../src/webhook/server/listen.ts';
import type { Certificate } from './certificates.ts';

/** A proxy on loopback. Only it can resolve the names that it is given. */
export interface Proxy {
  /** host:port */
  readonly address: string;
  /** The target of each connection, as `name:port`. */
  readonly asked: readonly string[];
  close(): void;
}

/** Maps names to addresses (host:port). The requested port is ignored. */
export type Names = Readonly<Record<string, string>>;

/**
 * Starts an HTTP proxy that answers CONNECT. With `login` (name:password), clients must present it. With `certificate`,
 * it speaks HTTPS.
 */
export async function connectProxy(names: Names, login?: string, certificate?: Certificate): Promise<Proxy> {
  const asked: string[] = [];
  const expected = login === undefined ? undefined : `Basic ${btoa(login)}`;
  const server = certificate === undefined ? createServer() : createTlsServer(certificate);
  server.on('connect', (request: IncomingMessage, socket: Duplex) => {
    // A refused client may reset the connection.
    socket.on('error', () => undefined);
    const target = request.url ?? '';
    const address = names[target.replace(/:\d+$/, '')];
    asked.push(target);
    if (request.headers['proxy-authorization'] !== expected) {
      socket.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
    } else if (address === undefined) {
      socket.end('HTTP/1.1 502 Bad Gateway\r\n\r\n');
    } else {
      forward(socket, address, () => socket.write('HTTP/1.1 200 Connection established\r\n\r\n'));
    }
  });
  return listen(server, asked);
}

/** A SOCKS 5 proxy without a login, for names only: addresses are refused. */
export async function startSocksProxy(names: Names): Promise<Proxy> {
  const asked: string[] = [];
  const server = createTcpServer((socket) => {
    socket.on('error', () => undefined);
    socket.once('data', () => {
      // Version 5, no authentication.
      socket.write(Buffer.from([5, 0]));
      socket.once('data', (request) => {
        const name = request[3] === 3 ? request.toString('latin1', 5, 5 + (request[4] ?? 0)) : '';
        asked.push(`${name}:${request.readUInt16BE(request.length - 2)}`);
        const address = names[name];
        const answer = (code: number): unknown => socket.write(Buffer.from([5, code, 0, 1, 0, 0, 0, 0, 0, 0]));
        // 4: host unreachable.
        if (address === undefined) answer(4);
        else forward(socket, address, () => answer(0));
      });
    });
  });
  return listen(server, asked);
}

function forward(socket: NodeJS.ReadWriteStream & { destroy(): void }, address: string, ready: () => unknown): void {
  const [host = '', port = ''] = address.split(':');
  const target: Socket = connect(Number(port), host, () => {
    ready();
    target.pipe(socket).pipe(target);
  });
  for (const side of [target, socket]) {
    side.on('error', () => undefined);
    side.on('close', () => {
      target.destroy();
      socket.destroy();
    });
  }
}

async function listen(server: Server, asked: readonly string[]): Promise<Proxy> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    address: `127.0.0.1:${getBoundAddress(server).port}`,
    asked,
    close: () => void server.close(),
  };
}
