import { z } from 'zod';
import type { EtcdAccess } from '../../decision/situation.ts';
import { hasController } from '../../pods/pod.ts';
import { parseJson, toRecord } from '../../text/json.ts';
import type { ObjectMeta } from '../api/api.ts';
import type { LivePod } from '../members/live-pod.ts';
import { findMetricsPort } from '../members/metrics-listener.ts';
import { DISCOVERED_ANNOTATION, isAutoMade } from './auto-made.ts';
import { parseGuard, parseGuardStatus, type Condition, type EtcdGuard, type GuardStatus } from './guard-resource.ts';

/** Why a guard with the access `none` asks no member. It says nothing about the PVCs, of which none may be recorded. */
export const NO_ACCESS_MESSAGE = "etcd-guard has no connection to this etcd, and can't check it by its metrics";

/**
 * A status has this condition exactly while the guard asks etcd by its metrics. The replica that holds the Lease decides
 * that (status/access-choice.ts), so that all replicas and commands ask in the same way.
 */
export const METRICS_CONDITION = 'MetricsReachable';

interface GuardObject {
  readonly metadata: Pick<ObjectMeta, 'labels' | 'annotations'>;
  readonly status?: unknown;
}

/** Why auto-protect has given a guard no connection. Only messages depend on it. A mark may lack the cause. */
const dataOnlyCause = z
  .enum(['NeedsSecrets', 'NeedsPassword', 'UnknownPassword', 'UnknownConnection', 'SeveralClusters', 'NotReady'])
  .catch('NeedsSecrets');

export type DataOnlyCause = z.output<typeof dataOnlyCause>;

/** Returns how the guard asks etcd. A pod that has lost its metrics listener has an effect only if `pods` are given. */
export function getEtcdAccess(object: GuardObject, pods: readonly LivePod[] = []): EtcdAccess {
  return hasChosenMetrics(object) && haveMetricsListeners(object, pods) ? 'metrics' : getAccessWithoutMetrics(object);
}

function hasChosenMetrics(object: GuardObject): boolean {
  const { conditions } = toRecord(object.status);
  return Array.isArray(conditions) && conditions.some((one) => toRecord(one)['type'] === METRICS_CONDITION);
}

/** Returns how the guard asks etcd where metrics can't be used: before they answer, and for PVCs and repairs. */
export function getAccessWithoutMetrics(object: GuardObject): Exclude<EtcdAccess, 'metrics'> {
  return hasDataOnlyMark(object) && isMarkInEffect(parseGuard(object).guard) ? 'none' : 'client';
}

/** The results of `getEtcdAccess` and `getAccessWithoutMetrics`. */
export interface GuardAccess {
  readonly access: EtcdAccess;
  readonly accessWithoutMetrics: Exclude<EtcdAccess, 'metrics'>;
}

/** Returns how a guard that is already parsed asks etcd. `guard` is undefined if the object is invalid. */
export function getAccessOfParsedGuard(object: GuardObject, guard: EtcdGuard | undefined): GuardAccess {
  const accessWithoutMetrics = hasDataOnlyMark(object) && isMarkInEffect(guard) ? 'none' : 'client';
  return { access: hasChosenMetrics(object) ? 'metrics' : accessWithoutMetrics, accessWithoutMetrics };
}

export function getDataOnlyCause(object: GuardObject): DataOnlyCause {
  return dataOnlyCause.parse(parseDiscovered(object)['dataOnlyCause']);
}

export function findMetricsCondition({ conditions = [] }: GuardStatus): Condition | undefined {
  return conditions.find(({ type }) => type === METRICS_CONDITION);
}

/**
 * True if each pod shows a metrics listener. Otherwise a rollout that removes the listeners would stop after its first
 * pod. A bare pod that has never run a member needs none, because it may be a client that has etcd's labels.
 */
export function haveMetricsListeners(object: GuardObject, pods: readonly LivePod[]): boolean {
  const hasRunMember = ({ name }: LivePod) =>
    parseGuardStatus(object).members?.some(({ pod, id }) => pod === name && id !== undefined);
  // A pod that is known only from a request has no spec to read.
  const read = pods.filter((pod) => pod.object !== undefined);
  return read.every((pod) => findMetricsPort(pod) !== null || !(hasController(pod) || hasRunMember(pod)));
}

/** True if auto-protect created the guard although it has found no connection that a guard could use. */
function hasDataOnlyMark(object: GuardObject): boolean {
  return parseDiscovered(object)['dataOnly'] === true && isAutoMade(object.metadata);
}

function parseDiscovered({ metadata }: GuardObject) {
  return toRecord(parseJson(metadata.annotations?.[DISCOVERED_ANNOTATION] ?? ''));
}

/**
 * The mark is void once the guard has connection settings. It is also void once a quorum was seen, because a guard
 * that enforces without connecting would deny every deletion.
 */
function isMarkInEffect(guard: EtcdGuard | undefined): boolean {
  if (guard === undefined || guard.hasSeenQuorum) return false;
  const { tls, auth } = guard.spec.members;
  return tls === undefined && auth === undefined;
}
