import type { KubernetesObject } from '../../../cluster/api/api.ts';
import type { Member } from '../../../cluster/members/member.ts';
import { fieldOf, stringOf } from '../../../text/json.ts';
import {
  ADVERTISED,
  directoryOf,
  isOnLoopbackAlone,
  otherAddress,
  RANCHER_FILES,
  type EtcdNode,
} from './etcd-nodes.ts';

/** What set up a control plane, by which it is known where the node has its certificates. */
type Distribution = 'kubeadm' | 'k3s' | 'RKE2' | 'k0s';

/** A control plane whose etcd runs on its nodes, outside of any pod that a drain would evict. */
export interface ControlPlane {
  readonly distribution: Distribution;
  /** Those that run a member, by name. */
  readonly nodes: readonly string[];
  readonly settings: EtcdOnNode;
  /** Where members are reached that don't listen at their node's own address: host:port, by node. */
  readonly addresses: Readonly<Record<string, string>>;
  /** Why the guard could not ask it, each with what to do. */
  readonly obstacles: readonly string[];
}

/** How the etcd of a node is found, and reached from others. */
export interface EtcdOnNode {
  /** The label that its nodes have. */
  readonly nodeLabel: string;
  /** Where the files are; each is relative to it. */
  readonly directory: string;
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** The name in its certificate, where that is not the node's address. */
  readonly serverName?: string;
}

const CONTROL_PLANE_LABEL = 'node-role.kubernetes.io/control-plane';

const OF_RANCHER = {
  nodeLabel: 'node-role.kubernetes.io/etcd',
  // It ends with the CA. server-ca.crt has nothing else, but is the user etcd's alone with RKE2's profile cis.
  ca: 'client.crt',
  cert: 'client.crt',
  key: 'client.key',
};

export const SETTINGS: Readonly<Record<Distribution, EtcdOnNode>> = {
  kubeadm: {
    nodeLabel: CONTROL_PLANE_LABEL,
    directory: '/etc/kubernetes/pki/etcd',
    ca: 'ca.crt',
    cert: 'healthcheck-client.crt',
    key: 'healthcheck-client.key',
  },
  k3s: { ...OF_RANCHER, directory: `/var/lib/rancher/k3s/${RANCHER_FILES}` },
  RKE2: { ...OF_RANCHER, directory: `/var/lib/rancher/rke2/${RANCHER_FILES}` },
  k0s: {
    nodeLabel: CONTROL_PLANE_LABEL,
    directory: '/var/lib/k0s/pki',
    ca: 'etcd/ca.crt',
    cert: 'apiserver-etcd-client.crt',
    key: 'apiserver-etcd-client.key',
    serverName: 'localhost',
  },
};

/** By the etcd members of kube-system and the cluster's nodes, which may be unknown; null: it is none of these. */
export function controlPlaneOf(
  members: readonly Member[],
  nodes: readonly KubernetesObject[],
): ControlPlane | null {
  const staticPods = members.filter(({ pod }) => pod.mirror && pod.nodeName !== null);
  const distribution = distributionOf(nodes, staticPods[0]);
  if (distribution === null) return null;
  const settings = SETTINGS[distribution];
  const found = etcdNodes(staticPods, nodes, settings).toSorted((a, b) =>
    a.name < b.name ? -1 : 1,
  );
  if (found.length === 0) return null;
  const directories = Map.groupBy(found, (one) => directoryOf(one) ?? settings.directory);
  const [directory = settings.directory] = directories.keys();
  const addresses = found.map((one) => [one.name, otherAddress(one)]);
  return {
    distribution,
    nodes: found.map(({ name }) => name),
    settings: { ...settings, directory },
    addresses: Object.fromEntries(addresses.filter(([, address]) => address !== null)),
    obstacles: [
      ...(directories.size > 1 ? [severalPlaces(directories)] : []),
      ...found.flatMap((one) => obstaclesOn(one, settings)),
    ],
  };
}

/** Those of its static pods, or else those with the label. */
function etcdNodes(
  staticPods: readonly Member[],
  nodes: readonly KubernetesObject[],
  { nodeLabel }: EtcdOnNode,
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

function severalPlaces(directories: ReadonlyMap<string, readonly EtcdNode[]>): string {
  const places = [...directories].map(
    ([path, nodes]) => `${path} on ${nodes.map(({ name }) => name).join(', ')}`,
  );
  return `the guard can be given one folder, and etcd's certificates are in ${places.join('; ')}: set up these nodes alike`;
}

function obstaclesOn(one: EtcdNode, { nodeLabel }: EtcdOnNode): readonly string[] {
  const { name, node } = one;
  const lacksLabel = node !== null && node.metadata.labels?.[nodeLabel] === undefined;
  return [
    isOnLoopbackAlone(one) &&
      `on ${name} it listens on loopback alone, where no other node reaches it: add the node's address to --listen-client-urls`,
    lacksLabel && `${name} lacks the label of such nodes: kubectl label node ${name} ${nodeLabel}=`,
  ].filter((obstacle) => obstacle !== false);
}

/** By what kubelets call their version, as `v1.34.1+k3s1`, or else by what only its static pods have. */
function distributionOf(
  nodes: readonly KubernetesObject[],
  staticPod?: Member,
): Distribution | null {
  const versions = nodes.map(({ status }) =>
    fieldOf(fieldOf(status, 'nodeInfo'), 'kubeletVersion'),
  );
  const named = (['k3s', 'RKE2', 'k0s'] as const).find((name) =>
    versions.some((version) => stringOf(version).includes(`+${name.toLowerCase()}`)),
  );
  if (named !== undefined || staticPod === undefined) return named ?? null;
  const { pod, settings } = staticPod;
  if ('etcd.k3s.io/initial' in pod.annotations) return 'RKE2';
  if (settings.hidden?.includes('/rke2/') === true) return 'RKE2';
  return ADVERTISED in pod.annotations ? 'kubeadm' : null;
}
