import type { PodSnapshot } from '../../pods/pod.ts';
import { keepGuardsWithPrecedence } from '../../kubernetes/guards/precedence.ts';
import type { GuardSnapshot } from '../../status/observation.ts';

/** How long a command waits for one read of the API server. */
export const READ_TIMEOUT_MS = 10_000;

/** True unless the EtcdGuard is being deleted, in which case it protects nothing. */
export function isGuarding({ object }: Pick<GuardSnapshot, 'object'>): boolean {
  return object.metadata.deletionTimestamp === undefined;
}

/** Drops guards that are being deleted, or whose pods all belong to guards that take precedence. */
export function filterEffectiveGuards(snapshots: readonly GuardSnapshot[]): readonly GuardSnapshot[] {
  const activeGuards = snapshots.filter(isGuarding);
  const getGuardsFor = (pod: PodSnapshot) =>
    keepGuardsWithPrecedence(activeGuards.filter(({ pods }) => pods.some(({ name }) => name === pod.name)));
  return activeGuards.filter(
    (guard) => guard.pods.length === 0 || guard.pods.some((pod) => getGuardsFor(pod).includes(guard)),
  );
}
