import { describeChartUpgrade } from '../../text/chart-value.ts';

/**
 * The optional components of etcd-guard that an ExclusiveLock or an EtcdGuard may need, each with the Helm chart value
 * that enables it.
 */
const CHART_VALUES = {
  'exclusive-locks': 'exclusiveLocks.enabled',
  injection: 'injection.enabled',
} as const;

export type ComponentName = keyof typeof CHART_VALUES;

/** Returns advice on installing a missing component, as a lower-case clause to append to a message. */
export function describeInstallStep(component: ComponentName): string {
  const upgrade = describeChartUpgrade(`${CHART_VALUES[component]}=true`);
  return `install the component ${component} (${upgrade})`;
}

/** The warning for an EtcdGuard that sets `spec.inject` while the injection component is not installed. */
export const INJECTION_MISSING_WARNING = `spec.inject has no effect: ${describeInstallStep('injection')}`;
