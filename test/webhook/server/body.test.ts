import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  createServer,
  request as httpRequest,
  type ClientRequest,
  IncomingMessage,
  type ServerResponse,
} from 'node:http';
import { Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ByteBudget, readBody, type Body } from '../../../src/webhook/server/body.ts';
import { listen } from './client.ts';

const KIB = 1024;
const ROOM = 64 * KIB;
const LIMIT = 48 * KIB;

function describeBody(body: Body): string {
  if (body === 'disconnected') return body;
  return Buffer.isBuffer(body) ? `complete ${body.length}` : body.kind;
}

describe('bodies that are received at the same time', () => {
  const room = new ByteBudget(ROOM);
  const outcomes = new Map<string, string>();
  const ends = new Map<string, number>();
  function take(request: IncomingMessage, response: ServerResponse): void {
    const { url = '' } = request;
    readBody(request, LIMIT, room, (body) => {
      outcomes.set(url, describeBody(body));
      ends.set(url, (ends.get(url) ?? 0) + 1);
      response.end();
    });
  }
  const server = createServer(take);
  let port = 0;

  beforeAll(async () => {
    port = await listen(server);
  });
  afterAll(() => {
    server.closeAllConnections();
    server.close();
  });

  async function begin(path: string, bytes: number): Promise<ClientRequest> {
    const sending = httpRequest({ port, host: '127.0.0.1', path, method: 'POST' });
    sending.on('error', () => undefined);
    await new Promise((resolve) => sending.write(Buffer.alloc(bytes, path), resolve));
    return sending;
  }

  test('lose only the largest when the memory budget is exhausted', async () => {
    const small = await begin('/small', 4 * KIB);
    const large = await begin('/large', 40 * KIB);
    const second = await begin('/second', 30 * KIB);
    await expect.poll(() => outcomes.get('/large')).toBe('TooBusy');
    small.end(Buffer.alloc(KIB));
    second.end();
    await expect.poll(() => outcomes.get('/small')).toBe(`complete ${5 * KIB}`);
    await expect.poll(() => outcomes.get('/second')).toBe(`complete ${30 * KIB}`);
    large.destroy();
  });

  test('release their memory budget, however they end', async () => {
    for (let nth = 0; nth < 20; nth += 1) {
      const cut = await begin(`/cut${nth}`, 30 * KIB);
      cut.destroy();
      await expect.poll(() => outcomes.get(`/cut${nth}`)).toMatch(/disconnected|complete|TooBusy/);
      const over = await begin(`/over${nth}`, LIMIT + 1);
      await expect.poll(() => outcomes.get(`/over${nth}`)).toBe('TooLarge');
      over.destroy();
    }
    const whole = await begin('/whole', 45 * KIB);
    whole.end();
    await expect.poll(() => outcomes.get('/whole')).toBe(`complete ${45 * KIB}`);
    expect([...ends.values()].every((times) => times === 1)).toBe(true);
  });

  test('are reassembled correctly, however small their chunks', async () => {
    const pieces = Array.from({ length: 3_000 }, (_, nth) => String.fromCharCode(97 + (nth % 26)));
    const received = createServer((request, response) => {
      readBody(request, LIMIT, room, (body) => {
        response.end(Buffer.isBuffer(body) ? body : describeBody(body));
      });
    });
    const at = await listen(received);
    const sending = httpRequest({ port: at, host: '127.0.0.1', method: 'POST' });
    for (const piece of pieces) sending.write(piece);
    sending.end();
    const [response] = await once(sending, 'response');
    let text = '';
    for await (const chunk of response) text += String(chunk);
    expect(text).toBe(pieces.join(''));
    received.close();
  });
});

describe('a large body', () => {
  const MIB = 1024 * KIB;

  test('stays intact while its buffer grows', () => {
    const chunks = Array.from({ length: 100 }, () => randomBytes(16 * KIB));
    const request = new IncomingMessage(new Socket());
    const bodies: Body[] = [];
    readBody(request, 8 * MIB, new ByteBudget(8 * MIB), (body) => bodies.push(body));
    for (const chunk of chunks) request.emit('data', chunk);
    request.emit('end');
    request.emit('close');
    const sent = Buffer.concat(chunks);
    expect(bodies.map((body) => Buffer.isBuffer(body) && body.equals(sent))).toEqual([true]);
  });

  test('leaves no memory to the garbage collector when it is aborted', () => {
    const chunk = Buffer.alloc(16 * KIB);
    const request = new IncomingMessage(new Socket());
    const bytesBefore = process.memoryUsage().arrayBuffers;
    readBody(request, 8 * MIB, new ByteBudget(8 * MIB), () => undefined);
    for (let bytes = 0; bytes < 6 * MIB; bytes += chunk.length) request.emit('data', chunk);
    request.emit('close');
    expect(process.memoryUsage().arrayBuffers - bytesBefore).toBeLessThan(MIB);
  });
});
