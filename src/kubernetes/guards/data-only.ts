import { parseJson, toRecord } from '../../text/json.ts';
import type { KubernetesObject } from '../api/api.ts';
import { DISCOVERED_ANNOTATION, isAutoMade } from './auto-made.ts';
import { parseGuard } from './guard-resource.ts';

/** Why a data-only guard does not ask its members. It says nothing about the PVCs, of which none may be recorded. */
export const DATA_ONLY_MESSAGE = 'etcd-guard has no credentials for this etcd, and does not connect to it';

/**
 * True if auto-protect created the guard only to keep PVCs, because connecting needs a Secret. Such a guard never
 * connects, and brings its namespace no label, so that nothing depends on the webhooks.
 *
 * The mark is void once the guard has connection settings. It is also void once a quorum was seen, because a guard
 * that enforces without connecting would deny every deletion.
 */
export function isDataOnly(object: KubernetesObject): boolean {
  const { dataOnly } = toRecord(parseJson(object.metadata.annotations?.[DISCOVERED_ANNOTATION] ?? ''));
  if (dataOnly !== true || !isAutoMade(object.metadata)) return false;
  const { guard } = parseGuard(object);
  if (guard === undefined || guard.hasSeenQuorum) return false;
  const { tls, auth } = guard.spec.members;
  return tls === undefined && auth === undefined;
}
