import { z } from 'zod';
import { parseMemberId } from '../../decision/member-id.ts';
import { address, requireSatisfiable, objectName, policy, voters } from './schema.ts';
import { condition, conditionReason, count, dateTime, nonEmptySelector } from '../api/metav1.ts';

/*
 * The schemas of the EtcdGuard resource. They mirror the CRD in deploy/webhook/10-crd.yaml, which describes the fields.
 * A `.meta()` call restates a refinement as JSON Schema, so that a test can compare these schemas with the CRD in full.
 */

/** A reference to one key of a Secret or ConfigMap in the guard's namespace. */
const keyReference = z.strictObject({
  name: objectName,
  key: z
    .string()
    .max(253)
    .regex(/^[-._a-zA-Z0-9]+$/, 'must be a key of its data: letters, digits, -, _ and .'),
});

const certificate = z
  .strictObject({ secret: keyReference.optional(), configMap: keyReference.optional() })
  .refine(({ secret, configMap }) => (secret === undefined) !== (configMap === undefined), {
    message: 'name either secret or configMap',
  });

const isAnySet = (...fields: readonly unknown[]): boolean => fields.some((field) => field !== undefined);

/**
 * `spec.members.tls`: one Secret with ca.crt, tls.crt and tls.key, or the fields of
 * prometheus-operator's SafeTLSConfig.
 */
const tls = z
  .strictObject({
    secretName: objectName.optional(),
    ca: certificate.optional(),
    cert: certificate.optional(),
    keySecret: keyReference.optional(),
    fromNode: z.boolean().optional(),
    insecureSkipVerify: z.boolean().optional(),
    serverName: z
      .string()
      .max(253)
      .regex(/^([-.a-zA-Z0-9]|\{pod\})+$/, 'must be a host name; it may contain {pod}')
      .optional(),
  })
  .refine(({ secretName, ca, cert, keySecret }) => !isAnySet(secretName) || !isAnySet(ca, cert, keySecret), {
    message:
      'secretName stands for a Secret with ca.crt, tls.crt and tls.key: leave it out, or leave out ca, cert and keySecret',
  })
  .refine(
    ({ fromNode = false, secretName, ca, cert, insecureSkipVerify }) =>
      !fromNode || !isAnySet(secretName, ca, cert, insecureSkipVerify),
    {
      message:
        'fromNode stands for the CA and the client certificate of the node: leave it out, or leave out secretName, ca, cert, keySecret and insecureSkipVerify',
    },
  )
  .refine(({ cert, keySecret }) => isAnySet(cert) === isAnySet(keySecret), {
    message: 'a client certificate needs both cert and keySecret: add the one that is missing',
  })
  .refine(({ insecureSkipVerify = false, secretName, ca }) => !insecureSkipVerify || !isAnySet(secretName, ca), {
    message:
      'with insecureSkipVerify no CA is used: remove insecureSkipVerify, or remove ca and name a client certificate by cert and keySecret, not by secretName',
  });

/**
 * `spec.members.auth`: one Secret with username and password, or the fields of
 * prometheus-operator's BasicAuth.
 */
const auth = z
  .strictObject({
    secretName: objectName.optional(),
    username: keyReference.optional(),
    user: z
      .string()
      .min(1)
      .max(512)
      .regex(/^\S(.*\S)?$/, 'must not begin or end with whitespace')
      .optional(),
    password: keyReference.optional(),
  })
  .refine(({ secretName, username, user, password }) => !isAnySet(secretName) || !isAnySet(username, user, password), {
    message:
      'secretName stands for a Secret with username and password: leave it out, or leave out username, user and password',
  })
  .refine(({ secretName, password }) => isAnySet(secretName, password), {
    message: 'a password is missing: name its Secret and key in password',
  })
  .refine(({ username, user }) => !isAnySet(username) || !isAnySet(user), {
    message: 'username and user both name the user: leave one out',
  });

const MAX_ADDRESSES = 1000;

const members = z.strictObject({
  port: z.int().min(1).max(65_535).optional(),
  voters: voters.optional(),
  // No default: the API server would add the field to every stored guard.
  runOn: z.enum(['Pods', 'Nodes']).optional(),
  tls: tls.optional(),
  auth: auth.optional(),
  addresses: z
    .record(
      objectName,
      address.max(262).meta({ pattern: String.raw`^(\[[0-9a-fA-F:.]+\]|[^\s:/\[\]]+)(:[1-9][0-9]{0,4})?$` }),
    )
    .refine((value) => Object.keys(value).length <= MAX_ADDRESSES, `must have at most ${MAX_ADDRESSES} entries`)
    .meta({ maxProperties: MAX_ADDRESSES })
    .optional(),
});

const MAX_FILES = 16;

/** A clean absolute path other than `/`. It has no colon, which container runtimes split on. */
const mountPath = z
  .string()
  .max(512)
  .regex(
    /^(\/([^/:.][^/:]*|\.[^/:.][^/:]*|\.\.[^/:]+))+$/,
    'must be an absolute path without colons, . or .. segments, or a trailing slash',
  );

const inject = z.strictObject({
  files: z
    .array(
      z.strictObject({
        configMap: objectName,
        mountPath,
        inInitContainers: z.boolean().default(false),
      }),
    )
    .max(MAX_FILES)
    .superRefine((files, context) => {
      const paths = files.map((file) => file.mountPath);
      const duplicateIndex = paths.findIndex((path, index) => paths.indexOf(path) !== index);
      if (duplicateIndex === -1) return;
      const message = 'must differ from the mountPath of every other file';
      context.addIssue({ code: 'custom', path: [duplicateIndex, 'mountPath'], message });
    })
    .default([]),
  readinessGate: z.boolean().default(false),
  terminationGracePeriodSeconds: z.int().min(1).max(86_400).optional(),
});

/** `spec`. The port has no default, because it is detected from each pod if the spec omits it. */
export const guardSpec = z.strictObject({
  // An empty selector is rejected, because it would also protect pods that are not etcd.
  selector: nonEmptySelector.superRefine(requireSatisfiable('pod')),
  // No default: the API server would add the field to every stored guard.
  suspend: z.boolean().optional(),
  members: members.prefault({}),
  policy: policy.prefault({}),
  inject: inject.optional(),
});

const hexId = z
  .string()
  .regex(/^[1-9a-f][0-9a-f]{0,15}$/, 'must be a member id, hexadecimal')
  .transform(parseMemberId);

const memberStatus = z.object({
  pod: z.string().optional(),
  name: z.string().optional(),
  id: hexId.optional(),
  role: z.enum(['Leader', 'Follower', 'Learner']).optional(),
  health: z.enum(['Healthy', 'Unhealthy', 'Unknown']),
  lag: count.optional(),
  dataAtRisk: z.boolean().optional(),
});

/** The fields of `status` that describe the cluster: all except `disruptedPods`, `volumes` and `trial`. */
export const statusSchema = z.object({
  observedGeneration: count.optional(),
  // The reason of the most severe condition that is not True. Absent if all are True.
  reason: conditionReason.optional(),
  leader: z.string().optional(),
  voters: count.optional(),
  // Set only if it is greater than `voters`, or stands in for it (see `getLastKnownVoters`).
  expectedVoters: count.optional(),
  healthyVoters: count.optional(),
  // For example `3/3`.
  health: z
    .string()
    .regex(/^[0-9]+\/[0-9]+$/)
    .optional(),
  quorum: count.optional(),
  disruptionsAllowed: count.optional(),
  members: z.array(memberStatus).optional(),
  conditions: z.array(condition).optional(),
  lastCheckTime: dateTime.optional(),
  quorumSeenTime: dateTime.optional(),
  mode: z.enum(['Enforce', 'Audit']).optional(),
});

/** The columns of `kubectl get etcdguards`, `etcd-guard status` and the status page, in order. */
export const STATUS_COLUMNS: readonly {
  readonly title: string;
  readonly field: Exclude<
    keyof typeof statusSchema.shape,
    'observedGeneration' | 'members' | 'conditions' | 'quorumSeenTime'
  >;
  readonly description: string;
}[] = [
  { title: 'Leader', field: 'leader', description: 'The pod whose member leads.' },
  { title: 'Healthy', field: 'health', description: 'Healthy voters out of all voters.' },
  { title: 'Quorum', field: 'quorum', description: 'How many healthy voters the cluster needs.' },
  {
    title: 'Disruptions Allowed',
    field: 'disruptionsAllowed',
    description: 'How many voters could be lost now without losing the quorum.',
  },
];

/**
 * `status.disruptedPods`, the ledger of reservations. Any CamelCase reason is valid, since another version of
 * etcd-guard may have written the entry.
 */
export const ledgerSchema = z.record(
  z.string(),
  // A loose object, so that fields added by a newer version are written back.
  z.looseObject({
    pod: z.string(),
    time: dateTime,
    // The user who requested the deletion.
    by: z.string(),
    handOffTo: hexId.optional(),
    claim: objectName.optional(),
    reason: z
      .string()
      .max(64)
      .regex(/^[A-Z][A-Za-z]*$/, 'must be a reason'),
  }),
);

/** The entry of `status.volumes` for a volume whose member has answered. */
export const volumeRecordSchema = z.object({
  pod: z.string(),
  claim: objectName.optional(),
  member: hexId,
  clusterId: z.string().max(16),
  // A uint64 does not fit into a JSON number.
  raftIndex: z.string().regex(/^[0-9]{1,20}$/),
  removed: z.boolean().optional(),
  deletedOwners: z.array(z.string()).optional(),
});

/** The entry of `status.volumes` for a claim whose member has never answered. */
export const claimOnlyRecordSchema = z.object({
  pod: z.string(),
  claim: objectName,
  member: z.never().optional(),
  spare: z.boolean().optional(),
});

/**
 * `status.volumes` as the CRD describes it, with the fields of both kinds of entry. The key is the uid of the claim, or
 * of the pod if its data is not known to be on a claim.
 */
export const volumeRecordsSchema = z.record(
  z.string(),
  volumeRecordSchema
    .partial({ member: true, clusterId: true, raftIndex: true })
    .extend({ spare: claimOnlyRecordSchema.shape.spare }),
);
