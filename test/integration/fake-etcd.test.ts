import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parseMemberId } from '../../src/decision/member-id.ts';
import { connectEtcd } from '../../src/etcd/connect.ts';
import type { EtcdCluster, MemberEndpoint } from '../../src/etcd/types.ts';
import { Observations } from '../etcd/asking.ts';
import { getAddress, FakeEtcd } from '../fakes/etcd.ts';
import { DemandingMember } from '../harness/etcd/demanding-member.ts';
import { startEtcdCluster } from '../harness/etcd/etcd-cluster.ts';

/** A cluster of three voters and the learner etcd-3. */
interface ComparedCluster {
  readonly etcd: EtcdCluster;
  endpoint(pod: string): MemberEndpoint;
  /** Returns the endpoint of a member that answers nobody without a login. */
  demandLogin(): MemberEndpoint;
  getId(pod: string): string;
  hang(pod: string): void;
  stop(pod: string): Promise<void>;
  close(): Promise<unknown>;
}

async function startReal(): Promise<ComparedCluster> {
  const cluster = await startEtcdCluster();
  await cluster.addLearner();
  const demanding = await DemandingMember.start();
  const etcd = connectEtcd({ tls: null, auth: null }, new Observations());
  return {
    etcd,
    endpoint: (pod) => ({ pod, address: cluster.member(pod).address }),
    demandLogin: () => ({ pod: 'etcd-3', address: demanding.address }),
    getId: (pod) => cluster.member(pod).id,
    hang: (pod) => cluster.pauseMember(pod),
    stop: (pod) => cluster.killMember(pod),
    close() {
      etcd.close();
      return Promise.all([demanding.close(), cluster.stop()]);
    },
  };
}

async function startFake(): Promise<ComparedCluster> {
  const etcd = new FakeEtcd(['etcd-0', 'etcd-1', 'etcd-2'], ['etcd-3']);
  return {
    etcd,
    endpoint: (pod) => ({ pod, address: getAddress(pod) }),
    demandLogin() {
      etcd.member('etcd-1').reach = 'forbids';
      return { pod: 'etcd-1', address: getAddress('etcd-1') };
    },
    getId: (pod) => etcd.member(pod).id,
    hang: (pod) => void (etcd.member(pod).reach = 'hangs'),
    stop: async (pod) => etcd.stop(pod),
    close: async () => etcd.close(),
  };
}

const PATIENT_MS = 10_000;
const SHORT_MS = 500;
const TIMEOUT = { kind: 'Timeout', ms: SHORT_MS };

function unserved(cause: unknown) {
  return { served: false, statusAfterRead: null, cause };
}

// The cases of each cluster run in order, and take it apart step by step.
describe.each([
  ['the real client', startReal],
  ['FakeEtcd', startFake],
])('%s', (_, start) => {
  let compared: ComparedCluster;
  beforeAll(async () => {
    compared = await start();
  });
  afterAll(() => compared.close());

  async function query(endpoint: MemberEndpoint, timeoutMs = PATIENT_MS) {
    const answers = await compared.etcd.ask([endpoint], timeoutMs);
    const proof = await compared.etcd.prove([endpoint], timeoutMs);
    return { answer: answers.get(endpoint.pod), proof: proof.get(endpoint.pod) };
  }

  test('returns a status and a proof for a healthy voter', async () => {
    const identity = { id: compared.getId('etcd-1'), leader: expect.any(String) };
    expect(await query(compared.endpoint('etcd-1'))).toMatchObject({
      answer: { kind: 'status', ...identity, memberList: { length: 4 }, corrupt: [], noSpace: [] },
      proof: { served: true, statusAfterRead: identity, cause: null },
    });
  });

  test('returns a status but no member list or proof for a learner', async () => {
    expect(await query(compared.endpoint('etcd-3'))).toMatchObject({
      answer: { kind: 'status', memberList: null },
      proof: unserved({ kind: 'Other', text: 'rpc not supported for learner' }),
    });
  });

  test('fails when a learner is asked to move leadership', async () => {
    const to = parseMemberId(compared.getId('etcd-1'));
    await expect(compared.etcd.moveLeader(compared.endpoint('etcd-3'), to, PATIENT_MS)).rejects.toMatchObject({
      code: 'error',
      message: 'MoveLeader at etcd-3: rpc not supported for learner',
    });
  });

  test('reports a pod without an address as silent', async () => {
    const cause = { kind: 'NoAddress' };
    expect(await query({ pod: 'etcd-1', address: null })).toEqual({
      answer: { kind: 'silent', cause },
      proof: unserved(cause),
    });
  });

  test('reports an error for a member that requires a login', async () => {
    const cause = { kind: 'UserMissing', method: 'Status', user: null };
    expect(await query(compared.demandLogin())).toEqual({
      answer: { kind: 'error', cause },
      proof: { served: true, statusAfterRead: null, cause },
    });
  });

  test('reports a member that hangs as silent after the timeout', async () => {
    compared.hang('etcd-1');
    expect(await query(compared.endpoint('etcd-1'), SHORT_MS)).toEqual({
      answer: { kind: 'silent', cause: TIMEOUT, timedOut: true },
      proof: unserved(TIMEOUT),
    });
  });

  test('reports a stopped member as silent', async () => {
    await compared.stop('etcd-1');
    const cause = { kind: 'ConnectionRefused' };
    expect(await query(compared.endpoint('etcd-1'))).toEqual({
      answer: { kind: 'silent', cause },
      proof: unserved(cause),
    });
  });

  test('returns no leader and no proof for the survivor of a lost quorum', async () => {
    await compared.stop('etcd-2');
    await expect
      .poll(() => query(compared.endpoint('etcd-0'), SHORT_MS), { timeout: 30_000 })
      .toMatchObject({ answer: { kind: 'status', leader: null, memberList: { length: 4 } }, proof: unserved(TIMEOUT) });
  });
});
