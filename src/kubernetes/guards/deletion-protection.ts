import { isCollectorExempt } from '../../decision/callers.ts';
import { BREAK_GLASS_ANNOTATION } from '../../decision/rules/break-glass.ts';
import type { DeletionProtector } from '../../decision/messages/deletion-protection.ts';
import { findManagingTool } from '../../objects/managing-tool.ts';
import { compareNames } from '../../text/compare-names.ts';
import { toRecord } from '../../text/json.ts';
import type { KubernetesObject } from '../api/api.ts';
import type { GuardSpec } from './guard-resource.ts';
import { parseStoredRecords, parseVolumeRecords, type StoredRecords } from './volume-records.ts';

/** A PersistentVolumeClaim in an EtcdGuard's `status.volumes`. */
export interface RecordedClaim {
  readonly name: string;
  readonly uid: string;
  /** The pod that used it last. */
  readonly pod: string;
}

/** Returns the claims in `status.volumes`, sorted by name. */
export function listRecordedClaims(guard: unknown): readonly RecordedClaim[] {
  return listClaims(parseStoredRecords(guard));
}

function listClaims(records: StoredRecords): readonly RecordedClaim[] {
  return Object.entries(records)
    .flatMap(([uid, { claim, pod }]) => (claim === undefined ? [] : [{ name: claim, uid, pod }]))
    .toSorted((a, b) => compareNames(a.name, b.name));
}

/** Returns `policy.deletionProtection`, or undefined if it is not set. It counts even if other fields are invalid. */
export function getDeletionProtectionField(guard: unknown): boolean | undefined {
  const value = toRecord(toRecord(toRecord(guard)['spec'])['policy'])['deletionProtection'];
  return typeof value === 'boolean' ? value : undefined;
}

/** Deletion protection is on unless the EtcdGuard says `false`. The admission policy has the same rule. */
export function hasDeletionProtection(guard: unknown): boolean {
  return getDeletionProtectionField(guard) !== false;
}

/** Returns the claims that the guard's deletion protection keeps. */
export function listProtectedClaims(guard: unknown): readonly RecordedClaim[] {
  return hasDeletionProtection(guard) ? listRecordedClaims(guard) : [];
}

/** Returns the protected claims whose members have answered. The admission policy alone decides on the others. */
export function listReviewedClaims(guard: unknown): readonly RecordedClaim[] {
  return hasDeletionProtection(guard) ? listClaims(parseVolumeRecords(guard)) : [];
}

/** True if the guard's deletion protection refuses this claim to the garbage collector, also while etcd-guard is down. */
export function isKeptFromCollector({ metadata }: KubernetesObject, guard: unknown, { policy }: GuardSpec): boolean {
  const record = parseVolumeRecords(guard)[metadata.uid];
  // The admission policy has no clock, so it may honour a break-glass that has expired.
  const isGivenUp = metadata.annotations?.[BREAK_GLASS_ANNOTATION] !== undefined || isCollectorExempt(policy);
  return policy.deletionProtection !== false && record !== undefined && record.removed !== true && !isGivenUp;
}

/** Returns what a message needs to say how the guard's protection is turned off. */
export function toDeletionProtector({ metadata }: KubernetesObject): DeletionProtector {
  const { namespace = '', name } = metadata;
  return { namespace, name, managedBy: findManagingTool(metadata) };
}
