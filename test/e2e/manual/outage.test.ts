// Follows the manual's tasks for the optional features, and for an outage of etcd-guard.
// Each test starts where the one above it ends.
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { parse } from 'yaml';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock, type BlockId } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { InstalledGuard } from '../../harness/installations/installed-guard.ts';
import { startKubelet, type Kubelet, type RunningPod } from '../../harness/kubernetes/kubelet.ts';
import { until } from '../../harness/processes/until.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';
import { requireBinary } from '../../harness/programs/require-binary.ts';

const POLL = { timeout: 120_000, interval: 1_000 };
const DOWN = 'failed calling webhook';
const NODE = 'node-a';

let cluster: InstalledGuard;
let kubelet: Kubelet;
let checkout: Checkout;

beforeAll(async () => {
  requireBinary('jq');
  cluster = await InstalledGuard.start({ [packageJson.version]: inject('program') });
  kubelet = await startKubelet({ api: cluster.api, nodeName: NODE, run: runNothing });
  checkout = await Checkout.create(cluster.api, { program: inject('program'), helm: await findHelmBinary() });
  await checkout.write(
    'values.yaml',
    readBlock('docs/protect/locks.md:more-kinds-values') + readBlock('docs/operate/remove-etcd.md:downscaler'),
  );
  await checkout.paste(`helm install etcd-guard deploy/chart -n etcd-guard --create-namespace -f values.yaml \
    --set=injection.enabled=true,roleFloor.enabled=true`);
  await cluster.waitForRollout();
});

afterAll(async () => {
  await checkout?.remove();
  await kubelet?.stop();
  await cluster?.stop();
});

const tryChange = () => checkout.show('kubectl annotate cronjob report -n locked a=b --dry-run=server');
const tryDeletion = (NS: string, POD: string) =>
  checkout.show(readBlock('docs/operate/guard-down.md:dry-run', { NS, POD }));
const follow = (id: BlockId, values: Readonly<Record<string, string>> = {}) => checkout.paste(readBlock(id, values));

function runNothing(): Promise<RunningPod> {
  return Promise.resolve({ stop: () => Promise.resolve() });
}

async function createNamespace(name: string, labels: Readonly<Record<string, string>>): Promise<void> {
  await cluster.api.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } });
}

async function runPod(namespace: string, name: string, labels: string): Promise<void> {
  const overrides = JSON.stringify({ spec: { nodeName: NODE } });
  const create = `kubectl run ${name} -n ${namespace} --image=etcd --labels=${labels} --overrides='${overrides}'`;
  // The namespace's service account may not exist yet.
  await until(`${name} is created`, () => checkout.paste(create));
  await checkout.paste(`kubectl wait pod/${name} -n ${namespace} --for=condition=Ready --timeout=100s`);
}

test("the downscaler's annotation is on the Deployment", async () => {
  const { metadata } = await cluster.api.admin.get('/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard');
  expect(metadata.annotations).toMatchObject({ 'downscaler/exclude': 'true' });
});

test('a replica creates the deleted Lease again, as the runbook says', async () => {
  const readUid = () => checkout.show('kubectl get lease etcd-guard-status -n etcd-guard -o jsonpath={.metadata.uid}');
  await expect.poll(readUid, POLL).toMatch(/^[\da-f-]+$/);
  const uid = await readUid();
  await checkout.paste('kubectl delete lease etcd-guard-status -n etcd-guard');
  await expect.poll(readUid, POLL).toMatch(new RegExp(String.raw`^(?!${uid})[\da-f-]+$`));
});

test("a replica that is deleted with the runbook's command is replaced", async () => {
  const listReplicas = async () =>
    (await checkout.paste('kubectl get pods -n etcd-guard -o jsonpath={.items[*].metadata.name}')).split(' ');
  const [POD = ''] = await listReplicas();
  await checkout.paste(
    readInlineCode('docs/runbooks/EtcdGuardReplicaDown.md', 'kubectl -n etcd-guard delete', { POD }),
  );
  expect(await listReplicas()).not.toContain(POD);
  await expect.poll(listReplicas, POLL).toHaveLength(2);
  await cluster.waitForRollout();
});

async function lock(...resources: readonly string[]): Promise<void> {
  const labels = { aura: 'red' };
  const metadata = { name: 'red', namespace: 'locked', labels };
  const spec = { selector: { matchLabels: labels }, resources };
  await cluster.api.apply({ apiVersion: 'etcd-guard.io/v1alpha1', kind: 'ExclusiveLock', metadata, spec });
  await expect.poll(tryChange, POLL).toContain('denied by ExclusiveLock');
}

const patchLock = (spec: object) =>
  cluster.api.admin.patch('/apis/etcd-guard.io/v1alpha1/namespaces/locked/exclusivelocks/red', { spec });

describe('locks', () => {
  const names = { NAME: 'red', NAMESPACE: 'locked' };

  beforeAll(async () => {
    await createNamespace('locked', {});
    await checkout.paste(`kubectl create cronjob report -n locked --image=none --schedule=@daily
      kubectl label cronjob report -n locked aura=red
      kubectl label namespace locked etcd-guard.io/lock=enabled`);
  });

  test("cover a kind from the chart's values, until the lock is deleted", async () => {
    await lock('cronjobs.batch');
    await checkout.paste(readInlineCode('docs/protect/locks.md', 'kubectl delete exclusivelock', names));
    await expect.poll(tryChange, POLL).toContain('annotated');
  });

  test('that deny their own deletion can be removed, and the namespace keeps its label', async () => {
    await lock('cronjobs.batch', 'exclusivelocks.etcd-guard.io');
    await expect(checkout.paste('kubectl delete exclusivelock red -n locked')).rejects.toThrow(
      'denied by ExclusiveLock',
    );
    await follow('docs/protect/locks.md:remove-own-lock', names);
    expect(await checkout.paste('kubectl get exclusivelocks -n locked -o name')).toBe('');
    expect(await checkout.paste('kubectl get namespaces -l etcd-guard.io/lock=enabled -o name')).toBe(
      'namespace/locked',
    );
  });

  test('only warn with enforcement Warn, and expire at their time', async () => {
    await lock('cronjobs.batch');
    await patchLock({ enforcement: 'Warn' });
    await expect.poll(tryChange, POLL).toMatch(/^Warning: .*ExclusiveLock[^]*annotated/);
    await patchLock({ enforcement: 'Deny', until: '2020-01-01T00:00:00Z' });
    await expect.poll(tryChange, POLL).toMatch(/^cronjob\S+ annotated/);
    await patchLock({ until: '2100-01-01T00:00:00Z' });
    await expect.poll(tryChange, POLL).toContain('denied by ExclusiveLock');
  });

  test("let a StatefulSet replace its pods once they list the StatefulSet's controller", async () => {
    const matchLabels = { app: 'web' };
    const template = {
      metadata: { labels: matchLabels },
      spec: { nodeName: NODE, containers: [{ name: 'web', image: 'none' }] },
    };
    const metadata = { name: 'web', namespace: 'locked' };
    const applyLock = (exclusive: readonly unknown[]) => {
      const spec = { selector: { matchLabels }, operations: ['DELETE'], exclusive };
      return cluster.api.apply({ apiVersion: 'etcd-guard.io/v1alpha1', kind: 'ExclusiveLock', metadata, spec });
    };
    const spec = { serviceName: 'web', selector: { matchLabels }, template };
    await cluster.api.apply({ apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec });
    const waitForRollout = () => checkout.paste('kubectl rollout status statefulset web -n locked --timeout=100s');
    await waitForRollout();
    await applyLock([]);
    await checkout.paste('kubectl rollout restart statefulset web -n locked');
    const listEvents = () => checkout.paste('kubectl get events -n locked --field-selector reason=FailedDelete');
    await expect.poll(listEvents, POLL).toContain('denied by ExclusiveLock');

    await applyLock([parse(readInlineCode('docs/protect/locks.md', '{kind: ServiceAccount'))]);
    expect(await waitForRollout()).toContain('1 new pods have been updated');
  });

  test('are all disabled without their webhook configuration', async () => {
    await lock('cronjobs.batch');
    await follow('docs/protect/locks.md:disable-all');
    await expect.poll(tryChange, POLL).toContain('annotated');
  });
});

const readGate = () => follow('docs/protect/injection.md:read-gate');
const listInjected = () => checkout.paste(readInlineCode('docs/protect/injection.md', 'kubectl get pods'));

test('injection gives a restarted pod what the EtcdGuard lists', async () => {
  await createNamespace('etcd', { 'etcd-guard.io/protect': 'enabled' });
  const matchLabels = { 'app.kubernetes.io/name': 'etcd' };
  const template = {
    metadata: { labels: { ...matchLabels, 'etcd-guard.io/inject': 'enabled' } },
    spec: { nodeName: NODE, containers: [{ name: 'main', image: 'none' }] },
  };
  const spec = { serviceName: 'etcd', selector: { matchLabels }, template };
  const metadata = { name: 'etcd', namespace: 'etcd' };
  await cluster.api.apply({ apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec });
  await expect.poll(listInjected, POLL).toMatch(/etcd-0 +1\/1 +Running +0 +\w+ *$/);

  await checkout.write('guard.yaml', readBlock('docs/protect/injection.md:guard'));
  await checkout.paste('kubectl apply -f guard.yaml');
  // No etcd runs in the pod, so etcd-guard can't check its deletion.
  await checkout.paste(
    `kubectl patch etcdguard etcd -n etcd --type=merge -p '{"spec":{"policy":{"unknown":"Allow"}}}'`,
  );
  await checkout.paste(readInlineCode('docs/protect/injection.md', 'kubectl rollout restart statefulset'));
  await expect.poll(listInjected, POLL).toMatch(/etcd-0 .* true$/);
  expect((await cluster.api.admin.get('/api/v1/namespaces/etcd/pods/etcd-0')).spec).toMatchObject({
    readinessGates: [{ conditionType: 'etcd-guard.io/InSync' }],
    terminationGracePeriodSeconds: 60,
    containers: [{ volumeMounts: expect.arrayContaining([expect.objectContaining({ mountPath: '/etc/config' })]) }],
  });
  await expect.poll(readGate, POLL).toContain('"status":"False"');
});

describe('while etcd-guard is scaled to 0', () => {
  beforeAll(async () => {
    await createNamespace('shop', { 'etcd-guard.io/protect': 'auto' });
    for (const name of ['etcd-0', 'etcd-1']) await runPod('shop', name, 'app=etcd');
    await checkout.paste('kubectl scale deployment etcd-guard -n etcd-guard --replicas=0');
    await until(
      'no replica is left',
      async () => (await checkout.paste('kubectl get pods -n etcd-guard -o name')) === '',
    );
  });

  test('the reader can open the readiness gate', async () => {
    await follow('docs/protect/injection.md:open-gate');
    expect(await checkout.paste('kubectl wait pod/etcd-0 -n etcd --for=condition=Ready')).toContain('condition met');
  });

  test('break-glass deletes a single pod', async () => {
    const names = { POD: 'etcd-1', NS: 'shop' };
    expect(await tryDeletion(names.NS, names.POD)).toContain(DOWN);
    await follow('docs/operate/overrides.md:break-glass', names);
    expect(await follow('docs/operate/overrides.md:delete-pod', names)).toContain('"etcd-1" deleted');
  });

  test('the fallback policy can be turned off', async () => {
    await runPod('etcd', 'leader', 'etcd-guard.io/role=leader');
    expect(await tryDeletion('etcd', 'leader')).toContain('leader-floor.etcd-guard.io');
    await follow('docs/operate/guard-down.md:remove-fallback');
    await expect.poll(() => tryDeletion('etcd', 'leader'), POLL).not.toContain('leader-floor.etcd-guard.io');
  });

  test('the command in the table brings it back', async () => {
    expect(
      await checkout.paste(readInlineCode('docs/operate/guard-down.md', 'kubectl -n etcd-guard get deployment')),
    ).toContain(' 0/0 ');
    expect(await tryDeletion('shop', 'etcd-0')).toContain(DOWN);
    await checkout.paste(readInlineCode('docs/operate/guard-down.md', 'kubectl -n etcd-guard scale'));
    await cluster.waitForRollout();
    await expect.poll(() => tryDeletion('shop', 'etcd-0'), POLL).not.toContain(DOWN);
  });
});

test('a restarted pod has no readiness gate once the EtcdGuard lacks it', async () => {
  await checkout.paste(
    `kubectl patch etcdguard etcd -n etcd --type=merge -p '{"spec":{"inject":{"readinessGate":null}}}'`,
  );
  await checkout.paste(readInlineCode('docs/protect/injection.md', 'kubectl rollout restart statefulset'));
  await checkout.paste('kubectl rollout status statefulset etcd -n etcd');
  expect((await cluster.api.admin.get('/api/v1/namespaces/etcd/pods/etcd-0')).spec).not.toHaveProperty(
    'readinessGates',
  );
});
