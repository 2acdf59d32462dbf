import type { KubernetesApi } from '../../kubernetes/api/api.ts';
import { MUTATING_WEBHOOKS, VALIDATING_WEBHOOKS } from '../../kubernetes/api/resources.ts';
import type { CertificateLocation, WebhookConfigurationRef } from './context.ts';

/** The token bucket that limits change notifications: its size, and the time in which it regains one token. */
const BURST = 50;
const REFILL_MS = 2_000;

/** Lists the webhook configurations that must trust our certificate. The first is the one for pods. */
export function listWebhookConfigurations({
  configuration: name,
  addOnConfigurations = [],
}: CertificateLocation): readonly [WebhookConfigurationRef, ...WebhookConfigurationRef[]] {
  const kind = 'ValidatingWebhookConfiguration';
  return [{ kind, name, ifMissing: 'nothing is guarded' }, ...addOnConfigurations];
}

export function getConfigurationResource({ kind }: WebhookConfigurationRef) {
  return kind === 'ValidatingWebhookConfiguration' ? VALIDATING_WEBHOOKS : MUTATING_WEBHOOKS;
}

/**
 * Calls `onChanged` when a webhook configuration changes, because a change may empty the caBundle, which fails every
 * review. Changes are missed if the watch is forbidden or if they exceed the rate limit. The periodic reconcile catches
 * the missed changes.
 */
export function watchWebhookConfigurations(
  api: Pick<KubernetesApi, 'watch'>,
  configurationRefs: readonly WebhookConfigurationRef[],
  { onChanged, monotonicMs }: { onChanged: () => void; monotonicMs: () => number },
): { stop(): void } {
  let usedTokens = 0;
  let lastChangeMs = monotonicMs();
  const notify = (): void => {
    const nowMs = monotonicMs();
    usedTokens = Math.max(0, usedTokens - (nowMs - lastChangeMs) / REFILL_MS);
    lastChangeMs = nowMs;
    if (usedTokens > BURST - 1) return;
    usedTokens += 1;
    onChanged();
  };
  const watches = configurationRefs.map((configurationRef) =>
    api.watch(
      getConfigurationResource(configurationRef),
      { fieldSelector: `metadata.name=${configurationRef.name}` },
      { onListed: notify, onChanged: notify, onDeleted: notify, onFailed: () => undefined },
    ),
  );
  return { stop: () => watches.forEach((watch) => watch.stop()) };
}
