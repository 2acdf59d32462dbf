import { createServer } from 'node:http';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import { connectEtcd } from '../../src/etcd/connect.ts';
import type { ConnectOptions } from '../../src/etcd/connect.ts';
import type { EtcdCluster as EtcdPort } from '../../src/etcd/types.ts';
import { listEndpoints, Forwarder, listKinds, Observations } from '../etcd/asking.ts';
import { startEtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import type { EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { startResettingListener, startSilentListener } from '../harness/network/loopback.ts';
import { until } from '../harness/processes/until.ts';
import { buildInForceCondition } from '../../src/status/in-force.ts';

const WITHIN_MS = 800;
const SILENT = `silent: no answer within 0.8 s`;

let cluster: EtcdCluster;

beforeAll(async () => {
  cluster = await startEtcdCluster();
});

afterAll(() => cluster.stop());

async function withConnection(work: (etcd: EtcdPort) => Promise<void>, options: ConnectOptions = {}): Promise<void> {
  const etcd = connectEtcd({ tls: null, auth: null }, new Observations(), options);
  try {
    await work(etcd);
  } finally {
    etcd.close();
  }
}

/** Two members that answer, and one that does whatever is at this address. */
function endpointsWith(address: string | null) {
  return [...listEndpoints(cluster.members.slice(0, 2)), { pod: 'odd', address }];
}

function expectedKinds(odd: unknown): Readonly<Record<string, unknown>> {
  return { 'etcd-0': 'status', 'etcd-1': 'status', odd };
}

async function ask(etcd: EtcdPort, address: string | null): Promise<Readonly<Record<string, string>>> {
  return listKinds(await etcd.ask(endpointsWith(address), WITHIN_MS));
}

/** What a few rounds over the same client bring. */
async function askRepeatedly(address: string | null, options: ConnectOptions = {}): Promise<readonly unknown[]> {
  const answers: unknown[] = [];
  await withConnection(async (etcd) => {
    for (let round = 0; round < 3; round += 1) answers.push(await ask(etcd, address));
  }, options);
  return answers;
}

function thrice(value: unknown): readonly unknown[] {
  return [value, value, value];
}

describe('one member', () => {
  test('that accepts but never answers is silent at the deadline, is retried each round, and leaks no connection', async () => {
    const listener = await startSilentListener();
    const forwarder = await Forwarder.to(listener.address);
    expect(await askRepeatedly(forwarder.address)).toEqual(thrice(expectedKinds(SILENT)));
    expect(forwarder.accepted).toBe(3);
    await until('all connections closed', () => forwarder.open === 0);
    await forwarder.close();
    await listener.close();
  });

  test('that resets connections is silent', async () => {
    const listener = await startResettingListener();
    const expected = thrice(expectedKinds('silent: connection reset'));
    expect(await askRepeatedly(listener.address)).toEqual(expected);
    await listener.close();
  });

  test('whose name does not resolve is silent', async () => {
    const silent = expect.stringMatching(/^silent: name does not resolve/);
    const answers = await askRepeatedly('no-such-member.invalid:2379');
    expect(answers).toEqual(thrice(expectedKinds(silent)));
  });

  test('whose DNS lookup hangs is silent at the deadline, and is looked up only once', async () => {
    let lookUps = 0;
    const lookup = (): Promise<never> => {
      lookUps += 1;
      return Promise.withResolvers<never>().promise;
    };
    const answers = await askRepeatedly('hangs.example:2379', { lookup });
    const silent = 'silent: name did not resolve: no answer within 0.8 s';
    expect(answers).toEqual(thrice(expectedKinds(silent)));
    expect(lookUps).toBe(1);
  });

  test('that is addressed by name answers', async () => {
    const { port } = cluster.member('etcd-2');
    expect(await askRepeatedly(`localhost:${port}`)).toEqual(thrice(expectedKinds('status')));
  });

  test('with a malformed address is an error, not silent', async () => {
    const expected = thrice(expectedKinds("error: 'etcd-2' is not host:port"));
    expect(await askRepeatedly('etcd-2')).toEqual(expected);
  });

  test('that is not etcd is an error, not silent', async () => {
    const server = createServer((_request, response) => response.end('hello'));
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    const port = address !== null && typeof address === 'object' ? address.port : 0;
    const expected = thrice(expectedKinds('error: it does not speak gRPC'));
    expect(await askRepeatedly(`127.0.0.1:${port}`)).toEqual(expected);
    server.closeAllConnections();
    server.close();
  });

  test("is queried directly, ignoring the environment's proxy", async () => {
    const listener = await startResettingListener();
    vi.stubEnv('http_proxy', `http://${listener.address}`);
    const answers = await askRepeatedly(cluster.member('etcd-2').address);
    vi.unstubAllEnvs();
    expect(answers).toEqual(thrice(expectedKinds('status')));
    expect(listener.connections()).toBe(0);
    await listener.close();
  });
});

test('a new EtcdGuard reports no answer if members reset connections, have no address or their lookup hangs', async () => {
  const listener = await startResettingListener();
  await withConnection(
    async (etcd) => {
      for (const address of [listener.address, null, 'hangs.example:2379']) {
        const answers = await etcd.ask([{ pod: 'etcd-0', address }], WITHIN_MS);
        expect(buildInForceCondition({ unknown: 'AllowUntilSeen' }, false, { answers })).toMatchObject({
          reason: 'NotInForceNoAnswer',
        });
      }
    },
    { lookup: () => Promise.withResolvers<never>().promise },
  );
  await listener.close();
});
