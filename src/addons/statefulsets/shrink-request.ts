import { isDryRun, userIn } from '../../webhook/admission/request.ts';
import type { Shrinking } from './shrinking.ts';
import { toPodSnapshot } from '../../pods/pod.ts';
import { looksLikeMember } from '../../pods/signs.ts';
import { parseDeleteOptions, parseStatefulSet, type StatefulSet } from '../../objects/kinds.ts';
import { nonEmpty, recordOf, stringOf, stringsOf, type Json } from '../../text/json.ts';

/** The fields of a StatefulSet that identify and describe its pods. */
export interface StatefulSetFacts {
  /** The labels of its pod template. */
  readonly labels: Readonly<Record<string, string>>;
  /** The ordinal of the first pod after the request is applied. */
  readonly firstOrdinal: number;
  /** True if nothing in its pod template suggests etcd. */
  readonly noSignOfEtcd: boolean;
  /** For each operation, whether the retention policy deletes the claims along with the pods. */
  readonly takesClaims: Readonly<Record<Shrinking['operation'], boolean>>;
}

/** A request that removes pods from a StatefulSet. */
export interface ShrinkRequest extends Omit<Shrinking, 'guards' | 'takesClaims'> {
  readonly uid: string;
  readonly namespace: string;
  readonly objectUid: string | null;
  /** Null if the review carries only a Scale, in which case the StatefulSet has to be read. */
  readonly facts: StatefulSetFacts | null;
  readonly dryRun: boolean;
}

/** Parses the request of a review. Returns null if it removes no pod, as with most updates. Never throws. */
export function shrinkIn(uid: string, request: Json): ShrinkRequest | null {
  const { group, resource } = recordOf(request['resource']);
  if (group !== 'apps' || resource !== 'statefulsets') return null;
  // A Scale is parsed as a StatefulSet: both have metadata and spec.replicas.
  const before = parseStatefulSet(request['oldObject']);
  const change = changeIn(request, before);
  if (change === null) return null;
  const isScale = request['subResource'] === 'scale';
  return {
    uid,
    ...change,
    ...getIdentity(request, before),
    facts: isScale ? null : factsOf(before, parseStatefulSet(request['object'] ?? before)),
    user: userIn(request),
    dryRun: isDryRun(request, parseDeleteOptions(request['options'])),
  };
}

function getIdentity(request: Json, { metadata = {} }: StatefulSet) {
  const { namespace = '', name = '', uid } = metadata;
  return {
    namespace: stringOf(request['namespace']) || namespace,
    // request.name is empty for each object of a delete-collection.
    name: stringOf(request['name']) || name,
    objectUid: nonEmpty(uid),
  };
}

type ReplicaChange = Pick<ShrinkRequest, 'operation' | 'from' | 'to' | 'firstOrdinals'>;

function changeIn(request: Json, before: StatefulSet): ReplicaChange | null {
  const subresource = stringOf(request['subResource']);
  if (request['operation'] === 'DELETE') {
    const isTerminating = nonEmpty(before.metadata?.deletionTimestamp) !== null;
    const takesPods = subresource === '' && !isTerminating && !leavesPods(request);
    return takesPods ? { operation: 'delete', from: replicasOf(before, 1), to: 0 } : null;
  }
  if (request['operation'] !== 'UPDATE' || !['', 'scale'].includes(subresource)) return null;
  // A Scale omits spec.replicas if it is 0, while a StatefulSet defaults it to 1.
  return scalingBetween(
    before,
    parseStatefulSet(request['object']),
    subresource === 'scale' ? 0 : 1,
  );
}

function scalingBetween(
  before: StatefulSet,
  after: StatefulSet,
  absent: number,
): ReplicaChange | null {
  const [from, to] = [replicasOf(before, absent), replicasOf(after, absent)];
  const [first, next] = [firstOrdinalOf(before), firstOrdinalOf(after)];
  if (next <= first && next + to >= first + from) return null;
  const scaling = { operation: 'scale', from, to } as const;
  return first === next ? scaling : { ...scaling, firstOrdinals: [first, next] };
}

function replicasOf({ spec }: StatefulSet, absent: number): number {
  return spec?.replicas ?? absent;
}

/** True for `kubectl delete --cascade=orphan`, whether sent in the current field or the deprecated one. */
function leavesPods(request: Json): boolean {
  const { propagationPolicy, orphanDependents } = parseDeleteOptions(request['options']);
  return propagationPolicy === 'Orphan' || orphanDependents === true;
}

/**
 * Extracts the facts of a StatefulSet. The template comes from `before`, which the existing pods were created from.
 * Ordinals and retention policy come from `after`, which the controller will act on.
 */
export function factsOf(before: StatefulSet, after = before): StatefulSetFacts {
  const template = before.spec?.template;
  const labels = stringsOf(template?.metadata?.labels);
  const pod = toPodSnapshot({ ...template, metadata: { name: 'pod', labels } }, 'default');
  return {
    labels,
    firstOrdinal: firstOrdinalOf(after),
    noSignOfEtcd: pod !== null && pod.containers.length > 0 && !looksLikeMember(pod),
    takesClaims: {
      scale: deletesClaims(after, 'whenScaled'),
      delete: deletesClaims(after, 'whenDeleted'),
    },
  };
}

function deletesClaims({ spec = {} }: StatefulSet, when: 'whenScaled' | 'whenDeleted'): boolean {
  const { volumeClaimTemplates = [], persistentVolumeClaimRetentionPolicy: policy } = spec;
  return volumeClaimTemplates.length > 0 && policy?.[when] === 'Delete';
}

function firstOrdinalOf({ spec }: StatefulSet): number {
  return spec?.ordinals?.start ?? 0;
}

/** True if the request would remove the named pod, because its ordinal is outside the remaining range. */
export function isTaken(
  pod: string,
  { name, to }: Pick<ShrinkRequest, 'name' | 'to'>,
  { firstOrdinal }: StatefulSetFacts,
): boolean {
  const ordinal = pod.startsWith(`${name}-`) ? pod.slice(name.length + 1) : '';
  if (!/^\d+$/.test(ordinal)) return false;
  return to === 0 || Number(ordinal) < firstOrdinal || Number(ordinal) >= firstOrdinal + to;
}
