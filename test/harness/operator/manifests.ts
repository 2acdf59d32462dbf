import { getClaimName } from '../kubernetes/claims.ts';
import { claim } from '../workloads/etcd-pods.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';

export const GROUP = 'operator.example.test';
export const API_VERSION = `${GROUP}/v1`;
export const CLUSTERS = `/apis/${API_VERSION}/namespaces/default/etcdclusters`;
export const MEMBERS = `/apis/${API_VERSION}/namespaces/default/etcdmembers`;
export const FINALIZER = `${GROUP}/teardown`;
export const CLUSTER_LABEL = `${GROUP}/cluster`;

export const OPERATOR = {
  user: 'system:serviceaccount:operator:operator',
  groups: ['system:serviceaccounts', 'system:serviceaccounts:operator'],
};

/** The operator's two CRDs and its rights. */
export const INSTALLATION: readonly unknown[] = [
  buildCrd('EtcdCluster'),
  buildCrd('EtcdMember'),
  {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRole',
    metadata: { name: 'operator' },
    rules: [
      {
        apiGroups: [''],
        resources: ['pods', 'persistentvolumeclaims', 'services'],
        verbs: ['get', 'list', 'create', 'delete'],
      },
      {
        apiGroups: [GROUP],
        resources: ['etcdclusters', 'etcdmembers'],
        verbs: ['list', 'create', 'patch', 'delete'],
      },
      {
        apiGroups: [GROUP],
        resources: ['etcdclusters/status', 'etcdmembers/status'],
        verbs: ['update', 'patch'],
      },
    ],
  },
  {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRoleBinding',
    metadata: { name: 'operator' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'operator' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'operator', name: 'operator' }],
  },
];

export function buildCrd(kind: string, group = GROUP): unknown {
  const plural = `${kind.toLowerCase()}s`;
  const schema = {
    openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
  };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: 'Namespaced',
      names: { kind, plural },
      versions: [{ name: 'v1', served: true, storage: true, schema, subresources: { status: {} } }],
    },
  };
}

function ownedBy(kind: string, { metadata: { name, uid } }: KubeObject): readonly unknown[] {
  return [{ apiVersion: API_VERSION, kind, name, uid, controller: true, blockOwnerDeletion: true }];
}

export function buildService(cluster: KubeObject, { hasPorts }: { hasPorts: boolean }): unknown {
  const { name } = cluster.metadata;
  const ports = [
    { name: 'client', port: 2379 },
    { name: 'peer', port: 2380 },
  ];
  return {
    metadata: { name, ownerReferences: ownedBy('EtcdCluster', cluster) },
    spec: { clusterIP: 'None', selector: { [CLUSTER_LABEL]: name }, ...(hasPorts && { ports }) },
  };
}

/** `peers` are the members that it joins; without any it founds the cluster. */
export function buildMember(
  cluster: KubeObject,
  member: { readonly name: string; readonly nodeName: string; readonly peers: readonly string[] },
): unknown {
  const { name, ...spec } = member;
  const labels = { [CLUSTER_LABEL]: cluster.metadata.name };
  return {
    apiVersion: API_VERSION,
    kind: 'EtcdMember',
    metadata: { name, labels, ownerReferences: ownedBy('EtcdCluster', cluster) },
    spec,
  };
}

export function buildClaim(member: KubeObject, { hasLabels }: { hasLabels: boolean }): unknown {
  const name = getClaimName(member.metadata.name);
  const labels = hasLabels ? { ...member.metadata.labels, 'app.kubernetes.io/name': 'etcd' } : {};
  return {
    ...claim(name),
    metadata: { name, labels, ownerReferences: ownedBy('EtcdMember', member) },
  };
}

export function buildPod(
  member: KubeObject,
  { nodeName, peers }: { readonly nodeName: string; readonly peers: readonly string[] },
): unknown {
  const { name, labels = {} } = member.metadata;
  const subdomain = labels[CLUSTER_LABEL];
  const initialCluster = [...peers, name].map((one) => `${one}=http://${one}.${subdomain}:2380`);
  const container = {
    name: 'etcd',
    image: 'etcd:test',
    command: ['etcd'],
    args: [
      `--name=${name}`,
      '--data-dir=/var/lib/etcd/data',
      '--listen-client-urls=http://0.0.0.0:2379',
      '--listen-peer-urls=http://0.0.0.0:2380',
      `--advertise-client-urls=http://${name}.${subdomain}:2379`,
      `--initial-advertise-peer-urls=http://${name}.${subdomain}:2380`,
      `--initial-cluster=${initialCluster.join(',')}`,
      `--initial-cluster-state=${peers.length === 0 ? 'new' : 'existing'}`,
      // Otherwise each change of the member list waits five seconds for the one before.
      '--strict-reconfig-check=false',
    ],
    ports: [
      { name: 'client', containerPort: 2379 },
      { name: 'peer', containerPort: 2380 },
    ],
    volumeMounts: [{ name: 'data', mountPath: '/var/lib/etcd' }],
  };
  return {
    metadata: {
      name,
      // Operators label each pod with its member, too; a selector must not take that label.
      labels: { ...labels, [`${GROUP}/member`]: name },
      ownerReferences: ownedBy('EtcdMember', member),
    },
    spec: {
      nodeName,
      hostname: name,
      subdomain,
      containers: [container],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: getClaimName(name) } }],
    },
  };
}
