import type { PodSnapshot } from '../../pods/pod.ts';
import { matchesLabels } from './label-selector.ts';
import { isLabelledAsEtcd } from '../../pods/signs.ts';
import { compareNames } from '../../text/compare-names.ts';
import type { KubernetesObject } from '../api/api.ts';
import { keepGuardsWithPrecedence } from './precedence.ts';
import { toParsedGuardObject, type ParsedGuardObject } from './cluster-reader.ts';
import { parseGuard, parseSelector } from './guard-resource.ts';

/**
 * Returns the guards that select the pod, sorted by name. If none does and the pod has an etcd label, returns the
 * guards with an invalid selector, because they may be meant for this pod. `choose` decides between guards that
 * auto-protect made and guards that users wrote, because two guards on one pod would deny every deletion.
 */
export function findSelectingGuards(
  objects: readonly KubernetesObject[],
  { labels }: Pick<PodSnapshot, 'labels'>,
  choose: (guards: readonly ParsedGuardObject[]) => readonly ParsedGuardObject[] = keepGuardsWithPrecedence,
): readonly ParsedGuardObject[] {
  const matching: ParsedGuardObject[] = [];
  const withInvalidSelector: ParsedGuardObject[] = [];
  for (const object of objects.filter((candidate) => maySelect(candidate, labels))) {
    const parsed = parseGuard(object);
    const candidate = toParsedGuardObject(object, parsed);
    if (parsed.selector === null) withInvalidSelector.push(candidate);
    else if (matchesLabels(parsed.selector, labels)) matching.push(candidate);
  }
  const chosen = choose(matching);
  const selected = chosen.length > 0 || !isLabelledAsEtcd(labels) ? chosen : withInvalidSelector;
  // The API server's cache returns objects in any order, and messages must not depend on that order.
  return selected.toSorted((a, b) => compareNames(a.object.metadata.name, b.object.metadata.name));
}

/**
 * False if the guard is terminating, or its selector is valid and does not match. This cheap check avoids parsing most
 * guards in full.
 */
function maySelect(object: KubernetesObject, labels: PodSnapshot['labels']): boolean {
  if (object.metadata.deletionTimestamp !== undefined) return false;
  const selector = parseSelector(object);
  return selector === null || matchesLabels(selector, labels);
}

/** True if the guard's etcd is being shut down (`spec.suspend`). */
export function isSuspended({ guard }: ParsedGuardObject): boolean {
  return guard?.spec.suspend === true;
}
