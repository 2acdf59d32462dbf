// The objects that the API server would return for a simulated cluster.
import type {
  Claim as ClaimObject,
  PersistentVolume,
  Pod as PodObject,
  StatefulSet,
} from '../../src/repair/objects.ts';
import { getField } from '../../src/text/json.ts';
import { LABELS, NAMESPACE, type Provisioner } from './objects.ts';
import type { Claim, Pod, SimulatedCluster, Volume } from './simulated-cluster.ts';

const DELETED = { deletionTimestamp: '2026-01-01T00:00:00Z' };

// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- as kubectl, it returns what the caller expects
function toWire<T>(object: object): T {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- client-node's types differ only in their dates
  return object as T;
}

export function toStatefulSet(cluster: SimulatedCluster): StatefulSet {
  const { annotations, ownerReferences, generation, resourceVersion, spec, observed, updateRevision } = cluster;
  const identity = { name: 'kv', namespace: NAMESPACE, generation, resourceVersion: String(resourceVersion) };
  return toWire({
    metadata: { ...identity, annotations, ownerReferences },
    spec,
    status: { observedGeneration: observed.generation, updateRevision },
  });
}

function getNodeName({ isOnLostNode }: Pod): string {
  return isOnLostNode ? 'lost-node' : 'node';
}

export function toPod(pod: Pod, cluster: SimulatedCluster): PodObject {
  const { name, uid, template, revision, claims, isTerminating } = pod;
  const annotations = getField(template.metadata, 'annotations');
  const volumes = (cluster.spec.volumeClaimTemplates ?? []).map(({ metadata }) => ({
    name: metadata?.name,
    persistentVolumeClaim: { claimName: `${metadata?.name}-${name}` },
  }));
  const labels = { ...LABELS, 'controller-revision-hash': revision };
  const isReady = cluster.isRunning(pod) && !cluster.unready.has(name);
  return toWire({
    metadata: { name, uid, namespace: NAMESPACE, labels, annotations, ...(isTerminating && DELETED) },
    spec: {
      containers: template.spec?.containers,
      volumes: [...(template.spec?.volumes ?? []), ...volumes],
      ...(claims && { nodeName: getNodeName(pod) }),
    },
    status:
      claims === null
        ? {
            phase: 'Pending',
            conditions: [{ type: 'PodScheduled', status: 'False', message: '0/2 nodes are available' }],
          }
        : { phase: 'Running', conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] },
  });
}

export function toClaim({ name, uid, volume, isTerminating, labels = {}, annotations = {} }: Claim): ClaimObject {
  return {
    metadata: { name, uid, labels, annotations, ...(isTerminating && DELETED) },
    spec: volume === null ? {} : { volumeName: volume.name },
    status: { phase: volume === null ? 'Pending' : 'Bound' },
  };
}

export function toUnboundClaim(claim: Claim): ClaimObject {
  return toClaim({ ...claim, volume: null });
}

export function toVolume(
  { name, claimName, claimUid, reclaimPolicy, isTerminating }: Volume,
  provisioner: Provisioner,
): PersistentVolume {
  const source = {
    'directories by UID': { hostPath: { path: `/storage/pvc-${claimUid}_${NAMESPACE}_${claimName}` } },
    'directories by name': { hostPath: { path: `/storage/${NAMESPACE}/${claimName}` } },
    'local disks': { local: { path: `/disks/${name}` } },
    'volumes by hand': { hostPath: { path: `/srv/${claimName}` } },
  }[provisioner];
  const annotations =
    provisioner === 'volumes by hand' ? {} : { 'pv.kubernetes.io/provisioned-by': 'example.com/disks' };
  return {
    metadata: { name, annotations, ...(isTerminating && DELETED) },
    spec: {
      ...source,
      persistentVolumeReclaimPolicy: reclaimPolicy,
      ...(claimUid && { claimRef: { name: claimName, uid: claimUid } }),
    },
  };
}

export function buildGuard(name = 'kv', content: object = {}) {
  const metadata = { name, namespace: NAMESPACE, uid: `guard-${name}`, resourceVersion: '1' };
  return { metadata, spec: { selector: { matchLabels: LABELS } }, ...content };
}
