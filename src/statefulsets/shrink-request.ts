import { isDeepStrictEqual } from 'node:util';
import { isDryRun, parseCaller } from '../webhook/admission/request.ts';
import type { Shrink } from './shrink.ts';
import {
  getFirstOrdinal,
  getPodRevision,
  getUpdateRevision,
  usesRecreate,
} from '../kubernetes/members/stateful-set.ts';
import { getLifecycle } from '../kubernetes/members/stateful-set-lifecycle.ts';
import { isNamedAfter, isOutOfRange } from '../decision/ordinals.ts';
import { withPodNameLabel } from '../pods/labels.ts';
import { toPodSnapshot, type PodSnapshot } from '../pods/pod.ts';
import { looksLikeMember } from '../pods/signs.ts';
import { parseDeleteOptions, parseStatefulSet, type StatefulSet } from '../objects/kinds.ts';
import { nonEmpty, toRecord, toText, toStringMap, type Json } from '../text/json.ts';

/** The fields of a StatefulSet that identify and describe its pods. */
export interface StatefulSetFacts {
  /** The labels of its pods, as far as its template shows them. */
  readonly labels: Readonly<Record<string, string>>;
  /** The ordinal of the first pod after the request is applied. */
  readonly firstOrdinal: number;
  /** True if nothing in its pod template suggests etcd. */
  readonly noSignOfEtcd: boolean;
  /** For each operation, whether the retention policy deletes the claims along with the pods. */
  readonly deletesClaims: Readonly<Record<Shrink['operation'], boolean>>;
}

/** A request that removes pods from a StatefulSet. */
export interface ShrinkRequest extends Omit<Shrink, 'guards' | 'deletesClaims' | 'dataLoss'> {
  /** For the operation `recreate`, the revision of the pods that are kept. Absent if any pod may be replaced. */
  readonly keptRevision?: string;
  /** The UID of the review. */
  readonly uid: string;
  readonly namespace: string;
  /** The UID of the StatefulSet; null if the request does not include it. */
  readonly objectUid: string | null;
  /** Null if the request is for the `scale` subresource. The review then lacks the StatefulSet, which must be read. */
  readonly facts: StatefulSetFacts | null;
  readonly dryRun: boolean;
}

/**
 * Parses an admission request for a StatefulSet. An update that both scales down and recreates pods gives two entries.
 * Returns null if the request removes no pod, as with most updates. Never throws.
 */
export function parseShrinkRequests(uid: string, request: Json): readonly [ShrinkRequest, ...ShrinkRequest[]] | null {
  const { group, resource } = toRecord(request['resource']);
  if (group !== 'apps' || resource !== 'statefulsets') return null;
  // A Scale is parsed as a StatefulSet: both have metadata and spec.replicas.
  const before = parseStatefulSet(request['oldObject']);
  const changes = [parseReplicaChange(request, before), parseRecreation(request, before)];
  const isScale = request['subResource'] === 'scale';
  const [first, ...others] = changes
    .filter((change) => change !== null)
    .map((change) => ({
      uid,
      ...change,
      ...getIdentity(request, before),
      facts: isScale ? null : getStatefulSetFacts(before, parseStatefulSet(request['object'] ?? before)),
      user: parseCaller(request),
      dryRun: isDryRun(request, parseDeleteOptions(request['options'])),
    }));
  return first === undefined ? null : [first, ...others];
}

function getIdentity(request: Json, { metadata = {} }: StatefulSet) {
  const { namespace = '', name = '', uid } = metadata;
  return {
    namespace: toText(request['namespace']) || namespace,
    // request.name is empty for each object of a delete-collection.
    name: toText(request['name']) || name,
    objectUid: nonEmpty(uid),
  };
}

type ReplicaChange = Pick<ShrinkRequest, 'operation' | 'from' | 'to' | 'firstOrdinals' | 'keptRevision'>;

function parseReplicaChange(request: Json, before: StatefulSet): ReplicaChange | null {
  const subresource = toText(request['subResource']);
  if (request['operation'] === 'DELETE') {
    const deletesPods = subresource === '' && getLifecycle(before) === 'Live' && !orphansPods(request);
    return deletesPods ? { operation: 'delete', from: getReplicas(before, 1), to: 0 } : null;
  }
  if (request['operation'] !== 'UPDATE' || !['', 'scale'].includes(subresource)) return null;
  // A Scale omits spec.replicas if it is 0, while a StatefulSet defaults it to 1.
  return getScaleDown(before, parseStatefulSet(request['object']), subresource === 'scale' ? 0 : 1);
}

function getScaleDown(before: StatefulSet, after: StatefulSet, defaultReplicas: number): ReplicaChange | null {
  const [from, to] = [getReplicas(before, defaultReplicas), getReplicas(after, defaultReplicas)];
  const [oldStart, newStart] = [getFirstOrdinal(before), getFirstOrdinal(after)];
  if (newStart <= oldStart && newStart + to >= oldStart + from) return null;
  const scaling = { operation: 'scale', from, to } as const;
  return oldStart === newStart ? scaling : { ...scaling, firstOrdinals: [oldStart, newStart] };
}

/**
 * Detects an update that makes the controller delete all outdated pods: a new template under
 * `updateStrategy: Recreate`, or a switch to that strategy. Returns null for any other request.
 */
function parseRecreation(request: Json, before: StatefulSet): ReplicaChange | null {
  if (request['operation'] !== 'UPDATE' || toText(request['subResource']) !== '') return null;
  const after = parseStatefulSet(request['object']);
  const [from, to] = [getReplicas(before, 1), getReplicas(after, 1)];
  if (!usesRecreate(after) || from === 0 || to === 0) return null;
  const recreation = { operation: 'recreate', from, to } as const;
  if (!isDeepStrictEqual(getRawTemplate(request['oldObject']), getRawTemplate(request['object']))) return recreation;
  if (usesRecreate(before)) return null;
  const keptRevision = getUpdateRevision(before);
  return keptRevision === null ? recreation : { ...recreation, keptRevision };
}

/** Returns the template with all its fields: a change of any of them makes a new revision. */
function getRawTemplate(object: unknown): unknown {
  return toRecord(toRecord(object)['spec'])['template'];
}

function getReplicas({ spec }: StatefulSet, defaultReplicas: number): number {
  return spec?.replicas ?? defaultReplicas;
}

/** True for `kubectl delete --cascade=orphan`, whether sent in the current field or the deprecated one. */
function orphansPods(request: Json): boolean {
  const { propagationPolicy, orphanDependents } = parseDeleteOptions(request['options']);
  return propagationPolicy === 'Orphan' || orphanDependents === true;
}

/**
 * Extracts the facts of a StatefulSet. The template comes from `before`, which the existing pods were created from.
 * Ordinals and retention policy come from `after`, which the controller will act on.
 */
export function getStatefulSetFacts(before: StatefulSet, after = before): StatefulSetFacts {
  const template = before.spec?.template;
  const labels = withPodNameLabel(toStringMap(template?.metadata?.labels));
  const pod = toPodSnapshot({ ...template, metadata: { name: 'pod', labels } }, 'default');
  return {
    labels,
    firstOrdinal: getFirstOrdinal(after),
    noSignOfEtcd: pod !== null && pod.containers.length > 0 && !looksLikeMember(pod),
    deletesClaims: {
      scale: hasDeletePolicy(after, 'whenScaled'),
      delete: hasDeletePolicy(after, 'whenDeleted'),
      recreate: false,
    },
  };
}

function hasDeletePolicy({ spec = {} }: StatefulSet, when: 'whenScaled' | 'whenDeleted'): boolean {
  const { volumeClaimTemplates = [], persistentVolumeClaimRetentionPolicy: policy } = spec;
  return volumeClaimTemplates.length > 0 && policy?.[when] === 'Delete';
}

/** True if the request would remove the pod: its ordinal is outside the remaining range, or it is recreated. */
export function isPodRemoved(
  pod: Pick<PodSnapshot, 'name' | 'labels'>,
  { name, operation, to, keptRevision }: ShrinkRequest,
  { firstOrdinal }: StatefulSetFacts,
): boolean {
  if (operation !== 'recreate') return isOutOfRange(pod.name, { name, firstOrdinal, replicas: to });
  const isUpToDate = keptRevision !== undefined && getPodRevision(pod) === keptRevision;
  return isNamedAfter(pod.name, name) && !isUpToDate;
}
