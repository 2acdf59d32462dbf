import { execa } from 'execa';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { z } from 'zod';
import { CHART } from '../../scripts/chart/files.ts';
import { keyByName, renderChart, type Objects, type Release, type Values } from '../deploy/installations.ts';
import { findOnly, parseObjects, ROOT, type Manifest } from '../deploy/manifests.ts';
import { workload } from '../deploy/pods.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';

const helm = await findHelmBinary();

const render = (release?: Release) => renderChart(helm, release);

async function renderManifests(release?: Release): Promise<readonly Manifest[]> {
  return Object.values(await render(release));
}

/** Returns each webhook's failurePolicy in order, keyed by its name without the domain. */
function listPolicies(objects: Objects): ReadonlyMap<string, string> {
  const webhooks = z
    .array(z.object({ name: z.string(), failurePolicy: z.string() }))
    .parse(objects['ValidatingWebhookConfiguration/etcd-guard']?.['webhooks']);
  return new Map(webhooks.map((one) => [one.name.replace('.etcd-guard.io', ''), one.failurePolicy]));
}

function withoutPolicies(objects: Objects): unknown {
  const text = JSON.stringify(objects['ValidatingWebhookConfiguration/etcd-guard']);
  return JSON.parse(text, (key, value: unknown) => (key === 'failurePolicy' ? undefined : value));
}

function lockRule(group: string, name: string) {
  return {
    apiGroups: [group],
    apiVersions: ['*'],
    operations: ['CREATE', 'UPDATE', 'DELETE'],
    resources: [name, `${name}/scale`],
    scope: 'Namespaced',
  };
}

describe('the chart', () => {
  test('without values runs auto-protect with deletion protection, and may read no Secret of a user', async () => {
    const objects = await render();
    const { args } = workload(findOnly(Object.values(objects), 'Deployment')).container;
    expect(args.filter((arg) => arg.startsWith('--auto-protect'))).toEqual([
      '--auto-protect',
      '--auto-protect-deletion-protection',
    ]);
    const bindings = Object.values(objects).filter(({ kind }) => kind === 'ValidatingAdmissionPolicyBinding');
    expect(
      Object.fromEntries(bindings.map(({ metadata, spec }) => [metadata.name, spec?.['validationActions']])),
    ).toEqual({
      'auto-protect-guards.etcd-guard.io': ['Deny'],
      'auto-protect-namespaces.etcd-guard.io': ['Deny'],
      'ca-bundle.etcd-guard.io': ['Deny'],
      'deletion-protection.etcd-guard.io': ['Deny'],
      'deletion-protection-or-missing-crd.etcd-guard.io': ['Deny'],
    });
    expect(JSON.stringify(Object.values(objects).filter(({ kind }) => kind === 'ClusterRole'))).not.toContain(
      'secrets',
    );
    for (const { metadata } of Object.values(objects)) {
      expect(metadata.labels).toMatchObject({ 'app.kubernetes.io/managed-by': 'Helm' });
    }
  });

  test('without auto-protect may not label namespaces', async () => {
    const rules = z.array(z.object({ resources: z.array(z.string()), verbs: z.array(z.string()) }));
    const listNamespaceVerbs = async (release: Release) =>
      (await renderManifests(release))
        .flatMap((object) => (object.kind === 'ClusterRole' ? rules.parse(object['rules']) : []))
        .flatMap(({ resources, verbs }) => (resources.includes('namespaces') ? verbs : []));
    expect(await listNamespaceVerbs({})).toContain('patch');
    expect(await listNamespaceVerbs({ set: ['autoProtect.enabled=false'] })).toEqual(['get', 'list', 'watch']);
  });

  test.each([
    [[], ['pods', 'claims']],
    [['failurePolicy=Ignore'], []],
    [['failurePolicy=Fail'], ['pods', 'claims', 'other-pods', 'other-claims']],
    [['mode=audit', 'failurePolicy=Fail'], []],
  ])('with %j has the same webhooks, of which %j fail closed', async (set, expected) => {
    const values = { restarts: { enabled: true } };
    const [usual, chosen] = await Promise.all([render({ values }), render({ values, set })]);
    const closed = [...listPolicies(chosen)].filter(([, policy]) => policy !== 'Ignore').map(([name]) => name);
    expect(closed.toSorted()).toEqual(expected.toSorted());
    expect(withoutPolicies(chosen)).toEqual(withoutPolicies(usual));
  });

  test('refuses a server older than 1.30, and names that minimum', async () => {
    await expect(render({ kubernetes: '1.29.15' })).rejects.toThrow(/requires kubeVersion: >=1\.30\.0-0/);
  });

  test('renders the same on every supported server, also without access to it, as in Argo CD', async () => {
    const flags = ['--kube-version=1.30.0-eks-1', '--api-versions=etcd-guard.io/v1alpha1/EtcdGuard'];
    const { stdout } = await execa(helm, [
      'template',
      'etcd-guard',
      join(ROOT, CHART),
      '--namespace=default',
      ...flags,
    ]);
    expect(keyByName(parseObjects(stdout))).toEqual(await render());
  });

  test('has a schema for each of its values, and for no other', async () => {
    const [values, schema] = await Promise.all(
      ['values.yaml', 'values.schema.json'].map((file) => readFile(join(ROOT, CHART, file), 'utf8')),
    );
    const names = z.record(z.string(), z.unknown());
    const group = z.object({ properties: names.optional() });
    const { properties } = z.object({ properties: z.record(z.string(), group) }).parse(JSON.parse(schema ?? ''));
    // Helm sets `global` in a subchart, and the parent chart's condition reads `enabled`.
    const defaults = { ...names.parse(parse(values ?? '')), global: {}, enabled: true };
    expect(Object.keys(properties).toSorted()).toEqual(Object.keys(defaults).toSorted());
    for (const [name, value] of Object.entries(defaults)) {
      const fields = properties[name]?.properties;
      if (fields === undefined) continue;
      expect(Object.keys(fields).toSorted()).toEqual(Object.keys(names.parse(value)).toSorted());
    }
  });

  test('can be a dependency with the condition etcd-guard.enabled', async ({ onTestFinished }) => {
    const parent = await createTemporaryDirectory('parent-chart');
    onTestFinished(() => parent.remove());
    await cp(join(ROOT, CHART), join(parent.path, 'charts/etcd-guard'), { recursive: true });
    const dependencies = [{ name: 'etcd-guard', version: '>=0.0.0-0', condition: 'etcd-guard.enabled' }];
    const chart = { apiVersion: 'v2', name: 'platform', version: '1.0.0', dependencies };
    await writeFile(join(parent.path, 'Chart.yaml'), stringify(chart));
    const renderParent = async (enabled: boolean) => {
      const flags = ['--kube-version=1.36.0', `--set=etcd-guard.enabled=${enabled}`];
      return keyByName(parseObjects((await execa(helm, ['template', parent.path, ...flags])).stdout));
    };
    expect(await renderParent(true)).toEqual(await render());
    expect(await renderParent(false)).toEqual({});
  });

  test('omits the Namespace when it is the namespace of the release', async () => {
    const { 'Namespace/etcd-guard': namespace, ...rest } = await render();
    expect(namespace).toBeDefined();
    expect(await render({ namespace: 'etcd-guard' })).toEqual(rest);
  });
});

describe("the chart's values", () => {
  const digest = `sha256:${'0123456789abcdef'.repeat(4)}`;

  test.each([
    [{ repository: 'registry.example.com:5000/etcd-guard' }, /^registry.example.com:5000\/etcd-guard:\d/],
    [{ tag: '1.2.3' }, /^etcd-guard:1\.2\.3$/],
    [{ tag: '1.2.3', digest }, new RegExp(`^etcd-guard@${digest}$`)],
  ])('%j sets the image', async (image, expected) => {
    const { container } = workload(findOnly(await renderManifests({ values: { image } }), 'Deployment'));
    expect(container.image).toMatch(expected);
  });

  test('set where and how the pods run', async () => {
    const values = {
      replicaCount: 3,
      imagePullSecrets: [{ name: 'registry' }],
      nodeSelector: { role: 'infra' },
      tolerations: [{ key: 'infra', operator: 'Exists' }],
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [] } },
      topologySpreadConstraints: [{ topologyKey: 'rack', maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }],
      resources: { limits: { memory: '1Gi' } },
      podLabels: { team: 'storage' },
      podAnnotations: { 'example.com/a': 'b' },
      extraArgs: ['--log-level=debug'],
      image: { pullPolicy: 'Always' },
    };
    const { spec, pod, container } = workload(findOnly(await renderManifests({ values }), 'Deployment'));
    const { replicaCount, podLabels, podAnnotations, extraArgs, image, resources, ...ofPod } = values;
    expect(spec.replicas).toBe(replicaCount);
    const tolerations = [{ tolerationSeconds: 30 }, { tolerationSeconds: 30 }, ...values.tolerations];
    const nodeSelector = { 'kubernetes.io/os': 'linux', ...values.nodeSelector };
    expect(pod).toMatchObject({ ...ofPod, tolerations, nodeSelector });
    expect(spec.template.metadata).toMatchObject({
      labels: podLabels,
      annotations: podAnnotations,
    });
    expect(spec.selector.matchLabels).toEqual({ 'app.kubernetes.io/name': 'etcd-guard' });
    expect(container.args.slice(-1)).toEqual(extraArgs);
    expect(container).toMatchObject({ imagePullPolicy: image.pullPolicy });
    expect(container.resources).toMatchObject(resources);
  });

  test('replace the priority class in the pods and the quota, or omit both', async () => {
    const other = await render({ values: { priorityClassName: 'important' } });
    expect(JSON.stringify(other)).not.toContain('system-cluster-critical');
    expect(JSON.stringify(other['ResourceQuota/critical-pods'])).toContain('"important"');
    expect(await render({ values: { priorityClassName: '' } })).not.toHaveProperty(['ResourceQuota/critical-pods']);
  });

  test("set the webhooks' timeout and port", async () => {
    const objects = await renderManifests({ values: { webhook: { timeoutSeconds: 7, port: 8443 } } });
    expect(findOnly(objects, 'ValidatingWebhookConfiguration')['webhooks']).toMatchObject([
      { name: 'pods.etcd-guard.io', timeoutSeconds: 7 },
      // The StatefulSet webhook's timeout is at most 5 s, whatever the values say.
      { name: 'statefulsets.etcd-guard.io', timeoutSeconds: 5 },
      { name: 'claims.etcd-guard.io', timeoutSeconds: 7 },
      { name: 'advice.etcd-guard.io', timeoutSeconds: 2 },
      { name: 'other-pods.etcd-guard.io', timeoutSeconds: 7 },
      { name: 'other-claims.etcd-guard.io', timeoutSeconds: 7 },
    ]);
    const { container } = workload(findOnly(objects, 'Deployment'));
    expect(container.args).toContain('--listen=:8443');
    expect(container.ports[0]).toEqual({ name: 'https', containerPort: 8443 });
  });

  test.each([
    ['webhook.failurePolicy=Ignore', 'failurePolicy'],
    ['webhook.evictionFailurePolicy=Ignore', 'evictionFailurePolicy'],
    ['autoProtect.failurePolicy=Ignore', 'failurePolicy'],
    ['namespaceSelector.matchLabels.tier=data', 'namespaceSelector'],
  ])('are rejected with %s, which would have no effect', async (value, name) => {
    await expect(render({ set: [value] })).rejects.toThrow(`additional properties '${name}' not allowed`);
  });

  test("put the CA of a given certificate, or cert-manager's, into every webhook", async () => {
    const all = { exclusiveLocks: { enabled: true }, injection: { enabled: true } };
    const renderConfigurations = async (certificate: Values) => {
      const objects = await renderManifests({ values: { ...all, certificate } });
      return objects.filter(({ kind }) => kind.endsWith('WebhookConfiguration'));
    };
    const given = await renderConfigurations({ source: 'secret', caBundle: 'PEM', secretName: 'mine' });
    const bundles = JSON.stringify(given).match(/"caBundle":"UEVN"/g);
    expect(bundles).toHaveLength(JSON.stringify(given).match(/"clientConfig"/g)?.length ?? 0);
    for (const { metadata } of await renderConfigurations({ source: 'cert-manager' })) {
      expect(metadata.annotations).toEqual({
        'cert-manager.io/inject-ca-from': 'etcd-guard/etcd-guard',
      });
    }
    expect(await renderConfigurations({ source: 'self' })).toHaveLength(3);
    expect(JSON.stringify(await renderConfigurations({ source: 'self' }))).not.toContain('caBundle');
  });

  test('add lockable resources, and let etcd-guard read them, except for Secrets', async () => {
    const resources = ['cronjobs.batch', 'secrets', 'ingresses.networking.k8s.io'];
    const objects = await render({ values: { exclusiveLocks: { enabled: true, resources } } });
    const rules = [lockRule('batch', 'cronjobs'), lockRule('', 'secrets'), lockRule('networking.k8s.io', 'ingresses')];
    expect(objects['ValidatingWebhookConfiguration/etcd-guard-locks']).toMatchObject({
      webhooks: [{ rules: expect.arrayContaining(rules) }, {}],
    });
    const rights = objects['ClusterRole/etcd-guard-locks'];
    const right = { apiGroups: ['batch'], resources: ['cronjobs'], verbs: ['get', 'list'] };
    expect(rights).toMatchObject({ rules: expect.arrayContaining([right]) });
    expect(JSON.stringify(rights)).not.toContain('secrets');
  });

  test('label and annotate all objects', async () => {
    const values = {
      commonLabels: { team: 'storage' },
      commonAnnotations: { 'example.com/a': 'b' },
    };
    for (const { metadata } of await renderManifests({ values })) {
      expect(metadata).toMatchObject({
        labels: values.commonLabels,
        annotations: values.commonAnnotations,
      });
    }
  });

  test('keep the CRDs on uninstall by default, and can delete or omit them', async () => {
    const definition = 'CustomResourceDefinition/etcdguards.etcd-guard.io';
    const keep = 'helm.sh/resource-policy';
    expect((await render())[definition]?.metadata['annotations']).toEqual({ [keep]: 'keep' });
    const going = await render({ set: ['crds.keep=false'] });
    expect(going[definition]?.metadata['annotations']).toBeUndefined();
    expect(await render({ set: ['crds.enabled=false'] })).not.toHaveProperty([definition]);
  });

  test.each([
    [{ replicas: 3 }, /replicas/],
    [{ matchConditions: { enabled: false } }, /matchConditions/],
    [{ networkPolicy: { metricsFrom: null } }, /metricsFrom/],
    [{ failurePolicy: 'Fial' }, /failurePolicy/],
    [{ webhook: { timeoutSeconds: 31 } }, /timeoutSeconds/],
    [{ image: { digest: 'latest' } }, /digest/],
    [{ podLabels: { 'app.kubernetes.io/name': 'other' } }, /'app.kubernetes.io\/name'/],
  ])('%j is refused', async (values, why) => {
    await expect(render({ values })).rejects.toThrow(why);
  });
});
