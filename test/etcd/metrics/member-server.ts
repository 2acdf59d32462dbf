// The real metrics client, and HTTP servers that stand for etcd's members.
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import type { Outcome } from '../../../src/etcd/failure.ts';
import { createMetricsClient } from '../../../src/etcd/metrics/client.ts';
import { FakeClock } from '../../concurrency/fake-clock.ts';
import { findFreePort } from '../../harness/network/loopback.ts';
import { Observations } from '../asking.ts';
import { PAGE_OF_3_6 } from './pages.ts';

export const TIMEOUT_MS = 2_000;

export const serveEtcd: RequestListener = ({ url }, response) =>
  response.end(url === '/metrics' ? PAGE_OF_3_6 : '{"health":"true"}');

export async function startMember(pod: string, listener = serveEtcd) {
  const requests: IncomingMessage[] = [];
  const sockets: Socket[] = [];
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    requests.push(request);
    listener(request, response);
  });
  server.on('connection', (socket) => sockets.push(socket));
  const port = await findFreePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { pod, address: `127.0.0.1:${port}`, requests, sockets, listPaths: () => requests.map(({ url }) => url) };
}

/** Its clock stands still, so a request times out only when the test says so. */
export function createClient() {
  const [observations, clock] = [new Observations(), new FakeClock()];
  return { observations, clock, ...createMetricsClient(observations, clock, { idle: new Set(), maxIdle: 100 }) };
}

/** Returns `ok` or the kind of the failure and its cause, for each member. */
export async function summarize(round: Promise<ReadonlyMap<string, Outcome<unknown>>>): Promise<readonly string[]> {
  return Array.from((await round).values(), (one) => (one.ok ? 'ok' : `${one.failure.kind} ${one.failure.cause.kind}`));
}

export function answer(status: number, body: string, headers = {}): RequestListener {
  return (_, response) => response.writeHead(status, headers).end(body);
}
