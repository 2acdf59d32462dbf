import type { ApiGetter } from '../api/api.ts';
import { dataPlaceOf } from './data-place.ts';
import type { DataPlace, DownCause } from '../../decision/situation.ts';
import {
  areLasting,
  claimNamesOf,
  readFates,
  withFates,
  type ClaimReads,
  type Fates,
} from './claims.ts';
import { dataPlaceByConfig } from './config-file.ts';
import type { GuardSpec } from '../guards/guard-resource.ts';
import { memberPort, type LivePod } from './live-pod.ts';
import { activeReservations, type ReadGuard } from '../guards/resource-ledger.ts';
import { claimsIn, configMapsIn } from '../api/resources.ts';
import type { TimeLeft } from '../../webhook/admission/deadline.ts';

/** What is known of a pod before its data is looked for. */
export interface PodState {
  readonly spec: GuardSpec;
  readonly port: number;
  readonly down: DownCause | null;
}

/** What becomes of a pod's data when the pod goes, by its volumes and their claims. */
export async function dataPlaceNow(
  pod: LivePod,
  { spec: { members, policy }, port, down, fates }: PodState & { readonly fates: Fates },
  reads: ApiGetter,
  left: TimeLeft,
): Promise<DataPlace> {
  // What stands for a member has none of its data.
  if (members.runOn === 'Nodes') return { kind: 'stays' };
  const byConfig = (one: LivePod): Promise<DataPlace> =>
    dataPlaceByConfig(one, port, (config) =>
      reads.get(configMapsIn(pod.namespace), config, left()),
    );
  if (!areLasting(fates)) return placeByClaims(pod, fates, byConfig);
  // Else nothing depends on a config file but what is said of an only voter that goes by policy.
  return down === null && policy.quorum !== 'Warn' ? dataPlaceOf(pod, port) : byConfig(pod);
}

async function placeByClaims(
  pod: LivePod,
  fates: Fates,
  placeOf: (pod: LivePod) => Promise<DataPlace>,
): Promise<DataPlace> {
  const told = await placeOf(pod);
  if (told.kind === 'goes') return told;
  const now = await placeOf(withFates(pod, fates));
  if (now.kind === 'stays') return now;
  if (told.kind === 'stays') return { ...now, byClaim: true };
  const claim = [...fates.values()].find((fate) => fate !== null);
  return { kind: 'unknown', why: `it may be on ${claim?.type ?? 'a claim'}`, byClaim: true };
}

/**
 * The pods that lose their data at their next end, whatever ends them, though it is on volumes that should outlive
 * them: why, by the pod's name.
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
  // Until it is seen that they are being deleted, or that others have taken their place.
  const allowed = Object.entries(activeReservations(ledger, [], readAtMs)).map(
    async ([uid, { pod, claim = '' }]): Promise<readonly (readonly [string, string])[]> => {
      const now = await reads.get(claimsIn(namespace), claim, left()).catch(() => undefined);
      const isOver = now === null || (now !== undefined && now.metadata.uid !== uid);
      return isOver ? [] : [[pod, `on claim ${claim}, whose deletion was allowed`]];
    },
  );
  return new Map((await Promise.all([...allowed, ...found])).flat());
}
