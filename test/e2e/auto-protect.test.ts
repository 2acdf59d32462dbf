import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { Semaphore } from '../../src/concurrency/semaphore.ts';
import { AutoProtected } from '../harness/installations/auto-protected.ts';
import { startEtcdCluster, type EtcdCluster, type EtcdClusterOptions } from '../harness/etcd/etcd-cluster.ts';
import { GUARD_USER } from '../harness/installations/guarded-cluster.ts';
import type { KubeClient } from '../harness/kubernetes/kube-client.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { until } from '../harness/processes/until.ts';
import { testNightly } from '../harness/runner/once.ts';

const PASSWORD = 'canary-4f1c9be2';
const PROTECT = 'etcd-guard.io/protect';
const GUARDS = '/apis/etcd-guard.io/v1alpha1';
const PATIENT = { timeoutMs: 60_000, intervalMs: 250 };

const shapeSchema = z.object({
  etcd: z.enum(['plain', 'single', 'selfSigned', 'password', 'mutual']),
  container: z.looseObject({}),
  volumes: z.array(z.unknown()).default([]),
  settings: z.looseObject({}).optional(),
});
const SHAPES = await readFile(new URL('../fixtures/installations.yaml', import.meta.url), 'utf8');
/** These have no plain listener for their metrics. */
const WITH_CERTIFICATES = ['config-file', 'script'];
const WITH_SECRETS = ['password', ...WITH_CERTIFICATES];

let cluster: AutoProtected;
let admin: KubeClient;
let etcds: Readonly<Record<z.infer<typeof shapeSchema>['etcd'], EtcdCluster>>;
let secrets: Readonly<Record<string, Readonly<Record<string, string>>>>;

const getGuardsPath = (namespace: string) => `${GUARDS}/namespaces/${namespace}/etcdguards`;
const getStatefulSetPath = (namespace: string) => `/apis/apps/v1/namespaces/${namespace}/statefulsets/etcd`;
const labelPatch = (value: string | null, key = PROTECT) => ({
  metadata: { labels: { [key]: value } },
});
const scale = (replicas: number) => admin.patch(`${getStatefulSetPath('variables')}/scale`, { spec: { replicas } });
const read = (file = '') => readFile(file, 'utf8');

async function startEtcd(members: number, options: EtcdClusterOptions = {}): Promise<EtcdCluster> {
  const hosts = Array.from({ length: members }, (_, at) => `127.0.0.${241 + at}`);
  return startEtcdCluster({ ...options, members, hosts, clientPort: await findFreePort(hosts[0]) });
}

beforeAll(async () => {
  cluster = await AutoProtected.start(inject('program'));
  ({ admin } = cluster.api);
  const [plain, single, selfSigned, password, mutual] = await Promise.all([
    startEtcd(3),
    startEtcd(1),
    startEtcd(1, { selfSigned: true }),
    startEtcd(1, { auth: { username: 'root', password: PASSWORD } }),
    startEtcd(1, { clientCertAuth: true }),
  ]);
  etcds = { plain, single, selfSigned, password, mutual };
  const [client, server] = [mutual.certificates, mutual.member('etcd-0').serverCertificate];
  secrets = {
    root: { password: PASSWORD },
    ca: { 'bundle.crt': await read(client?.caFile) },
    client: { 'tls.crt': await read(client?.certFile), 'tls.key': await read(client?.keyFile) },
    server: { 'tls.crt': await read(server?.certFile), 'tls.key': await read(server?.keyFile) },
  };
}, 180_000);

afterAll(async () => {
  await cluster?.stop();
  await Promise.all(Object.values(etcds ?? {}).map((etcd) => etcd.stop()));
});

/** Installs etcds of a shape in a new namespace. */
async function install(shape: string, namespace = shape, names = ['etcd']): Promise<void> {
  const etcd = etcds[shapeSchema.parse(parse(SHAPES)[shape]).etcd];
  const text = SHAPES.replaceAll('PORT', String(etcd.members[0]?.port));
  const { container, volumes, settings: data } = shapeSchema.parse(parse(text)[shape]);
  const place = `/api/v1/namespaces/${namespace}`;
  await admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
  if (data) await admin.create(`${place}/configmaps`, { metadata: { name: 'settings' }, data });
  for (const [name, stringData] of Object.entries(WITH_SECRETS.includes(shape) ? secrets : {})) {
    await admin.create(`${place}/secrets`, { metadata: { name }, stringData });
  }
  for (const name of names) {
    const labels = { app: 'etcd', instance: name };
    const containers = [{ name: 'etcd', image: 'etcd:test', ...container }];
    const template = { metadata: { labels }, spec: { containers, volumes } };
    const spec = {
      replicas: etcd.members.length,
      serviceName: name,
      selector: { matchLabels: labels },
      template,
    };
    await cluster.run(namespace, { metadata: { name, labels }, spec }, etcd);
  }
}

function waitUntilInForce(namespace: string) {
  return until(
    `${namespace}/etcd is in force`,
    async () => {
      const guard = await admin.get(`${getGuardsPath(namespace)}/etcd`);
      return guard.status?.['quorumSeenTime'] !== undefined && guard;
    },
    PATIENT,
  );
}

/** Waits until at least `wanted` EtcdGuards are in force in these namespaces, and returns their number. */
function waitUntilCountInForce(namespaces: readonly string[], wanted: number): Promise<number> {
  const countInForce = async () => {
    const guards = await admin.list(`${GUARDS}/etcdguards`);
    const { length } = guards.filter(
      ({ metadata, status }) =>
        namespaces.includes(metadata.namespace ?? '') && status?.['quorumSeenTime'] !== undefined,
    );
    return length >= wanted && length;
  };
  // The list is long, so it is read less often than a single object.
  return until(`${wanted} EtcdGuards are in force`, countInForce, { ...PATIENT, intervalMs: 2_000 });
}

async function waitForGuards(namespace: string, names: readonly string[]): Promise<void> {
  const listGuardsFound = async () => (await admin.list(getGuardsPath(namespace))).map(({ metadata }) => metadata.name);
  await expect.poll(listGuardsFound, { timeout: PATIENT.timeoutMs }).toEqual(names);
}

function listEvents(namespace: string, reason: string): Promise<string> {
  const path = `/api/v1/namespaces/${namespace}/events?fieldSelector=source=etcd-guard,reason=${reason}`;
  return until(
    `${reason} in ${namespace}`,
    async () => {
      const text = await admin.requestText('GET', path);
      return text.includes(reason) && text;
    },
    PATIENT,
  );
}

/** Returns the answer to a dry run of deleting the leader. */
async function tryDeleteIn(namespace: string): Promise<string> {
  const { name } = await etcds.plain.waitForLeader();
  const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
  return admin.delete(path, { dryRun: ['All'] }).then(() => 'allowed', String);
}
const LEADS = /"pods\.etcd-guard\.io" denied the request: .*\blead/;

describe('helm install without values', { timeout: 180_000 }, () => {
  test('protects an etcd that is installed afterwards, and reports those that need Secrets', async () => {
    await Promise.all(Object.keys(parse(SHAPES)).map((shape) => install(shape)));
    for (const shape of ['flags', 'variables', 'one-member', 'auto-tls']) await waitUntilInForce(shape);
    expect(await tryDeleteIn('flags')).toMatch(LEADS);
    expect(await listEvents('flags', 'AutoProtected')).toContain(`${PROTECT}=disabled`);
    expect(await admin.requestText('GET', `${getGuardsPath('flags')}/etcd`)).toContain(
      '"manager":"etcd-guard-auto-protect"',
    );
    for (const shape of WITH_CERTIFICATES) {
      expect(await listEvents(shape, 'NeedsSecrets')).toContain(`init etcd -n ${shape} | kubectl apply -f -`);
      expect(await cluster.readMetrics()).toContain(
        `etcdguard_unguarded_pods{namespace="${shape}",reason="NeedsSecrets"} 1`,
      );
      expect((await admin.get(`/api/v1/namespaces/${shape}`)).metadata.labels).not.toHaveProperty([PROTECT]);
    }
  });

  test('protects an etcd with a password by its metrics, although it has no PVC to keep', async () => {
    await listEvents('password', 'AutoProtected');
    const { status } = await admin.get(`${getGuardsPath('password')}/etcd`);
    expect(status).toMatchObject({ leader: 'etcd-0', health: '1/1' });
    expect(status?.['conditions']).toContainEqual(
      expect.objectContaining({ type: 'MetricsReachable', status: 'True' }),
    );
    expect((await admin.get('/api/v1/namespaces/password')).metadata.labels).toHaveProperty([PROTECT], 'auto');
    expect(await cluster.readMetrics()).not.toMatch(/^etcdguard_unguarded_pods{namespace="password".*} [1-9]/m);
  });

  test('blocks deleting etcd pods while etcd-guard is down, unless failurePolicy=Ignore', async () => {
    await cluster.stopReplica();
    expect(await tryDeleteIn('flags')).toContain('failed calling webhook');
    await cluster.upgrade('failurePolicy=Ignore');
    await expect.poll(() => tryDeleteIn('flags'), { timeout: PATIENT.timeoutMs }).toBe('allowed');
  });

  test('with autoProtect.secrets protects the rest, rewrites nothing, and leaks no Secret', async () => {
    await cluster.install('autoProtect.secrets=true', 'failurePolicy=Fail');
    for (const shape of WITH_SECRETS) await waitUntilInForce(shape);
    expect((await waitUntilInForce('flags')).metadata).toMatchObject({ generation: 1 });
    const objects = ['/api/v1/events', `${GUARDS}/etcdguards`].map((path) => admin.requestText('GET', path));
    const shown = [cluster.log, await cluster.readMetrics(), ...(await Promise.all(objects))].join('\n');
    expect(shown).toContain('"guard":"password/etcd","verb":"create"');
    for (const content of Object.values(secrets).flatMap((data) => Object.values(data))) {
      expect(shown).not.toContain(content.split('\n')[2] ?? content);
      expect(shown).not.toContain(Buffer.from(content).toString('base64').slice(-40));
    }
  });

  test("follows a renamed Secret, and keeps users' edits", async () => {
    const guard = `${getGuardsPath('password')}/etcd`;
    const place = '/api/v1/namespaces/password/secrets';
    await admin.create(place, { metadata: { name: 'next' }, stringData: secrets['root'] });
    await admin.delete(`${place}/root`);
    const edited = await admin.patch(guard, { spec: { policy: { quorum: 'Enforce' } } });
    const { generation } = z.object({ generation: z.number() }).parse(edited.metadata);
    const env = [{ name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name: 'next' } } }];
    await admin.merge(getStatefulSetPath('password'), {
      spec: { template: { spec: { containers: [{ name: 'etcd', env }] } } },
    });
    await expect
      .poll(() => admin.get(guard), { timeout: PATIENT.timeoutMs })
      .toMatchObject({
        spec: { members: { auth: { password: { name: 'next' } } }, policy: { quorum: 'Enforce' } },
        status: { observedGeneration: generation + 1, health: '1/1' },
      });
  });

  test('sends no password to spec.members.addresses', async () => {
    const guard = `${getGuardsPath('password')}/etcd`;
    const addresses = { 'etcd-0': etcds.password.member('etcd-0').address };
    await admin.patch(guard, { spec: { members: { addresses } } });
    await expect
      .poll(() => admin.requestText('GET', guard), { timeout: PATIENT.timeoutMs })
      .toContain('no password is sent to spec.members.addresses');
  });

  test("respects an opt-out, and gives way to users' EtcdGuards", async () => {
    await admin.patch(getStatefulSetPath('script'), labelPatch('disabled'));
    await admin.patch('/api/v1/namespaces/config-file', labelPatch('disabled'));
    const spec = { selector: { matchLabels: { app: 'etcd' } } };
    const guard = { apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard', spec };
    // The user's EtcdGuard takes over only after it has reached etcd.
    const members = { tls: { insecureSkipVerify: true } };
    await admin.create(getGuardsPath('auto-tls'), {
      ...guard,
      metadata: { name: 'mine' },
      spec: { ...spec, members },
    });
    const sameName = JSON.stringify({
      ...guard,
      metadata: { name: 'etcd', namespace: 'password' },
    });
    await cluster.api.kubectlWith(sameName, 'apply', '--server-side', '--force-conflicts', '-f', '-');
    await waitForGuards('script', []);
    await waitForGuards('config-file', []);
    await waitForGuards('auto-tls', ['mine']);
    const readGuardText = () => admin.requestText('GET', `${getGuardsPath('password')}/etcd`);
    await expect.poll(readGuardText, { timeout: PATIENT.timeoutMs }).not.toMatch(/made-by|ownerReferences|shutdown/);
  });

  test('may write only its own label and its own EtcdGuards', async () => {
    const own = await cluster.api.createClient({ user: GUARD_USER });
    const security = labelPatch('privileged', 'pod-security.kubernetes.io/enforce');
    const owner = { apiVersion: 'v1', kind: 'Node', name: 'none', uid: 'none' };
    for (const [namespace, patch] of [
      ['default', security],
      ['default', labelPatch('enabled')],
      ['default', { metadata: { annotations: { some: 'thing' } } }],
      ['default', { metadata: { ownerReferences: [owner] } }],
      ['config-file', labelPatch('auto')],
      ['flags', labelPatch(null)],
      ['kube-system', labelPatch('auto')],
    ] as const) {
      await expect(own.patch(`/api/v1/namespaces/${namespace}`, patch)).rejects.toThrow('may only add the label');
    }
    const theirs = `${getGuardsPath('auto-tls')}/mine`;
    await expect(own.delete(theirs)).rejects.toThrow('may only write EtcdGuards');
    await expect(own.patch(theirs, labelPatch('auto-protect', 'etcd-guard.io/made-by'))).rejects.toThrow(
      'may only write EtcdGuards',
    );
    const spec = { members: { addresses: { 'etcd-0': etcds.plain.member('etcd-0').address } } };
    await expect(own.patch(`${getGuardsPath('flags')}/etcd`, { spec })).rejects.toThrow('may write neither');
    await expect(own.delete('/api/v1/namespaces/script/secrets/root')).rejects.toThrow('forbidden');
  });

  test('allows stopping or deleting a whole etcd, but refuses a scale-down below the quorum', async () => {
    await expect(scale(1)).rejects.toThrow('denied');
    expect(await cluster.api.kubectl('scale', 'sts/etcd', '-n', 'variables', '--replicas=0')).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining('Warning'),
    });
    expect(await tryDeleteIn('variables')).toBe('allowed');
    await scale(3);
    expect(await tryDeleteIn('variables')).toMatch(LEADS);
    await admin.delete(getStatefulSetPath('variables'));
    await waitForGuards('variables', []);
    await until(
      'all pods go',
      async () => {
        const pods = await admin.list('/api/v1/namespaces/variables/pods');
        return pods.every(({ metadata }) => metadata.deletionTimestamp !== undefined);
      },
      PATIENT,
    );
  });

  test('with failurePolicy=Fail refuses deletions while etcd-guard is down', async () => {
    await cluster.stopReplica();
    expect(await tryDeleteIn('flags')).toContain('failed calling webhook "pods.etcd-guard.io"');
  });

  testNightly(
    'protects 500 etcds that it finds at startup, and answers every review meanwhile',
    async () => {
      await cluster.stopReplica();
      const slots = new Semaphore(8);
      const names = Array.from({ length: 10 }, (_, at) => `etcd${at}`);
      const tenants = Array.from({ length: 50 }, (_, at) => `tenant-${10 + at}`);
      await Promise.all(tenants.map((one) => slots.run(() => install('one-member', one, names))));
      await cluster.startReplica();
      const answers = new Set<string>();
      // Counted, not awaited by name: a namespace that is retried goes to the end of the queue.
      let inForce = 0;
      for (let wanted = 1; wanted <= tenants.length * names.length; wanted += 1) {
        if (wanted % names.length === 1) answers.add(await tryDeleteIn('flags'));
        if (inForce < wanted) inForce = await waitUntilCountInForce(tenants, wanted);
      }
      expect([...answers].filter((answer) => !LEADS.test(answer))).toEqual([]);
      expect(await admin.requestText('GET', '/metrics')).not.toMatch(/^apiserver_flowcontrol_rejected_requests_total/m);
    },
    600_000,
  );
});
