import type { PodSnapshot } from '../../pods/pod.ts';
import { matchesLabels } from './label-selector.ts';
import { isLabelledAsEtcd } from '../../pods/signs.ts';
import { byName } from '../../text/by-name.ts';
import type { KubernetesObject } from '../api/api.ts';
import { prevailing } from './auto-made.ts';
import type { NamedGuard } from './cluster-reader.ts';
import { decodeGuard } from './guard-resource.ts';

/**
 * Returns the guards that select the pod, sorted by name. If none does and the pod has an etcd
 * label, returns the guards with an invalid selector, which may be meant for it. `choose` decides
 * between auto-made and user guards, because two guards on one pod would deny every deletion.
 */
export function selectingOf(
  objects: readonly KubernetesObject[],
  { labels }: Pick<PodSnapshot, 'labels'>,
  choose: (guards: readonly NamedGuard[]) => readonly NamedGuard[] = prevailing,
): readonly NamedGuard[] {
  const sure: NamedGuard[] = [];
  const perhaps: NamedGuard[] = [];
  for (const object of objects) {
    if (object.metadata.deletionTimestamp !== undefined) continue;
    const { guard = null, fault = '', selector } = decodeGuard(object);
    const one = { object, guard, fault };
    if (selector === null) perhaps.push(one);
    else if (matchesLabels(selector, labels)) sure.push(one);
  }
  const chosen = choose(sure);
  const found = chosen.length > 0 || !isLabelledAsEtcd(labels) ? chosen : perhaps;
  // The API server's cache returns objects in any order, and messages must not depend on it.
  return found.toSorted((a, b) => byName(a.object.metadata.name, b.object.metadata.name));
}

/** True if the guard's etcd is being shut down (`spec.suspend`). */
export function isSuspended({ guard }: NamedGuard): boolean {
  return guard?.spec.suspend === true;
}
