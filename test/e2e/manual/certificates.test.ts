/* oxlint-disable vitest/expect-expect -- expectNewCa and expectTrusted have the assertions */
// Runs the commands of docs/operate/certificates.md. The scenario own-certificate of test/cluster/operations has the renewals,
// because they need a kubelet that updates a mounted Secret.
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { readPage } from '../../harness/docs/pages.ts';
import { PROTECTED } from '../../harness/guard/admission-webhook.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { GuardedEtcd } from '../../harness/installations/guarded-cluster.ts';
import { InstalledGuard } from '../../harness/installations/installed-guard.ts';
import { until } from '../../harness/processes/until.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';
import { requireBinary } from '../../harness/programs/require-binary.ts';

const POLL = { timeout: 90_000, interval: 500 };
const CHART = 'deploy/chart';
const REPLACE_CA = readBlock('docs/operate/certificates.md:replace-ca');
const OWN_CERTIFICATE = readBlock('docs/operate/certificates.md:own-certificate', { CHART });

let cluster: InstalledGuard;
let checkout: Checkout;
let etcd: GuardedEtcd | undefined;

beforeAll(async () => {
  requireBinary('openssl');
  cluster = await InstalledGuard.start({ [packageJson.version]: inject('program') });
  checkout = await Checkout.create(cluster.api, { program: inject('program'), helm: await findHelmBinary(4) });
});

afterAll(async () => {
  await etcd?.stop();
  await cluster?.stop();
  await checkout?.remove();
});

/** Waits until the API server accepts etcd-guard's certificate, and so gets its denial. */
async function waitForDenial(): Promise<void> {
  await cluster.waitForRollout();
  const deleteLeader = async (): Promise<string> => {
    const leader = await etcd?.etcd.waitForLeader();
    return (await cluster.api.kubectl('delete', 'pod', leader?.name ?? '', '--dry-run=server')).stderr;
  };
  const isDenied = async () => (await deleteLeader()).includes('leads etcd cluster default/etcd');
  await until("the leader's deletion is denied", isDenied, { timeoutMs: POLL.timeout, intervalMs: POLL.interval });
}

async function protectEtcd(): Promise<void> {
  await cluster.waitForRollout();
  await cluster.api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
  etcd ??= await GuardedEtcd.start(cluster, { name: 'etcd', firstHost: 211 });
  await etcd.applyGuard();
  await waitForDenial();
}

/** Returns the different caBundles of all webhooks. A webhook without one counts as an empty text. */
async function listCaBundles(): Promise<readonly string[]> {
  const template = "'{range .items[*].webhooks[*]}{.clientConfig.caBundle},{end}'";
  const kinds = 'validatingwebhookconfigurations,mutatingwebhookconfigurations';
  const text = await checkout.paste(`kubectl get ${kinds} -o jsonpath=${template}`);
  return [...new Set(text.split(',').slice(0, -1))].map((bundle) => atob(bundle).trim());
}

async function expectNewCa(commands: string): Promise<void> {
  const [old = 'none'] = await listCaBundles();
  await checkout.paste(commands);
  await waitForDenial();
  await expect.poll(listCaBundles, POLL).toEqual([expect.stringContaining('BEGIN CERTIFICATE')]);
  expect((await listCaBundles()).join()).not.toContain(old);
}

async function expectTrusted(file: string): Promise<void> {
  await waitForDenial();
  expect(await listCaBundles()).toEqual([(await checkout.read(file)).trim()]);
}

async function apply(...names: readonly string[]): Promise<void> {
  const components = ['exclusive-locks', 'injection', ...names].map((name) => `../deploy/webhook/components/${name}`);
  await checkout.write('local/kustomization.yaml', JSON.stringify({ resources: ['../deploy/webhook'], components }));
  await checkout.paste('kubectl apply -k local');
}

describe('with kustomize, locks and injection', { timeout: 300_000 }, () => {
  beforeAll(async () => {
    await apply();
    await protectEtcd();
  }, 180_000);
  afterAll(() => checkout.paste('scripts/uninstall.sh'), 180_000);

  test('the CA is replaced immediately, and the old one is no longer trusted', async () => {
    await expectNewCa(REPLACE_CA.replaceAll('DIRECTORY', 'local'));
  });

  test('after a failed step, the last command alone brings etcd-guard back with the old CA', async () => {
    const commands = REPLACE_CA.replaceAll('DIRECTORY', 'local');
    const before = await listCaBundles();
    await expect(
      checkout.paste(commands.replace(/kubectl -n etcd-guard delete secret .*&&/, 'false &&')),
    ).rejects.toThrow('ended with 1');
    await checkout.paste(commands.trim().split('\n').at(-1) ?? '');
    await waitForDenial();
    await expect.poll(listCaBundles, POLL).toEqual(before);
  });

  test('an upgrade to the installed version restores a permission that the renewal needs', async () => {
    const hasKey = async () =>
      (await checkout.paste('kubectl get secret etcd-guard-tls -n etcd-guard -o yaml')).includes('ca.key:');
    await checkout.paste('kubectl delete role etcd-guard-certificate -n etcd-guard');
    await checkout.paste(readBlock('docs/operate/certificates.md:rotate-ca'));
    expect(await hasKey()).toBe(false);
    await checkout.paste(readBlock('docs/install/upgrading.md:apply', { DIRECTORY: 'local' }));
    await expect.poll(hasKey, { ...POLL, timeout: 180_000 }).toBe(true);
    await waitForDenial();
  });

  test('all webhooks trust a certificate of your own', async () => {
    await checkout.paste(OWN_CERTIFICATE.split('\n')[0] ?? '');
    await apply('given-certificate');
    await checkout.paste('kubectl -n etcd-guard rollout status deployment/etcd-guard');
    await checkout.paste(readBlock('docs/operate/certificates.md:patch-ca-bundle', { FILE: 'certificates/ca.crt' }));
    await expectTrusted('certificates/ca.crt');
  });

  test('all webhooks trust both CAs while the CA is replaced', async () => {
    await checkout.paste(readBlock('docs/operate/certificates.md:new-ca'));
    await checkout.paste(readBlock('docs/operate/certificates.md:patch-ca-bundle', { FILE: 'both-cas.crt' }));
    await checkout.paste('kubectl apply -k local');
    await expectTrusted('both-cas.crt');
  });
});

// documented-changes.test.ts runs the same commands with the Helm that has installed the release.
describe('with Helm 4, on a release that Helm 3 has installed', { timeout: 300_000 }, () => {
  beforeAll(async () => {
    await checkout.paste(readBlock('docs/tutorial.md:install').replace('helm', await findHelmBinary(3)));
    await protectEtcd();
  }, 180_000);

  test('the CA is replaced immediately, and the old one is no longer trusted', async () => {
    const [, upgrade = 'false'] =
      /`(helm upgrade etcd-guard .*?)`/.exec(readPage('docs/operate/certificates.md')) ?? [];
    const commands = REPLACE_CA.replaceAll(/kubectl apply -k DIRECTORY( --\S+)?/g, upgrade.replace('CHART', CHART));
    await expectNewCa(commands);
  });

  test('all webhooks trust a certificate of your own, and then a second CA too', async () => {
    await checkout.paste(OWN_CERTIFICATE);
    await expectTrusted('certificates/ca.crt');
    await checkout.paste(readBlock('docs/operate/certificates.md:new-ca'));
    await checkout.paste(readBlock('docs/operate/certificates.md:ca-bundle', { CHART, FILE: 'both-cas.crt' }));
    await expectTrusted('both-cas.crt');
  });
});
