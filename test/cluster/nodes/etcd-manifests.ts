import { stringify } from 'yaml';
import { writeKustomization } from '../driver/kustomization.ts';

/** How an etcd differs from deploy/etcd with one member on each node. */
export interface EtcdVariant {
  /** Leaves out its PodDisruptionBudget. */
  readonly withoutBudget?: boolean;
  /** Its pods stay on a lost node for Kubernetes' usual 300 s. */
  readonly withDefaultTolerations?: boolean;
  /** A JSON patch for its EtcdGuard. With one, etcd has TLS and its own EtcdGuard, instead of that of auto-protect. */
  readonly tlsGuardPatch?: readonly object[];
  /** Its headless Service lacks `publishNotReadyAddresses`. */
  readonly withReadyOnlyService?: boolean;
  /** A JSON patch for its StatefulSet. */
  readonly patch?: readonly object[];
}

/** Otherwise the pods of a lost node are deleted after 300 s. */
const SHORT_TOLERATIONS = {
  target: { kind: 'StatefulSet' },
  patch: stringify([
    {
      op: 'add',
      path: '/spec/template/spec/tolerations',
      value: ['not-ready', 'unreachable'].map((name) => ({
        key: `node.kubernetes.io/${name}`,
        operator: 'Exists',
        effect: 'NoExecute',
        tolerationSeconds: 5,
      })),
    },
  ]),
};

const NO_BUDGET = {
  target: { kind: 'PodDisruptionBudget' },
  patch: stringify({
    $patch: 'delete',
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'etcd' },
  }),
};

const READY_ONLY_SERVICE = {
  target: { kind: 'Service', name: 'etcd' },
  patch: stringify([{ op: 'remove', path: '/spec/publishNotReadyAddresses' }]),
};

export const ON_EMPTY_DIRS = [
  { op: 'remove', path: '/spec/volumeClaimTemplates' },
  { op: 'add', path: '/spec/template/spec/volumes', value: [{ name: 'data', emptyDir: {} }] },
];

export function setStorageClass(value: string): object[] {
  return [{ op: 'add', path: '/spec/volumeClaimTemplates/0/spec/storageClassName', value }];
}

export function runOnOneNode(node: string): object[] {
  return [
    { op: 'remove', path: '/spec/template/spec/affinity' },
    { op: 'add', path: '/spec/template/spec/nodeSelector', value: { 'kubernetes.io/hostname': node } },
  ];
}

/** Where deploy/etcd has ETCD_INITIAL_CLUSTER_STATE. */
const STATE = '/spec/template/spec/containers/0/env/12';
const FIND_STATE = { op: 'test', path: `${STATE}/name`, value: 'ETCD_INITIAL_CLUSTER_STATE' };

export const STATE_BY_FLAG = [
  FIND_STATE,
  { op: 'remove', path: STATE },
  { op: 'add', path: '/spec/template/spec/containers/0/args', value: ['--initial-cluster-state=new'] },
];

export function setStateAndStrategy(state: string, type: string): object[] {
  return [
    FIND_STATE,
    { op: 'replace', path: `${STATE}/value`, value: state },
    { op: 'add', path: '/spec/updateStrategy', value: { type } },
  ];
}

function chooseImage(): object[] {
  const value = process.env['ETCD_IMAGE'];
  if (!value) return [];
  const patch = stringify([{ op: 'replace', path: '/spec/template/spec/containers/0/image', value }]);
  return [{ target: { kind: 'StatefulSet' }, patch }];
}

/** Writes a kustomization of etcd for a namespace, and returns its directory. */
export function writeEtcdManifests(
  namespace: string,
  { withoutBudget, withDefaultTolerations, withReadyOnlyService, tlsGuardPatch, patch }: EtcdVariant,
): string {
  return writeKustomization({
    namespace,
    resources: [tlsGuardPatch ? 'deploy/overlays/etcd/tls' : 'deploy/overlays/etcd/auto-protect'],
    components: ['deploy/etcd/components/one-per-node'],
    patches: [
      ...chooseImage(),
      ...(withDefaultTolerations ? [] : [SHORT_TOLERATIONS]),
      ...(patch ? [{ target: { kind: 'StatefulSet' }, patch: stringify(patch) }] : []),
      ...(tlsGuardPatch ? [{ target: { kind: 'EtcdGuard' }, patch: stringify(tlsGuardPatch) }] : []),
      ...(withReadyOnlyService ? [READY_ONLY_SERVICE] : []),
      ...(withoutBudget ? [NO_BUDGET] : []),
    ],
  });
}
