import { once } from 'node:events';
import { createServer, type Http2Server } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { parseMemberId } from '../../src/decision/member-id.ts';
import { connectEtcd } from '../../src/etcd/connect.ts';
import { Observations } from './asking.ts';

let server: Http2Server;

afterEach(async () => {
  server.close();
  await once(server, 'close');
});

async function move(words: string): Promise<unknown> {
  server = createServer().on('stream', (stream) => {
    const failed = { 'grpc-status': '14', 'grpc-message': `etcdserver: ${words}` };
    stream.respond({ 'content-type': 'application/grpc', ...failed }, { endStream: true });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion
  const { port } = server.address() as AddressInfo;
  const etcd = connectEtcd({ tls: null, auth: null }, new Observations());
  try {
    const leader = { pod: 'etcd-0', address: `127.0.0.1:${port}` };
    return await etcd.moveLeader(leader, parseMemberId('2'), 60_000).catch((error: unknown) => error);
  } finally {
    etcd.close();
  }
}

test('reports a timeout when the leader says that the transfer took too long', async () => {
  const result = await move('request timed out, leader transfer took too long');
  expect(result).toMatchObject({
    code: 'timeout',
    message: 'MoveLeader at etcd-0: no answer within 60.0 s',
  });
});

test('passes on any other error of the leader', async () => {
  expect(await move('not leader')).toMatchObject({
    code: 'error',
    message: 'MoveLeader at etcd-0: not leader',
  });
});
