import { z } from 'zod';
import {
  voters,
  objectName,
  address,
  labelSelector,
  requireSatisfiable,
  policy,
} from '../../kubernetes/guards/schema.ts';

const DNS_LABEL = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/;

/** Rejects file content pasted in place of a path, so that a key can't end up in the log. */
const filePath = z.string().regex(/^(?!-----BEGIN)[^\n\r\0]{1,4096}$/, 'must name a file, not hold its content');

const fileTls = z
  .strictObject({
    caFile: filePath.optional(),
    certFile: filePath.optional(),
    keyFile: filePath.optional(),
    serverName: z.string().min(1).optional(),
  })
  .refine(({ certFile, keyFile }) => (certFile === undefined) === (keyFile === undefined), {
    message: 'certFile and keyFile must be set together',
  });

const members = z.strictObject({
  port: z.int().min(1).max(65_535).default(2379),
  voters: voters.optional(),
  tls: fileTls.optional(),
  auth: z.strictObject({ usernameFile: filePath, passwordFile: filePath }).optional(),
  addresses: z
    .record(objectName, address)
    .refine((value) => Object.keys(value).length > 0, 'must name at least one pod'),
});

/** The schema of an EtcdGuard in a file. */
export const guardDocument = z.strictObject({
  apiVersion: z.literal('etcd-guard.io/v1alpha1'),
  kind: z.literal('EtcdGuard'),
  metadata: z.looseObject({
    name: objectName,
    namespace: z
      .string()
      .max(63)
      .regex(DNS_LABEL, 'must be a DNS label: lower-case letters, digits and -')
      .default('default'),
  }),
  spec: z.strictObject({
    selector: labelSelector.superRefine(requireSatisfiable('pod')).optional(),
    suspend: z.boolean().optional(),
    members,
    policy: policy
      .extend({
        shutdown: policy.shape.shutdown.refine(
          (value) => value !== 'Allow',
          'is for EtcdGuards in a cluster, where StatefulSets can be read: set spec.suspend to shut etcd down',
        ),
        deletionProtection: policy.shape.deletionProtection.refine(
          (value) => value !== true,
          'is for EtcdGuards in a cluster, whose status records the PVCs: leave it out',
        ),
        unknown: policy.shape.unknown.refine(
          (value) => value !== 'AllowUntilSeen',
          'is for EtcdGuards in a cluster, whose status records whether etcd was seen: set Deny or Allow',
        ),
      })
      .prefault({}),
    inject: z
      .unknown()
      .refine(
        (value) => value === undefined,
        'is for EtcdGuards in a cluster: one from a file changes no pod, so leave it out',
      )
      .optional(),
  }),
  status: z.unknown().optional(),
});
