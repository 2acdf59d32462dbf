import type { ApiGetter, KubernetesObject } from '../api/api.ts';
import { getDataRetention, getVerifiedDataRetention } from './data-retention.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { type DataRetention, type PodFacts } from '../../decision/situation.ts';
import {
  allOutlivePod,
  getClaimNames,
  readClaimStates,
  withClaimStates,
  type ClaimCache,
  type ClaimStates,
} from './claims.ts';
import { applyConfigFile, readDataRetention } from './config-file.ts';
import { isKeptFromCollector } from '../guards/deletion-protection.ts';
import type { GuardSpec } from '../guards/guard-resource.ts';
import { getMemberPort, type LivePod } from './live-pod.ts';
import { getActiveEntries, type LoadedGuard } from '../guards/resource-ledger.ts';
import { claimsIn, configMapsIn } from '../api/resources.ts';
import type { TimeBudget } from '../../webhook/admission/deadline.ts';

/** The inputs for locating a pod's data, besides the pod itself. */
export interface PodState {
  readonly spec: GuardSpec;
  /** The member's client port. */
  readonly port: number;
}

/** Returns what happens to a pod's data when the pod is deleted, given its volumes and the state of their claims. */
export async function readCurrentDataRetention(
  pod: LivePod,
  {
    spec: { members, policy },
    port,
    claimStates,
    needsConfigFile = false,
  }: PodState & { readonly claimStates: ClaimStates; readonly needsConfigFile?: boolean },
  api: ApiGetter,
  remainingMs: TimeBudget,
): Promise<DataRetention> {
  // Stand-in pods hold no etcd data.
  if (members.runOn === 'Nodes') return { kind: 'retained' };
  const readConfigMap = (name: string) => api.get(configMapsIn(pod.namespace), name, remainingMs());
  if (!allOutlivePod(claimStates)) {
    const configuredPod = await applyConfigFile(pod, port, readConfigMap);
    return getDataRetentionFromClaims(configuredPod instanceof Error ? pod : configuredPod, port, claimStates);
  }
  // Reading etcd's config file takes another request. That is worthwhile if `Warn` allows deleting the only voter.
  if (!needsConfigFile && policy.quorum !== 'Warn') return getVerifiedDataRetention(pod, port);
  return readDataRetention(pod, port, readConfigMap);
}

/** A pod, and the spec of its EtcdGuard. */
export interface PodWithSpec {
  readonly pod: LivePod;
  readonly spec: GuardSpec;
}

/** Like `readCurrentDataRetention`, but reads the pod's claims itself, and etcd's config file in any case. */
export async function readExactDataRetention(
  { pod, spec }: PodWithSpec,
  api: ApiGetter,
  remainingMs: TimeBudget,
  isOrphanKept: (claim: KubernetesObject) => boolean = () => false,
): Promise<DataRetention> {
  const port = getMemberPort(spec, pod);
  const states = [...(await readClaimStates(api, pod, port, remainingMs))];
  const claimStates = new Map(states.filter(([, state]) => !(state?.orphan && isOrphanKept(state.orphan))));
  const state = { spec, port, claimStates, needsConfigFile: true };
  return readCurrentDataRetention(pod, state, api, remainingMs);
}

/** Returns what happens to the data of a pod that has a PersistentVolumeClaim which might not outlive the pod. */
function getDataRetentionFromClaims(pod: PodSnapshot, port: number, claimStates: ClaimStates): DataRetention {
  const retentionByPodSpec = getDataRetention(pod, port);
  if (retentionByPodSpec.kind === 'retained') {
    const actual = getDataRetention(withClaimStates(pod, claimStates), port);
    return actual.kind === 'retained' ? actual : { ...actual, viaClaimDeletion: true };
  }
  const [claim] = getClaimNames(pod, port).flatMap((name) => claimStates.get(name) ?? []);
  if (claim === undefined) return retentionByPodSpec;
  const why = `it may be on ${claim.description}`;
  return {
    kind: 'unknown',
    why,
    viaClaimDeletion: true,
    ...(retentionByPodSpec.inContainer && { inContainer: true }),
  };
}

export type DataRisk = Pick<PodFacts, 'dataAtRisk' | 'isClaimUnread' | 'claimsOfDeletedOwner' | 'isKeptFromCollector'>;

type DataLoss = readonly [podName: string, risk: DataRisk];

/**
 * Finds the pods that will lose their data when they next terminate, although it is on persistent volumes. Returns the
 * reason by pod name.
 */
export async function readDataAtRisk(
  pods: readonly LivePod[],
  { guard: { namespace, spec, ledger }, object, readAtMs }: LoadedGuard,
  claimCache: ClaimCache,
  remainingMs: TimeBudget,
): Promise<ReadonlyMap<string, DataRisk>> {
  if (spec.members.runOn === 'Nodes') return new Map();
  const claims = pods.flatMap((pod) => getClaimNames(pod, getMemberPort(spec, pod)));
  await claimCache.prefetch(claims, remainingMs());
  // Given no pods, `getActiveEntries` returns only the entries for claims.
  const reserved = getActiveEntries(ledger, [], readAtMs);
  const lossesByClaimState = pods.map(async (pod): Promise<readonly DataLoss[]> => {
    const port = getMemberPort(spec, pod);
    const claimStates = await readClaimStates(claimCache, pod, port, remainingMs);
    if (allOutlivePod(claimStates)) return [];
    const retention = await readCurrentDataRetention(pod, { spec, port, claimStates }, claimCache, remainingMs);
    if (retention.kind === 'retained' || retention.viaClaimDeletion !== true) return [];
    const dataAtRisk = retention.kind === 'lost' ? retention.where : retention.why;
    const atRisk = [...claimStates].filter(([, state]) => state !== null);
    const orphans = atRisk.flatMap(([, state]) => state?.orphan ?? []);
    if (orphans.length === atRisk.length) {
      const claimsOfDeletedOwner = atRisk.map(([name]) => name);
      const hasReservedClaim = Object.values(reserved).some((entry) => entry.pod === pod.name);
      const isKept = !hasReservedClaim && orphans.every((claim) => isKeptFromCollector(claim, object, spec));
      return [[pod.name, { dataAtRisk, claimsOfDeletedOwner, isKeptFromCollector: isKept }]];
    }
    const isClaimUnread = atRisk.every(([, state]) => state?.outlivesPod !== false);
    return [[pod.name, { dataAtRisk, ...(isClaimUnread && { isClaimUnread }) }]];
  });
  // A claim that has a reservation may be deleted at any moment, so its data is at risk. The reservation is ignored
  // once the claim is gone or replaced.
  const lossesByReservation = Object.entries(reserved).map(
    async ([uid, { pod, claim = '' }]): Promise<readonly DataLoss[]> => {
      // Null if the claim does not exist, and undefined if it can't be read.
      const currentClaim = await claimCache.get(claimsIn(namespace), claim, remainingMs()).catch(() => undefined);
      const isRemoved = currentClaim === null || (currentClaim !== undefined && currentClaim.metadata.uid !== uid);
      return isRemoved ? [] : [[pod, { dataAtRisk: `on PVC ${claim}, whose deletion was allowed` }]];
    },
  );
  return new Map((await Promise.all([...lossesByReservation, ...lossesByClaimState])).flat());
}
