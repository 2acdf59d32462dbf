import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';
import type { CommandResult } from '../harness/etcd-cluster.ts';
import { becomeReady, etcdPod } from '../harness/etcd-pods.ts';
import { GuardedCluster, nodeOf, type GuardedEtcd } from '../harness/guarded-cluster.ts';

interface Report {
  readonly nodes: readonly {
    readonly node: string;
    readonly decision: string;
    readonly pods: readonly {
      readonly pod: string;
      readonly reason: string;
      readonly message: string;
      readonly successor: string | null;
    }[];
  }[];
  readonly order: readonly (readonly string[])[];
}

function nodesOf({ etcd }: GuardedEtcd): readonly string[] {
  return etcd.members.map(({ name }) => `node/${nodeOf(name)}`);
}

describe('etcd-guard check node/NAME', { timeout: 120_000 }, () => {
  let cluster: GuardedCluster;
  let three: GuardedEtcd;
  let five: GuardedEtcd;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    three = await cluster.addEtcd({ name: 'three', firstHost: 81 });
    five = await cluster.addEtcd({ name: 'five', firstHost: 91, members: 5 });
  });
  afterAll(() => cluster?.stop());

  async function check(...args: readonly string[]): Promise<CommandResult> {
    const line = [inject('program'), 'check', ...args, '--kubeconfig', cluster.api.kubeconfig];
    const {
      exitCode = -1,
      stdout,
      stderr,
    } = await execa(process.execPath, line, { reject: false });
    return { exitCode, stdout, stderr };
  }

  async function report(...args: readonly string[]): Promise<Report> {
    return JSON.parse((await check(...args, '-o', 'json')).stdout);
  }

  it('names who takes over leadership, and puts the leader last', async () => {
    const { leader, first, second } = await three.roles();
    const { exitCode, stdout } = await check(...nodesOf(three));
    expect(exitCode).toBe(0);
    const [one, other] = [first, second].map(({ name }) => nodeOf(name)).toSorted();
    expect(stdout).toContain(
      `Order: ${one}, then ${other}, then ${nodeOf(leader.name)}, each once all members are healthy again.`,
    );
    const { nodes } = await report(`node/${nodeOf(leader.name)}`);
    const [pod] = nodes[0]?.pods ?? [];
    expect(pod).toMatchObject({ pod: leader.name, reason: 'Spared' });
    expect([first.name, second.name]).toContain(pod?.successor);
    // Nothing was moved.
    expect((await three.etcd.leader()).name).toBe(leader.name);
  });

  it('lets two of five go together, and takes nodes of several clusters as they come', async () => {
    const leader = await five.etcd.leader();
    const { order } = await report(...nodesOf(five));
    expect(order.map(({ length }) => length)).toEqual([2, 2, 1]);
    expect(order.at(-1)).toEqual([nodeOf(leader.name)]);
    const both = await report(...nodesOf(five), ...nodesOf(three));
    expect(both.order).toHaveLength(3);
  });

  it('ends with 1 while a member is away, and with 4 without such a node', async () => {
    const { first, second } = await three.roles();
    await three.etcd.killMember(first.name);
    const { exitCode, stdout } = await check(`node/${nodeOf(second.name)}`);
    expect(exitCode).toBe(1);
    expect(stdout).toContain(`no (QuorumAtRisk)`);
    expect(stdout).toContain(`Without ${second.name}, etcd cluster default/three`);
    await three.isDown(first.name);
    expect(await three.remove(first.name)).toMatchObject({ exitCode: 0 });
    await three.makeWhole();
    expect(await check('node/nowhere')).toMatchObject({
      exitCode: 4,
      stderr: 'etcd-guard: there is no node nowhere',
    });
  });

  it('asks the API server where etcd can’t be asked from here', async () => {
    const { leader, first } = await three.roles();
    const nodes = [leader, first].map(({ name }) => `node/${nodeOf(name)}`);
    const { order } = await report(...nodes, '--via=webhook');
    expect(order).toEqual([[nodeOf(first.name)], [nodeOf(leader.name)]]);
  });

  it('counts no pod as gone that it refuses, where all members share a node', async () => {
    const { leader, first, second } = await three.roles();
    const nodeName = nodeOf(leader.name);
    for (const member of [first, second]) {
      await three.clearLedger();
      expect(await three.remove(member.name)).toMatchObject({ exitCode: 0 });
      await cluster.api.apply(etcdPod(member, { nodeName, labels: { app: 'three' } }));
      await becomeReady(cluster.api, three.podPath(member.name));
      await three.etcd.waitHealthy();
    }
    await three.clearLedger();
    const { nodes } = await report(`node/${nodeName}`);
    const message: unknown = expect.stringMatching(/2(\/| of )3 /);
    expect(nodes[0]?.pods).toMatchObject([{ reason: 'Spared' }, { message }, { message }]);
  });
});
