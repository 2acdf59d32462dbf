import { lookup } from 'node:dns/promises';
import { afterAll, assert, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { Authentication } from '../../src/etcd/authentication.ts';
import { systemClock } from '../../src/concurrency/clock.ts';
import { connectEtcd } from '../../src/etcd/connect.ts';
import type { Outcome } from '../../src/etcd/failure.ts';
import { createGrpcConnector, createRequestWindow } from '../../src/etcd/member-connection.ts';
import { MemberConnections } from '../../src/etcd/member-connections.ts';
import type { ConnectionSettings } from '../../src/etcd/types.ts';
import { LINEARIZABLE_READ } from '../../src/etcd/queries.ts';
import { listEndpoints, listKinds, Observations, describeOutcome } from '../etcd/asking.ts';
import { startEtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import type { EtcdCluster, EtcdMember } from '../harness/etcd/etcd-cluster.ts';
import { askGateway } from '../harness/etcd/etcd-gateway.ts';
import { findRejectedSetting } from '../../src/decision/cause.ts';

const ROOT = { username: 'root', password: 'root-secret' };
const NOBODY = { username: 'nobody', password: 'nobody-secret' };
const WRONG = { username: 'root', password: 'wrong' };

let cluster: EtcdCluster;

beforeAll(async () => {
  cluster = await startEtcdCluster({ auth: ROOT });
  await cluster.addUser(NOBODY);
});

afterAll(() => cluster.stop());

/**
 * A read that wants a user in every version, sent as newer ones want Status to be sent: 3.4.23,
 * which these tests may run on, tells its status to anybody.
 */
function createReader(auth: ConnectionSettings['auth']) {
  const authentication = new Authentication(auth, systemClock);
  const context = { tls: null, clock: systemClock, observer: new Observations(), lookup };
  const connections = new MemberConnections(
    systemClock,
    { idle: new Set(), maxIdle: 10 },
    createGrpcConnector(context),
  );
  return {
    async read(name: string): Promise<Outcome<unknown>> {
      const endpoint = { pod: name, address: cluster.member(name).address };
      const window = createRequestWindow(systemClock, systemClock.now() + 5000);
      return connections.use(endpoint, 60_000, (connection) =>
        authentication.request(connection, LINEARIZABLE_READ, window, () => undefined),
      );
    },
    close: () => connections.close(),
  };
}

async function checkPassword(auth: ConnectionSettings['auth'], { name, address }: EtcdMember, timeoutMs = 5000) {
  const etcd = connectEtcd({ tls: null, auth }, new Observations());
  const result = await etcd.checkPassword?.({ pod: name, address }, timeoutMs);
  etcd.close();
  return result;
}

describe('authentication', () => {
  test.each([
    [WRONG, "authentication as 'root' failed: authentication failed, invalid user ID or password"],
    [null, 'this etcd wants a user for Range, and none is configured (user name is empty)'],
    [NOBODY, "user 'nobody' lacks the root role, which this etcd wants for Range (permission denied)"],
  ])('as %j fails with a clear message', async (auth, message) => {
    const client = createReader(auth);
    const outcome = await client.read('etcd-0');
    expect(describeOutcome(outcome)).toBe(`error: ${message}`);
    expect(outcome.ok || findRejectedSetting(outcome.failure.cause)).toBe('login');
    client.close();
  });
});

describe('a cluster with authentication', () => {
  test('gives a proof without a user, and answers Status if this etcd version allows that', async () => {
    const isOpen = (await askGateway(cluster.endpoints, 'maintenance/status', {})).length > 0;
    const kind = isOpen
      ? 'status'
      : 'error: this etcd wants a user for Status, and none is configured (user name is empty)';
    const etcd = connectEtcd({ tls: null, auth: null }, new Observations());
    const endpoints = listEndpoints(cluster.members);
    expect(Object.values(listKinds(await etcd.ask(endpoints, 5000)))).toEqual([kind, kind, kind]);
    const statusAfterRead = isOpen ? { leader: (await cluster.waitForLeader()).id } : null;
    for (const answer of (await etcd.prove(endpoints, 5000)).values()) {
      expect(answer).toMatchObject({ served: true, statusAfterRead, ...(isOpen && { lackedUser: true }) });
    }
    etcd.close();
  });

  test.each([ROOT, NOBODY])('answers Status and gives a proof to %j', async (auth) => {
    const etcd = connectEtcd({ tls: null, auth }, new Observations());
    const endpoints = listEndpoints(cluster.members);
    expect(listKinds(await etcd.ask(endpoints, 5000))).toEqual({
      'etcd-0': 'status',
      'etcd-1': 'status',
      'etcd-2': 'status',
    });
    const leader = await cluster.waitForLeader();
    for (const answer of (await etcd.prove(endpoints, 5000)).values()) {
      expect(answer).toMatchObject({ served: true, statusAfterRead: { leader: leader.id } });
    }
    etcd.close();
  });

  test.each([
    [ROOT, 'accepted'],
    [NOBODY, 'accepted'],
    [WRONG, 'rejected'],
    [{ ...ROOT, username: 'stranger' }, 'rejected'],
  ])('says whether it accepts the password of %j', async (auth, result) => {
    expect(await checkPassword(auth, await cluster.waitForLeader())).toBe(result);
  });

  test('says nothing about a password while the member hangs', async () => {
    const [follower] = await cluster.listFollowers();
    assert(follower !== undefined);
    cluster.pauseMember(follower.name);
    onTestFinished(() => cluster.resumeMember(follower.name));
    expect(await checkPassword(WRONG, follower, 300)).toBe('unknown');
  });

  test('gives no proof through an authentication error when the quorum is lost', async () => {
    const etcd = connectEtcd({ tls: null, auth: null }, new Observations());
    const leader = await cluster.waitForLeader();
    const others = cluster.members.filter(({ name }) => name !== leader.name);
    await Promise.all(others.map(({ name }) => cluster.killMember(name)));
    const proof = await etcd.prove(listEndpoints([leader]), 1000);
    expect(proof.get(leader.name)).toMatchObject({ served: false, statusAfterRead: null });
    await Promise.all(others.map(({ name }) => cluster.restartMember(name)));
    etcd.close();
  });
});

test('a cluster without authentication accepts any password', async () => {
  const open = await startEtcdCluster({ members: 1 });
  onTestFinished(() => open.stop());
  expect(await checkPassword(WRONG, await open.waitForLeader())).toBe('accepted');
});
