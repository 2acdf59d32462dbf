// What the metrics of a real etcd show under faults, and the verdicts that follow from them.
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../src/concurrency/clock.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import { createMetricsClient } from '../../src/etcd/metrics/client.ts';
import { askByMetrics } from '../../src/etcd/metrics/cluster.ts';
import { buildCluster } from '../decision/described-cluster.ts';
import { parse } from '../decision/dsl.ts';
import { decideWith } from '../decision/metrics-review.ts';
import { BY_METRICS } from '../fakes/access.ts';
import { etcdEnvironment, LASTING_LEADER, startEtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import type { EtcdCluster, EtcdClusterOptions, EtcdMember } from '../harness/etcd/etcd-cluster.ts';
import { askGateway } from '../harness/etcd/etcd-gateway.ts';
import { findFreePort, startSilentListener } from '../harness/network/loopback.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { stallDisk, WITH_FSYNC } from '../harness/processes/stalled-disk.ts';
import { until } from '../harness/processes/until.ts';
import { findLoginEtcd } from '../harness/programs/login-etcd.ts';

const PODS = ['a', 'b', 'c'];
const POLL = { timeout: 60_000, interval: 500 };
const TIMEOUT_MS = 300_000;

/** Starts three members, of which `a` leads. */
async function start(options: EtcdClusterOptions): Promise<EtcdCluster> {
  const etcd = await startEtcdCluster({ names: PODS, binaries: await findLoginEtcd(), ...options });
  onTestFinished(() => etcd.stop());
  await etcd.moveLeader('a');
  return etcd;
}

/** Reviews a request in the words of the text cases. Returns the verdict, its reason and its message in one text. */
async function review(etcd: EtcdCluster, request: string, addresses: Readonly<Record<string, string>> = {}) {
  const client = createMetricsClient({ observeEtcdRequest: () => undefined }, systemClock, {
    idle: new Set(),
    maxIdle: 0,
  });
  const lastPods = new Map(etcd.members.map(({ id, name }) => [parseMemberId(id), name]));
  const { situation } = buildCluster(parse(`${request} voters=(${PODS.join()})`));
  const { verdict } = await decideWith(
    askByMetrics(client, { pods: PODS, lastPods, readSize: async () => PODS.length }),
    PODS.map((pod) => ({ pod, address: addresses[pod] ?? etcd.member(pod).address })),
    { ...situation, guards: situation.guards.map((guard) => ({ ...guard, access: BY_METRICS })) },
  );
  return `${verdict.kind} ${verdict.reason}: ${verdict.message}`;
}

/** Starts the member again without data and without peers. Its id stays the same, because its peer URL does. */
async function bootstrapAlone({ name, clientUrl, peerUrl, dataDir, process }: EtcdMember): Promise<void> {
  await process.kill();
  const args = [
    `--name=${name}`,
    `--data-dir=${dataDir}-empty`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=${name}=${peerUrl}`,
  ];
  const stray = await ManagedProcess.start(join(await findLoginEtcd(), 'etcd'), args, { env: etcdEnvironment() });
  onTestFinished(async () => void (await stray.kill()));
  await until(`${name} takes a write`, () => tryWrite(clientUrl));
}

async function tryWrite(url: string): Promise<boolean> {
  return (await askGateway([url], 'kv/put', { key: btoa('key') })).length > 0;
}

/** Puts a proxy before the member's peer port, which drops the requests of one peer once that has restarted. */
async function rejectPeer(etcd: EtcdCluster, member: EtcdMember, peer: EtcdMember): Promise<void> {
  const { hostname, port } = new URL(member.peerUrl);
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    const onward = connect(Number(port), hostname);
    const close = () => [socket, onward].forEach((one) => one.destroy());
    for (const one of [socket, onward]) sockets.push(one.on('error', close).on('close', close));
    socket.on('data', (chunk) => (chunk.includes(`X-Server-From: ${peer.id}`) ? close() : onward.write(chunk)));
    onward.pipe(socket);
  });
  const proxyPort = await findFreePort();
  await once(server.listen(proxyPort, hostname), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const update = ['member', 'update', member.id, `--peer-urls=http://${hostname}:${proxyPort}`];
  await until(`${member.name} has its new peer URL`, async () => (await etcd.etcdctl(...update)).exitCode === 0);
}

test(
  'beside a pod that has bootstrapped a cluster of its own, the real members are kept',
  async () => {
    const etcd = await start(LASTING_LEADER);
    const silent = await startSilentListener();
    onTestFinished(() => silent.close());
    await bootstrapAlone(etcd.member('c'));
    expect((await etcd.readStatus('c'))?.memberId).toBe(etcd.member('c').id);

    const reviewWithSilentLeader = (request: string) => review(etcd, request, { a: silent.address });
    const denial = /^deny Unverifiable: .*a, b may belong to another etcd cluster/;
    await expect.poll(() => reviewWithSilentLeader('delete target=b'), POLL).toMatch(denial);
    await expect.poll(() => reviewWithSilentLeader('delete target=a'), POLL).toMatch(denial);
    await expect
      .poll(() => reviewWithSilentLeader('delete target=c'), POLL)
      .toMatch(/^deny LeaderProtected: .*break-glass/s);

    await etcd.killMember('b');
    await etcd.killMember('a');
    await expect
      .poll(() => review(etcd, 'delete containersDown emptyDir target=b'), POLL)
      .toMatch(/^deny Unverifiable: b may hold the last good copy/);
  },
  TIMEOUT_MS,
);

test(
  'after member remove from three to one, the other two pods are no members',
  async () => {
    const etcd = await start({});
    await until('b and c are removed', async () => {
      for (const pod of ['c', 'b']) await etcd.etcdctlAt(['a'], 'member', 'remove', etcd.member(pod).id);
      const { exitCode, stdout } = await etcd.etcdctlAt(['a'], 'member', 'list');
      return exitCode === 0 && !stdout.includes('\n');
    });
    await expect.poll(() => review(etcd, 'delete emptyDir target=c'), POLL).toMatch(/^allow NotAMember/);
  },
  TIMEOUT_MS,
);

test(
  'the leader is not evicted while its followers reach only the leader',
  async () => {
    const etcd = await start(LASTING_LEADER);
    await expect.poll(() => review(etcd, 'evict target=a'), POLL).toMatch(/^allow Spared/);

    await rejectPeer(etcd, etcd.member('b'), etcd.member('c'));
    await rejectPeer(etcd, etcd.member('c'), etcd.member('b'));
    for (const pod of ['b', 'c']) await etcd.restartMember(pod);
    await expect
      .poll(() => review(etcd, 'evict target=a'), POLL)
      .toMatch(/^deny LeaderProtected: .*too few of each other/s);
    await expect.poll(() => review(etcd, 'evict target=b'), POLL).toMatch(/^allow Spared/);
  },
  TIMEOUT_MS,
);

test(
  'a leader whose disk hangs can be deleted once the others have elected a new one',
  async () => {
    const etcd = await start({ args: [WITH_FSYNC], electionTimeoutMs: 3_000 });
    const disk = await stallDisk(etcd.member('a').process.pid);
    onTestFinished(() => disk.end());
    const readLeader = async (pod: string) => (await etcd.readStatus(pod))?.leader;
    const { id } = etcd.member('a');
    await until('b takes a write under another leader', async () => {
      return (await tryWrite(etcd.member('b').clientUrl)) && ![id, undefined].includes(await readLeader('b'));
    });
    await expect.poll(() => readLeader('a'), POLL).toBe(id);

    await expect.poll(() => review(etcd, 'delete target=a'), POLL).toMatch(/^allow NothingToLose/);
    for (const pod of ['b', 'c']) {
      await expect
        .poll(() => review(etcd, `evict target=${pod}`), POLL)
        .toMatch(/^deny (LeaderProtected|QuorumAtRisk): .*would keep 1 healthy voter/s);
    }
  },
  TIMEOUT_MS,
);
