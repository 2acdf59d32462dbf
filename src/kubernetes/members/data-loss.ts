import type { ApiGetter } from '../api/api.ts';
import { getDataLocation } from './data-location.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { DataLocation, DownCause } from '../../decision/situation.ts';
import {
  allOutlivePod,
  getClaimNames,
  readClaimStates,
  withClaimStates,
  type ClaimCache,
  type ClaimStates,
} from './claims.ts';
import { applyConfigFile, readDataLocation } from './config-file.ts';
import type { GuardSpec } from '../guards/guard-resource.ts';
import { getMemberPort, type LivePod } from './live-pod.ts';
import { getActiveEntries, type LoadedGuard } from '../guards/resource-ledger.ts';
import { claimsIn, configMapsIn } from '../api/resources.ts';
import type { TimeBudget } from '../../webhook/admission/deadline.ts';

/** The inputs for locating a pod's data, besides the pod itself. */
export interface PodState {
  readonly spec: GuardSpec;
  readonly port: number;
  readonly down: DownCause | null;
}

/** Returns what happens to a pod's data when the pod is deleted, given its volumes and the state of their claims. */
export async function readCurrentDataLocation(
  pod: LivePod,
  {
    spec: { members, policy },
    port,
    down,
    claimStates,
  }: PodState & { readonly claimStates: ClaimStates },
  reads: ApiGetter,
  remainingMs: TimeBudget,
): Promise<DataLocation> {
  // Stand-in pods hold no etcd data.
  if (members.runOn === 'Nodes') return { kind: 'stays' };
  const readConfigMap = (name: string) =>
    reads.get(configMapsIn(pod.namespace), name, remainingMs());
  if (!allOutlivePod(claimStates)) {
    const configuredPod = await applyConfigFile(pod, port, readConfigMap);
    return getDataLocationFromClaims(
      configuredPod instanceof Error ? pod : configuredPod,
      port,
      claimStates,
    );
  }
  // For a running pod the config file matters only to the warning for a single-voter cluster, so skip the read
  // otherwise.
  if (down === null && policy.quorum !== 'Warn') return getDataLocation(pod, port);
  return readDataLocation(pod, port, readConfigMap);
}

/** Returns the data location of a pod that has a claim which is not known to outlive it. */
function getDataLocationFromClaims(
  pod: PodSnapshot,
  port: number,
  claimStates: ClaimStates,
): DataLocation {
  const declared = getDataLocation(pod, port);
  if (declared.kind === 'stays') {
    const actual = getDataLocation(withClaimStates(pod, claimStates), port);
    return actual.kind === 'stays' ? actual : { ...actual, viaClaimDeletion: true };
  }
  const [claim] = getClaimNames(pod, port).flatMap((name) => claimStates.get(name) ?? []);
  if (claim === undefined) return declared;
  const why = `it may be on ${claim.type}`;
  return {
    kind: 'unknown',
    why,
    viaClaimDeletion: true,
    ...(declared.inContainer && { inContainer: true }),
  };
}

/**
 * Finds the pods that will lose their data when they next terminate, although it is on persistent volumes. Returns the
 * reason by pod name.
 */
export async function readDataLossReasons(
  pods: readonly LivePod[],
  { guard: { namespace, spec, ledger }, readAtMs }: Pick<LoadedGuard, 'guard' | 'readAtMs'>,
  reads: ClaimCache,
  remainingMs: TimeBudget,
): Promise<ReadonlyMap<string, string>> {
  if (spec.members.runOn === 'Nodes') return new Map();
  const claims = pods.flatMap((pod) => getClaimNames(pod, getMemberPort(spec, pod)));
  await reads.prefetch(claims, remainingMs());
  const lossesByClaimState = pods.map(
    async (pod): Promise<readonly (readonly [string, string])[]> => {
      const port = getMemberPort(spec, pod);
      const claimStates = await readClaimStates(reads, pod, port, remainingMs);
      if (allOutlivePod(claimStates)) return [];
      const data = await readCurrentDataLocation(
        pod,
        { spec, port, down: null, claimStates },
        reads,
        remainingMs,
      );
      if (data.kind === 'stays' || data.viaClaimDeletion !== true) return [];
      return [[pod.name, data.kind === 'goes' ? data.where : data.why]];
    },
  );
  // A claim whose deletion was allowed counts as lost until it is seen to be removed or replaced.
  const lossesByReservation = Object.entries(getActiveEntries(ledger, [], readAtMs)).map(
    async ([uid, { pod, claim = '' }]): Promise<readonly (readonly [string, string])[]> => {
      const currentClaim = await reads
        .get(claimsIn(namespace), claim, remainingMs())
        .catch(() => undefined);
      const isRemoved =
        currentClaim === null || (currentClaim !== undefined && currentClaim.metadata.uid !== uid);
      return isRemoved ? [] : [[pod, `on claim ${claim}, whose deletion was allowed`]];
    },
  );
  return new Map((await Promise.all([...lossesByReservation, ...lossesByClaimState])).flat());
}
