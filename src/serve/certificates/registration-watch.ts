import type { KubernetesApi } from '../../kubernetes/api/api.ts';
import { MUTATING_WEBHOOKS, VALIDATING_WEBHOOKS } from '../../kubernetes/api/resources.ts';
import type { CertificateLocation, WebhookRegistration } from './context.ts';

/** The rate limit on change notifications: a burst size, and the time in which one more is allowed. */
const BURST = 50;
const REFILL_MS = 2_000;

/** Lists the webhook configurations that must trust our certificate. The first is the one for pods. */
export function listRegistrations({
  configuration: name,
  others = [],
}: CertificateLocation): readonly [WebhookRegistration, ...WebhookRegistration[]] {
  const kind = 'ValidatingWebhookConfiguration';
  return [{ kind, name, ifMissing: 'nothing is guarded' }, ...others];
}

export function getConfigurationResource({ kind }: WebhookRegistration) {
  return kind === 'ValidatingWebhookConfiguration' ? VALIDATING_WEBHOOKS : MUTATING_WEBHOOKS;
}

/**
 * Calls `onChanged` when a webhook configuration changes, because every review fails until an emptied caBundle
 * is filled. The periodic reconcile catches changes that are missed for lack of the watch permission or
 * because of the rate limit.
 */
export function watchRegistrations(
  api: Pick<KubernetesApi, 'watch'>,
  registrations: readonly WebhookRegistration[],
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
  const watches = registrations.map((registration) =>
    api.watch(
      getConfigurationResource(registration),
      { fieldSelector: `metadata.name=${registration.name}` },
      { onListed: notify, onChanged: notify, onDeleted: notify, onFailed: () => undefined },
    ),
  );
  return { stop: () => watches.forEach((watch) => watch.stop()) };
}
