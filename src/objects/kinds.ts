import type {
  V1ConfigMap,
  V1DeleteOptions,
  V1Deployment,
  V1Eviction,
  V1Lease,
  V1MutatingWebhookConfiguration,
  V1Namespace,
  V1Node,
  V1PersistentVolumeClaim,
  V1PodDisruptionBudget,
  V1Secret,
  V1Service,
  V1StatefulSet,
  V1ValidatingWebhookConfiguration,
} from '@kubernetes/client-node';
import { commonFields, labelSelector, metadata } from './metadata.ts';
import { condition, podSpec } from './pod.ts';
import { buildParser, type Checked, type Shape } from './shape.ts';

/*
 * Types and parsers for the built-in kinds other than Pod. To read another field, add it to the shape of its kind (see
 * `Shape` for the notation).
 */

const template = { metadata, spec: podSpec } as const;

const statefulSet = {
  ...commonFields,
  spec: {
    replicas: 'number',
    ordinals: { start: 'number' },
    selector: labelSelector,
    serviceName: 'string',
    template,
    podManagementPolicy: 'string',
    minReadySeconds: 'number',
    updateStrategy: { type: 'string', rollingUpdate: { partition: 'number', maxUnavailable: 'unknown' } },
    volumeClaimTemplates: [{ metadata }],
    persistentVolumeClaimRetentionPolicy: { whenDeleted: 'string', whenScaled: 'string' },
  },
  status: { observedGeneration: 'number', updateRevision: 'string' },
} as const satisfies Shape<V1StatefulSet>;
export type StatefulSet = Checked<V1StatefulSet, typeof statefulSet>;
export const parseStatefulSet = buildParser<StatefulSet>(statefulSet);

const deployment = { ...commonFields, spec: { template } } as const satisfies Shape<V1Deployment>;
export type Deployment = Checked<V1Deployment, typeof deployment>;
export const parseDeployment = buildParser<Deployment>(deployment);

const service = {
  ...commonFields,
  spec: { clusterIP: 'string', selector: 'strings', ports: [{ port: 'number' }] },
} as const satisfies Shape<V1Service>;
export type Service = Checked<V1Service, typeof service>;
export const parseService = buildParser<Service>(service);

const claim = {
  ...commonFields,
  spec: { volumeName: 'string' },
  status: { phase: 'string' },
} as const satisfies Shape<V1PersistentVolumeClaim>;
export type PersistentVolumeClaim = Checked<V1PersistentVolumeClaim, typeof claim>;
export const parseClaim = buildParser<PersistentVolumeClaim>(claim);

const node = {
  ...commonFields,
  spec: { unschedulable: 'boolean', taints: [{ key: 'string!', effect: 'string!' }] },
  status: {
    conditions: [condition],
    addresses: [{ type: 'string!', address: 'string!' }],
    nodeInfo: { kubeletVersion: 'string!' },
  },
} as const satisfies Shape<V1Node>;
export type Node = Checked<V1Node, typeof node>;
export const parseNode = buildParser<Node>(node);

const namespace = commonFields satisfies Shape<V1Namespace>;
export type Namespace = Checked<V1Namespace, typeof namespace>;
export const parseNamespace = buildParser<Namespace>(namespace);

const secret = {
  ...commonFields,
  type: 'string',
  data: 'strings',
} as const satisfies Shape<V1Secret>;
export type Secret = Checked<V1Secret, typeof secret>;
export const parseSecret = buildParser<Secret>(secret);

const configMap = {
  ...commonFields,
  data: 'strings',
  binaryData: 'strings',
} as const satisfies Shape<V1ConfigMap>;
export type ConfigMap = Checked<V1ConfigMap, typeof configMap>;
export const parseConfigMap = buildParser<ConfigMap>(configMap);

const lease = {
  ...commonFields,
  spec: {
    holderIdentity: 'string',
    leaseDurationSeconds: 'number',
    acquireTime: 'string',
    renewTime: 'string',
    leaseTransitions: 'number',
  },
} as const satisfies Shape<V1Lease>;
export type Lease = Checked<V1Lease, typeof lease>;
export const parseLease = buildParser<Lease>(lease);

const webhookConfiguration = {
  ...commonFields,
  webhooks: [
    {
      name: 'string!',
      clientConfig: {
        caBundle: 'string',
        url: 'string',
        service: { namespace: 'string!', name: 'string!', path: 'string' },
      },
    },
  ],
} as const satisfies Shape<V1ValidatingWebhookConfiguration> & Shape<V1MutatingWebhookConfiguration>;
/** A ValidatingWebhookConfiguration or a MutatingWebhookConfiguration. */
export type WebhookConfiguration = Checked<V1ValidatingWebhookConfiguration, typeof webhookConfiguration>;
export const parseWebhookConfiguration = buildParser<WebhookConfiguration>(webhookConfiguration);

const budget = {
  ...commonFields,
  spec: { selector: labelSelector },
} as const satisfies Shape<V1PodDisruptionBudget>;
export type PodDisruptionBudget = Checked<V1PodDisruptionBudget, typeof budget>;
export const parseBudget = buildParser<PodDisruptionBudget>(budget);

const deleteOptions = {
  dryRun: ['string'],
  gracePeriodSeconds: 'number',
  orphanDependents: 'boolean',
  propagationPolicy: 'string',
  preconditions: { uid: 'string' },
} as const satisfies Shape<V1DeleteOptions>;
export type DeleteOptions = Checked<V1DeleteOptions, typeof deleteOptions>;
export const parseDeleteOptions = buildParser<DeleteOptions>(deleteOptions);

const eviction = { ...commonFields, deleteOptions } as const satisfies Shape<V1Eviction>;
export type Eviction = Checked<V1Eviction, typeof eviction>;
export const parseEviction = buildParser<Eviction>(eviction);
