import { Informer } from '../../../cluster/api/informer.ts';
import { Warnings } from '../../../telemetry/warnings.ts';
import { decodeLock, keyOf, locksIn } from './resource.ts';
import { LockStatusReconciler } from './status-reconciler.ts';
import type { LocksContext } from './webhook.ts';

/**
 * Keeps the status of ExclusiveLocks where the component is not installed: they can be made wherever their definition
 * is, or have outlived it, and must not look as if they held anything.
 */
export function keepUnansweredLocks(context: Omit<LocksContext, 'announce' | 'metrics'>) {
  const { api, log } = context;
  const warnings = new Warnings(log);
  const locks = new Informer(
    api,
    { resource: locksIn(null), read: decodeLock },
    {
      onChanged(now, before) {
        if (before?.uid !== now.uid || before.generation !== now.generation) {
          reconciler.changed(keyOf(now));
        }
      },
      onGone: (lock) => reconciler.gone(keyOf(lock)),
      onFailed(error) {
        // Without their definition there are none, and rights of an earlier version know none.
        if (error.code === 'not-found' || error.code === 'forbidden') return;
        warnings.warn('ExclusiveLocks', "can't follow the ExclusiveLocks", error);
      },
    },
  );
  const reconciler = new LockStatusReconciler({
    ...context,
    known: {
      get keys() {
        return locks.all.map(keyOf);
      },
    },
    webhookConfiguration: `${context.webhookConfiguration}-locks`,
    answers: false,
    onFailed: (about, error) => warnings.warn(about, "can't keep the status of locks", error),
  });
  return {
    onStartedLeading() {
      locks.start();
      reconciler.start();
    },
    onStoppedLeading() {
      locks.stop();
      reconciler.stop();
    },
  };
}
