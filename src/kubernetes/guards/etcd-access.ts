import type { EtcdAccess } from '../../decision/situation.ts';
import { parseJson, toRecord } from '../../text/json.ts';
import type { KubernetesObject } from '../api/api.ts';
import { DISCOVERED_ANNOTATION, isAutoMade } from './auto-made.ts';
import { parseGuard } from './guard-resource.ts';

/** Why a guard with the access `none` asks no member. It says nothing about the PVCs, of which none may be recorded. */
export const NO_ACCESS_MESSAGE = 'etcd-guard has no credentials for this etcd, and does not connect to it';

/** Returns how the guard asks etcd. */
export function getEtcdAccess(object: KubernetesObject): EtcdAccess {
  return isMarkedDataOnly(object) ? 'none' : 'client';
}

/**
 * True if auto-protect created the guard although connecting needs a Secret that it may not read.
 *
 * The mark is void once the guard has connection settings. It is also void once a quorum was seen, because a guard
 * that enforces without connecting would deny every deletion.
 */
function isMarkedDataOnly(object: KubernetesObject): boolean {
  const { dataOnly } = toRecord(parseJson(object.metadata.annotations?.[DISCOVERED_ANNOTATION] ?? ''));
  if (dataOnly !== true || !isAutoMade(object.metadata)) return false;
  const { guard } = parseGuard(object);
  if (guard === undefined || guard.hasSeenQuorum) return false;
  const { tls, auth } = guard.spec.members;
  return tls === undefined && auth === undefined;
}
