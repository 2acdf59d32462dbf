import { claim } from '../../test/harness/workloads/etcd-pods.ts';

/** What protects an etcd. */
export const SETTINGS = ['no protection', 'PodDisruptionBudget', 'etcd-guard'] as const;
export type Setting = (typeof SETTINGS)[number];

export const PODS = ['etcd-0', 'etcd-1', 'etcd-2'] as const;
/** Keeps auto-protect, and with it the guard's webhooks, out of a namespace. */
export const OPT_OUT = { 'etcd-guard.io/protect': 'disabled' };

const LABELS = { app: 'etcd' };
export const CONTAINER = { name: 'etcd', image: 'etcd:bench' };

/** Returns a namespace with an etcd as a chart would install it. For `etcd-guard`, auto-protect makes the EtcdGuard. */
export function buildManifests(namespace: string, setting: Setting, port: number): unknown[] {
  const metadata = { name: 'etcd', namespace };
  const labels = setting === 'etcd-guard' ? {} : OPT_OUT;
  const selector = { matchLabels: LABELS };
  const service = { clusterIP: 'None', selector: LABELS, ports: [{ name: 'client', port }] };
  const set = {
    replicas: PODS.length,
    serviceName: 'etcd',
    podManagementPolicy: 'Parallel',
    selector,
    template: { metadata: { labels: LABELS }, spec: buildPodSpec(namespace, port) },
    volumeClaimTemplates: [claim('data', namespace)],
  };
  const budget = {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata,
    spec: { selector, maxUnavailable: 1 },
  };
  return [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace, labels } },
    { apiVersion: 'v1', kind: 'Service', metadata, spec: service },
    { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec: set },
    ...(setting === 'PodDisruptionBudget' ? [budget] : []),
  ];
}

function buildPodSpec(namespace: string, port: number): unknown {
  const domain = `etcd.${namespace}.svc`;
  const peers = PODS.map((pod) => `${pod}=http://${pod}.${domain}:2380`);
  const container = {
    ...CONTAINER,
    command: [
      'etcd',
      '--name=$(POD_NAME)',
      '--data-dir=/data/etcd',
      `--listen-client-urls=http://0.0.0.0:${port}`,
      `--advertise-client-urls=http://$(POD_NAME).${domain}:${port}`,
      `--initial-cluster=${peers.join(',')}`,
    ],
    env: [{ name: 'POD_NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
    ports: [{ name: 'client', containerPort: port }],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  return { containers: [container] };
}
