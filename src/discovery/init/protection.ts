import { describeHowToProtect } from '../../decision/messages/deletion-protection.ts';
import { MAY_RUN_ELSEWHERE } from '../../decision/messages/out-of-reach.ts';
import { matchesLabels } from '../../kubernetes/guards/label-selector.ts';
import { getClaimNames } from '../../kubernetes/members/claims.ts';
import { describeCrowdedNode, describeEphemeralData, type NodeCache } from '../../status/placement.ts';
import type { Json } from '../../text/json.ts';
import { CLIENT_PORT, findClientUrl, listensOnlyLocally } from '../client-url.ts';
import type { DiscoveredCluster } from '../clusters.ts';
import type { OptionalReader } from '../optional-reader.ts';
import type { ConnectionTest, ConnectionTestResult } from '../connection-check.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';
import { buildBudget, readDisruptionBudgets } from './budget.ts';
import { describePolicyChanges, getKeptPolicy, withReleasedFields } from './changes.ts';
import { buildGuardObjects } from './guard-objects.ts';
import { proposePolicy } from './policy.ts';
import { proposeConnection } from './proposed-connection.ts';
import type { EtcdNamespace, ExistingGuard } from './read-namespaces.ts';

/** The objects that protect an etcd cluster, with notes for the user. */
export interface Protection {
  /**
   * The manifests to apply. Empty if an EtcdGuard of another name already protects the cluster. Null if the cluster
   * can't be protected, and then the notes say why.
   */
  readonly objects: readonly Json[] | null;
  readonly notes: readonly string[];
}

/** The means by which `init` learns more about an etcd than its namespace shows. */
export interface InitContext {
  readonly reader: OptionalReader;
  readonly nodeCache: NodeCache;
  readonly testConnection: ConnectionTest;
}

/** Proposes the objects that protect an etcd cluster that runs in pods. The caller adds the labelled Namespace. */
export async function proposeProtection(
  cluster: DiscoveredCluster,
  namespace: EtcdNamespace,
  { reader, nodeCache, testConnection }: InitContext,
): Promise<Protection> {
  const existingGuard = findExistingGuard(cluster, namespace);
  const existing = namespace.guards.find(({ name }) => name === existingGuard);
  const skip = (reason: string): Protection => {
    const note = `EtcdGuard ${existingGuard} already selects its pods: kubectl get etcdguards -n ${namespace.name} shows that EtcdGuard's status`;
    return { objects: null, notes: existingGuard === undefined ? [reason] : [reason, note] };
  };
  const obstacle = findObstacle(cluster, namespace);
  if (obstacle !== null) return skip(obstacle);
  if (existingGuard !== undefined && existingGuard !== cluster.name) {
    const weaknesses = await describePlacement(cluster, cluster.members.length, existing, nodeCache);
    return {
      objects: [],
      notes: [
        `EtcdGuard ${existingGuard} already selects its pods`,
        ...describeUnprotectedClaims(cluster, existing),
        ...weaknesses,
      ],
    };
  }
  if (namespace.guards.some(({ name }) => name === cluster.name) && existingGuard === undefined) {
    return skip(
      `EtcdGuard ${cluster.name} selects other pods, and replacing it would leave them unprotected: delete it if they need no protection, or write an EtcdGuard with another name (docs/reference/etcdguard.md)`,
    );
  }
  const connection = await proposeConnection(cluster, namespace, existing, testConnection);
  if (connection.obstacle !== null) return skip(connection.obstacle);
  const { members, testResult } = connection;
  const policy = await proposePolicy(cluster, testResult.kind === 'reached' ? testResult.voters : 0, reader);
  const objects = buildGuardObjects(cluster, members, withReleasedFields(policy.spec, existing));
  const notes = [
    ...connection.notes,
    ...warnOfVotersWithoutPod(testResult, policy.size, cluster.members.length),
    ...policy.notes,
    ...describePolicyChanges(existing, policy.spec),
    ...describeUnprotectedClaims(cluster, existing),
    ...(await describePlacement(cluster, policy.size, existing, nodeCache)),
  ];
  const budgets = await readDisruptionBudgets(reader, namespace.name);
  const budget = budgets && buildBudget(cluster, policy.size, budgets);
  if (budget === null) return { objects, notes };
  return { objects: [budget, ...objects], notes: [...notes, BUDGET_NOTE] };
}

/** Returns a note if the members have PVCs, and their EtcdGuard keeps its `deletionProtection: false`. */
function describeUnprotectedClaims(cluster: DiscoveredCluster, existing: ExistingGuard | undefined): readonly string[] {
  if (existing === undefined || !staysUnprotected(cluster, existing)) return [];
  const { namespace, members } = cluster;
  const { name } = existing;
  const claims = members.flatMap((member) => getClaimNames(member.pod, findClientUrl(member)?.port ?? CLIENT_PORT));
  if (claims.length === 0) return [];
  return [
    `deletion protection is off for its PVCs. To turn it on: ${describeHowToProtect({ namespace, name, managedBy: null })}`,
  ];
}

/** True if the EtcdGuard still has `deletionProtection: false` once the manifests are applied. */
function staysUnprotected(cluster: DiscoveredCluster, { name, object, spec }: ExistingGuard): boolean {
  // The manifests replace only an EtcdGuard that has the cluster's name.
  const policy = name === cluster.name ? getKeptPolicy(object) : spec.policy;
  return policy['deletionProtection'] === false;
}

/** Returns a warning if etcd has more voters than pods. Without an answer from etcd, `size` stands for its voters. */
function warnOfVotersWithoutPod(result: ConnectionTestResult, size: number, podCount: number): readonly string[] {
  const lacksPods =
    result.kind === 'reached' ? result.voters > podCount : (result.hasVotersWithoutPod ?? size > podCount);
  return lacksPods ? [`warning: ${MAY_RUN_ELSEWHERE}. If they do, don't apply this: it may block each drain`] : [];
}

/** Returns a note for each weakness that the EtcdGuard will report about the pods' volumes and nodes. */
async function describePlacement(
  cluster: DiscoveredCluster,
  size: number,
  existing: ExistingGuard | undefined,
  nodeCache: NodeCache,
): Promise<readonly string[]> {
  const { members } = cluster;
  const isDataKept = existing === undefined || !staysUnprotected(cluster, existing);
  const pods = members.map((member) => ({
    pod: { ...member.pod, object: member.object },
    port: findClientUrl(member)?.port ?? CLIENT_PORT,
  }));
  const placement = { pods, isDataKept, nodes: await nodeCache.read(members.map(({ pod }) => pod)) };
  return [describeEphemeralData(placement, size), describeCrowdedNode(placement, size)].filter((note) => note !== null);
}

const BUDGET_NOTE = 'gets a PodDisruptionBudget, which keeps its quorum in drains while etcd-guard does not answer';

/** Returns why no EtcdGuard can protect the cluster, or null if one can. */
function findObstacle({ members, selector }: DiscoveredCluster, namespace: EtcdNamespace): string | null {
  if (members.some(({ pod }) => pod.mirror)) {
    return 'static pods, which the kubelet runs from files on their nodes: deleting one stops nothing, so there is nothing to deny';
  }
  if (namespace.name === 'kube-system') return describeExcludedNamespace(namespace);
  if (namespace.name === 'etcd-guard') {
    return 'etcd-guard is never asked about the pods of its own namespace: run this etcd in another namespace';
  }
  if (members.every(listensOnlyLocally)) {
    return "it listens only on loopback or a Unix socket, so etcd-guard can't reach it from outside its pod";
  }
  return selector === null
    ? 'other pods of the namespace have the same labels: give its pods a label of their own, so that an EtcdGuard can select them. Add it to the running pods first, and then to the pod template'
    : null;
}

function describeExcludedNamespace({ name, object }: EtcdNamespace): string {
  const isLabelled = object?.metadata.labels?.[PROTECT_LABEL] !== undefined;
  const undo = isLabelled
    ? `; the namespace has the label now, so remove it: kubectl label namespace ${name} ${PROTECT_LABEL}-`
    : '';
  return `${name} must not be protected: while etcd-guard does not answer, many of its pods could not be evicted, and the cluster could not repair itself. Run this etcd in a namespace of its own${undo}`;
}

/**
 * Returns the name of an existing EtcdGuard that selects any of the pods. Prefers a guard that is not named after the
 * cluster, because the proposed guard would be added next to it instead of replacing it. Pods that two guards select
 * can't be deleted.
 */
function findExistingGuard({ name, members }: DiscoveredCluster, { guards }: EtcdNamespace): string | undefined {
  const selecting = guards.filter(({ spec }) => members.some(({ pod }) => matchesLabels(spec.selector, pod.labels)));
  return (selecting.find((guard) => guard.name !== name) ?? selecting[0])?.name;
}
