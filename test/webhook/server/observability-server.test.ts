import { connect, type Socket } from 'node:net';
import type { Server } from 'node:http';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createObservabilityServer } from '../../../src/webhook/server/observability-server.ts';
import { WebhookServer } from '../../../src/webhook/server/webhook-server.ts';
import { createSelfSignedCertificate } from '../../../src/serve/certificates/issue.ts';
import { listen, send, type Answer } from './client.ts';

const NO_STORE = {
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
  connection: 'close',
};

describe('the plain HTTP server', () => {
  let server: Server;
  let port: number;
  let unready: string | null = null;
  let metrics: string | Error = 'up 1\n';
  const failures: unknown[] = [];

  beforeAll(async () => {
    server = createObservabilityServer({
      metrics: {
        async renderExposition(accept) {
          if (metrics instanceof Error) throw metrics;
          return { contentType: 'text/plain; version=0.0.4', body: `${metrics}# ${accept}` };
        },
      },
      getUnreadyReason: () => unready,
      version: '1.2.3',
      onFailed: (error) => failures.push(error),
    });
    port = await listen(server);
  });
  afterAll(() => {
    server.close();
  });

  function get(path: string, method = 'GET'): Promise<Answer> {
    return send({ port, path, method, headers: {} }, 'http');
  }

  test('closes connections that request a lot and read nothing, and keeps serving', async () => {
    const MIB = 1024 * 1024;
    metrics = 'x'.repeat(10 * MIB);
    const answering = new Set<Socket>();
    server.on('connection', (socket: Socket) => answering.add(socket));
    const sockets = Array.from({ length: 12 }, () => connect(port, '127.0.0.1').pause());
    for (const socket of sockets) {
      socket.on('error', () => undefined);
      socket.write('GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n');
      expect((await get('/healthz')).status).toBe(200);
    }
    metrics = 'up 1\n';
    const unread = [...answering].reduce((bytes, socket) => bytes + socket.writableLength, 0);
    expect(unread).toBeGreaterThan(10 * MIB);
    expect(unread).toBeLessThan(32 * MIB + 11 * MIB);
    for (const socket of sockets) socket.destroy();
  });

  const TEXT = { ...NO_STORE, 'content-type': 'text/plain; charset=utf-8' };
  const JSON_TYPE = { ...NO_STORE, 'content-type': 'application/json; charset=utf-8' };

  test('answers /healthz while it runs', async () => {
    expect(await get('/healthz')).toEqual({ status: 200, headers: TEXT, body: 'ok\n' });
  });

  test('is ready, or says why not', async () => {
    expect(await get('/readyz')).toEqual({ status: 200, headers: TEXT, body: 'ok\n' });
    unready = 'shutting down';
    expect(await get('/readyz')).toEqual({
      status: 503,
      headers: TEXT,
      body: 'not ready: shutting down\n',
    });
    unready = null;
  });

  test('renders the metrics according to the Accept header', async () => {
    const headers = { ...NO_STORE, 'content-type': 'text/plain; version=0.0.4' };
    expect(await get('/metrics')).toEqual({ status: 200, headers, body: 'up 1\n# ' });
    const asked = { port, path: '/metrics', method: 'GET', headers: { accept: 'text/*;q=0.5' } };
    expect(await send(asked, 'http')).toEqual({
      status: 200,
      headers,
      body: 'up 1\n# text/*;q=0.5',
    });
  });

  test('reports an internal error without revealing it to the caller', async () => {
    metrics = new Error('secret');
    const answer = await get('/metrics');
    metrics = '';
    expect(answer).toEqual({ status: 500, headers: JSON_TYPE, body: { error: 'internal error' } });
    expect(failures).toEqual([new Error('secret')]);
  });

  test('has a page without scripts that links to the rest', async () => {
    unready = '<script>';
    const { status, headers, body } = await get('/');
    unready = null;
    expect(status).toBe(200);
    expect(headers['content-security-policy']).toMatch(
      /^default-src 'none'; style-src 'sha256-[^']+'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'$/,
    );
    for (const text of ['etcd-guard 1.2.3', 'metrics', 'readyz', 'healthz', '&#60;script&#62;']) {
      expect(body).toContain(text);
    }
    expect(body).not.toContain('<script');
  });

  test('answers 404 to other paths and 405 to other methods', async () => {
    expect(await get('/validate')).toEqual({
      status: 404,
      headers: JSON_TYPE,
      body: { error: 'not found' },
    });
    expect(await get('/metrics', 'POST')).toEqual({
      status: 405,
      headers: { ...JSON_TYPE, allow: 'GET, HEAD' },
      body: { error: 'only GET is allowed' },
    });
    expect((await get('/healthz', 'HEAD')).status).toBe(200);
  });
});

test('the webhook is ready once it listens and has a certificate, until it shuts down', async () => {
  const webhook = new WebhookServer({ handlers: new Map() });
  expect(webhook.unreadyReason).toBe('not listening yet');
  await listen(webhook.server);
  expect(webhook.unreadyReason).toBe('no certificate to serve yet; the log says why');
  webhook.useCertificate(await createSelfSignedCertificate(new Date()));
  expect(webhook.unreadyReason).toBeNull();
  webhook.drain();
  expect(webhook.unreadyReason).toBe('shutting down');
  webhook.server.close();
});
