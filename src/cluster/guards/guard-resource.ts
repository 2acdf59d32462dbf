import { z } from 'zod';
import { recordOf, stringOf, type Json } from '../../text/json.ts';
import { faultsIn, type Fault } from './faults.ts';
import type { LabelSelector } from './label-selector.ts';
import type { KubernetesObject, Resource } from '../api/api.ts';
import { guardSpec, ledger, shownStatus } from './guard-resource-schema.ts';
import { untypedResource } from '../api/resources.ts';

export const API_VERSION = 'etcd-guard.io/v1alpha1';
const KIND = 'EtcdGuard';

/** The EtcdGuards of one namespace, or of all if it is null (for lists and watches only). */
export function guardsIn(namespace: string | null): Resource {
  return untypedResource(`/apis/${API_VERSION}`, 'etcdguards', namespace);
}

/** `spec` with defaults applied. The port has none: if absent, it is detected from each pod. */
export type GuardSpec = z.output<typeof guardSpec>;

/** `status`. The Lease holder writes it, except that reviews add to `disruptedPods`. */
export type GuardStatus = z.output<typeof shownStatus> & { disruptedPods?: Ledger };

/** `status.disruptedPods`, by pod uid. */
export type Ledger = Readonly<Record<string, LedgerEntry>>;

/** `time` is RFC 3339 with fractions of a second; `reason` may be one that only another version knows. */
export type LedgerEntry = Readonly<z.output<typeof ledger.valueType>>;

/** A row of `status.members`. */
export type MemberStatus = NonNullable<GuardStatus['members']>[number];

/** metav1.Condition */
export type Condition = NonNullable<GuardStatus['conditions']>[number];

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
   * True if a quorum has ever been seen. Earlier versions recorded that only by storing `voters`.
   */
  readonly seen: boolean;
  /** The stored status, without fields that another version wrote in a different format. */
  readonly status: z.output<typeof shownStatus>;
  /** Paths in `spec` that only a newer version knows. This version ignores them. */
  readonly ignored: readonly string[];
}

/** A valid guard, or the list of its problems. */
export type DecodedGuard = {
  /** The selector, or null if it is invalid. An otherwise invalid guard still protects its pods. */
  readonly selector: LabelSelector | null;
} & (
  | { readonly guard: EtcdGuard; readonly problems?: never; readonly fault?: never }
  | {
      readonly problems: readonly Fault[];
      /** The first problem, as a message for users. */
      readonly fault: string;
      readonly guard?: never;
    }
);

const resource = z.object({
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
      disruptedPods: ledger.default({}),
      // Any value counts: an invalid time must not end the protection of a cluster.
      quorumSeenTime: z.unknown().optional(),
      voters: z.unknown().optional(),
    })
    .prefault({}),
});

/** Parses only the selector, for guards whose other fields are invalid. */
const selectorOnly = z.object({ spec: z.object({ selector: guardSpec.shape.selector }) });

/** Parses an EtcdGuard without relying on the API server's validation. Never throws. */
export function decodeGuard(object: unknown): DecodedGuard {
  return readGuard(object, []);
}

function readGuard(content: unknown, ignored: readonly string[]): DecodedGuard {
  const read = resource.safeParse(content);
  const issues = read.error?.issues ?? [];
  const unknown = issues.filter(isUnknownField);
  if (unknown.length > 0) {
    const paths = unknown.flatMap(({ path, keys }) => keys.map((key) => [...path, key]));
    const names = faultsIn(null, unknown).map(({ path }) => path);
    return readGuard(paths.reduce(without, content), [...ignored, ...names]);
  }
  const problems = faultsIn(content, issues, resource);
  if (!read.success || problems.length > 0) {
    return { problems, fault: faultOf(content, problems), selector: selectorIn(content) };
  }
  const { metadata, spec, status } = read.data;
  const { deletionTimestamp, ...identity } = metadata;
  return {
    selector: spec.selector,
    guard: {
      ...identity,
      terminating: deletionTimestamp !== undefined,
      spec,
      ledger: status.disruptedPods,
      seen: status.quorumSeenTime !== undefined || status.voters !== undefined,
      status: shownIn(content),
      ignored,
    },
  };
}

/**
 * True for an unknown field that can be ignored. Such fields survive pruning only if the CRD is
 * newer than this program, which is no reason to deny everything. Unknown selector fields are not
 * ignored, because that would change which pods are selected.
 */
function isUnknownField(issue: z.core.$ZodIssue): issue is z.core.$ZodIssueUnrecognizedKeys {
  return issue.code === 'unrecognized_keys' && issue.path[1] !== 'selector';
}

function without(value: unknown, [step, ...rest]: readonly PropertyKey[]): unknown {
  if (typeof value !== 'object' || value === null || step === undefined) return value;
  if (Array.isArray(value)) return value.map((one, at) => (at === step ? without(one, rest) : one));
  const { [step]: inner, ...others }: Readonly<Record<PropertyKey, unknown>> = { ...value };
  return rest.length === 0 ? others : { ...others, [step]: without(inner, rest) };
}

function selectorIn(content: unknown): LabelSelector | null {
  const read = selectorOnly.safeParse(content);
  const hidden = faultsIn(content, []).some(({ path }) => path.startsWith('spec.selector'));
  return read.success && !hidden ? read.data.spec.selector : null;
}

function faultOf(content: unknown, [first]: readonly Fault[]): string {
  const { namespace, name } = recordOf(recordOf(content)['metadata']);
  const { path = '', message = "its spec can't be read" } = first ?? {};
  const what = path === '' ? message : `${path}: ${message}`;
  return `EtcdGuard ${stringOf(namespace)}/${stringOf(name)} is not valid: ${what}`;
}

/** True if this version writes this field of `status`. */
export function isShown(field: string): boolean {
  return (
    field === 'disruptedPods' || field === 'volumes' || Object.hasOwn(shownStatus.shape, field)
  );
}

/** Parses `status` without `disruptedPods`. Invalid fields are dropped, and later overwritten. */
export function shownIn(content: unknown): EtcdGuard['status'] {
  return readableFields(shownStatus, recordOf(content)['status']);
}

/** Returns `status` unparsed, so that a write preserves what other versions have stored there. */
export function getRawStatus(object: KubernetesObject): Json {
  return recordOf(object['status']);
}

/** Returns `status.disruptedPods` unparsed, for the same purpose as `getRawStatus`. */
export function getRawLedger(object: KubernetesObject): Json {
  return recordOf(getRawStatus(object)['disruptedPods']);
}

/** True if `spec.inject` is set, even if the guard is invalid. */
export function hasInjectSpec(object: KubernetesObject): boolean {
  return (recordOf(object['spec'])['inject'] ?? null) !== null;
}

/**
 * Parses an object whose fields are all optional. Drops invalid fields, which another version may
 * have written.
 */
export function readableFields<T>(schema: z.ZodType<T>, given: unknown): Partial<T> {
  const fields = recordOf(given);
  const whole = schema.safeParse(fields);
  if (whole.success) return whole.data;
  const broken = new Set(whole.error.issues.map(({ path }) => path[0]));
  const rest = Object.entries(fields).filter(([field]) => !broken.has(field));
  return schema.safeParse(Object.fromEntries(rest)).data ?? {};
}
