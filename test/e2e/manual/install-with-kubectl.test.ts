// The pages for kubectl build on each other, so each test follows them from the installation to the uninstall.
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { setComponents } from '../../harness/docs/kustomization.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { GUARD_USER } from '../../harness/installations/guarded-cluster.ts';
import { GUARD_PATH } from '../../harness/installations/settings.ts';
import { UnprotectedCluster, type Protection } from '../../harness/installations/unprotected-cluster.ts';
import { buildEarlierCheckout, buildEarlierProgram } from '../../harness/programs/earlier-program.ts';
import { LATEST_RELEASE, LATEST_VERSION } from '../../harness/programs/releases.ts';

const MINUTES_MS = 600_000;
const POLL = { timeout: 90_000, interval: 1_000 };

const NEW_TAG = 'next';
const REGISTRY = 'images.example.org';
const IN_POD = 'kubectl exec -n etcd-guard deploy/etcd-guard --';
const PRIVATE_REGISTRY = 'deploy/components/private-registry';

let cluster: UnprotectedCluster;
/** The checkouts of the latest release and of today. */
let old: Checkout;
let current: Checkout;

beforeAll(async () => {
  const program = inject('program');
  const released = await buildEarlierProgram(LATEST_RELEASE);
  const images = { [LATEST_VERSION]: released, [packageJson.version]: program, [NEW_TAG]: program };
  cluster = await UnprotectedCluster.start(images, 105);
}, MINUTES_MS);

afterAll(() => cluster?.stop());

beforeEach(async () => {
  const { api } = cluster.guard;
  const program = inject('program');
  old = await Checkout.create(api, { program, source: await buildEarlierCheckout(LATEST_RELEASE) });
  current = await Checkout.create(api, { program });
});

afterEach(async () => {
  await current.paste('scripts/uninstall.sh');
  await Promise.all([old.remove(), current.remove()]);
}, MINUTES_MS);

async function expectRunning(image: string, protection: Protection): Promise<void> {
  await cluster.waitForProtection(protection);
  expect(await cluster.readPodSpec()).toMatchObject({ image });
}

const readNodeSelector = async () => (await cluster.readPodSpec())['nodeSelector'];
const protect = (checkout: Checkout) => checkout.paste(readBlock('docs/protect/protect-your-etcd.md:apply'));

/** Edits the component as docs/install/kustomize.md says for a registry without a password. */
function setRegistry(checkout: Checkout): Promise<void> {
  return checkout.edit(`${PRIVATE_REGISTRY}/kustomization.yaml`, (text) =>
    text.replace(/newName: \S+\/etcd-guard/, `newName: ${REGISTRY}/etcd-guard`).replace(/^patches:[^]*/m, ''),
  );
}

describe('with kubectl', { timeout: MINUTES_MS }, () => {
  test('deploy protects etcd, and is removed without the script', async () => {
    await current.paste(readBlock('docs/install/installation.md:install-with-kubectl'));
    await expectRunning(`etcd-guard:${packageJson.version}`, 'denied');
    expect(await current.paste(readBlock('docs/install/installation.md:status'))).toMatch(
      /^default\/etcd +etcd-0 +3\/3 /m,
    );

    const printed = await current.attempt(`${IN_POD} ${readBlock('docs/protect/protect-your-etcd.md:print')}`);
    expect(printed).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('kind: EtcdGuard') });
    expect(printed.stderr).toContain(readInlineCode('docs/protect/protect-your-etcd.md', 'no permission'));

    await current.paste(readBlock('docs/operate/guard-down.md:switch-off'));
    await current.paste(`${readInlineCode('docs/install/uninstall.md', 'kubectl delete')} deploy`);
    await cluster.waitForProtection('none');
    const types = 'namespaces,crds,clusterroles,validatingwebhookconfigurations,validatingadmissionpolicies';
    expect(await current.paste(`kubectl get ${types} -o name`)).not.toContain('etcd-guard');
  });

  test("auto-protect's EtcdGuard stays active after auto-protect is turned off", async () => {
    const canLabel = () => current.show(`kubectl auth can-i patch namespaces -A --as=${GUARD_USER}`);
    const tryToDeleteGuard = () => current.show('kubectl delete etcdguard etcd --dry-run=server');
    await current.paste(readBlock('docs/install/installation.md:install-with-kubectl'));
    await expect.poll(tryToDeleteGuard, POLL).toContain('deletion protection');

    const component = readInlineCode('docs/protect/auto-protect.md', 'no-auto-protect');
    await current.write('local/kustomization.yaml', setComponents(`deploy/webhook/components/${component}`));
    await current.paste(readBlock('docs/install/kustomize.md:apply'));
    expect(await canLabel()).toBe('yes');
    await current.paste(readBlock('docs/protect/auto-protect.md:revoke'));
    await expect.poll(canLabel, POLL).toBe('no');
    await cluster.waitForProtection('denied');
    expect(await tryToDeleteGuard()).toContain('deletion protection');
  });

  test('a kustomization of your own is switched to audit mode, upgraded, enforced and rolled back', async () => {
    const values = { DIRECTORY: 'local' };
    await setRegistry(old);
    await old.write('local/kustomization.yaml', setComponents(PRIVATE_REGISTRY));
    await old.paste(readBlock('docs/install/kustomize.md:apply'));
    await expectRunning(`${REGISTRY}/etcd-guard:${LATEST_VERSION}`, 'denied');
    expect(await cluster.readPodSpec()).not.toHaveProperty('imagePullSecrets');
    const { uid } = (await cluster.guard.api.admin.get(GUARD_PATH)).metadata;
    const releasedSelector = await readNodeSelector();

    const tryToDeleteGuard = () => old.attempt('kubectl delete etcdguard etcd --dry-run=server');
    await expect.poll(tryToDeleteGuard, POLL).toMatchObject({ exitCode: 1 });
    await old.paste(readBlock('docs/install/audit-mode.md:kustomize-audit', values));
    await old.paste(readBlock('docs/install/audit-mode.md:delete-policy'));
    await expectRunning(`${REGISTRY}/etcd-guard:${LATEST_VERSION}`, 'reported');
    await expect.poll(tryToDeleteGuard, POLL).toMatchObject({ exitCode: 0 });

    await current.write('local/kustomization.yaml', setComponents(PRIVATE_REGISTRY));
    await setRegistry(current);
    await current.edit(`${PRIVATE_REGISTRY}/kustomization.yaml`, (text) =>
      text.replace(`newTag: ${packageJson.version}`, `newTag: ${NEW_TAG}`),
    );
    await current.paste(readBlock('docs/install/audit-mode.md:kustomize-audit', values));
    await expectRunning(`${REGISTRY}/etcd-guard:${NEW_TAG}`, 'reported');
    expect(await readNodeSelector()).toEqual({ 'kubernetes.io/os': 'linux' });

    await current.paste(readBlock('docs/install/audit-mode.md:kustomize-enforce', values));
    await expectRunning(`${REGISTRY}/etcd-guard:${NEW_TAG}`, 'denied');
    await expect.poll(tryToDeleteGuard, POLL).toMatchObject({ exitCode: 1 });

    await old.paste(readBlock('docs/install/upgrading.md:apply', values));
    await expectRunning(`${REGISTRY}/etcd-guard:${LATEST_VERSION}`, 'denied');
    expect(await readNodeSelector()).toEqual(releasedSelector);
    expect(await cluster.guard.api.admin.get(GUARD_PATH)).toHaveProperty('metadata.uid', uid);
  });

  test('a trial without a kustomization keeps the new image through the switches after an upgrade', async () => {
    await old.paste(readBlock('docs/install/audit-mode.md:kustomize-audit', { DIRECTORY: 'deploy' }));
    await protect(old);
    await expectRunning(`etcd-guard:${LATEST_VERSION}`, 'reported');

    const values = { BASE: 'deploy', DIRECTORY: 'local' };
    await current.paste(`tag=${NEW_TAG}\n${readBlock('docs/install/upgrading.md:write-kustomization', values)}`);
    await current.paste(readBlock('docs/install/audit-mode.md:kustomize-audit', values));
    await expectRunning(`etcd-guard:${NEW_TAG}`, 'reported');
    await current.paste(readBlock('docs/install/audit-mode.md:kustomize-enforce', values));
    await expectRunning(`etcd-guard:${NEW_TAG}`, 'denied');
    await current.paste(readBlock('docs/install/audit-mode.md:kustomize-audit', values));
    await expectRunning(`etcd-guard:${NEW_TAG}`, 'reported');

    await old.paste(readBlock('docs/install/audit-mode.md:kustomize-audit', { DIRECTORY: 'deploy' }));
    await expectRunning(`etcd-guard:${LATEST_VERSION}`, 'reported');
    const replicaSets = await old.paste(
      readInlineCode('docs/install/upgrading.md', 'kubectl -n etcd-guard get replicasets'),
    );
    expect(replicaSets).toContain(`etcd-guard:${NEW_TAG}`);

    // The rollback in a new checkout of the old version.
    await current.paste(readBlock('docs/install/upgrading.md:apply', values));
    await expectRunning(`etcd-guard:${NEW_TAG}`, 'denied');
    await old.paste(`tag=${LATEST_VERSION}\n${readBlock('docs/install/upgrading.md:write-kustomization', values)}`);
    await old.paste(readBlock('docs/install/upgrading.md:apply', values));
    await expectRunning(`etcd-guard:${LATEST_VERSION}`, 'denied');
  });

  test('a kustomization that contains the checkout can start a trial once it has its own directory', async () => {
    const example = readBlock('docs/install/kustomize.md:kustomization');
    await current.write('../kustomization.yaml', example.replaceAll('../', 'etcd-guard/'));
    const { stderr } = await current.attempt(
      readBlock('docs/install/audit-mode.md:kustomize-audit', { DIRECTORY: '..' }),
    );
    expect(stderr).toContain(readInlineCode('docs/install/audit-mode.md', 'cycle'));
    expect(await current.paste('kubectl get namespaces,crds -o name')).not.toContain('etcd-guard');

    await current.paste('rm ../kustomization.yaml');
    const images = readInlineCode('docs/install/upgrading.md', 'images:', { TAG: NEW_TAG });
    await current.write('../mine/kustomization.yaml', example.replaceAll('../', '../etcd-guard/') + images);
    await current.paste(readBlock('docs/install/audit-mode.md:kustomize-audit', { DIRECTORY: '../mine' }));
    await expectRunning(`etcd-guard:${NEW_TAG}`, 'reported');
  });

  test('the line of docs/install/gitops.md sets the registry in deploy', async () => {
    const images = readInlineCode('docs/install/gitops.md', 'images:', { REGISTRY });
    await current.edit('deploy/kustomization.yaml', (text) => text + images);
    expect(await current.paste('kubectl kustomize deploy')).toContain(`${REGISTRY}/etcd-guard:${packageJson.version}`);
  });
});
