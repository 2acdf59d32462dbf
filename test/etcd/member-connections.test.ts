import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, expect, test } from 'vitest';

import { createGrpcConnector, createRequestWindow, type MemberRequest } from '../../src/etcd/member-connection.ts';
import { MemberConnections, type IdlePool } from '../../src/etcd/member-connections.ts';
import { startSilentListener } from '../harness/network/loopback.ts';
import { FakeClock } from '../concurrency/fake-clock.ts';
import { Observations } from './asking.ts';

const ENDPOINT = { pod: 'etcd-0', address: '127.0.0.1:2379' };

const lookup = () => Promise.resolve();
const createPool = (most: number): IdlePool => ({ idle: new Set(), maxIdle: most });

function cluster(pool = createPool(10), serverName: string | null = null) {
  const clock = new FakeClock();
  const tls = { ca: null, cert: null, key: null, serverName };
  const connector = createGrpcConnector({ tls, clock, observer: new Observations(), lookup });
  const connections = new MemberConnections(clock, pool, connector);
  const use = (keepOpenMs: number, endpoint = ENDPOINT) =>
    connections.use(endpoint, keepOpenMs, async (connection) => connection);
  return { clock, connections, use };
}

describe('a connection to a member', () => {
  test('is kept for the longest time that any use asked for', async () => {
    const { clock, use } = cluster();
    const first = await use(1000);
    await clock.advance(600);
    await use(1000);
    await clock.advance(999);
    expect(await use(0)).toBe(first);
    await clock.advance(1);
    expect(await use(0)).not.toBe(first);
    expect(clock.timers).toBe(0);
  });

  test('is not shared by pods whose certificates have different names', async () => {
    const twin = { ...ENDPOINT, pod: 'etcd-1' };
    const named = cluster(createPool(10), '{pod}.etcd.default.svc');
    expect(await named.use(1)).not.toBe(await named.use(1, twin));
    const { use } = cluster();
    expect(await use(1)).toBe(await use(1, twin));
  });

  test('is closed to make room for other clusters when it is the least recently used', async () => {
    const pool = createPool(2);
    const [one, two, three] = [cluster(pool), cluster(pool), cluster(pool)];
    const [recent, old] = [await one.use(1000), await two.use(1000)];
    await one.use(1000);
    await three.use(1000);
    expect(await one.use(0)).toBe(recent);
    expect(await two.use(0)).not.toBe(old);
    for (const { connections } of [one, two, three]) connections.close();
    expect(pool.idle.size).toBe(0);
  });

  test('stays open while in use, even when it has expired or the pool is full', async () => {
    const pool = createPool(1);
    const { clock, connections, use } = cluster(pool);
    await use(10);
    await connections.use(ENDPOINT, 0, async (connection) => {
      await cluster(pool).use(1000);
      await clock.advance(1000);
      expect(await use(0)).toBe(connection);
    });
  });

  test('leaves no socket open for a request that comes after it was closed', async () => {
    const listener = await startSilentListener();
    const { clock, use } = cluster();
    const sockets: Socket[] = [];
    const request: MemberRequest<void> = {
      method: null,
      send: async () => {
        const socket = connect(listener.port, listener.host);
        sockets.push(socket);
        await once(socket, 'connect');
      },
    };
    const closed = await use(0);
    await closed.request(request, createRequestWindow(clock, clock.now() + 1000), null);
    await clock.advance(1000);
    expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true]);
    await listener.close();
  });
});
