import {
  API_TIMEOUT_MS,
  ApiError,
  orApiError,
  type KubernetesObject,
  type Resource,
} from '../../kubernetes/api/api.ts';
import { buildFalseCondition } from '../../kubernetes/api/metav1.ts';
import { claimsIn, isStatefulSet, statefulSetsIn } from '../../kubernetes/api/resources.ts';
import type { ClusterSnapshot, ResolvedGuard } from '../../kubernetes/guards/cluster-reader.ts';
import { listRecordedClaims } from '../../kubernetes/guards/deletion-protection.ts';
import { getClaimNames } from '../../kubernetes/members/claims.ts';
import { getMemberPort } from '../../kubernetes/members/live-pod.ts';
import { getStatefulSetName } from '../../pods/stateful-set-name.ts';
import { findLeftoverClaims } from './claims.ts';
import { NO_LEFTOVERS, type LeftoverConditions, type Leftovers } from './leftovers.ts';
import { buildOverridesEndedCondition, describeInactiveOverrides, listOverrides } from './overrides.ts';
import { buildReplacementFinishedCondition } from './replacement.ts';
import { buildRestoreFinishedCondition } from './restore.ts';

/**
 * Reads the unfinished repairs, the overrides and the leftover claims. If a read fails, keeps the stored condition. With
 * `writesStatus`, a forbidden read drops that condition instead, because nothing else would ever clear it.
 */
export async function readLeftovers(resolved: ResolvedGuard, { writesStatus = false } = {}): Promise<Leftovers> {
  const { guard, snapshot } = resolved;
  if (guard === null) return NO_LEFTOVERS;
  const stored = getStoredConditions(resolved);
  if (snapshot === null) return { ...NO_LEFTOVERS, conditions: stored };
  const { namespace } = guard;
  const [claims, sets] = await Promise.all([
    readLiveObjects(snapshot, claimsIn(namespace), listClaimNames(snapshot)),
    readLiveObjects(snapshot, statefulSetsIn(namespace), listStatefulSetNames(snapshot)),
  ]);
  const pods = snapshot.livePods.filter(({ terminating }) => !terminating);
  const claimMetadata = claims.objects.map(({ metadata }) => metadata);
  const overrides = [
    ...listOverrides('pod', pods, snapshot.readAtMs),
    ...listOverrides('pvc', claimMetadata, snapshot.readAtMs),
  ];
  const getFallback = (type: keyof LeftoverConditions, errors: readonly ApiError[]) =>
    errors.some(({ code }) => code !== 'forbidden' || !writesStatus) ? stored[type] : null;
  const conditions = {
    RestoreFinished: buildRestoreFinishedCondition(sets.objects) ?? getFallback('RestoreFinished', sets.errors),
    ReplacementFinished:
      buildReplacementFinishedCondition(sets.objects, namespace) ?? getFallback('ReplacementFinished', sets.errors),
    OverridesEnded: buildOverridesEndedCondition(overrides, namespace) ?? getFallback('OverridesEnded', claims.errors),
  };
  return {
    conditions,
    notes: describeInactiveOverrides(overrides, namespace),
    claims: mayPodsReturn(conditions, sets.errors) ? [] : findLeftoverClaims(snapshot, claims.objects, sets.objects),
  };
}

/** A missing pod may come back if a repair is under way, or if its StatefulSet can't be read. */
function mayPodsReturn({ RestoreFinished, ReplacementFinished }: LeftoverConditions, errors: readonly ApiError[]) {
  return RestoreFinished !== null || ReplacementFinished !== null || errors.length > 0;
}

function getStoredConditions({ storedStatus }: ResolvedGuard): LeftoverConditions {
  const find = (type: keyof LeftoverConditions) => {
    const stored = storedStatus.conditions?.find((condition) => condition.type === type);
    return stored?.status === 'False' ? buildFalseCondition(stored.reason, stored.message) : null;
  };
  return {
    RestoreFinished: find('RestoreFinished'),
    ReplacementFinished: find('ReplacementFinished'),
    OverridesEnded: find('OverridesEnded'),
  };
}

/** Reads the named objects, and leaves out those that are gone or terminating. */
async function readLiveObjects<T extends KubernetesObject>(
  { api }: ClusterSnapshot,
  resource: Resource<T>,
  names: readonly string[],
) {
  const results = await Promise.all(
    [...new Set(names)].map((name) => orApiError(api.get(resource, name, API_TIMEOUT_MS))),
  );
  const found = results.flatMap((result) => (result === null || result instanceof ApiError ? [] : [result]));
  return {
    objects: found.filter(({ metadata }) => metadata.deletionTimestamp === undefined),
    errors: results.filter((result) => result instanceof ApiError),
  };
}

/** Includes the recorded claims, because a claim keeps its override while it has no pod. */
function listClaimNames({ object, guard, livePods }: ClusterSnapshot): readonly string[] {
  return [
    ...livePods.flatMap((pod) => getClaimNames(pod, getMemberPort(guard.spec, pod))),
    ...listRecordedClaims(object).map(({ name }) => name),
  ];
}

/** Returns the pods' owners. If there is no pod, derives the StatefulSets from the pod names in `status.volumes`. */
function listStatefulSetNames({ object, livePods }: ClusterSnapshot): readonly string[] {
  if (livePods.length === 0) return listRecordedClaims(object).flatMap(({ pod }) => getStatefulSetName(pod) ?? []);
  return livePods.flatMap(({ owner }) => (owner !== null && isStatefulSet(owner) ? owner.name : []));
}
