// Evaluates the ingress rules of NetworkPolicies, as a network plugin would. It knows no ipBlock and no named port.
import { z } from 'zod';
import { matchesLabels } from '../../../src/kubernetes/guards/label-selector.ts';

const requirement = z.object({
  key: z.string(),
  operator: z.enum(['In', 'NotIn', 'Exists', 'DoesNotExist']),
  values: z.array(z.string()).optional(),
});
const selector = z.strictObject({
  matchLabels: z.record(z.string(), z.string()).optional(),
  matchExpressions: z.array(requirement).optional(),
});
const peer = z.strictObject({ namespaceSelector: selector.optional(), podSelector: selector.optional() });
const rule = z.strictObject({
  from: z.array(peer).optional(),
  ports: z.array(z.strictObject({ port: z.number(), protocol: z.literal('TCP') })).optional(),
});
const policy = z.object({
  spec: z.object({ podSelector: selector, policyTypes: z.array(z.string()), ingress: z.array(rule).default([]) }),
});

export interface Endpoint {
  readonly namespace: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** True if the policies of the target's namespace admit the connection. */
export function isAdmitted(policies: readonly unknown[], source: Endpoint, target: Endpoint, port: number): boolean {
  const isolating = policies
    .map((object) => policy.parse(object).spec)
    .filter(
      ({ policyTypes, podSelector }) => policyTypes.includes('Ingress') && matchesLabels(podSelector, target.labels),
    );
  const matchesSource = ({ namespaceSelector, podSelector = {} }: z.infer<typeof peer>) =>
    matchesLabels(podSelector, source.labels) &&
    (namespaceSelector === undefined
      ? source.namespace === target.namespace
      : matchesLabels(namespaceSelector, { 'kubernetes.io/metadata.name': source.namespace }));
  const admits = ({ from, ports }: z.infer<typeof rule>) =>
    (from?.some(matchesSource) ?? true) && (ports?.some((entry) => entry.port === port) ?? true);
  return isolating.length === 0 || isolating.some(({ ingress }) => ingress.some(admits));
}
