import type { AddOnContext, RunningAddOn } from '../../serve/add-on.ts';
import { toRecord } from '../../text/json.ts';
import { INJECTION_MISSING_WARNING } from '../../webhook/admission/components.ts';
import { serveInjection } from './cluster/webhook.ts';

/**
 * Serves injection if the component is installed. Otherwise warns about guards that set
 * spec.inject.
 */
export function serveCluster(context: AddOnContext): RunningAddOn {
  if (context.config.capabilities.includes('injection')) return serveInjection(context);
  return { advise: ({ spec }) => (toRecord(spec)['inject'] ? INJECTION_MISSING_WARNING : null) };
}
