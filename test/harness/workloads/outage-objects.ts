// Pods and PVCs in each state that the webhooks' match conditions tell apart. Nothing runs in the pods.
import { z } from 'zod';
import { findOnly, readKustomization, readOwnObjects } from '../../deploy/manifests.ts';
import type { KubeClient } from '../kubernetes/kube-client.ts';

/** How a pod differs from a Ready member on a PVC. */
export interface PodState {
  readonly metadata?: object;
  readonly spec?: object;
  readonly status?: object;
}

export const NODE = 'node-a';
const ETCD = { name: 'main', image: 'etcd:test' };
export const WEB = { name: 'main', image: 'web:test' };

const CLAIM = { name: 'data', persistentVolumeClaim: { claimName: 'data-etcd-0' } };
const CLAIM_SPEC = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const SCRATCH = { name: 'scratch', emptyDir: {} };
const EPHEMERAL = { name: 'scratch', ephemeral: { volumeClaimTemplate: { spec: CLAIM_SPEC } } };
export const ON_EMPTY_DIR = { volumes: [{ name: 'data', emptyDir: {} }] };

const RUNNING = [{ name: 'main', state: { running: {} } }];
export const READY = { phase: 'Running', containerStatuses: RUNNING, conditions: [{ type: 'Ready', status: 'True' }] };
/** On a lost node, a pod still shows a running container. */
export const NOT_READY = { ...READY, conditions: [{ type: 'Ready', status: 'False' }] };
const CRASHED = { ...NOT_READY, containerStatuses: [{ name: 'main', state: { waiting: {} } }] };

const BREAK_GLASS = { annotations: { 'etcd-guard.io/break-glass': 'INC-1' } };
const DISABLED = { labels: { 'etcd-guard.io/protect': 'disabled' } };
const JOB = { apiVersion: 'batch/v1', kind: 'Job', name: 'backup', uid: 'none', controller: true };

function readStandIn(): PodState {
  const { spec } = findOnly(readOwnObjects(readKustomization('control-plane')), 'Deployment');
  const template = z.object({ metadata: z.looseObject({}), spec: z.looseObject({}) }).parse(spec?.['template']);
  return { metadata: template.metadata, spec: { volumes: [], ...template.spec } };
}

export const STAND_IN = 'etcd-stand-in-7c9d5b6f84-x7k2p';

export const PODS = {
  'on-pvc': {},
  'on-empty-dir': { spec: ON_EMPTY_DIR },
  'not-ready-on-pvc': { status: NOT_READY },
  'not-ready-on-empty-dir': { spec: ON_EMPTY_DIR, status: NOT_READY },
  'no-conditions-on-pvc': { status: { containerStatuses: RUNNING } },
  'disruption-target': {
    status: { ...READY, conditions: [...READY.conditions, { type: 'DisruptionTarget', status: 'True' }] },
  },
  sidecar: {
    spec: { containers: [{ ...WEB, name: 'web' }], initContainers: [{ ...ETCD, restartPolicy: 'Always' }] },
    status: { initContainerStatuses: RUNNING },
  },
  'crashed-on-pvc': { status: CRASHED },
  'crashed-on-empty-dir': { spec: ON_EMPTY_DIR, status: CRASHED },
  'crashed-with-scratch-dir': { spec: { volumes: [CLAIM, SCRATCH] }, status: CRASHED },
  'crashed-with-ephemeral-volume': { spec: { volumes: [CLAIM, EPHEMERAL] }, status: CRASHED },
  'crashed-without-volumes': { spec: { volumes: [] }, status: CRASHED },
  'starting-on-pvc': { status: {} },
  'starting-on-empty-dir': { spec: ON_EMPTY_DIR, status: {} },
  unscheduled: { spec: { ...ON_EMPTY_DIR, nodeName: undefined }, status: {} },
  failed: { spec: ON_EMPTY_DIR, status: { phase: 'Failed' } },
  succeeded: { spec: ON_EMPTY_DIR, status: { phase: 'Succeeded' } },
  // The pod garbage collector marks a pod as Failed when its Node is deleted, even if the machine still runs.
  'failed-but-running': { spec: ON_EMPTY_DIR, status: { ...NOT_READY, phase: 'Failed' } },
  'break-glass': { metadata: BREAK_GLASS, spec: ON_EMPTY_DIR },
  annotated: { metadata: { annotations: { a: 'b' } } },
  disabled: { metadata: DISABLED },
  backup: { metadata: { ownerReferences: [JOB] } },
  'no-sign': { spec: { containers: [WEB] } },
  [STAND_IN]: readStandIn(),
  'stopped-stand-in': { ...readStandIn(), status: CRASHED },
} as const satisfies Record<string, PodState>;

export const CLAIMS = {
  'data-etcd-0': {},
  'etcd-annotated': { annotations: { a: 'b' }, labels: { a: 'b' } },
  'etcd-break-glass': BREAK_GLASS,
  'etcd-disabled': DISABLED,
  'by-label-value': { labels: { a: 'b', chart: 'my-etcd-1.0' } },
  'by-label-key': { labels: { 'etcd.example.com/key': 'b' } },
  'data-postgres-0': {},
} as const;

export async function createPod(admin: KubeClient, namespace: string, name: string, state: PodState): Promise<void> {
  const { metadata, spec, status = READY } = state;
  const pods = `/api/v1/namespaces/${namespace}/pods`;
  // Without a grace period, a deletion needs no kubelet.
  const usual = { nodeName: NODE, terminationGracePeriodSeconds: 0, containers: [ETCD], volumes: [CLAIM] };
  await admin.create(pods, { metadata: { name, ...metadata }, spec: { ...usual, ...spec } });
  await admin.patch(`${pods}/${name}/status`, { status });
}

export async function createClaim(admin: KubeClient, namespace: string, name: string, metadata = {}): Promise<void> {
  const claims = `/api/v1/namespaces/${namespace}/persistentvolumeclaims`;
  await admin.create(claims, { metadata: { name, ...metadata }, spec: CLAIM_SPEC });
}

/** Creates a namespace with this value of etcd-guard.io/protect, and in it all of PODS and CLAIMS. */
export async function fillNamespace(admin: KubeClient, namespace: string, protect: string): Promise<void> {
  const labels = { 'etcd-guard.io/protect': protect };
  await admin.create('/api/v1/namespaces', { metadata: { name: namespace, labels } });
  for (const [name, state] of Object.entries(PODS)) await createPod(admin, namespace, name, state);
  for (const [name, metadata] of Object.entries(CLAIMS)) await createClaim(admin, namespace, name, metadata);
}
