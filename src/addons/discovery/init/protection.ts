import type { FoundCluster } from '../clusters.ts';
import { isLocal } from '../client-url.ts';
import { guardObjects } from '../guard-objects.ts';
import { labelsOf } from '../../../cluster/members/member.ts';
import { policyFor, sizeOf } from './policy.ts';
import { reach, type Try } from '../reach.ts';
import { matchesLabels } from '../../../cluster/guards/label-selector.ts';
import type { ApiReader } from '../../../cluster/api/api.ts';
import type { Json } from '../../../text/json.ts';
import { ownersOf } from './owners.ts';
import type { EtcdNamespace } from './read-namespaces.ts';
import { readBudgets } from '../reads.ts';
import { budgetFor } from './budget.ts';

/** What protects an etcd, besides the label of its namespace. */
export interface Protection {
  /** null: nothing, and the notes say why. */
  readonly objects: readonly Json[] | null;
  readonly notes: readonly string[];
}

export interface Looking {
  readonly api: ApiReader;
  readonly trial: Try;
}

/** Goes by what the pods tell and, where their members answer from here, by what these say. */
export async function protectionOf(
  cluster: FoundCluster,
  namespace: EtcdNamespace,
  { api, trial }: Looking,
): Promise<Protection> {
  const present = guardOf(cluster, namespace);
  const nothing = (why: string): Protection => {
    const note = `EtcdGuard ${present} selects its pods all the same: kubectl get etcdguards -n ${namespace.name} tells what that one makes of them`;
    return { objects: null, notes: present === null ? [why] : [why, note] };
  };
  const obstacle = obstacleTo(cluster, namespace);
  if (obstacle !== null) return nothing(obstacle);
  if (present !== null && present !== cluster.name) {
    return { objects: [], notes: [`EtcdGuard ${present} protects it already`] };
  }
  const { connection, tried, doubt } = await reach(cluster, namespace, trial);
  if (doubt !== null) return nothing(doubt);
  const owners = await ownersOf(api, cluster);
  const surroundings = { ...owners, voters: tried.kind === 'reached' ? tried.voters : 0 };
  const policy = policyFor(cluster, surroundings);
  const budgets = await readBudgets(api, namespace.name);
  const budget = budgets && budgetFor(cluster, sizeOf(cluster, surroundings), budgets);
  return {
    objects: [
      ...(budget === null ? [] : [budget]),
      ...guardObjects(cluster, namespace.name, connection, policy.spec),
    ],
    notes: [
      ...connection.notes,
      tried.words,
      ...policy.notes,
      ...(budget === null ? [] : [BUDGET_NOTE]),
    ],
  };
}

const BUDGET_NOTE =
  'gets a PodDisruptionBudget, which keeps its quorum in drains while no guard answers';

/** What stands in the way of any EtcdGuard; null: nothing. */
function obstacleTo({ members, selector }: FoundCluster, namespace: EtcdNamespace): string | null {
  if (members.some(({ pod }) => pod.mirror)) {
    return 'static pods, which the kubelet runs from files on their nodes: deleting one stops nothing, so there is nothing to refuse';
  }
  if (namespace.name === 'kube-system') return neverProtected(namespace);
  if (members.every(isLocal)) {
    return 'it listens on loopback or a Unix socket alone, where only its own pod reaches it, and no guard';
  }
  return selector === null
    ? 'other pods of the namespace have the same labels: give its pods one of their own, by which an EtcdGuard can select them'
    : null;
}

function neverProtected({ name, object }: EtcdNamespace): string {
  const isLabelled = Object.hasOwn(labelsOf(object ?? {}), 'etcd-guard.io/protect');
  const undo = isLabelled
    ? `; it has the label now, so take it away: kubectl label namespace ${name} etcd-guard.io/protect-`
    : '';
  return `${name} must not be protected: while no guard answers, its pods could not be evicted or even deleted, and the cluster not repair itself. Run this etcd in a namespace of its own${undo}`;
}

/** The EtcdGuard that selects some of the pods, rather one of another name: a second one would block them. */
function guardOf(
  { name, members }: FoundCluster,
  { guards }: Pick<EtcdNamespace, 'guards'>,
): string | null {
  const selecting = guards.filter(({ spec }) =>
    members.some(({ pod }) => matchesLabels(spec.selector, pod.labels)),
  );
  const found = selecting.find((one) => one.name !== name) ?? selecting[0];
  return found?.name ?? null;
}
