import type { AddOnContext, RunningAddOn } from '../../serve/add-on.ts';
import { toRecord } from '../../text/json.ts';
import { INJECTION_MISSING_WARNING } from '../../webhook/admission/components.ts';
import { createInjectionWebhook } from './cluster/webhook.ts';

/**
 * Serves the mutating webhook that applies an EtcdGuard's `spec.inject` to new pods. Without the injection component,
 * serves no webhook, and warns about EtcdGuards that set `spec.inject`.
 */
export function serveKubernetes(context: AddOnContext): RunningAddOn {
  if (context.config.optionalFeatures.includes('injection')) return createInjectionWebhook(context);
  return { advise: ({ spec }) => (toRecord(spec)['inject'] ? INJECTION_MISSING_WARNING : null) };
}
