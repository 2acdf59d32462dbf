import { listOf, recordOf, stringOf, type Json } from '../../../text/json.ts';
import { CONTROL_PLANE_NAMESPACE } from '../../../cluster/guards/guard-name.ts';
import { appliedWith } from '../applied.ts';
import type { ControlPlane, EtcdOnNode } from './distributions.ts';
import { namespaceWith, PROTECTED } from './guard-objects.ts';

const NAME = 'etcd-stand-in';
const LABELS = { 'app.kubernetes.io/name': NAME };
const HOST_ACCESS = {
  'pod-security.kubernetes.io/enforce': 'privileged',
  'pod-security.kubernetes.io/warn': 'privileged',
};

/** Of control-plane nodes. Not that of a cordon: a drained node must not get another stand-in. */
const OF_ROLES = [
  { key: 'node-role.kubernetes.io/control-plane', operator: 'Exists' },
  { key: 'node-role.kubernetes.io/master', operator: 'Exists' },
  { key: 'node-role.kubernetes.io/etcd', operator: 'Exists' },
  { key: 'CriticalAddonsOnly', operator: 'Exists' },
];

/** A node that is away for a while keeps its stand-in: its member is asked, not its kubelet. */
const OF_TROUBLE = [
  { key: 'node.kubernetes.io/not-ready', operator: 'Exists', effect: 'NoExecute' },
  { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute' },
  { key: 'node.kubernetes.io/disk-pressure', operator: 'Exists', effect: 'NoSchedule' },
  { key: 'node.kubernetes.io/memory-pressure', operator: 'Exists', effect: 'NoSchedule' },
  { key: 'node.kubernetes.io/pid-pressure', operator: 'Exists', effect: 'NoSchedule' },
];

/** The pods that stand for the members of a control plane, and what protects them. */
export function standInObjects({ nodes, settings, addresses }: ControlPlane): readonly Json[] {
  const namespace = CONTROL_PLANE_NAMESPACE;
  const { serverName } = settings;
  return [
    namespaceWith(namespace, { ...PROTECTED, ...HOST_ACCESS }),
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: NAME, namespace, labels: LABELS },
      spec: {
        replicas: nodes.length,
        selector: { matchLabels: LABELS },
        strategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 1, maxSurge: 0 } },
        template: { metadata: { labels: LABELS }, spec: podSpec(settings) },
      },
    },
    {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace },
      spec: {
        selector: { matchLabels: LABELS },
        members: {
          port: 2379,
          runOn: 'Nodes',
          tls: { fromNode: true, ...(serverName !== undefined && { serverName }) },
          ...(Object.keys(addresses).length > 0 && { addresses }),
        },
        policy: { leader: 'HandOff', unknown: 'AllowUntilSeen' },
      },
    },
  ];
}

/** Holds while no guard answers, too: fewer than half of the members are drained at a time. */
export function standInBudget({ nodes }: ControlPlane): Json {
  return {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: NAME, namespace: CONTROL_PLANE_NAMESPACE },
    spec: {
      maxUnavailable: Math.floor((nodes.length - 1) / 2),
      selector: { matchLabels: LABELS },
    },
  };
}

function podSpec({ nodeLabel }: EtcdOnNode): Json {
  return {
    hostNetwork: true,
    priorityClassName: 'system-node-critical',
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    affinity: {
      ...onNodesWith(nodeLabel),
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [
          { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: LABELS } },
        ],
      },
    },
    tolerations: [...OF_ROLES, ...OF_TROUBLE],
    securityContext: {
      runAsNonRoot: true,
      runAsUser: 65535,
      seccompProfile: { type: 'RuntimeDefault' },
    },
    containers: [
      {
        name: 'wait',
        image: 'registry.k8s.io/pause:3.10',
        resources: { requests: { cpu: '1m', memory: '4Mi' }, limits: { memory: '16Mi' } },
        securityContext: {
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: true,
          capabilities: { drop: ['ALL'] },
        },
      },
    ],
  };
}

function onNodesWith(...anyOf: readonly string[]): Json {
  const terms = anyOf.map((key) => ({ matchExpressions: [{ key, operator: 'Exists' }] }));
  const required = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } };
  return { nodeAffinity: required };
}

/** Labels of the workers of EKS, GKE and AKS, whose clusters have no control-plane nodes to wait for. */
const MANAGED_WORKERS = [
  'eks.amazonaws.com/nodegroup',
  'cloud.google.com/gke-boot-disk',
  'kubernetes.azure.com/agentpool',
];

/** Where the guard sees the node's files. */
const MOUNTED = '/etc/etcd-guard/node';

/** The guard's own namespace, Deployment and network, changed so that it can ask etcd on the nodes. */
export function guardOnControlPlane(
  { settings, addresses }: ControlPlane,
  live: { readonly namespace: Json | null; readonly deployment: Json },
): readonly Json[] {
  const named = { name: 'etcd-guard', namespace: 'etcd-guard' };
  return [
    namespaceWith(named.namespace, HOST_ACCESS, live.namespace),
    appliedWith(live.deployment, {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: named,
      spec: {
        progressDeadlineSeconds: 120,
        template: { spec: guardPod(settings, argumentsOf(live.deployment)) },
      },
    }),
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'etcd-guard-control-plane', namespace: named.namespace },
      spec: {
        podSelector: { matchLabels: { 'app.kubernetes.io/name': 'etcd-guard' } },
        policyTypes: ['Egress'],
        egress: [{ ports: portsOf(addresses).map((port) => ({ port, protocol: 'TCP' })) }],
      },
    },
  ];
}

/** etcd's own, and others that its members listen at. */
function portsOf(addresses: ControlPlane['addresses']): readonly number[] {
  const others = Object.values(addresses).map((at) => Number(/\d+$/.exec(at)?.[0]));
  return [...new Set([2379, ...others])];
}

function argumentsOf(deployment: Json): readonly string[] {
  const pod = recordOf(recordOf(recordOf(deployment['spec'])['template'])['spec']);
  const own = listOf(pod['containers'])
    .map(recordOf)
    .find(({ name }) => name === 'etcd-guard');
  return listOf(own?.['args'])
    .map(stringOf)
    .filter((word) => !word.startsWith('--control-plane-'));
}

function guardPod(settings: EtcdOnNode, args: readonly string[]): Json {
  const { nodeLabel, directory, ca, cert, key } = settings;
  const volume = 'node-etcd';
  return {
    affinity: onNodesWith(nodeLabel, ...MANAGED_WORKERS),
    tolerations: OF_ROLES,
    // The files are root's, and readable by it alone. It has no capabilities all the same.
    securityContext: {
      runAsNonRoot: false,
      runAsUser: 0,
      runAsGroup: 0,
      // With SELinux no ordinary container may read them.
      seLinuxOptions: { type: 'spc_t' },
    },
    containers: [
      {
        name: 'etcd-guard',
        args: [
          ...args,
          `--control-plane-ca=${MOUNTED}/${ca}`,
          `--control-plane-cert=${MOUNTED}/${cert}`,
          `--control-plane-key=${MOUNTED}/${key}`,
        ],
        volumeMounts: [{ name: volume, mountPath: MOUNTED, readOnly: true }],
      },
    ],
    // Directory would keep the pod from starting where there is none, and the rollout with it.
    volumes: [{ name: volume, hostPath: { path: directory, type: 'DirectoryOrCreate' } }],
  };
}
