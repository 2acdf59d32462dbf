import { API_TIMEOUT_MS, type ApiReader, type KubernetesObject } from '../kubernetes/api/api.ts';
import { podsIn } from '../kubernetes/api/resources.ts';
import { keepGuardsWithPrecedence } from '../kubernetes/guards/precedence.ts';
import {
  buildEmptyCluster,
  toParsedGuardObject,
  type ClusterReader,
  type ClusterSnapshot,
  type ParsedGuardObject,
} from '../kubernetes/guards/cluster-reader.ts';
import { listReviewedClaims, toDeletionProtector } from '../kubernetes/guards/deletion-protection.ts';
import { parseGuard, getRawStatus, guardsIn } from '../kubernetes/guards/guard-resource.ts';
import { guardSpec } from '../kubernetes/guards/guard-resource-schema.ts';
import { isNamespaceTerminating } from '../kubernetes/guards/protection.ts';
import { isSuspended, findSelectingGuards } from '../kubernetes/guards/selecting-guards.ts';
import { parseVolumeRecords, toDataRecord } from '../kubernetes/guards/volume-records.ts';
import { toLivePod, getPodFacts, type LivePod } from '../kubernetes/members/live-pod.ts';
import { isJobPod } from '../kubernetes/members/pod-facts.ts';
import { looksLikeMember } from '../pods/signs.ts';
import { getOwn, toRecord } from '../text/json.ts';
import { createTimeBudget, type TimeBudget } from '../webhook/admission/deadline.ts';
import type { GuardedCluster } from '../webhook/admission/guard-source.ts';
import type { ClaimRequest } from './claim-request.ts';
import {
  areAllPodsGoing,
  getPodSelectors,
  hasLiveStatefulSet,
  keepsDataOn,
  listMountingPods,
  isAlreadyLosingData,
  readPodFromTemplate,
} from './claim-pods.ts';
import type { ClaimFacts } from './table.ts';

/** What was read from Kubernetes for the review of a claim. The ledger is read before the pods and claims. */
export interface ClaimSnapshot {
  /** One cluster for each EtcdGuard of the claim. Pods and ledger are read only if there is exactly one EtcdGuard. */
  readonly clusters: readonly GuardedCluster[];
  readonly facts: Pick<
    ClaimFacts,
    'pods' | 'dataAlreadyLost' | 'noSignOfEtcd' | 'dataRecord' | 'unused' | 'shutDown' | 'protectedBy' | 'memberRemoved'
  >;
}

const NOT_GUARDED: ClaimSnapshot = {
  clusters: [],
  facts: { pods: [], dataAlreadyLost: false, noSignOfEtcd: false },
};

/** A spec with the default value of every field. The selector is only there because the schema requires one. */
const DEFAULT_SPEC = guardSpec.parse({ selector: { matchLabels: { app: 'etcd' } } });

interface ReadContext {
  readonly request: ClaimRequest;
  readonly reader: ClusterReader;
  /** Makes the reads that find out whether the claim is etcd's. */
  readonly lookupApi: ApiReader;
  /** The EtcdGuards of the claim's namespace. */
  readonly guardObjects: readonly KubernetesObject[];
  /** The one of them whose deletion protection keeps the claim, if any does. */
  readonly protector: KubernetesObject | undefined;
  readonly remainingMs: TimeBudget;
}

/**
 * Finds the guards of a claim through the pods that use it or are about to. If there are no such pods, uses the claim's
 * entry in `status.volumes`. Rejects with an ApiError.
 */
export async function readClaim(
  request: ClaimRequest,
  { reader, lookupApi }: Pick<ReadContext, 'reader' | 'lookupApi'>,
  timeoutMs: number,
): Promise<ClaimSnapshot> {
  const { namespace, claimUid } = request;
  const remainingMs = createTimeBudget(timeoutMs, API_TIMEOUT_MS);
  const allGuardObjects = await lookupApi.list(guardsIn(namespace), {}, remainingMs());
  const guardObjects = allGuardObjects.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  if (guardObjects.length === 0) return NOT_GUARDED;
  if (await isNamespaceTerminating(lookupApi, namespace, remainingMs())) return NOT_GUARDED;
  const protector = guardObjects.find(
    (guard) => hasVolumeEntry(guard, request) && listReviewedClaims(guard).some(({ uid }) => uid === claimUid),
  );
  const context = { request, reader, lookupApi, guardObjects, protector, remainingMs };
  const snapshot = await readByPods(context);
  if (protector === undefined) return snapshot ?? readUnusedClaim(context);
  // A protected claim stays protected even if the pod that mounts it is not known to keep guarded data on it.
  const { clusters, facts } = snapshot?.clusters.length ? snapshot : await readUnusedClaim(context);
  const memberRemoved = findVolumeRecord(protector, request)?.removed === true;
  return { clusters, facts: { ...facts, protectedBy: toDeletionProtector(protector), memberRemoved } };
}

/** Returns null if no guarded pod mounts the claim, and no pod is about to. */
async function readByPods(context: ReadContext): Promise<ClaimSnapshot | null> {
  const { request, lookupApi, guardObjects, remainingMs } = context;
  const { namespace, name } = request;
  const labelSelectors = getPodSelectors(guardObjects);
  // Other pods that mount the claim, such as those of backup Jobs, say nothing about whose data is on it.
  const isGuarded = (pod: LivePod): boolean => !isJobPod(pod) && findSelectingGuards(guardObjects, pod).length > 0;
  const pods = await listMountingPods(request, { labelSelectors, isGuarded }, lookupApi, remainingMs);
  if (pods.length > 0) return readUsedClaim(pods, context);
  // A claim still counts as in use while its StatefulSet is replacing the pod.
  const nextPod = await readPodFromTemplate(namespace, name, lookupApi, remainingMs);
  return nextPod === null ? null : readUsedClaim([nextPod], context);
}

async function readUsedClaim(mountingPods: readonly LivePod[], context: ReadContext): Promise<ClaimSnapshot> {
  const { request, reader } = context;
  const pairs = (await Promise.all(mountingPods.map((pod) => findGuardsWithDataOnClaim(pod, context)))).flat();
  const guards = [...new Map(pairs.map(({ guard }) => [guard.object, guard])).values()];
  const pods = [...new Set(pairs.map(({ pod }) => pod))];
  const [guard] = guards;
  const [pod] = pods;
  if (guard === undefined || pod === undefined) return NOT_GUARDED;
  const facts = {
    pods: pods.map(({ name }) => name),
    dataAlreadyLost: false,
    noSignOfEtcd: !pods.some(looksLikeMember),
  };
  if (guards.length > 1 || isUnchecked(guard, context)) return { clusters: guards.map(buildEmptyCluster), facts };
  const { cluster, snapshot } = await resolveGuard(guard, pod.name, context);
  if (snapshot === null) return { clusters: [cluster], facts };
  const { spec } = snapshot.guard;
  // A pod that does not exist yet can't answer, so it is matched to its member by name.
  const absentPods = pods.filter(({ name }) => !cluster.pods.some((other) => other.name === name));
  const absentFacts = absentPods.map((absentPod) => ({
    ...getPodFacts(absentPod, spec),
    address: null,
  }));
  const losesDataByPod = await Promise.all(
    pods.map((claimPod) =>
      isAlreadyLosingData({
        pod: claimPod,
        spec,
        api: reader.api,
        remainingMs: context.remainingMs,
      }),
    ),
  );
  const record = findVolumeRecord(guard.object, request);
  return {
    clusters: [{ ...cluster, pods: [...cluster.pods, ...absentFacts] }],
    facts: {
      ...facts,
      dataAlreadyLost: absentPods.length === 0 && losesDataByPod.every(Boolean),
      ...(record !== undefined && { dataRecord: toDataRecord(record) }),
      ...(await readShutdown(snapshot, absentPods, context)),
    },
  };
}

/** Under `shutdown: Allow`, `helm uninstall` may be followed at once by `kubectl delete pvc`. */
async function readShutdown(
  { guard, livePods, api }: ClusterSnapshot,
  absentPods: readonly LivePod[],
  { remainingMs }: ReadContext,
): Promise<Pick<ClaimFacts, 'shutDown'>> {
  if (guard.spec.policy.shutdown !== 'Allow' || absentPods.length > 0) return {};
  return (await areAllPodsGoing(livePods, api, remainingMs)) ? { shutDown: true } : {};
}

/** True if the guard's suspension lets the claim go, so that its pods need not be read. */
function isUnchecked(guard: ParsedGuardObject, { protector }: ReadContext): boolean {
  return protector === undefined && isSuspended(guard);
}

/**
 * Returns a (guard, pod) pair for each guard that selects the pod, if the claim holds the pod's etcd data. The claim is
 * checked per guard, because a guard's spec determines which container runs etcd.
 */
async function findGuardsWithDataOnClaim(pod: LivePod, { request, reader, guardObjects, remainingMs }: ReadContext) {
  const guards = findSelectingGuards(guardObjects, pod);
  const pairs = guards.map(async (guard) => {
    // An invalid guard has no port to find etcd's container by, so the defaults are used.
    const spec = guard.guard?.spec ?? DEFAULT_SPEC;
    return (await keepsDataOn(request.name, { pod, spec, api: reader.api, remainingMs })) ? [{ guard, pod }] : [];
  });
  return (await Promise.all(pairs)).flat();
}

/** Reads a claim that no guarded pod uses. It still holds a member's data if a guard lists it in `status.volumes`. */
async function readUnusedClaim(context: ReadContext): Promise<ClaimSnapshot> {
  const { request, reader, guardObjects } = context;
  const guardsWithRecord = guardObjects.flatMap((object) => {
    const record = findVolumeRecord(object, request);
    return record === undefined ? [] : [{ ...toParsedGuardObject(object, parseGuard(object)), record }];
  });
  const guards = keepGuardsWithPrecedence(guardsWithRecord);
  const [guard] = guards;
  if (guard === undefined || (await isNoLongerGuarded(guard.record.pod, context))) return NOT_GUARDED;
  const { record } = guard;
  const facts = {
    ...NOT_GUARDED.facts,
    pods: [record.pod],
    dataRecord: toDataRecord(record),
    unused: true,
  } as const;
  if (guards.length > 1 || isUnchecked(guard, context)) return { clusters: guards.map(buildEmptyCluster), facts };
  const { cluster, snapshot } = await resolveGuard(guard, record.pod, context);
  const isShutDown =
    snapshot?.livePods.every(({ terminating }) => terminating) === true &&
    !(await hasLiveStatefulSet(request.namespace, request.name, reader.api, context.remainingMs));
  return { clusters: [cluster], facts: { ...facts, ...(isShutDown && { shutDown: true }) } };
}

/** True if the claim is not protected, and no guard selects its pod any more, as after a change of a selector. */
async function isNoLongerGuarded(name: string, { request, reader, guardObjects, protector, remainingMs }: ReadContext) {
  if (protector !== undefined) return false;
  const object = await reader.api.get(podsIn(request.namespace), name, remainingMs());
  const pod = object === null ? null : toLivePod(object);
  return pod !== null && findSelectingGuards(guardObjects, pod).length === 0;
}

/** Reads the guard's pods and returns its cluster. A new reservation is stored under the claim's uid, not the pod's. */
async function resolveGuard({ object }: ParsedGuardObject, pod: string, { request, reader, remainingMs }: ReadContext) {
  const { cluster, snapshot } = await reader.resolve(object, remainingMs);
  const target = { uid: request.claimUid ?? '', name: pod, claim: request.name };
  return { cluster: snapshot === null ? cluster : reader.buildCluster(snapshot, target), snapshot };
}

function findVolumeRecord(guard: KubernetesObject, request: ClaimRequest) {
  return hasVolumeEntry(guard, request) ? getOwn(parseVolumeRecords(guard), request.claimUid ?? '') : undefined;
}

/** This cheap check avoids parsing the records of each EtcdGuard in the namespace. */
function hasVolumeEntry(guard: KubernetesObject, { claimUid }: ClaimRequest): boolean {
  return Object.hasOwn(toRecord(getRawStatus(guard)['volumes']), claimUid ?? '');
}
