import { describeLocalInit } from '../decision/messages/guard-command.ts';
import type { KubernetesObject } from '../kubernetes/api/api.ts';
import { listProtectedClaims } from '../kubernetes/guards/deletion-protection.ts';
import type { ProtectionGap } from '../kubernetes/guards/protection.ts';
import { describeChartUpgrade } from '../text/chart-value.ts';

/**
 * Says what a guard with the access `none` protects, and what it doesn't. Only stored records count, because the
 * admission policy sees no others, and an outdated CRD rejects them. `unprotected` has the uids of the claims that
 * deletion protection does not keep.
 */
export function buildDataOnlyGap(
  object: KubernetesObject,
  unprotected: ReadonlyMap<string, unknown> = new Map(),
): ProtectionGap {
  const { namespace = '', name } = object.metadata;
  const protection = listProtectedClaims(object).some(({ uid }) => !unprotected.has(uid))
    ? 'it keeps only the data, and does not protect the leader or the quorum'
    : 'it does not protect the leader or the quorum, and no PVC has deletion protection now';
  const next = `For full protection, ${describeChartUpgrade('autoProtect.secrets=true')} (if that is set, see the Events of etcd's StatefulSet). Or ${describeLocalInit({ namespace, name })}`;
  return {
    reason: 'NeedsSecrets',
    message: `etcd-guard has no credentials for this etcd, and can't check it by its metrics, so ${protection}. ${next}`,
  };
}
