import type { AddOnContext, RunningAddOn } from '../../serve/add-on.ts';
import type { Json } from '../../text/json.ts';
import { toInstall } from '../../webhook/admission/components.ts';
import { serveLocks } from './cluster/webhook.ts';
import { keepUnansweredLocks } from './cluster/unanswered.ts';

/** Enforces ExclusiveLocks where the component is installed; elsewhere tells their owners that they hold nothing. */
export function serveCluster(context: AddOnContext): RunningAddOn {
  const locks = { ...context, discovery: context.api };
  if (context.config.capabilities.includes('exclusive-locks')) return serveLocks(locks);
  return { ...keepUnansweredLocks(locks), advise: adviseOnLock };
}

function adviseOnLock({ kind }: Json): string | null {
  return kind === 'ExclusiveLock'
    ? `the lock has no effect: ${toInstall('exclusive-locks')}`
    : null;
}
