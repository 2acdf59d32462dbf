import { buildUnprotectAdvice } from '../decision/messages/deletion-protection.ts';
import { formatNames } from '../decision/messages/format.ts';
import type { KubernetesObject } from '../kubernetes/api/api.ts';
import { buildFalseCondition, buildTrueCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import {
  getDeletionProtection,
  listRecordedClaims,
  toDeletionProtector,
} from '../kubernetes/guards/deletion-protection.ts';
import type { VolumeRecords } from '../kubernetes/guards/volume-records.ts';
import { capitalize, toSentence } from '../text/sentence.ts';
import type { CachedGuard } from './watched-guards.ts';

/** Builds the DeletionProtected condition. Returns null unless `policy.deletionProtection` is true. */
export function buildDeletionProtectedCondition(guard: KubernetesObject): ConditionState | null {
  if (getDeletionProtection(guard) !== true) return null;
  const claims = listRecordedClaims(guard).map(({ name }) => name);
  if (claims.length === 0) {
    return buildFalseCondition(
      'NoClaimRecorded',
      'deletion protection is on, but keeps nothing: no member with data on a PVC has answered',
    );
  }
  const [step, command] = buildUnprotectAdvice(toDeletionProtector(guard));
  return buildTrueCondition(
    'ClaimsProtected',
    `deletion protection keeps ${formatNames(claims)}, also while etcd is stopped or deleted. ${capitalize(step)}: \`${command}\``,
  );
}

/** Returns a sentence on deletion protection, or none if it is off. */
export function describeDeletionProtection({
  conditions = [],
}: {
  readonly conditions?: readonly Readonly<Record<'type' | 'message', string>>[] | undefined;
}): readonly string[] {
  return conditions.flatMap(({ type, message }) => (type === 'DeletionProtected' ? toSentence(message) : []));
}

/**
 * Drops the records of a guard without pods that the guard of a running etcd has, too, as after a StatefulSet was
 * renamed. Else a guard that never sees a leader again would keep that etcd from replacing its claims.
 */
export function dropRecordsTakenOver(
  records: VolumeRecords,
  guard: KubernetesObject,
  namespaceGuards: readonly CachedGuard[],
): VolumeRecords {
  const isProtected = getDeletionProtection(guard) === true;
  const takenOver = new Set(
    namespaceGuards
      .filter(({ name, hasLeader }) => name !== guard.metadata.name && hasLeader)
      .filter(({ setsDeletionProtection }) => setsDeletionProtection || !isProtected)
      .flatMap(({ volumeUids }) => volumeUids),
  );
  return Object.fromEntries(Object.entries(records).filter(([uid]) => !takenOver.has(uid)));
}
