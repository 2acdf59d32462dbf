import { once } from 'node:events';
import { createServer } from 'node:http2';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parseMemberId } from '../../src/decision/member-id.ts';
import { connectEtcd } from '../../src/etcd/connect.ts';
import type { EtcdCluster, MemberEndpoint } from '../../src/etcd/types.ts';
import { useFakeTimersInTest } from '../concurrency/fake-timers.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { Observations } from './asking.ts';

const TIMEOUT_MS = 2_000;

// Silence is evidence, so a call that gave up early could cost a slow member its pod.
test.each<[string, (etcd: EtcdCluster, member: MemberEndpoint) => Promise<unknown>]>([
  ['ask', (etcd, member) => etcd.ask([member], TIMEOUT_MS)],
  ['prove', (etcd, member) => etcd.prove([member], TIMEOUT_MS)],
  ['moveLeader', (etcd, member) => etcd.moveLeader(member, parseMemberId('2'), TIMEOUT_MS)],
])('%s gives a member that does not answer its full time, and no more', async (_, call) => {
  const port = await findFreePort();
  const server = createServer().listen(port, '127.0.0.1');
  await once(server, 'listening');
  const clock = useFakeTimersInTest();
  const etcd = connectEtcd({ tls: null, auth: null }, new Observations());
  onTestFinished(() => {
    etcd.close();
    server.close();
  });

  const onEnd = vi.fn<() => void>();
  const ended = call(etcd, { pod: 'etcd-0', address: `127.0.0.1:${port}` }).then(onEnd, onEnd);
  await once(server, 'stream');
  await clock.advance(TIMEOUT_MS - 1);
  await nextTurn();
  expect(onEnd).not.toHaveBeenCalled();
  await clock.advance(1);
  await ended;
});
