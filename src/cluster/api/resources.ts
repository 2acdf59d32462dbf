import type { Resource } from './api.ts';
import { fieldOf } from '../../text/json.ts';

/* Kinds that are built into Kubernetes. A namespace of null stands for all, in lists and watches only. */

export const NODES: Resource = { prefix: '/api/v1', plural: 'nodes', namespace: null };
export const NAMESPACES: Resource = { prefix: '/api/v1', plural: 'namespaces', namespace: null };

export const podsIn = namespaced('/api/v1', 'pods');
export const claimsIn = namespaced('/api/v1', 'persistentvolumeclaims');
export const configMapsIn = namespaced('/api/v1', 'configmaps');
export const secretsIn = namespaced('/api/v1', 'secrets');
export const eventsIn = namespaced('/api/v1', 'events');
export const statefulSetsIn = namespaced('/apis/apps/v1', 'statefulsets');

/** Whether an owner is one of `statefulSetsIn`. OpenKruise has a kind of that name, whose objects would all look deleted. */
export function isStatefulSet(owner: unknown): boolean {
  return fieldOf(owner, 'kind') === 'StatefulSet' && fieldOf(owner, 'apiVersion') === 'apps/v1';
}

function namespaced(prefix: string, plural: string) {
  return (namespace: string | null): Resource => ({ prefix, plural, namespace });
}
