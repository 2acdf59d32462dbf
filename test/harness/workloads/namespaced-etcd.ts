import { LASTING_LEADER, startEtcdCluster, type EtcdCluster } from '../etcd/etcd-cluster.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { findFreePort } from '../network/loopback.ts';
import { until } from '../processes/until.ts';
import { statefulSet } from './stateful-etcd.ts';

/** Starts three members at consecutive loopback addresses, led by etcd-0. */
export async function startLedEtcd(firstHost: number): Promise<EtcdCluster> {
  const hosts = [0, 1, 2].map((ordinal) => `127.0.0.${firstHost + ordinal}`);
  const clientPort = await findFreePort(hosts[0]);
  const etcd = await startEtcdCluster({ members: 3, hosts, clientPort, ...LASTING_LEADER });
  await etcd.moveLeader('etcd-0');
  return etcd;
}

/**
 * Creates a namespace with the StatefulSet `etcd`, and reports the pods that its controller creates as running these
 * members. No kubelet runs them, so several namespaces can share one etcd cluster.
 */
export async function runInNamespace(api: KubeApiserver, namespace: string, etcd: EtcdCluster): Promise<void> {
  const { admin } = api;
  const { port } = etcd.member('etcd-0');
  const command = ['etcd', '--data-dir=/data/etcd', `--listen-client-urls=http://0.0.0.0:${port}`];
  const containers = [
    { name: 'etcd', image: 'etcd:test', command, volumeMounts: [{ name: 'data', mountPath: '/data' }] },
  ];
  const options = { name: 'etcd', claims: true, podManagementPolicy: 'Parallel' } as const;
  const set = statefulSet(options, { replicas: 3, port, spec: { nodeName: 'node-a', containers } });
  await admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
  await admin.create(`/apis/apps/v1/namespaces/${namespace}/statefulsets`, { ...set, metadata: { name: 'etcd' } });
  await reportRunning(api, namespace, etcd);
}

/** Reports the pods of the namespace's StatefulSet `etcd` as running these members, and their PVCs as bound. */
export async function reportRunning({ admin }: KubeApiserver, namespace: string, etcd: EtcdCluster): Promise<void> {
  const path = `/api/v1/namespaces/${namespace}`;
  for (const { name, host } of etcd.members) {
    const status = {
      phase: 'Running',
      podIP: host,
      conditions: [{ type: 'Ready', status: 'True' }],
      containerStatuses: [{ name: 'etcd', ready: true, state: { running: {} } }],
    };
    await until(`${name} is created`, () => admin.patch(`${path}/pods/${name}/status`, { status }));
    await admin.patch(`${path}/persistentvolumeclaims/data-${name}/status`, { status: { phase: 'Bound' } });
  }
}
