import { formatNames } from '../decision/messages/format.ts';
import { API_TIMEOUT_MS, onApiError, type ApiGetter } from '../kubernetes/api/api.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import { servicesIn } from '../kubernetes/api/resources.ts';
import type { ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import type { RoundResult } from './cluster-status.ts';

/**
 * Returns the ServiceFound=False condition if a Service that gives the pods their DNS names does not
 * exist. Returns null if all exist, are unused or may not be read, and rejects with any other ApiError.
 */
export async function readServiceFoundCondition(
  { guard, livePods }: Pick<ClusterSnapshot, 'guard' | 'livePods'>,
  api: ApiGetter,
  round: Promise<RoundResult>,
): Promise<ConditionState | null> {
  // A StatefulSet sets the subdomain of its pods to its serviceName.
  const names = [...new Set(livePods.flatMap(({ subdomain }) => subdomain ?? []))];
  // A forbidden read gives 'unknown' rather than null, so that the Service is not reported as missing.
  const services = await Promise.all(
    names.map((name) =>
      api.get(servicesIn(guard.namespace), name, API_TIMEOUT_MS).catch(onApiError('unknown', 'forbidden')),
    ),
  );
  const answer = livePods.length === 1 ? (await round).answers.get(livePods[0]?.name ?? '') : undefined;
  const hosts = answer?.kind === 'status' ? answer.memberList?.flatMap((member) => member.hosts) : undefined;
  // A Service is named as SERVICE or POD.SERVICE, with or without the rest of its domain.
  const mayBeUsed = (name: string) => hosts?.some((host) => host.split('.', 2).includes(name)) ?? true;
  const missing = names.filter((name, index) => services[index] === null && mayBeUsed(name));
  if (missing.length === 0) return null;
  const subject = missing.length === 1 ? 'Service' : 'Services';
  const message = `the DNS names of its pods don't resolve without the missing ${subject} ${formatNames(missing)}: clients that use them fail, and a member that restarts may not rejoin. Apply the manifests of this etcd again, or run \`helm rollback\` after a failed \`helm uninstall\``;
  return buildFalseCondition('ServiceMissing', message);
}
