import { z } from 'zod';
import { requireSatisfiable, objectName } from '../../../kubernetes/guards/schema.ts';
import { condition, conditionReason, count, dateTime, nonEmptySelector } from '../../../kubernetes/api/metav1.ts';

/*
 * The schemas of the ExclusiveLock resource. Its CRD, deploy/webhook/components/exclusive-locks/crd.yaml, documents the
 * fields. `npm run crd` copies the fields, types and bounds from these schemas into the CRD, and a test checks that the
 * two agree.
 */

/** The resources that a lock covers if its spec lists none. */
export const DEFAULT_RESOURCES = [
  'pods',
  'configmaps',
  'secrets',
  'persistentvolumeclaims',
  'services',
  'statefulsets.apps',
  'deployments.apps',
] as const;

const operation = z.enum(['CREATE', 'UPDATE', 'DELETE']);

const resource = z
  .string()
  .max(253)
  .regex(
    /^[a-z]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/,
    'must be a plural name in lower case with its group, such as pods or statefulsets.apps',
  );

const MAX_USER_LENGTH = 512;

const actor = z
  .strictObject({
    kind: z.enum(['ServiceAccount', 'User', 'Group']),
    name: z
      .string()
      .min(1)
      .max(MAX_USER_LENGTH)
      .regex(/^\S(.*\S)?$/, 'must not begin or end with whitespace'),
    namespace: objectName.optional(),
  })
  .superRefine(({ kind, name, namespace }, context) => {
    if (kind !== 'ServiceAccount') {
      if (namespace === undefined) return;
      const message = `is for a ServiceAccount only: a ${kind} has none`;
      context.addIssue({ code: 'custom', path: ['namespace'], message });
    } else if (!objectName.safeParse(name).success) {
      const message = 'must be the name of a ServiceAccount; its namespace is a field of its own';
      context.addIssue({ code: 'custom', path: ['name'], message });
    }
  });

/** `spec` of an ExclusiveLock, with its defaults. */
export const lockSpec = z.strictObject({
  operations: z.array(operation).min(1).max(3).default(['UPDATE', 'DELETE']),
  // To lock every object, use `operator: DoesNotExist` with a label key that no object has.
  selector: nonEmptySelector.superRefine(requireSatisfiable('object')),
  resources: z
    .array(resource)
    .min(1)
    .max(64)
    .default([...DEFAULT_RESOURCES]),
  // The only actors that may change the locked objects.
  exclusive: z.array(actor).max(64).default([]),
  reason: z.string().max(1024).optional(),
  until: dateTime.optional(),
  enforcement: z.enum(['Deny', 'Warn']).default('Deny'),
});

/** Builds a list schema that drops invalid entries, and uses the fallback if none are valid. */
function buildLenientList<T>(entry: z.ZodType<T>, fallback: readonly NoInfer<T>[]) {
  return z
    .array(z.unknown())
    .catch([])
    .transform((values) => {
      const valid = values.flatMap((value) => entry.safeParse(value).data ?? []);
      return valid.length > 0 ? valid : [...fallback];
    });
}

/** Parses the valid parts of a spec. Fails only if the selector is invalid. */
export const lenientSpec = z.object({
  selector: nonEmptySelector,
  operations: buildLenientList(operation, ['UPDATE', 'DELETE']),
  resources: buildLenientList(resource, DEFAULT_RESOURCES),
  exclusive: buildLenientList(actor, []),
  reason: lockSpec.shape.reason.catch(undefined),
  until: lockSpec.shape.until.catch(undefined),
  enforcement: lockSpec.shape.enforcement.catch('Deny'),
});

/** `status` of an ExclusiveLock. No verdict depends on it. */
export const lockStatus = z.object({
  observedGeneration: count.optional(),
  reason: conditionReason.optional(),
  matched: count.optional(),
  exclusive: z.string().optional(),
  denials: count.optional(),
  lastDenied: z
    .object({
      time: dateTime,
      user: z.string(),
      resource: z.string(),
      name: z.string(),
    })
    .optional(),
  conditions: z.array(condition).optional(),
  lastCheckTime: dateTime.optional(),
});

export const crd = {
  file: 'components/exclusive-locks/crd.yaml',
  spec: lockSpec,
  status: lockStatus,
};
