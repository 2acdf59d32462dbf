import { isDeepStrictEqual } from 'node:util';
import { POD, type SimulatedCluster } from './simulated-cluster.ts';

/** Returns everything that a refused run must leave alone. */
export function snapshot({
  spec,
  annotations,
  resourceVersion,
  pods,
  claims,
  volumes,
  members,
  leader,
}: SimulatedCluster) {
  const withoutClocks = pods.map((pod) => ({ ...pod, downTicks: 0 }));
  return structuredClone({ spec, annotations, resourceVersion, pods: withoutClocks, claims, volumes, members, leader });
}

/** Lists what is wrong with the cluster, if the member of the pod is supposed to have been replaced since `before`. */
export function findFaults(
  cluster: SimulatedCluster,
  before: ReturnType<typeof snapshot>,
  name = POD,
): readonly string[] {
  const newPod = cluster.findPod(name);
  // Any rollout that the command has caused begins now.
  cluster.settle();
  const member = cluster.findMember(name);
  const oldClaims = before.claims.filter((claim) => claim.name.endsWith(name) && !claim.name.startsWith('dumps'));
  const faults = {
    'the member is not up': member === undefined || !cluster.isUp(member),
    'the member has its old ID': before.members.some(({ id }) => id === member?.id),
    'the pod is the old one': before.pods.some(({ uid }) => uid === newPod?.uid),
    'the new pod was restarted': cluster.findPod(name) !== newPod,
    'an old PVC is left': oldClaims.some(({ uid }) => cluster.claims.some((claim) => claim.uid === uid)),
  };
  return [...listTrue(faults), ...findHarm(cluster, before, name), ...findLeftovers(cluster, before)];
}

/** Lists what must never happen, however far the replacement has come. */
export function findHarm(
  cluster: SimulatedCluster,
  before: ReturnType<typeof snapshot>,
  name = POD,
): readonly string[] {
  const isGone = (uid: string) => !cluster.pods.some((pod) => pod.uid === uid && !pod.isTerminating);
  const harms = {
    'another pod was restarted': before.pods.some((pod) => pod.name !== name && isGone(pod.uid)),
    'a volume was deleted': before.volumes.some((old) => !cluster.volumes.some((volume) => volume.name === old.name)),
  };
  return [...listTrue(harms), ...cluster.violations];
}

export function findLeftovers(cluster: SimulatedCluster, before: ReturnType<typeof snapshot>): readonly string[] {
  return listTrue({
    'the spec has changed': !isDeepStrictEqual(cluster.spec, before.spec),
    'an annotation is left': Object.keys(cluster.annotations).length > 0,
  });
}

function listTrue(conditions: Readonly<Record<string, boolean>>): readonly string[] {
  return Object.keys(conditions).filter((text) => conditions[text]);
}
