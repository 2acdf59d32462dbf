import type { Json } from '../../../text/json.ts';
import { controlPlaneOf, type ControlPlane } from './distributions.ts';
import { guardOnControlPlane, standInBudget, standInObjects } from './stand-ins.ts';
import { CONTROL_PLANE_NAMESPACE } from '../../../cluster/guards/guard-name.ts';
import { readable, type Resource, type ApiReader } from '../../../cluster/api/api.ts';
import { NAMESPACES, NODES } from '../../../cluster/api/resources.ts';
import type { EtcdNamespace } from './read-namespaces.ts';
import { readBudgets } from '../reads.ts';
import { ENOUGH_MEMBERS } from './policy.ts';

const READ_MS = 10_000;
/** Where control planes have their static pods, if they have any. */
const OF_CONTROL_PLANE = 'kube-system';
const GUARD = 'etcd-guard';

const DEPLOYMENTS: Resource = {
  prefix: '/apis/apps/v1',
  plural: 'deployments',
  namespace: GUARD,
};

/** What is said of an etcd or several, and what protects them. */
export interface Proposed {
  readonly report: string;
  readonly objects: readonly Json[];
}

/** null: it is not asked for, or none that is known. */
export async function controlPlaneProposal(
  api: ApiReader,
  found: readonly EtcdNamespace[],
  place: string | null,
): Promise<Proposed | null> {
  if (place !== null && place !== OF_CONTROL_PLANE) return null;
  const own = found.find(({ name }) => name === OF_CONTROL_PLANE);
  const members = own?.clusters.flatMap((cluster) => cluster.members) ?? [];
  const nodes = (await readable(api.list(NODES, {}, READ_MS))) ?? [];
  const plane = controlPlaneOf(members, nodes);
  return plane === null ? null : proposalFor(plane, api);
}

/** Without the static pods of that control plane, which no EtcdGuard of their own would help. */
export function besidesControlPlane(found: readonly EtcdNamespace[]): readonly EtcdNamespace[] {
  return found.map((namespace) => {
    if (namespace.name !== OF_CONTROL_PLANE) return namespace;
    const clusters = namespace.clusters.filter(({ members }) => members[0]?.pod.mirror !== true);
    return { ...namespace, clusters };
  });
}

async function proposalFor(plane: ControlPlane, api: ApiReader): Promise<Proposed> {
  const { distribution, nodes, addresses, obstacles } = plane;
  const title = `control plane: etcd of ${distribution} on ${nodes.join(', ')}`;
  const say = (...notes: readonly string[]): string =>
    [title, ...notes.map((note) => `  ${note}`), ''].join('\n');
  if (nodes.length < ENOUGH_MEMBERS) {
    const why = `it has fewer than ${ENOUGH_MEMBERS} members: each reboot of one stops it, and nothing can prevent that`;
    return { report: say(why), objects: [] };
  }
  if (obstacles.length > 0) return { report: say(...obstacles), objects: [] };
  const deployment = await readable(api.get(DEPLOYMENTS, GUARD, READ_MS));
  if (deployment === null) {
    const why = `install etcd-guard first, and run init again with your own rights (the plugin: kubectl etcd-guard init): its Deployment ${GUARD}/${GUARD} can't be read`;
    return { report: say(why), objects: [] };
  }
  const namespace = await readable(api.get(NAMESPACES, GUARD, READ_MS));
  const notes = [
    'gets a stand-in on each of these nodes; the guard moves there, and runs as root to read the client certificate of etcd',
    ...(Object.keys(addresses).length > 0
      ? [
          `its members are asked at ${Object.values(addresses).join(', ')}: run init again when you add a node`,
        ]
      : []),
    ...(distribution === 'k0s'
      ? ['its etcd has to listen on the address of the node: see docs/control-plane.md']
      : []),
  ];
  const budgets = await readBudgets(api, CONTROL_PLANE_NAMESPACE);
  const objects = [
    ...standInObjects(plane),
    ...(budgets === null ? [] : [standInBudget(plane)]),
    ...guardOnControlPlane(plane, { namespace, deployment }),
  ];
  return { report: say(...notes), objects };
}
