import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { parseMemberId } from '../../src/decision/member-id.ts';
import { connectEtcd } from '../../src/etcd/connect.ts';
import type { ConnectOptions } from '../../src/etcd/connect.ts';
import { UNTIL_NEXT_POLL_MS, type EtcdCluster as EtcdPort } from '../../src/etcd/types.ts';
import { listEndpoints, Forwarder, listKinds, Observations, getStatus } from '../etcd/asking.ts';
import { FakeClock } from '../concurrency/fake-clock.ts';
import { startEtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import type { EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { until } from '../harness/processes/until.ts';
import { findFreePort } from '../harness/network/loopback.ts';

const PLAIN = { tls: null, auth: null };

let cluster: EtcdCluster;
let observed: Observations;
let etcd: EtcdPort;

function connectAnew(options: ConnectOptions = {}): void {
  observed = new Observations();
  etcd = connectEtcd(PLAIN, observed, options);
}

beforeAll(async () => {
  cluster = await startEtcdCluster();
  connectAnew();
});

afterAll(async () => {
  etcd.close();
  await cluster.stop();
});

afterEach(() => {
  etcd.close();
  connectAnew();
});

describe('a plain cluster', () => {
  test('reports IDs, member list, leader and indices', async () => {
    const leader = await cluster.waitForLeader();
    const answers = await etcd.ask(listEndpoints(cluster.members), 5000);
    for (const member of cluster.members) {
      const own = await cluster.readStatus(member.name);
      const answer = getStatus(answers, member.name);
      expect(answer).toMatchObject({
        id: member.id,
        clusterId: own?.clusterId,
        leader: leader.id,
        term: BigInt(own?.term ?? 0),
        corrupt: [],
        noSpace: [],
      });
      expect(answer.raftIndex).toBeGreaterThan(0n);
      expect(answer.appliedIndex).toBe(answer.raftIndex);
      const listed = answer.memberList?.find(({ id }) => id === member.id);
      expect(listed).toEqual({
        id: member.id,
        name: member.name,
        learner: false,
        peerUrls: [member.peerUrl],
        clientAddresses: [member.address],
        hosts: [member.host],
      });
      expect(answer.memberList).toHaveLength(3);
    }
    expect(observed.summary).toEqual([
      ...Array.from({ length: 3 }, () => 'MemberList ok'),
      ...Array.from({ length: 3 }, () => 'Status ok'),
    ]);
  });

  test('gives a proof from a read at each member and a Status after it', async () => {
    const leader = await cluster.waitForLeader();
    const proof = await etcd.prove(listEndpoints(cluster.members), 5000);
    const { clusterId } = getStatus(await etcd.ask(listEndpoints([leader]), 5000), leader.name);
    for (const { name, id } of cluster.members) {
      expect(proof.get(name)).toEqual({
        served: true,
        statusAfterRead: { id, clusterId, leader: leader.id, raftIndex: expect.any(BigInt) },
        cause: null,
      });
    }
    expect(observed.summary.filter((entry) => entry === 'Range ok')).toHaveLength(3);
  });

  test('answers concurrent calls in one shared round', async () => {
    const endpoints = listEndpoints(cluster.members);
    await Promise.all(Array.from({ length: 50 }, () => etcd.ask(endpoints, 5000)));
    expect(observed.requests).toHaveLength(6);
  });

  test('is queried over one connection per member, which is reused', async () => {
    const forwarder = await Forwarder.to(cluster.member('etcd-0').address);
    const endpoints = [{ pod: 'etcd-0', address: forwarder.address }];
    for (let round = 0; round < 3; round += 1) {
      expect(listKinds(await etcd.ask(endpoints, 5000))).toEqual({ 'etcd-0': 'status' });
      await etcd.prove(endpoints, 5000);
    }
    expect(forwarder.accepted).toBe(1);
    await forwarder.close();
  });

  test.each(['end', 'reset'] as const)(
    'has no member counted as silent because an idle connection was closed (%s)',
    async (how) => {
      const forwarder = await Forwarder.to(cluster.member('etcd-0').address);
      const endpoints = [{ pod: 'etcd-0', address: forwarder.address }];
      for (let round = 0; round < 10; round += 1) {
        expect(listKinds(await etcd.ask(endpoints, 5000))).toEqual({ 'etcd-0': 'status' });
        const asked = etcd.ask(endpoints, 5000);
        forwarder.break(how);
        expect(listKinds(await asked)).toEqual({ 'etcd-0': 'status' });
        forwarder.break(how);
      }
      await forwarder.close();
    },
  );

  test('has its connections closed five minutes after the last review, and reopened on demand', async () => {
    const clock = new FakeClock();
    connectAnew({ clock });
    const forwarder = await Forwarder.to(cluster.member('etcd-0').address);
    const endpoints = [{ pod: 'etcd-0', address: forwarder.address }];
    await etcd.ask(endpoints, 5000);
    await clock.advance(299_000);
    expect(forwarder.open).toBe(1);
    // A refresh of the status is no review.
    await etcd.ask(endpoints, 5000, { keepOpenMs: UNTIL_NEXT_POLL_MS });
    expect(forwarder.accepted).toBe(1);
    await clock.advance(10_000);
    await until('the connection closed', () => forwarder.open === 0);
    expect(listKinds(await etcd.ask(endpoints, 5000))).toEqual({ 'etcd-0': 'status' });
    expect(forwarder.accepted).toBe(2);
    await forwarder.close();
  });

  test('has its connections closed right after a round with keepOpenMs: 0', async () => {
    const clock = new FakeClock();
    connectAnew({ clock });
    const forwarder = await Forwarder.to(cluster.member('etcd-0').address);
    const endpoints = [{ pod: 'etcd-0', address: forwarder.address }];
    expect(listKinds(await etcd.ask(endpoints, 5000, { keepOpenMs: 0 }))).toEqual({
      'etcd-0': 'status',
    });
    expect(forwarder.accepted).toBe(1);
    await clock.advance(1);
    await until('the connection closed', () => forwarder.open === 0);
    await forwarder.close();
  });

  test('has its connections kept open for 3.5 s after the start of a poll', async () => {
    const clock = new FakeClock();
    connectAnew({ clock });
    const forwarder = await Forwarder.to(cluster.member('etcd-0').address);
    const endpoints = [{ pod: 'etcd-0', address: forwarder.address }];
    const observe = async () => listKinds(await etcd.ask(endpoints, 2000, { keepOpenMs: UNTIL_NEXT_POLL_MS }));
    expect(await observe()).toEqual({ 'etcd-0': 'status' });
    await clock.advance(3_499);
    expect(await observe()).toEqual({ 'etcd-0': 'status' });
    expect(forwarder.accepted).toBe(1);
    await clock.advance(3_500);
    await until('the connection closed', () => forwarder.open === 0);
    expect(await observe()).toEqual({ 'etcd-0': 'status' });
    expect(forwarder.accepted).toBe(2);
    await forwarder.close();
  });

  test('still answers requests in flight when the client is closed, and no connection stays open', async () => {
    const forwarder = await Forwarder.to(cluster.member('etcd-0').address);
    const endpoints = [{ pod: 'etcd-0', address: forwarder.address }];
    const asked = etcd.ask(endpoints, 5000);
    etcd.close();
    expect(listKinds(await asked)).toEqual({ 'etcd-0': 'status' });
    // A decision that had begun before goes on to the proof.
    expect((await etcd.prove(endpoints, 5000)).get('etcd-0')).toMatchObject({ served: true });
    await until('the connection closed', () => forwarder.open === 0);
    await forwarder.close();
  });
});

describe('moving the leadership', () => {
  test('says why it is refused', async () => {
    const leader = await cluster.waitForLeader();
    const [follower] = await cluster.listFollowers();
    if (follower === undefined) throw new Error('no follower');
    const endpoint = (name: string) => ({ pod: name, address: cluster.member(name).address });
    await expect(etcd.moveLeader(endpoint(follower.name), parseMemberId(leader.id), 5000)).rejects.toMatchObject({
      name: 'EtcdRequestError',
      code: 'error',
      message: `MoveLeader at ${follower.name}: not leader`,
    });
    await expect(etcd.moveLeader(endpoint(leader.name), parseMemberId('abc'), 5000)).rejects.toMatchObject({
      code: 'error',
      message: `MoveLeader at ${leader.name}: bad leader transferee`,
    });
    await expect(etcd.moveLeader({ pod: 'etcd-9', address: null }, parseMemberId('abc'), 5000)).rejects.toMatchObject({
      code: 'unreachable',
    });
    await expect(
      etcd.moveLeader({ pod: 'etcd-9', address: `127.0.0.1:${await findFreePort()}` }, parseMemberId('abc'), 5000),
    ).rejects.toMatchObject({
      code: 'unreachable',
      message: 'MoveLeader at etcd-9: connection refused',
    });
  });

  test('times out at the deadline when the target is dead', async () => {
    const [target] = await cluster.listFollowers();
    if (target === undefined) throw new Error('no follower');
    await cluster.killMember(target.name);
    try {
      // A crowded machine may hold an election of its own just before.
      const { result } = await until('an answer of who leads', async () => {
        const at = listEndpoints([await cluster.waitForLeader()])[0];
        if (at === undefined) return false;
        const error = await etcd.moveLeader(at, parseMemberId(target.id), 700).catch((e: unknown) => e);
        return String(error).includes('not leader') ? false : { result: error };
      });
      expect(result).toMatchObject({ code: 'timeout' });
      expect(String(result)).toContain('no answer within 0.7 s');
    } finally {
      await cluster.restartMember(target.name);
    }
    await cluster.waitHealthy();
  });
});

describe('members that stop and come back', () => {
  test('a killed one is silent at once, and answers in the first round after its restart', async () => {
    const endpoints = listEndpoints(cluster.members);
    await cluster.waitForLeader();
    expect(new Set(Object.values(listKinds(await etcd.ask(endpoints, 5000))))).toEqual(new Set(['status']));
    await cluster.killMember('etcd-1');
    const expected = { 'etcd-0': 'status', 'etcd-2': 'status' };
    for (let round = 0; round < 8; round += 1) {
      expect(listKinds(await etcd.ask(endpoints, 5000))).toEqual({
        ...expected,
        'etcd-1': 'silent: connection refused',
      });
    }
    expect((await etcd.prove(endpoints, 1000)).get('etcd-1')).toEqual({
      served: false,
      statusAfterRead: null,
      cause: { kind: 'ConnectionRefused' },
    });
    await cluster.restartMember('etcd-1');
    expect(listKinds(await etcd.ask(endpoints, 5000))).toEqual({ ...expected, 'etcd-1': 'status' });
  });

  test('a paused one is silent at the deadline, does not block the others, and answers once it is resumed', async () => {
    const endpoints = listEndpoints(cluster.members);
    await etcd.ask(endpoints, 5000);
    const leader = await cluster.waitForLeader();
    const [paused] = await cluster.listFollowers();
    if (paused === undefined) throw new Error('no follower');
    cluster.pauseMember(paused.name);
    for (let round = 0; round < 2; round += 1) {
      const result = await etcd.ask(endpoints, 600);
      expect(listKinds(result)).toEqual({
        ...Object.fromEntries(cluster.members.map(({ name }) => [name, 'status'])),
        [paused.name]: 'silent: no answer within 0.6 s',
      });
      expect(getStatus(result, leader.name).id).toBe(leader.id);
    }
    const proof = await etcd.prove(endpoints, 600);
    expect(proof.get(leader.name)?.served).toBe(true);
    expect(proof.get(paused.name)).toEqual({
      served: false,
      statusAfterRead: null,
      cause: { kind: 'Timeout', ms: 600 },
    });
    cluster.resumeMember(paused.name);
    expect(listKinds(await etcd.ask(endpoints, 5000))[paused.name]).toBe('status');
    expect(observed.summary).toContain('Status timeout');
  });
});

test('the connection to a learner stays open, although the learner rejects requests in each round', async () => {
  const own = await startEtcdCluster({ members: 1 });
  onTestFinished(() => own.stop());
  const learner = await own.addLearner();
  const forwarder = await Forwarder.to(learner.address);
  onTestFinished(() => forwarder.close());
  const endpoints = [{ pod: learner.name, address: forwarder.address }];
  for (let round = 0; round < 10; round++) {
    expect(getStatus(await etcd.ask(endpoints, 5000), learner.name).id).toBe(learner.id);
    expect((await etcd.prove(endpoints, 5000)).get(learner.name)?.served).toBe(false);
  }
  expect(forwarder.accepted).toBe(1);
});
