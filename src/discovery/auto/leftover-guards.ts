import { listRecordedClaims } from '../../kubernetes/guards/deletion-protection.ts';
import type { Pod } from '../../objects/pod.ts';
import { EXCLUSIONS, isOptedOut } from './exclusions.ts';
import type { Finding } from './findings.ts';
import { getPodsOrTemplate } from './found-etcd.ts';
import { buildUpdatePatch, buildUserGuardPatch } from './guard-object.ts';
import { listWantedOwners } from './guard-owners.ts';
import { toGuardReference, type GuardWriter } from './guard-writer.ts';
import { isTerminating, listLiveEtcds, selectsPod, type NamespaceState, type StoredGuard } from './namespace-state.ts';

/** Selects no pod, so that no reader of the guard needs a rule of precedence. */
const NO_PODS = { matchLabels: { 'etcd-guard.io/yielded': 'true' } };

/** Returns the auto-made guards whose StatefulSet or Service is gone or going. Their claims may keep them for long. */
export function listLeftoverGuards(state: NamespaceState): readonly StoredGuard[] {
  const names = new Set(listLiveEtcds(state).map(({ object }) => object.metadata.name));
  return state.autoGuards.filter(({ object }) => !names.has(object.metadata.name) && !isTerminating(object));
}

/** Updates or deletes a leftover guard. Returns a finding if only its claims are left. */
export async function reconcileLeftoverGuard(
  guard: StoredGuard,
  state: NamespaceState,
  writer: GuardWriter,
  deletionProtection: boolean,
): Promise<readonly Finding[]> {
  const { object } = guard;
  const userGuardPatch = buildUserGuardPatch(object);
  const hasPods = mayHavePods(guard, state);
  const hasOwners = listWantedOwners(object, null).length > 0;
  if (userGuardPatch !== null) {
    await writer.patch(object, userGuardPatch);
    return [];
  }
  if (isOptedOut(state.namespace) || !(hasPods || hasOwners)) {
    await writer.delete(object);
    writer.reportEndOfProtection(object, EXCLUSIONS.OptedOut);
    return [];
  }
  const changes = !hasPods && selectsAnotherEtcd(guard, state) ? { selector: NO_PODS } : {};
  const patch = buildUpdatePatch(object, null, { ...changes, deletionProtection });
  if (patch !== null) await writer.patch(object, patch);
  return hasPods || listRecordedClaims(object).length === 0
    ? []
    : [{ reason: 'EtcdDeleted', involvedObject: toGuardReference(object), podCount: 0 }];
}

/**
 * True if the guard selects pods that belong to no other etcd, as after `--cascade=orphan`, or if that is not known.
 */
function mayHavePods(guard: StoredGuard, state: NamespaceState): boolean {
  const podsOfOthers = new Set<Pod>(listLiveEtcds(state).flatMap(({ pods }) => pods));
  return (
    state.podsError !== null ||
    state.pods.some((pod) => !isTerminating(pod) && !podsOfOthers.has(pod) && selectsPod(guard, pod))
  );
}

function selectsAnotherEtcd(guard: StoredGuard, state: NamespaceState): boolean {
  return listLiveEtcds(state).some((etcd) => getPodsOrTemplate(etcd).some((pod) => selectsPod(guard, pod)));
}
