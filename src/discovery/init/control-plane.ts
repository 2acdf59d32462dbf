import { deploymentsIn, NAMESPACES } from '../../kubernetes/api/resources.ts';
import { CONTROL_PLANE_NAMESPACE } from '../../kubernetes/guards/names.ts';
import { MIN_FAULT_TOLERANT_SIZE } from '../../decision/cluster-view.ts';
import type { OptionalReader } from '../optional-reader.ts';
import { readDisruptionBudgets } from './budget.ts';
import type { ControlPlane } from './distributions.ts';
import type { Protection } from './protection.ts';
import { buildWebhookInstallPatches, buildStandInDisruptionBudget, buildStandInObjects } from './stand-ins.ts';

/** The name of etcd-guard's own Deployment and of its namespace. */
const INSTALL_NAME = 'etcd-guard';
const DEPLOYMENTS = deploymentsIn(INSTALL_NAME);

/** Proposes the objects that protect an etcd cluster running on control-plane nodes. */
export async function proposeControlPlaneProtection(
  controlPlane: ControlPlane,
  reader: OptionalReader,
): Promise<Protection> {
  if (controlPlane.nodes.length < MIN_FAULT_TOLERANT_SIZE) {
    const reason = `it has fewer than ${MIN_FAULT_TOLERANT_SIZE} members: rebooting any of them stops etcd, and nothing can prevent that`;
    return { objects: null, notes: [reason] };
  }
  if (controlPlane.obstacles.length > 0) return { objects: null, notes: controlPlane.obstacles };
  const deployment = await reader.get(DEPLOYMENTS, INSTALL_NAME);
  if (deployment === null) {
    const reason = `install etcd-guard first, and run init again with your own permissions (the plugin: kubectl etcd-guard init): its Deployment ${INSTALL_NAME}/${INSTALL_NAME} can't be read`;
    return { objects: null, notes: [reason] };
  }
  const namespace = await reader.get(NAMESPACES, INSTALL_NAME);
  const canReadDisruptionBudgets = (await readDisruptionBudgets(reader, CONTROL_PLANE_NAMESPACE)) !== null;
  const objects = [
    ...buildStandInObjects(controlPlane),
    ...(canReadDisruptionBudgets ? [buildStandInDisruptionBudget(controlPlane)] : []),
    ...buildWebhookInstallPatches(controlPlane, { namespace, deployment }),
  ];
  return { objects, notes: buildNotes(controlPlane) };
}

/** Builds the notes that `init` prints about the control plane's etcd. */
function buildNotes({ distribution, addresses }: ControlPlane): readonly string[] {
  const addressList = Object.values(addresses).join(', ');
  return [
    'gets a stand-in on each of these nodes; etcd-guard moves there, and runs as root to read the client certificate of etcd',
    addressList !== '' && `etcd-guard connects to its members at ${addressList}: run init again when you add a node`,
    distribution === 'k0s' && 'its etcd has to listen on the address of the node: see docs/protect/control-plane.md',
  ].filter((note) => note !== false);
}
