import { recordOf, stringOf, type Json } from '../../../text/json.ts';
import {
  ADVERTISED,
  directoryOf,
  isOnLoopbackAlone,
  lacksLabel,
  nameOf,
  otherAddress,
  RANCHER_FILES,
  type EtcdNode,
} from './etcd-nodes.ts';
import { labelsOf, type Member } from '../../../cluster/members/member.ts';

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
const ETCD_LABEL = 'node-role.kubernetes.io/etcd';

const OF_RANCHER = {
  nodeLabel: ETCD_LABEL,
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

/** What their kubelets call their version: `v1.34.1+k3s1`. */
const BY_VERSION: readonly (readonly [RegExp, Distribution])[] = [
  [/\+k3s/, 'k3s'],
  [/\+rke2/, 'RKE2'],
  [/\+k0s/, 'k0s'],
];

/** By the etcd members of kube-system and the cluster's nodes, which may be unknown; null: it is none of these. */
export function controlPlaneOf(
  members: readonly Member[],
  nodes: readonly Json[],
): ControlPlane | null {
  const staticPods = members.filter(({ pod }) => pod.mirror && pod.nodeName !== null);
  const [first] = staticPods;
  const distribution = distributionOf(nodes) ?? (first === undefined ? null : managerOf(first));
  if (distribution === null) return null;
  const settings = SETTINGS[distribution];
  const found = etcdNodes(staticPods, nodes, settings.nodeLabel);
  if (found.length === 0) return null;
  const directories = Map.groupBy(found, (one) => directoryOf(one) ?? settings.directory);
  const [directory = settings.directory] = directories.keys();
  return {
    distribution,
    nodes: found.map(({ name }) => name),
    settings: { ...settings, directory },
    addresses: addressesOf(found),
    obstacles: [
      ...(directories.size > 1 ? [severalPlaces(directories)] : []),
      ...found.flatMap((one) => obstaclesOn(one, settings)),
    ],
  };
}

/** Those of its static pods, or else those with the label; by name. */
function etcdNodes(
  staticPods: readonly Member[],
  nodes: readonly Json[],
  label: string,
): readonly EtcdNode[] {
  const byName = new Map(nodes.map((node) => [nameOf(node), node]));
  const found =
    staticPods.length === 0
      ? nodes
          .filter((node) => Object.hasOwn(labelsOf(node), label))
          .map((node) => ({ name: nameOf(node), node, member: null }))
      : staticPods.map((member) => {
          const name = member.pod.nodeName ?? '';
          return { name, node: byName.get(name) ?? null, member };
        });
  return found.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

function addressesOf(nodes: readonly EtcdNode[]): ControlPlane['addresses'] {
  const all = nodes.map((one) => [one.name, otherAddress(one)] as const);
  return Object.fromEntries(
    all.flatMap(([name, address]) => (address === null ? [] : [[name, address]])),
  );
}

function severalPlaces(directories: ReadonlyMap<string, readonly EtcdNode[]>): string {
  const places = [...directories].map(
    ([path, nodes]) => `${path} on ${nodes.map(({ name }) => name).join(', ')}`,
  );
  return `the guard can be given one folder, and etcd's certificates are in ${places.join('; ')}: set up these nodes alike`;
}

function obstaclesOn(one: EtcdNode, { nodeLabel }: EtcdOnNode): readonly string[] {
  return [
    ...(isOnLoopbackAlone(one)
      ? [
          `on ${one.name} it listens on loopback alone, where no other node reaches it: add the node's address to --listen-client-urls`,
        ]
      : []),
    ...(lacksLabel(one, nodeLabel)
      ? [`${one.name} lacks the label of such nodes: kubectl label node ${one.name} ${nodeLabel}=`]
      : []),
  ];
}

function distributionOf(nodes: readonly Json[]): Distribution | null {
  const versions = nodes.map((node) =>
    stringOf(recordOf(recordOf(node['status'])['nodeInfo'])['kubeletVersion']),
  );
  const found = BY_VERSION.find(([pattern]) => versions.some((version) => pattern.test(version)));
  return found?.[1] ?? null;
}

/** By what only its static pods have. */
function managerOf({ pod, settings }: Member): Distribution | null {
  if ('etcd.k3s.io/initial' in pod.annotations) return 'RKE2';
  if (settings.hidden?.includes('/rke2/') === true) return 'RKE2';
  const isKubeadm = ADVERTISED in pod.annotations;
  return isKubeadm ? 'kubeadm' : null;
}
