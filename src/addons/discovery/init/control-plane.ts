import { deploymentsIn, NAMESPACES } from '../../../cluster/api/resources.ts';
import { CONTROL_PLANE_NAMESPACE } from '../../../cluster/guards/guard-name.ts';
import { ENOUGH_MEMBERS } from '../peers.ts';
import type { Reads } from '../reads.ts';
import { readBudgets } from './budget.ts';
import type { ControlPlane } from './distributions.ts';
import type { Protection } from './protection.ts';
import { guardOnControlPlane, standInBudget, standInObjects } from './stand-ins.ts';

const GUARD = 'etcd-guard';
const DEPLOYMENTS = deploymentsIn(GUARD);

/** Proposes the objects that protect an etcd cluster running on control-plane nodes. */
export async function protectionOfPlane(plane: ControlPlane, reads: Reads): Promise<Protection> {
  if (plane.nodes.length < ENOUGH_MEMBERS) {
    const why = `it has fewer than ${ENOUGH_MEMBERS} members: each reboot of one stops it, and nothing can prevent that`;
    return { objects: null, notes: [why] };
  }
  if (plane.obstacles.length > 0) return { objects: null, notes: plane.obstacles };
  const deployment = await reads.get(DEPLOYMENTS, GUARD);
  if (deployment === null) {
    const why = `install etcd-guard first, and run init again with your own rights (the plugin: kubectl etcd-guard init): its Deployment ${GUARD}/${GUARD} can't be read`;
    return { objects: null, notes: [why] };
  }
  const namespace = await reads.get(NAMESPACES, GUARD);
  const budgets = await readBudgets(reads, CONTROL_PLANE_NAMESPACE);
  const objects = [
    ...standInObjects(plane),
    ...(budgets === null ? [] : [standInBudget(plane)]),
    ...guardOnControlPlane(plane, { namespace, deployment }),
  ];
  return { objects, notes: notesOn(plane) };
}

function notesOn({ distribution, addresses }: ControlPlane): readonly string[] {
  const asked = Object.values(addresses).join(', ');
  return [
    'gets a stand-in on each of these nodes; the guard moves there, and runs as root to read the client certificate of etcd',
    asked !== '' && `its members are asked at ${asked}: run init again when you add a node`,
    distribution === 'k0s' &&
      'its etcd has to listen on the address of the node: see docs/control-plane.md',
  ].filter((note) => note !== false);
}
