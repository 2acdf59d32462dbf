// Follows "Outside the cluster" in docs/install/platforms.md. As printed, etcd-guard needs the ports 8443 and 8080.
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { parse, parseAllDocuments, stringify } from 'yaml';
import { z } from 'zod';
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { LASTING_LEADER } from '../../harness/etcd/etcd-cluster.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { GUARD_USER } from '../../harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import { ManagedProcess } from '../../harness/processes/managed-process.ts';
import { StatefulEtcd } from '../../harness/workloads/stateful-etcd.ts';

const MINUTES_MS = 300_000;
const POLL = { timeout: 60_000, interval: 1_000 };
const HOST = '127.0.0.1';
const webhookSchema = z.looseObject({ clientConfig: z.object({ service: z.object({ path: z.string() }) }) });
const objectSchema = z.looseObject({
  kind: z.string(),
  spec: z.looseObject({}).optional(),
  webhooks: z.array(webhookSchema).optional(),
});

let api: KubeApiserver;
let checkout: Checkout;
let server: ManagedProcess | undefined;
const workloads: StatefulEtcd[] = [];

beforeAll(async () => {
  api = await startKubeApiserver();
  await api.startControllerManager(['statefulset', 'serviceaccount']);
  checkout = await Checkout.create(api, { program: inject('program') });
}, MINUTES_MS);

afterAll(async () => {
  await server?.stop();
  for (const workload of workloads) await workload.stop();
  await api?.stop();
  await checkout?.remove();
});

/** Makes the edits of step 2 in one object. */
function editObject(object: z.infer<typeof objectSchema>): unknown {
  if (object.kind === 'Deployment') return { ...object, spec: { ...object.spec, replicas: 0 } };
  const example = readBlock('docs/install/platforms.md:client-config', { HOST });
  const webhooks = object.webhooks?.map((webhook) => ({
    ...webhook,
    ...parse(example.replace('/validate', webhook.clientConfig.service.path)),
  }));
  return { ...object, webhooks };
}

async function startEtcd(options: Parameters<typeof StatefulEtcd.start>[1]): Promise<void> {
  const workload = await StatefulEtcd.start(api, { ...options, etcd: LASTING_LEADER });
  workloads.push(workload);
  await workload.apply();
  await workload.etcd.moveLeader(`${options.name}-0`);
}

const readGuard = () => checkout.paste('kubectl get etcdguard db');
const tryToDelete = async (pod: string) => (await api.kubectl('delete', 'pod', pod, '--dry-run=server')).stderr;

test('etcd-guard on a host outside the cluster protects etcd', { timeout: MINUTES_MS }, async () => {
  await startEtcd({ name: 'etcd', firstHost: 115, guard: null, claims: true });
  await checkout.paste(readBlock('docs/install/platforms.md:write-manifests'));
  await checkout.edit('etcd-guard.yaml', (text) =>
    parseAllDocuments(text)
      .map((document) => stringify(editObject(objectSchema.parse(document.toJS()))))
      .join('---\n'),
  );

  const FILE = await api.writeKubeconfig({ user: GUARD_USER });
  const serve = readBlock('docs/install/platforms.md:serve-outside', { FILE }).trim();
  const flag = readInlineCode('docs/install/platforms.md', '--metrics-listen');
  server = await ManagedProcess.start('bash', ['-ec', `${serve} ${flag}`], {
    cwd: checkout.path,
    env: checkout.environment,
    ready: ({ output }) => output.includes('listening'),
  });
  expect(server.output).toContain('"http":"127.0.0.1:8080"');
  const status = await checkout.paste(readBlock('docs/install/platforms.md:protect-outside', { NS: 'default' }));
  expect(status).toMatch(/^default\/etcd +etcd-0 +3\/3 /m);
  await expect.poll(() => tryToDelete('etcd-0'), POLL).toContain('etcd-0 leads etcd cluster default/etcd');
});

test('pods that do not look like etcd are protected once they have the label', { timeout: MINUTES_MS }, async () => {
  await startEtcd({
    name: 'db',
    firstHost: 119,
    spec: (etcd) => {
      const ports = [{ name: 'client', containerPort: etcd.member('db-0').port }];
      return { containers: [{ name: 'store', image: 'store:test', ports }] };
    },
  });
  await expect.poll(readGuard, POLL).toContain('NoSignOfEtcd');
  expect(await tryToDelete('db-0')).toBe('');

  for (const POD of ['db-0', 'db-1', 'db-2']) {
    await checkout.paste(readBlock('docs/reference/webhooks.md:label-pod', { NS: 'default', POD }));
  }
  await expect.poll(() => tryToDelete('db-0'), POLL).toContain('db-0 leads etcd cluster default/db');
  await expect.poll(readGuard, POLL).not.toContain('NoSignOfEtcd');

  const template = { metadata: { labels: { 'etcd-guard.io/runs': 'etcd' } } };
  await api.admin.patch('/apis/apps/v1/namespaces/default/statefulsets/db', { spec: { template } });
  await checkout.paste('kubectl rollout status statefulset db --timeout=200s');
  await workloads.at(-1)?.etcd.moveLeader('db-0');
  await expect.poll(() => tryToDelete('db-0'), POLL).toContain('db-0 leads etcd cluster default/db');
});

test(
  'status no longer warns of an unknown data directory once a mount is read-only',
  { timeout: MINUTES_MS },
  async () => {
    await startEtcd({
      name: 'scripted',
      firstHost: 127,
      claims: true,
      spec: (etcd) => {
        const ports = [{ name: 'client', containerPort: etcd.member('scripted-0').port }];
        const volumeMounts = [
          { name: 'data', mountPath: '/data' },
          { name: 'tools', mountPath: '/tools' },
        ];
        const container = { name: 'etcd', image: 'etcd:test', command: ['/tools/start.sh'], ports, volumeMounts };
        return { containers: [container], volumes: [{ name: 'tools', emptyDir: {} }] };
      },
    });
    const setting = readInlineCode('docs/protect/deletion-protection.md', 'readOnly');
    const readStatus = () => checkout.show('etcd-guard status scripted -n default');
    await expect.poll(readStatus, POLL).toContain(setting);

    const containers = [{ name: 'etcd', volumeMounts: [{ mountPath: '/tools', ...parse(setting) }] }];
    await checkout.paste(`kubectl patch statefulset scripted -p '${JSON.stringify({ spec: { template: { spec: { containers } } } })}'
    kubectl rollout status statefulset scripted --timeout=200s`);
    await expect.poll(readStatus, POLL).toMatch(/^default\/scripted +\S+ +3\/3 /m);
    expect(await readStatus()).not.toContain(setting);
  },
);
