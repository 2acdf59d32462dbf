import { hasQuorum } from '../decision/cluster-view.ts';
import { findNewerData } from '../decision/last-copy.ts';
import { API_TIMEOUT_MS, onApiError, type ApiReader } from '../kubernetes/api/api.ts';
import { podsIn } from '../kubernetes/api/resources.ts';
import type { ClusterSnapshot, ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { listProtectedClaims, listReviewedClaims } from '../kubernetes/guards/deletion-protection.ts';
import { guardsIn, parseGuard, type EtcdGuard } from '../kubernetes/guards/guard-resource.ts';
import { formatSelector, matchesLabels } from '../kubernetes/guards/label-selector.ts';
import {
  parseClaimOnlyRecords,
  parseVolumeRecords,
  toDataRecord,
  updateVolumeRecords,
  type StoredRecords,
  type VolumeRecord,
  type VolumeRecords,
} from '../kubernetes/guards/volume-records.ts';
import { toLivePod } from '../kubernetes/members/live-pod.ts';
import { isJobPod } from '../kubernetes/members/pod-facts.ts';
import type { AccessChoice } from './access-choice.ts';
import { readClaimOnlyRecords, withoutSpareMarks } from './claim-only-records.ts';
import type { RoundResult } from './cluster-status.ts';
import { rememberDeletedOwners } from './deleted-owners.ts';
import { withSpareMarks } from './spare-claims.ts';
import type { CachedGuard } from './watched-guards.ts';

/** The other guards of the namespace as the watch has them, and an API reader without a cache. */
interface Neighbours {
  readonly guards: readonly CachedGuard[];
  readonly api: ApiReader;
}

/** Returns what `status.volumes` should be after a round of answers. A failed read drops no record. */
export async function readNextVolumeRecords(
  { object, snapshot }: ResolvedGuard,
  { clientRound: round, metricsRound }: Pick<AccessChoice, 'clientRound' | 'metricsRound'>,
  neighbours: Neighbours,
): Promise<StoredRecords> {
  const stored = parseVolumeRecords(object);
  // Without the pods, a claim that was spare may be in use again.
  if (snapshot === null) return { ...withoutSpareMarks(parseClaimOnlyRecords(object)), ...stored };
  const records = await updateVolumeRecords(stored, snapshot, round.answers, () => API_TIMEOUT_MS);
  const takenOver = snapshot.livePods.length > 0 ? [] : await readRecordsTakenOver(records, snapshot, neighbours);
  const entries = Object.entries(records)
    .filter(([uid]) => !takenOver.includes(uid))
    .map(async ([uid, record]) => [uid, await rememberDeletedOwners(uid, markIfRemoved(record, round), snapshot)]);
  const answered: VolumeRecords = Object.fromEntries(await Promise.all(entries));
  const claimOnly = await readClaimOnlyRecords(snapshot, hasQuorum(round.view));
  const unanswered = Object.keys(claimOnly).filter((uid) => !(uid in records));
  const handedOver = await readClaimsHandedOver(unanswered, snapshot, neighbours);
  // The claims that another guard has taken over still count for the majority, so a leftover claim can be spare.
  const all = withSpareMarks({ ...claimOnly, ...records, ...answered }, snapshot, (metricsRound ?? round).answers);
  return Object.fromEntries(
    Object.entries(all).filter(([uid]) => !takenOver.includes(uid) && !handedOver.includes(uid)),
  );
}

/** Sets or clears the mark `removed` of a claim's record. Without an agreed member list it stays as it is. */
function markIfRemoved(record: VolumeRecord, { view, answers }: Pick<RoundResult, 'answers' | 'view'>): VolumeRecord {
  if (record.claim === undefined || view.memberListState !== 'agreed') return record;
  const { removed: _removed, ...unmarked } = record;
  const isListed = view.members.some(({ id }) => id === record.member);
  // A new, empty etcd does not list the member either, but has another cluster id or a lower raft index.
  const mayBeLastCopy = findNewerData({ pods: [], dataRecord: toDataRecord(record) }, view, answers) !== null;
  return isListed || mayBeLastCopy ? unmarked : { ...unmarked, removed: true };
}

/**
 * Returns the records of a guard without pods that the guard of a running etcd has, too, as after a StatefulSet was
 * renamed. If it kept them, a guard that never sees a leader again would keep that etcd from replacing its claims.
 */
async function readRecordsTakenOver(
  records: VolumeRecords,
  snapshot: ClusterSnapshot,
  { guards, api }: Neighbours,
): Promise<readonly string[]> {
  const reads = guards
    .filter(({ name, volumeUids }) => name !== snapshot.guard.name && volumeUids.some((uid) => uid in records))
    .map(({ name }) => readRecordsOfSuccessor(name, snapshot, api).catch(onApiError([])));
  return (await Promise.all(reads)).flat();
}

/** Returns the keys of another guard's records if that guard can take them over, and otherwise none. */
async function readRecordsOfSuccessor(
  name: string,
  snapshot: ClusterSnapshot,
  api: ApiReader,
): Promise<readonly string[]> {
  const other = await api.get(guardsIn(snapshot.guard.namespace), name, API_TIMEOUT_MS);
  const { guard } = other === null ? {} : parseGuard(other);
  if (guard?.status.leader === undefined) return [];
  return (await hasOwnPods(guard, snapshot, api)) ? Object.keys(parseVolumeRecords(other)) : [];
}

/**
 * Returns those of the claims whose claim-only records end, because another guard protects them. Otherwise the
 * admission policy would go on judging them by their pods' readiness, and deny deletions that the other guard allows.
 */
async function readClaimsHandedOver(
  claimUids: readonly string[],
  snapshot: ClusterSnapshot,
  { guards, api }: Neighbours,
): Promise<readonly string[]> {
  const readProtectedClaims = async (name: string) => {
    const other = await api.get(guardsIn(snapshot.guard.namespace), name, API_TIMEOUT_MS);
    const { guard } = other === null ? {} : parseGuard(other);
    if (guard === undefined || guard.terminating) return [];
    // A guard without pods never finds a claim spare, so it also yields to the claim-only records of its successor.
    const isSuccessor = snapshot.livePods.length === 0 && (await hasOwnPods(guard, snapshot, api));
    return isSuccessor ? listProtectedClaims(other) : listReviewedClaims(other);
  };
  const reads = guards
    .filter(({ name }) => name !== snapshot.guard.name)
    .filter(({ protectedClaimUids }) => protectedClaimUids.some((uid) => claimUids.includes(uid)))
    .map(({ name }) => readProtectedClaims(name).catch(onApiError([])));
  const protectedUids = new Set((await Promise.all(reads)).flat().map(({ uid }) => uid));
  return claimUids.filter((uid) => protectedUids.has(uid));
}

/**
 * True if the other guard has pods that this guard does not select. Its status may be stale, so without such pods, each
 * guard could leave the records to the other.
 */
async function hasOwnPods(other: EtcdGuard, { guard }: ClusterSnapshot, api: ApiReader): Promise<boolean> {
  const labelSelector = formatSelector(other.spec.selector);
  const pods = await api.list(podsIn(guard.namespace), { labelSelector }, API_TIMEOUT_MS);
  return pods
    .flatMap((pod) => toLivePod(pod) ?? [])
    .some((pod) => !isJobPod(pod) && !matchesLabels(guard.spec.selector, pod.labels));
}
