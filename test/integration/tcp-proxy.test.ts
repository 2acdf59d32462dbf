import { readFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { connectEtcd } from '../../src/etcd/connect.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../src/kubernetes/guards/kubernetes-source.ts';
import { Observations } from '../etcd/asking.ts';
import { secretObject } from '../fakes/kubernetes-objects.ts';
import { GuardedStatefulSet } from '../faults/guarded-stateful-set.ts';
import { startEtcdCluster, type EtcdCluster, type EtcdMember } from '../harness/etcd/etcd-cluster.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { buildDeletion, reviewPod } from '../kubernetes/guards/reviewing.ts';

// etcd's gateway is a TCP proxy. While its member is down, it accepts each connection and closes it.

const BLAMES_SETTINGS = /TLS|certificate|credentials/;

/** The data is in the container, so that the deletion is denied whether the proxy closes or resets a connection. */
const CONTAINERS = [
  { name: 'etcd', command: ['etcd', '--listen-client-urls=http://127.0.0.1:12379', '--data-dir=/data'] },
  { name: 'proxy', ports: [{ containerPort: 2379 }] },
];

const CRASHED = [
  { name: 'etcd', state: { terminated: { exitCode: 2 } } },
  { name: 'proxy', state: { running: {} } },
];

const connect = (settings: Parameters<typeof connectEtcd>[0]) => connectEtcd(settings, new Observations());

/** Returns the address of a new proxy in front of the member. */
async function startProxy({ host, address }: EtcdMember): Promise<string> {
  const listenAddress = `${host}:${await findFreePort(host)}`;
  const args = ['gateway', 'start', `--endpoints=${address}`, `--listen-addr=${listenAddress}`];
  const proxy = await ManagedProcess.start(requireBinary('etcd'), args);
  onTestFinished(async () => void (await proxy.stop()));
  await proxy.waitForOutput(/ready to proxy/);
  return listenAddress;
}

async function readTlsFiles({ certificates }: EtcdCluster): Promise<Record<string, string>> {
  if (certificates === undefined) return {};
  return {
    'ca.crt': await readFile(certificates.caFile, 'utf8'),
    'tls.crt': await readFile(certificates.certFile, 'utf8'),
    'tls.key': await readFile(certificates.keyFile, 'utf8'),
  };
}

/** Starts three members behind proxies, with an EtcdGuard that has seen their quorum. */
async function startBehindProxies(usesTls: boolean) {
  const etcd = await startEtcdCluster({ clientCertAuth: usesTls });
  onTestFinished(() => etcd.stop());
  const { api } = new GuardedStatefulSet();
  const addresses: Record<string, string> = {};
  for (const member of etcd.members) {
    addresses[member.name] = await startProxy(member);
    api.merge('Pod', member.name, { spec: { containers: CONTAINERS } });
  }
  api.put(secretObject('client', await readTlsFiles(etcd)));
  const members = { port: 2379, addresses, ...(usesTls && { tls: { secretName: 'client' } }) };
  api.merge('EtcdGuard', 'etcd', { spec: { members }, status: { volumes: null } });
  async function deletePod(pod: string) {
    const reader = new ClusterReader({ api, connect, nowMs: Date.now, onView: () => undefined });
    const review = reviewPod(new KubernetesSource(reader), buildDeletion(api.at('Pod', pod)));
    return (await review.finally(() => reader.close())).verdict;
  }
  return { etcd, api, deletePod };
}

test.each([false, true])('a denial names the crash of all members behind TCP proxies (TLS: %s)', async (usesTls) => {
  const { etcd, api, deletePod } = await startBehindProxies(usesTls);
  const leader = await etcd.waitForLeader();
  expect(await deletePod(leader.name)).toMatchObject({ reason: 'LeaderProtected' });
  for (const { name } of etcd.members) {
    await etcd.killMember(name);
    api.merge('Pod', name, { status: { containerStatuses: CRASHED } });
  }
  const { kind, reason, message } = await deletePod(leader.name);
  expect({ kind, reason }).toEqual({ kind: 'deny', reason: 'Unverifiable' });
  expect(message).toContain('(its container has ended with exit code 2)');
  expect(message).not.toMatch(BLAMES_SETTINGS);
});

test.each([false, true])('a denial names a change of TLS behind TCP proxies (TLS in etcd: %s)', async (usesTls) => {
  const { api, deletePod } = await startBehindProxies(usesTls);
  api.merge('EtcdGuard', 'etcd', { spec: { members: { tls: usesTls ? null : {} } } });
  const { kind, message } = await deletePod('etcd-0');
  expect(kind).toBe('deny');
  expect(message).toMatch(BLAMES_SETTINGS);
});
