import { connectivityState, credentials } from '@grpc/grpc-js';
import { expect, test } from 'vitest';

import { createSharedChannelFactory } from '../../src/etcd/session.ts';

test('shares one channel among a client’s services, lets each close it, and then makes a new one', () => {
  const factory = createSharedChannelFactory(null);
  const make = () => factory('ipv4:127.0.0.1:1', credentials.createInsecure(), {});
  const first = make();
  expect(make()).toBe(first);
  // What etcd3 does for each of its services.
  for (const channel of [first, first]) {
    channel.getConnectivityState(false);
    channel.close();
  }
  expect(first.getConnectivityState(false)).toBe(connectivityState.SHUTDOWN);
  const second = make();
  expect(second).not.toBe(first);
  second.close();
});
