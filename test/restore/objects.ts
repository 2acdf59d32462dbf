import type { Claim, Container, Pod, StatefulSet } from '../../src/repair/objects.ts';
import { findEtcd, findMember, type Member } from '../../src/restore/plan/members.ts';
import type { Target } from '../../src/restore/plan/recovery-steps.ts';
import type { Settings } from '../../src/restore/plan/settings.ts';

export const IMAGE = 'example.com/etcd:v3';
export const ETCD: Container = { name: 'etcd', image: IMAGE, volumeMounts: [{ name: 'data', mountPath: '/data' }] };

export function buildStatefulSet(spec: object = {}, metadata: object = {}): StatefulSet {
  return {
    metadata: { name: 'kv', generation: 1, ...metadata },
    spec: {
      replicas: 3,
      selector: { matchLabels: { app: 'kv' } },
      podManagementPolicy: 'Parallel',
      template: { spec: { containers: [ETCD] } },
      volumeClaimTemplates: [{ metadata: { name: 'data' } }],
      ...spec,
    },
    status: { replicas: 3, observedGeneration: 1, updateRevision: 'r1' },
  };
}

export function buildPod(name: string, container: Partial<Container> = {}, metadata: object = {}): Pod {
  return {
    metadata: { name, uid: `uid-${name}`, labels: { 'controller-revision-hash': 'r1' }, ...metadata },
    spec: {
      containers: [{ ...ETCD, ...container }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: `data-${name}` } }],
    },
    status: { phase: 'Running' },
  };
}

export function buildClaim(pod: string, metadata: object = {}): Claim {
  return {
    metadata: { name: `data-${pod}`, ...metadata },
    spec: { volumeName: `pv-${pod}` },
    status: { phase: 'Bound' },
  };
}

export function buildMember(container: Partial<Container> = {}, metadata: object = {}): Member {
  const pod = buildPod('kv-0', container, metadata);
  const member = findMember(findEtcd(buildStatefulSet(), { kind: 'list' }, null), 'kv-0', [pod]);
  if (member === undefined) throw new Error('the pod has no etcd container');
  return member;
}

export const TARGET: Target = {
  name: 'kv',
  run: '1',
  kubectl: 'kubectl -n ns',
  formatCommand: (...options) => ['etcd-guard restore kv -n ns', ...options].join(' '),
};

export const SETTINGS: Omit<Settings, 'layout' | 'peerUrls'> = {
  clientFlags: [],
  initialPeers: [],
  quota: null,
  forcesNewCluster: false,
  removesMemberOnStop: false,
  restoresItself: false,
};
