import { z } from 'zod';
import { recordOf, stringOf } from '../../text/json.ts';
import { faultsIn, type Fault } from './faults.ts';
import type { LabelSelector } from './label-selector.ts';
import type { Resource } from '../api/api.ts';
import { guardSpec, ledger, shownStatus } from './guard-resource-schema.ts';
import { untypedResource } from '../api/resources.ts';

export const API_VERSION = 'etcd-guard.io/v1alpha1';
const KIND = 'EtcdGuard';

/** EtcdGuards of one namespace, or of all (null: for lists and watches only). */
export function guardsIn(namespace: string | null): Resource {
  return untypedResource(`/apis/${API_VERSION}`, 'etcdguards', namespace);
}

/** `spec`, defaults filled in, except for the port: absent, it is looked for in each pod. */
export type GuardSpec = z.output<typeof guardSpec>;

/** `status` to be written: by the holder of the Lease, all but `disruptedPods`. */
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
  /** It has a deletionTimestamp, and so guards nothing. */
  readonly terminating: boolean;
  readonly spec: GuardSpec;
  readonly ledger: Ledger;
  /** A quorum of its etcd has been seen once. Earlier versions kept no time of that, but the number of voters. */
  readonly seen: boolean;
  /** As last written, for comparison; fields that another version wrote differently are left out. */
  readonly status: z.output<typeof shownStatus>;
  /** Paths in `spec` that only a newer version knows; nothing heeds them here. */
  readonly ignored: readonly string[];
}

/** A guard, or everything that is wrong with it. */
export type DecodedGuard = {
  /** Which pods it means: one that can't be read still guards. null: not even this can be read. */
  readonly selector: LabelSelector | null;
} & (
  | { readonly guard: EtcdGuard; readonly problems?: never; readonly fault?: never }
  | {
      readonly problems: readonly Fault[];
      /** The first of them, in words for people. */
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
      // Whatever stands there: what was protected once must not be let go because of a broken time.
      quorumSeenTime: z.unknown().optional(),
      voters: z.unknown().optional(),
    })
    .prefault({}),
});

/** What is read on its own where the rest can't be. */
const selectorOnly = z.object({ spec: z.object({ selector: guardSpec.shape.selector }) });

/** Decodes an EtcdGuard, without relying on the API server's checks; never throws, whatever the object is. */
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
 * What the API server's pruning leaves only when the CRD is newer than this program is taken out: to
 * refuse everything would be a poor answer to that. Not in the selector, which would change its sense.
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

/** A field of `status` that this version writes. */
export function isShown(field: string): boolean {
  return (
    field === 'disruptedPods' || field === 'volumes' || Object.hasOwn(shownStatus.shape, field)
  );
}

/** `status` without `disruptedPods`. Another version may show other things, which are written anew. */
export function shownIn(content: unknown): EtcdGuard['status'] {
  return readableFields(shownStatus, recordOf(content)['status']);
}

/** What can be read of an object whose fields are all optional; another version may have written the rest. */
export function readableFields<T>(schema: z.ZodType<T>, given: unknown): Partial<T> {
  const fields = recordOf(given);
  const whole = schema.safeParse(fields);
  if (whole.success) return whole.data;
  const broken = new Set(whole.error.issues.map(({ path }) => path[0]));
  const rest = Object.entries(fields).filter(([field]) => !broken.has(field));
  return schema.safeParse(Object.fromEntries(rest)).data ?? {};
}
