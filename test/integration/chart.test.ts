import { execa } from 'execa';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { z } from 'zod';
import { CHART, generateFiles, generateValueFiles, listValues } from '../../scripts/chart/files.ts';
import { getIdentity } from '../../scripts/chart/merge.ts';
import { listComponents, parseObjects, renderWith, type Objects } from '../../scripts/chart/samples.ts';
import { hasSwitch } from '../../scripts/chart/template.ts';
import { put, getSwitchName } from '../../scripts/chart/values.ts';
import { DEPLOY, findOnly, renderTogether, ROOT, type Manifest } from '../deploy/manifests.ts';
import { workload } from '../deploy/pods.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { testNightly } from '../harness/runner/once.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';

const [kubectl, helm] = await Promise.all([findCurrentKubectl(), findHelmBinary()]);
const switches = (await listComponents(ROOT)).filter(hasSwitch);

/** The components that the chart enables by default. */
const DEFAULTS = ['match-conditions', 'deletion-protection', 'spread-by-revision', 'etcd-only'];

type Values = Readonly<Record<string, unknown>>;

interface Release {
  readonly values?: Values;
  readonly kubernetes?: string;
  readonly namespace?: string;
}

/** Returns the output of `helm template`. Throws with Helm's message if it fails. */
async function renderText({ values = {}, kubernetes = '1.36.0', namespace = 'default' }: Release = {}) {
  const flags = [`--kube-version=${kubernetes}`, `--namespace=${namespace}`, '--values=-'];
  const { stdout } = await execa(helm, ['template', 'etcd-guard', join(ROOT, CHART), ...flags], {
    input: stringify(values),
  });
  return stdout;
}

async function renderChart(release?: Release): Promise<Objects> {
  return parseObjects(await renderText(release));
}

async function renderManifests(release?: Release): Promise<readonly Manifest[]> {
  return Object.values(await renderChart(release));
}

/** Builds nested values from dotted names, like `helm --set`. */
function set(...entries: readonly (readonly [string, unknown])[]): Values {
  const values: Record<string, unknown> = {};
  for (const [name, value] of entries) put(values, name, value);
  return values;
}

/** The labels that Helm adds to every object, and the annotation that keeps CRDs after an uninstall. */
const HELM = new Set(['helm.sh/chart', 'app.kubernetes.io/managed-by', 'helm.sh/resource-policy']);

/** Removes what Helm adds, and makes the order of fields, objects and volumes irrelevant. */
function normalize(objects: Objects): unknown {
  const own = Object.fromEntries(
    Object.entries(objects).map(([key, { metadata, ...rest }]) => {
      const { labels, annotations, ...others } = metadata;
      const maps = { labels: without(labels), annotations: without(annotations) };
      const kept = Object.entries(maps).filter(([, map]) => Object.keys(map).length > 0);
      return [key, { ...rest, metadata: { ...others, ...Object.fromEntries(kept) } }];
    }),
  );
  return JSON.parse(JSON.stringify(own), (key, value: unknown) =>
    Array.isArray(value) && key.startsWith('volume')
      ? value.toSorted((one, other) => (getIdentity(one) < getIdentity(other) ? -1 : 1))
      : value,
  );
}

function without(map: unknown): Values {
  const entries = Object.entries(Object(map));
  return Object.fromEntries(entries.filter(([name]) => !HELM.has(name)));
}

const FAIL_FOR_ETCD = set(['autoProtect.failurePolicy', 'FailForEtcd']);

/** Returns each webhook's failurePolicy in order, keyed by its name without the domain. */
function listPolicies(objects: Objects): ReadonlyMap<string, string> {
  const webhooks = z
    .array(z.object({ name: z.string(), failurePolicy: z.string() }))
    .parse(objects['ValidatingWebhookConfiguration/etcd-guard']?.['webhooks']);
  return new Map(webhooks.map((one) => [one.name.replace('.etcd-guard.io', ''), one.failurePolicy]));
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
  test('has the values that `npm run chart` writes', async () => {
    const values = await listValues(ROOT, await renderWith(ROOT, kubectl, []));
    for (const [path, content] of await generateValueFiles(ROOT, values)) {
      expect(await readFile(join(ROOT, path), 'utf8'), `in ${path}`).toBe(content);
    }
  });

  // This test renders every pair of components. The tests below compare single components.
  testNightly(
    'matches the output of `npm run chart`',
    async () => {
      for (const [path, content] of await generateFiles(ROOT, kubectl)) {
        expect(await readFile(join(ROOT, path), 'utf8'), `in ${path}`).toBe(content);
      }
    },
    600_000,
  );

  test('renders the same as kubectl apply -k deploy by default', async () => {
    const objects = await renderChart();
    const { stdout } = await execa(kubectl, ['kustomize', DEPLOY]);
    expect(normalize(objects)).toEqual(normalize(parseObjects(stdout)));
    for (const { metadata } of Object.values(objects)) {
      expect(metadata['labels']).toMatchObject({ 'app.kubernetes.io/managed-by': 'Helm' });
    }
  });

  test.each(switches)('has a value that renders the same as the component %s', async (name) => {
    const values = set([getSwitchName(name), true]);
    expect(normalize(await renderChart({ values }))).toEqual(
      normalize(await renderWith(ROOT, kubectl, [...DEFAULTS, name])),
    );
  });

  test('maps autoProtect.secrets to its component, and refuses auto-protect before Kubernetes 1.30', async () => {
    const values = { autoProtect: { enabled: true, secrets: true } };
    expect(normalize(await renderChart({ values }))).toEqual(
      normalize(await renderWith(ROOT, kubectl, [...DEFAULTS, 'auto-protect', 'auto-protect-secrets'])),
    );
    await expect(renderChart({ values, kubernetes: '1.29.0' })).rejects.toThrow('needs Kubernetes 1.30');
  });

  test('maps autoProtect.deletionProtection to its component, which requires the admission policy', async () => {
    const flag = 'auto-protect-deletion-protection';
    const values = { autoProtect: { enabled: true, deletionProtection: true } };
    const objects = await renderChart({ values });
    expect(normalize(objects)).toEqual(normalize(await renderWith(ROOT, kubectl, [...DEFAULTS, 'auto-protect', flag])));
    expect(workload(findOnly(Object.values(objects), 'Deployment')).container.args).toContain(`--${flag}`);
    await expect(renderChart({ values, kubernetes: '1.29.0' })).rejects.toThrow('needs Kubernetes 1.30');
    const component = [`webhook/components/${flag}`];
    await expect(renderTogether(kubectl, ['webhook'], component)).rejects.toThrow('deletion-protection.etcd-guard.io');
    await expect(renderTogether(kubectl, ['.'], component)).resolves.toBeDefined();
  });

  test.each([
    [{}, DEFAULTS],
    [set(['webhook.etcdOnly', false]), ['match-conditions', 'deletion-protection', 'spread-by-revision']],
    [
      set(['webhook.evictionFailurePolicy', 'Ignore'], ['restarts.enabled', true], ['hibernation.enabled', true]),
      [...DEFAULTS, 'evictions-by-budget', 'hibernation', 'restarts'],
    ],
  ])('with FailForEtcd and %j renders the same as fail-for-etcd, whose webhooks come last', async (others, names) => {
    const objects = await renderChart({ values: { ...others, ...FAIL_FOR_ETCD } });
    expect(normalize(objects)).toEqual(normalize(await renderWith(ROOT, kubectl, [...names, 'fail-for-etcd'])));
    expect([...listPolicies(objects).keys()]).toEqual([
      ...listPolicies(await renderChart({ values: others })).keys(),
      'other-pods.auto',
      'other-claims.auto',
      'other-pods',
      'other-claims',
    ]);
  });

  test.each<[Release, string]>([
    [{ kubernetes: '1.29.9' }, 'Kubernetes 1.30'],
    [{ kubernetes: '1.29.9', values: set(['matchConditions.enabled', true]) }, 'Kubernetes 1.30'],
    [{ values: set(['matchConditions.enabled', false]) }, 'match conditions'],
  ])('refuses FailForEtcd without match conditions: %j', async (release, needed) => {
    const values = { ...release.values, ...FAIL_FOR_ETCD };
    await expect(renderText({ ...release, values })).rejects.toThrow(`FailForEtcd needs ${needed}`);
  });

  test.each([
    [undefined, []],
    ['FailForEtcd', ['pods.auto', 'claims.auto']],
    ['Fail', ['pods.auto', 'claims.auto', 'restarts.auto']],
  ])(
    'with autoProtect.failurePolicy %s fails closed for %j, regardless of webhook.failurePolicy',
    async (failurePolicy, closed) => {
      const values = {
        autoProtect: { failurePolicy },
        webhook: { failurePolicy: 'Ignore' },
        restarts: { enabled: true },
      };
      const policies = [...listPolicies(await renderChart({ values }))];
      expect(policies.filter(([, policy]) => policy !== 'Ignore')).toEqual(closed.map((name) => [name, 'Fail']));
    },
  );

  test.each([
    ['Ignore', 'Ignore'],
    ['FailForEtcd', 'Fail'],
    ['Fail', 'Fail'],
  ])('with autoProtect.failurePolicy %s has %s for PVCs, however a namespace is labelled', async (value, policy) => {
    const policies = listPolicies(await renderChart({ values: set(['autoProtect.failurePolicy', value]) }));
    expect([policies.get('claims'), policies.get('claims.auto')]).toEqual([policy, policy]);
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
      return parseObjects((await execa(helm, ['template', parent.path, ...flags])).stdout);
    };
    expect(await renderParent(true)).toEqual(await renderChart());
    expect(await renderParent(false)).toEqual({});
  });

  test('renders all components together', async () => {
    const values = set(...switches.map((name) => [getSwitchName(name), true] as const));
    expect(normalize(await renderChart({ values }))).toEqual(
      normalize(await renderWith(ROOT, kubectl, [...DEFAULTS, ...switches])),
    );
  });

  test('with mode=audit renders the same as the component audit-mode', async () => {
    const values = set(
      ...switches.map((name) => [getSwitchName(name), true] as const),
      ['autoProtect.failurePolicy', 'FailForEtcd'],
      ['autoProtect.deletionProtection', true],
      ['mode', 'audit'],
    );
    const names = new Set([
      ...DEFAULTS,
      ...switches,
      'auto-protect-deletion-protection',
      'fail-for-etcd',
      'audit-mode',
    ]);
    const inOrder = (await listComponents(ROOT)).filter((name) => names.has(name));
    expect(normalize(await renderChart({ values }))).toEqual(normalize(await renderWith(ROOT, kubectl, inOrder)));
  });

  test.each([
    ['cert-manager', 'cert-manager'],
    ['secret', 'given-certificate'],
  ])('with certificate.source %s renders the same as %s', async (source, name) => {
    const values = set(['certificate.source', source]);
    expect(normalize(await renderChart({ values }))).toEqual(
      normalize(await renderWith(ROOT, kubectl, [...DEFAULTS, name])),
    );
  });

  test('renders the same as the legacy overlay for a server older than 1.25', async () => {
    const old = await renderWith(ROOT, kubectl, ['legacy']);
    expect(normalize(await renderChart({ kubernetes: '1.24.17' }))).toEqual(normalize(old));
  });

  test.each([
    ['1.25.16', false],
    ['1.26.0', true],
  ])('on Kubernetes %s, gives the PDB an unhealthyPodEvictionPolicy: %s', async (kubernetes, isKnown) => {
    expect(JSON.stringify(await renderChart({ kubernetes })).includes('unhealthyPodEvictionPolicy')).toBe(isKnown);
  });

  test.each<[Values, string, readonly string[]]>([
    [{}, '1.29.9', []],
    [{}, '1.30.0-eks-1', ['match-conditions', 'deletion-protection', 'etcd-only']],
    [{}, '1.31.0-eks-1', DEFAULTS],
    [set(['matchConditions.enabled', true]), '1.29.9', ['match-conditions', 'etcd-only']],
    [set(['matchConditions.enabled', false]), '1.36.0', ['deletion-protection', 'spread-by-revision']],
    [set(['webhook.etcdOnly', false]), '1.36.0', ['match-conditions', 'deletion-protection', 'spread-by-revision']],
    [set(['webhook.evictionFailurePolicy', 'Ignore']), '1.29.9', ['evictions-by-budget']],
  ])('with %j on Kubernetes %s has the components %j', async (values, kubernetes, names) => {
    expect(normalize(await renderChart({ values, kubernetes }))).toEqual(
      normalize(await renderWith(ROOT, kubectl, names)),
    );
  });

  test('omits the Namespace when it is the namespace of the release', async () => {
    const { 'Namespace/etcd-guard': namespace, ...rest } = await renderChart();
    expect(namespace).toBeDefined();
    expect(await renderChart({ namespace: 'etcd-guard' })).toEqual(rest);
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
    const other = await renderChart({ values: { priorityClassName: 'important' } });
    expect(JSON.stringify(other)).not.toContain('system-cluster-critical');
    expect(JSON.stringify(other['ResourceQuota/critical-pods'])).toContain('"important"');
    expect(await renderChart({ values: { priorityClassName: '' } })).not.toHaveProperty([
      'ResourceQuota/critical-pods',
    ]);
  });

  test("set the webhook's failure policy, timeout and port", async () => {
    const webhook = { failurePolicy: 'Ignore', timeoutSeconds: 7, port: 8443 };
    const objects = await renderManifests({ values: { webhook } });
    expect(findOnly(objects, 'ValidatingWebhookConfiguration')['webhooks']).toMatchObject([
      { name: 'pods.etcd-guard.io', failurePolicy: 'Ignore', timeoutSeconds: 7 },
      // The StatefulSet webhook's timeout is at most 5 s, whatever the values say.
      { name: 'statefulsets.etcd-guard.io', failurePolicy: 'Ignore', timeoutSeconds: 5 },
      { name: 'claims.etcd-guard.io', failurePolicy: 'Ignore', timeoutSeconds: 7 },
      { name: 'advice.etcd-guard.io', failurePolicy: 'Ignore', timeoutSeconds: 2 },
      { name: 'pods.auto.etcd-guard.io', failurePolicy: 'Ignore', timeoutSeconds: 7 },
      { name: 'statefulsets.auto.etcd-guard.io', failurePolicy: 'Ignore', timeoutSeconds: 5 },
      { name: 'claims.auto.etcd-guard.io', failurePolicy: 'Ignore', timeoutSeconds: 7 },
    ]);
    const { container } = workload(findOnly(objects, 'Deployment'));
    expect(container.args).toContain('--listen=:8443');
    expect(container.ports[0]).toEqual({ name: 'https', containerPort: 8443 });
  });

  test('set which namespaces are protected', async () => {
    const namespaceSelector = {
      matchLabels: { 'etcd-guard.io/protect': null, tier: 'data' },
      matchExpressions: [{ key: 'env', operator: 'NotIn', values: ['test'] }],
    };
    const objects = await renderManifests({ values: { namespaceSelector } });
    const own = { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: ['etcd-guard'] };
    const automatic = { key: 'etcd-guard.io/protect', operator: 'In', values: ['auto'] };
    const protectedOnes = {
      matchExpressions: [{ key: 'tier', operator: 'In', values: ['data'] }, ...namespaceSelector.matchExpressions, own],
    };
    expect(findOnly(objects, 'ValidatingWebhookConfiguration')['webhooks']).toMatchObject([
      { namespaceSelector: protectedOnes },
      { namespaceSelector: protectedOnes },
      { namespaceSelector: protectedOnes },
      { name: 'advice.etcd-guard.io' },
      // Auto-protect writes this label, even if the user selects namespaces by another one.
      ...Array.from({ length: 3 }, () => ({
        namespaceSelector: { matchExpressions: [automatic, own] },
      })),
    ]);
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
    const objects = await renderChart({ values: { exclusiveLocks: { enabled: true, resources } } });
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
    expect((await renderChart())[definition]?.metadata['annotations']).toEqual({ [keep]: 'keep' });
    const going = await renderChart({ values: set(['crds.keep', false]) });
    expect(going[definition]?.metadata['annotations']).toBeUndefined();
    expect(await renderChart({ values: set(['crds.enabled', false]) })).not.toHaveProperty([definition]);
  });

  test.each([
    [{ replicas: 3 }, /replicas/],
    [{ webhook: { failurePolicy: 'Fial' } }, /failurePolicy/],
    [{ webhook: { timeoutSeconds: 31 } }, /timeoutSeconds/],
    [{ image: { digest: 'latest' } }, /digest/],
    [{ podLabels: { 'app.kubernetes.io/name': 'other' } }, /'app.kubernetes.io\/name'/],
  ])('%j is refused', async (values, why) => {
    await expect(renderText({ values })).rejects.toThrow(why);
  });
});

/** Renders the chart as Argo CD does: Helm knows that the EtcdGuard API exists, but can't look up objects. */
async function renderUnseen(...more: readonly string[]): Promise<string> {
  const flags = ['--kube-version=1.34.0', '--api-versions=etcd-guard.io/v1alpha1/EtcdGuard'];
  const args = ['template', 'etcd-guard', join(ROOT, CHART), ...flags, ...more];
  return (await execa(helm, args)).stdout;
}

test('reviews all pods in an upgrade rendered without seeing the cluster, unless webhook.etcdOnly is set', async () => {
  expect(await renderUnseen()).not.toContain('name: looks-like-etcd');
  expect(await renderUnseen('--set=webhook.etcdOnly=true')).toContain('name: looks-like-etcd');
  expect(await renderText()).toContain('name: looks-like-etcd');
});

test('keeps the match conditions of the lock webhook, whatever webhook.etcdOnly is', async () => {
  const name = 'ValidatingWebhookConfiguration/etcd-guard-locks';
  const values = set(['exclusiveLocks.enabled', true]);
  const usual = (await renderChart({ values }))[name];
  expect(JSON.stringify(usual)).toContain('"last-delete"');
  for (const flags of [[], ['--set=webhook.etcdOnly=false']]) {
    const rendered = await renderUnseen('--set=exclusiveLocks.enabled=true', ...flags);
    expect(parseObjects(rendered)[name]).toEqual(usual);
  }
  const old = await renderChart({ values, kubernetes: '1.29.0' });
  expect(JSON.stringify(old[name])).not.toContain('matchConditions');
});
