import { matchesLabels } from '../../../cluster/guards/label-selector.ts';
import type { Json } from '../../../text/json.ts';
import { isLocal } from '../client-url.ts';
import type { FoundCluster } from '../clusters.ts';
import { reach } from '../reach.ts';
import type { Reads } from '../reads.ts';
import type { Try } from '../trial.ts';
import { budgetFor, readBudgets } from './budget.ts';
import { guardObjects } from './guard-objects.ts';
import { policyFor } from './policy.ts';
import type { EtcdNamespace } from './read-namespaces.ts';

/** The objects that protect an etcd cluster, with notes for the user. */
export interface Protection {
  /** Null if the cluster can't be protected. The notes say why. */
  readonly objects: readonly Json[] | null;
  readonly notes: readonly string[];
}

/** Proposes the objects that protect a cluster running in pods, apart from the namespace label. */
export async function protectionOf(
  cluster: FoundCluster,
  namespace: EtcdNamespace,
  reads: Reads,
  trial: Try,
): Promise<Protection> {
  const present = guardOf(cluster, namespace);
  const nothing = (why: string): Protection => {
    const note = `EtcdGuard ${present} selects its pods all the same: kubectl get etcdguards -n ${namespace.name} tells what that one makes of them`;
    return { objects: null, notes: present === undefined ? [why] : [why, note] };
  };
  const obstacle = obstacleTo(cluster, namespace);
  if (obstacle !== null) return nothing(obstacle);
  if (present !== undefined && present !== cluster.name) {
    return { objects: [], notes: [`EtcdGuard ${present} protects it already`] };
  }
  if (namespace.guards.some(({ name }) => name === cluster.name) && present === undefined) {
    return nothing(
      `EtcdGuard ${cluster.name} selects other pods, which one of that name would leave unprotected: delete it if they need none, or write one of another name (docs/etcdguard.md)`,
    );
  }
  const { connection, tried, doubt } = await reach(cluster, namespace.material, trial);
  if (doubt !== null) return nothing(doubt);
  const policy = await policyFor(cluster, tried.kind === 'reached' ? tried.voters : 0, reads);
  const objects = guardObjects(cluster, connection.spec, policy.spec);
  const notes = [...connection.notes, tried.words, ...policy.notes];
  const budgets = await readBudgets(reads, namespace.name);
  const budget = budgets && budgetFor(cluster, policy.size, budgets);
  if (budget === null) return { objects, notes };
  return { objects: [budget, ...objects], notes: [...notes, BUDGET_NOTE] };
}

const BUDGET_NOTE =
  'gets a PodDisruptionBudget, which keeps its quorum in drains while no guard answers';

/** Returns why no EtcdGuard can protect the cluster, or null if one can. */
function obstacleTo({ members, selector }: FoundCluster, namespace: EtcdNamespace): string | null {
  if (members.some(({ pod }) => pod.mirror)) {
    return 'static pods, which the kubelet runs from files on their nodes: deleting one stops nothing, so there is nothing to refuse';
  }
  if (namespace.name === 'kube-system') return neverProtected(namespace);
  if (namespace.name === 'etcd-guard') {
    return 'the guard is never asked about the pods of its own namespace: run this etcd in another';
  }
  if (members.every(isLocal)) {
    return 'it listens on loopback or a Unix socket alone, where only its own pod reaches it, and no guard';
  }
  return selector === null
    ? 'other pods of the namespace have the same labels: give its pods one of their own, by which an EtcdGuard can select them'
    : null;
}

function neverProtected({ name, object }: EtcdNamespace): string {
  const isLabelled = object?.metadata.labels?.['etcd-guard.io/protect'] !== undefined;
  const undo = isLabelled
    ? `; it has the label now, so take it away: kubectl label namespace ${name} etcd-guard.io/protect-`
    : '';
  return `${name} must not be protected: while no guard answers, its pods could not be evicted or even deleted, and the cluster not repair itself. Run this etcd in a namespace of its own${undo}`;
}

/**
 * Returns the name of an existing EtcdGuard that selects any of the pods. Prefers one not named
 * after the cluster, because adding a second guard would block the pods.
 */
function guardOf({ name, members }: FoundCluster, { guards }: EtcdNamespace): string | undefined {
  const selecting = guards.filter(({ spec }) =>
    members.some(({ pod }) => matchesLabels(spec.selector, pod.labels)),
  );
  return (selecting.find((one) => one.name !== name) ?? selecting[0])?.name;
}
