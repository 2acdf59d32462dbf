import type { RequestListener, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { inspect } from 'node:util';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { flushPromises } from '../../concurrency/fake-clock.ts';
import { findFreePort } from '../../harness/network/loopback.ts';
import { answer, createClient, serveEtcd, startMember, summarize, TIMEOUT_MS } from './member-server.ts';
import { PAGE_OF_3_5, PAGE_OF_3_6, parsePage } from './pages.ts';

const HEALTH = '/health?exclude=NOSPACE';

function answerRaw(text: string): RequestListener {
  return ({ socket }) => socket.end(text);
}

/** Writes the text again and again, for as long as the client reads. */
function flood(output: ServerResponse | Socket, text: string): void {
  const fill = () => {
    while (!output.destroyed && output.write(text));
  };
  output.on('drain', fill);
  fill();
}

/** Sends `start`, and then `text` without an end. */
function floodRaw(start: string, text: string): RequestListener {
  return ({ socket }) => {
    socket.write(start);
    flood(socket, text.repeat(10_000));
  };
}

describe('a round', () => {
  test('reads /metrics of each member', async () => {
    const members = [await startMember('old', answer(200, PAGE_OF_3_5)), await startMember('new')];
    expect(Object.fromEntries(await createClient().read(members, TIMEOUT_MS))).toEqual({
      old: { ok: true, value: parsePage(PAGE_OF_3_5) },
      new: { ok: true, value: parsePage(PAGE_OF_3_6) },
    });
    expect(members.map((member) => member.listPaths())).toEqual([['/metrics'], ['/metrics']]);
  });

  test('of a proof reads /health without the NOSPACE alarm, and only then /metrics', async () => {
    const members = [await startMember('healthy'), await startMember('sick', answer(503, '{"health":"false"}'))];
    const round = createClient().readIfHealthy(members, TIMEOUT_MS);
    expect(await summarize(round)).toEqual(['ok', 'error HealthCheckFailed']);
    expect(members.map((member) => member.listPaths())).toEqual([[HEALTH, '/metrics'], [HEALTH]]);
  });

  test.each(['read', 'readIfHealthy'] as const)('of %s reports a member that is out of reach', async (method) => {
    const members = [
      { pod: 'pending', address: null },
      { pod: 'down', address: `127.0.0.1:${await findFreePort()}` },
    ];
    expect(await summarize(createClient()[method](members, TIMEOUT_MS))).toEqual([
      'unreachable NoAddress',
      'unreachable ConnectionRefused',
    ]);
  });

  // The mapped address takes the path of any IPv6 address, but needs no ::1.
  test('takes an IPv6 address in brackets', async () => {
    const { pod, address } = await startMember('etcd-0');
    const endpoint = { pod, address: address.replace('127.0.0.1', '[::ffff:127.0.0.1]') };
    expect(await summarize(createClient().read([endpoint], TIMEOUT_MS))).toEqual(['ok']);
  });

  test('is shared by the reviews that arrive together', async () => {
    const member = await startMember('etcd-0');
    const { read } = createClient();
    const results = await Promise.all(Array.from({ length: 50 }, () => summarize(read([member], TIMEOUT_MS))));
    expect([new Set(results.flat()), member.listPaths()]).toEqual([new Set(['ok']), ['/metrics']]);
  });

  test('is not shared with a review that arrives after it has begun', async () => {
    const held: ServerResponse[] = [];
    const member = await startMember('etcd-0', (_, response) =>
      held.push(response) === 1 ? undefined : response.end(PAGE_OF_3_6),
    );
    const { read } = createClient();
    const first = read([member], TIMEOUT_MS);
    await expect.poll(() => held).toHaveLength(1);
    const second = read([member], TIMEOUT_MS);
    held[0]?.end(PAGE_OF_3_5);
    expect([(await first).get('etcd-0'), (await second).get('etcd-0')]).toMatchObject([
      { value: { isLeader: true } },
      { value: { isLeader: false } },
    ]);
  });

  test('has each request observed, with its outcome and its duration', async () => {
    const hung = await startMember('hung', () => undefined);
    const members = [await startMember('healthy'), await startMember('sick', answer(503, '')), hung];
    const { readIfHealthy, observations, clock } = createClient();
    const round = readIfHealthy(members, TIMEOUT_MS);
    await expect.poll(() => observations.summary).toEqual(['Health error', 'Health ok', 'Metrics ok']);
    await clock.advance(TIMEOUT_MS);
    await round;
    expect(observations.requests.slice(3)).toEqual([{ method: 'Health', outcome: 'timeout', seconds: 2 }]);
  });
});

describe("an answer that is not etcd's metrics", () => {
  test.each([502, 503, 504])("is no answer if it is a proxy's %i, whatever its body", async (status) => {
    const member = await startMember('etcd-0', answer(status, PAGE_OF_3_6));
    expect(await summarize(createClient().read([member], TIMEOUT_MS))).toEqual(['unreachable NothingBehindProxy']);
  });

  const TEXT = 'kubectl-delete-everything';
  test.each([
    ['another page', answer(200, `${TEXT} 1\n`), 'error NotEtcdMetrics'],
    ['an error with metrics in it', answer(500, `# ${TEXT}\n${PAGE_OF_3_6}`), 'error NotEtcdMetrics'],
    ['a request to log in', answer(401, TEXT, { 'www-authenticate': `Basic realm=${TEXT}` }), 'error NotEtcdMetrics'],
    ['no HTTP', answerRaw(`${TEXT}\r\n\r\n`), 'error NotEtcdMetrics'],
    ['a huge header', answerRaw(`HTTP/1.1 200 OK\r\nx: ${TEXT.repeat(2_000)}\r\n\r\n`), 'error NotEtcdMetrics'],
    [
      'a malformed chunk',
      answerRaw(`HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n${TEXT}\r\n`),
      'unreachable ConnectionReset',
    ],
    [
      'a page that is cut off',
      answerRaw(`HTTP/1.1 200 ${TEXT}\r\ncontent-length: 99999\r\n\r\n${PAGE_OF_3_6}`),
      'unreachable ConnectionReset',
    ],
    ['a closed connection', answerRaw(''), 'unreachable ConnectionReset'],
  ])('fails only its member, and none of its text is repeated: %s', async (_, listener, failure) => {
    const member = await startMember('odd', listener);
    const round = createClient().read([member, await startMember('etcd-1')], TIMEOUT_MS);
    expect(await summarize(round)).toEqual([failure, 'ok']);
    expect(inspect(await round, { depth: null })).not.toContain(TEXT);
    expect(member.requests).toHaveLength(1);
  });

  test.each(['read', 'readIfHealthy'] as const)('is not followed by %s if it is a redirect', async (method) => {
    const target = await startMember('target');
    const member = await startMember('etcd-0', answer(307, '', { location: `http://${target.address}/metrics` }));
    expect(await summarize(createClient()[method]([member], TIMEOUT_MS))).toEqual([expect.stringMatching(/^error/)]);
    expect(target.sockets).toEqual([]);
  });
});

describe('a page harms no other review', () => {
  const CHUNKED = 'HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n';

  test.each<[string, RequestListener]>([
    ['has no end', (_, response) => flood(response, PAGE_OF_3_6.repeat(10))],
    ['is one line without an end', (_, response) => flood(response, 'x'.repeat(10_000))],
    [
      'is of the usual size, but has a chunk for each byte',
      answerRaw(`${CHUNKED}${'1\r\n\n\r\n'.repeat(170_000)}0\r\n\r\n`),
    ],
    [
      'hides its size in chunk extensions',
      answerRaw(`${CHUNKED}${`1;${'x'.repeat(10_000)}\r\n\n\r\n`.repeat(500)}0\r\n\r\n`),
    ],
    ['is blank lines without an end, before any header', floodRaw('', '\r\n')],
    ['has a chunk size with endless zeros', floodRaw(CHUNKED, '0')],
    ['has such a size after its first chunk', floodRaw(`${CHUNKED}1\r\n\n\r\n`, '0')],
  ])('if it %s: the client hangs up before the timeout', async (_, listener) => {
    const member = await startMember('huge', listener);
    const round = createClient().read([member, await startMember('etcd-1')], TIMEOUT_MS);
    expect(await summarize(round)).toEqual(['error PageTooLarge', 'ok']);
    await expect.poll(() => member.sockets.map(({ destroyed }) => destroyed)).toEqual([true]);
  });

  test('if it is too large on a reused connection: it is not requested again', async () => {
    const member = await startMember('huge', (request, response) =>
      (member.requests.length === 1 ? serveEtcd : floodRaw('', '\r\n'))(request, response),
    );
    const { read } = createClient();
    await read([member], TIMEOUT_MS);
    expect(await summarize(read([member], TIMEOUT_MS))).toEqual(['error PageTooLarge']);
    expect([member.requests.length, member.sockets.length]).toEqual([2, 1]);
  });

  test('if endless blank lines follow it: the client hangs up', async () => {
    const page = `HTTP/1.1 200 OK\r\ncontent-length: ${PAGE_OF_3_6.length}\r\n\r\n${PAGE_OF_3_6}`;
    const member = await startMember('huge', floodRaw(page, '\r\n'));
    expect(await summarize(createClient().read([member], TIMEOUT_MS))).toEqual(['ok']);
    await expect.poll(() => member.sockets.map(({ destroyed }) => destroyed)).toEqual([true]);
  });

  test('if it is announced again and again by interim responses', async () => {
    const interim = 'HTTP/1.1 102 Processing\r\n\r\n'.repeat(10_000);
    const final = `HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n${PAGE_OF_3_6}`;
    const member = await startMember('odd', answerRaw(interim + final));
    expect(await summarize(createClient().read([member], TIMEOUT_MS))).toEqual(['unreachable ConnectionReset']);
  });

  test.each<[string, RequestListener]>([
    ['never begins', () => undefined],
    ['never ends', (_, response) => response.write(PAGE_OF_3_6)],
  ])('if it %s: only its member times out, and the connection is closed', async (_, listener) => {
    const [slow, peer, other] = [await startMember('slow', listener), await startMember('b'), await startMember('c')];
    const { read, clock, observations } = createClient();
    const round = read([slow, peer], TIMEOUT_MS);
    expect(await summarize(read([other], TIMEOUT_MS))).toEqual(['ok']);
    await expect.poll(() => [slow.requests.length, observations.requests.length]).toEqual([1, 2]);
    await clock.advance(TIMEOUT_MS);
    expect(await summarize(round)).toEqual([expect.stringMatching(/^timeout/), 'ok']);
    await expect.poll(() => slow.sockets.map(({ destroyed }) => destroyed)).toEqual([true]);
  });

  test('if it is slow for more clusters than can be asked at once', async () => {
    const [slow, other] = [await startMember('slow', () => undefined), await startMember('other')];
    const { read, clock } = createClient();
    const rounds = Array.from({ length: 40 }, (_, at) => read([{ ...slow, pod: `slow-${at}` }], TIMEOUT_MS));
    const round = read([other], TIMEOUT_MS);
    await clock.advance(TIMEOUT_MS / 4);
    expect(await summarize(round)).toEqual(['ok']);
    await clock.advance(2 * TIMEOUT_MS);
    await Promise.all(rounds);
  });

  test('if it trickles in: it is read like any other', async () => {
    const member = await startMember('etcd-0', (_, response) => void trickle(response, PAGE_OF_3_6));
    const answers = await createClient().read([member], TIMEOUT_MS);
    expect(answers.get('etcd-0')).toEqual({ ok: true, value: parsePage(PAGE_OF_3_6) });
  });
});

async function trickle(response: ServerResponse, page: string): Promise<void> {
  for (let at = 0; at < page.length; at += 7) {
    response.write(page.slice(at, at + 7));
    await flushPromises();
  }
  response.end();
}

describe('a connection', () => {
  test('carries no credentials, returns no cookie, and goes through no proxy', async () => {
    const proxy = await startMember('proxy');
    for (const name of ['HTTP_PROXY', 'http_proxy']) vi.stubEnv(name, `http://user:secret@${proxy.address}`);
    for (const name of ['NO_PROXY', 'no_proxy']) vi.stubEnv(name, '');
    onTestFinished(() => void vi.unstubAllEnvs());
    const member = await startMember('etcd-0', answer(200, PAGE_OF_3_6, { 'set-cookie': 'session=1' }));
    await createClient().readIfHealthy([member], TIMEOUT_MS);
    const plain = { method: 'GET', headers: { host: member.address, connection: 'keep-alive' } };
    expect(member.requests.map(({ method, headers }) => ({ method, headers }))).toEqual([plain, plain]);
    expect(proxy.sockets).toEqual([]);
  });

  test('is reused by later rounds, and closed once it has been idle', async () => {
    const member = await startMember('etcd-0');
    const { read, readIfHealthy, clock } = createClient();
    for (const run of [read, readIfHealthy, read]) await run([member], TIMEOUT_MS, { keepOpenMs: 3_000 });
    expect([member.requests.length, member.sockets.length]).toEqual([4, 1]);
    await clock.advance(3_000);
    await expect.poll(() => member.sockets[0]?.destroyed).toBe(true);
  });

  test('carries any number of pages, because the limit is for each', async () => {
    const member = await startMember('etcd-0', answer(200, `${'#'.repeat(1_500_000)}\n${PAGE_OF_3_6}`));
    const { read } = createClient();
    for (let round = 0; round < 3; round += 1) expect(await summarize(read([member], TIMEOUT_MS))).toEqual(['ok']);
    expect(member.sockets).toHaveLength(1);
  });

  test('that has gone stale is replaced within the same round', async () => {
    const member = await startMember('etcd-0', (request, response) =>
      member.requests.length === 2 ? request.socket.resetAndDestroy() : response.end(PAGE_OF_3_6),
    );
    const { read, observations } = createClient();
    await read([member], TIMEOUT_MS);
    expect(await summarize(read([member], TIMEOUT_MS))).toEqual(['ok']);
    expect([member.sockets.length, observations.summary]).toEqual([2, ['Metrics ok', 'Metrics ok']]);
  });
});
