import { isDeepStrictEqual } from 'node:util';
import type { KubernetesObject } from '../../../cluster/api/api.ts';
import { AUTO_MADE } from '../../../cluster/guards/auto-made.ts';
import type { LabelSelector } from '../../../cluster/guards/label-selector.ts';
import { asRecord, fieldOf, listOf, recordOf, type Json } from '../../../text/json.ts';
import { annotatedJson, lastApplied } from '../applied.ts';
import { operatedBy } from '../operators.ts';
import { isOwnedBy } from './stateful-etcd.ts';

/** The fields of a spec that follow the etcd. */
export interface Discovered {
  readonly selector?: LabelSelector;
  readonly port?: unknown;
  readonly tls?: unknown;
  readonly auth?: unknown;
  readonly quorum?: 'Enforce' | 'Warn';
  /** Of the StatefulSet, when its connection was discovered. */
  readonly revision?: string;
}

/** What was written last: a field that differs from it was edited by people. It outlives a backup, as managedFields don't. */
const DISCOVERED = 'etcd-guard.io/discovered';

/** The EtcdGuard of a StatefulSet. It has none of that one's labels: Argo CD and applysets prune what carries theirs. */
export function madeGuard(set: KubernetesObject, found: Discovered): Json {
  const { name, namespace } = set.metadata;
  const { policy, ...spec } = specOf(found);
  const annotations = { [DISCOVERED]: JSON.stringify(found) };
  // The operator's account is not known, and it has to be able to replace the leader.
  const leader = operatedBy({}, set) === null ? 'Deny' : 'HandOff';
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace, labels: AUTO_MADE, annotations, ownerReferences: [ownerOf(set)] },
    spec: { ...spec, policy: { ...policy, leader, unknown: 'AllowUntilSeen', shutdown: 'Allow' } },
  };
}

/** Without blockOwnerDeletion, which OpenShift refuses to whom may not change the owner. */
function ownerOf({ metadata: { name, uid } }: KubernetesObject): Json {
  return { apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid };
}

function specOf({ selector, port, tls, auth, quorum }: Discovered) {
  return { selector, members: { port, tls, auth }, policy: { quorum } };
}

export function revisionOf({ metadata }: KubernetesObject): string {
  return `${metadata.uid}/${metadata.generation}`;
}

/** Whether the StatefulSet has changed since the guard's connection was written. */
export function isOutdated(guard: KubernetesObject, set: KubernetesObject): boolean {
  return annotatedJson(guard, DISCOVERED)['revision'] !== revisionOf(set);
}

/** A merge patch of what is found to have changed and people have not edited, and of the owner; null: nothing. */
export function updateOf(
  guard: KubernetesObject,
  set: KubernetesObject,
  { revision, ...found }: Discovered,
) {
  const written = annotatedJson(guard, DISCOVERED);
  const { selector, members, policy } = recordOf(guard['spec']);
  const live: Json = { selector, ...recordOf(members), ...recordOf(policy) };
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

/** RFC 7386: what is to go is null. */
function mergePatch(before: unknown, after: unknown): unknown {
  const [old, next] = [asRecord(before), asRecord(after)];
  if (old === null || next === null) return after ?? null;
  const keys = Object.keys({ ...old, ...next });
  return Object.fromEntries(keys.map((key) => [key, mergePatch(old[key], next[key])]));
}

/**
 * A merge patch that leaves the guard to people who have applied one of the same name, as `init` prints it: of the
 * policy only theirs stays. null: nobody has.
 */
export function releaseOf(guard: KubernetesObject): Json | null {
  const applied = [lastApplied(guard), ...serverSideApplied(guard)].find(
    ({ metadata, spec }) =>
      fieldOf(spec, 'selector') !== undefined &&
      // An edited copy of ours is an edit.
      fieldOf(fieldOf(metadata, 'annotations'), DISCOVERED) === undefined,
  );
  if (applied === undefined) return null;
  const policy = recordOf(fieldOf(applied['spec'], 'policy'));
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

/** The fields of each manager that applies, in the shape of the object. */
function serverSideApplied({ metadata }: KubernetesObject): readonly Json[] {
  return listOf(fieldOf(metadata, 'managedFields'))
    .map(recordOf)
    .filter(({ operation }) => operation === 'Apply')
    .map(({ fieldsV1 = {} }) =>
      recordOf(JSON.parse(JSON.stringify(fieldsV1).replaceAll('"f:', '"'))),
    );
}

function nulls(keys: readonly string[]): Json {
  return Object.fromEntries(keys.map((key) => [key, null]));
}
