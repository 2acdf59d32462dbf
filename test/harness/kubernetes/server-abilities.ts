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

/** Whether the StatefulSet controller applies `maxUnavailable`, and so replaces unready pods first. */
export async function hasMaxUnavailable({ admin }: Server): Promise<boolean> {
  const enabled = /^kubernetes_feature_enabled\{name="MaxUnavailableStatefulSet".* 1$/m;
  return enabled.test(await admin.requestText('GET', '/metrics'));
}
