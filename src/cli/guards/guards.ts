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

/** Throws a CommandError if files or configuration can't be used. */
export async function openGuards(
  { guards, namespace }: GuardsQuery,
  around: Omit<Surroundings, 'streams'>,
): Promise<Guards> {
  if (guards.kind === 'files') {
    return (await requireHook(around.addOns, 'openFiles', '--guards'))(guards.files, namespace);
  }
  // Loaded only where a cluster is used: client-node takes four tenths of a second.
  const { openCluster, OR_FILES } = await import('./from-cluster.ts');
  return openCluster({ cluster: guards, namespace }, around, OR_FILES);
}

/** Tells whether a guard counts: one that is being deleted protects nothing. */
export function isGuarding({ object }: Pick<GuardSnapshot, 'object'>): boolean {
  return object.metadata.deletionTimestamp === undefined;
}

/** Leaves out guards that are terminating, and guards over which others take precedence for all of their pods. */
export function guardsThatCount(found: readonly GuardSnapshot[]): readonly GuardSnapshot[] {
  const guarding = found.filter(isGuarding);
  const getGuardsFor = (pod: PodSnapshot) =>
    prevailing(guarding.filter(({ pods }) => pods.some(({ name }) => name === pod.name)));
  return guarding.filter(
    (guard) =>
      guard.pods.length === 0 || guard.pods.some((pod) => getGuardsFor(pod).includes(guard)),
  );
}
