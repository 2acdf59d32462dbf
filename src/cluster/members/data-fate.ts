import type { ApiGetter } from '../api/api.ts';
import { dataPlaceOf } from './data-place.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { DataPlace, DownCause } from '../../decision/situation.ts';
import {
  areLasting,
  claimNamesOf,
  readFates,
  withFates,
  type ClaimReads,
  type Fates,
} from './claims.ts';
import { applyConfigFile, dataPlaceByConfig } from './config-file.ts';
import type { GuardSpec } from '../guards/guard-resource.ts';
import { memberPort, type LivePod } from './live-pod.ts';
import { activeReservations, type ReadGuard } from '../guards/resource-ledger.ts';
import { claimsIn, configMapsIn } from '../api/resources.ts';
import type { TimeLeft } from '../../webhook/admission/deadline.ts';

/** The inputs for locating a pod's data, besides the pod itself. */
export interface PodState {
  readonly spec: GuardSpec;
  readonly port: number;
  readonly down: DownCause | null;
}

/** Returns what happens to a pod's data when the pod is deleted, given its volumes and the state of their claims. */
export async function dataPlaceNow(
  pod: LivePod,
  { spec: { members, policy }, port, down, fates }: PodState & { readonly fates: Fates },
  reads: ApiGetter,
  left: TimeLeft,
): Promise<DataPlace> {
  // Stand-in pods hold no etcd data.
  if (members.runOn === 'Nodes') return { kind: 'stays' };
  const readConfigMap = (name: string) => reads.get(configMapsIn(pod.namespace), name, left());
  if (!areLasting(fates)) {
    const configured = await applyConfigFile(pod, port, readConfigMap);
    return getDataPlaceByClaims(configured instanceof Error ? pod : configured, port, fates);
  }
  // For a running pod the config file matters only to the warning about an only voter, so it is rarely read.
  if (down === null && policy.quorum !== 'Warn') return dataPlaceOf(pod, port);
  return dataPlaceByConfig(pod, port, readConfigMap);
}

/** Returns what happens to the data of a pod with a claim that does not outlive it, or may not. */
function getDataPlaceByClaims(pod: PodSnapshot, port: number, fates: Fates): DataPlace {
  const declared = dataPlaceOf(pod, port);
  if (declared.kind === 'stays') {
    const actual = dataPlaceOf(withFates(pod, fates), port);
    return actual.kind === 'stays' ? actual : { ...actual, byClaim: true };
  }
  const [claim] = claimNamesOf(pod, port).flatMap((name) => fates.get(name) ?? []);
  if (claim === undefined) return declared;
  return { kind: 'unknown', why: `it may be on ${claim.type}`, byClaim: true };
}

/**
 * Finds the pods that will lose their data when they next terminate, although it is on persistent volumes. Returns the
 * reason by pod name.
 */
export async function losingPods(
  pods: readonly LivePod[],
  { guard: { namespace, spec, ledger }, readAtMs }: Pick<ReadGuard, 'guard' | 'readAtMs'>,
  reads: ClaimReads,
  left: TimeLeft,
): Promise<ReadonlyMap<string, string>> {
  if (spec.members.runOn === 'Nodes') return new Map();
  const claims = pods.flatMap((pod) => claimNamesOf(pod, memberPort(spec, pod)));
  await reads.fetch(claims, left());
  const found = pods.map(async (pod): Promise<readonly (readonly [string, string])[]> => {
    const port = memberPort(spec, pod);
    const fates = await readFates(reads, pod, port, left);
    if (areLasting(fates)) return [];
    const data = await dataPlaceNow(pod, { spec, port, down: null, fates }, reads, left);
    if (data.kind === 'stays' || data.byClaim !== true) return [];
    return [[pod.name, data.kind === 'goes' ? data.where : data.why]];
  });
  // A claim whose deletion was allowed counts as lost until it is seen to be removed or replaced.
  const allowed = Object.entries(activeReservations(ledger, [], readAtMs)).map(
    async ([uid, { pod, claim = '' }]): Promise<readonly (readonly [string, string])[]> => {
      const now = await reads.get(claimsIn(namespace), claim, left()).catch(() => undefined);
      const isOver = now === null || (now !== undefined && now.metadata.uid !== uid);
      return isOver ? [] : [[pod, `on claim ${claim}, whose deletion was allowed`]];
    },
  );
  return new Map((await Promise.all([...allowed, ...found])).flat());
}
