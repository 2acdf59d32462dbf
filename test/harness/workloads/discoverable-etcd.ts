import { LASTING_LEADER, type EtcdCluster, type EtcdClusterOptions } from '../etcd/etcd-cluster.ts';
import { bindClaim, CLAIMS } from '../kubernetes/claims.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { StatefulEtcd } from './stateful-etcd.ts';

/**
 * Starts the StatefulSet default/etcd with PVCs, and without an EtcdGuard. Its pods show how to connect, as `init` and
 * auto-protect need it. With TLS or a password, they refer to the Secrets etcd-client and etcd-root.
 */
export async function startDiscoverableEtcd(
  api: KubeApiserver,
  firstHost: number,
  options: EtcdClusterOptions = {},
): Promise<StatefulEtcd> {
  const stateful = await StatefulEtcd.start(api, {
    name: 'etcd',
    firstHost,
    guard: null,
    claims: true,
    podManagementPolicy: 'Parallel',
    etcd: { ...LASTING_LEADER, ...options },
    spec: (etcd) => buildPodSpec(etcd, options.auth !== undefined),
  });
  await stateful.apply();
  for (const claim of await api.admin.list(CLAIMS)) await bindClaim(api, claim);
  return stateful;
}

function buildPodSpec(etcd: EtcdCluster, hasPassword: boolean): unknown {
  const hasTls = etcd.certificates !== undefined;
  const tlsFlags = ['--cert-file=/tls/tls.crt', '--key-file=/tls/tls.key', '--trusted-ca-file=/tls/ca.crt'];
  const password = { name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name: 'etcd-root', key: 'password' } } };
  const container = {
    name: 'etcd',
    image: 'etcd:test',
    command: [
      'etcd',
      '--data-dir=/data/etcd',
      `--listen-client-urls=${hasTls ? 'https' : 'http'}://0.0.0.0:${etcd.member('etcd-0').port}`,
      ...(hasTls ? tlsFlags : []),
    ],
    env: hasPassword ? [password] : [],
    volumeMounts: [{ name: 'data', mountPath: '/data' }, ...(hasTls ? [{ name: 'tls', mountPath: '/tls' }] : [])],
  };
  return { containers: [container], volumes: hasTls ? [{ name: 'tls', secret: { secretName: 'etcd-client' } }] : [] };
}
