import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { type DataOnlyCause } from '../../decision/etcd-access.ts';
import type { KubernetesObject } from '../../kubernetes/api/api.ts';
import { AUTO_MADE_LABELS, DISCOVERED_ANNOTATION } from '../../kubernetes/guards/auto-made.ts';
import { hasDeletionProtection } from '../../kubernetes/guards/deletion-protection.ts';
import { getDataOnlyCause } from '../../kubernetes/guards/etcd-access.ts';
import { guardSpec } from '../../kubernetes/guards/guard-resource-schema.ts';
import type { LabelSelector } from '../../kubernetes/guards/label-selector.ts';
import { asRecord, parseJson, type Json } from '../../text/json.ts';
import { parseJsonAnnotation, getLastApplied } from '../last-applied.ts';
import { AUTOMATED_CALLERS } from '../operators.ts';
import { isOwnedBy, type FoundEtcd } from './found-etcd.ts';
import { getOwners, hasOwners, listWantedOwners, toOwnerReference } from './guard-owners.ts';

/** The fields of a guard's spec that auto-protect keeps up to date. */
export interface DiscoveredFields {
  readonly selector?: LabelSelector;
  readonly port?: unknown;
  readonly tls?: unknown;
  readonly auth?: unknown;
  /** The guard's `policy.quorum`. */
  readonly quorum?: 'Enforce' | 'Warn';
  /** The guard's `policy.handOff`: the callers for whom leadership is moved when they delete the leader's pod. */
  readonly handOff?: readonly string[];
  /** The revision of the etcd's pod settings (`FoundEtcd.revision`) when the connection was discovered. */
  readonly revision?: string | undefined;
  /** The mark that `getEtcdAccess` reads. Like `revision`, it is stored only in the annotation. False removes it. */
  readonly dataOnly?: boolean | undefined;
  /** Why the guard has no connection. It is stored beside the mark `dataOnly`, and removed with it. */
  readonly dataOnlyCause?: DataOnlyCause | undefined;
}

/** The fields that follow from the etcd, and the one that follows from a flag of etcd-guard. */
interface WantedFields extends DiscoveredFields {
  readonly deletionProtection: boolean;
}

/** The part of the policy that is the same in all auto-made guards. */
const FIXED_POLICY = { unknown: 'AllowUntilSeen', shutdown: 'Allow' } as const;

/** The policy fields that never outlast a takeover, unless the user has applied them. */
const RELEASED_POLICY_FIELDS = ['leader', 'handOff', 'quorum', 'unknown', 'shutdown'];

const lenientRecord = z.record(z.string(), z.unknown()).catch({});

/** An EtcdGuard as it was stored or applied. Unlike `parseGuard`, this fills in no defaults. */
const rawGuard = z.object({
  metadata: z.object({ annotations: lenientRecord }).catch({ annotations: {} }),
  spec: z
    .object({ selector: z.unknown().optional(), members: lenientRecord, policy: lenientRecord })
    .catch({ members: {}, policy: {} }),
});

/**
 * Builds the EtcdGuard for an etcd. The labels of its StatefulSet or Service are not copied, because Argo CD and
 * applysets would prune a guard that carries their tracking labels.
 */
export function buildGuard({ object, owner }: FoundEtcd, { deletionProtection, ...discovered }: WantedFields): Json {
  const { name, namespace } = object.metadata;
  const fields = { ...discovered, handOff: AUTOMATED_CALLERS };
  const { policy, ...spec } = buildSpec(fields);
  const written = { ...fields, deletionProtection, owner: owner?.uid };
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: {
      name,
      namespace,
      labels: AUTO_MADE_LABELS,
      annotations: { [DISCOVERED_ANNOTATION]: JSON.stringify(written) },
      ownerReferences: owner === null ? [] : [toOwnerReference(owner)],
    },
    spec: { ...spec, policy: { ...policy, ...FIXED_POLICY, deletionProtection } },
  };
}

function buildSpec({ selector, port, tls, auth, quorum, handOff }: DiscoveredFields) {
  return { selector, members: { port, tls, auth }, policy: { quorum, handOff } };
}

/** True if the etcd has changed since auto-protect wrote the guard's connection settings. */
export function isOutdated(guard: KubernetesObject, { revision }: FoundEtcd): boolean {
  return parseJsonAnnotation(guard, DISCOVERED_ANNOTATION)['revision'] !== revision;
}

/**
 * Builds a merge patch that sets the owners and the changed fields, except those that a user has edited. `etcd` is null
 * if the guard's StatefulSet or Service is gone. Returns null if there is nothing to change.
 */
export function buildUpdatePatch(
  guard: KubernetesObject,
  etcd: FoundEtcd | null,
  { revision, dataOnly, dataOnlyCause, deletionProtection, ...discovered }: WantedFields,
) {
  const lastWritten = parseJsonAnnotation(guard, DISCOVERED_ANNOTATION);
  const { selector, members, policy } = rawGuard.parse(guard).spec;
  const live: Json = { selector, ...members, ...policy };
  const changes = Object.entries(discovered).filter(
    ([key, value]) => isDeepStrictEqual(live[key], lastWritten[key]) && !isDeepStrictEqual(live[key], value),
  );
  if (lacksHandOff(guard, lastWritten)) changes.push(['handOff', AUTOMATED_CALLERS]);
  const { owners, isAdopted } = planOwners(guard, etcd, lastWritten);
  const protection = chooseProtection(policy, lastWritten, deletionProtection, isAdopted);
  // A stored guard may lack `policy.shutdown`. A user who wants shutdowns denied sets it to Deny, and that value is kept.
  const shutdown = policy['shutdown'] === undefined ? { shutdown: FIXED_POLICY.shutdown } : {};
  const policyChanges = { ...shutdown, ...protection.policy };
  const hasChanges = changes.length > 0 || Object.keys({ ...shutdown, ...protection.written }).length > 0;
  const isMarkChanged =
    dataOnly === false || (dataOnlyCause !== undefined && dataOnlyCause !== getDataOnlyCause(guard));
  if (!hasChanges && !isMarkChanged && hasOwners(guard, owners)) return null;
  const annotationValue = {
    ...lastWritten,
    ...Object.fromEntries(changes),
    ...protection.written,
    ...buildNotes({ revision, dataOnly, dataOnlyCause }, etcd),
  };
  const patches = changes.map(([key, value]) => [key, buildMergePatch(live[key], value)]);
  const spec = buildSpec(Object.fromEntries(patches));
  return {
    metadata: {
      resourceVersion: guard.metadata.resourceVersion,
      annotations: { [DISCOVERED_ANNOTATION]: JSON.stringify(annotationValue) },
      ownerReferences: owners,
    },
    // What was suspended in order to remove one installation must not leave the next one unprotected.
    spec: {
      ...spec,
      ...(isAdopted && { suspend: null }),
      policy: { ...spec.policy, ...policyChanges },
    },
  };
}

/** Returns the changes to those entries of the annotation that mirror no field of the spec. */
function buildNotes({ revision, dataOnly, dataOnlyCause }: DiscoveredFields, etcd: FoundEtcd | null) {
  return {
    ...(revision && { revision }),
    ...(dataOnlyCause && { dataOnlyCause }),
    ...(dataOnly === false && { dataOnly: undefined, dataOnlyCause: undefined }),
    ...(etcd?.owner && { owner: etcd.owner.uid }),
  };
}

/** Returns the owners that the guard should have, and whether a new StatefulSet or operator's object adopts it. */
function planOwners(guard: KubernetesObject, etcd: FoundEtcd | null, lastWritten: Json) {
  const owner = etcd?.owner ?? null;
  const isAdopted = owner !== null && !isOwnedBy(guard, owner.uid) && lastWritten['owner'] !== owner.uid;
  // A Service or a pod may still name an operator's object that is deleted, and that the garbage collector has taken
  // off the guard. It leaves the claims, so a guard without any owner has lost them in another way.
  const exists = isAdopted || getOwners(guard).length === 0 || etcd?.kind === 'StatefulSet';
  const wanted = listWantedOwners(guard, exists ? owner : null);
  // Without any owner the guard would never be collected.
  return { owners: wanted.length > 0 ? wanted : getOwners(guard), isAdopted };
}

/**
 * Returns the changes to `policy.deletionProtection`, and to the record of what auto-protect wrote. A missing field is
 * no edit. A user's `true` stays, and a user's `false` holds until the guard is adopted.
 */
function chooseProtection(policy: Json, lastWritten: Json, isWanted: boolean, isAdopted: boolean) {
  const live = policy['deletionProtection'];
  const written = lastWritten['deletionProtection'];
  const isEdited = live !== undefined && live !== written;
  if (live !== isWanted && (!isEdited || (isWanted && isAdopted))) {
    return { policy: { deletionProtection: isWanted }, written: { deletionProtection: isWanted } };
  }
  // With a record of the unwanted value, a user's later edit to that value would not count as one, and be undone.
  return { policy: {}, written: written === !isWanted ? { deletionProtection: null } : {} };
}

/** True if auto-protect stored the guard without `policy.handOff`, and nobody has edited its spec since. */
function lacksHandOff(guard: KubernetesObject, lastWritten: Json): boolean {
  if (lastWritten['handOff'] !== undefined) return false;
  const live = guardSpec.safeParse(guard.spec).data;
  if (live === undefined) return false;
  const { policy, ...spec } = buildSpec(lastWritten);
  // Such a guard may have been stored with either value of `policy.leader`, so neither counts as an edit.
  const { leader, shutdown = FIXED_POLICY.shutdown } = live.policy;
  // A guard that was suspended and then resumed has `suspend: false`, which does not count as an edit.
  const suspend = live.suspend === false ? false : undefined;
  const original = guardSpec.safeParse({
    ...spec,
    suspend,
    policy: { ...policy, ...FIXED_POLICY, leader },
  });
  return isDeepStrictEqual(
    { ...live, policy: { ...live.policy, shutdown } },
    parseJson(JSON.stringify(original.data ?? null)),
  );
}

/** Returns the JSON merge patch (RFC 7386) from `before` to `after`. Removed keys become null. */
function buildMergePatch(before: unknown, after: unknown): unknown {
  const [old, next] = [asRecord(before), asRecord(after)];
  if (old === null || next === null) return after ?? null;
  const keys = Object.keys({ ...old, ...next });
  return Object.fromEntries(keys.map((key) => [key, buildMergePatch(old[key], next[key])]));
}

/**
 * Builds a merge patch that turns an auto-made guard into a user guard. Returns null unless a user has applied their
 * own EtcdGuard over it, such as the output of `init`. The patch removes auto-protect's policy fields, except those
 * that the user applied.
 */
export function buildUserGuardPatch(guard: KubernetesObject): Json | null {
  const applied = [getLastApplied(guard), ...getServerSideAppliedFields(guard)]
    .map((object) => rawGuard.parse(object))
    .find(
      ({ metadata, spec }) =>
        spec.selector !== undefined &&
        // An exported copy of the auto-made guard still has the annotation. Applying that copy is just an edit.
        metadata.annotations[DISCOVERED_ANNOTATION] === undefined,
    );
  if (applied === undefined) return null;
  const { policy } = applied.spec;
  const policyKeysToRemove = listReleasedPolicyFields(guard).filter((key) => !(key in policy));
  return {
    metadata: {
      resourceVersion: guard.metadata.resourceVersion,
      labels: buildNullFields(Object.keys(AUTO_MADE_LABELS)),
      annotations: buildNullFields([DISCOVERED_ANNOTATION]),
      ownerReferences: null,
    },
    spec: { policy: buildNullFields(policyKeysToRemove) },
  };
}

/**
 * Returns the policy fields that auto-protect removes when a user takes its guard over, unless the user has applied
 * them. Deletion protection is then on, unless it was a user who turned it off.
 */
export function listReleasedPolicyFields(guard: KubernetesObject): readonly string[] {
  const hasWrittenFalse = parseJsonAnnotation(guard, DISCOVERED_ANNOTATION)['deletionProtection'] === false;
  return hasWrittenFalse && !hasDeletionProtection(guard)
    ? [...RELEASED_POLICY_FIELDS, 'deletionProtection']
    : RELEASED_POLICY_FIELDS;
}

/** Returns the fields that each server-side apply manager owns, in the shape of the object. */
function getServerSideAppliedFields({ metadata }: KubernetesObject): readonly Json[] {
  return (metadata.managedFields ?? [])
    .filter(({ operation }) => operation === 'Apply')
    .map(({ fieldsV1 = {} }) => lenientRecord.parse(JSON.parse(JSON.stringify(fieldsV1).replaceAll('"f:', '"'))));
}

function buildNullFields(keys: readonly string[]): Json {
  return Object.fromEntries(keys.map((key) => [key, null]));
}
