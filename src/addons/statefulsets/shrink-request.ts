import { isDryRun, userIn } from '../../webhook/admission/request.ts';
import type { Shrinking } from './shrinking.ts';
import { decodePod } from '../../pods/pod.ts';
import { looksLikeMember } from '../../pods/signs.ts';
import { listOf, nonEmpty, recordOf, stringOf, stringsOf, type Json } from '../../text/json.ts';

/** What is read of a StatefulSet to tell its pods. */
export interface StatefulSetFacts {
  /** Of its pods. */
  readonly labels: Readonly<Record<string, string>>;
  /** That of the first pod once the request is carried out. */
  readonly firstOrdinal: number;
  /** Nothing in its template hints at etcd. */
  readonly noSignOfEtcd: boolean;
  /** With which requests the claims of the pods go, too. */
  readonly takesClaims: Readonly<Record<Shrinking['operation'], boolean>>;
}

/** A request that takes pods of a StatefulSet. */
export interface ShrinkRequest extends Omit<Shrinking, 'guards' | 'takesClaims'> {
  readonly uid: string;
  readonly namespace: string;
  readonly objectUid: string | null;
  /** null: the review carries a Scale, and the StatefulSet has to be read. */
  readonly facts: StatefulSetFacts | null;
  readonly dryRun: boolean;
}

/** null: it takes no pod, as most changes of StatefulSets don't. Never throws. */
export function shrinkIn(uid: string, request: Json): ShrinkRequest | null {
  const { group, resource } = recordOf(request['resource']);
  if (group !== 'apps' || resource !== 'statefulsets') return null;
  const before = recordOf(request['oldObject']);
  const change = changeIn(request, before);
  if (change === null) return null;
  const metadata = recordOf(before['metadata']);
  const isScale = request['subResource'] === 'scale';
  return {
    uid,
    ...change,
    namespace: stringOf(request['namespace']) || stringOf(metadata['namespace']),
    // Empty for each object of a delete-collection.
    name: stringOf(request['name']) || stringOf(metadata['name']),
    objectUid: nonEmpty(metadata['uid']),
    facts: isScale ? null : factsOf(before, request['object'] ?? before),
    user: userIn(request),
    dryRun: isDryRun(request, recordOf(request['options'])),
  };
}

type ReplicaChange = Pick<ShrinkRequest, 'operation' | 'from' | 'to' | 'firstOrdinals'>;

function changeIn(request: Json, before: Json): ReplicaChange | null {
  const subresource = stringOf(request['subResource']);
  if (request['operation'] === 'DELETE') {
    const isTerminating = nonEmpty(recordOf(before['metadata'])['deletionTimestamp']) !== null;
    const takesPods = subresource === '' && !isTerminating && !leavesPods(request);
    return takesPods ? { operation: 'delete', from: replicasOf(before, 1), to: 0 } : null;
  }
  if (request['operation'] !== 'UPDATE' || !['', 'scale'].includes(subresource)) return null;
  // A Scale leaves a zero out.
  return scalingBetween(before, recordOf(request['object']), subresource === 'scale' ? 0 : 1);
}

function scalingBetween(before: Json, after: Json, absent: number): ReplicaChange | null {
  const [from, to] = [replicasOf(before, absent), replicasOf(after, absent)];
  const [first, next] = [firstOrdinalOf(before), firstOrdinalOf(after)];
  if (next <= first && next + to >= first + from) return null;
  const scaling = { operation: 'scale', from, to } as const;
  return first === next ? scaling : { ...scaling, firstOrdinals: [first, next] };
}

function replicasOf(object: Json, absent: number): number {
  const { replicas } = specOf(object);
  return typeof replicas === 'number' ? replicas : absent;
}

/** `kubectl delete --cascade=orphan`, by the field of today and by the one before it. */
function leavesPods(request: Json): boolean {
  const { propagationPolicy, orphanDependents } = recordOf(request['options']);
  return propagationPolicy === 'Orphan' || orphanDependents === true;
}

/** Reads a StatefulSet. Its pods were made by what it is; its controller acts on what the request makes of it. */
export function factsOf(before: unknown, after = before): StatefulSetFacts {
  const template = recordOf(specOf(before)['template']);
  const { labels } = recordOf(template['metadata']);
  const pod = decodePod({ ...template, metadata: { name: 'pod', labels } }, 'default');
  return {
    labels: stringsOf(labels),
    firstOrdinal: firstOrdinalOf(after),
    noSignOfEtcd: pod !== null && pod.containers.length > 0 && !looksLikeMember(pod),
    takesClaims: {
      scale: deletesClaims(after, 'whenScaled'),
      delete: deletesClaims(after, 'whenDeleted'),
    },
  };
}

function deletesClaims(statefulSet: unknown, when: 'whenScaled' | 'whenDeleted'): boolean {
  const { volumeClaimTemplates, persistentVolumeClaimRetentionPolicy: policy } =
    specOf(statefulSet);
  return listOf(volumeClaimTemplates).length > 0 && recordOf(policy)[when] === 'Delete';
}

function firstOrdinalOf(statefulSet: unknown): number {
  const { start } = recordOf(specOf(statefulSet)['ordinals']);
  return typeof start === 'number' ? start : 0;
}

function specOf(statefulSet: unknown): Json {
  return recordOf(recordOf(statefulSet)['spec']);
}

/** Whether a pod of that name is one that would go: its ordinal is none of those that stay. */
export function isTaken(
  pod: string,
  { name, to }: Pick<ShrinkRequest, 'name' | 'to'>,
  { firstOrdinal }: StatefulSetFacts,
): boolean {
  const ordinal = pod.startsWith(`${name}-`) ? pod.slice(name.length + 1) : '';
  if (!/^\d+$/.test(ordinal)) return false;
  return to === 0 || Number(ordinal) < firstOrdinal || Number(ordinal) >= firstOrdinal + to;
}
