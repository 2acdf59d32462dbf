import type { V1Container, V1ContainerStatus, V1Pod, V1PodSpec, V1Volume } from '@kubernetes/client-node';
import { getField, toRecord } from '../text/json.ts';
import { commonFields } from './metadata.ts';
import { buildParser, type Checked, type Shape } from './shape.ts';

/* The type and parser for pods. The shapes list the fields that etcd-guard reads (see `Shape` for the notation). */

const keyReference = { name: 'string', key: 'string!' } as const;
const probe = {
  exec: { command: ['string'] },
  httpGet: { path: 'string', port: 'unknown', host: 'string', scheme: 'string' },
} as const;
const resources = { requests: 'strings', limits: 'strings' } as const;

const container = {
  name: 'string!',
  image: 'string',
  command: ['string'],
  args: ['string'],
  workingDir: 'string',
  restartPolicy: 'string',
  ports: [{ name: 'string', containerPort: 'number' }],
  env: [
    {
      name: 'string!',
      value: 'string',
      valueFrom: {
        fieldRef: { fieldPath: 'string!' },
        configMapKeyRef: keyReference,
        secretKeyRef: keyReference,
      },
    },
  ],
  envFrom: [{ prefix: 'string', configMapRef: { name: 'string' }, secretRef: { name: 'string' } }],
  volumeMounts: [
    {
      name: 'string!',
      mountPath: 'string!',
      subPath: 'string',
      subPathExpr: 'string',
      readOnly: 'boolean',
    },
  ],
  volumeDevices: [{ devicePath: 'string!' }],
  resources,
  resizePolicy: [{ resourceName: 'string!', restartPolicy: 'string!' }],
  startupProbe: probe,
  livenessProbe: probe,
  readinessProbe: probe,
} as const satisfies Shape<V1Container>;

const items = [{ key: 'string!', path: 'string!' }] as const;

const volume = {
  name: 'string!',
  persistentVolumeClaim: { claimName: 'string!' },
  hostPath: { path: 'string!' },
  configMap: { name: 'string', items },
  secret: { secretName: 'string', items },
  projected: {
    sources: [{ configMap: { name: 'string', items }, secret: { name: 'string', items } }],
  },
} as const satisfies Shape<V1Volume>;

export const podSpec = {
  containers: [container],
  initContainers: [container],
  ephemeralContainers: [{ name: 'string!' }],
  volumes: [volume],
  nodeName: 'string',
  nodeSelector: 'strings',
  affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: {} } },
  hostname: 'string',
  subdomain: 'string',
  hostNetwork: 'boolean',
  serviceAccountName: 'string',
  restartPolicy: 'string',
  activeDeadlineSeconds: 'number',
  terminationGracePeriodSeconds: 'number',
  readinessGates: [{ conditionType: 'string!' }],
  resources,
} as const satisfies Shape<V1PodSpec>;

const containerState = {
  running: {},
  waiting: { reason: 'string' },
  terminated: { reason: 'string', exitCode: 'number' },
} as const;

const containerStatus = {
  name: 'string!',
  containerID: 'string',
  restartCount: 'number',
  state: containerState,
  lastState: containerState,
} as const satisfies Shape<V1ContainerStatus>;

/** A condition of a pod or a node. */
export const condition = {
  type: 'string!',
  status: 'string!',
  reason: 'string',
  message: 'string',
  lastTransitionTime: 'string',
} as const;

const pod = {
  ...commonFields,
  spec: podSpec,
  status: {
    phase: 'string',
    startTime: 'string',
    podIP: 'string',
    podIPs: [{ ip: 'string!' }],
    conditions: [condition],
    containerStatuses: [containerStatus],
    initContainerStatuses: [containerStatus],
    ephemeralContainerStatuses: [containerStatus],
  },
} as const satisfies Shape<V1Pod>;

export type Pod = Checked<V1Pod, typeof pod>;
export type PodSpec = NonNullable<Pod['spec']>;
export type PodStatus = NonNullable<Pod['status']>;
export type Container = Checked<V1Container, typeof container>;
export type ContainerStatus = Checked<V1ContainerStatus, typeof containerStatus>;
export type EnvVar = NonNullable<Container['env']>[number];
export type EnvFromSource = NonNullable<Container['envFrom']>[number];
export type Volume = Checked<V1Volume, typeof volume>;

const parseFields = buildParser<Pod>(pod);

/**
 * Parses a pod. A malformed field is normally just left out, but a malformed `nodeName` drops the whole spec:
 * a spec without a node would mean that the pod never ran, and such a pod may always be deleted.
 */
export function parsePod(value: unknown): Pod {
  const nodeName = getField(getField(value, 'spec'), 'nodeName') ?? '';
  return parseFields(typeof nodeName === 'string' ? value : { ...toRecord(value), spec: null });
}
