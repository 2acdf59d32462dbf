import type { Sample } from './conditions.ts';
import type { Place } from './places.ts';
import type { Objects } from './samples.ts';

/*
 * The chart derives audit mode from its component, with two exceptions: the webhooks' failure policies, and the objects
 * that audit mode removes. Both would need a condition such as "with component X, and not in audit mode", which
 * findCondition can't express. So these differences are hidden from the samples, and TemplateWriter adds them itself.
 */

export const IS_AUDIT_MODE = 'eq .Values.mode "audit"';

const AUDIT_MODE = 'audit-mode';
const OMITTED_NAME = 'deletion-protection-or-missing-crd.etcd-guard.io';

export function isOmittedInAuditMode([kind, name]: Place): boolean {
  return kind === 'PrometheusRule' || name === OMITTED_NAME;
}

export function isWebhookFailurePolicy([kind = '', , list, , field]: Place): boolean {
  return isWebhookConfiguration(kind) && list === 'webhooks' && field === 'failurePolicy';
}

function isWebhookConfiguration(kind: string): boolean {
  return kind.endsWith('WebhookConfiguration');
}

/** Copies the webhooks and the omitted objects into each audit-mode sample, from the same sample without audit mode. */
export function hideOverriddenParts(samples: readonly Sample<Objects>[]): readonly Sample<Objects>[] {
  return samples.map(({ on, value }) => {
    if (!on.has(AUDIT_MODE)) return { on, value };
    const others = [...on].filter((name) => name !== AUDIT_MODE);
    const enforcing = samples.find((one) => one.on.size === others.length && others.every((name) => one.on.has(name)));
    if (enforcing === undefined) throw new Error(`no sample has only: ${others.join(', ')}`);
    const overridden = Object.entries(enforcing.value).filter(
      ([key, { kind }]) => isWebhookConfiguration(kind) || isOmittedInAuditMode(key.split('/')),
    );
    return { on, value: { ...value, ...Object.fromEntries(overridden) } };
  });
}
