/*
 * Builds the manifests with which `etcd-guard init` protects a control plane's etcd. A drain does not evict these
 * members, so each of their nodes gets a stand-in: an idle pod whose eviction tells etcd-guard that the node is being
 * drained.
 */
import type { Json } from '../../text/json.ts';
import { CONTROL_PLANE_NAMESPACE } from '../../kubernetes/guards/names.ts';
import { extendLastApplied } from '../last-applied.ts';
import type { ControlPlane, NodeEtcdSettings } from './distributions.ts';
import { buildNamespace, PROTECTED_NAMESPACE_LABELS } from './guard-objects.ts';
import type { Deployment, Namespace } from '../../objects/kinds.ts';

const NAME = 'etcd-stand-in';
const LABELS = { 'app.kubernetes.io/name': NAME };
const PRIVILEGED_LABELS = {
  'pod-security.kubernetes.io/enforce': 'privileged',
  'pod-security.kubernetes.io/warn': 'privileged',
};

/**
 * Tolerations for control-plane nodes. The cordon taint is left out, so that a drained node gets no
 * new stand-in.
 */
const ROLE_TOLERATIONS = [
  { key: 'node-role.kubernetes.io/control-plane', operator: 'Exists' },
  { key: 'node-role.kubernetes.io/master', operator: 'Exists' },
  { key: 'node-role.kubernetes.io/etcd', operator: 'Exists' },
  { key: 'CriticalAddonsOnly', operator: 'Exists' },
];

/** The tolerations of etcd-guard's own pods as shipped, by which they leave a lost node before other pods do. */
const LOST_NODE_TOLERATIONS = ['not-ready', 'unreachable'].map((condition) => ({
  key: `node.kubernetes.io/${condition}`,
  operator: 'Exists',
  effect: 'NoExecute',
  tolerationSeconds: 30,
}));

/** Tolerations that keep a stand-in on an unhealthy node, because the node's etcd member may still be healthy. */
const NODE_CONDITION_TOLERATIONS = [
  { key: 'node.kubernetes.io/not-ready', operator: 'Exists', effect: 'NoExecute' },
  { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute' },
  { key: 'node.kubernetes.io/disk-pressure', operator: 'Exists', effect: 'NoSchedule' },
  { key: 'node.kubernetes.io/memory-pressure', operator: 'Exists', effect: 'NoSchedule' },
  { key: 'node.kubernetes.io/pid-pressure', operator: 'Exists', effect: 'NoSchedule' },
];

/** Builds the stand-in pods for a control plane's members, with their namespace and EtcdGuard. */
export function buildStandInObjects({ nodes, settings, addresses }: ControlPlane): readonly Json[] {
  const namespace = CONTROL_PLANE_NAMESPACE;
  const { serverName } = settings;
  return [
    buildNamespace(namespace, { ...PROTECTED_NAMESPACE_LABELS, ...PRIVILEGED_LABELS }),
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: NAME, namespace, labels: LABELS },
      spec: {
        replicas: nodes.length,
        selector: { matchLabels: LABELS },
        strategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 1, maxSurge: 0 } },
        template: { metadata: { labels: LABELS }, spec: buildStandInPodSpec(settings) },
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

/**
 * Builds a PodDisruptionBudget that lets fewer than half of the members be drained at a time, even while
 * etcd-guard is down.
 */
export function buildStandInDisruptionBudget({ nodes }: ControlPlane): Json {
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

function buildStandInPodSpec({ nodeLabel }: NodeEtcdSettings): Json {
  return {
    hostNetwork: true,
    priorityClassName: 'system-node-critical',
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    affinity: {
      ...buildNodeAffinity(nodeLabel),
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [
          { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: LABELS } },
        ],
      },
    },
    tolerations: [...ROLE_TOLERATIONS, ...NODE_CONDITION_TOLERATIONS],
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

function buildNodeAffinity(...anyOfLabels: readonly string[]): Json {
  const terms = anyOfLabels.map((key) => ({ matchExpressions: [{ key, operator: 'Exists' }] }));
  const required = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } };
  return { nodeAffinity: required };
}

/**
 * Labels of EKS, GKE and AKS workers. These platforms have no control-plane nodes, so etcd-guard
 * must stay schedulable on their workers.
 */
const MANAGED_WORKER_LABELS = [
  'eks.amazonaws.com/nodegroup',
  'cloud.google.com/gke-boot-disk',
  'kubernetes.azure.com/agentpool',
];

/** Where the node's certificate directory is mounted in etcd-guard's container. */
const CERT_MOUNT_PATH = '/etc/etcd-guard/node';

/**
 * Builds etcd-guard's own Namespace and Deployment, changed so that etcd-guard can reach etcd on the
 * nodes. `live` holds the objects that are installed now.
 */
export function buildWebhookInstallPatches(
  { settings }: ControlPlane,
  live: { readonly namespace: Namespace | null; readonly deployment: Deployment },
): readonly Json[] {
  const ownMetadata = { name: 'etcd-guard', namespace: 'etcd-guard' };
  return [
    buildNamespace(ownMetadata.namespace, PRIVILEGED_LABELS, live.namespace),
    extendLastApplied(live.deployment, {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: ownMetadata,
      spec: {
        progressDeadlineSeconds: 120,
        template: { spec: buildWebhookPodSpec(settings, getWebhookArgs(live.deployment)) },
      },
    }),
  ];
}

function getWebhookArgs({ spec }: Deployment): readonly string[] {
  const webhookContainer = spec?.template?.spec?.containers?.find(({ name }) => name === 'etcd-guard');
  return (webhookContainer?.args ?? []).filter((arg) => !arg.startsWith('--control-plane-'));
}

function buildWebhookPodSpec(settings: NodeEtcdSettings, args: readonly string[]): Json {
  const { nodeLabel, directory, ca, cert, key } = settings;
  const volume = 'node-etcd';
  return {
    affinity: buildNodeAffinity(nodeLabel, ...MANAGED_WORKER_LABELS),
    tolerations: [...LOST_NODE_TOLERATIONS, ...ROLE_TOLERATIONS],
    // Only root can read the node's certificate files. The container still has no capabilities.
    securityContext: {
      runAsNonRoot: false,
      runAsUser: 0,
      runAsGroup: 0,
      // SELinux denies ordinary containers access to the files.
      seLinuxOptions: { type: 'spc_t' },
    },
    containers: [
      {
        name: 'etcd-guard',
        args: [
          ...args,
          `--control-plane-ca=${CERT_MOUNT_PATH}/${ca}`,
          `--control-plane-cert=${CERT_MOUNT_PATH}/${cert}`,
          `--control-plane-key=${CERT_MOUNT_PATH}/${key}`,
        ],
        volumeMounts: [{ name: volume, mountPath: CERT_MOUNT_PATH, readOnly: true }],
      },
    ],
    // Not type Directory: on a node that lacks the directory, the pod would not start and the rollout would stall.
    volumes: [{ name: volume, hostPath: { path: directory, type: 'DirectoryOrCreate' } }],
  };
}
