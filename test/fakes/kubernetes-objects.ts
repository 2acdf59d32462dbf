/** The options of a pod in a test. By default it is `default/NAME` of app etcd, running at its own IP. */
export interface PodOptions {
  readonly uid?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly ip?: string | null;
  readonly terminating?: boolean;
  /** The name of the pod's StatefulSet or other owner. */
  readonly owner?: string;
  readonly ownerKind?: string;
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly status?: Readonly<Record<string, unknown>>;
}

const STARTED = '2026-03-04T05:06:07Z';

/** A pod as the API server gives it. */
export function podObject(name: string, options: PodOptions = {}) {
  const { uid = `uid-of-${name}`, labels = { app: 'etcd' }, annotations = {} } = options;
  const { ip = getIp(name), terminating = false, spec, status } = options;
  const metadata = {
    name,
    namespace: 'default',
    uid,
    labels,
    annotations,
    ...ownedBy(options),
  };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: terminating ? { ...metadata, deletionTimestamp: STARTED } : metadata,
    spec: {
      nodeName: `node-of-${name}`,
      containers: [{ name: 'etcd', ports: [{ name: 'client', containerPort: 2379 }] }],
      ...spec,
    },
    status: {
      ...(ip === null ? { phase: 'Pending' } : { phase: 'Running', podIP: ip }),
      containerStatuses: [{ name: 'etcd', state: { running: { startedAt: STARTED } } }],
      ...status,
    },
  };
}

function ownedBy({ owner: name, ownerKind: kind = 'StatefulSet' }: PodOptions) {
  if (name === undefined) return {};
  const reference = {
    apiVersion: 'apps/v1',
    kind,
    name,
    uid: `uid-of-set-${name}`,
    controller: true,
  };
  return { ownerReferences: [reference] };
}

/** `10.0.0.N` for `etcd-N` */
export function getIp(pod: string): string {
  return `10.0.0.${/\d+$/.exec(pod)?.[0] ?? '99'}`;
}

/** A guard `default/etcd` of app etcd, unless told otherwise. */
export function guardObject({
  name = 'etcd',
  spec = {},
  status,
}: {
  readonly name?: string;
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly status?: Readonly<Record<string, unknown>>;
} = {}) {
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace: 'default', generation: 1 },
    spec: { selector: { matchLabels: { app: 'etcd' } }, ...spec },
    ...(status !== undefined && { status }),
  };
}

export function nodeObject(
  name: string,
  {
    ready = true,
    cordoned = false,
    outOfService = false,
  }: {
    readonly ready?: boolean;
    readonly cordoned?: boolean;
    readonly outOfService?: boolean;
  } = {},
) {
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name },
    spec: {
      ...(cordoned && { unschedulable: true }),
      ...(outOfService && {
        taints: [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }],
      }),
    },
    status: { conditions: [{ type: 'Ready', status: ready ? 'True' : 'Unknown' }] },
  };
}

/** Returns a StatefulSet `default/NAME` for tests in which only the number of replicas matters. */
export function statefulSetObject(name: string, replicas: number) {
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name, namespace: 'default', uid: `uid-of-set-${name}` },
    spec: { replicas },
  };
}

/** Returns a PVC `default/NAME`, which is bound by default. */
export function claimObject(
  name: string,
  {
    terminating = false,
    phase = 'Bound',
    owner,
    labels,
  }: {
    readonly labels?: Readonly<Record<string, string>>;
    readonly terminating?: boolean;
    readonly phase?: 'Bound' | 'Pending' | 'Lost';
    readonly owner?: Readonly<Record<'kind' | 'name' | 'uid', string>> & { apiVersion?: string };
  } = {},
) {
  const apiVersion = owner?.kind === 'StatefulSet' ? 'apps/v1' : 'v1';
  const metadata = {
    name,
    namespace: 'default',
    uid: `uid-of-${name}`,
    ...(labels !== undefined && { labels }),
    ...(terminating && { deletionTimestamp: STARTED }),
    ...(owner !== undefined && { ownerReferences: [{ apiVersion, ...owner }] }),
  };
  const spec = phase === 'Pending' ? {} : { volumeName: `pv-of-${name}` };
  return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec, status: { phase } };
}

/** The `status.volumes` of a guard that has seen these pods answer from their claims. */
export function recordClaims(pods: readonly string[]): Readonly<Record<string, unknown>> {
  const records = pods.map((pod, at) => [
    `uid-of-data-${pod}`,
    { pod, claim: `data-${pod}`, member: `a${at + 1}`, clusterId: 'c1', raftIndex: '5' },
  ]);
  return Object.fromEntries(records);
}

/** The spec of a pod that has its data on a claim, as StatefulSets make it: `data-etcd-0`. */
export function claimingSpec(pod: string, claim = `data-${pod}`) {
  return {
    nodeName: `node-of-${pod}`,
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: claim } }],
    containers: [
      {
        name: 'etcd',
        image: 'etcd:test',
        args: ['--data-dir=/data/etcd'],
        ports: [{ name: 'client', containerPort: 2379 }],
        volumeMounts: [{ name: 'data', mountPath: '/data' }],
      },
    ],
  };
}

/** Like `claimingSpec`, but only the file `etcd.yaml` of the ConfigMap `etcd` says where the data is. */
export function configFileSpec(pod: string) {
  const { containers, volumes, ...spec } = claimingSpec(pod);
  return {
    ...spec,
    volumes: [...volumes, { name: 'config', configMap: { name: 'etcd' } }],
    containers: containers.map((container) => ({
      ...container,
      args: ['--config-file=/config/etcd.yaml'],
      volumeMounts: [...container.volumeMounts, { name: 'config', mountPath: '/config' }],
    })),
  };
}

/** The ConfigMap of `configFileSpec`. */
export function configFileObject(dataDir: string) {
  const metadata = { name: 'etcd', namespace: 'default' };
  return {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata,
    data: { 'etcd.yaml': `data-dir: ${dataDir}` },
  };
}

export function secretObject(name: string, data: Readonly<Record<string, string>>) {
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name, namespace: 'default' },
    data: Object.fromEntries(Object.entries(data).map(([key, text]) => [key, Buffer.from(text).toString('base64')])),
  };
}

/** Returns a namespace. By default it has the labels that the webhook selects. */
export function namespaceObject(
  name: string,
  labels: Readonly<Record<string, string>> = { 'etcd-guard.io/protect': 'enabled' },
) {
  return { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } };
}

/** The webhook's configuration as it is shipped, with another namespaceSelector where one is given. */
export function webhookObject(
  namespaceSelector: unknown = {
    matchExpressions: [
      { key: 'etcd-guard.io/protect', operator: 'In', values: ['enabled'] },
      { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: ['etcd-guard'] },
    ],
  },
) {
  const asked = [
    { apiGroups: [''], apiVersions: ['v1'], operations: ['DELETE'], resources: ['pods'] },
    { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods/eviction'] },
  ];
  return {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: 'etcd-guard' },
    webhooks: [{ name: 'pods.etcd-guard.io', rules: asked, namespaceSelector }],
  };
}

/** Returns an up-to-date EtcdGuard status in which these pods are healthy. */
export function statusWith(pods: readonly string[]): Readonly<Record<string, unknown>> {
  const members = pods.map((pod) => ({ pod, health: 'Healthy' }));
  return { observedGeneration: 1, members, quorumSeenTime: '2026-03-04T05:06:07Z' };
}

/** Part of the spec of a pod whose data outlives it, without a claim to read. */
export const ON_HOST_PATH = {
  volumes: [{ name: 'data', hostPath: { path: '/var/lib/etcd' } }],
  containers: claimingSpec('').containers,
};
