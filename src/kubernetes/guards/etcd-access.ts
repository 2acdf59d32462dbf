import { z } from 'zod';
import { DATA_ONLY_CAUSES, type DataOnlyCause, type EtcdAccess } from '../../decision/etcd-access.ts';
import { parseJson, toRecord } from '../../text/json.ts';
import type { ObjectMeta } from '../api/api.ts';
import type { LivePod } from '../members/live-pod.ts';
import { hasMetricsListener, isEtcdWithoutListener } from '../members/metrics-listener.ts';
import { DISCOVERED_ANNOTATION, hasCredentials, isAutoMade } from './auto-made.ts';
import { parseGuard, type Condition, type EtcdGuard, type GuardStatus } from './guard-resource.ts';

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

/** A mark may lack the cause. */
const dataOnlyCause = z.enum(DATA_ONLY_CAUSES).catch('NeedsSecrets');

/**
 * Returns how a guard asks etcd. `guard` is the parsed object, or null if that is invalid. A pod that has lost its metrics listener
 * has an effect only if `pods` are given.
 */
export function getEtcdAccess(
  object: GuardObject,
  guard: EtcdGuard | null = parseGuard(object).guard ?? null,
  pods: readonly LivePod[] = [],
): EtcdAccess {
  if (guard === null) return { kind: 'client' };
  const fallback: EtcdAccess = isMarkedDataOnly(object, guard)
    ? { kind: 'none', cause: getDataOnlyCause(object) }
    : { kind: 'client', ...(!guard.hasSeenQuorum && { neverSawQuorum: true }) };
  const hasChosenMetrics = findMetricsCondition(guard.status) !== undefined;
  return hasChosenMetrics && !haveLostListeners(guard, pods) ? { kind: 'metrics', fallback } : fallback;
}

/** Returns the cause that auto-protect has stored with its mark. */
export function getDataOnlyCause(object: GuardObject): DataOnlyCause {
  return dataOnlyCause.parse(parseDiscovered(object)['dataOnlyCause']);
}

export function findMetricsCondition({ conditions = [] }: GuardStatus): Condition | undefined {
  return conditions.find(({ type }) => type === METRICS_CONDITION);
}

/**
 * True if the pods' specs end the use of the metrics. A known member's pod without a listener does, or a rollout that
 * removes the listeners would stop after its first pod. Any other pod may be a client that has etcd's labels.
 */
export function haveLostListeners({ status }: EtcdGuard, pods: readonly LivePod[]): boolean {
  const isKnownMember = ({ name }: LivePod) => status.members?.some(({ pod, id }) => pod === name && id !== undefined);
  // A pod that is known only from a request has no spec to read.
  const read = pods.filter((pod) => pod.object !== undefined);
  const withoutListener = read.filter((pod) => !hasMetricsListener(pod));
  // After a reinstallation, the status may know none of the pods.
  const hasNoListener = withoutListener.length === read.length && read.some(isEtcdWithoutListener);
  return hasNoListener || withoutListener.some(isKnownMember);
}

/** True if each of etcd's pods shows a listener, which the use of the metrics needs in order to begin. */
export function haveAllListeners(guard: EtcdGuard, pods: readonly LivePod[]): boolean {
  return !haveLostListeners(guard, pods) && !pods.some(isEtcdWithoutListener);
}

/** True for the guards that can begin to use the metrics. Credentials that have worked before are to be repaired. */
export function mayBeginWithMetrics(object: GuardObject, guard: EtcdGuard): boolean {
  return isAutoMade(object.metadata) && !(guard.hasSeenQuorum && hasCredentials(guard));
}

/**
 * True if auto-protect created the guard although it has found no connection that a guard could use. Its mark is void
 * once the guard has connection settings. It is also void once a quorum was seen, because a guard that enforces without
 * connecting would deny every deletion.
 */
function isMarkedDataOnly(object: GuardObject, { hasSeenQuorum, spec: { members } }: EtcdGuard): boolean {
  if (hasSeenQuorum || members.tls !== undefined || members.auth !== undefined) return false;
  return isAutoMade(object.metadata) && parseDiscovered(object)['dataOnly'] === true;
}

function parseDiscovered({ metadata }: GuardObject) {
  return toRecord(parseJson(metadata.annotations?.[DISCOVERED_ANNOTATION] ?? ''));
}
