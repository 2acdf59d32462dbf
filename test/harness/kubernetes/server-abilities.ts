import { z } from 'zod';
import type { KubeApiserver } from './kube-apiserver.ts';

/** Features are probed, not derived from the version, which says nothing about feature gates and backports. */
type Server = Pick<KubeApiserver, 'admin'>;

const resourcesSchema = z.object({
  resources: z.array(z.object({ name: z.string(), group: z.string().optional(), version: z.string().optional() })),
});
const groupSchema = z.object({ preferredVersion: z.object({ groupVersion: z.string() }) });

/** Returns the API version of Evictions on this server, such as `policy/v1`. */
export async function readEvictionVersion({ admin }: Server): Promise<string> {
  const { resources } = resourcesSchema.parse(JSON.parse(await admin.requestText('GET', '/api/v1')));
  const { group, version } = resources.find(({ name }) => name === 'pods/eviction') ?? {};
  if (group === undefined || version === undefined) throw new Error('it takes no Evictions');
  return `${group}/${version}`;
}

/** Returns the API version of PodDisruptionBudgets on this server, such as `policy/v1`. */
export async function readBudgetVersion({ admin }: Server): Promise<string> {
  const group = groupSchema.parse(JSON.parse(await admin.requestText('GET', '/apis/policy')));
  return group.preferredVersion.groupVersion;
}

/** True if the server validates custom resources against the CEL rules of their CRD. */
export async function hasCel({ admin }: Server): Promise<boolean> {
  const field = 'x-kubernetes-validations';
  const schema = { type: 'object', [field]: [{ rule: 'has(self.metadata)' }] };
  const kept = await admin.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All', {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'probes.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'probes', singular: 'probe', kind: 'Probe', listKind: 'ProbeList' },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: schema } }],
    },
  });
  return JSON.stringify(kept).includes(`"${field}"`);
}

/** True if the server supports ValidatingAdmissionPolicies. */
export async function hasAdmissionPolicies({ admin }: Server): Promise<boolean> {
  const resources = await admin.requestText('GET', '/apis/admissionregistration.k8s.io/v1');
  return resources.includes('"validatingadmissionpolicies"');
}

/** True if the server supports `matchConditions` on webhooks. */
export async function hasMatchConditions({ admin }: Server): Promise<boolean> {
  const kept = await admin.create('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations?dryRun=All', {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: 'probe' },
    webhooks: [
      {
        name: 'probe.example.com',
        admissionReviewVersions: ['v1'],
        clientConfig: { url: 'https://127.0.0.1/' },
        sideEffects: 'None',
        matchConditions: [{ name: 'always', expression: 'true' }],
      },
    ],
  });
  return JSON.stringify(kept).includes('"matchConditions"');
}

/** True if the server supports `unhealthyPodEvictionPolicy` in PodDisruptionBudgets. */
export async function hasEvictionPolicies(server: Server): Promise<boolean> {
  const apiVersion = await readBudgetVersion(server);
  const kept = await server.admin.create(`/apis/${apiVersion}/namespaces/default/poddisruptionbudgets?dryRun=All`, {
    apiVersion,
    kind: 'PodDisruptionBudget',
    metadata: { name: 'probe' },
    spec: { maxUnavailable: 1, selector: {}, unhealthyPodEvictionPolicy: 'AlwaysAllow' },
  });
  return JSON.stringify(kept).includes('"unhealthyPodEvictionPolicy"');
}

/** Whether the pods of a StatefulSet can be numbered from another number than 0. */
export async function hasOrdinals({ admin }: Server): Promise<boolean> {
  const labels = { app: 'probe' };
  const kept = await admin.create('/apis/apps/v1/namespaces/default/statefulsets?dryRun=All', {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'probe' },
    spec: {
      serviceName: 'probe',
      ordinals: { start: 1 },
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'none' }] } },
    },
  });
  return JSON.stringify(kept).includes('"ordinals":{"start":1}');
}

/** Whether a pod's anti-affinity can be limited to the pods that share its value of a label. */
export async function hasMatchLabelKeys({ admin }: Server): Promise<boolean> {
  const labels = { app: 'probe' };
  const term = { topologyKey: 'zone', labelSelector: { matchLabels: labels }, matchLabelKeys: ['revision'] };
  const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
  const kept = await admin.create('/apis/apps/v1/namespaces/default/deployments?dryRun=All', {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'probe' },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { affinity, containers: [{ name: 'main', image: 'none' }] } },
    },
  });
  return JSON.stringify(kept).includes('"matchLabelKeys"');
}

/** Whether containers of a running pod can be resized. */
export async function hasResize({ admin }: Server): Promise<boolean> {
  const { resources } = resourcesSchema.parse(JSON.parse(await admin.requestText('GET', '/api/v1')));
  return resources.some(({ name }) => name === 'pods/resize');
}

/** Whether the limits of a running pod as a whole can be resized. */
export async function hasPodResize({ admin }: Server): Promise<boolean> {
  const enabled = /^kubernetes_feature_enabled\{name="InPlacePodLevelResourcesVerticalScaling".* 1$/m;
  return enabled.test(await admin.requestText('GET', '/metrics'));
}

/** Whether requests can be given a priority level of their own by a FlowSchema of v1. */
export async function hasFlowControl({ admin }: Server): Promise<boolean> {
  return admin.requestText('GET', '/apis/flowcontrol.apiserver.k8s.io/v1').then(
    () => true,
    () => false,
  );
}

/** Whether the StatefulSet controller applies `maxUnavailable`, and so replaces unready pods first. */
export async function hasMaxUnavailable({ admin }: Server): Promise<boolean> {
  const enabled = /^kubernetes_feature_enabled\{name="MaxUnavailableStatefulSet".* 1$/m;
  return enabled.test(await admin.requestText('GET', '/metrics'));
}
