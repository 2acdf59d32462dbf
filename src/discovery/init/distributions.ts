import type { Stored } from '../../kubernetes/api/api.ts';
import type { Member } from '../../kubernetes/members/member.ts';
import {
  ADVERTISED_URLS_ANNOTATION,
  findCertDirectory,
  isLoopbackOnly,
  findCustomAddress,
  RANCHER_CERT_DIRECTORY,
  type EtcdNode,
} from './etcd-nodes.ts';
import type { Node } from '../../objects/kinds.ts';

/** The Kubernetes distribution, which determines where a node keeps its certificates. */
type Distribution = 'kubeadm' | 'k3s' | 'RKE2' | 'k0s';

/** A control plane whose etcd runs on its nodes, not in pods that a drain would evict. */
export interface ControlPlane {
  readonly distribution: Distribution;
  /** The names of the nodes that run a member, sorted. */
  readonly nodes: readonly string[];
  readonly settings: NodeEtcdSettings;
  /**
   * Each member's host:port, by node name. Members that listen on their node's address with the default port are left
   * out.
   */
  readonly addresses: Readonly<Record<string, string>>;
  /** The reasons why etcd-guard would be unable to reach this etcd, each with its fix. */
  readonly obstacles: readonly string[];
}

/** How to find a distribution's etcd nodes and connect to their members. */
export interface NodeEtcdSettings {
  /** The label of the nodes that run etcd. */
  readonly nodeLabel: string;
  /** The certificate directory. The file names below are relative to it. */
  readonly directory: string;
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** The name in the server certificate, if it is not the node's address. */
  readonly serverName?: string;
}

const CONTROL_PLANE_LABEL = 'node-role.kubernetes.io/control-plane';

/** The settings that k3s and RKE2 have in common. */
const RANCHER_SETTINGS = {
  nodeLabel: 'node-role.kubernetes.io/etcd',
  // client.crt also serves as the CA file, because it ends with the CA certificate. The usual CA file, server-ca.crt,
  // can be read only by the etcd user under RKE2's cis profile.
  ca: 'client.crt',
  cert: 'client.crt',
  key: 'client.key',
};

export const SETTINGS_BY_DISTRIBUTION: Readonly<Record<Distribution, NodeEtcdSettings>> = {
  kubeadm: {
    nodeLabel: CONTROL_PLANE_LABEL,
    directory: '/etc/kubernetes/pki/etcd',
    ca: 'ca.crt',
    cert: 'healthcheck-client.crt',
    key: 'healthcheck-client.key',
  },
  k3s: { ...RANCHER_SETTINGS, directory: `/var/lib/rancher/k3s/${RANCHER_CERT_DIRECTORY}` },
  RKE2: { ...RANCHER_SETTINGS, directory: `/var/lib/rancher/rke2/${RANCHER_CERT_DIRECTORY}` },
  k0s: {
    nodeLabel: CONTROL_PLANE_LABEL,
    directory: '/var/lib/k0s/pki',
    ca: 'etcd/ca.crt',
    cert: 'apiserver-etcd-client.crt',
    key: 'apiserver-etcd-client.key',
    serverName: 'localhost',
  },
};

/**
 * Detects the control plane from the etcd members in kube-system and from the nodes. `nodes` is empty if they can't be
 * read. Returns null if the distribution is not recognised.
 */
export function detectControlPlane(members: readonly Member[], nodes: readonly Stored<Node>[]): ControlPlane | null {
  const staticPods = members.filter(({ pod }) => pod.mirror && pod.nodeName !== null);
  const distribution = detectDistribution(nodes, staticPods[0]);
  if (distribution === null) return null;
  const settings = SETTINGS_BY_DISTRIBUTION[distribution];
  const etcdNodes = findEtcdNodes(staticPods, nodes, settings).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  if (etcdNodes.length === 0) return null;
  const directories = Map.groupBy(etcdNodes, (etcdNode) => findCertDirectory(etcdNode) ?? settings.directory);
  const [directory = settings.directory] = directories.keys();
  const addresses = etcdNodes.map((etcdNode) => [etcdNode.name, findCustomAddress(etcdNode)]);
  return {
    distribution,
    nodes: etcdNodes.map(({ name }) => name),
    settings: { ...settings, directory },
    addresses: Object.fromEntries(addresses.filter(([, address]) => address !== null)),
    obstacles: [
      ...(directories.size > 1 ? [describeDirectoryMismatch(directories)] : []),
      ...etcdNodes.flatMap((etcdNode) => listNodeObstacles(etcdNode, settings)),
    ],
  };
}

/** Returns the nodes of the static pods. Without static pods, returns the nodes that have the distribution's label. */
function findEtcdNodes(
  staticPods: readonly Member[],
  nodes: readonly Stored<Node>[],
  { nodeLabel }: NodeEtcdSettings,
): readonly EtcdNode[] {
  if (staticPods.length === 0) {
    const labelled = nodes.filter(({ metadata }) => metadata.labels?.[nodeLabel] !== undefined);
    return labelled.map((node) => ({ name: node.metadata.name, node, member: null }));
  }
  return staticPods.map((member) => {
    const name = member.pod.nodeName ?? '';
    return { name, node: nodes.find(({ metadata }) => metadata.name === name) ?? null, member };
  });
}

function describeDirectoryMismatch(directories: ReadonlyMap<string, readonly EtcdNode[]>): string {
  const locations = [...directories].map(([path, nodes]) => `${path} on ${nodes.map(({ name }) => name).join(', ')}`);
  return `etcd-guard can mount only one directory, but etcd's certificates are in ${locations.join('; ')}: use the same directory on all nodes`;
}

function listNodeObstacles(etcdNode: EtcdNode, { nodeLabel }: NodeEtcdSettings): readonly string[] {
  const { name, node } = etcdNode;
  const lacksLabel = node !== null && node.metadata.labels?.[nodeLabel] === undefined;
  return [
    isLoopbackOnly(etcdNode) &&
      `on ${name} it listens only on loopback, so no other node can reach it: add the node's address to --listen-client-urls`,
    lacksLabel && `${name} lacks the label of etcd nodes: kubectl label node ${name} ${nodeLabel}=`,
  ].filter((obstacle) => obstacle !== false);
}

/**
 * Detects the distribution from the kubelet version, such as `v1.34.1+k3s1`, or else from the
 * static pod.
 */
function detectDistribution(nodes: readonly Stored<Node>[], staticPod?: Member): Distribution | null {
  const versions = nodes.map(({ status }) => status?.nodeInfo?.kubeletVersion ?? '');
  const fromVersion = (['k3s', 'RKE2', 'k0s'] as const).find((name) =>
    versions.some((version) => version.includes(`+${name.toLowerCase()}`)),
  );
  if (fromVersion !== undefined || staticPod === undefined) return fromVersion ?? null;
  const { pod, settings } = staticPod;
  if ('etcd.k3s.io/initial' in pod.annotations) return 'RKE2';
  if (settings.unreadableConfigFile?.includes('/rke2/') === true) return 'RKE2';
  return ADVERTISED_URLS_ANNOTATION in pod.annotations ? 'kubeadm' : null;
}
