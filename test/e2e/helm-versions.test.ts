import { afterAll, afterEach, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { readBlock } from '../harness/docs/blocks.ts';
import { readInlineCode } from '../harness/docs/inline-code.ts';
import { adaptToHelm3, Checkout } from '../harness/installations/checkout.ts';
import { UnprotectedCluster } from '../harness/installations/unprotected-cluster.ts';
import { buildEarlierCheckout, buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { findHelmBinary, HELM_MAJORS, type HelmMajor } from '../harness/programs/helm.ts';
import { LATEST_RELEASE } from '../harness/programs/releases.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const MINUTES_MS = 400_000;
const REGISTRY = 'registry.example.com';
const [RELEASED_IMAGE, CURRENT_IMAGE] = ['released', packageJson.version].map((tag) => `${REGISTRY}/etcd-guard:${tag}`);
/** A second replica would only make each rollout longer. */
const INSTALL = `${readBlock('docs/install/installation.md:install', { REGISTRY }).trim()} --set replicaCount=1`;
const UPGRADE = `tag=${packageJson.version}\n${readBlock('docs/install/upgrading.md:helm-upgrade').trim()}`;
const ROLLBACK = readBlock('docs/install/upgrading.md:helm-rollback', { REVISION: '1' }).trim();
const LINUX = { 'kubernetes.io/os': 'linux' };
const WEBHOOKS = 'validatingwebhookconfiguration/etcd-guard';
/** The Helm that installs, and the Helm that makes the later changes. */
const COMBINATIONS = HELM_MAJORS.flatMap((earlier) => HELM_MAJORS.map((later) => [earlier, later] as const));

let cluster: UnprotectedCluster;
const checkouts: Checkout[] = [];

beforeAll(async () => {
  requireBinary('openssl');
  const released = await buildEarlierProgram(LATEST_RELEASE);
  cluster = await UnprotectedCluster.start({ released, [packageJson.version]: inject('program') }, 231);
}, MINUTES_MS);

afterEach(() => Promise.all(checkouts.splice(0).map((checkout) => checkout.remove())));
afterAll(() => cluster?.stop());

/** Returns a function that runs commands of the docs with that Helm, in today's checkout or in a copy of `source`. */
async function openShell(major: HelmMajor, source?: string): Promise<(commands: string) => Promise<string>> {
  const options = {
    program: inject('program'),
    helm: await findHelmBinary(major),
    ...(source !== undefined && { source }),
  };
  const checkout = await Checkout.create(cluster.guard.api, options);
  checkouts.push(checkout);
  return (commands) => checkout.paste(major === 3 ? adaptToHelm3(commands) : commands);
}

/** Waits until etcd-guard denies the deletion of etcd's leader. Returns the template of its pods. */
async function waitForProtection(): Promise<Readonly<Record<string, unknown>>> {
  await cluster.guard.waitForRollout();
  await cluster.waitForProtection('denied');
  return cluster.readPodSpec();
}

async function expectUninstall(major: HelmMajor): Promise<void> {
  const paste = await openShell(major);
  await paste(readBlock('docs/install/uninstall.md:uninstall'));
  await cluster.waitForProtection('none');
  const types =
    'namespaces,crds,clusterroles,clusterrolebindings,validatingwebhookconfigurations,validatingadmissionpolicies';
  const names = await paste(`kubectl get ${types} -o name`);
  expect(names).toContain('namespace/default');
  expect(names).not.toContain('etcd-guard');
}

/** Changes a webhook's namespaceSelector as AKS does, so that another field manager owns it. */
async function changeSelector(): Promise<void> {
  const value = { key: 'control-plane', operator: 'DoesNotExist' };
  const patch = JSON.stringify([{ op: 'add', path: '/webhooks/0/namespaceSelector/matchExpressions/-', value }]);
  const args = ['patch', WEBHOOKS, '--field-manager=admissionsenforcer', '--type=json', `--patch=${patch}`];
  expect(await cluster.guard.api.kubectl(...args)).toMatchObject({ exitCode: 0 });
}

test.each(COMBINATIONS)(
  'the latest release, installed by Helm %d, is upgraded and rolled back by Helm %d',
  { timeout: MINUTES_MS },
  async (earlier, later) => {
    const pasteInRelease = await openShell(earlier, await buildEarlierCheckout(LATEST_RELEASE));
    await pasteInRelease(`${INSTALL} --set image.tag=released,nodeSelector.pool=system`);
    const released = await waitForProtection();
    expect(released).toMatchObject({ image: RELEASED_IMAGE });

    const paste = await openShell(later);
    const upgraded = { image: CURRENT_IMAGE, nodeSelector: { ...LINUX, pool: 'system' } };
    await paste(UPGRADE);
    expect(await waitForProtection()).toMatchObject(upgraded);
    await paste(ROLLBACK);
    expect(await waitForProtection()).toEqual(released);
    await expectUninstall(later);
  },
);

test.each(COMBINATIONS)(
  'a release of Helm %d is changed by Helm %d with the commands that force conflicts',
  { timeout: MINUTES_MS },
  async (earlier, later) => {
    const [pasteEarlier, paste] = [await openShell(earlier), await openShell(later)];
    await pasteEarlier(INSTALL);
    const installed = await waitForProtection();
    expect(installed).toMatchObject({ image: CURRENT_IMAGE, nodeSelector: LINUX });

    const flags = readInlineCode('docs/install/platforms.md', '--server-side');
    for (const command of [UPGRADE, ROLLBACK]) {
      await changeSelector();
      await paste(`${command} ${flags}`);
    }
    await changeSelector();
    const release = { RELEASE: 'etcd-guard', NS: 'etcd-guard', REVISION: '1' };
    await paste(readBlock('docs/install/gitops.md:roll-back-release', release));
    expect(await paste(readInlineCode('docs/install/gitops.md', 'helm status', release))).toContain('STATUS: deployed');
    expect(await waitForProtection()).toEqual(installed);

    // The first Helm writes the last revision again, which decides how Helm 4 applies by default.
    await pasteEarlier(`${UPGRADE} ${flags}`);
    await paste(readBlock('docs/operate/certificates.md:own-certificate', { CHART: 'deploy/chart' }));
    await waitForProtection();
    const bundles = await paste(`kubectl get ${WEBHOOKS} -o jsonpath='{..caBundle}'`);
    const authorities = new Set(bundles.split(' ').map((bundle) => atob(bundle).trim()));
    expect([...authorities]).toEqual([await paste('cat certificates/ca.crt')]);
    await expectUninstall(later);
  },
);
