import type { V1LabelSelector, V1ObjectMeta } from '@kubernetes/client-node';
import { buildParser, type Checked, type Shape } from './shape.ts';

/** The fields of ObjectMeta that etcd-guard reads. See `Shape` for the notation. */
export const metadata = {
  name: 'string',
  generateName: 'string',
  namespace: 'string',
  uid: 'string',
  resourceVersion: 'string',
  generation: 'number',
  creationTimestamp: 'string',
  deletionTimestamp: 'string',
  labels: 'strings',
  annotations: 'strings',
  finalizers: ['string'],
  ownerReferences: [
    {
      apiVersion: 'string!',
      kind: 'string!',
      name: 'string!',
      uid: 'string!',
      controller: 'boolean',
    },
  ],
  managedFields: [
    {
      manager: 'string',
      operation: 'string',
      subresource: 'string',
      time: 'string',
      fieldsV1: 'unknown',
    },
  ],
} as const satisfies Shape<V1ObjectMeta>;

export type Metadata = Checked<V1ObjectMeta, typeof metadata>;
export type OwnerReference = NonNullable<Metadata['ownerReferences']>[number];

/** The fields that objects of every kind have. */
export const commonFields = { apiVersion: 'string', kind: 'string', metadata } as const;

/** An object of any kind. Only its type and metadata are checked; custom resources have zod schemas for the rest. */
export interface AnyObject {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly metadata?: Metadata;
  /**
   * `spec`, `status` and `data` are declared so that the compiler rejects an AnyObject where a parsed type such as Pod
   * is expected. The index signature alone would not do that.
   */
  readonly spec?: unknown;
  readonly status?: unknown;
  readonly data?: unknown;
  readonly [field: string]: unknown;
}

export const parseAnyObject = buildParser<AnyObject>(commonFields);

export const labelSelector = {
  matchLabels: 'strings',
  matchExpressions: [{ key: 'string!', operator: 'string!', values: ['string'] }],
} as const satisfies Shape<V1LabelSelector>;
