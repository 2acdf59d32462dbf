import { z } from 'zod';
import { toRecord, toText, type Json } from '../../text/json.ts';
import { listSpecProblems, type SpecProblem } from './spec-problems.ts';
import type { LabelSelector } from './label-selector.ts';
import type { KubernetesObject, Resource } from '../api/api.ts';
import { guardSpec, ledgerSchema, statusSchema } from './guard-resource-schema.ts';
import { untypedResource } from '../api/resources.ts';

export const API_VERSION = 'etcd-guard.io/v1alpha1';
const KIND = 'EtcdGuard';

/** The EtcdGuards of one namespace, or of all if it is null (for lists and watches only). */
export function guardsIn(namespace: string | null): Resource {
  return untypedResource(`/apis/${API_VERSION}`, 'etcdguards', namespace);
}

/** `spec` with defaults applied. `members.port` has no default: if absent, the port is detected from each pod. */
export type GuardSpec = z.output<typeof guardSpec>;

/** `status`. The replica that holds the Lease writes it; reviews also write `disruptedPods` and `quorumSeenTime`. */
export type GuardStatus = z.output<typeof statusSchema> & { disruptedPods?: Ledger };

/** `status.disruptedPods`, by the uid of the pod or claim to be deleted. */
export type Ledger = Readonly<Record<string, LedgerEntry>>;

/** A reservation. `time` is RFC 3339 with fractional seconds. `reason` may be unknown to this version of etcd-guard. */
export type LedgerEntry = Readonly<z.output<typeof ledgerSchema.valueType>>;

/** A row of `status.members`. */
export type MemberStatus = NonNullable<GuardStatus['members']>[number];

/** metav1.Condition */
export type Condition = NonNullable<GuardStatus['conditions']>[number];

/** A valid EtcdGuard, parsed. Names and comments call it a guard for short. */
export interface EtcdGuard {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation: number;
  /** True if the guard has a deletionTimestamp. It then protects nothing. */
  readonly terminating: boolean;
  readonly spec: GuardSpec;
  readonly ledger: Ledger;
  /**
   * True if a quorum has ever been seen. A status may lack `quorumSeenTime`, so `status.voters` also counts.
   */
  readonly hasSeenQuorum: boolean;
  /** The stored status, without fields that another version wrote in a different format. */
  readonly status: z.output<typeof statusSchema>;
  /** Paths in `spec` that only a newer version knows. This version ignores them. */
  readonly ignoredFields: readonly string[];
}

/** A valid guard, or the list of its problems. */
export type ParsedGuard = {
  /** Null if the selector is invalid. With a valid one, a guard protects its pods even if other fields are invalid. */
  readonly selector: LabelSelector | null;
} & (
  | { readonly guard: EtcdGuard; readonly problems?: never; readonly problem?: never }
  | {
      readonly problems: readonly SpecProblem[];
      /** The first problem, as a message for users. */
      readonly problem: string;
      readonly guard?: never;
    }
);

const guardSchema = z.object({
  apiVersion: z.literal(API_VERSION).optional(),
  kind: z.literal(KIND).optional(),
  metadata: z.object({
    namespace: z.string(),
    name: z.string(),
    uid: z.string(),
    resourceVersion: z.string(),
    generation: z.int().default(0),
    deletionTimestamp: z.string().optional(),
  }),
  spec: guardSpec,
  status: z
    .object({
      disruptedPods: ledgerSchema.default({}),
      // Any value means that a quorum has been seen. An invalid time must not end the protection of a cluster.
      quorumSeenTime: z.unknown().optional(),
      voters: z.unknown().optional(),
    })
    .prefault({}),
});

/** Parses only the selector, for guards whose other fields are invalid. */
const selectorOnlySchema = z.object({ spec: z.object({ selector: guardSpec.shape.selector }) });

/** Parses an EtcdGuard without relying on the API server's validation. Never throws. */
export function parseGuard(object: unknown): ParsedGuard {
  return parseKnownFields(object, []);
}

function parseKnownFields(content: unknown, ignoredFields: readonly string[]): ParsedGuard {
  const result = guardSchema.safeParse(content);
  const issues = result.error?.issues ?? [];
  const unknownFieldIssues = issues.filter(isIgnorableUnknownField);
  if (unknownFieldIssues.length > 0) {
    const paths = unknownFieldIssues.flatMap(({ path, keys }) => keys.map((key) => [...path, key]));
    const names = listSpecProblems(null, unknownFieldIssues).map(({ path }) => path);
    return parseKnownFields(paths.reduce(omitPath, content), [...ignoredFields, ...names]);
  }
  const problems = listSpecProblems(content, issues, guardSchema);
  if (!result.success || problems.length > 0) {
    return {
      problems,
      problem: describeFirstProblem(content, problems),
      selector: parseSelector(content),
    };
  }
  const { metadata, spec, status } = result.data;
  const { deletionTimestamp, ...identity } = metadata;
  return {
    selector: spec.selector,
    guard: {
      ...identity,
      terminating: deletionTimestamp !== undefined,
      spec,
      ledger: status.disruptedPods,
      hasSeenQuorum: status.quorumSeenTime !== undefined || status.voters !== undefined,
      status: parseGuardStatus(content),
      ignoredFields,
    },
  };
}

/**
 * True for an unknown field that can be ignored. The API server prunes fields that are not in the CRD, so an unknown
 * field means that the CRD is newer than this program. That is no reason to deny every deletion. Unknown selector
 * fields are not ignored, because ignoring them would change which pods are selected.
 */
function isIgnorableUnknownField(issue: z.core.$ZodIssue): issue is z.core.$ZodIssueUnrecognizedKeys {
  return issue.code === 'unrecognized_keys' && issue.path[1] !== 'selector';
}

function omitPath(value: unknown, [step, ...rest]: readonly PropertyKey[]): unknown {
  if (typeof value !== 'object' || value === null || step === undefined) return value;
  if (Array.isArray(value)) return value.map((item, index) => (index === step ? omitPath(item, rest) : item));
  const { [step]: inner, ...others }: Readonly<Record<PropertyKey, unknown>> = { ...value };
  return rest.length === 0 ? others : { ...others, [step]: omitPath(inner, rest) };
}

/** Returns a guard's selector, or null if it is invalid. Much cheaper than `parseGuard`, which parses everything. */
export function parseSelector(content: unknown): LabelSelector | null {
  const result = selectorOnlySchema.safeParse(content);
  const hasSelectorProblem = listSpecProblems(content, []).some(({ path }) => path.startsWith('spec.selector'));
  return result.success && !hasSelectorProblem ? result.data.spec.selector : null;
}

function describeFirstProblem(content: unknown, [first]: readonly SpecProblem[]): string {
  const { namespace, name } = toRecord(toRecord(content)['metadata']);
  const { path = '', message = "its spec can't be read" } = first ?? {};
  const detail = path === '' ? message : `${path}: ${message}`;
  return `EtcdGuard ${toText(namespace)}/${toText(name)} is not valid: ${detail}`;
}

/** True if this version writes this field of `status`. */
export function isKnownStatusField(field: string): boolean {
  return ['disruptedPods', 'volumes', 'trial'].includes(field) || Object.hasOwn(statusSchema.shape, field);
}

/** Parses `status` without `disruptedPods`, `volumes` and `trial`. Drops invalid fields, which are later overwritten. */
export function parseGuardStatus(content: unknown): EtcdGuard['status'] {
  return parseValidFields(statusSchema, toRecord(content)['status']);
}

/** Returns the stored number of voters. A guard that has asked etcd only by its metrics stores it as `expectedVoters`. */
export function getLastKnownVoters({ voters, expectedVoters }: GuardStatus): number | undefined {
  return voters ?? expectedVoters;
}

/** Returns `status` unparsed, so that a write preserves what other versions have stored there. */
export function getRawStatus(object: KubernetesObject): Json {
  return toRecord(object['status']);
}

/** Returns `status.disruptedPods` unparsed, for the same purpose as `getRawStatus`. */
export function getRawLedger(object: KubernetesObject): Json {
  return toRecord(getRawStatus(object)['disruptedPods']);
}

/** True if `spec.inject` is set, even if the guard is invalid. */
export function hasInjectSpec(object: KubernetesObject): boolean {
  return (toRecord(object['spec'])['inject'] ?? null) !== null;
}

/**
 * Parses an object whose fields are all optional. Drops invalid fields, which another version may
 * have written.
 */
export function parseValidFields<T>(schema: z.ZodType<T>, value: unknown): Partial<T> {
  const fields = toRecord(value);
  const result = schema.safeParse(fields);
  if (result.success) return result.data;
  const invalidFields = new Set(result.error.issues.map(({ path }) => path[0]));
  const validFields = Object.entries(fields).filter(([field]) => !invalidFields.has(field));
  return schema.safeParse(Object.fromEntries(validFields)).data ?? {};
}
