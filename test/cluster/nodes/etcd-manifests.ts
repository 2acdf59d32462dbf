import { stringify } from 'yaml';
import { writeKustomization } from '../driver/kustomization.ts';

/** How an etcd differs from deploy/etcd with one member on each node. */
export interface EtcdVariant {
  /** Leaves out its PodDisruptionBudget. */
  readonly withoutBudget?: boolean;
  /** Its pods stay on a lost node for Kubernetes' usual 300 s. */
  readonly withDefaultTolerations?: boolean;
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

export const ON_EMPTY_DIRS = [
  { op: 'remove', path: '/spec/volumeClaimTemplates' },
  { op: 'add', path: '/spec/template/spec/volumes', value: [{ name: 'data', emptyDir: {} }] },
];

function chooseImage(): object[] {
  const value = process.env['ETCD_IMAGE'];
  if (!value) return [];
  const patch = stringify([{ op: 'replace', path: '/spec/template/spec/containers/0/image', value }]);
  return [{ target: { kind: 'StatefulSet' }, patch }];
}

/** Writes a kustomization of etcd for a namespace, and returns its directory. */
export function writeEtcdManifests(
  namespace: string,
  { withoutBudget, withDefaultTolerations, patch }: EtcdVariant,
): string {
  return writeKustomization({
    namespace,
    resources: ['deploy/overlays/etcd/auto-protect'],
    components: ['deploy/etcd/components/one-per-node'],
    patches: [
      ...(withDefaultTolerations ? [] : [SHORT_TOLERATIONS]),
      ...(patch ? [{ target: { kind: 'StatefulSet' }, patch: stringify(patch) }] : []),
      ...chooseImage(),
      ...(withoutBudget ? [NO_BUDGET] : []),
    ],
  });
}
