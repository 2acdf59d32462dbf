/** The optional components that objects may depend on, each with the chart value that enables it. */
const SWITCHES = {
  'exclusive-locks': 'exclusiveLocks.enabled',
  injection: 'injection.enabled',
} as const;

export type ComponentName = keyof typeof SWITCHES;

/** Returns advice on installing a missing component, worded to end a sentence. */
export function toInstall(component: ComponentName): string {
  return `install the component ${component} (${SWITCHES[component]}=true with the chart)`;
}

/** The warning for an EtcdGuard that sets `spec.inject` while the injection component is not installed. */
export const NOTHING_INJECTED = `spec.inject has no effect: ${toInstall('injection')}`;
