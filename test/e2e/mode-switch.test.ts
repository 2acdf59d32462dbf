import { execa } from 'execa';
import { cp, mkdir, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { stringify } from 'yaml';
import { CHART } from '../../scripts/chart/files.ts';
import { DEPLOY } from '../deploy/manifests.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { runInShell } from '../harness/docs/shell.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { UpgradedCluster } from '../harness/installations/upgraded-cluster.ts';

const [kubectl, helm] = await Promise.all([findCurrentKubectl(), findHelmBinary()]);

const POLL = { timeout: 120_000, interval: 500 };
const WOULD_DENY = 'etcd-guard (audit mode) would deny this request';

/** Returns what kubectl says to the dry run of a deletion. */
async function tryDelete(api: KubeApiserver, ...object: readonly string[]) {
  const { exitCode, stderr } = await api.kubectl('delete', '--dry-run=server', ...object);
  return { isAllowed: exitCode === 0, stderr };
}

const denied = (text: string) => ({ isAllowed: false, stderr: expect.stringContaining(text) });
const reported = (text: string) => ({ isAllowed: true, stderr: expect.stringContaining(`${WOULD_DENY} ${text}`) });

describe('the commands of docs/install/audit-mode.md for Helm', () => {
  const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/shop/etcdguards/etcd';
  const INSTALL = readBlock('docs/install/audit-mode.md:install', { CHART }).trim();
  const TO_ENFORCING = readBlock('docs/install/audit-mode.md:enforce', { CHART });
  const TO_AUDIT = readBlock('docs/install/audit-mode.md:audit', { CHART });

  let upgraded: UpgradedCluster;
  let api: KubeApiserver;

  beforeAll(async () => {
    upgraded = await UpgradedCluster.start({
      program: inject('program'),
      firstHost: 207,
    });
    ({ api } = upgraded.cluster);
    const install = INSTALL.replace('helm install', 'helm upgrade --reset-values');
    await upgraded.changeVersion(`${install} --set replicaCount=3`, inject('program'));
    await upgraded.runEtcd('shop');
    await until('the EtcdGuard records its PVCs', async () => (await api.admin.get(GUARD)).status?.['volumes'], {
      timeoutMs: POLL.timeout,
    });
    await api.admin.patch(GUARD, { spec: { policy: { maxRaftLag: 77 } } });
  }, 300_000);

  afterAll(async () => {
    await upgraded?.stop();
  });

  const deleteLeader = () => tryDelete(api, 'pod/etcd-0', '-n=shop');
  const deleteNamespace = () => tryDelete(api, 'namespace/shop');

  async function readValues(): Promise<object> {
    const args = ['get', 'values', 'etcd-guard', '-n=etcd-guard', '-o=json', `--kubeconfig=${api.kubeconfig}`];
    return JSON.parse((await execa(helm, args)).stdout);
  }

  async function readGuard() {
    const { metadata, spec } = await api.admin.get(GUARD);
    return { uid: metadata.uid, spec };
  }

  async function expectEnforcing(): Promise<void> {
    await expect.poll(deleteLeader, POLL).toEqual(denied('etcd-0 leads etcd cluster shop/etcd'));
    await expect.poll(deleteNamespace, POLL).toEqual(denied('which has deletion protection'));
  }

  async function expectAuditing(): Promise<void> {
    await expect.poll(deleteLeader, POLL).toEqual(reported('(LeaderProtected)'));
    await expect
      .poll(deleteNamespace, POLL)
      .toEqual(reported('(DeletionProtected): this namespace has the data of etcd cluster shop/etcd.'));
    await expect.poll(() => api.admin.get(GUARD), POLL).toHaveProperty('status.mode', 'Audit');
  }

  test('start a trial in which the admission policy warns, and the API server counts that', async () => {
    await expectAuditing();
    expect(await tryDelete(api, 'etcdguard/etcd', '-n=shop')).toEqual(reported('(DeletionProtected): this EtcdGuard'));
    expect((await api.kubectl('get', '--raw=/metrics')).stdout).toMatch(
      /^apiserver_validating_admission_policy_check_total\{enforcement_action="warn",.*policy="deletion-protection.etcd-guard.io"/m,
    );
  }, 300_000);

  test('switch to enforcing and back, and keep the other values and the EtcdGuard', async () => {
    const [values, guard] = [await readValues(), await readGuard()];
    expect(values).toMatchObject({ replicaCount: 3 });
    expect(guard.spec).toMatchObject({ policy: { maxRaftLag: 77, deletionProtection: true } });

    await upgraded.changeVersion(TO_ENFORCING, inject('program'));
    await expectEnforcing();
    await expect.poll(() => api.admin.get(GUARD), POLL).toHaveProperty('status.mode', 'Enforce');
    expect([await readValues(), await readGuard()]).toEqual([{ ...values, mode: 'enforce' }, guard]);

    await upgraded.cluster.stopReplica();
    await expect.poll(deleteLeader, POLL).toEqual(denied('failed calling webhook'));
    await upgraded.paste(TO_AUDIT);
    await expect.poll(deleteLeader, POLL).toHaveProperty('isAllowed', true);
    await upgraded.cluster.startReplica();
    await expectAuditing();
    expect([await readValues(), await readGuard()]).toEqual([values, guard]);
  }, 300_000);
});

test('the commands of docs/install/audit-mode.md for kustomize switch to audit mode and back', async ({
  onTestFinished,
}) => {
  const api = await startKubeApiserver();
  onTestFinished(() => api.stop());
  const checkout = await createTemporaryDirectory('checkout');
  onTestFinished(() => checkout.remove());
  await cp(DEPLOY, join(checkout.path, 'deploy'), { recursive: true });

  // A kustomization's own patches run after its components, and this one replaces the arguments.
  const patch = stringify([{ op: 'replace', path: '/spec/template/spec/containers/0/args', value: ['serve'] }]);
  const kustomization = {
    resources: ['../deploy'],
    components: ['../deploy/webhook/components/role-floor'],
    patches: [{ target: { kind: 'Deployment' }, patch }],
  };
  await mkdir(join(checkout.path, 'local'));
  await writeFile(join(checkout.path, 'local/kustomization.yaml'), stringify(kustomization));

  const env = { KUBECONFIG: api.kubeconfig, PATH: [dirname(kubectl), process.env['PATH']].join(delimiter) };
  const paste = async (commands: string) => (await runInShell(commands, { cwd: checkout.path, env })).stdout;
  const readAdmission = async () => {
    const kinds = 'validatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings';
    return paste(`kubectl get ${kinds} -o jsonpath='{range .items[*]}{.metadata.name} {.spec}{.webhooks}{"\\n"}{end}'`);
  };
  const readArguments = () => paste(`kubectl get deployment/etcd-guard -n etcd-guard -o jsonpath='{..args}'`);
  const deleteLeader = () => tryDelete(api, 'pod/etcd-0', '-n=default');

  await paste('kubectl apply -k local');
  const enforcing = await readAdmission();
  await api.admin.create('/api/v1/namespaces/default/pods', {
    metadata: { name: 'etcd-0', labels: { 'etcd-guard.io/role': 'leader' } },
    spec: { nodeName: 'node', containers: [{ name: 'etcd', image: 'etcd' }] },
  });
  await paste('kubectl label namespace default etcd-guard.io/protect=enabled');
  await expect.poll(deleteLeader, POLL).toEqual(denied('leader-floor.etcd-guard.io'));

  const commands = readBlock('docs/install/audit-mode.md:kustomize-audit', { DIRECTORY: 'local' });
  // No controller runs the Deployment.
  await paste(commands.replace(/ && kubectl .* rollout status .*/, ''));
  await paste(readBlock('docs/install/audit-mode.md:delete-policy'));
  await expect.poll(deleteLeader, POLL).toEqual(reported('(LeaderProtected): etcd-0 is labelled'));
  expect(await readArguments()).toBe('["serve","--mode=audit"]');
  const denying = (await readAdmission()).split('\n').filter((line) => /"(?:Fail|Deny)"/.test(line));
  expect(denying.filter((line) => !/^(auto-protect-|ca-bundle\.)/.test(line))).toEqual([]);

  await paste('kubectl apply -k local');
  expect([await readAdmission(), await readArguments()]).toEqual([enforcing, '["serve"]']);
}, 300_000);
