// A member with several listeners is asked at the one that answers.
import type { RequestListener } from 'node:http';
import { describe, expect, test } from 'vitest';
import { answer, createClient, serveEtcd, startMember, summarize, TIMEOUT_MS } from './member-server.ts';

const hang = () => undefined;
/** A proxy's answer counts like a refused connection. */
const REFUSED = answer(503, '');
const MISDIRECTED = answer(421, 'not on the whitelist');

async function setUp(...listeners: readonly RequestListener[]) {
  const servers = await Promise.all(listeners.map((listener) => startMember('etcd-0', listener)));
  const [address = null, ...otherAddresses] = servers.map((server) => server.address);
  const client = createClient();
  const endpoints = [{ pod: 'etcd-0', address, otherAddresses }];
  return {
    clock: client.clock,
    observations: client.observations,
    // The connections are closed after each round, as after a periodic check.
    read: () => summarize(client.read(endpoints, TIMEOUT_MS, { keepOpenMs: 0 })),
    readIfHealthy: () => summarize(client.readIfHealthy(endpoints, TIMEOUT_MS)),
    countRequests: () => servers.map(({ requests }) => requests.length),
  };
}

test('the other listeners are not asked while the first answers', async () => {
  const { read, countRequests } = await setUp(serveEtcd, serveEtcd);
  expect([await read(), await read(), countRequests()]).toEqual([['ok'], ['ok'], [2, 0]]);
});

test('after the first listener has rejected a request, only the one that has answered is asked', async () => {
  const { read, readIfHealthy, countRequests } = await setUp(MISDIRECTED, serveEtcd);
  expect([await read(), await read(), await readIfHealthy()]).toEqual([['ok'], ['ok'], ['ok']]);
  expect(countRequests()).toEqual([1, 4]);
});

test('a port that drops requests delays the first round by less than its timeout, and no later round', async () => {
  const { read, clock, countRequests } = await setUp(hang, serveEtcd);
  const first = read();
  await expect.poll(countRequests).toEqual([1, 0]);
  await clock.advance(TIMEOUT_MS / 4);
  expect([await first, await read(), countRequests()]).toEqual([['ok'], ['ok'], [1, 2]]);
  expect(clock.timers).toBe(0);
});

test('if the listener that has answered is closed later, another takes over within the round', async () => {
  let isOpen = true;
  const { read, clock, countRequests } = await setUp((...args) => isOpen && serveEtcd(...args), serveEtcd);
  await read();
  isOpen = false;
  const pending = read();
  await expect.poll(countRequests).toEqual([2, 0]);
  await clock.advance(TIMEOUT_MS / 2);
  expect([await pending, await read(), countRequests()]).toEqual([['ok'], ['ok'], [2, 2]]);
});

test('a refusal does not hide that another listener times out, because its member may still run', async () => {
  const { read, clock, countRequests } = await setUp(REFUSED, hang);
  const pending = read();
  await expect.poll(countRequests).toEqual([1, 1]);
  await clock.advance(TIMEOUT_MS);
  expect(await pending).toEqual(['timeout NoAnswer']);
});

test('once the listener that has answered refuses, a port that drops requests is not awaited for long', async () => {
  let isRunning = true;
  const { read, clock, countRequests } = await setUp((...args) => (isRunning ? serveEtcd : REFUSED)(...args), hang);
  await read();
  isRunning = false;
  const pending = read();
  await expect.poll(countRequests).toEqual([2, 1]);
  await clock.advance(TIMEOUT_MS / 4);
  expect(await pending).toEqual(['unreachable NothingBehindProxy']);
});

describe('if no listener serves the page, the member', () => {
  test.each([
    ['is unreachable if nothing has come from it', [hang, hang], 'timeout NoAnswer'],
    ['is not unreachable if anything has', [hang, MISDIRECTED], 'error NotEtcdMetrics'],
  ])('%s', async (_, listeners, outcome) => {
    const { read, clock, countRequests, observations } = await setUp(...listeners);
    const pending = read();
    await expect.poll(countRequests).toEqual([1, 0]);
    await clock.advance(TIMEOUT_MS / 4);
    await expect.poll(countRequests).toEqual([1, 1]);
    await expect.poll(() => observations.requests.length).toBe(listeners.filter((one) => one !== hang).length);
    await clock.advance(TIMEOUT_MS);
    expect(await pending).toEqual([outcome]);
  });
});
