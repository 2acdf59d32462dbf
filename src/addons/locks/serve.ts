import type { AddOnContext, RunningAddOn } from '../../serve/add-on.ts';
import type { Json } from '../../text/json.ts';
import { toInstall } from '../../webhook/admission/components.ts';
import { serveLocks } from './cluster/webhook.ts';
import { LockStatusReconciler } from './cluster/status-reconciler.ts';

/**
 * Enforces ExclusiveLocks where the component is installed. Their status is kept without it too: they can be made
 * wherever their definition is, and must not look as if they held anything.
 */
export function serveCluster(context: AddOnContext): RunningAddOn {
  const answers = context.config.capabilities.includes('exclusive-locks');
  const registration = {
    kind: 'ValidatingWebhookConfiguration',
    name: `${context.webhookConfiguration}-locks`,
    without: 'no change is held against ExclusiveLocks',
  } as const;
  const status = new LockStatusReconciler({
    ...context,
    discovery: context.api,
    registration,
    answers,
  });
  return {
    ...(answers ? { ...serveLocks(context), registration } : { advise: adviseOnLock }),
    onStartedLeading: () => status.start(),
    onStoppedLeading: () => status.stop(),
  };
}

function adviseOnLock({ kind }: Json): string | null {
  return kind === 'ExclusiveLock'
    ? `the lock has no effect: ${toInstall('exclusive-locks')}`
    : null;
}
