import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { toRecord } from '../../../src/text/json.ts';
import { ListenQueue } from '../../../src/webhook/server/listen-queue.ts';

test('connections that arrive together form a backlog, in which each waits for those before it', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const queue = new ListenQueue();
  const seen: (readonly [boolean, number])[] = [];
  const server = createServer((socket) => {
    queue.onAccepted();
    seen.push([queue.hasBacklog, queue.waitMs]);
    vi.advanceTimersByTime(100);
    socket.end();
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const visit = () => once(connect(Number(toRecord(server.address())['port']), '127.0.0.1').resume(), 'close');

  await Promise.all([visit(), visit(), visit()]);
  expect(seen).toEqual([0, 100, 200].map((waitMs) => [true, waitMs]));
  while (queue.hasBacklog) await new Promise(setImmediate);

  vi.advanceTimersByTime(5_000);
  await visit();
  expect(queue.waitMs).toBe(0);
});
