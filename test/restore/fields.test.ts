import { expect, test } from 'vitest';
import { parseLoggedPeers, parseMemberList } from '../../src/restore/io/fields.ts';

const URLS = ['http://[fd00::1]:2380', 'https://kv-0:2380'];

test('a member list keeps IDs beyond 2^53, and IPv6 addresses', () => {
  const list = `[{"id":18446744073709551615,"peerURLs":${JSON.stringify(URLS)},"name":"kv-0"}]`;
  expect(parseMemberList(list)).toEqual([{ id: 'ffffffffffffffff', urls: URLS }]);
});

test("so do the peers in etcd's log", () => {
  const line = JSON.stringify({ msg: 'added remote peer', 'remote-peer-id': 'ff', 'remote-peer-urls': URLS });
  expect(parseLoggedPeers(line)).toEqual([{ id: 'ff', urls: URLS }]);
});
