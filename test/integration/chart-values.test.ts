import { describe, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { renderNotes } from '../deploy/chart-notes.ts';
import { renderChart, type Values } from '../deploy/installations.ts';
import { findOnly } from '../deploy/manifests.ts';
import { workload } from '../deploy/pods.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';

const helm = await findHelmBinary();

const render = async (values: Values) => Object.values(await renderChart(helm, { values }));
const renderDeployment = async (values: Values) => findOnly(await render(values), 'Deployment');
const withPod = (pod: object) => ({ spec: { template: { spec: pod } } });

describe('values for the pod', () => {
  test.each([
    ['self', []],
    ['secret', [{ name: 'tls' }]],
  ])('are appended to its own lists, with the certificate source %s', async (source, ownVolumes) => {
    const variable = { name: 'OTEL_EXPORTER_OTLP_ENDPOINT', value: 'http://collector:4318' };
    const envFrom = [{ secretRef: { name: 'tracing' } }];
    const volume = { name: 'ca', configMap: { name: 'ca' } };
    const mount = { name: 'ca', mountPath: '/ca' };
    const sidecar = { name: 'proxy', image: 'proxy:1' };
    const initContainers = [{ name: 'setup', image: 'setup:1' }];
    const deployment = await renderDeployment({
      certificate: { source },
      extraEnv: [variable],
      extraEnvFrom: envFrom,
      extraVolumes: [volume],
      extraVolumeMounts: [mount],
      extraContainers: [sidecar],
      extraInitContainers: initContainers,
    });
    const env = [{ name: 'POD_NAME' }, { name: 'POD_NAMESPACE' }, variable];
    const containers = [{ name: 'etcd-guard', env, envFrom, volumeMounts: [...ownVolumes, mount] }, sidecar];
    expect(deployment).toMatchObject(withPod({ containers, initContainers, volumes: [...ownVolumes, volume] }));
  });

  test.each([false, true])('set its fields, also to false and 0, with hostNetwork %s', async (enabled) => {
    const pod = {
      automountServiceAccountToken: false,
      dnsConfig: { nameservers: ['192.0.2.53'] },
      dnsPolicy: 'None',
      hostAliases: [{ ip: '192.0.2.1', hostnames: ['etcd'] }],
      hostUsers: false,
      runtimeClassName: 'gvisor',
      schedulerName: 'other',
      terminationGracePeriodSeconds: 90,
    };
    const deployment = await renderDeployment({ ...pod, revisionHistoryLimit: 0, hostNetwork: { enabled } });
    expect(deployment).toMatchObject(withPod(pod));
    expect(deployment).toHaveProperty('spec.revisionHistoryLimit', 0);
  });

  test('change the settings that they name, and keep the others and those of components', async () => {
    const deployment = await renderDeployment({
      metricsAuth: { enabled: true },
      podSecurityContext: { runAsUser: 1_000_680_000, runAsGroup: 0, fsGroup: 2000 },
      containerSecurityContext: { readOnlyRootFilesystem: false },
      livenessProbe: { initialDelaySeconds: 30 },
      readinessProbe: { timeoutSeconds: 9 },
      strategy: { rollingUpdate: { maxSurge: '50%' } },
    });
    const securityContext = { runAsUser: 1_000_680_000, runAsGroup: 0, fsGroup: 2000, runAsNonRoot: true };
    const container = {
      securityContext: { readOnlyRootFilesystem: false, capabilities: { drop: ['ALL'] } },
      livenessProbe: { initialDelaySeconds: 30, httpGet: { path: '/healthz', scheme: 'HTTPS' } },
      readinessProbe: { timeoutSeconds: 9, httpGet: { path: '/readyz', scheme: 'HTTPS' } },
    };
    expect(deployment).toMatchObject(withPod({ securityContext, containers: [container] }));
    expect(deployment).toHaveProperty('spec.strategy.rollingUpdate', { maxSurge: '50%', maxUnavailable: 0 });
  });
});

describe('a value that contradicts a default', () => {
  test('strategy.type=Recreate removes the settings of a rolling update', async () => {
    const deployment = await renderDeployment({ strategy: { type: 'Recreate' } });
    expect(deployment).toHaveProperty('spec.strategy', { type: 'Recreate' });
  });

  test.each([
    ['livenessProbe', { tcpSocket: { port: 'https' } }],
    ['readinessProbe', { exec: { command: ['/probe'] } }],
  ])('%s with the handler %j removes httpGet, and keeps the timing', async (name, handler) => {
    const deployment = await renderDeployment({ [name]: handler });
    const probe = `spec.template.spec.containers.0.${name}`;
    expect(deployment).toMatchObject(withPod({ containers: [{ [name]: handler }] }));
    expect(deployment).toHaveProperty(`${probe}.periodSeconds`);
    expect(deployment).not.toHaveProperty(`${probe}.httpGet`);
  });
});

describe('the value networkPolicy.metricsFrom', () => {
  test('lists who may reach the metrics port, and leaves the webhook port open', async () => {
    const metricsFrom = [{ namespaceSelector: {}, podSelector: { matchLabels: { app: 'alloy' } } }];
    const policy = findOnly(await render({ networkPolicy: { metricsFrom } }), 'NetworkPolicy');
    expect(policy).toHaveProperty('spec.ingress', [
      { ports: [{ port: 'https', protocol: 'TCP' }] },
      { ports: [{ port: 'metrics', protocol: 'TCP' }], from: metricsFrom },
    ]);
  });

  test('must not be empty, which Kubernetes would read as everyone', async () => {
    await expect(render({ networkPolicy: { metricsFrom: [] } })).rejects.toThrow(/metricsFrom.*(minItems|at least 1)/);
  });
});

describe('the value affinity', () => {
  const AFFINITY = 'spec.template.spec.affinity';

  test.each([null, { nodeAffinity: {} }])('%j keeps the default anti-affinity', async (affinity) => {
    const { pod } = workload(await renderDeployment({ affinity }));
    expect(pod.affinity).toHaveProperty('podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution.length', 2);
  });

  test.each([{}, { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'rack' }] }])(
    'with the podAntiAffinity %j replaces it',
    async (podAntiAffinity) => {
      expect(await renderDeployment({ affinity: { podAntiAffinity } })).toHaveProperty(AFFINITY, { podAntiAffinity });
    },
  );

  test('with the podAntiAffinity null has none', async () => {
    expect(await renderDeployment({ affinity: { podAntiAffinity: null } })).toHaveProperty(AFFINITY, null);
  });
});

test("an object's own annotations win over the common ones, and reach no other object", async () => {
  const objects = await render({
    commonAnnotations: { for: 'all' },
    deploymentAnnotations: { for: 'Deployment' },
    serviceAnnotations: { for: 'Service' },
    serviceAccountAnnotations: { for: 'ServiceAccount' },
  });
  for (const { kind, metadata } of objects) {
    expect(metadata.annotations?.['for']).toBe(
      ['Deployment', 'Service', 'ServiceAccount'].includes(kind) ? kind : 'all',
    );
  }
});

test("commonLabels and podAnnotations replace the chart's own keys, instead of repeating them", async () => {
  const enabled = { enabled: true };
  const features = { dashboard: enabled, monitoring: enabled, exclusiveLocks: enabled, injection: enabled };
  const keys = (await render(features)).flatMap(({ metadata }) => Object.keys(metadata.labels ?? {}));
  const commonLabels = Object.fromEntries(
    keys.flatMap((key) => (key === 'app.kubernetes.io/name' ? [] : [[key, 'mine']])),
  );
  const podAnnotations = { 'kubectl.kubernetes.io/default-container': 'proxy' };
  expect(commonLabels).toHaveProperty(['app.kubernetes.io/managed-by']);

  // The parser rejects a repeated key.
  const objects = await render({ ...features, commonLabels, podAnnotations });
  for (const { metadata } of objects) expect(metadata.labels).toMatchObject(commonLabels);
  expect(findOnly(objects, 'Deployment')).toHaveProperty('spec.template.metadata.annotations', podAnnotations);
});

describe('null', () => {
  test.each([
    'failurePolicy',
    'replicaCount',
    'autoProtect',
    'autoProtect.enabled',
    'autoProtect.deletionProtection',
    'image.repository',
    'webhook.port',
    'certificate.source',
    'certificate.secretName',
    'crds.enabled',
    'crds.keep',
    'networkPolicy.enabled',
    'podDisruptionBudget.enabled',
    'controlPlane.enabled',
    'hostNetwork.enabled',
  ])('is rejected for %s, with a message that names the value', async (value) => {
    const [name, group = ''] = value.split('.').toReversed();
    await expect(renderChart(helm, { set: [`${value}=null`] })).rejects.toThrow(
      `at '${group && `/${group}`}': missing property '${name}'`,
    );
  });

  test('is accepted where values.yaml has it, and where it changes nothing', async () => {
    const values = {
      revisionHistoryLimit: null,
      terminationGracePeriodSeconds: null,
      hostUsers: null,
      automountServiceAccountToken: null,
      resources: { limits: { cpu: null } },
      webhook: { etcdOnly: null },
      autoProtect: { secrets: null },
    };
    expect(await render(values)).toEqual(await render({}));
  });
});

test.each([
  [[], "NeedsSecrets, and\nkeeps only the cluster's data."],
  [['--set=autoProtect.deletionProtection=false'], 'NeedsSecrets, and\nthe cluster is not protected.'],
])('with %j, the notes say what an etcd cluster with credentials gets', async (flags, text) => {
  const notes = await renderNotes(...flags);
  expect(notes).toContain("protects its leader and its quorum by reading\netcd's metrics");
  expect(notes).toContain(text);
});

test('the PodDisruptionBudget can be replaced by extra objects, given as maps or as text', async () => {
  const budget = { apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', metadata: { name: 'my-{{ .Release.Name }}' } };
  const extraObjects = [budget, stringify({ apiVersion: 'v1', kind: 'Secret', metadata: { name: 'tracing' } })];
  const objects = await render({ podDisruptionBudget: { enabled: false }, extraObjects });
  expect(findOnly(objects, 'PodDisruptionBudget').metadata.name).toBe('my-etcd-guard');
  expect(findOnly(objects, 'Secret').metadata.name).toBe('tracing');
});

describe('with hostNetwork', () => {
  test.each([
    [{}, [10_443, 10_080]],
    [{ port: 9443, metricsPort: 9080 }, [9443, 9080]],
  ])('%j gives the ports %j, whatever webhook.port is', async (values, ports) => {
    const { container } = workload(
      await renderDeployment({ webhook: { port: 10_260 }, hostNetwork: { enabled: true, ...values } }),
    );
    expect(container.args.slice(1, 3)).toEqual([`--listen=:${ports[0]}`, `--metrics-listen=:${ports[1]}`]);
    expect(container.ports.map(({ containerPort }) => containerPort)).toEqual(ports);
  });

  test.each([
    [10_260, true],
    [10_443, false],
    [10_250, false],
  ])('webhook.port %d makes the notes advise hostNetwork.port: %s', async (port, isAdvised) => {
    const notes = await renderNotes(`--set=webhook.port=${port},hostNetwork.enabled=true`);
    expect(notes.includes(`--set hostNetwork.port=${port}`)).toBe(isAdvised);
  });
});
