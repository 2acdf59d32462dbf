import type { KubernetesObject, ObjectMeta } from '../api/api.ts';
import type { LivePod } from '../members/live-pod.ts';

const KEY = 'etcd-guard.io/made-by';
const VALUE = 'auto-protect';

/** The label of EtcdGuards that etcd-guard makes by itself. */
export const AUTO_MADE: Readonly<Record<string, string>> = { [KEY]: VALUE };

/** Whether nobody asked for this EtcdGuard: one that people make of the same pods counts instead. */
export function isAutoMade({ labels }: Pick<ObjectMeta, 'labels'>): boolean {
  return labels?.[KEY] === VALUE;
}

/** Picks the guards that count among those of one pod. */
export function prevailing<T extends { readonly object: KubernetesObject }>(
  guards: readonly T[],
): readonly T[] {
  const byPeople = guards.filter(({ object }) => !isAutoMade(object.metadata));
  return byPeople.length > 0 ? byPeople : guards;
}

/** The pods as that guard may ask them: one that nobody asked for is not to be pointed at the ports of a node. */
export function askableBy(
  { metadata }: KubernetesObject,
  pods: readonly LivePod[],
): readonly LivePod[] {
  if (!isAutoMade(metadata)) return pods;
  return pods.map((pod) => (pod.hostNetwork ? { ...pod, podIps: [] } : pod));
}
