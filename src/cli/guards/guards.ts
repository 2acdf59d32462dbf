import type { GuardsConfig } from '../options.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { prevailing } from '../../cluster/guards/auto-made.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import type { Surroundings } from '../surroundings.ts';
import type { Guards } from './access.ts';
import { requireHook } from '../hooks.ts';

/** How long a command waits for one read of the API server. */
export const READ_MS = 10_000;

interface GuardsQuery {
  readonly guards: GuardsConfig;
  readonly namespace: string | null;
}

/**
 * Opens the guards. Throws a CommandError if the files or the Kubernetes configuration are
 * unusable.
 */
export async function openGuards(
  { guards, namespace }: GuardsQuery,
  around: Omit<Surroundings, 'streams'>,
): Promise<Guards> {
  if (guards.kind === 'files') {
    return (await requireHook(around.addOns, 'openFiles', '--guards'))(guards.files, namespace);
  }
  // Imported lazily, because loading client-node takes 0.4 s.
  const { openCluster, OR_FILES } = await import('./from-cluster.ts');
  return openCluster({ cluster: guards, namespace }, around, OR_FILES);
}

/** True unless the guard is being deleted, in which case it protects nothing. */
export function isGuarding({ object }: Pick<GuardSnapshot, 'object'>): boolean {
  return object.metadata.deletionTimestamp === undefined;
}

/** Drops guards that are being deleted, or whose pods all belong to guards that take precedence. */
export function guardsThatCount(found: readonly GuardSnapshot[]): readonly GuardSnapshot[] {
  const guarding = found.filter(isGuarding);
  const getGuardsFor = (pod: PodSnapshot) =>
    prevailing(guarding.filter(({ pods }) => pods.some(({ name }) => name === pod.name)));
  return guarding.filter(
    (guard) =>
      guard.pods.length === 0 || guard.pods.some((pod) => getGuardsFor(pod).includes(guard)),
  );
}
