/* Finds the pods and PVCs that nothing protects while etcd-guard is down. */
import { formatNames } from '../decision/messages/format.ts';
import { API_TIMEOUT_MS, onApiError } from '../kubernetes/api/api.ts';
import { claimsIn } from '../kubernetes/api/resources.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { hasDeletionProtection } from '../kubernetes/guards/deletion-protection.ts';
import { claimLooksLikeEtcd, doesEvictionFailClosed } from '../kubernetes/guards/fails-closed.ts';
import { getClaimNames } from '../kubernetes/members/claims.ts';
import { getMemberPort } from '../kubernetes/members/live-pod.ts';
import { describeChartUpgrade } from '../text/chart-value.ts';

/** Returns the PVCs that have neither a sign of etcd nor deletion protection. Skips those that can't be read. */
export async function readMissedClaims({ object, snapshot }: ResolvedGuard): Promise<readonly string[]> {
  if (snapshot === null || hasDeletionProtection(object)) return [];
  const { guard, livePods, api } = snapshot;
  const names = new Set(livePods.flatMap((pod) => getClaimNames(pod, getMemberPort(guard.spec, pod))));
  const reads = [...names].map((name) =>
    api.get(claimsIn(guard.namespace), name, API_TIMEOUT_MS).catch(onApiError(null)),
  );
  const claims = await Promise.all(reads);
  return claims.flatMap((claim) => (claim === null || claimLooksLikeEtcd(claim.metadata) ? [] : claim.metadata.name));
}

/** Says which requests pass while etcd-guard is down, and how to change that. Returns null if none does. */
export function describeMissedNames(podNames: readonly string[], claims: readonly string[]): string | null {
  const pods = podNames.filter((name) => !doesEvictionFailClosed(name));
  const requests = Object.entries({ evict: pods, 'delete the PVCs': claims }).flatMap(([action, names]) =>
    names.length === 0 ? [] : [`${action} ${formatNames(names)}`],
  );
  if (requests.length === 0) return null;
  return `while etcd-guard is late or down, nothing stops a request to ${requests.join(' or to ')}, since "etcd" is not in these names: ${describeChartUpgrade('failurePolicy=Fail')} to deny those, too`;
}
