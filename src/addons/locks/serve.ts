import type { AddOnContext, RunningAddOn } from '../../serve/add-on.ts';
import type { Json } from '../../text/json.ts';
import { describeInstallStep } from '../../webhook/admission/components.ts';
import { serveLocks } from './cluster/webhook.ts';
import { LockStatusReconciler } from './cluster/status-reconciler.ts';

/**
 * Enforces ExclusiveLocks if the exclusive-locks component is installed. The status of the locks is updated either way:
 * locks can be created wherever the CRD exists, and must not appear to be enforced when they are not.
 */
export function serveKubernetes(context: AddOnContext): RunningAddOn {
  const isEnabled = context.config.optionalFeatures.includes('exclusive-locks');
  const configurationRef = {
    kind: 'ValidatingWebhookConfiguration',
    name: `${context.webhookConfiguration}-locks`,
    ifMissing: 'ExclusiveLocks are not enforced',
  } as const;
  const statusReconciler = new LockStatusReconciler({
    ...context,
    discovery: context.api,
    configurationRef,
    isEnabled,
  });
  return {
    ...(isEnabled ? { ...serveLocks(context), configurationRef } : { advise: warnIfLock }),
    onStartedLeading: () => statusReconciler.start(),
    onStoppedLeading: () => statusReconciler.stop(),
  };
}

/** Returns the warning for an ExclusiveLock that is written while locks are not enforced. Null for other kinds. */
function warnIfLock({ kind }: Json): string | null {
  return kind === 'ExclusiveLock' ? `the lock has no effect: ${describeInstallStep('exclusive-locks')}` : null;
}
