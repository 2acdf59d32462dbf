import { evaluate } from '@marcbachmann/cel-js';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse as parseYaml } from 'yaml';
import { z } from 'zod';
import packageJson from '../../package.json' with { type: 'json' };
import { PATHS } from '../../src/webhook/admission/review-handler.ts';
import { parseWebhookScope, findNamespaceGap } from '../../src/kubernetes/guards/protection.ts';
import { parseConfig } from '../../src/cli/options.ts';
import { PROTECTED, webhookConfiguration, WEBHOOK } from '../harness/guard/admission-webhook.ts';
import { readContainerEnvironment } from '../harness/processes/container-environment.ts';
import {
  deployFiles,
  readKustomization,
  listKustomizations,
  findOnly,
  parseObjects,
  readOwnObjects,
  ROOT,
} from './manifests.ts';
import { parseBytes, workload } from './pods.ts';

const readText = (name: string): string => readFileSync(join(ROOT, name), 'utf8');

const guardObjects = readOwnObjects(readKustomization('webhook'));
const guard = workload(findOnly(guardObjects, 'Deployment'));
const guardLabels = { 'app.kubernetes.io/name': 'etcd-guard' };

const etcdObjects = readOwnObjects(readKustomization('etcd'));
const etcd = workload(findOnly(etcdObjects, 'StatefulSet'));

const selectorSchema = z.object({ matchLabels: z.record(z.string(), z.string()) });
const portsSchema = z.array(z.object({ name: z.string(), port: z.number(), targetPort: z.string().optional() }));
const webhook = z.record(z.string(), z.unknown());
const webhooksSchema = z.object({ webhooks: z.tuple([webhook]) });

function containerPorts({ container }: typeof guard): Readonly<Record<string, number>> {
  return Object.fromEntries(container.ports.map((port) => [port.name, port.containerPort]));
}

describe('the deploy folder', () => {
  const files = deployFiles();
  const all = listKustomizations();

  /** Files that people apply by hand, as their first lines say. */
  const BY_HAND = ['etcd/components/tls/certificates.yaml', 'example-prometheus.yaml'];

  const named = all.flatMap(({ path, ...one }) =>
    [...one.resources, ...one.patches, ...one.patchesJson6902].flatMap((entry) => {
      const name = typeof entry === 'string' ? entry : entry.path;
      return name === undefined ? [] : [join(path, name)];
    }),
  );

  test('has every manifest listed in a kustomization, and no listed file is missing', () => {
    const manifests = files.filter((file) => file.endsWith('.yaml') && !file.endsWith('kustomization.yaml'));
    const folders = new Set(all.map(({ path }) => path));
    const namedFiles = named.filter((name) => !folders.has(name));
    expect(new Set([...namedFiles, ...BY_HAND])).toEqual(new Set(manifests));
  });

  test('has kustomizations that refer only to each other', () => {
    const kinds = new Map(all.map(({ path, kind }) => [path, kind]));
    const bases = all.flatMap(({ path, resources, bases: old }) =>
      [...resources, ...old].filter((name) => !name.endsWith('.yaml')).map((name) => join(path, name)),
    );
    const components = all.flatMap(({ path, components: some }) => some.map((name) => join(path, name)));
    expect(bases.map((path) => kinds.get(path))).toEqual(bases.map(() => 'Kustomization'));
    expect(components.map((path) => kinds.get(path))).toEqual(components.map(() => 'Component'));
  });

  test('sets the image tag of etcd only in its kustomization', () => {
    expect(etcd.container.image).toBe(readKustomization('etcd').images[0]?.name);
  });

  test.each(['webhook', 'etcd'])('has the same image tag in %s and in the component private-registry', (path) => {
    const [image] = readKustomization(path).images;
    const replaced = readKustomization('components/private-registry').images.find(({ name }) => name === image?.name);
    expect(replaced?.newTag).toBe(image?.newTag);
  });
});

describe('the Deployment of etcd-guard', () => {
  test('has valid arguments, and listens on its declared ports', () => {
    expect(parseConfig(guard.container.args)).toMatchObject({
      command: 'serve',
      guards: { kind: 'cluster', kubeconfig: null },
      listen: { host: null, port: containerPorts(guard)['https'] },
      metricsListen: { host: null, port: containerPorts(guard)['metrics'] },
      // Its certificate is its own, under the names that 20-rbac.yaml grants.
      tls: null,
      certificate: {
        secret: 'etcd-guard-tls',
        configuration: 'etcd-guard',
        service: 'etcd-guard',
      },
      shutdownDelayMs: 10_000,
    });
  });

  test('is probed on a port that it declares', () => {
    const { readinessProbe, livenessProbe } = guard.container;
    expect(readinessProbe.httpGet).toEqual({ path: '/readyz', port: 'metrics' });
    expect(livenessProbe.httpGet).toEqual({ path: '/healthz', port: 'metrics' });
  });

  test('has a grace period that covers the shutdown delay and 20 s for requests in flight', () => {
    expect(guard.pod.terminationGracePeriodSeconds).toBeGreaterThanOrEqual(10 + 20);
  });

  test('meets the Pod Security level "restricted"', () => {
    expect(guard.pod.securityContext).toEqual({
      runAsNonRoot: true,
      runAsUser: 65532,
      runAsGroup: 65532,
      seccompProfile: { type: 'RuntimeDefault' },
    });
    expect(guard.container.securityContext).toEqual({
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
    });
    const { labels } = findOnly(guardObjects, 'Namespace').metadata;
    expect(labels).toMatchObject({ 'pod-security.kubernetes.io/enforce': 'restricted' });
  });

  test("has a memory limit that covers Node's heap and the memory outside it", () => {
    const { requests, limits } = guard.container.resources;
    const heap = /--max-old-space-size=(\d+)/.exec(readContainerEnvironment()['NODE_OPTIONS'] ?? '');
    const besides = parseBytes(limits.memory) - parseBytes(`${heap?.[1]}Mi`);
    // The young generation, code, sockets and TLS of hundreds of clusters.
    expect(besides).toBeGreaterThanOrEqual(parseBytes('96Mi'));
    expect(parseBytes(limits.memory)).toBeGreaterThanOrEqual(2 * parseBytes(requests.memory));
  });

  test('has two replicas, of which a drain keeps one and an upgrade keeps both', () => {
    expect(guard.spec.replicas).toBe(2);
    expect(guard.spec['strategy']).toEqual({
      type: 'RollingUpdate',
      rollingUpdate: { maxUnavailable: 0, maxSurge: 1 },
    });
    expect(findOnly(guardObjects, 'PodDisruptionBudget').spec).toEqual({
      maxUnavailable: 1,
      unhealthyPodEvictionPolicy: 'AlwaysAllow',
      selector: { matchLabels: guardLabels },
    });
  });

  test('has a quota for its priority class that leaves room for an upgrade', () => {
    const quota = findOnly(guardObjects, 'ResourceQuota').spec;
    const { hard } = z.object({ hard: z.object({ pods: z.string() }) }).parse(quota);
    expect(Number(hard.pods)).toBeGreaterThan(guard.spec.replicas + 1);
    expect(JSON.stringify(quota)).toContain(String(guard.pod['priorityClassName']));
  });
});

test.each(['not-ready', 'unreachable'])("etcd-guard's pods tolerate a node that is %s for only 30 s", (taint) => {
  expect(guard.pod['tolerations']).toContainEqual({
    key: `node.kubernetes.io/${taint}`,
    operator: 'Exists',
    effect: 'NoExecute',
    tolerationSeconds: 30,
  });
});

describe('the objects that refer to etcd-guard', () => {
  const ports = containerPorts(guard);
  const service = findOnly(guardObjects, 'Service');
  const servicePorts = portsSchema.parse(service.spec?.['ports']);

  test('select its pods', () => {
    expect(guard.spec.selector.matchLabels).toEqual(guardLabels);
    expect(guard.spec.template.metadata.labels).toEqual(guardLabels);
    expect(service.spec?.['selector']).toEqual(guardLabels);
    const policy = findOnly(guardObjects, 'NetworkPolicy').spec;
    expect(selectorSchema.parse(policy?.['podSelector']).matchLabels).toEqual(guardLabels);
    const monitor = findOnly(readOwnObjects(readKustomization('webhook/components/monitoring')), 'PodMonitor');
    expect(selectorSchema.parse(monitor.spec?.['selector']).matchLabels).toEqual(guardLabels);
  });

  test('name ports that it declares', () => {
    expect(servicePorts).toEqual([
      { name: 'https', port: 443, targetPort: 'https' },
      { name: 'metrics', port: 8080, targetPort: 'metrics' },
    ]);
    expect(Object.keys(ports)).toEqual(['https', 'metrics']);
    const policy = JSON.stringify(findOnly(guardObjects, 'NetworkPolicy').spec?.['ingress']);
    const named = [...policy.matchAll(/"port":"(\w+)"/g)].map(([, name]) => name);
    expect(named).toEqual(['https', 'metrics']);
  });

  test('include a PodMonitor with fields that the Prometheus operator knows', () => {
    const schema = z.strictObject({
      selector: z.strictObject({ matchLabels: z.record(z.string(), z.string()) }),
      podMetricsEndpoints: z.tuple([
        z.strictObject({
          port: z.enum(Object.keys(ports)),
          path: z.literal('/metrics'),
          interval: z.string().regex(/^\d+s$/),
          honorLabels: z.literal(true),
          relabelings: z.array(
            z.strictObject({ action: z.string(), targetLabel: z.string(), replacement: z.string() }),
          ),
        }),
      ]),
    });
    const monitor = findOnly(readOwnObjects(readKustomization('webhook/components/monitoring')), 'PodMonitor');
    expect(monitor.apiVersion).toBe('monitoring.coreos.com/v1');
    expect(() => schema.parse(monitor.spec)).not.toThrow();
  });

  test('allow egress to any port and namespace, also beside a narrower policy', () => {
    const { spec } = findOnly(guardObjects, 'NetworkPolicy');
    expect(spec?.['policyTypes']).toContain('Egress');
    expect(spec?.['egress']).toEqual([{}]);
  });
});

describe('the webhook configuration', () => {
  const configuration = findOnly(guardObjects, 'ValidatingWebhookConfiguration');
  const [shipped, ofStatefulSets, ofClaims, advice, ...others] = z
    .object({ webhooks: z.tuple([webhook, webhook, webhook, webhook], webhook) })
    .parse(configuration).webhooks;
  const [tested] = webhooksSchema.parse(webhookConfiguration(8443, 'pem')).webhooks;

  test('matches the one that the tests register, except for its address, namespaces and conditions', () => {
    const { clientConfig, namespaceSelector, matchPolicy, ...rest } = shipped;
    expect(rest).toEqual({
      ...tested,
      matchConditions: expect.any(Array),
      clientConfig: undefined,
      namespaceSelector: undefined,
    });
    expect(rest['name']).toBe(WEBHOOK);
    expect(rest['admissionReviewVersions']).toEqual(['v1']);
    expect(matchPolicy).toBe('Equivalent');
    expect(clientConfig).toEqual({
      service: { name: 'etcd-guard', namespace: 'etcd-guard', path: '/validate', port: 443 },
    });
    expect(namespaceSelector).toEqual({
      matchExpressions: [
        { key: 'etcd-guard.io/protect', operator: 'In', values: ['enabled', 'auto'] },
        { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: ['etcd-guard'] },
      ],
    });
  });

  test('reviews StatefulSets in the same namespaces, and allows changes while etcd-guard is down', () => {
    const { namespaceSelector, failurePolicy, clientConfig } = ofStatefulSets;
    expect(namespaceSelector).toEqual(shipped.namespaceSelector);
    expect(failurePolicy).toBe('Ignore');
    expect(clientConfig).toMatchObject({ service: { path: PATHS.statefulSets } });
  });

  test('reviews PVCs in the same namespaces, and fails closed for those of etcd', () => {
    expect(ofClaims).toMatchObject({
      clientConfig: { service: { path: PATHS.claims } },
      namespaceSelector: shipped.namespaceSelector,
      rules: [{ operations: ['DELETE'], resources: ['persistentvolumeclaims'] }],
      matchConditions: [{ name: 'waits-for-guard' }],
      failurePolicy: 'Fail',
    });
  });

  test('has a second half for pods and one for PVCs, which fail open, and no other webhook', () => {
    expect(others).toEqual(
      [shipped, ofClaims].map((one) => ({
        ...one,
        name: `other-${String(one['name'])}`,
        failurePolicy: 'Ignore',
        matchConditions: expect.any(Array),
      })),
    );
  });

  test.each([
    ['enabled', null],
    ['auto', null],
    ['disabled', 'kubectl label namespace shop --overwrite etcd-guard.io/protect=enabled'],
  ])('makes etcd-guard advise for a namespace labelled %s: %s', (value, command) => {
    const object = {
      ...configuration,
      metadata: { name: 'etcd-guard', uid: '', resourceVersion: '' },
    };
    const labels = { 'etcd-guard.io/protect': value };
    const found = findNamespaceGap(parseWebhookScope(object, 'etcd-guard'), {
      name: 'shop',
      labels,
    });
    expect(found?.message.split(': ').at(-1) ?? null).toBe(command);
  });

  test('sends EtcdGuards and ExclusiveLocks for advice, and blocks nothing while etcd-guard is down', () => {
    expect(advice).toMatchObject({
      clientConfig: { service: { path: PATHS.advice } },
      rules: [{ resources: ['etcdguards', 'exclusivelocks'] }],
      failurePolicy: 'Ignore',
      sideEffects: 'None',
    });
  });

  test("never covers etcd-guard's own namespace", () => {
    const { name, labels } = findOnly(guardObjects, 'Namespace').metadata;
    const exclusion = { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: [name] };
    for (const { namespaceSelector } of [shipped, ofStatefulSets, ofClaims, ...others]) {
      expect(namespaceSelector).toEqual({ matchExpressions: expect.arrayContaining([exclusion]) });
    }
    expect(labels).not.toHaveProperty('etcd-guard.io/protect');
  });
});

function buildPod(image: string, sidecar?: string) {
  return {
    spec: {
      containers: [{ name: 'etcd', image }],
      ...(sidecar !== undefined && { initContainers: [{ name: 'backup', image: sidecar }] }),
    },
  };
}

function podWithDeadline(activeDeadlineSeconds: number) {
  return { spec: { ...buildPod('a').spec, activeDeadlineSeconds } };
}

describe('the component restarts', () => {
  const addition = z.object({ value: z.object({ expression: z.string() }) });
  const [expression = ''] = z
    .array(z.unknown())
    .parse(readYaml('deploy/webhook/components/restarts/webhook.yaml'))
    .flatMap((operation) => addition.safeParse(operation).data?.value.expression ?? []);

  test.each([
    ['labels', {}, buildPod('a'), buildPod('a'), false],
    ['another image', {}, buildPod('a'), buildPod('b'), true],
    ['another sidecar image', {}, buildPod('a', 'x'), buildPod('a', 'y'), true],
    ['a resize', { subResource: 'resize' }, buildPod('a'), buildPod('a'), true],
    ['a deadline', {}, buildPod('a'), podWithDeadline(60), true],
    ['an earlier deadline', {}, podWithDeadline(60), podWithDeadline(5), true],
    ['an unchanged deadline', {}, podWithDeadline(60), podWithDeadline(60), false],
  ])('reviews an update with %s: %s', (_name, request, oldObject, object, asked) => {
    expect(evaluate(expression, { request: { operation: 'UPDATE', ...request }, oldObject, object })).toBe(asked);
  });
});

describe('etcd', () => {
  const labels = { 'app.kubernetes.io/name': 'etcd' };
  const { env } = etcd.container;

  test('is in a protected namespace, and its EtcdGuard selects its pods', () => {
    expect(findOnly(etcdObjects, 'Namespace').metadata.labels).toMatchObject(PROTECTED);
    expect(findOnly(etcdObjects, 'EtcdGuard').spec).toEqual({
      selector: { matchLabels: labels },
      members: { port: containerPorts(etcd)['client'] },
    });
    expect(etcd.spec.template.metadata.labels).toEqual(labels);
    expect(etcd.spec.selector.matchLabels).toEqual(labels);
  });

  test('starts all members at once, and finds them before they are ready', () => {
    expect(etcd.spec['podManagementPolicy']).toBe('Parallel');
    expect(findOnly(etcdObjects, 'Service', 'etcd').spec).toMatchObject({
      clusterIP: 'None',
      publishNotReadyAddresses: true,
      selector: labels,
    });
    expect(etcd.spec['serviceName']).toBe('etcd');
    expect(findOnly(etcdObjects, 'Service', 'etcd-client').spec).toMatchObject({ selector: labels });
  });

  test('has apiVersion and kind in its PVC template, without which Argo CD reports it OutOfSync', () => {
    expect(etcd.spec['volumeClaimTemplates']).toMatchObject([{ apiVersion: 'v1', kind: 'PersistentVolumeClaim' }]);
  });

  test('has no environment variable that refers to a later one', () => {
    const seen = new Set<string>();
    for (const { name, value = '' } of env) {
      for (const [, used = ''] of value.matchAll(/\$\((\w+)\)/g)) expect(seen).toContain(used);
      seen.add(name);
    }
  });

  test('lists as many initial members as there are replicas', () => {
    const initial = env.find(({ name }) => name === 'ETCD_INITIAL_CLUSTER')?.value ?? '';
    const ordinals = initial.split(',').map((member) => member.split('=')[0]);
    const replicas = Array.from({ length: etcd.spec.replicas }, (_, ordinal) => `etcd-${ordinal}`);
    expect(ordinals).toEqual(replicas);
  });

  test('meets the Pod Security level "restricted"', () => {
    expect(etcd.pod.securityContext).toMatchObject({
      runAsNonRoot: true,
      seccompProfile: { type: 'RuntimeDefault' },
    });
    expect(etcd.container.securityContext).toEqual(guard.container.securityContext);
    expect(etcd.container.command).toEqual(['etcd']);
  });

  test('is not restarted when the quorum is lost', () => {
    expect(etcd.container.livenessProbe.httpGet.path).not.toContain('health');
    expect(etcd.container.readinessProbe.httpGet).toEqual({
      path: '/health?exclude=NOSPACE',
      port: 'metrics',
    });
  });
});

describe('the image', () => {
  const dockerfile = readText('Dockerfile');

  test('has the environment of node.env', () => {
    const wanted = readText('deploy/webhook/node.env')
      .split('\n')
      .filter((line) => /^\w/.test(line))
      .map((line) => line.replace(/=(.* .*)$/, '="$1"'));
    expect(wanted.length).toBeGreaterThan(0);
    for (const line of wanted) expect(dockerfile).toContain(line);
  });

  test('pins Node by version and the runtime by digest, and lets both be replaced', () => {
    expect(dockerfile).toMatch(/^ARG NODE_IMAGE=\S+:\d+\.\d+\.\d+-[\w-]+(@sha256:[0-9a-f]{64})?$/m);
    expect(dockerfile).toMatch(/^ARG RUNTIME_IMAGE=\S+@sha256:[0-9a-f]{64}$/m);
  });

  test('takes Node and its libraries from Debian 13', () => {
    expect(dockerfile).toMatch(/^ARG NODE_IMAGE=\S+-trixie-slim\b/m);
    expect(dockerfile).toMatch(/^ARG RUNTIME_IMAGE=\S+\/cc-debian13:/m);
  });

  test("has the release line of Node that the tests run on, and the package's version", () => {
    const [line] = packageJson.devDependencies.node.split('.');
    expect(dockerfile).toContain(`/node:${line}.`);
    expect(dockerfile).toContain(`ARG VERSION=${packageJson.version}\n`);
    expect(readKustomization('webhook').images).toEqual([{ name: 'etcd-guard', newTag: packageJson.version }]);
  });

  test.each(['README.md', 'docs/tutorial.md'])("is tagged with the package's version in %s", (page) => {
    const tags = Array.from(readText(page).matchAll(/\betcd-guard:(\d[\w.-]*\w)/g), ([, tag]) => tag);
    expect(tags.length).toBeGreaterThan(0);
    expect(new Set(tags)).toEqual(new Set([packageJson.version]));
  });

  test('runs as the user that the Deployment asks for', () => {
    const { runAsUser, runAsGroup } = guard.pod.securityContext;
    expect(dockerfile).toContain(`\nUSER ${String(runAsUser)}:${String(runAsGroup)}\n`);
  });

  test('is built from exactly the files that .dockerignore allows', () => {
    const allowed = readText('.dockerignore')
      .split('\n')
      .filter((line) => line.startsWith('!'))
      .map((line) => line.slice(1));
    const copied = [...dockerfile.matchAll(/^COPY (?!--from)(.+) \S+$/gm)].flatMap(([, names = '']) =>
      names.split(' '),
    );
    // `minikube image build` reads the Dockerfile from the context, too.
    expect(new Set(allowed)).toEqual(new Set(['Dockerfile', ...copied]));
  });
});

describe('the roles for users', () => {
  test('give read access to all who may view a namespace, and write access to nobody by default', () => {
    const view = findOnly(guardObjects, 'ClusterRole', 'etcd-guard-view');
    const edit = findOnly(guardObjects, 'ClusterRole', 'etcd-guard-edit');
    expect(Object.keys(view.metadata.labels ?? {}).toSorted()).toEqual(
      ['admin', 'edit', 'view'].map((name) => `rbac.authorization.k8s.io/aggregate-to-${name}`),
    );
    expect(view['rules']).toMatchObject([{ verbs: ['get', 'list', 'watch'] }]);
    expect(edit.metadata.labels).toBeUndefined();
  });
});

describe('the operating guide', () => {
  const roleSchema = z.object({ kind: z.string(), name: z.string() });
  const rulesSchema = z.array(
    z.strictObject({
      apiGroups: z.tuple([z.string()]),
      resources: z.array(z.string()),
      resourceNames: z.array(z.string()).default([]),
      verbs: z.array(z.string()),
    }),
  );

  test('gives a reason for each permission of 20-rbac.yaml, and lists no others', () => {
    const objects = parseObjects(readText('deploy/webhook/20-rbac.yaml'));
    const bound = objects
      .filter(({ kind }) => kind.endsWith('RoleBinding'))
      .map(({ roleRef }) => roleSchema.parse(roleRef));
    const granted = objects
      .filter(({ kind, metadata: { name } }) => bound.some((role) => role.kind === kind && role.name === name))
      .flatMap(({ rules, metadata }) =>
        rulesSchema.parse(rules).flatMap(({ apiGroups: [group], resources, resourceNames, verbs }) =>
          resources.flatMap((resource) => {
            const type = group === '' ? resource : `${resource}.${group}`;
            const what = [type, ...(resourceNames.length > 0 ? [resourceNames.join(', ')] : [])];
            return verbs.map((verb) => `| ${metadata.namespace ?? 'cluster'} | \`${what.join(': ')}\` | ${verb} |`);
          }),
        ),
      );
    const [, section = ''] = /## Permissions\n([\s\S]+?)\n## /.exec(readText('docs/operate/security.md')) ?? [];
    const rows = [...section.matchAll(/^(\| [\w-]+ \| `.+?` \|) ([\w, ]+) \| (.+) \|$/gm)];
    const documented = rows.flatMap(([, what, verbs = '']) => verbs.split(', ').map((verb) => `${what} ${verb} |`));
    expect(documented.toSorted()).toEqual(granted.toSorted());
    for (const [, , , why = ''] of rows) expect(why.trim().length).toBeGreaterThan(10);
  });
});

function readYaml(name: string): unknown {
  return parseYaml(readText(name));
}
