/** The optional components that objects may depend on, each with the chart value that enables it. */
const CHART_VALUES = {
  'exclusive-locks': 'exclusiveLocks.enabled',
  injection: 'injection.enabled',
} as const;

export type ComponentName = keyof typeof CHART_VALUES;

/** Returns advice on installing a missing component, worded to end a sentence. */
export function describeInstallStep(component: ComponentName): string {
  return `install the component ${component} (${CHART_VALUES[component]}=true with the chart)`;
}

/** The warning for an EtcdGuard that sets `spec.inject` while the injection component is not installed. */
export const INJECTION_MISSING_WARNING = `spec.inject has no effect: ${describeInstallStep('injection')}`;
