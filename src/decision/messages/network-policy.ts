// What etcd-guard says if a NetworkPolicy may keep it from etcd. It has no permission to read the policies.

import type { Advice } from '../../text/denial.ts';
import { quoteForShell } from '../../text/shell.ts';
import { isTimeout } from '../cause.ts';
import { isInForce } from '../etcd-access.ts';
import { findCause, type Evidence, type Guard, type PodFacts } from '../situation.ts';

export const NETWORK_POLICY_LINK = 'docs/protect/auto-protect.md#a-networkpolicy-blocks-etcd-guard';

type Round = Pick<Evidence, 'guards' | 'pods' | 'answers'>;

/** Returns the Ready pods whose port seems to be blocked. Returns none if any member answers. */
export function listBlockedPods({ guards: [guard], pods, answers }: Round): readonly PodFacts[] {
  // No NetworkPolicy applies to members that run on their nodes.
  if (guard === undefined || guard.membersRunOnNodes === true) return [];
  if (pods.some(({ name }) => answers?.get(name)?.kind !== 'silent')) return [];
  return pods.filter(({ name, ready }) => {
    const cause = findCause(answers?.get(name));
    // Some network plugins reject a connection instead of dropping it. So does a port that has always been wrong.
    const isRejected = cause?.kind === 'ConnectionRefused' && isInForce(guard);
    return ready === true && (isTimeout(cause) || isRejected);
  });
}

/** Returns the port at which etcd-guard asks the pod's member. */
export function getAskedPort({ address }: PodFacts): number {
  return Number(address?.split(':').at(-1));
}

/** Returns the step that admits etcd-guard to a port that seems to be blocked, or no step. */
export function listAdmitAdvice(round: Round): readonly Advice[] {
  const [guard] = round.guards;
  const [pod] = listBlockedPods(round);
  if (guard?.podRequirements === undefined || pod === undefined) return [];
  const port = getAskedPort(pod);
  return [
    [
      `if a NetworkPolicy is the cause, admit etcd-guard to port ${port}. This adds a copy of each policy for etcd's pods, so run it again if you change such a policy`,
      formatAdmitCommand(guard, port),
    ],
  ];
}

const API_KIND = 'apiVersion: networking.k8s.io/v1, kind: NetworkPolicy';
const MANAGED_BY = 'app.kubernetes.io/managed-by';

/**
 * Returns the command that copies each ingress policy of the namespace, limits the copy to etcd's pods, and adds a rule
 * for etcd-guard. docs/dev/adr/0029-admit-through-network-policies.md explains why nothing simpler is safe.
 */
function formatAdmitCommand({ namespace, name, podRequirements = [] }: Guard, port: number): string {
  const requirements = podRequirements.map(({ key, operator, values = [] }) =>
    mapping(`key: ${JSON.stringify(key)}`, `operator: ${operator}`, `values: ${JSON.stringify(values)}`),
  );
  const metadata = mapping(
    `name: {.metadata.name}-etcd-guard-${name}-${port}`,
    `labels: ${mapping(`${MANAGED_BY}: etcd-guard`)}`,
    `ownerReferences: [${mapping(API_KIND, 'name: "{.metadata.name}"', 'uid: {.metadata.uid}')}]`,
  );
  const podSelector = mapping(
    'matchLabels: {.spec.podSelector.matchLabels}',
    `matchExpressions: [${copyItems('.spec.podSelector.matchExpressions')} ${requirements.join(', ')}]`,
  );
  const etcdGuard = mapping(
    `namespaceSelector: ${selectByLabel('kubernetes.io/metadata.name: etcd-guard')}`,
    `podSelector: ${selectByLabel('app.kubernetes.io/name: etcd-guard')}`,
  );
  const spec = mapping(
    `podSelector: ${podSelector}`,
    // If the original's ingress rules have no effect, this is invalid, and the API server rejects the copy.
    'policyTypes: ["{.spec.policyTypes[?(@=="Ingress")]}"]',
    `ingress: [${copyItems('.spec.ingress')} ${mapping(`from: [${etcdGuard}]`, `ports: [port: ${port}]`)}]`,
  );
  const copy = mapping(API_KIND, `metadata: ${metadata}`, `spec: ${spec}`);
  const template = String.raw`{range .items[?(@.spec.ingress)]}{"\n---\n"} ${copy}{end}`;
  return `kubectl get networkpolicies -n ${namespace} -l '${MANAGED_BY}!=etcd-guard' -o jsonpath=${quoteForShell(template)} | kubectl apply -n ${namespace} -f -`;
}

/** Returns the JSONPath template of a YAML mapping. In such a template, a bare `{` would begin an expression. */
function mapping(...fields: readonly string[]): string {
  return `{"{"}${fields.join(', ')}}`;
}

function selectByLabel(label: string): string {
  return mapping(`matchLabels: ${mapping(label)}`);
}

/** Returns the JSONPath template that prints each item of a list as JSON, followed by a comma. */
function copyItems(path: string): string {
  return `{range ${path}[*]}{@},{end}`;
}
