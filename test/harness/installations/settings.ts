import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { asRecord } from '../../../src/text/json.ts';
import type { KubeClient } from '../kubernetes/kube-client.ts';

/** The settings of an installation and of its EtcdGuard, by paths such as `args.--mode` and `spec.policy.quorum`. */
export type Settings = Readonly<Record<string, unknown>>;

export const GUARD_PATH = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/etcd';
const DEPLOYMENT = '/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard';
const ADMISSION = '/apis/admissionregistration.k8s.io/v1';

const containerSchema = z.object({ image: z.string(), args: z.array(z.string()), resources: z.unknown() });
const podSchema = z.object({ imagePullSecrets: z.unknown().optional(), containers: z.tuple([containerSchema]) });
const deploymentSchema = z.object({ replicas: z.number(), template: z.object({ spec: podSchema }) });
const configurationSchema = z.object({
  webhooks: z.array(z.object({ name: z.string(), failurePolicy: z.string(), matchConditions: z.unknown().optional() })),
});

export async function readSettings(admin: KubeClient): Promise<Settings> {
  const { replicas, template } = deploymentSchema.parse((await admin.get(DEPLOYMENT)).spec);
  const [{ image, args, resources }] = template.spec.containers;
  const configurations = await admin.list(`${ADMISSION}/validatingwebhookconfigurations`);
  const webhooks = configurations.flatMap((configuration) => configurationSchema.parse(configuration).webhooks);
  const bindings = await admin.list(`${ADMISSION}/validatingadmissionpolicybindings`);
  const settings = {
    image,
    pullSecrets: template.spec.imagePullSecrets,
    replicas,
    resources,
    args: Object.fromEntries(args.map((arg) => arg.split('=')).map(([name, value]) => [name, value ?? true])),
    failurePolicy: Object.fromEntries(webhooks.map(({ name, failurePolicy }) => [name, failurePolicy])),
    conditions: Object.fromEntries(webhooks.map(({ name, matchConditions }) => [name, matchConditions])),
    actions: Object.fromEntries(bindings.map(({ metadata, spec }) => [metadata.name, spec?.['validationActions']])),
    label: (await admin.get('/api/v1/namespaces/default')).metadata.labels?.['etcd-guard.io/protect'],
    spec: (await admin.get(GUARD_PATH)).spec,
  };
  return Object.fromEntries(flatten(settings, []));
}

function flatten(value: unknown, path: readonly string[]): readonly (readonly [string, unknown])[] {
  const record = asRecord(value);
  if (record === null) return [[path.join('.'), value]];
  return Object.entries(record).flatMap(([key, inner]) => flatten(inner, [...path, key]));
}

/** Returns the new value of each setting that differs, or null for one that was removed. */
export function listChanges(before: Settings, after: Settings): Settings {
  const paths = Object.keys({ ...before, ...after }).filter((path) => !isDeepStrictEqual(before[path], after[path]));
  return Object.fromEntries(paths.map((path) => [path, after[path] ?? null]));
}
