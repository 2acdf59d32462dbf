import type { GuardsConfig } from '../options.ts';
import type { CommandContext } from '../context.ts';
import type { GuardAccess } from './access.ts';
import { requireAddOnHook } from '../hooks.ts';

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
