import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import type { KubernetesObject, Stored } from '../../../cluster/api/api.ts';
import { AUTO_MADE } from '../../../cluster/guards/auto-made.ts';
import type { LabelSelector } from '../../../cluster/guards/label-selector.ts';
import type { StatefulSet } from '../../../objects/kinds.ts';
import { asRecord, type Json } from '../../../text/json.ts';
import { annotatedJson, lastApplied } from '../applied.ts';
import { operatedBy } from '../operators.ts';
import { isOwnedBy } from './stateful-etcd.ts';

/** The fields of a guard's spec that auto-protect keeps up to date. */
export interface Discovered {
  readonly selector?: LabelSelector;
  readonly port?: unknown;
  readonly tls?: unknown;
  readonly auth?: unknown;
  readonly quorum?: 'Enforce' | 'Warn';
  /** The uid and generation of the StatefulSet when the connection was discovered. */
  readonly revision?: string;
}

/**
 * The annotation with the values that auto-protect wrote last. A field that differs from it was edited by a user. Unlike
 * managedFields, an annotation survives backup and restore.
 */
const DISCOVERED = 'etcd-guard.io/discovered';

const fields = z.record(z.string(), z.unknown()).catch({});

/** An EtcdGuard as it was stored or applied. Unlike `decodeGuard`, this fills in no defaults. */
const literalGuard = z.object({
  metadata: z.object({ annotations: fields }).catch({ annotations: {} }),
  spec: z
    .object({ selector: z.unknown().optional(), members: fields, policy: fields })
    .catch({ members: {}, policy: {} }),
});

/** Builds the EtcdGuard for a StatefulSet. Labels are not copied, since Argo CD and applysets prune objects with theirs. */
export function madeGuard(set: Stored<StatefulSet>, found: Discovered): Json {
  const { name, namespace } = set.metadata;
  const { policy, ...spec } = specOf(found);
  const annotations = { [DISCOVERED]: JSON.stringify(found) };
  // An operator must be able to replace the leader, and can't be exempted since its account is unknown.
  const leader = operatedBy({}, set) === null ? 'Deny' : 'HandOff';
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace, labels: AUTO_MADE, annotations, ownerReferences: [ownerOf(set)] },
    spec: { ...spec, policy: { ...policy, leader, unknown: 'AllowUntilSeen', shutdown: 'Allow' } },
  };
}

/** Omits blockOwnerDeletion, which OpenShift rejects unless the caller may update the owner. */
function ownerOf({ metadata: { name, uid } }: KubernetesObject): Json {
  return { apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid };
}

function specOf({ selector, port, tls, auth, quorum }: Discovered) {
  return { selector, members: { port, tls, auth }, policy: { quorum } };
}

export function revisionOf({ metadata }: KubernetesObject): string {
  return `${metadata.uid}/${metadata.generation}`;
}

/** True if the StatefulSet has changed since the guard's connection was written. */
export function isOutdated(guard: KubernetesObject, set: KubernetesObject): boolean {
  return annotatedJson(guard, DISCOVERED)['revision'] !== revisionOf(set);
}

/**
 * Builds a merge patch that sets the owner and the changed fields, except those that a user has edited. Returns null if
 * there is nothing to change.
 */
export function updateOf(
  guard: KubernetesObject,
  set: KubernetesObject,
  { revision, ...found }: Discovered,
) {
  const written = annotatedJson(guard, DISCOVERED);
  const { selector, members, policy } = literalGuard.parse(guard).spec;
  const live: Json = { selector, ...members, ...policy };
  const changes = Object.entries(found).filter(
    ([key, value]) =>
      isDeepStrictEqual(live[key], written[key]) && !isDeepStrictEqual(live[key], value),
  );
  const isOwned = isOwnedBy(guard, set.metadata.uid);
  if (changes.length === 0 && isOwned) return null;
  const record = { ...written, ...Object.fromEntries(changes), ...(revision && { revision }) };
  const patches = changes.map(([key, value]) => [key, mergePatch(live[key], value)]);
  return {
    metadata: {
      resourceVersion: guard.metadata.resourceVersion,
      annotations: { [DISCOVERED]: JSON.stringify(record) },
      ...(!isOwned && { ownerReferences: [ownerOf(set)] }),
    },
    spec: specOf(Object.fromEntries(patches)),
  };
}

/** Returns the JSON merge patch (RFC 7386) from `before` to `after`. Removed keys become null. */
function mergePatch(before: unknown, after: unknown): unknown {
  const [old, next] = [asRecord(before), asRecord(after)];
  if (old === null || next === null) return after ?? null;
  const keys = Object.keys({ ...old, ...next });
  return Object.fromEntries(keys.map((key) => [key, mergePatch(old[key], next[key])]));
}

/**
 * Builds a merge patch that turns the guard into a user guard, if a user has applied one of the same name, such as the
 * output of `init`. Only the policy fields that the user applied are kept. Returns null if no user has applied one.
 */
export function releaseOf(guard: KubernetesObject): Json | null {
  const applied = [lastApplied(guard), ...serverSideApplied(guard)]
    .map((object) => literalGuard.parse(object))
    .find(
      ({ metadata, spec }) =>
        spec.selector !== undefined &&
        // Applying an exported copy of the auto-made guard only counts as an edit.
        metadata.annotations[DISCOVERED] === undefined,
    );
  if (applied === undefined) return null;
  const { policy } = applied.spec;
  const ours = ['leader', 'quorum', 'unknown', 'shutdown'].filter((key) => !(key in policy));
  return {
    metadata: {
      resourceVersion: guard.metadata.resourceVersion,
      labels: nulls(Object.keys(AUTO_MADE)),
      annotations: nulls([DISCOVERED]),
      ownerReferences: null,
    },
    spec: { policy: nulls(ours) },
  };
}

/** Returns the fields that each server-side apply manager owns, in the shape of the object. */
function serverSideApplied({ metadata }: KubernetesObject): readonly Json[] {
  return (metadata.managedFields ?? [])
    .filter(({ operation }) => operation === 'Apply')
    .map(({ fieldsV1 = {} }) =>
      fields.parse(JSON.parse(JSON.stringify(fieldsV1).replaceAll('"f:', '"'))),
    );
}

function nulls(keys: readonly string[]): Json {
  return Object.fromEntries(keys.map((key) => [key, null]));
}
