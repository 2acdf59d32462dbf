import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { parseMemberId } from '../../src/decision/member-id.ts';
import { Authentication } from '../../src/etcd/authentication.ts';
import { connectEtcd } from '../../src/etcd/connect.ts';
import { MemberConnections } from '../../src/etcd/member-connections.ts';
import type { Outcome } from '../../src/etcd/failure.ts';
import { createGrpcConnector, createRequestWindow } from '../../src/etcd/member-connection.ts';
import type { MemberRequest } from '../../src/etcd/member-connection.ts';
import type { ConnectionSettings, TlsSettings } from '../../src/etcd/types.ts';
import { systemClock } from '../../src/concurrency/clock.ts';
import { listEndpoints, Observations } from '../etcd/asking.ts';
import { startEtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import type { EtcdCluster, EtcdMember } from '../harness/etcd/etcd-cluster.ts';

const ROOT = { username: 'root', password: 'root-secret' };

/** Wants the root role in every version, as Status and MoveLeader do in some. */
const USER_LIST: MemberRequest<unknown> = {
  method: 'MoveLeader',
  send: (client, options) => client.auth.userList(options),
};

/** Of what a learner answers, this alone wants a user in every version. */
const OWN_READ: MemberRequest<unknown> = {
  method: 'Range',
  send: (client, options) => client.kv.range({ key: Buffer.from('etcd-guard'), serializable: true }, options),
};

/** Sends a request to these members at once; each outcome by the member's name. */
async function ask(
  members: readonly EtcdMember[],
  request: MemberRequest<unknown>,
  { tls, auth }: ConnectionSettings,
): Promise<Readonly<Record<string, Outcome<unknown>>>> {
  const context = { tls, clock: systemClock, observer: new Observations(), lookup };
  const connections = new MemberConnections(
    systemClock,
    { idle: new Set(), maxIdle: 10 },
    createGrpcConnector(context),
  );
  const authentication = new Authentication(auth, systemClock);
  const window = createRequestWindow(systemClock, systemClock.now() + 5000);
  try {
    const outcomes = members.map(async ({ name: pod, address }) => {
      return [
        pod,
        await connections.use({ pod, address }, 60_000, (connection) =>
          authentication.request(connection, request, window, () => undefined),
        ),
      ] as const;
    });
    return Object.fromEntries(await Promise.all(outcomes));
  } finally {
    connections.close();
  }
}

describe('a client certificate whose common name is not an etcd user', () => {
  let cluster: EtcdCluster;
  let tls: TlsSettings;

  beforeAll(async () => {
    cluster = await startEtcdCluster({ clientCertAuth: true, auth: ROOT });
    const files = cluster.certificates;
    if (files === undefined) throw new Error('no certificates');
    tls = {
      ca: await readFile(files.caFile),
      // Its common name is "client".
      cert: await readFile(files.certFile),
      key: await readFile(files.keyFile),
      serverName: null,
    };
  });

  afterAll(() => cluster.stop());

  test('does not keep the configured user from logging in', async () => {
    const outcomes = await ask(cluster.members, USER_LIST, { tls, auth: ROOT });
    expect(outcomes).toMatchObject({
      'etcd-0': { ok: true },
      'etcd-1': { ok: true },
      'etcd-2': { ok: true },
    });
  });

  test('is reported as UserUnknown if no user is configured', async () => {
    const outcomes = await ask(cluster.members, USER_LIST, { tls, auth: null });
    expect(outcomes['etcd-0']).toMatchObject({
      ok: false,
      failure: {
        kind: 'error',
        cause: { kind: 'UserUnknown', method: 'MoveLeader', user: null },
      },
    });
  });

  test('still allows proofs and moving the leader', async () => {
    const etcd = connectEtcd({ tls, auth: ROOT }, new Observations());
    const endpoints = listEndpoints(cluster.members);
    const leader = await cluster.waitForLeader();
    const [follower] = await cluster.listFollowers();
    const [at] = listEndpoints([leader]);
    if (follower === undefined || at === undefined) throw new Error('no followers');
    for (const answer of (await etcd.prove(endpoints, 5000)).values()) {
      expect(answer).toMatchObject({ served: true, statusAfterRead: { leader: leader.id } });
    }
    await etcd.moveLeader(at, parseMemberId(follower.id), 5000);
    expect((await cluster.waitForLeader()).name).toBe(follower.name);
    etcd.close();
  });
});

describe('a learner', () => {
  test("is queried with a token from the voters, since it can't log anyone in", async () => {
    const cluster = await startEtcdCluster();
    try {
      // Before authentication is on: etcdctl can't log in at a learner.
      await cluster.addLearner();
      await cluster.addUser(ROOT);
      await cluster.etcdctl('role', 'add', 'root');
      await cluster.etcdctl('user', 'grant-role', 'root', 'root');
      expect(await cluster.etcdctl('auth', 'enable')).toMatchObject({ exitCode: 0 });
      const outcomes = await ask(cluster.members, OWN_READ, { tls: null, auth: ROOT });
      expect(outcomes).toMatchObject({
        'etcd-0': { ok: true },
        'etcd-1': { ok: true },
        'etcd-2': { ok: true },
        'etcd-3': { ok: true },
      });
    } finally {
      await cluster.stop();
    }
  });
});
