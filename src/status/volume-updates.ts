import { findNewerData } from '../decision/last-copy.ts';
import { API_TIMEOUT_MS, onApiError, type ApiReader } from '../kubernetes/api/api.ts';
import { podsIn } from '../kubernetes/api/resources.ts';
import type { ClusterSnapshot, ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { guardsIn, parseGuard } from '../kubernetes/guards/guard-resource.ts';
import { formatSelector, matchesLabels } from '../kubernetes/guards/label-selector.ts';
import {
  parseVolumeRecords,
  toDataRecord,
  updateVolumeRecords,
  type VolumeRecord,
  type VolumeRecords,
} from '../kubernetes/guards/volume-records.ts';
import { toLivePod } from '../kubernetes/members/live-pod.ts';
import { isJobPod } from '../kubernetes/members/pod-facts.ts';
import type { RoundResult } from './cluster-status.ts';
import { rememberDeletedOwners } from './deleted-owners.ts';
import type { CachedGuard } from './watched-guards.ts';

/** The other guards of the namespace as the watch has them, and an API reader without a cache. */
interface Neighbours {
  readonly guards: readonly CachedGuard[];
  readonly api: ApiReader;
}

/** Returns what `status.volumes` should be after a round of answers. A failed read drops no record. */
export async function readNextVolumeRecords(
  { object, snapshot }: ResolvedGuard,
  round: Pick<RoundResult, 'answers' | 'view'>,
  neighbours: Neighbours,
): Promise<VolumeRecords> {
  const stored = parseVolumeRecords(object);
  if (snapshot === null) return stored;
  const records = await updateVolumeRecords(stored, snapshot, round.answers, () => API_TIMEOUT_MS);
  const takenOver = snapshot.livePods.length > 0 ? [] : await readRecordsTakenOver(records, snapshot, neighbours);
  const entries = Object.entries(records)
    .filter(([uid]) => !takenOver.includes(uid))
    .map(async ([uid, record]) => [uid, await rememberDeletedOwners(uid, markIfRemoved(record, round), snapshot)]);
  return Object.fromEntries(await Promise.all(entries));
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
  { guard: { namespace, spec } }: ClusterSnapshot,
  api: ApiReader,
): Promise<readonly string[]> {
  const other = await api.get(guardsIn(namespace), name, API_TIMEOUT_MS);
  const { guard } = other === null ? {} : parseGuard(other);
  if (guard?.status.leader === undefined) return [];
  // Its status may be stale. Unless it has pods that this guard does not select, each could leave the records to the other.
  const pods = await api.list(
    podsIn(namespace),
    { labelSelector: formatSelector(guard.spec.selector) },
    API_TIMEOUT_MS,
  );
  const hasOwnPods = pods
    .flatMap((pod) => toLivePod(pod) ?? [])
    .some((pod) => !isJobPod(pod) && !matchesLabels(spec.selector, pod.labels));
  return hasOwnPods ? Object.keys(parseVolumeRecords(other)) : [];
}
