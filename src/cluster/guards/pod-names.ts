import type { EtcdGuard } from './guard-resource.ts';

/** More pods than these are read faster by one LIST. */
const MOST_GETS = 12;

const OBJECT_NAME = /^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$/;

/**
 * The names of a guard's pods, sorted as by a LIST: the target's, and those in its status and its ledger. null: its
 * status is not of this spec yet, or an entry names no pod that could be read, so they have to be listed.
 */
export function podNamesOf(
  { generation, status, ledger }: EtcdGuard,
  target: string,
): ReadonlySet<string> | null {
  const { observedGeneration, members = [] } = status;
  if (observedGeneration !== generation || members.length === 0) return null;
  const others = [...members, ...Object.values(ledger)].flatMap(({ pod }) => pod ?? []);
  const names = new Set([target, ...others].toSorted());
  return names.size <= MOST_GETS && [...names].every((name) => OBJECT_NAME.test(name))
    ? names
    : null;
}
