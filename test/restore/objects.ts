import {
  findEtcd,
  requireMember,
  type Claim,
  type Container,
  type Member,
  type Pod,
  type StatefulSet,
} from '../../src/restore/plan/members.ts';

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
  return { metadata: { name: `data-${pod}`, ...metadata }, status: { phase: 'Bound' } };
}

export function buildMember(container: Partial<Container> = {}, metadata: object = {}): Member {
  return requireMember(findEtcd(buildStatefulSet(), { kind: 'list' }, null), 'kv-0', [
    buildPod('kv-0', container, metadata),
  ]);
}
