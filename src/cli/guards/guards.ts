import type { GuardsConfig } from '../options.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { keepGuardsWithPrecedence } from '../../kubernetes/guards/auto-made.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import type { CommandContext } from '../context.ts';
import type { GuardAccess } from './access.ts';
import { requireAddOnHook } from '../hooks.ts';

/** How long a command waits for one read of the API server. */
export const READ_TIMEOUT_MS = 10_000;

interface GuardsQuery {
  readonly guards: GuardsConfig;
  readonly namespace: string | null;
}

/**
 * Gives a command access to the guards, which come from files (`--guards`) or from Kubernetes. Throws a CommandError
 * if the files or the Kubernetes configuration are unusable.
 */
export async function openGuards({ guards, namespace }: GuardsQuery, context: CommandContext): Promise<GuardAccess> {
  if (guards.kind === 'files') {
    return (await requireAddOnHook(context.addOns, 'openGuardFiles', '--guards'))(guards.files, namespace);
  }
  // Imported lazily, because loading @kubernetes/client-node takes 0.4 s.
  const { openKubernetes, NO_CONFIG_HINT } = await import('./from-kubernetes.ts');
  return openKubernetes({ cluster: guards, namespace }, context, NO_CONFIG_HINT);
}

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
