// Runs the commands of docs/dev/releasing.md on a release that is built here. Local files stand for its addresses.
import { execa } from 'execa';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { ROOT } from '../../deploy/manifests.ts';
import { readBlock } from '../../harness/docs/blocks.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { InstalledGuard } from '../../harness/installations/installed-guard.ts';
import { findCurrentKubectl } from '../../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';

const { version } = packageJson;
const IMAGE = `registry.example.com/etcd-guard:${version}`;
const MINUTES = { timeout: 300_000 };

let cluster: InstalledGuard;
let checkout: Checkout;

beforeAll(async () => {
  cluster = await InstalledGuard.start({ [version]: inject('program'), own: inject('program') });
  checkout = await Checkout.create(cluster.api, { program: inject('program'), helm: await findHelmBinary() });
  await checkout.paste('rm -r deploy scripts');
  const env = { HELM: await findHelmBinary(), KUBECTL: await findCurrentKubectl() };
  for (const script of ['release-chart.sh', 'release-manifests.sh']) {
    await execa(join(ROOT, 'scripts', script), [IMAGE, checkout.path], { env });
  }
}, 180_000);

afterAll(async () => {
  await cluster?.stop();
  await checkout?.remove();
});

function useDownloads(commands: string): string {
  return commands.replace(/oci:\S+/, `etcd-guard-${version}.tgz`).replace(/https:\S+\/download\//, '');
}

async function readContainer(field: string): Promise<string> {
  await cluster.waitForRollout();
  return checkout.paste(`kubectl get deployment/etcd-guard -n etcd-guard -o 'jsonpath={..containers[0].${field}}'`);
}

function listObjects(): Promise<string> {
  return checkout.paste(
    'kubectl get ns,crds,clusterroles,validatingwebhookconfigurations,validatingadmissionpolicies -o name',
  );
}

test('Helm installs, upgrades and uninstalls the release', MINUTES, async () => {
  await checkout.paste(useDownloads(readBlock('docs/dev/releasing.md:install')));
  expect(await readContainer('image')).toBe(IMAGE);

  const upgrade = useDownloads(readBlock('docs/dev/releasing.md:upgrade'));
  await checkout.paste(`${upgrade.trim()} --set image.tag=own`);
  await checkout.paste(upgrade);
  expect(await readContainer('image')).toBe('registry.example.com/etcd-guard:own');

  const values = await checkout.paste('helm get values etcd-guard -n etcd-guard -o yaml');
  await checkout.write('values.yaml', values.replace(/^image:(\n .*)+/m, ''));
  await checkout.paste(upgrade.replace('--reset-then-reuse-values', '--reset-values -f values.yaml'));
  expect(await readContainer('image')).toBe(IMAGE);
  expect(await readContainer('args')).toContain('--auto-protect-deletion-protection');

  await checkout.paste(readBlock('docs/dev/releasing.md:uninstall'));
  expect(await listObjects()).not.toContain('etcd-guard');
});

test("kubectl installs the release's manifest, with deletion protection", MINUTES, async () => {
  await checkout.paste(useDownloads(readBlock('docs/dev/releasing.md:manifest')));
  expect(await readContainer('image')).toBe(IMAGE);
  expect(await readContainer('args')).toContain('--auto-protect-deletion-protection');
  expect(await listObjects()).toContain('/deletion-protection.etcd-guard.io');

  await checkout.paste('bash uninstall.sh');
  expect(await listObjects()).not.toContain('etcd-guard');
});
