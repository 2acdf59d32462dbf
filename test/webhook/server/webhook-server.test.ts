import { once } from 'node:events';
import { gzipSync } from 'node:zlib';
import { Agent } from 'node:https';
import { connect as connectTcp, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { Reply } from '../../../src/webhook/admission/response.ts';
import type { ReviewTiming } from '../../../src/webhook/admission/request.ts';
import type { RejectionKind } from '../../../src/webhook/server/rejection.ts';
import type { ReviewHandler } from '../../../src/webhook/admission/review-handler.ts';
import { ALLOWED, RawConnection, REVIEW, send, startWebhook } from './client.ts';

type Started = Awaited<ReturnType<typeof startWebhook>>;

const MIB = 1024 * 1024;
const JSON_HEADERS = { 'content-type': 'application/json' };
const HEAD = 'POST /validate HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n';

function review(request: unknown): string {
  return JSON.stringify({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', request });
}

function* megabytes(count: number): Generator<Buffer> {
  for (let sent = 0; sent < count; sent += 1) yield Buffer.alloc(MIB, 0x20);
}

describe('the webhook server', () => {
  const bad: RejectionKind[] = [];
  let started: Started;

  beforeAll(async () => {
    started = await startWebhook({ events: { onBadRequest: (kind) => bad.push(kind) } });
  });
  afterEach(() => {
    bad.length = 0;
  });
  afterAll(() => started.close());

  async function expectAlive(): Promise<void> {
    await expect(send({ port: started.port, body: REVIEW })).resolves.toEqual({
      status: 200,
      headers: { 'content-type': 'application/json', connection: 'close' },
      body: ALLOWED,
    });
  }

  test('answers a review', expectAlive);

  test.each([
    ['a charset', { 'content-type': 'application/json; charset=utf-8' }, '/validate?timeout=5s'],
    ['another spelling', { 'content-type': 'Application/JSON' }, '/validate/'],
    ['capitals in the path', JSON_HEADERS, '/VALIDATE/?timeout=5s'],
    ['identity as encoding', { ...JSON_HEADERS, 'content-encoding': 'identity' }, '/validate?'],
  ])('accepts %s', async (_what, headers, path) => {
    const answer = await send({ port: started.port, headers, path, body: REVIEW });
    expect(answer).toMatchObject({ status: 200, body: ALLOWED });
  });

  const notAnObject = 'the body is not a JSON object';
  test.each([
    ['null', 'null', notAnObject],
    ['an array', `[${REVIEW}]`, notAnObject],
    ['a string', '"review"', notAnObject],
    ['100,000 levels', '['.repeat(100_000) + ']'.repeat(100_000), notAnObject],
    ['no request', review(undefined), 'the review has no request'],
    ['only a prototype', `{"__proto__":${REVIEW}}`, 'the review has no request'],
    ['a uid that is a number', review({ uid: 5 }), 'request.uid is not a string'],
    ['an empty uid', review({ uid: '' }), 'request.uid is empty'],
  ])('passes JSON of any shape to the handler: %s', async (_what, body, error) => {
    const answer = await send({ port: started.port, body });
    expect(answer).toMatchObject({ status: 400, body: { error } });
    expect(bad).toEqual([]);
    await expectAlive();
  });

  test.each([
    ['an unknown operation', { uid: 'u1', operation: 'EXPLODE' }],
    ['an unknown subresource', { uid: 'u1', operation: 'CREATE', subResource: 'nothing' }],
  ])('allows %s', async (_what, request) => {
    const answer = await send({ port: started.port, body: review(request) });
    expect(answer).toMatchObject({ status: 200, body: ALLOWED });
  });

  test('echoes the uid of a DELETE without a usable pod', async () => {
    const resource = { group: '', version: 'v1', resource: 'pods' };
    const body = review({ uid: 'u9', operation: 'DELETE', resource, oldObject: {} });
    const answer = await send({ port: started.port, body });
    expect(answer).toMatchObject({
      status: 200,
      body: { response: { uid: 'u9', allowed: false, status: { code: 400 } } },
    });
  });

  test.each([
    ['invalid JSON', '{"apiVersion":'],
    ['an empty body', ''],
    ['text', 'hello'],
  ])('refuses %s', async (_what, body) => {
    await expect(send({ port: started.port, body })).resolves.toEqual({
      status: 400,
      headers: { 'content-type': 'application/json', connection: 'close' },
      body: { error: 'the body is not valid JSON' },
    });
    expect(bad).toEqual(['NotJson']);
    await expectAlive();
  });

  const wrongType = 'the content type has to be application/json';
  const compressed = 'a compressed body is not accepted';
  test.each([
    ['text', { 'content-type': 'text/plain' }, REVIEW, wrongType],
    ['a longer type', { 'content-type': 'application/json-patch+json' }, REVIEW, wrongType],
    ['no type', {}, REVIEW, wrongType],
    ['gzip', { ...JSON_HEADERS, 'content-encoding': 'gzip' }, gzipSync(REVIEW), compressed],
  ])('answers 415 to %s', async (_what, headers, body, error) => {
    await expect(send({ port: started.port, headers, body })).resolves.toEqual({
      status: 415,
      headers: { 'content-type': 'application/json', connection: 'close' },
      body: { error },
    });
    expect(bad).toEqual(['UnsupportedMediaType']);
    await expectAlive();
  });

  test.each([
    ['with Content-Length', Buffer.alloc(9 * MIB, 0x20)],
    ['in chunks', megabytes(9)],
  ])('answers 413 to 9 MiB %s', async (_what, body) => {
    await expect(send({ port: started.port, body })).resolves.toEqual({
      status: 413,
      headers: { 'content-type': 'application/json', connection: 'close' },
      body: { error: `the body is larger than ${8 * MIB} bytes` },
    });
    expect(bad).toEqual(['TooLarge']);
    await expectAlive();
  });

  test.each([
    ['brackets', '['.repeat(MIB)],
    ['keys', `{${Array.from({ length: 300_000 }, (_, index) => `"k${index}":1`).join(',')}}`],
  ])('answers 413 to %s that would exhaust memory', async (_what, body) => {
    await expect(send({ port: started.port, body })).resolves.toEqual({
      status: 413,
      headers: { 'content-type': 'application/json', connection: 'close' },
      body: { error: 'the body holds more than 500000 values' },
    });
    expect(bad).toEqual(['TooLarge']);
    await expectAlive();
  });

  test('does not count the content of a string as JSON values', async () => {
    const note = '\\",:[{'.repeat(MIB / 8);
    const body = REVIEW.replace('{', `{"note":${JSON.stringify(note)},`);
    const answer = await send({ port: started.port, body });
    expect(answer).toMatchObject({ status: 200, body: ALLOWED });
  });

  test('answers 413 as soon as a large body is announced, and closes the connection', async () => {
    const connection = await RawConnection.open(started.port);
    connection.socket.write(`${HEAD}Content-Length: ${9 * MIB}\r\n\r\n`);
    await expect.poll(() => connection.text).toContain('HTTP/1.1 413 ');
    await expect.poll(() => connection.closed).toBe(true);
  });

  test('accepts a body of exactly 8 MiB', async () => {
    const body = REVIEW.padEnd(8 * MIB, ' ');
    const answer = await send({ port: started.port, body });
    expect(answer).toMatchObject({ status: 200, body: ALLOWED });
  });

  test.each(['GET', 'PUT', 'DELETE', 'OPTIONS'])('answers 405 to %s', async (method) => {
    await expect(send({ port: started.port, method, headers: {} })).resolves.toEqual({
      status: 405,
      headers: { 'content-type': 'application/json', connection: 'close', allow: 'POST' },
      body: { error: 'only POST is allowed here' },
    });
    expect(bad).toEqual(['MethodNotAllowed']);
  });

  test.each(['/', '/validated', '/validate/x', '/validate//', '/%zz', '/metrics', 'https://[/x'])(
    'answers 404 to %s',
    async (path) => {
      await expect(send({ port: started.port, path, body: REVIEW })).resolves.toEqual({
        status: 404,
        headers: { 'content-type': 'application/json', connection: 'close' },
        body: { error: 'not found' },
      });
      expect(bad).toEqual(['NotFound']);
    },
  );

  test('answers a path that cannot be decoded without a stack trace', async () => {
    const answer = await send({ port: started.port, path: '/%', body: REVIEW });
    expect(JSON.stringify(answer)).not.toMatch(/ at |node_modules/);
    expect([400, 404]).toContain(answer.status);
  });

  test('survives a request that is cut off half way', async () => {
    const connection = await RawConnection.open(started.port);
    connection.socket.write(`${HEAD}Content-Length: 1000\r\n\r\n{"api`);
    connection.socket.destroy();
    await expectAlive();
    expect(bad).toEqual([]);
  });

  test.each([
    ['input that is not HTTP', 'hello\r\n\r\n', '400 Bad Request', 'the request is not valid HTTP'],
    [
      'oversized headers',
      `GET / HTTP/1.1\r\nX: ${'x'.repeat(64 * 1024)}`,
      '431 Request Header Fields Too Large',
      'the request headers are too large',
    ],
  ])('rejects %s', async (_what, text, status, error) => {
    const connection = await RawConnection.open(started.port);
    connection.socket.write(text);
    const body = JSON.stringify({ error });
    await expect
      .poll(() => connection.text)
      .toBe(
        `HTTP/1.1 ${status}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body}`,
      );
    await expect.poll(() => connection.closed).toBe(true);
    await expectAlive();
  });

  test('survives plain HTTP on the TLS port', async () => {
    const socket = connectTcp(started.port, '127.0.0.1');
    socket.on('error', () => undefined);
    socket.write('GET / HTTP/1.1\r\n\r\n');
    socket.resume();
    await expect.poll(() => socket.closed).toBe(true);
    await expectAlive();
  });

  test('keeps a connection alive for the next review, longer than an API server does', async () => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const first = await send({ port: started.port, body: REVIEW, agent });
    const second = await send({ port: started.port, body: 'no json', agent });
    const third = await send({ port: started.port, body: REVIEW, agent });
    expect([first.headers.connection, second.status, third.status]).toEqual(['keep-alive', 400, 200]);
    expect(Object.values(agent.freeSockets).flat()).toHaveLength(1);
    expect(started.webhook.server.keepAliveTimeout).toBeGreaterThan(90_000);
    agent.destroy();
  });
});

function answerTo(body: unknown): () => Promise<Reply> {
  return () => Promise.resolve({ status: 200, body });
}

describe('a handler other than /validate', () => {
  let started: Started;

  beforeAll(async () => {
    const handlers = new Map([
      ['/validate', answerTo('reviews')],
      ['/first', answerTo('first')],
      ['/second', answerTo('second')],
    ]);
    started = await startWebhook({ handlers });
  });
  afterAll(() => started.close());

  test.each([
    ['/validate?timeout=10s', 200, 'reviews'],
    ['/first', 200, 'first'],
    ['/first?timeout=10s', 200, 'first'],
    ['/second/', 200, 'second'],
    ['/firsts', 404, { error: 'not found' }],
    ['/first/x', 404, { error: 'not found' }],
    ['/__proto__', 404, { error: 'not found' }],
  ])('has its own path: %s', async (path, status, body) => {
    await expect(send({ port: started.port, path, body: '{}' })).resolves.toMatchObject({
      status,
      body,
    });
  });

  test('has the same checks of body, content type and method as /validate', async () => {
    const { port } = started;
    const path = '/first';
    await expect(send({ port, path, body: 'no json' })).resolves.toMatchObject({ status: 400 });
    await expect(send({ port, path, headers: {}, body: '{}' })).resolves.toMatchObject({
      status: 415,
    });
    await expect(send({ port, path, method: 'GET' })).resolves.toMatchObject({
      status: 405,
      headers: { allow: 'POST' },
    });
  });
});

const echoTimeout: ReviewHandler = (_review, { timeoutMs }) => Promise.resolve({ status: 200, body: timeoutMs });

describe('timeouts and handler failures', () => {
  test('timeouts are tracked for each path separately', async () => {
    const handlers = new Map([
      ['/validate', echoTimeout],
      ['/mutate', echoTimeout],
    ]);
    const { port, close } = await startWebhook({ handlers });
    const timeoutsMs: unknown[] = [];
    for (const path of ['/validate?timeout=10s', '/mutate?timeout=5s', '/Validate/?timeout=5s']) {
      timeoutsMs.push((await send({ port, path, body: '{}' })).body);
    }
    await close();
    expect(timeoutsMs).toEqual([10_000, 5_000, 4_000]);
  });

  test('the handler gets the timeout and the arrival time', async () => {
    const contexts: ReviewTiming[] = [];
    const handle = async (_review: unknown, context: ReviewTiming): Promise<Reply> => {
      contexts.push(context);
      return { status: 200, body: {} };
    };
    const { port, close } = await startWebhook({ handle });
    const before = performance.now();
    await send({ port, body: '{}', path: '/validate?timeout=5s' });
    await send({ port, body: '{}', path: '/validate?timeout=soon' });
    expect(contexts.map((context) => context.timeoutMs)).toEqual([5_000, 10_000]);
    for (const { arrivedAtMs } of contexts) {
      expect(arrivedAtMs).toBeGreaterThan(before);
      expect(arrivedAtMs).toBeLessThan(performance.now());
    }
    await close();
  });

  test.each<[string, ReviewHandler]>([
    ['rejects', () => Promise.reject(Object.assign(new Error('secret'), { status: 400 }))],
    ['resolves without a body', async () => ({ status: 200, body: undefined })],
    [
      'throws',
      () => {
        throw Object.assign(new Error('secret'), { status: 400 });
      },
    ],
    ['returns without a body', () => ({ status: 200, body: undefined })],
  ])('the caller gets HTTP 500 without details when the handler %s', async (_what, handle) => {
    const failures: unknown[] = [];
    const { port, close } = await startWebhook({
      handle,
      events: { onHandlerFailed: (error) => failures.push(error) },
    });
    await expect(send({ port, body: '{}' })).resolves.toEqual({
      status: 500,
      headers: { 'content-type': 'application/json', connection: 'close' },
      body: { error: 'internal error' },
    });
    expect(failures).toHaveLength(1);
    await close();
  });
});

describe('a slow sender', () => {
  const TIMED_OUT = 'HTTP/1.1 408 Request Timeout\r\n';
  /** Shorter than the server's default idle timeout, which would also close the connection. */
  const UNLESS_IT_HANGS = { timeout: 60_000 };
  const kinds: RejectionKind[] = [];
  let handled = 0;
  let started: Started;

  beforeAll(async () => {
    started = await startWebhook({
      handle: async () => {
        handled += 1;
        return { status: 200, body: {} };
      },
      limits: { requestTimeoutMs: 200 },
      events: { onBadRequest: (kind) => kinds.push(kind) },
    });
  });
  afterAll(() => started.close());

  test.each([
    ['in the headers', 'POST /val'],
    ['in the body', `${HEAD}Content-Length: 100\r\n\r\n{`],
    ['in the chunks', `${HEAD}Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n`],
    ['before the first line', '\r\n'],
  ])('gets 408 %s and is cut off', async (_where, text) => {
    const connection = await RawConnection.open(started.port);
    connection.socket.write(text);
    await expect.poll(() => connection.closed, UNLESS_IT_HANGS).toBe(true);
    expect(connection.text.startsWith(TIMED_OUT)).toBe(true);
    expect(connection.text.endsWith('{"error":"the request took too long to arrive"}')).toBe(true);
    expect(kinds.splice(0)).toEqual(['TooSlow']);
    expect(handled).toBe(0);
  });

  test('is not confused with a connection that was opened ahead of its use', async () => {
    let expired = 0;
    started.webhook.server.on('clientError', () => {
      expired += 1;
    });
    const connection = await RawConnection.open(started.port);
    await expect.poll(() => expired, UNLESS_IT_HANGS).toBe(1);
    expect([connection.text, connection.closed]).toEqual(['', false]);
    connection.socket.write(`${HEAD}Content-Length: 2\r\n\r\n{}`);
    await expect.poll(() => connection.text).toMatch(/^HTTP\/1\.1 200 OK\r\n/);
    connection.text = '';
    connection.socket.write('POST /validate HTTP/1.1\r\n');
    await expect.poll(() => connection.text, UNLESS_IT_HANGS).toContain(TIMED_OUT);
  });

  test('is not confused with a connection that is idle between two reviews', async () => {
    const connection = await RawConnection.open(started.port);
    connection.socket.write(`${HEAD}Content-Length: 2\r\n\r\n{}`);
    await expect.poll(() => connection.text).toMatch(/^HTTP\/1\.1 200 OK\r\n/);
    const other = await RawConnection.open(started.port);
    other.socket.write('POST');
    await expect.poll(() => other.text, UNLESS_IT_HANGS).toContain(TIMED_OUT);
    connection.text = '';
    connection.socket.write(`${HEAD}Content-Length: 2\r\n\r\n{}`);
    await expect.poll(() => connection.text).toMatch(/^HTTP\/1\.1 200 OK\r\n/);
    connection.socket.destroy();
  });

  test('with an unfinished handshake is closed before an established connection, whichever came first', async () => {
    const small = await startWebhook({ limits: { connections: 2 } });
    const { server } = small.webhook;
    async function open() {
      const accepted = once(server, 'connection');
      const socket = connectTcp(small.port, '127.0.0.1').on('error', () => undefined);
      const [serverSide]: readonly Socket[] = await accepted;
      return { socket, serverSide };
    }
    const early = await open();
    const silent = await open();
    const secured = once(server, 'secureConnection');
    const ready = connectTls({ socket: early.socket, rejectUnauthorized: false }).resume();
    await secured;
    const last = await open();
    // The server closes a connection as it accepts the next one, so there is nothing to wait for.
    expect([early, silent, last].map(({ serverSide }) => serverSide?.destroyed)).toEqual([false, true, false]);
    for (const socket of [ready, silent.socket, last.socket]) socket.destroy();
    await small.close();
  });

  test('is not confused with an unused connection, which the idle timeout closes', async () => {
    const impatient = await startWebhook({ limits: { requestTimeoutMs: 40, idleTimeoutMs: 100 } });
    const connection = await RawConnection.open(impatient.port);
    await expect.poll(() => connection.closed, UNLESS_IT_HANGS).toBe(true);
    expect(connection.text).toBe('');
    await impatient.close();
  });
});
