import { isDeepStrictEqual } from 'node:util';
import { usesMetrics, type EtcdAccess } from '../../decision/etcd-access.ts';
import { isNamedAfter } from '../../decision/ordinals.ts';
import type { KubernetesObject } from '../../kubernetes/api/api.ts';
import { configMapsIn } from '../../kubernetes/api/resources.ts';
import { hasCredentials } from '../../kubernetes/guards/auto-made.ts';
import type { EtcdGuard } from '../../kubernetes/guards/guard-resource.ts';
import type { LabelSelector } from '../../kubernetes/guards/label-selector.ts';
import { listReferencedObjects, type MembersSpec } from '../spec-fragment.ts';
import type { Pod } from '../../objects/pod.ts';
import { NOT_TESTED, type ConnectionTest } from '../connection-check.ts';
import { getOperatorServiceName } from '../operators.ts';
import { discover, type DiscoverySources } from './discover.ts';
import { isOutdated, type DiscoveredFields } from './guard-object.ts';
import {
  areAllPodsReady,
  buildBaseSelector,
  buildGuardSelector,
  getPodPorts,
  selectsAllMembers,
  selectsExactly,
  type FoundEtcd,
} from './found-etcd.ts';
import type { ReconcileResult } from './findings.ts';
import type { QuorumPolicy } from './quorum-policy.ts';

interface DiscoveredChanges extends DiscoveredFields, Pick<ReconcileResult, 'needsOnlyPassword'> {
  readonly needsSecrets?: boolean;
}

/** An EtcdGuard that passed validation, both as stored and as parsed. */
export interface ValidGuard {
  readonly object: KubernetesObject;
  readonly guard: EtcdGuard;
  readonly access: EtcdAccess;
}

/**
 * Returns the values that the fields of an auto-made EtcdGuard should have now. Omits the connection settings if the
 * current ones still work.
 */
export async function discoverChanges(
  etcd: FoundEtcd,
  stored: ValidGuard,
  sources: DiscoverySources,
  quorumPolicy: QuorumPolicy,
): Promise<DiscoveredChanges> {
  const { guard } = stored;
  const changes = chooseQuorumAndSelector(etcd, guard, quorumPolicy);
  if (changes === null) return {};
  const isClientFailing = reportsNoLeader(guard) || usesMetrics(stored);
  // If the selector misses members, that may be why the status names no leader.
  const mayNeedNewConnection = isClientFailing && selectsAllMembers(guard.spec.selector, etcd);
  return mayNeedNewConnection ? { ...changes, ...(await findNewConnection(etcd, stored, sources)) } : changes;
}

/** Returns the fields that follow from the etcd's pods and status, or null while the etcd is stopped on purpose. */
export function chooseQuorumAndSelector(
  etcd: FoundEtcd,
  guard: EtcdGuard,
  quorumPolicy: QuorumPolicy,
): DiscoveredFields | null {
  if (etcd.replicas === 0 || guard.spec.suspend === true) {
    quorumPolicy.forget(etcd.object.metadata.uid);
    return null;
  }
  return { quorum: quorumPolicy.choose(etcd, guard), selector: chooseSelector(etcd, guard) };
}

/** Returns the selector that the guard should have. It also replaces a stored selector that is not exact. */
export function chooseSelector(etcd: FoundEtcd, guard: EtcdGuard): LabelSelector {
  const current = guard.spec.selector;
  // A recreated StatefulSet has no pods until it adopts the orphaned ones, which the current selector protects.
  if (etcd.pods.length === 0 || selectsMembersOutside(etcd, guard)) return current;
  // An operator may change its Service's selector as members change their roles.
  if (etcd.kind === 'Service' && selectsExactly(current, etcd)) return current;
  // If no selector is exact, selecting too many pods is better than leaving a member unprotected.
  return buildGuardSelector(etcd) ?? (selectsAllMembers(current, etcd) ? current : buildBaseSelector(etcd));
}

/**
 * True if the guard selects members that the headless Service no longer selects, or that run outside the StatefulSet,
 * as during a migration. A new selector would end their protection.
 */
function selectsMembersOutside({ kind, object, selectPodsOutsideEtcd }: FoundEtcd, guard: EtcdGuard): boolean {
  const { name } = object.metadata;
  if (kind === 'Service') {
    return selectPodsOutsideEtcd(guard.spec.selector).some((pod) => getOperatorServiceName(pod) === name);
  }
  const memberPods = (guard.status.members ?? []).flatMap(({ id, pod }) => (id === undefined ? [] : (pod ?? [])));
  // Without a pod of this StatefulSet, the status describes another etcd cluster.
  return memberPods.some((pod) => isNamedAfter(pod, name)) && memberPods.some((pod) => !isNamedAfter(pod, name));
}

/** Looks for connection settings for a guard whose etcd client sees no leader. An empty result keeps the current ones. */
async function findNewConnection(
  etcd: FoundEtcd,
  { object, guard }: ValidGuard,
  sources: DiscoverySources,
): Promise<DiscoveredChanges> {
  const { selector } = guard.spec;
  const testConnection: ConnectionTest = async (cluster, members) =>
    repeatsUnansweredConnection(members, guard, etcd) ? NOT_TESTED : sources.testConnection(cluster, members);
  const results = [];
  for (const pods of listFutureAndCurrentPods(etcd))
    results.push(await discover(etcd, { pods, selector }, { ...sources, testConnection }));
  if (results.every((result) => 'reason' in result && result.reason === 'NeedsSecrets')) {
    return {
      needsSecrets: areAllPodsReady(etcd) && !hasCredentials(guard),
      needsOnlyPassword: results.every((result) => 'reason' in result && result.needsOnlyPassword),
    };
  }
  const candidates = results.filter((result) => 'fields' in result);
  // `voters` is null if etcd did not answer.
  const workingCandidate = candidates.find(({ voters }) => voters !== null);
  if (workingCandidate !== undefined) return workingCandidate.fields;
  // No candidate is known to work. If the current settings have worked before, etcd might just be down, so prefer them
  // to untested settings.
  const mayUseUntestedSettings =
    isOutdated(object, etcd) && (!guard.hasSeenQuorum || (await referencesMissingObject(guard, sources)));
  return mayUseUntestedSettings ? { ...candidates.at(-1)?.fields } : {};
}

/**
 * Returns two lists: the pods as they will be after a rollout (if there is a template), and as they are now. The future
 * pods come first because the current pods may refer to a deleted Secret. A guard that used the deleted Secret could
 * not reach etcd, and would block the rollout that switches to the new Secret.
 */
function listFutureAndCurrentPods({ pods, template }: FoundEtcd): readonly (readonly Pod[])[] {
  if (template === null) return [pods];
  return [pods.map((pod) => ({ ...pod, spec: { ...pod.spec, ...template.spec } })), pods];
}

/** True if a Secret or ConfigMap that the guard's connection needs is known not to exist. */
async function referencesMissingObject({ namespace, spec }: EtcdGuard, sources: DiscoverySources): Promise<boolean> {
  const { secrets, configmaps } = listReferencedObjects(spec.members);
  const existingSecrets = secrets.length > 0 ? await sources.readSecrets() : null;
  if (existingSecrets !== null && secrets.some((name) => !existingSecrets.has(name))) return true;
  const { reader } = sources;
  const objects = await Promise.all(configmaps.map((name) => reader.get(configMapsIn(namespace), name)));
  return objects.includes(null) && !reader.forbidden.has('configmaps');
}

/**
 * True if a test would use the same port, TLS settings and login with which the guard already gets no answer. Such
 * tests are skipped: in an outage of many etcds, new connections to all of them would slow down reviews.
 */
function repeatsUnansweredConnection(candidate: MembersSpec, { spec, status }: EtcdGuard, etcd: FoundEtcd): boolean {
  // The metrics show that this is no outage.
  if (status.leader !== undefined) return false;
  // With these reasons the members do answer, with an error. Discovery needs that error to try other settings.
  if (status.conditions?.some(({ reason }) => /^NotInForce(TLS|Login|NoQuorum)/.test(reason))) return false;
  const getPorts = ({ port }: MembersSpec) => (port === undefined ? getPodPorts(etcd) : [port]);
  const { members } = spec;
  return (
    getPorts(candidate).some((port) => getPorts(members).includes(port)) &&
    isDeepStrictEqual([candidate.tls, candidate.auth], [members.tls, members.auth])
  );
}

/** True if the guard's status is for its current spec, and names no leader. */
export function reportsNoLeader({ generation, status }: EtcdGuard): boolean {
  return status.observedGeneration === generation && status.leader === undefined;
}
