import { expect, test } from 'vitest';

import { buildClientOptions } from '../../src/etcd/session.ts';

test.each([
  ['10.0.0.1:2379', 'ipv4:10.0.0.1:2379'],
  ['[fd00::1]:2379', 'ipv6:[fd00::1]:2379'],
  ['etcd-0.etcd:2379', 'etcd-0.etcd:2379'],
])('uses the DNS resolver only for host names: %s', (address, hosts) => {
  expect(buildClientOptions({ address, serverName: null }, null).hosts).toBe(hosts);
});
