import { z } from 'zod';
import { toRecord, type Json } from '../../../text/json.ts';
import { listSpecProblems, type SpecProblem } from '../../../kubernetes/guards/spec-problems.ts';
import { findContradictoryKey } from '../../../kubernetes/guards/label-selector.ts';
import type { KubernetesObject, Resource } from '../../../kubernetes/api/api.ts';
import { parseValidFields } from '../../../kubernetes/guards/guard-resource.ts';
import type { ObjectLocation } from '../change.ts';
import { isUnexpired, type Lock } from '../evaluate.ts';
import { lockSpec, lockStatus, lenientSpec } from './schema.ts';
import { untypedResource } from '../../../kubernetes/api/resources.ts';
import type { AnyObject } from '../../../objects/metadata.ts';

export const API_VERSION = 'etcd-guard.io/v1alpha1';

/**
 * Returns the ExclusiveLock resource of a namespace. A null namespace means all namespaces, which is
 * valid only for lists and watches.
 */
export function getLockResource(namespace: string | null): Resource {
  return untypedResource(`/apis/${API_VERSION}`, 'exclusivelocks', namespace);
}

/** Returns the API resource for an arbitrary namespaced object. */
export function toResource(location: Omit<ObjectLocation, 'name'>): Resource {
  const { group, version, resource, namespace } = location;
  const prefix = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  return untypedResource(prefix, resource, namespace);
}

/** `status` of an ExclusiveLock. */
export type LockStatus = z.output<typeof lockStatus>;

/** A parsed ExclusiveLock object. */
export interface ParsedLock {
  /** The lock to enforce, or null if the spec is too invalid to have any effect. */
  readonly enforceable: Lock | null;
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly generation: number;
  /** True if it has a deletionTimestamp. A terminating lock is not enforced. */
  readonly terminating: boolean;
  /** All problems in the spec. */
  readonly problems: readonly SpecProblem[];
  /** The stored status, without fields that another version of etcd-guard wrote in a different format. */
  readonly status: LockStatus;
}

/** Returns the stored status with all its fields, including those that only other versions of etcd-guard know. */
export function getRawStatus(object: KubernetesObject): Json {
  return toRecord(object['status']);
}

const objectWithSpec = z.object({ spec: lockSpec });

/**
 * Parses an ExclusiveLock. Never throws. A stored spec can be invalid if it was stored without validation or a newer
 * etcd-guard wrote it. Its valid fields are then enforced, and an invalid field never weakens the lock. The exception
 * is an invalid selector, which disables the lock because the objects to lock are then unknown.
 */
export function parseLock(object: KubernetesObject): ParsedLock {
  const { namespace = '', name, uid, generation = 0, deletionTimestamp } = object.metadata;
  const spec = toRecord(object['spec']);
  const problems = listSpecProblems({ spec }, objectWithSpec.safeParse({ spec }).error?.issues ?? [], objectWithSpec);
  const identity = { namespace, name, uid };
  return {
    ...identity,
    generation,
    terminating: deletionTimestamp !== undefined,
    enforceable: buildLock(identity, spec, problems),
    problems,
    status: parseValidFields(lockStatus, object['status']),
  };
}

function buildLock(
  identity: Pick<Lock, 'namespace' | 'name' | 'uid'>,
  spec: unknown,
  problems: readonly SpecProblem[],
): Lock | null {
  const { data } = lenientSpec.safeParse(spec);
  if (data === undefined || problems.some(({ path }) => path.includes('__proto__'))) return null;
  // In Kubernetes a contradictory selector matches nothing, so it must not deny anything.
  if (findContradictoryKey(data.selector) !== null) return null;
  const { exclusive, reason = '', until, ...rest } = data;
  const [firstProblem] = problems;
  return {
    ...identity,
    ...rest,
    exclusive: exclusive.map(({ kind, name, namespace = identity.namespace }) =>
      kind === 'ServiceAccount' ? { kind, name, namespace } : { kind, name },
    ),
    reason,
    untilMs: until === undefined ? null : Date.parse(until),
    problem: firstProblem === undefined ? null : formatSpecProblem(firstProblem),
  };
}

/** Describes a problem and its effect on the lock. */
export function describeProblem(problem: SpecProblem, { enforceable }: Pick<ParsedLock, 'enforceable'>): string {
  const effect = enforceable === null ? 'so the lock has no effect' : 'so only its readable part is used';
  return `${formatSpecProblem(problem)}; ${effect}`;
}

/**
 * Returns admission warnings for an ExclusiveLock that is being written. They never cause a denial.
 */
export function listLockWarnings(object: AnyObject): readonly string[] {
  const { name = '', namespace = '' } = object.metadata ?? {};
  const parsed = parseLock({
    ...object,
    metadata: { name, namespace, uid: '', resourceVersion: '' },
  });
  const warnings = parsed.problems.map((problem) => describeProblem(problem, parsed));
  if (parsed.enforceable === null || isUnexpired(parsed.enforceable, Date.now())) return warnings;
  return [...warnings, 'spec.until has passed: the lock has no effect'];
}

/** Formats a problem: `spec.until: must be a date and time (RFC 3339)`. */
export function formatSpecProblem({ path, message }: SpecProblem): string {
  return `${path}: ${message}`;
}
