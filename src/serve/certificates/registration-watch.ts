import type { KubernetesApi } from '../../cluster/api/api.ts';
import { MUTATING_WEBHOOKS, VALIDATING_WEBHOOKS } from '../../cluster/api/resources.ts';
import type { CertificatePlace, Registration } from './context.ts';

/** So many changes are told of at once, and one more every so often. */
const AT_ONCE = 50;
const ANOTHER_MS = 2_000;

/** All that are to trust us; the first has the API server ask about pods. */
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
 * Tells of changes of the configurations, since until an emptied caBundle is filled every review fails. What is
 * missed, for lack of the right to watch or because a rival undoes our writes without end, is found by the looks
 * that are made anyway.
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
