import { readFileSync } from 'node:fs';
import { connect as connectTcp, type Socket } from 'node:net';
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { afterAll, afterEach, beforeAll, describe, expect, inject, test } from 'vitest';
import { readContainerEnvironment } from '../harness/processes/container-environment.ts';
import { findImageNode } from '../harness/programs/image-node.ts';
import { deleteReview, guardFile, startGuard, type GuardProcess } from '../harness/guard/guard-process.ts';
import { until } from '../harness/processes/until.ts';

/** Two thirds of what the container may take (deploy/webhook/40-deployment.yaml). */
const MEMORY_LIMIT_KIB = 256 * 1024;
/**
 * Five sixths of it, from the large bodies on: they add about 80 MiB to what the connections before them
 * left behind. Without a budget, the bodies alone would take more than this.
 */
const MEMORY_LIMIT_WITH_BODIES_KIB = 320 * 1024;
const WAVES = 3;
const BODIES_PER_WAVE = 16;
const IDLE = 1_800;
/** src/webhook/server/webhook-server.ts */
const MOST_CONNECTIONS = 1_500;

const GUARDS = guardFile({
  apiVersion: 'etcd-guard.io/v1alpha1',
  kind: 'EtcdGuard',
  metadata: { name: 'etcd', namespace: 'default' },
  spec: { members: { addresses: { 'etcd-0': '127.0.0.1:1' } } },
});
const REVIEW = JSON.stringify(deleteReview('web-0'));
const HEAD = 'POST /validate HTTP/1.1\r\nHost: guard\r\nContent-Type: application/json\r\n';

let guard: GuardProcess;
const open = new Set<Socket>();

beforeAll(async () => {
  guard = await startGuard({
    program: inject('program'),
    guards: GUARDS,
    node: await findImageNode(),
    env: readContainerEnvironment(),
  });
});
afterEach(async () => {
  for (const socket of open) socket.destroy();
  open.clear();
  // Nothing that a test leaves behind may be the next one's.
  await sendValidReview();
});
afterAll(() => guard.stop());

function port(): number {
  return Number(guard.https.split(':')[1]);
}

function track<T extends Socket>(socket: T): T {
  open.add(socket);
  return socket.on('error', () => undefined).on('close', () => open.delete(socket));
}

function openTcp(): Socket {
  return track(connectTcp(port(), '127.0.0.1'));
}

function openTls(options: ConnectionOptions = {}): TLSSocket {
  return track(connectTls({ host: '127.0.0.1', port: port(), ca: guard.ca, ...options }));
}

function waitUntilEstablished(socket: TLSSocket): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    socket.once('secureConnect', () => resolve(socket)).once('close', () => reject(new Error('closed')));
  });
}

/** A review of an honest caller, on a connection of its own, while whatever else goes on. */
async function sendValidReview(): Promise<void> {
  const text = await sendRaw(`${HEAD}Connection: close\r\nContent-Length: ${REVIEW.length}\r\n\r\n${REVIEW}`);
  expect(text).toMatch(/^HTTP\/1\.1 200 OK\r\n[^]*"allowed":true/);
}

/** All that comes back for this, until the connection is closed or nothing more comes for a while. */
async function sendRaw(said: string | Buffer, quietMs = 700): Promise<string> {
  const socket = await waitUntilEstablished(openTls());
  let text = '';
  let heardMs = performance.now();
  socket.on('data', (chunk: Buffer) => {
    text += chunk.toString('latin1');
    heardMs = performance.now();
  });
  socket.write(said);
  await until(
    'an answer, and then silence',
    () => socket.closed || (text !== '' && performance.now() - heardMs > quietMs),
    { intervalMs: 20 },
  );
  socket.destroy();
  return text;
}

/** The status codes of all answers in it. */
function parseStatuses(text: string): readonly number[] {
  return [...text.matchAll(/HTTP\/1\.1 (\d{3}) /g)].map(([, code]) => Number(code));
}

function readMemoryKib(field: 'VmRSS' | 'VmHWM'): number {
  const status = readFileSync(`/proc/${guard.process.pid}/status`, 'utf8');
  return Number(new RegExp(String.raw`${field}:\s+(\d+) kB`).exec(status)?.[1]);
}

/** Runs an attack, logs its result and cost, and returns the peak memory in KiB. */
async function measurePeakAfter(
  what: string,
  attack: () => Promise<Readonly<Record<string, number>>>,
): Promise<number> {
  const before = readMemoryKib('VmRSS');
  const seen = await attack();
  const after = readMemoryKib('VmRSS');
  const peak = readMemoryKib('VmHWM');
  logFigures(what, { ...seen, 'KiB before': before, after, peak });
  return peak;
}

function logFigures(what: string, numbers: Readonly<Record<string, number>>): void {
  const listed = Object.entries(numbers).map(([name, value]) => `${name} ${Math.round(value)}`);
  process.stdout.write(`hostile: ${what}: ${listed.join(', ')}\n`);
}

const BODY = `Content-Length: ${REVIEW.length}\r\n\r\n${REVIEW}`;
const CHUNKED = `Transfer-Encoding: chunked\r\n\r\n${REVIEW.length.toString(16)}\r\n${REVIEW}\r\n0\r\n\r\n`;

test('ambiguous HTTP requests are parsed in one way only, or refused', async () => {
  const cases: readonly (readonly [what: string, said: string, codes: readonly number[]])[] = [
    ['both lengths', `${HEAD}Content-Length: 5\r\n${CHUNKED}`, [400]],
    ['both, the other way round', `${HEAD}Transfer-Encoding: chunked\r\n${BODY}`, [400]],
    ['two lengths', `${HEAD}Content-Length: 3\r\n${BODY}`, [400]],
    ['a length with a sign', `${HEAD}Content-Length: +5\r\n\r\n{}   `, [400]],
    ['a negative length', `${HEAD}Content-Length: -5\r\n\r\n{}   `, [400]],
    ['a hexadecimal length', `${HEAD}Content-Length: 0x5\r\n\r\n{}   `, [400]],
    ['an endless length', `${HEAD}Content-Length: ${'9'.repeat(30)}\r\n\r\n{}`, [400]],
    ['a length too long for us', `${HEAD}Content-Length: 999999999\r\n\r\n{}`, [413]],
    ['chunked, but not at last', `${HEAD}Transfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n`, [400]],
    ['almost chunked', `${HEAD}Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n`, [400]],
    ['chunked twice', `${HEAD}Transfer-Encoding: chunked\r\n${CHUNKED}`, [400]],
    ['a chunk that is longer', `${HEAD}Transfer-Encoding: chunked\r\n\r\n1\r\n${REVIEW}\r\n0\r\n\r\n`, [400]],
    ['an endless chunk', `${HEAD}Transfer-Encoding: chunked\r\n\r\n${'f'.repeat(20)}\r\n{}\r\n`, [400]],
    ['a chunk without size', `${HEAD}Transfer-Encoding: chunked\r\n\r\n\r\n{}\r\n0\r\n\r\n`, [400]],
    ['a blank before the colon', `${HEAD}Content-Length : 2\r\n\r\n{}`, [400]],
    ['a header without name', `${HEAD}: x\r\n\r\n`, [400]],
    ['a null in a header', `${HEAD}X: a\0b\r\n${BODY}`, [400]],
    ['a bare line feed between headers', `${HEAD}X: a\nY: b\r\n${BODY}`, [400]],
    ['a bare carriage return', `${HEAD}X: a\rY: b\r\n${BODY}`, [400]],
    ['no host', `POST /validate HTTP/1.1\r\nContent-Type: application/json\r\n${BODY}`, [400]],
    ['a longer body than said', `${HEAD}${BODY}GARBAGE\r\n\r\n`, [400]],
    ['another version', `${HEAD.replace('1.1', '9.9')}${BODY}`, [400]],
    ['a blank line more', `\r\n\r\n${HEAD}${BODY}`, [200]],
    ['an absolute URL', `${HEAD.replace('/validate', 'https://guard/validate')}${BODY}`, [200]],
    ['an asterisk', 'OPTIONS * HTTP/1.1\r\nHost: guard\r\n\r\n', [404]],
  ];
  // At once, since each that keeps its connection waits for silence.
  const answered = cases.map(async ([what, said]) => [what, parseStatuses(await sendRaw(said))]);
  expect(await Promise.all(answered)).toEqual(cases.map(([what, , codes]) => [what, codes]));
});

describe('protocols and their versions', () => {
  test('HTTP/1.0 is answered, and its connection closed', async () => {
    const text = await sendRaw(`${HEAD.replace('1.1', '1.0')}${BODY}`);
    expect(text).toMatch(/^HTTP\/1\.1 200 OK\r\n[^]*Connection: close\r\n[^]*"allowed":true/);
  });

  test('pipelined requests are answered in order', async () => {
    const wrong = `${HEAD}Content-Length: 4\r\n\r\n"no"`;
    const text = await sendRaw(`${HEAD}${BODY}${wrong}${HEAD}${CHUNKED}GET / HTTP/1.1\r\nHost: x\r\n\r\n`);
    expect(parseStatuses(text)).toEqual([200, 400, 200, 404]);
  });

  test('HTTP/2 is not available by ALPN, prior knowledge or upgrade', async () => {
    await expect(waitUntilEstablished(openTls({ ALPNProtocols: ['h2'] }))).rejects.toThrow('closed');
    const preface = await sendRaw('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0');
    expect(parseStatuses(preface)).toEqual([400]);
    const upgrade = `${HEAD}Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQCAAAAAAIAAAAA\r\n${BODY}`;
    expect(parseStatuses(await sendRaw(upgrade))).toEqual([200]);
  });

  test('CONNECT opens no tunnel, and only Expect: 100-continue is supported', async () => {
    expect(parseStatuses(await sendRaw('CONNECT etcd-0:2379 HTTP/1.1\r\nHost: x\r\n\r\n', 300))).toEqual([]);
    expect(parseStatuses(await sendRaw(`${HEAD}Expect: 100-continue\r\n${BODY}`))).toEqual([100, 200]);
    expect(parseStatuses(await sendRaw(`${HEAD}Expect: a-miracle\r\n${BODY}`))).toEqual([417]);
  });

  test.each(['TLSv1', 'TLSv1.1'] as const)('%s is refused', async (version) => {
    const old = {
      minVersion: version,
      maxVersion: version,
      ciphers: 'DEFAULT@SECLEVEL=0',
    } as const;
    await expect(waitUntilEstablished(openTls(old))).rejects.toThrow('closed');
  });

  test('TLS 1.2 is accepted, but weak ciphers and renegotiation are not', async () => {
    const twelve = { maxVersion: 'TLSv1.2' } as const;
    const socket = await waitUntilEstablished(openTls(twelve));
    expect(socket.getProtocol()).toBe('TLSv1.2');
    const again = new Promise((resolve) => {
      socket.once('close', () => resolve('closed'));
      socket.renegotiate({}, (error) => resolve(error === null ? 'done' : 'refused'));
    });
    expect(await again).not.toBe('done');
    for (const ciphers of ['NULL', 'ECDHE-ECDSA-NULL-SHA', 'AES128-SHA', 'DES-CBC3-SHA']) {
      const weak = { ...twelve, ciphers: `${ciphers}:@SECLEVEL=0` };
      const attempt = async (): Promise<TLSSocket> => waitUntilEstablished(openTls(weak));
      await expect(attempt()).rejects.toThrow(/closed|no cipher match/);
    }
  });

  test('oversized headers, too many headers and compressed bodies are refused', async () => {
    expect(parseStatuses(await sendRaw(`${HEAD}X: ${'x'.repeat(40_000)}\r\n${BODY}`))).toEqual([431]);
    const zipped = gzipSync(REVIEW);
    const head = `${HEAD}Content-Encoding: gzip\r\nContent-Length: ${zipped.length}\r\n\r\n`;
    expect(parseStatuses(await sendRaw(Buffer.concat([Buffer.from(head), zipped])))).toEqual([415]);
    const many = Array.from({ length: 5_000 }, (_, nth) => `x${nth}:1\r\n`).join('');
    expect(parseStatuses(await sendRaw(`${HEAD}${many}${BODY}`))).toEqual([431]);
  });
});

describe('under attack, other clients are served and memory stays bounded', () => {
  test(`with ${IDLE} idle connections, some of which never start a handshake`, async () => {
    const peak = await measurePeakAfter('idle connections', async () => {
      for (let nth = 0; nth < IDLE; nth += 100) {
        const sockets = Array.from({ length: 100 }, (_, one) => (one % 2 === 0 ? openTls() : openTcp()));
        await until('a hundred more connections', () => sockets.every((socket) => socket.closed || isSettled(socket)), {
          timeoutMs: 30_000,
          intervalMs: 20,
        });
      }
      await sendValidReview();
      // More than fit are let go, those that never asked anything first.
      await until('no more than fit', () => open.size <= MOST_CONNECTIONS, { timeoutMs: 30_000 });
      // Those that never begin a handshake go after 10 s.
      expect(open.size).toBeGreaterThan(IDLE / 2 - 1);
      return { open: open.size };
    });
    expect(peak).toBeLessThan(MEMORY_LIMIT_KIB);
  }, 180_000);

  test('with slow senders of headers and bodies, which get 408', async () => {
    const peak = await measurePeakAfter('slow senders', async () => {
      const answers: string[] = [];
      for (let nth = 0; nth < 200; nth += 1) {
        const socket = openTls();
        let text = '';
        socket.on('data', (chunk: Buffer) => (text += chunk.toString()));
        socket.on('close', () => answers.push(text.slice(0, 12)));
        socket.write(nth % 2 === 0 ? HEAD : `${HEAD}Content-Length: 1000\r\n\r\n{`);
        const drip = setInterval(() => socket.write(nth % 2 === 0 ? `X${performance.now()}: y\r\n` : ' '), 500);
        socket.on('close', () => clearInterval(drip));
      }
      await sendValidReview();
      await until('all have been answered', () => answers.length === 200, { timeoutMs: 60_000 });
      expect(new Set(answers)).toEqual(new Set(['HTTP/1.1 408']));
      return { answered: answers.length };
    });
    expect(peak).toBeLessThan(MEMORY_LIMIT_KIB);
  }, 180_000);

  test('with waves of large bodies that never end', async () => {
    const peak = await measurePeakAfter('large bodies', async () => {
      const part = Buffer.alloc(6 * 1024 * 1024, 0x20);
      const answers: string[] = [];
      for (let wave = 1; wave <= WAVES; wave += 1) {
        for (let nth = 0; nth < BODIES_PER_WAVE; nth += 1) {
          const socket = openTls();
          socket.once('data', (chunk: Buffer) => answers.push(chunk.toString().slice(0, 12)));
          socket.write(`${HEAD}Content-Length: ${8 * 1024 * 1024}\r\n\r\n`);
          socket.write(part);
        }
        await sendValidReview();
      }
      await until('most have been turned away', () => answers.length >= WAVES * BODIES_PER_WAVE - 6, {
        timeoutMs: 90_000,
      });
      await sendValidReview();
      expect(answers).toContain('HTTP/1.1 503');
      return { turnedAway: answers.length };
    });
    expect(peak).toBeLessThan(MEMORY_LIMIT_WITH_BODIES_KIB);
  }, 180_000);

  test('with bodies in chunks of one byte', async () => {
    const peak = await measurePeakAfter('tiny chunks', async () => {
      const bytes = '1\r\n \r\n'.repeat(200_000);
      const sockets = await Promise.all(Array.from({ length: 3 }, () => waitUntilEstablished(openTls())));
      const written = sockets.map(
        (socket) =>
          new Promise((resolve) => {
            socket.write(`${HEAD}Transfer-Encoding: chunked\r\n\r\n`);
            socket.write(bytes, resolve);
            socket.once('close', resolve);
          }),
      );
      await sendValidReview();
      await Promise.all(written);
      return {};
    });
    expect(peak).toBeLessThan(MEMORY_LIMIT_WITH_BODIES_KIB);
  }, 180_000);

  test('and the process is still healthy afterwards', async () => {
    expect(guard.process.output).not.toMatch(/uncaught|unhandled|heap out of memory/i);
    logFigures('in the end', { KiB: readMemoryKib('VmRSS'), peak: readMemoryKib('VmHWM') });
    expect(readMemoryKib('VmHWM')).toBeLessThan(MEMORY_LIMIT_WITH_BODIES_KIB);
    const response = await fetch(`${guard.url}/healthz`);
    expect(await response.text()).toBe('ok\n');
  });
});

function isSettled(socket: Socket): boolean {
  return 'getProtocol' in socket ? !socket.connecting && hasShaken(socket) : !socket.connecting;
}

function hasShaken(socket: Socket & { getProtocol?: unknown }): boolean {
  return typeof socket.getProtocol === 'function' && socket.getProtocol() !== null;
}
