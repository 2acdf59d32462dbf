import { z } from 'zod';
import { recordOf, stringOf, type Json } from '../../../text/json.ts';
import { faultsIn, type Fault } from '../../../cluster/guards/faults.ts';
import { contradiction } from '../../../cluster/guards/label-selector.ts';
import type { KubernetesObject, Resource } from '../../../cluster/api/api.ts';
import { readableFields } from '../../../cluster/guards/guard-resource.ts';
import type { ObjectPlace } from '../change.ts';
import { isInForce, type Lock } from '../judge.ts';
import { lockSpec, lockStatus, readableSpec } from './schema.ts';

export const API_VERSION = 'etcd-guard.io/v1alpha1';

/** ExclusiveLocks of one namespace, or of all (null: for lists and watches only). */
export function locksIn(namespace: string | null): Resource {
  return { prefix: `/apis/${API_VERSION}`, plural: 'exclusivelocks', namespace };
}

/** Any other objects of a namespace. */
export function resourceOf(place: Omit<ObjectPlace, 'name'>): Resource {
  const { group, version, resource, namespace } = place;
  const prefix = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  return { prefix, plural: resource, namespace };
}

/** `status` of an ExclusiveLock. */
export type LockStatus = z.output<typeof lockStatus>;

/** An ExclusiveLock as the API server has it. */
export interface LockObject {
  /** As it is held against changes. null: whatever it means can't be read, so it holds nothing. */
  readonly lock: Lock | null;
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly generation: number;
  /** It has a deletionTimestamp, and so holds nothing. */
  readonly terminating: boolean;
  /** Everything that is wrong with it. */
  readonly problems: readonly Fault[];
  /** As last written; fields that another version wrote differently are left out. */
  readonly status: LockStatus;
}

const specOnly = z.object({ spec: lockSpec });

/**
 * Never throws, whatever the object is. What an older API server let through, or a newer version
 * wrote, holds as far as it can be read: what can't be never makes a lock hold less, except for its
 * selector, without which it is not known what it covers.
 */
export function decodeLock(object: KubernetesObject): LockObject {
  const { namespace = '', name, uid, generation = 0, deletionTimestamp } = object.metadata;
  const spec = recordOf(object['spec']);
  const problems = faultsIn({ spec }, specOnly.safeParse({ spec }).error?.issues ?? [], specOnly);
  const identity = { namespace, name, uid };
  return {
    ...identity,
    generation,
    terminating: deletionTimestamp !== undefined,
    lock: lockOf(identity, spec, problems),
    problems,
    status: readableFields(lockStatus, object['status']),
  };
}

function lockOf(
  identity: Pick<Lock, 'namespace' | 'name' | 'uid'>,
  spec: unknown,
  problems: readonly Fault[],
): Lock | null {
  const { data } = readableSpec.safeParse(spec);
  if (data === undefined || problems.some(({ path }) => path.includes('__proto__'))) return null;
  // Such a selector selects nothing by Kubernetes' own rules, and is no reason to refuse anything.
  if (contradiction(data.selector) !== null) return null;
  const { exclusive, reason = '', until, ...rest } = data;
  const [first] = problems;
  return {
    ...identity,
    ...rest,
    exclusive: exclusive.map(({ kind, name, namespace = identity.namespace }) =>
      kind === 'ServiceAccount' ? { kind, name, namespace } : { kind, name },
    ),
    reason,
    untilMs: until === undefined ? null : Date.parse(until),
    fault: first === undefined ? null : faultText(first),
  };
}

/** A fault, and what comes of it. */
export function withEffect(fault: Fault, { lock }: Pick<LockObject, 'lock'>): string {
  const so = lock === null ? 'so the lock has no effect' : 'so only its readable part is enforced';
  return `${faultText(fault)}; ${so}`;
}

/** Warnings for the author of this ExclusiveLock; it is not refused for that. */
export function adviceOn(object: Json): readonly string[] {
  const { name, namespace } = recordOf(object['metadata']);
  const identity = { name: stringOf(name), namespace: stringOf(namespace) };
  const decoded = decodeLock({
    ...object,
    metadata: { ...identity, uid: '', resourceVersion: '' },
  });
  const faults = decoded.problems.map((fault) => withEffect(fault, decoded));
  if (decoded.lock === null || isInForce(decoded.lock, Date.now())) return faults;
  return [...faults, 'spec.until has passed: the lock has no effect'];
}

/** `spec.until: must be a date and time (RFC 3339)` */
export function faultText({ path, message }: Fault): string {
  return `${path}: ${message}`;
}
