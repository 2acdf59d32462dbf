/* Finds the members whose volumes can be opened, and the reason why each other volume can't. */
import { type Claim, isLost } from '../../repair/objects.ts';
import { findMember, getState, type Etcd, type Member } from '../plan/members.ts';
import { findCause, findNodeLabel, type DeadClaim, type LostNode, type Unreachable } from '../plan/unreachable.ts';
import type { Kubernetes } from './ports.ts';

export interface Reach {
  readonly members: readonly Member[];
  readonly unreachable: readonly Unreachable[];
}

export async function readReach(kubernetes: Kubernetes, etcd: Etcd, names: readonly string[]): Promise<Reach> {
  const pods = await kubernetes.listPods();
  const all = await Promise.all(
    names.map(async (pod) => {
      const member = findMember(etcd, pod, pods);
      const lostNode = await findLostNode(kubernetes, member);
      return { pod, member, cause: findCause(member?.pod, getState(member), lostNode, etcd.isParallel) };
    }),
  );
  const blocked = all.flatMap(({ pod, cause }) => (cause === null ? [] : { pod, cause }));
  const claims = blocked.length === 0 ? [] : await kubernetes.listClaims();
  const unreachable = blocked.map(async ({ pod, cause }): Promise<Unreachable> => {
    const own = claims.filter(({ metadata }) => etcd.volumes.some((volume) => metadata?.name === `${volume}-${pod}`));
    const results = await Promise.all(
      own.map((claim) => checkClaim(kubernetes, claim).catch(() => 'unchecked' as const)),
    );
    return {
      pod,
      cause,
      deadClaims: results.filter((result) => typeof result === 'object'),
      uncheckedClaims: own.flatMap(({ metadata }, index) =>
        results[index] === 'unchecked' ? (metadata?.name ?? []) : [],
      ),
    };
  });
  return {
    members: all.flatMap(({ member, cause }) => (cause === null && member !== undefined ? member : [])),
    unreachable: await Promise.all(unreachable),
  };
}

/** The permission to read Nodes is optional, so a Node that can't be read does not count as lost. */
async function findLostNode(kubernetes: Kubernetes, member: Member | undefined): Promise<LostNode | null> {
  const name = member?.pod.spec?.nodeName;
  if (name === undefined) return null;
  const node = await kubernetes.readNode(name).catch(() => undefined);
  return node !== undefined && isLost(node) ? { name, isRegistered: node !== null } : null;
}

async function checkClaim(kubernetes: Kubernetes, { metadata, spec, status }: Claim): Promise<DeadClaim | 'usable'> {
  const { name = '', deletionTimestamp } = metadata ?? {};
  const [isBeingDeleted, volumeName] = [deletionTimestamp !== undefined, spec?.volumeName];
  if (status?.phase === 'Lost') return { name, isBeingDeleted, volume: null };
  if (!volumeName) return 'usable';
  const node = await findLostHome(kubernetes, volumeName);
  return node === null ? 'usable' : { name, isBeingDeleted, volume: { name: volumeName, node } };
}

/** Returns the node that a PersistentVolume is tied to, if that node is lost. */
async function findLostHome(kubernetes: Kubernetes, volumeName: string): Promise<LostNode | null> {
  const volume = await kubernetes.readPersistentVolume(volumeName);
  const label = volume && findNodeLabel(volume);
  if (label === null) return null;
  const nodes = await kubernetes.listNodes(`${label.key}=${label.value}`);
  return nodes.every(isLost) ? { name: nodes[0]?.metadata?.name ?? label.value, isRegistered: nodes.length > 0 } : null;
}
