import type { KubernetesApi } from '../../cluster/api/api.ts';
import { MUTATING_WEBHOOKS, VALIDATING_WEBHOOKS } from '../../cluster/api/resources.ts';
import type { CertificatePlace, Registration } from './context.ts';

/** The rate limit on change notifications: a burst size, and the time in which one more is allowed. */
const AT_ONCE = 50;
const ANOTHER_MS = 2_000;

/** Lists the webhook configurations that must trust our certificate. The first is the one for pods. */
export function registrationsOf({
  configuration: name,
  others = [],
}: CertificatePlace): readonly [Registration, ...Registration[]] {
  const kind = 'ValidatingWebhookConfiguration';
  return [{ kind, name, without: 'nothing is guarded' }, ...others];
}

export function configurationsOf({ kind }: Registration) {
  return kind === 'ValidatingWebhookConfiguration' ? VALIDATING_WEBHOOKS : MUTATING_WEBHOOKS;
}

/**
 * Calls `onChanged` when a webhook configuration changes, because every review fails until an emptied caBundle
 * is filled. The periodic reconcile catches changes that are missed for lack of the watch permission or
 * because of the rate limit.
 */
export function watchRegistrations(
  api: Pick<KubernetesApi, 'watch'>,
  registrations: readonly Registration[],
  { onChanged, monotonicMs }: { onChanged: () => void; monotonicMs: () => number },
): { stop(): void } {
  let told = 0;
  let sinceMs = monotonicMs();
  const changed = (): void => {
    const nowMs = monotonicMs();
    told = Math.max(0, told - (nowMs - sinceMs) / ANOTHER_MS);
    sinceMs = nowMs;
    if (told > AT_ONCE - 1) return;
    told += 1;
    onChanged();
  };
  const watches = registrations.map((one) =>
    api.watch(
      configurationsOf(one),
      { fieldSelector: `metadata.name=${one.name}` },
      { onListed: changed, onChanged: changed, onGone: changed, onFailed: () => undefined },
    ),
  );
  return { stop: () => watches.forEach((watch) => watch.stop()) };
}
