import {
  parseBudget,
  parseClaim,
  parseConfigMap,
  parseDeployment,
  parseLease,
  parseNamespace,
  parseNode,
  parseSecret,
  parseService,
  parseStatefulSet,
  parseWebhookConfiguration,
} from '../../objects/kinds.ts';
import type { AnyObject, OwnerReference } from '../../objects/metadata.ts';
import { parsePod } from '../../objects/pod.ts';
import type { Resource, Stored } from './api.ts';

/*
 * The resources that are built into Kubernetes. Cluster-scoped resources have a null namespace. For namespaced
 * resources, null means all namespaces, and is valid only in lists and watches.
 */

const CORE = '/api/v1';
const APPS = '/apis/apps/v1';
const ADMISSION = '/apis/admissionregistration.k8s.io/v1';

export const NODES = defineResource(CORE, 'nodes', parseNode)(null);
export const NAMESPACES = defineResource(CORE, 'namespaces', parseNamespace)(null);
export const VALIDATING_WEBHOOKS = defineResource(
  ADMISSION,
  'validatingwebhookconfigurations',
  parseWebhookConfiguration,
)(null);
export const MUTATING_WEBHOOKS = defineResource(
  ADMISSION,
  'mutatingwebhookconfigurations',
  parseWebhookConfiguration,
)(null);

export const podsIn = defineResource(CORE, 'pods', parsePod);
export const claimsIn = defineResource(CORE, 'persistentvolumeclaims', parseClaim);
export const configMapsIn = defineResource(CORE, 'configmaps', parseConfigMap);
export const secretsIn = defineResource(CORE, 'secrets', parseSecret);
export const servicesIn = defineResource(CORE, 'services', parseService);
export const statefulSetsIn = defineResource(APPS, 'statefulsets', parseStatefulSet);
export const deploymentsIn = defineResource(APPS, 'deployments', parseDeployment);
export const leasesIn = defineResource('/apis/coordination.k8s.io/v1', 'leases', parseLease);
export const disruptionBudgetsIn = defineResource('/apis/policy/v1', 'poddisruptionbudgets', parseBudget);
export const eventsIn = (namespace: string | null) => untypedResource(CORE, 'events', namespace);

/** Returns a resource whose objects are not parsed beyond their metadata, such as a custom resource. */
export function untypedResource(prefix: string, plural: string, namespace: string | null): Resource {
  return { prefix, plural, namespace, parse: keepObject };
}

const keepObject: Resource['parse'] = (object) => object;

/**
 * True for a StatefulSet of `apps/v1`. OpenKruise also has a kind named StatefulSet. Callers look the owner up in
 * `apps/v1`, so an OpenKruise StatefulSet would seem to have been deleted.
 */
export function isStatefulSet({ apiVersion, kind }: OwnerReference): boolean {
  return kind === 'StatefulSet' && apiVersion === 'apps/v1';
}

function defineResource<T extends AnyObject>(prefix: string, plural: string, parseKind: (value: unknown) => T) {
  const parse: Resource<Stored<T>>['parse'] = (object) => ({
    ...parseKind(object),
    metadata: object.metadata,
  });
  return (namespace: string | null): Resource<Stored<T>> => ({ prefix, plural, namespace, parse });
}
