// Each test installs the chart as one page says, on a cluster that has only etcd.
import { afterAll, afterEach, beforeAll, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import packageJson from '../../../package.json' with { type: 'json' };
import { findMissingLines } from '../../cluster/operations/shown-output.ts';
import { readBlock, readShownOutput } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { GUARD_PATH, readSettings } from '../../harness/installations/settings.ts';
import { UnprotectedCluster } from '../../harness/installations/unprotected-cluster.ts';
import type { KubeClient } from '../../harness/kubernetes/kube-client.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';
import { statefulSet } from '../../harness/workloads/stateful-etcd.ts';

const MINUTES_MS = 400_000;
const POLL = { timeout: 90_000, interval: 1_000 };
const REGISTRY = 'registry.example.com';
const IMAGE = `${REGISTRY}/etcd-guard:${packageJson.version}`;
const PASSWORD = 'a "$ecret" word';
const VALUES = {
  CHART: 'deploy/chart',
  HOST: REGISTRY,
  NAME: 'etcd',
  NS: 'default',
  PASSWORD,
  POD: 'etcd-0',
  REGISTRY,
  USER: 'alice',
};
const INSTALLATION = 'docs/install/installation.md';
const CLAIMS = ['data-etcd-0', 'data-etcd-1', 'data-etcd-2'];
const SETS_PATH = '/apis/apps/v1/namespaces/default/statefulsets';
const CLAIMS_PATH = '/api/v1/namespaces/default/persistentvolumeclaims';

let cluster: UnprotectedCluster;
let checkout: Checkout;
let admin: KubeClient;

beforeAll(async () => {
  const program = inject('program');
  cluster = await UnprotectedCluster.start({ [packageJson.version]: program }, 101);
  ({ admin } = cluster.guard.api);
  checkout = await Checkout.create(cluster.guard.api, { program, helm: await findHelmBinary() });
}, MINUTES_MS);

afterAll(async () => {
  await cluster?.stop();
  await checkout?.remove();
});

/** Appends the flags of the page that begin with these texts. */
function addFlags(command: string, page: string, ...starts: readonly string[]): string {
  return [command.trim(), ...starts.map((start) => readInlineCode(page, start, VALUES))].join(' ');
}

const readStatus = () => checkout.paste(readBlock('docs/install/audit-mode.md:status'));

async function waitForHealth(): Promise<void> {
  await expect.poll(() => admin.get(GUARD_PATH), POLL).toHaveProperty('status.health', '3/3');
}

describe('the README and docs/install/installation.md, in sequence', { timeout: MINUTES_MS }, () => {
  test('install with a pull secret, for nodes of one architecture', async () => {
    await checkout.paste(readBlock('docs/install/installation.md:pull-secret', VALUES));
    const flags = ["--set 'imagePullSecrets", "--set 'nodeSelector"];
    await checkout.paste(addFlags(readBlock('docs/install/installation.md:install', VALUES), INSTALLATION, ...flags));
    expect(await cluster.readPodSpec()).toMatchObject({
      image: IMAGE,
      imagePullSecrets: [{ name: 'registry' }],
      nodeSelector: { 'kubernetes.io/os': 'linux', 'kubernetes.io/arch': 'amd64' },
    });
    const secret = await admin.get('/api/v1/namespaces/etcd-guard/secrets/registry');
    const { data } = z.object({ data: z.object({ '.dockerconfigjson': z.string() }) }).parse(secret);
    expect(JSON.parse(atob(data['.dockerconfigjson']))).toMatchObject({
      auths: { [REGISTRY]: { username: 'alice', password: PASSWORD } },
    });
  });

  test('verify the installation', async () => {
    await waitForHealth();
    await cluster.waitForProtection('denied');
    const { stdout, stderr } = await checkout.attempt(readBlock('README.md:verify', VALUES));
    expect(stdout).toMatch(/^default\/etcd +etcd-0 +3\/3 +2 +1 +Enforce$/m);
    expect(stderr).toContain('denied the request: etcd-0 leads etcd cluster default/etcd');

    const [heading = ''] = readShownOutput('docs/install/installation.md:status').split('\n');
    const status = await checkout.paste(readBlock('docs/install/installation.md:status'));
    expect(status.split('\n')[0]?.split(/ +/)).toEqual(heading.split(/ +/));
    const dryRun = await checkout.attempt(readBlock('docs/install/installation.md:dry-run', VALUES));
    const shown = readShownOutput('docs/install/installation.md:dry-run').replace('etcd/etcd', 'default/etcd');
    expect(findMissingLines(shown, dryRun.stderr)).toEqual([]);
  });

  test("init warns of what its manifests would change about auto-protect's EtcdGuard", async () => {
    const { stderr } = await checkout.attempt(readBlock('docs/protect/protect-your-etcd.md:print'));
    expect(stderr).toContain('policy.shutdown of EtcdGuard etcd from Allow to Deny');
  });

  test('add a PodDisruptionBudget that allows one disruption', async () => {
    expect(await checkout.paste(readBlock('docs/install/installation.md:list-pdbs', VALUES))).toBe('');
    await checkout.paste(
      readBlock('docs/install/installation.md:create-pdb', { ...VALUES, KEY: 'app', VALUE: 'etcd' }),
    );
    const check = readInlineCode('docs/install/installation.md', 'kubectl get pdb etcd', VALUES);
    await expect.poll(() => checkout.paste(check), POLL).toMatch(/^etcd +N\/A +1 +1 /m);
  });

  test('uninstall, and keep the PVCs whose owner is deleted', async () => {
    // The owner is another StatefulSet, so that etcd keeps running for the later tests.
    const owner = await admin.create(SETS_PATH, statefulSet({ name: 'owner' }, { replicas: 0, port: 2379 }));
    const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'owner', uid: owner.metadata.uid }];
    const tryDeletion = () => admin.delete(`${CLAIMS_PATH}/data-etcd-0`, { dryRun: ['All'] }).then(() => '', String);
    await expect.poll(tryDeletion, POLL).toContain('denied');
    for (const name of CLAIMS) await admin.patch(`${CLAIMS_PATH}/${name}`, { metadata: { ownerReferences } });
    await admin.delete(`${SETS_PATH}/owner`);
    const listGuards = () => checkout.paste(readBlock('docs/operate/overrides.md:list-guards'));
    await expect.poll(listGuards, POLL).toContain('ClaimOwnerDeleted');

    const keep = readBlock('docs/operate/overrides.md:keep-pvcs', VALUES).replace('PVC...', CLAIMS.join(' '));
    const description = await checkout.paste(readInlineCode('docs/operate/overrides.md', 'kubectl describe', VALUES));
    const [printed = ''] = /kubectl patch pvc [^`]*/.exec(description) ?? [];
    expect(printed.split(' ').toSorted()).toEqual(keep.trim().split(' ').toSorted());
    await checkout.paste(keep);
    const { stdout, stderr } = await checkout.attempt(readBlock('docs/install/uninstall.md:uninstall'));
    expect(stdout + stderr).toContain(readShownOutput('docs/install/uninstall.md:uninstall'));
    await cluster.waitForProtection('none');
    const claims = (await admin.list(CLAIMS_PATH)).map(({ metadata }) => metadata);
    expect(claims.map(({ name }) => name)).toEqual(CLAIMS);
    expect(claims.filter((claim) => 'ownerReferences' in claim || 'deletionTimestamp' in claim)).toEqual([]);
    expect(await checkout.paste('kubectl get pdb -o name')).toBe('poddisruptionbudget.policy/etcd');
  });
});

describe('docs/install/audit-mode.md, in sequence', { timeout: MINUTES_MS }, () => {
  const PAGE = 'docs/install/audit-mode.md';

  test('start the trial', async () => {
    const install = addFlags(readBlock('docs/install/audit-mode.md:install', VALUES), PAGE, '--set image.repository');
    await checkout.paste(addFlags(install, INSTALLATION, '--set autoProtect.secrets', "--set 'imagePullSecrets"));
    expect(await cluster.readPodSpec()).toMatchObject({ image: IMAGE, imagePullSecrets: [{ name: 'registry' }] });
    await expect.poll(readStatus, POLL).toContain('default/etcd: The trial has recorded');
    await cluster.waitForProtection('reported');
    const { exitCode, stderr } = await checkout.attempt(readBlock('docs/install/audit-mode.md:dry-run', VALUES));
    expect(exitCode).toBe(0);
    expect(
      findMissingLines(readShownOutput('docs/install/audit-mode.md:dry-run').split('\n')[0] ?? '', stderr),
    ).toEqual([]);
  });

  test('switch to enforcing, and remove the report', async () => {
    await checkout.paste(readBlock('docs/install/audit-mode.md:enforce', VALUES));
    await cluster.waitForProtection('denied');
    await expect.poll(() => checkout.paste('kubectl get etcdguards -A'), POLL).toContain('Enforce');
    expect(await readStatus()).toContain('default/etcd: The trial');
    await checkout.paste(readBlock('docs/install/audit-mode.md:remove-report', VALUES));
    expect(await readStatus()).not.toContain('The trial');
  });

  test('switch back, and end the trial without enforcing', async () => {
    await checkout.paste(readBlock('docs/install/audit-mode.md:audit', VALUES));
    await cluster.waitForProtection('reported');
    expect(await checkout.paste(readInlineCode(INSTALLATION, 'helm get values'))).toContain('mode: audit');
    const getValues = readInlineCode('docs/install/upgrading.md', 'helm get values', { REVISION: '2' });
    expect(await checkout.paste(getValues)).toContain('mode: enforce');
    await checkout.paste(readBlock('docs/install/uninstall.md:uninstall'));
    await cluster.waitForProtection('none');
    expect(await checkout.paste('kubectl get namespaces,crds -o name')).not.toContain('etcd-guard');
  });
});

test('the uninstall reports no success while a release is in another namespace', { timeout: MINUTES_MS }, async () => {
  await checkout.paste('helm install etcd-guard deploy/chart');
  const uninstall = readBlock('docs/install/uninstall.md:uninstall');
  const success = readShownOutput('docs/install/uninstall.md:uninstall');
  const output = await checkout.show(uninstall);
  expect(output).toContain(readInlineCode('docs/install/uninstall.md', 'release: not found'));
  expect(output).not.toContain(success);

  const list = readInlineCode('docs/install/uninstall.md', 'helm list');
  expect(await checkout.paste(list)).toMatch(/^etcd-guard\s+default\s/m);
  expect(await checkout.show(uninstall.replace('-n etcd-guard', '-n default'))).toContain(success);
  expect(await checkout.paste(list)).not.toContain('etcd-guard');
});

describe('other ways to install the chart', { timeout: MINUTES_MS }, () => {
  afterEach(() => checkout.paste(readBlock('docs/install/uninstall.md:uninstall')), MINUTES_MS);

  test("the README's commands for kind, without deletion protection", async () => {
    // The harness has the image already.
    const withoutDocker = 'docker() { :; }; kind() { :; }\n';
    const install = readBlock('README.md:install-on-kind');
    const value = readInlineCode(INSTALLATION, 'autoProtect.deletionProtection');
    await checkout.paste(`${withoutDocker}${install.trim()} --set ${value}`);
    await cluster.waitForProtection('denied');
    const settings = await readSettings(admin);
    expect(install).toContain(`kind load docker-image ${String(settings['image'])}\n`);
    expect(settings['spec.policy.deletionProtection']).toBe(false);
  });

  test('the values of docs/install/gitops.md, rendered without a cluster as by Argo CD, give the objects that Helm installs', async () => {
    await checkout.write('values.yaml', readBlock('docs/install/gitops.md:values', VALUES));
    await checkout.paste(readBlock('docs/install/installation.md:install', VALUES));
    const render = 'helm template etcd-guard deploy/chart -n etcd-guard -f values.yaml';
    const capabilities = '--kube-version 1.34.0 --api-versions etcd-guard.io/v1alpha1';
    const diff = await checkout.attempt(`${render} ${capabilities} | kubectl diff -f -`);
    expect(diff).toMatchObject({ exitCode: 0, stdout: '' });
  });

  test('the settings of docs/install/platforms.md for one node, Fargate and AKS', async () => {
    const PAGE = 'docs/install/platforms.md';
    const values = ['replicaCount', 'webhook.port=10260'].map((start) => `--set ${readInlineCode(PAGE, start)}`);
    const install = addFlags(
      readBlock('docs/install/installation.md:install', VALUES),
      PAGE,
      '--set-string',
      "--set 'nodeSelector",
    );
    await checkout.paste(`${install} ${values.join(' ')}`);
    await cluster.waitForProtection('denied');
    expect(await readSettings(admin)).toMatchObject({ replicas: 1, 'args.--listen': ':10260' });
    expect(await cluster.readPodSpec()).toHaveProperty(['nodeSelector', 'kubernetes.io/arch'], 'amd64');
    const [configuration] = await admin.list('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations');
    expect(configuration?.metadata.annotations).toMatchObject({ 'admissions.enforcer/disabled': 'true' });
  });

  test("the label of docs/install/platforms.md admits pods on the host's network", async () => {
    await checkout.paste('kubectl create namespace etcd-guard');
    await checkout.paste('kubectl label namespace etcd-guard pod-security.kubernetes.io/enforce=baseline');
    await checkout.paste(readInlineCode('docs/install/platforms.md', 'kubectl label namespace'));
    await checkout.paste(
      `${readBlock('docs/install/installation.md:install', VALUES).trim()} --set hostNetwork.enabled=true`,
    );
    await cluster.waitForProtection('denied');
    expect(await cluster.readPodSpec()).toMatchObject({ hostNetwork: true });
  });
});
