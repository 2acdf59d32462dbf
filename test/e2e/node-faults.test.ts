import { afterAll, beforeAll, describe, expect, inject, test, type TestContext } from 'vitest';
import { askGateway } from '../harness/etcd-gateway.ts';
import { GuardedCluster, getNode, type GuardedEtcd } from '../harness/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kube-apiserver.ts';
import { markUnreachable, NODE_CONTROLLER, TAINT_CONTROLLERS } from '../harness/lost-node.ts';
import { stallDisk, WITH_FSYNC } from '../harness/stalled-disk.ts';
import { until } from '../harness/until.ts';

const WAIT = { timeoutMs: 60_000 };

let cluster: GuardedCluster;
let api: KubeApiserver;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  ({ api } = cluster);
  await api.startControllerManager(TAINT_CONTROLLERS);
});

afterAll(() => cluster?.stop());

/** Starts an etcd with its data on this volume, and loses the nodes of both followers. Returns their pods. */
async function loseTwoMembers(name: string, firstHost: number, volume: object) {
  const container = {
    args: ['--data-dir=/data/etcd'],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const data = { volumes: [{ name: 'data', ...volume }], container };
  const guarded = await cluster.addEtcd({ name, firstHost, data });
  const { leader, first, second } = await guarded.readRoles();
  for (const member of [first, second]) {
    await member.process.kill();
    await markUnreachable(api, getNode(member.name));
  }
  const hasNoLeader = async (): Promise<boolean> => {
    const status = await guarded.etcd.readStatus(leader.name);
    return status !== undefined && status.leader === undefined;
  };
  await until('the survivor names no leader', hasNoLeader, WAIT);
  return { guarded, survivor: leader.name, lost: [first.name, second.name] as const };
}

async function expectDenied(guarded: GuardedEtcd, pod: string): Promise<string> {
  const { exitCode, stderr } = await guarded.remove(pod, '--dry-run=server');
  expect(stderr).toContain('denied the request');
  expect(exitCode).toBe(1);
  return stderr;
}

describe.concurrent('two of three members are on lost nodes', () => {
  test('the taint controller deletes their pods, and the survivor is kept', async () => {
    const nfs = { server: '127.0.0.1', path: '/etcd' };
    const { guarded, survivor, lost } = await loseTwoMembers('moving', 161, { nfs });
    expect(await expectDenied(guarded, survivor)).toContain('has no leader');
    const since = new Date();
    for (const pod of lost) {
      // Pods tolerate a lost node for five minutes, and this taint not at all.
      await api.kubectl('taint', 'node', getNode(pod), 'lost=yes:NoExecute');
      await guarded.waitUntilGone(pod);
      expect(cluster.listDecisions(pod, since)).toContainEqual(
        expect.objectContaining({ user: NODE_CONTROLLER, decision: 'allow', reason: 'KnownDown' }),
      );
    }
  });

  test('pods on a hostPath are kept until the command from the denial is run', async () => {
    const hostPath = { path: '/var/lib/etcd' };
    const { guarded, lost } = await loseTwoMembers('local', 165, { hostPath });
    const denial = await expectDenied(guarded, lost[0]);
    expect(denial).toContain(`Its node ${getNode(lost[0])} is not Ready, but the data is on a hostPath`);
    const [, command = ''] = /kubectl (taint node .+)/.exec(denial) ?? [];
    expect(await api.kubectl(...command.split(' '))).toMatchObject({ exitCode: 0 });
    await guarded.waitUntilGone(lost[0]);
    await expectDenied(guarded, lost[1]);
  });
});

test("leadership is not moved while a follower's disk is stalled, and that member is not shown as healthy", async ({
  onTestFinished,
}: TestContext) => {
  const guarded = await cluster.addEtcd({
    name: 'stalling',
    firstHost: 169,
    args: [WITH_FSYNC],
    // Long enough for a busy machine: the healthy follower alone keeps the leader in office.
    electionTimeoutMs: 3_000,
  });
  const { leader, first: stalled, second: healthy } = await guarded.readRoles();
  const disk = await stallDisk(stalled.process.pid);
  onTestFinished(() => disk.end());
  const write = () => askGateway([leader.clientUrl], 'kv/put', { key: btoa('key') });
  for (let count = 0; count < 3; count += 1) await until('a write', async () => (await write()).length > 0);

  const cause = `${stalled.name} did not serve a linearizable read`;
  const since = new Date();
  await expect(guarded.evict(leader.name)).rejects.toMatchObject({
    code: 429,
    message: expect.stringMatching(new RegExp(`${cause}.*2/3 voters healthy`, 's')),
  });
  expect(await cluster.waitForDecision(leader.name, since)).not.toHaveProperty('handOff', 'failed');
  expect(leader.process.output).not.toContain('starts to transfer leadership');

  const denial = await expectDenied(guarded, leader.name);
  expect(denial).toContain(cause);
  expect(denial).not.toContain(healthy.name);
  const isShowingTwo = async () => (await api.admin.get(guarded.guardPath)).status?.['health'] === '2/3';
  await until('the status shows 2/3', isShowingTwo, WAIT);
  expect(await guarded.remove(stalled.name, '--dry-run=server')).toMatchObject({ exitCode: 0 });

  await disk.end();
  await until('the leader is evicted', () => guarded.evict(leader.name).then(() => true), WAIT);
  expect(leader.process.output).toContain('starts to transfer leadership');
});
