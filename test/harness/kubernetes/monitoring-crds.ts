/** The API group of the Prometheus operator. */
export const MONITORING_GROUP = 'monitoring.coreos.com';

const PLURALS = { Prometheus: 'prometheuses', PodMonitor: 'podmonitors', PrometheusRule: 'prometheusrules' };
const SCHEMA = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };

/** CRDs that accept any object of the operator's kinds. */
export const MONITORING_CRDS: readonly unknown[] = Object.entries(PLURALS).map(([kind, plural]) => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `${plural}.${MONITORING_GROUP}` },
  spec: {
    group: MONITORING_GROUP,
    scope: 'Namespaced',
    names: { kind, plural },
    versions: [{ name: 'v1', served: true, storage: true, schema: SCHEMA }],
  },
}));
