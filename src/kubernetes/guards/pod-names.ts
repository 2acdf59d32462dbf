import type { EtcdGuard } from './guard-resource.ts';

/** Above this number of pods, one LIST is faster than separate GETs. */
const MAX_GETS = 12;

const OBJECT_NAME = /^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$/;

/**
 * Returns the names of the pods to GET, sorted: the pod under review (`target`), and the pods in the guard's status and
 * ledger. Returns null if the pods must be listed instead: the status is outdated or has no members, a name is
 * invalid, or there are too many names.
 */
export function getKnownPodNames(
  { generation, status, ledger }: EtcdGuard,
  target: string,
): ReadonlySet<string> | null {
  const { observedGeneration, members = [] } = status;
  if (observedGeneration !== generation || members.length === 0) return null;
  const knownNames = [...members, ...Object.values(ledger)].flatMap(({ pod }) => pod ?? []);
  const names = new Set([target, ...knownNames].toSorted());
  return names.size <= MAX_GETS && [...names].every((name) => OBJECT_NAME.test(name)) ? names : null;
}
