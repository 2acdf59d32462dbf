import { execa } from 'execa';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { CHART } from '../../scripts/chart/files.ts';
import { ROOT } from '../deploy/manifests.ts';
import { readBlocks, readPage, readUpgradeBlocks } from '../harness/docs/installation-pages.ts';
import { PROTECTED } from '../harness/guard/admission-webhook.ts';
import { GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import { InstalledGuard } from '../harness/installations/installed-guard.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { buildEarlierProgram, unpackEarlierTree } from '../harness/programs/earlier-program.ts';
import { LATEST_RELEASE } from '../harness/programs/releases.ts';
import { findHelmBinary, HELM_MAJORS, type HelmMajor } from '../harness/programs/helm.ts';

const [INSTALL = ''] = /^helm install .*/m.exec(readPage('README.md')) ?? [];
const [UPGRADE = '', ROLLBACK = ''] = readUpgradeBlocks('With Helm');
const UNINSTALL =
  readBlocks('docs/uninstall.md', 'Uninstall etcd-guard').find((block) => block.startsWith('helm ')) ?? '';
const POLL = { timeout: 60_000, interval: 500 };

let cluster: InstalledGuard;
let etcd: GuardedEtcd | undefined;
let directory: TemporaryDirectory;

beforeAll(async () => {
  directory = await createTemporaryDirectory('helm-versions');
  await mkdir(join(directory.path, 'released'));
  await unpackEarlierTree(LATEST_RELEASE, CHART, join(directory.path, 'released'));
  const released = await buildEarlierProgram(LATEST_RELEASE);
  cluster = await InstalledGuard.start({ released, [packageJson.version]: inject('program') });
});

afterAll(async () => {
  await etcd?.stop();
  await cluster?.stop();
  await directory?.remove();
});

/** Runs commands of the docs in a checkout, with that Helm. */
async function paste(major: HelmMajor, commands: string, checkout = ROOT): Promise<void> {
  const env = {
    KUBECONFIG: cluster.api.kubeconfig,
    HOME: directory.path,
    HELM: await findHelmBinary(major),
    KUBECTL: join(cluster.api.binaries, 'kubectl'),
    tag: packageJson.version,
  };
  await execa('bash', ['-ec', `helm() { "$HELM" "$@"; }\n${commands}`], { cwd: checkout, env });
}

/** Installs as the README says, and then gives etcd an EtcdGuard. */
async function install(major: HelmMajor, flags = '', checkout = ROOT): Promise<void> {
  await paste(major, `${INSTALL} ${flags}`, checkout);
  await cluster.api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
  etcd ??= await GuardedEtcd.start(cluster, { name: 'etcd', firstHost: 231 });
  await etcd.applyGuard();
}

/** Waits until etcd-guard has rolled out and denies the deletion of etcd's leader. Returns its image. */
async function waitForProtection(): Promise<string> {
  await cluster.waitForRollout();
  await expect.poll(tryToDeleteLeader, POLL).toContain('leads etcd cluster default/etcd');
  const image = '-o=jsonpath={.spec.template.spec.containers[0].image}';
  return (await cluster.api.kubectl('get', 'deployment/etcd-guard', '-n=etcd-guard', image)).stdout;
}

async function tryToDeleteLeader(): Promise<string> {
  const leader = await etcd?.etcd.waitForLeader();
  return (await cluster.api.kubectl('delete', 'pod', leader?.name ?? '', '--dry-run=server')).stderr;
}

async function expectRemoval(): Promise<void> {
  await expect.poll(tryToDeleteLeader, POLL).toBe('');
  const types =
    'namespaces,crds,clusterroles,clusterrolebindings,validatingwebhookconfigurations,validatingadmissionpolicies';
  const { stdout } = await cluster.api.kubectl('get', types, '-o=name');
  expect(stdout).toContain('namespace/default');
  expect(stdout).not.toContain('etcd-guard');
}

test.each(HELM_MAJORS)('Helm %d installs the chart as the README says, and uninstalls it', async (major) => {
  await install(major);
  expect(await waitForProtection()).toBe(`etcd-guard:${packageJson.version}`);
  await paste(major, UNINSTALL);
  await expectRemoval();
});

test.each([
  [3, 3],
  [3, 4],
  [4, 4],
] as const)(
  'the latest release, installed by Helm %d, is upgraded and rolled back by Helm %d',
  async (earlier, major) => {
    await install(earlier, '--set image.tag=released', join(directory.path, 'released'));
    expect(await waitForProtection()).toBe('etcd-guard:released');
    await paste(major, UPGRADE);
    expect(await waitForProtection()).toBe(`etcd-guard:${packageJson.version}`);
    await paste(major, ROLLBACK.replace('REVISION', '1'));
    expect(await waitForProtection()).toBe('etcd-guard:released');
    await paste(major, UNINSTALL);
    await expectRemoval();
  },
);
