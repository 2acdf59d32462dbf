// With a cluster, the chart refuses an upgrade that would end the protection of pods that don't look like etcd.
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { Checkout } from '../harness/installations/checkout.ts';
import { NO_SERVICE_ADDRESSES, startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { buildPod, MEMBERS, OTHERS } from '../pods/shapes.ts';

const UPGRADE = 'helm upgrade --install etcd-guard deploy/chart -n etcd-guard --create-namespace';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const PODS = [
  ...MEMBERS.map(([, shape], index) => ({ name: `member-${index}`, shape })),
  ...OTHERS.map(([, shape], index) => ({ name: `other-${index}`, shape })),
];

let api: KubeApiserver;
let checkout: Checkout;

const label = (value: string) =>
  api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: { 'etcd-guard.io/protect': value } } });

beforeAll(async () => {
  api = await startKubeApiserver({ args: NO_SERVICE_ADDRESSES });
  checkout = await Checkout.create(api, { program: inject('program'), helm: await findHelmBinary() });
  await checkout.paste(`${UPGRADE} --set webhook.etcdOnly=false\nkubectl wait --for=condition=Established crd --all`);
  await label('enabled');
  for (const { name, shape } of PODS) {
    const { metadata, spec } = buildPod(shape);
    await api.admin.create('/api/v1/namespaces/default/pods', { metadata: { ...metadata, name }, spec });
  }
  const spec = { selector: { matchExpressions: [{ key: 'unprotected', operator: 'DoesNotExist' }] } };
  const type = { apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard' };
  await api.admin.create(GUARDS, { ...type, metadata: { name: 'without-status' }, spec });
  await api.admin.create(GUARDS, { ...type, metadata: { name: 'kv' }, spec });
  const pods = PODS.map(({ name }) => ({ pod: name }));
  const members = [...pods.slice(0, -1), { pod: 'deleted' }, {}].map((one) => ({ ...one, health: 'Healthy' }));
  // The last pod has only a record, as all pods have while etcd-guard can't query etcd.
  const records = pods.slice(-2).map((one) => [one.pod, { ...one, member: 'a', clusterId: 'b', raftIndex: '1' }]);
  await api.admin.patch(`${GUARDS}/kv/status`, { status: { members, volumes: Object.fromEntries(records) } });
});

afterAll(async () => {
  await checkout?.remove();
  await api?.stop();
});

const readConditionNames = () =>
  checkout.paste("kubectl get validatingwebhookconfiguration etcd-guard -o 'jsonpath={..matchConditions[*].name}'");

describe('with protected pods that do not look like etcd, helm upgrade', () => {
  test.each(['webhook.etcdOnly=false', 'mode=audit'])('succeeds with %s', async (value) => {
    expect(await checkout.attempt(`${UPGRADE} --set ${value} --dry-run=server`)).toMatchObject({ exitCode: 0 });
  });

  test('succeeds if their namespace is not protected', async ({ onTestFinished }) => {
    onTestFinished(async () => void (await label('auto')));
    await label('disabled');
    expect(await checkout.attempt(`${UPGRADE} --reset-values --dry-run=server`)).toMatchObject({ exitCode: 0 });
  });

  test('changes nothing, names exactly those pods, and succeeds after the command that it prints', async () => {
    const { exitCode, stderr } = await checkout.attempt(`${UPGRADE} --reset-values`);
    const names = PODS.flatMap(({ name }) => (name.startsWith('other-') ? [name] : [])).toSorted();
    const command = `kubectl label pod -n default ${names.join(' ')} etcd-guard.io/runs=etcd`;
    expect(exitCode).toBe(1);
    expect(stderr).toContain('webhook.etcdOnly=false');
    expect(stderr.split('\n')).toContain(command);
    expect(await readConditionNames()).not.toContain('looks-like-etcd');

    await checkout.paste(`${command}\n${UPGRADE} --reset-values`);
    expect(await readConditionNames()).toContain('looks-like-etcd');
  });

  test('succeeds if the filter is on already, and also recreates the webhooks', async () => {
    await checkout.paste('kubectl label pods --all -n default etcd-guard.io/runs-');
    expect(await checkout.attempt(`${UPGRADE} --set replicaCount=3`)).toMatchObject({ exitCode: 0 });
    await checkout.paste('kubectl delete validatingwebhookconfiguration etcd-guard');
    expect(await checkout.attempt(UPGRADE)).toMatchObject({ exitCode: 0 });
  });
});
