// Runs the commands of docs/releases.md on a release that is built here. Local files stand for its addresses.
import { execa } from 'execa';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { ROOT } from '../../deploy/manifests.ts';
import { readBlock } from '../../harness/docs/blocks.ts';
import { CheckoutShell } from '../../harness/docs/checkout-shell.ts';
import { InstalledGuard } from '../../harness/installations/installed-guard.ts';
import { findCurrentKubectl } from '../../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';

const { version } = packageJson;
const IMAGE = `registry.example.com/etcd-guard:${version}`;
const MINUTES = { timeout: 300_000 };

let cluster: InstalledGuard;
let shell: CheckoutShell;

beforeAll(async () => {
  cluster = await InstalledGuard.start({ [version]: inject('program'), own: inject('program') });
  shell = await CheckoutShell.open(cluster.api, inject('program'));
  await shell.paste('rm -r deploy scripts');
  const env = { HELM: await findHelmBinary(), KUBECTL: await findCurrentKubectl() };
  for (const script of ['release-chart.sh', 'release-manifests.sh']) {
    await execa(join(ROOT, 'scripts', script), [IMAGE, shell.path], { env });
  }
}, 180_000);

afterAll(async () => {
  await cluster?.stop();
  await shell?.close();
});

function useDownloads(commands: string): string {
  return commands.replace(/oci:\S+/, `etcd-guard-${version}.tgz`).replace(/https:\S+\/download\//, '');
}

async function readContainer(field: string): Promise<string> {
  await cluster.waitForRollout();
  return shell.paste(`kubectl get deployment/etcd-guard -n etcd-guard -o 'jsonpath={..containers[0].${field}}'`);
}

function listObjects(): Promise<string> {
  return shell.paste(
    'kubectl get ns,crds,clusterroles,validatingwebhookconfigurations,validatingadmissionpolicies -o name',
  );
}

test('Helm installs, upgrades and uninstalls the release', MINUTES, async () => {
  await shell.paste(useDownloads(readBlock('docs/releases.md:install')));
  expect(await readContainer('image')).toBe(IMAGE);

  const upgrade = useDownloads(readBlock('docs/releases.md:upgrade'));
  await shell.paste(`${upgrade.trim()} --set image.tag=own`);
  await shell.paste(upgrade);
  expect(await readContainer('image')).toBe('registry.example.com/etcd-guard:own');

  const values = await shell.paste('helm get values etcd-guard -n etcd-guard -o yaml');
  await shell.write('values.yaml', values.replace(/^image:(\n .*)+/m, ''));
  await shell.paste(upgrade.replace('--reset-then-reuse-values', '--reset-values -f values.yaml'));
  expect(await readContainer('image')).toBe(IMAGE);
  expect(await readContainer('args')).toContain('--auto-protect-deletion-protection');

  await shell.paste(readBlock('docs/releases.md:uninstall'));
  expect(await listObjects()).not.toContain('etcd-guard');
});

test("kubectl installs the release's manifest and its deletion protection", MINUTES, async () => {
  const apply = useDownloads(readBlock('docs/releases.md:manifest'));
  await shell.paste(apply);
  expect(await readContainer('image')).toBe(IMAGE);
  await shell.paste(apply.replace('install.yaml', 'deletion-protection.yaml'));
  expect(await listObjects()).toContain('/deletion-protection.etcd-guard.io');

  await shell.paste('bash uninstall.sh');
  expect(await listObjects()).not.toContain('etcd-guard');
});
