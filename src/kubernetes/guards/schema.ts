import { z } from 'zod';
import { parseHost } from '../connections/address.ts';
import { findContradictoryKey, type LabelSelector } from './label-selector.ts';

// Zod schemas for the fields that EtcdGuards in Kubernetes, EtcdGuards in files and other objects have in common.

const DNS_SUBDOMAIN = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;

/** metadata.name of most kinds, and of a pod. */
export const objectName = z
  .string()
  .max(253)
  .regex(DNS_SUBDOMAIN, 'must be a DNS subdomain: lower-case letters, digits, - and .');

/** host or host:port, IPv6 in brackets. */
export const address = z.string().superRefine((value, context) => {
  if (parseHost(value) === null) {
    context.addIssue({ code: 'custom', message: 'must be host:port or host, IPv6 in brackets' });
  }
});

/** A Kubernetes label key: a name with an optional prefix of a DNS subdomain and a slash. */
export const labelKey = z
  .string()
  .min(1)
  .max(317)
  .regex(
    /^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$/,
    'must be a label key: letters, digits, -, _ and ., at most 63; optionally prefixed by a DNS subdomain and /',
  )
  .refine((key) => key.indexOf('/') <= 253, 'must have at most 253 characters before its /');

/** A label's value, which may be empty. */
export const labelValue = z
  .string()
  .max(63)
  .regex(
    /^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$/,
    'must be a label value: letters, digits, -, _ and ., beginning and ending with a letter or digit',
  );

/** One requirement of a selector. As in Kubernetes, only In and NotIn take values. */
export const requirement = z
  .strictObject({
    key: labelKey,
    operator: z.enum(['In', 'NotIn', 'Exists', 'DoesNotExist']),
    values: z.array(labelValue).optional(),
  })
  .superRefine(({ operator, values }, context) => {
    const needsValues = operator === 'In' || operator === 'NotIn';
    if (needsValues === (values ?? []).length > 0) return;
    context.addIssue({
      code: 'custom',
      path: ['values'],
      message: needsValues ? `must not be empty for ${operator}` : `must be empty for ${operator}`,
    });
  });

/** metav1.LabelSelector. An empty one is valid here, as it is in Kubernetes. */
export const labelSelector = z.strictObject({
  matchLabels: z.record(labelKey, labelValue).optional(),
  matchExpressions: z.array(requirement).optional(),
});

/** Returns a refinement that rejects a selector that no set of labels can match. */
export function requireSatisfiable(kind: 'pod' | 'object') {
  return (selector: LabelSelector, context: z.RefinementCtx): void => {
    const key = findContradictoryKey(selector);
    if (key === null) return;
    const message = `no ${kind} can meet all of its requirements for the label ${key}`;
    context.addIssue({
      code: 'custom',
      message,
      input: selector,
      params: { isImpossibleSelector: true },
    });
  };
}

/** The intended number of voters. etcd advises against more than seven. */
export const voters = z.int().min(1).max(1_000);

/**
 * Matches the `policy.handOff` keywords Evictions and Controllers, in any case and also in the singular. A misspelled
 * keyword would be taken as a user name and never match.
 */
const KEYWORD_MISSPELLING = /^(eviction|controller)s?$/i;
export const CALLER_KEYWORDS: ReadonlySet<unknown> = new Set(['Evictions', 'Controllers']);

/** A user name or `group:NAME`. Rejects `group:` followed by nothing or by a space, which would never match. */
const caller = z
  .string()
  .min(1, { abort: true })
  .max(512)
  .regex(/^\S(.*\S)?$/, 'must not begin or end with whitespace')
  .refine((entry) => !/^group:(\s|$)/.test(entry), 'needs the name of a group right after group:');

const handOffEntry = caller.refine(
  (entry) => CALLER_KEYWORDS.has(entry) || !KEYWORD_MISSPELLING.test(entry),
  'looks like a misspelled keyword: write Evictions or Controllers',
);

const exemptEntry = caller.refine(
  (entry) => !KEYWORD_MISSPELLING.test(entry),
  'is not a user: exempt callers by user name, or by group:NAME',
);

/** `spec.policy` with its defaults, for both files and EtcdGuard objects. */
export const policy = z.strictObject({
  leader: z.enum(['Deny', 'HandOff']).default('Deny'),
  handOff: z.array(handOffEntry).max(64).default(['Evictions', 'Controllers']),
  // No default: the API server would add the field to every stored guard.
  exempt: z.array(exemptEntry).max(64).optional(),
  quorum: z.enum(['Enforce', 'Warn']).default('Enforce'),
  unknown: z.enum(['Deny', 'Allow', 'AllowUntilSeen']).default('Deny'),
  // No default, for the same reason as `exempt`.
  shutdown: z.enum(['Deny', 'Allow']).optional(),
  // A missing field means true. No default: it would be stored, and auto-protect would take it for a user's edit.
  deletionProtection: z.boolean().optional(),
  maxRaftLag: z.int().min(1).max(Number.MAX_SAFE_INTEGER).default(1000),
});
