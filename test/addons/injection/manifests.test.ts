import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { parseConfig } from '../../../src/cli/options.ts';
import { createInjectionWebhook } from '../../../src/addons/injection/cluster/webhook.ts';
import { OPT_IN } from '../../../src/addons/injection/inject.ts';
import { guardSpec } from '../../../src/kubernetes/guards/guard-resource-schema.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { Metrics } from '../../../src/telemetry/metrics.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { DEPLOY, readKustomization, findOnly, readOwnObjects } from '../../deploy/manifests.ts';
import { workload } from '../../deploy/pods.ts';

const PATH = 'webhook/components/injection';

const component = readKustomization(PATH);
const objects = readOwnObjects(component);
const shipped = readOwnObjects(readKustomization('webhook'));
const { container } = workload(findOnly(shipped, 'Deployment'));

const webhooksSchema = z.tuple([z.record(z.string(), z.unknown())]);
const configuration = findOnly(objects, 'MutatingWebhookConfiguration');
const [webhook] = webhooksSchema.parse(configuration['webhooks']);

/** As the shipped Deployment has it with the component's patch. */
function readServeOptions() {
  const patch: unknown = parse(readFileSync(join(DEPLOY, PATH, 'injection.yaml'), 'utf8'));
  const [, { path, value }] = z
    .tuple([
      z.object({ op: z.literal('test') }),
      z.strictObject({ op: z.literal('add'), path: z.string(), value: z.string() }),
    ])
    .parse(patch);
  expect(path).toBe('/spec/template/spec/containers/0/args/-');
  const config = parseConfig([...container.args, value]);
  if (config.command !== 'serve') throw new Error(config.command);
  return config;
}

test('the component turns on the feature injection and nothing else', () => {
  expect(component.patches).toEqual([{ path: 'injection.yaml', target: { kind: 'Deployment', name: 'etcd-guard' } }]);
  expect(readServeOptions().optionalFeatures).toEqual(['injection']);
});

test('the webhook configuration has the name and the path that etcd-guard expects', () => {
  const { path, configurationRef } = createInjectionWebhook({
    api: new FakeKubernetes(),
    metrics: new Metrics('test', () => 0),
    log: createLogger('error', { write: () => undefined }),
    webhookConfiguration: readServeOptions().certificate.configuration,
  });
  expect(configurationRef).toMatchObject({
    kind: configuration.kind,
    name: configuration.metadata.name,
  });
  expect(webhook['clientConfig']).toEqual({
    service: { name: 'etcd-guard', namespace: 'etcd-guard', path, port: 443 },
  });
});

test('the webhook gets new pods that opt in, in protected namespaces, and never blocks them', () => {
  const { clientConfig: _where, name, ...rest } = webhook;
  expect(name).toBe('inject.etcd-guard.io');
  expect(rest).toEqual({
    rules: [
      {
        apiGroups: [''],
        apiVersions: ['v1'],
        operations: ['CREATE'],
        resources: ['pods'],
        scope: 'Namespaced',
      },
    ],
    namespaceSelector: {
      matchExpressions: [
        { key: 'etcd-guard.io/protect', operator: 'In', values: ['enabled', 'auto'] },
        { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: ['etcd-guard'] },
      ],
    },
    objectSelector: { matchLabels: { [OPT_IN.label]: OPT_IN.value } },
    matchPolicy: 'Equivalent',
    reinvocationPolicy: 'IfNeeded',
    failurePolicy: 'Ignore',
    timeoutSeconds: 5,
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
  });
});

test('the component grants etcd-guard the permissions that docs/protect/injection.md lists', () => {
  expect(findOnly(objects, 'ClusterRole')).toMatchObject({
    rules: [
      { apiGroups: [''], resources: ['pods/status'], verbs: ['patch'] },
      { apiGroups: [''], resources: ['configmaps'], verbs: ['get'] },
      {
        apiGroups: ['admissionregistration.k8s.io'],
        resources: ['mutatingwebhookconfigurations'],
        resourceNames: [configuration.metadata.name],
        verbs: ['get', 'list', 'watch', 'patch'],
      },
    ],
  });
  const { subjects } = findOnly(shipped, 'ClusterRoleBinding', 'etcd-guard');
  expect(findOnly(objects, 'ClusterRoleBinding')).toMatchObject({
    roleRef: { kind: 'ClusterRole', name: findOnly(objects, 'ClusterRole').metadata.name },
    subjects,
  });
  const docs = readFileSync(join(DEPLOY, '../docs/protect/injection.md'), 'utf8');
  const rows = [...docs.matchAll(/^\| `(.+?)` \| ((?:get|list|watch|patch|, )+) \| .+ \|$/gm)];
  expect(rows.map(([, what, verbs]) => [what, verbs])).toEqual([
    ['pods/status', 'patch'],
    ['configmaps', 'get'],
    [`mutatingwebhookconfigurations: ${configuration.metadata.name}`, 'get, list, watch, patch'],
  ]);
});

test('docs/protect/injection.md has an EtcdGuard whose spec.inject is valid', () => {
  const docs = readFileSync(join(DEPLOY, '../docs/protect/injection.md'), 'utf8');
  const [, yaml = ''] = /```yaml guard\n( *apiVersion[\s\S]+?)```/.exec(docs) ?? [];
  const { spec } = z.object({ spec: z.unknown() }).parse(parse(yaml));
  expect(guardSpec.parse(spec).inject).toEqual({
    files: [{ configMap: 'etcd-config', mountPath: '/etc/config', inInitContainers: false }],
    readinessGate: true,
    terminationGracePeriodSeconds: 60,
  });
});
