import { type DataOnlyCause } from '../decision/etcd-access.ts';
import { describeInitInPod, describeLocalInit } from '../decision/messages/guard-command.ts';
import { formatCredentialsAdvice } from '../decision/messages/rejected-credentials.ts';
import type { KubernetesObject } from '../kubernetes/api/api.ts';
import { listProtectedClaims } from '../kubernetes/guards/deletion-protection.ts';
import { getDataOnlyCause } from '../kubernetes/guards/etcd-access.ts';
import type { NamespacedName } from '../kubernetes/guards/names.ts';
import type { ProtectionGap } from '../kubernetes/guards/protection.ts';
import { describeChartUpgrade } from '../text/chart-value.ts';

const NO_CREDENTIALS = "etcd-guard has no credentials for this etcd, and can't check it by its metrics";
const READ_ALL_SECRETS = `For full protection, ${describeChartUpgrade('autoProtect.secrets=true')} (if that is set, see the Events of etcd's StatefulSet)`;

const EXPLANATIONS: Readonly<Record<DataOnlyCause, (guard: NamespacedName) => readonly [why: string, next: string]>> = {
  NeedsSecrets: (guard) => [NO_CREDENTIALS, `${READ_ALL_SECRETS}. Or ${describeLocalInit(guard)}`],
  NeedsPassword: (guard) => [NO_CREDENTIALS, `${READ_ALL_SECRETS}. Or ${describeInitInPod(guard)}`],
  UnknownPassword: (guard) => [NO_CREDENTIALS, `For full protection, ${formatCredentialsAdvice(guard)}`],
  UnknownConnection: ({ namespace, name }) => [
    "etcd-guard has found no way to connect to this etcd, and can't check it by its metrics",
    `An Event has the cause and the next step: \`kubectl get events -n ${namespace} --field-selector involvedObject.name=${name},reason=UnknownConnection\``,
  ],
  SeveralClusters: () => [
    "etcd-guard can't check pods that run separate etcd clusters, each with its own data",
    'Check that --initial-cluster lists all members. Before you replace a pod, check which one has your data',
  ],
  NotReady: () => [
    "etcd-guard can't check this etcd until most of its pods have joined as voters",
    'If that does not happen, check the logs of the pods',
  ],
};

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
  const [why, next] = EXPLANATIONS[getDataOnlyCause(object)]({ namespace, name });
  // The admission policy knows a data-only guard by this reason, so it is the same for all causes.
  return { reason: 'NeedsSecrets', message: `${why}, so ${protection}. ${next}` };
}
