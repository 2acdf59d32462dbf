import { execa } from 'execa';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { parseConfig } from '../../src/cli/options.ts';
import { COMPONENTS } from '../deploy/installations.ts';
import {
  DEPLOY,
  listKustomizations,
  parseObjects,
  findOnly,
  render,
  renderTogether,
  ROOT,
  type Manifest,
} from '../deploy/manifests.ts';
import { workload } from '../deploy/pods.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { NO_SERVICE_ADDRESSES, startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { casesOnce, describeOnce } from '../harness/runner/once.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { until } from '../harness/processes/until.ts';

const UNINSTALL = join(ROOT, 'scripts/uninstall.sh');
const AS_GUARD = '--as=system:serviceaccount:etcd-guard:etcd-guard';
/** What the API server says when a webhook that must answer does not. */
const NO_ANSWER = 'failed calling webhook "pods.etcd-guard.io"';
/** The timeout of one stage. */
const STAGE_MS = 240_000;

const itemsSchema = z.object({
  items: z.array(z.looseObject({ metadata: z.record(z.string(), z.unknown()) })),
});

const kubectl = await findCurrentKubectl();

const rendered = new Map<string, Promise<readonly Manifest[]>>();

/** What a folder of deploy/ renders, rendered once. */
function renderPath(path: string): Promise<readonly Manifest[]> {
  const found = rendered.get(path) ?? render(kubectl, join(DEPLOY, path));
  rendered.set(path, found);
  return found;
}

describeOnce('the rendered kustomizations', () => {
  test('of cert-manager serve its certificate, and omit the permissions for a self-managed one', async () => {
    const objects = await renderPath('overlays/webhook/cert-manager');
    const { container, pod } = workload(findOnly(objects, 'Deployment'));
    expect(container.args.slice(-2)).toEqual([
      '--tls-cert=/etc/etcd-guard/tls/tls.crt',
      '--tls-key=/etc/etcd-guard/tls/tls.key',
    ]);
    expect(container.volumeMounts).toEqual([{ name: 'tls', mountPath: '/etc/etcd-guard/tls', readOnly: true }]);
    const serving = findOnly(objects, 'Certificate', 'etcd-guard').spec;
    expect(pod.volumes).toEqual([{ name: 'tls', secret: { secretName: serving?.['secretName'] } }]);
    expect(serving?.['dnsNames']).toContain('etcd-guard.etcd-guard.svc');
    expect(findOnly(objects, 'ValidatingWebhookConfiguration').metadata.annotations).toEqual({
      'cert-manager.io/inject-ca-from': 'etcd-guard/etcd-guard',
    });
    const rights = objects.filter(({ metadata }) => metadata.name === 'etcd-guard-certificate');
    expect(rights).toEqual([]);
    expect(findOnly(objects, 'ClusterRole', 'etcd-guard')).toBeDefined();
  });

  test.each([
    ['webhook', 'Deployment', 'registry.example.com/etcd-guard'],
    ['etcd', 'StatefulSet', 'registry.example.com/etcd'],
  ])('of %s for a private registry name the registry and the pull secret', async (path, kind, image) => {
    const objects = await renderPath(`overlays/${path}/private-registry`);
    const { container, pod } = workload(findOnly(objects, kind));
    expect(container.image.replace(/:[^:]+$/, '')).toBe(image);
    expect(pod.imagePullSecrets).toEqual([{ name: 'registry' }]);
  });

  test('accept the components monitoring, dashboard and secrets', async () => {
    const objects = await renderTogether(
      kubectl,
      ['webhook'],
      ['monitoring', 'dashboard', 'secrets'].map((name) => `webhook/components/${name}`),
    );
    expect(findOnly(objects, 'PodMonitor').metadata.namespace).toBe('etcd-guard');
    expect(findOnly(objects, 'PrometheusRule').metadata.namespace).toBe('etcd-guard');
    expect(findOnly(objects, 'ConfigMap')).toMatchObject({
      metadata: {
        name: 'etcd-guard-dashboard',
        namespace: 'etcd-guard',
        labels: { grafana_dashboard: '1' },
      },
      data: { 'etcd-guard.json': expect.stringContaining('"title": "etcd-guard"') },
    });
    expect(findOnly(objects, 'Role', 'etcd-guard-secrets')).toBeDefined();
  });

  test('with host-network have matching ports, Pod Security level and update strategy', async () => {
    const objects = await renderTogether(kubectl, ['webhook'], ['webhook/components/host-network']);
    const { container, spec, pod } = workload(findOnly(objects, 'Deployment'));
    expect(pod).toMatchObject({ hostNetwork: true, dnsPolicy: 'ClusterFirstWithHostNet' });
    const [https, metrics] = container.ports.map(({ containerPort }) => containerPort);
    expect(parseConfig(container.args)).toMatchObject({
      listen: { port: https },
      metricsListen: { port: metrics },
    });
    expect(spec['strategy']).toMatchObject({ rollingUpdate: { maxUnavailable: 1, maxSurge: 0 } });
    const { labels } = findOnly(objects, 'Namespace').metadata;
    expect(labels).toEqual({
      'pod-security.kubernetes.io/enforce': 'privileged',
      'pod-security.kubernetes.io/warn': 'privileged',
    });
  });

  test('of etcd accept the components tls, five and one-per-node together', async () => {
    const objects = await renderTogether(
      kubectl,
      ['etcd'],
      ['tls', 'five', 'one-per-node'].map((name) => `etcd/components/${name}`),
    );
    const { container, spec, pod } = workload(findOnly(objects, 'StatefulSet'));
    expect(spec.replicas).toBe(5);
    const settings = expandVariables(container.env, 'etcd-4');
    expect(settings['ETCD_INITIAL_CLUSTER']?.split(',')).toHaveLength(5);
    const urls = Object.entries(settings).filter(([name]) => name.endsWith('_URLS'));
    expect(urls.filter(([, url]) => !url.startsWith('https://'))).toEqual([
      ['ETCD_LISTEN_METRICS_URLS', 'http://0.0.0.0:2381'],
    ]);
    // Each file in etcd's settings must be on a mounted volume.
    const files = Object.entries(settings).filter(([name]) => name.endsWith('_FILE'));
    expect(files).toHaveLength(6);
    for (const [, file] of files) {
      expect(container.volumeMounts.some(({ mountPath }) => file.startsWith(`${mountPath}/`))).toBe(true);
    }
    expect(pod.volumes).toMatchObject([
      { name: 'server-tls', secret: { secretName: 'etcd-server-tls' } },
      { name: 'peer-tls', secret: { secretName: 'etcd-peer-tls' } },
    ]);
    expect(JSON.stringify(pod.affinity)).toContain('requiredDuringScheduling');
    expect(findOnly(objects, 'EtcdGuard').spec).toMatchObject({
      members: { tls: { secretName: 'etcd-client-tls', serverName: '{pod}.etcd.etcd.svc' } },
    });
    expect(JSON.stringify(findOnly(objects, 'Role', 'etcd-guard-client-tls'))).toContain(
      '"resourceNames":["etcd-client-tls"]',
    );
  });

  test('of etcd accept the permission for other Secrets next to the one for TLS', async () => {
    const copy = await createTemporaryDirectory('my-secrets');
    const component = join(DEPLOY, 'webhook/components/secrets');
    await cp(component, copy.path, { recursive: true });
    // Change the namespace, as the component's instructions say.
    const role = join(copy.path, 'secrets-role.yaml');
    const text = await readFile(role, 'utf8');
    await writeFile(role, text.replaceAll('namespace: default', 'namespace: etcd'));
    const added = ['etcd/components/tls', relative(DEPLOY, copy.path)];
    const objects = await renderTogether(kubectl, ['etcd'], added);
    await copy.remove();
    const roles = objects.filter(({ kind }) => kind === 'Role');
    expect(roles.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`)).toEqual([
      'etcd/etcd-guard-client-tls',
      'etcd/etcd-guard-secrets',
    ]);
  });

  test('create nothing outside the namespace that uninstall.sh does not remove', async () => {
    const { stdout } = await execa(UNINSTALL, ['--dry-run']);
    const names = stdout.split(/\s+/);
    const all = [...COMPONENTS.filter((name) => name !== 'audit-mode' && !name.startsWith('no-')), 'secrets'];
    const objects = await renderTogether(
      kubectl,
      ['webhook'],
      all.map((name) => `webhook/components/${name}`),
    );
    const outside = objects.filter(({ metadata }) => metadata.namespace !== 'etcd-guard');
    expect(outside.length).toBeGreaterThan(0);
    for (const { metadata } of outside) {
      expect(names.some((name) => name.replace('--field-selector=metadata.name=', '') === metadata.name)).toBe(true);
    }
  });
});

interface Variable {
  readonly name: string;
  readonly value?: string | undefined;
}

/** The environment of a pod, with $(…) replaced as the kubelet does. */
function expandVariables(env: readonly Variable[], pod: string): Readonly<Record<string, string>> {
  const values: Record<string, string> = {};
  const fields: Readonly<Record<string, string>> = { ETCD_NAME: pod, POD_NAMESPACE: 'etcd' };
  for (const { name, value } of env) {
    const text = value ?? fields[name] ?? '';
    values[name] = text.replaceAll(/\$\((\w+)\)/g, (reference, used: string) => values[used] ?? reference);
  }
  return values;
}

describeOnce('the StatefulSet’s settings', () => {
  const pods = ['etcd-0', 'etcd-1', 'etcd-2'];
  let directory: TemporaryDirectory;
  const members: ManagedProcess[] = [];

  beforeAll(async () => {
    directory = await createTemporaryDirectory('statefulset');
  });

  afterAll(async () => {
    await Promise.all(members.map((member) => member.kill()));
    await directory.remove();
  });

  test('start a healthy cluster of real etcds, which recognize every setting', async () => {
    const manifest = await readFile(join(DEPLOY, 'etcd/30-statefulset.yaml'), 'utf8');
    const { container } = workload(findOnly(parseObjects(manifest), 'StatefulSet'));
    const etcd = requireBinary('etcd');
    const ports = await Promise.all(
      pods.map(async () => ({
        '2379': await findFreePort(),
        '2380': await findFreePort(),
        '2381': await findFreePort(),
      })),
    );
    // Only the listen and peer addresses differ from those in the pod.
    const onLoopback = (value: string, own: number): string =>
      value.replaceAll(
        /(?:etcd-(\d)\.etcd\.etcd\.svc|0\.0\.0\.0):(2379|2380|2381)/g,
        (_, ordinal: string | undefined, port: '2379' | '2380' | '2381') =>
          `127.0.0.1:${ports[Number(ordinal ?? own)]?.[port]}`,
      );
    for (const [own, pod] of pods.entries()) {
      const settings = Object.entries(expandVariables(container.env, pod)).map(([name, value]) => [
        name,
        name === 'ETCD_DATA_DIR' ? join(directory.path, pod) : onLoopback(value, own),
      ]);
      const env: Record<string, string> = { ...Object.fromEntries(settings), PATH: '/usr/bin' };
      members.push(await ManagedProcess.start(etcd, [], { name: pod, env }));
    }
    const health = ports.map((port) => `http://127.0.0.1:${port['2381']}`);
    for (const url of health) {
      await until(`${url}/health`, async () => (await fetch(`${url}/health`)).ok);
      expect((await fetch(`${url}/metrics`)).status).toBe(200);
    }
    for (const { output } of members) {
      expect(output).toContain('ready to serve client requests');
      // etcd says "unrecognized environment variable" of every ETCD_… that it does not know.
      expect(output).not.toContain('unrecognized');
    }
  });
});

describeOnce('what is copied into the image', () => {
  test('is at most 5 MB compressed', async () => {
    const { stdout } = await execa(
      'tar',
      ['-cf', '-', '-C', dirname(inject('program')), '.', '-C', ROOT, 'LICENSE', 'package.json'],
      { encoding: 'buffer' },
    );
    expect(gzipSync(stdout).length).toBeGreaterThan(100_000);
    expect(gzipSync(stdout).length).toBeLessThan(5_000_000);
  });
});

describe('on a real API server', () => {
  let api: KubeApiserver;
  let directory: TemporaryDirectory;
  const webhook = join(DEPLOY, 'webhook');
  const etcd = join(DEPLOY, 'etcd');

  beforeAll(async () => {
    [api, directory] = await Promise.all([
      startKubeApiserver({ args: NO_SERVICE_ADDRESSES }),
      createTemporaryDirectory('deploy'),
    ]);
    await api.startControllerManager([
      'namespace',
      'deployment',
      'replicaset',
      'statefulset',
      'endpoint',
      'garbagecollector',
      'disruption',
      'resourcequota',
      'pvc-protection',
      'serviceaccount',
    ]);
  }, STAGE_MS);

  afterAll(async () => {
    await api.stop();
    await directory.remove();
  });

  async function runOrFail(...args: readonly string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await api.kubectl(...args);
    if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stderr}`);
    return stdout;
  }

  async function install(): Promise<void> {
    await runOrFail('apply', '-k', webhook);
    await waitForCrds(api);
    await runOrFail('apply', '-k', etcd);
  }

  /** Returns the installed objects of deploy/webhook, without the fields that even a no-op write changes. */
  async function listInstalled(): Promise<readonly unknown[]> {
    const { items } = itemsSchema.parse(JSON.parse(await runOrFail('get', '-k', webhook, '-o', 'json')));
    return items.map(({ metadata, ...rest }) => ({
      ...rest,
      metadata: { ...metadata, resourceVersion: null, managedFields: null },
      status: null,
    }));
  }

  async function uninstall(...args: readonly string[]): Promise<string> {
    const result = await execa(UNINSTALL, args, {
      reject: false,
      env: {
        KUBECTL: `${requireBinary('kubectl', api.binaries)} --kubeconfig=${api.kubeconfig}`,
        HOME: directory.path,
      },
    });
    if (result.exitCode !== 0) throw new Error(`uninstall.sh: ${result.stderr}`);
    return result.stderr;
  }

  /** A Role in the namespace etcd, and a binding of that name for these service accounts. */
  async function grant(name: string, ...accounts: readonly string[]): Promise<void> {
    await runOrFail('create', 'role', name, '-n=etcd', '--verb=get', '--resource=secrets');
    const subjects = accounts.map((account) => `--serviceaccount=${account}`);
    await runOrFail('create', 'rolebinding', name, '-n=etcd', `--role=${name}`, ...subjects);
  }

  /** Waits until the StatefulSet controller has created etcd's pods. No kubelet runs them. */
  async function waitForEtcdPods(): Promise<void> {
    await until('etcd has its three pods', async () => {
      const pods = await runOrFail('get', 'pods', '-n', 'etcd', '-o', 'name');
      return pods.split('\n').length === 3;
    });
  }

  /** A deletion would pass without etcd-guard, because the pod has no node. */
  async function evictPod(): Promise<CommandResult> {
    const path = '/api/v1/namespaces/etcd/pods/etcd-0/eviction';
    return api.kubectlWith(JSON.stringify({ metadata: { name: 'etcd-0' } }), 'create', `--raw=${path}`, '-f', '-');
  }

  /** A deleted webhook configuration is called for a moment longer. */
  async function waitUntilEvictable(): Promise<void> {
    await until('etcd-0 can be evicted', async () => (await evictPod()).exitCode === 0, {
      timeoutMs: 60_000,
    });
  }

  test(
    'two commands install etcd-guard and etcd, and the controllers create the pods',
    async () => {
      await install();
      await until('the guard has its two pods', async () => {
        const pods = await runOrFail('get', 'pods', '-n', 'etcd-guard', '-o', 'name');
        return pods.split('\n').length === 2;
      });
      await waitForEtcdPods();
      const pod = await runOrFail('get', 'pods', '-n', 'etcd-guard', '-o', 'json');
      // The API server filled in the priority, so the PriorityClass exists and the quota allows it.
      expect(pod).toContain('"priority": 2000000000');
    },
    STAGE_MS,
  );

  test('a second apply changes nothing, and keeps the caBundle that was written meanwhile', async () => {
    await runOrFail(
      'patch',
      'validatingwebhookconfiguration',
      'etcd-guard',
      '--type=json',
      '-p',
      JSON.stringify([
        {
          op: 'add',
          path: '/webhooks/0/clientConfig/caBundle',
          value: Buffer.from(api.ca).toString('base64'),
        },
      ]),
    );
    const before = await listInstalled();
    // Compare the objects, because kubectl reports every policy/v1 PodDisruptionBudget as "configured".
    await runOrFail('apply', '-k', webhook);
    expect(await listInstalled()).toEqual(before);
    const configuration = await runOrFail(
      'get',
      'validatingwebhookconfiguration',
      'etcd-guard',
      '-o',
      'jsonpath={.webhooks[0].clientConfig.caBundle}',
    );
    expect(Buffer.from(configuration, 'base64').toString()).toBe(api.ca);
  });

  /** Objects that have passed a dry run. Each is sent once: overlays share most objects, and kubectl is slow. */
  const taken = new Set<string>();
  let readyForDryRuns: Promise<readonly string[]> | undefined;

  /** Gives the kinds that this server has, as kubectl lists them. */
  async function prepareDryRuns(): Promise<readonly string[]> {
    // The namespaces already exist, unless the earlier tests were skipped.
    await Promise.all(
      ['etcd-guard', 'etcd', 'etcd-control-plane'].map((name) => api.kubectl('create', 'namespace', name)),
    );
    return (await runOrFail('api-resources', '--no-headers')).split('\n');
  }

  test.each(listKustomizations())(
    '$path passes a server-side dry run, for the kinds that this server has',
    async ({ path, kind: kindOfFolder }) => {
      const served = await (readyForDryRuns ??= prepareDryRuns());
      const hasKind = ({ apiVersion, kind }: Manifest): boolean =>
        served.some((line) => {
          const words = line.trim().split(/\s+/);
          return words.at(-1) === kind && words.includes(apiVersion);
        });
      const base = path.startsWith('etcd') ? 'etcd' : 'webhook';
      const all =
        kindOfFolder === 'Kustomization' ? await renderPath(path) : await renderTogether(kubectl, [base], [path]);
      const objects = all.filter(hasKind);
      expect(objects.length).toBeGreaterThan(2);
      const items = objects.filter((object) => !taken.has(JSON.stringify(object)));
      if (items.length === 0) return;
      const file = join(directory.path, 'objects.json');
      await writeFile(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
      await runOrFail('apply', '--dry-run=server', '-f', file);
      for (const object of items) taken.add(JSON.stringify(object));
    },
  );

  test.each([
    ['get etcdguards.etcd-guard.io -n etcd'],
    ['list etcdguards.etcd-guard.io -A'],
    ['update etcdguards.etcd-guard.io --subresource=status -n etcd'],
    ['get pods -n etcd'],
    ['list pods -n etcd'],
    ['get nodes'],
    ['list nodes'],
    ['get services -n etcd'],
    ['create events -n etcd'],
    ['patch events -n etcd'],
    ['list events -A'],
    ['get secrets/etcd-guard-tls -n etcd-guard'],
    ['update secrets/etcd-guard-tls -n etcd-guard'],
    ['create secrets -n etcd-guard'],
    ['get validatingwebhookconfigurations/etcd-guard'],
    ['watch validatingwebhookconfigurations/etcd-guard'],
    ['patch validatingwebhookconfigurations/etcd-guard'],
    // Auto-protect's. Its admission policies limit the writes.
    ['patch etcdguards.etcd-guard.io -n etcd'],
    ['delete etcdguards.etcd-guard.io -n etcd'],
    ['create etcdguards.etcd-guard.io -n etcd'],
    ['get configmaps -n kube-system'],
  ])('etcd-guard may %s', async (question) => {
    const { stdout, exitCode } = await api.kubectl('auth', 'can-i', ...question.split(' '), AS_GUARD);
    expect([stdout.trim(), exitCode]).toEqual(['yes', 0]);
  });

  test.each(
    casesOnce<[string]>([
      ['* * -A'],
      ['update etcdguards.etcd-guard.io -n etcd'],
      ['update namespaces'],
      ['delete namespaces'],
      ['delete pods -n etcd'],
      ['create pods -n etcd'],
      ['update pods -n etcd'],
      ['patch pods -n etcd'],
      ['create pods --subresource=eviction -n etcd'],
      ['create pods --subresource=exec -n etcd'],
      ['watch nodes'],
      ['get events -n etcd'],
      ['delete events -n etcd'],
      ['patch nodes'],
      ['delete nodes'],
      ['list secrets -n etcd-guard'],
      ['watch secrets -n etcd-guard'],
      ['get secrets/another -n etcd-guard'],
      ['delete secrets/etcd-guard-tls -n etcd-guard'],
      ['get secrets/etcd-guard-tls -n etcd'],
      ['get secrets/etcd-client-tls -n etcd'],
      ['create secrets -n etcd'],
      ['create secrets -n kube-system'],
      ['patch validatingwebhookconfigurations/another'],
      ['list validatingwebhookconfigurations'],
      ['watch validatingwebhookconfigurations/another'],
      ['update validatingwebhookconfigurations/etcd-guard'],
      ['delete validatingwebhookconfigurations/etcd-guard'],
      ['create validatingwebhookconfigurations'],
      ['patch mutatingwebhookconfigurations/etcd-guard'],
      ['update statefulsets.apps -n etcd'],
      ['list configmaps -n kube-system'],
      ['bind clusterroles'],
      ['escalate clusterroles'],
      ['impersonate users'],
      ['create serviceaccounts --subresource=token -n etcd-guard'],
    ]),
  )('etcd-guard may not %s', async (question) => {
    const { stdout, exitCode } = await api.kubectl('auth', 'can-i', ...question.split(' '), AS_GUARD);
    expect([stdout.trim().replace(/^no .*/, 'no'), exitCode]).toEqual(['no', 1]);
  });

  test(
    'the deletion of the namespace etcd finishes without etcd-guard',
    async () => {
      await runOrFail('delete', '-k', etcd, '--wait=false');
      await until(
        'the namespace is gone',
        async () => (await api.kubectl('get', 'namespace', 'etcd')).stderr.includes('NotFound'),
        { timeoutMs: 120_000 },
      );
      expect(await runOrFail('get', 'pods', '-A', '-o', 'name')).not.toContain('etcd-0');
    },
    STAGE_MS,
  );

  test(
    'kubectl delete -k of etcd-guard alone finishes, and nothing is refused afterwards',
    async () => {
      await install();
      await waitForEtcdPods();
      expect((await evictPod()).stderr).toContain(NO_ANSWER);
      await runOrFail('delete', '-k', webhook, '--timeout=120s');
      expect((await api.kubectl('get', 'namespace', 'etcd-guard')).stderr).toContain('NotFound');
      await waitUntilEvictable();
    },
    STAGE_MS,
  );

  test(
    'uninstall.sh removes what is left after the namespace was deleted first, and can be run twice',
    async () => {
      await install();
      await waitForEtcdPods();
      await runOrFail('label', 'pod', '-n', 'etcd', 'etcd-1', 'etcd-guard.io/role=leader');
      await runOrFail('delete', 'namespace', 'etcd-guard', '--timeout=120s');
      expect((await evictPod()).stderr).toContain(NO_ANSWER);

      expect(await uninstall('--keep-guards')).toContain('EtcdGuards are still there');
      await waitUntilEvictable();
      expect(await runOrFail('get', 'etcdguards', '-n', 'etcd', '-o', 'name')).toContain('etcd');

      await runOrFail('label', 'pod', '-n', 'etcd', 'etcd-1', 'etcd-guard.io/injected=true');
      // One binding as init prints it, and two that users have created.
      await grant('etcd-guard-kv', 'etcd-guard:etcd-guard');
      await grant('etcd-guard-shared', 'etcd-guard:etcd-guard', 'backup:backup');
      await grant('mine', 'etcd-guard:etcd-guard');
      const first = await uninstall();
      expect((await runOrFail('get', 'roles,rolebindings', '-n=etcd', '-o=name')).split('\n')).toEqual(
        ['role', 'rolebinding'].flatMap((kind) =>
          ['etcd-guard-shared', 'mine'].map((name) => `${kind}.rbac.authorization.k8s.io/${name}`),
        ),
      );
      expect(first).toContain('until they are replaced: 1. They');
      expect(first).toContain('etcd-guard is gone, and nothing else of it is left');
      await runOrFail('label', 'pod', '-n', 'etcd', 'etcd-1', 'etcd-guard.io/injected-');
      expect(await uninstall()).toBe('uninstall.sh: etcd-guard is gone, and nothing of it is left');
      for (const kind of ['crd', 'clusterrole', 'clusterrolebinding', 'validatingwebhookconfiguration', 'namespace']) {
        expect(await runOrFail('get', kind, '-o', 'name')).not.toContain('etcd-guard');
      }
      expect(await runOrFail('get', 'namespaces', '-l', 'etcd-guard.io/protect', '-o', 'name')).toBe('');
      expect(await runOrFail('get', 'pods', '-A', '-l', 'etcd-guard.io/role', '-o', 'name')).toBe('');
      await runOrFail('delete', 'namespace', 'etcd', '--timeout=120s');
    },
    STAGE_MS,
  );

  test('uninstall.sh changes nothing if the API server does not answer', async () => {
    const { exitCode, stderr } = await execa(UNINSTALL, [], {
      reject: false,
      env: {
        KUBECTL: `${requireBinary('kubectl', api.binaries)} --kubeconfig=${api.kubeconfig} --server=https://127.0.0.1:1`,
      },
    });
    expect(exitCode).toBe(1);
    expect(stderr).toContain('nothing was changed');
  });
});
