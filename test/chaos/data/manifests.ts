import type { KubeObject } from '../../harness/kubernetes/kube-client.ts';
import { claim } from '../../harness/workloads/etcd-pods.ts';
import { statefulSet } from '../../harness/workloads/stateful-etcd.ts';
import { type Layout } from './layout.ts';
import { NAMESPACE } from './objects.ts';
import { NAME, PODS } from './pod-names.ts';

/** Builds the namespace, Secrets and StatefulSet of an etcd as a chart would: nothing in them mentions the guard. */
export function buildManifests(layout: Layout): unknown[] {
  const { ca, certificate, password } = layout;
  return [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: NAMESPACE } },
    buildSecret('etcd-tls', {
      'ca.crt': ca,
      'tls.crt': certificate.cert,
      'tls.key': certificate.key,
    }),
    buildSecret('etcd-root', { password }),
    buildStatefulSet(layout),
  ];
}

/** `changes` overrides fields of the StatefulSet's spec. */
export function buildStatefulSet(layout: Layout, changes: object = {}, name = NAME): KubeObject {
  const { clientPort, healthPort, labelsClaims, byMetrics } = layout;
  const peers = PODS.map((pod) => `${pod}=http://${pod}.${NAME}.${NAMESPACE}.svc:2380`);
  const container = {
    name: 'etcd',
    image: 'etcd:test',
    command: [
      'etcd',
      '--name=$(POD_NAME)',
      '--data-dir=/data/etcd',
      `--listen-client-urls=https://0.0.0.0:${clientPort}`,
      `--advertise-client-urls=https://$(POD_NAME).${NAME}.${NAMESPACE}.svc:${clientPort}`,
      `--initial-cluster=${peers.join(',')}`,
      '--cert-file=/tls/tls.crt',
      '--key-file=/tls/tls.key',
      '--trusted-ca-file=/tls/ca.crt',
      '--client-cert-auth',
      ...(byMetrics ? [`--listen-metrics-urls=http://0.0.0.0:${healthPort}`] : []),
    ],
    env: [
      { name: 'POD_NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } },
      {
        name: 'ETCD_ROOT_PASSWORD',
        valueFrom: { secretKeyRef: { name: 'etcd-root', key: 'password' } },
      },
    ],
    ports: [{ name: 'client', containerPort: clientPort }],
    volumeMounts: [
      { name: 'data', mountPath: '/data' },
      { name: 'tls', mountPath: '/tls' },
    ],
  };
  const spec = {
    containers: [container],
    volumes: [{ name: 'tls', secret: { secretName: 'etcd-tls' } }],
  };
  const set = statefulSet(
    { name: NAME, podManagementPolicy: 'Parallel', claims: true },
    { replicas: PODS.length, port: clientPort, spec },
  );
  const metadata = { name: 'data', labels: labelsClaims ? { component: 'etcd' } : {} };
  const volumeClaimTemplates = [{ ...claim(metadata.name), metadata }];
  return { ...set, metadata: { name, namespace: NAMESPACE }, spec: { ...set.spec, volumeClaimTemplates, ...changes } };
}

/** Builds the PodDisruptionBudget for runs without etcd-guard. */
export function buildBudget(): unknown {
  return {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: NAME, namespace: NAMESPACE },
    spec: { maxUnavailable: 1, selector: { matchLabels: { app: NAME } } },
  };
}

function buildSecret(name: string, stringData: Readonly<Record<string, string>>): unknown {
  return { apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace: NAMESPACE }, stringData };
}
