import { z } from 'zod';
import { labelKey, labelSelector, labelValue, requirement } from '../guards/schema.ts';

/*
 * Schemas of the metav1 types that our CRDs use. zod's `refine` has no JSON Schema form, so `meta` states the same
 * rule in JSON Schema. That way, the rule also reaches the CRDs, whose structure is generated from these schemas.
 */

export const dateTime = z.iso.datetime({
  offset: true,
  error: 'must be a date and time (RFC 3339)',
});

/** A count or a generation. */
export const count = z.int().min(0);

export const conditionReason = z
  .string()
  .min(1)
  .max(1024)
  .regex(/^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$/);

export const condition = z.object({
  type: z.string().min(1).max(316),
  status: z.enum(['True', 'False', 'Unknown']),
  observedGeneration: count.optional(),
  lastTransitionTime: dateTime,
  reason: conditionReason,
  message: z.string().max(32_768),
});

function isNotEmpty(value: object): boolean {
  return Object.keys(value).length > 0;
}

/** A metav1.LabelSelector with no empty part, since an empty selector would match everything. */
export const nonEmptySelector = labelSelector
  .extend({
    matchLabels: z
      .record(labelKey, labelValue)
      .refine(isNotEmpty, 'must not be empty')
      .meta({ minProperties: 1 })
      .optional(),
    matchExpressions: z.array(requirement).min(1).max(64).optional(),
  })
  .refine(isNotEmpty, 'must not be empty')
  .meta({ minProperties: 1 });

/** A condition without its type and time. */
export interface ConditionState {
  readonly status: 'True' | 'False' | 'Unknown';
  readonly reason: string;
  readonly message: string;
}

export function buildTrueCondition(reason: string, message: string): ConditionState {
  return { status: 'True', reason, message };
}

export function buildFalseCondition(reason: string, message: string): ConditionState {
  return { status: 'False', reason, message };
}

export function buildUnknownCondition(reason: string, message: string): ConditionState {
  return { status: 'Unknown', reason, message };
}
