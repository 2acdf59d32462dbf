import { z } from 'zod';
import type { Answer, VolumeFacts } from '../../decision/situation.ts';
import { onApiError, type ApiGetter } from '../api/api.ts';
import { claimsIn } from '../api/resources.ts';
import { getDataRetention } from '../members/data-retention.ts';
import { getClaimNames } from '../members/claims.ts';
import { getMemberPort, type LivePod } from '../members/live-pod.ts';
import type { TimeBudget } from '../../webhook/admission/deadline.ts';
import type { EtcdGuard } from './guard-resource.ts';
import { claimOnlyRecordSchema, volumeRecordSchema } from './guard-resource-schema.ts';

/**
 * An entry of `status.volumes`: the member id, cluster id and raft index last reported by the member that uses the
 * volume.
 */
export type VolumeRecord = Readonly<z.output<typeof volumeRecordSchema>>;

/**
 * An entry of `status.volumes` for a claim whose member has never answered. No review can judge such a claim, so the
 * admission policy alone decides on it.
 */
type ClaimOnlyRecord = Readonly<z.output<typeof claimOnlyRecordSchema>>;

/**
 * An EtcdGuard's `status.volumes`. The key is the uid of the PersistentVolumeClaim, or the uid of the pod if the pod's
 * data is not known to be on a claim.
 */
export type StoredRecords = Readonly<Record<string, VolumeRecord | ClaimOnlyRecord>>;

/** The entries of `status.volumes` whose members have answered. */
export type VolumeRecords = Readonly<Record<string, VolumeRecord>>;

/** The entries of `status.volumes` whose members have never answered. */
export type ClaimOnlyRecords = Readonly<Record<string, ClaimOnlyRecord>>;

const storedRecordSchema = z.union([volumeRecordSchema, claimOnlyRecordSchema]);

const guardWithVolumes = z.object({
  status: z.object({ volumes: z.record(z.string(), z.unknown()) }),
});

/** Parses `status.volumes`, even of an invalid EtcdGuard. Skips malformed entries. A status may lack the field. */
export function parseStoredRecords(guard: unknown): StoredRecords {
  return parseEntries(guard, storedRecordSchema);
}

/** Like `parseStoredRecords`, but returns only the entries whose members have answered. Reviews use no others. */
export function parseVolumeRecords(guard: unknown): VolumeRecords {
  return parseEntries(guard, volumeRecordSchema);
}

/** Like `parseStoredRecords`, but returns only the entries whose members have never answered. */
export function parseClaimOnlyRecords(guard: unknown): ClaimOnlyRecords {
  return parseEntries(guard, claimOnlyRecordSchema);
}

function parseEntries<T>(guard: unknown, schema: z.ZodType<T>): Readonly<Record<string, T>> {
  const entries = Object.entries(guardWithVolumes.safeParse(guard).data?.status.volumes ?? {});
  return Object.fromEntries(
    entries.flatMap(([uid, entry]) => {
      const record = schema.safeParse(entry).data;
      return record === undefined ? [] : [[uid, record]];
    }),
  );
}

export function toDataRecord({ member, clusterId, raftIndex, removed }: VolumeRecord): VolumeFacts {
  return { member, clusterId, raftIndex: BigInt(raftIndex), ...(removed === true && { isRemoved: true }) };
}

/** Returns the record of the volume that holds the pod's data, or null. */
export function findPodRecord(records: VolumeRecords, pod: LivePod, port: number): VolumeFacts | null {
  const podRecords = Object.entries(records).filter(([, record]) => record.pod === pod.name);
  const entry =
    podRecords.find(([uid]) => uid === pod.uid) ??
    podRecords.find(([, { claim = '' }]) => getClaimNames(pod, port).includes(claim));
  return entry === undefined ? null : toDataRecord(entry[1]);
}

/** A guard with its pods, and an API reader that has cached the pods' PersistentVolumeClaims. */
interface GuardWithPods {
  readonly guard: EtcdGuard;
  readonly livePods: readonly LivePod[];
  readonly api: ApiGetter;
}

/**
 * Returns the records updated with a round of answers. A member's answer overwrites the records of its pod's volumes.
 * Any other record is kept until its volume is known to be deleted.
 */
export async function updateVolumeRecords(
  records: VolumeRecords,
  { guard: { namespace, spec }, livePods, api }: GuardWithPods,
  answers: ReadonlyMap<string, Answer>,
  remainingMs: TimeBudget,
): Promise<VolumeRecords> {
  // Stand-in pods hold no etcd data.
  if (spec.members.runOn === 'Nodes') return {};
  const readClaim = (name: string) => api.get(claimsIn(namespace), name, remainingMs()).catch(onApiError('unreadable'));
  const keptRecords = Object.entries(records).map(async ([uid, record]): Promise<VolumeRecords> => {
    const claimObject = record.claim === undefined ? null : await readClaim(record.claim);
    const exists =
      claimObject === 'unreadable' || claimObject?.metadata.uid === uid || livePods.some((pod) => pod.uid === uid);
    return exists ? { [uid]: record } : {};
  });
  const newRecords = livePods.flatMap((pod): readonly Promise<VolumeRecords>[] => {
    const answer = answers.get(pod.name);
    if (answer?.kind !== 'status' || pod.uid === null) return [];
    const { id: member, clusterId, raftIndex } = answer;
    const record = { pod: pod.name, member, clusterId, raftIndex: String(raftIndex) };
    const port = getMemberPort(spec, pod);
    const claims = getClaimNames(pod, port);
    const claimRecords = claims.map(async (claim) => {
      const claimObject = await readClaim(claim);
      if (claimObject === null || claimObject === 'unreadable') return {};
      return { [claimObject.metadata.uid]: { ...record, claim } };
    });
    // Unless the data is known to be on a claim, the pod also gets a record under its own uid. All pods might share a
    // claim, and would then overwrite each other's record under that claim's uid.
    const isOnClaim = claims.length > 0 && getDataRetention(pod, port).kind === 'retained';
    return isOnClaim ? claimRecords : [...claimRecords, Promise.resolve({ [pod.uid]: record })];
  });
  const parts = await Promise.all([...keptRecords, ...newRecords]);
  return Object.fromEntries(parts.flatMap((part) => Object.entries(part)));
}
