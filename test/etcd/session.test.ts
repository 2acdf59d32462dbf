import { connect, type Socket } from 'node:net';
import { describe, expect, test } from 'vitest';

import { Session } from '../../src/etcd/session.ts';
import { startSilentListener } from '../harness/network/loopback.ts';
import { until } from '../harness/processes/until.ts';
import { FakeClock } from '../concurrency/fake-clock.ts';

/** A session whose client connects when it is told to, however late. */
async function createManualConnector() {
  const listener = await startSilentListener();
  const clock = new FakeClock();
  const session = new Session({ hosts: listener.address }, clock);
  const released = Promise.withResolvers<void>();
  const socket = Promise.withResolvers<Socket>();
  await session.run(async () => {
    void released.promise.then(() => socket.resolve(connect(listener.port, listener.host)));
  });
  const waitForConnection = async (): Promise<Socket> => {
    released.resolve();
    return socket.promise;
  };
  return { listener, clock, session, waitForConnection };
}

describe('a session that is closed', () => {
  test('gives a connection one second to close by itself', async () => {
    const { listener, clock, session, waitForConnection } = await createManualConnector();
    const socket = await waitForConnection();
    await until('connected', () => listener.connections() === 1);
    session.retire();
    await clock.advance(999);
    expect(socket.destroyed).toBe(false);
    await clock.advance(1);
    expect(socket.destroyed).toBe(true);
    await listener.close();
  });

  test.each([
    { when: 'within that second', ms: 500 },
    { when: 'afterwards', ms: 1_500 },
  ])('destroys a connection that is opened $when', async ({ ms }) => {
    const { listener, clock, session, waitForConnection } = await createManualConnector();
    session.retire();
    await clock.advance(ms);
    const socket = await waitForConnection();
    await clock.advance(1_000);
    await until('destroyed', () => socket.destroyed);
    await until('closed', () => socket.closed);
    expect(clock.timers).toBe(0);
    await listener.close();
  });
});
