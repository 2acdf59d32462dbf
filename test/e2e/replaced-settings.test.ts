// The changelog's steps that replace the failure policies and the namespace selector of the latest release.
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, inject, test } from 'vitest';
import { z } from 'zod';
import packageJson from '../../package.json' with { type: 'json' };
import { parseObjects } from '../deploy/manifests.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import type { EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { Checkout } from '../harness/installations/checkout.ts';
import { InstalledGuard } from '../harness/installations/installed-guard.ts';
import { buildEarlierCheckout, buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { findHelmBinary, type HelmMajor } from '../harness/programs/helm.ts';
import { LATEST_RELEASE, LATEST_VERSION } from '../harness/programs/releases.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { runInNamespace, startLedEtcd } from '../harness/workloads/namespaced-etcd.ts';

const POLL = { timeout: 120_000, interval: 1_000 };
const TIMEOUT_MS = 600_000;
const ALLOWED = 'allowed';
const LABEL = 'etcd-guard.io/protect';
const TAG = `tag=${packageJson.version}\n`;
const LABEL_NAMESPACES = readBlock('CHANGELOG.md:label-namespaces', { SELECTOR: 'team=storage' });

/** The labels of the namespaces with etcd before the upgrade. */
const NAMESPACES = {
  selected: { team: 'storage', [LABEL]: null },
  'opted-out': { team: 'storage', [LABEL]: 'disabled' },
  unselected: { [LABEL]: null },
  found: { [LABEL]: null },
};
/** The namespaces with a user's EtcdGuard. */
const MANUAL = ['selected', 'opted-out', 'unselected'];

let etcd: EtcdCluster;
let guard: InstalledGuard;
let old: Checkout;
let current: Checkout;

beforeAll(async () => {
  requireBinary('jq');
  const released = await buildEarlierProgram(LATEST_RELEASE);
  etcd = await startLedEtcd(251);
  guard = await InstalledGuard.start({ [LATEST_VERSION]: released, [packageJson.version]: inject('program') });
  await Promise.all(Object.keys(NAMESPACES).map((namespace) => runInNamespace(guard.api, namespace, etcd)));
  // Otherwise auto-protect would find these etcd clusters before they have their EtcdGuards.
  const optedOut = { metadata: { labels: { [LABEL]: 'disabled' } } };
  for (const name of MANUAL)
    await guard.api.admin.patch(`/apis/apps/v1/namespaces/${name}/statefulsets/etcd`, optedOut);
  await guard.api.admin.create('/api/v1/namespaces', { metadata: { name: 'no-etcd', labels: { team: 'storage' } } });
}, TIMEOUT_MS);

afterEach(async () => {
  await current.paste('scripts/uninstall.sh');
  await Promise.all([old.remove(), current.remove()]);
}, TIMEOUT_MS);

afterAll(async () => {
  await guard?.stop();
  await etcd?.stop();
});

async function openCheckouts(major: HelmMajor): Promise<void> {
  const options = { program: inject('program'), helm: await findHelmBinary(major) };
  old = await Checkout.create(guard.api, { ...options, source: await buildEarlierCheckout(LATEST_RELEASE) });
  current = await Checkout.create(guard.api, options);
}

const tryToDelete = (path: string) => guard.api.admin.delete(path, { dryRun: ['All'] }).then(() => ALLOWED, String);

const getLeaderPath = (namespace: string) => `/api/v1/namespaces/${namespace}/pods/etcd-0`;
const getClaimPath = (namespace: string) => `/api/v1/namespaces/${namespace}/persistentvolumeclaims/data-etcd-0`;
const listPaths = (namespace: string) => [
  getLeaderPath(namespace),
  getClaimPath(namespace),
  `/api/v1/namespaces/${namespace}`,
];

/** Waits until each deletion is denied with a reason, and not merely because a webhook has failed. */
async function expectDenied(paths: readonly string[]): Promise<void> {
  for (const path of paths) await expect.poll(() => tryToDelete(path), POLL).toContain('Reason: ');
}

/** Installs the release, and creates the users' EtcdGuards. Returns the paths that are then protected. */
async function installRelease(commands: string, hasAutoProtect: boolean): Promise<readonly string[]> {
  const { admin } = guard.api;
  for (const [name, labels] of Object.entries(NAMESPACES))
    await admin.patch(`/api/v1/namespaces/${name}`, { metadata: { labels } });
  await old.paste(commands);
  await guard.waitForRollout();
  for (const name of MANUAL) {
    const manifest = readBlock('docs/reference/etcdguard.md:minimal').replace(
      'namespace: default',
      `namespace: ${name}`,
    );
    await old.write('guard.yaml', manifest);
    await old.paste('kubectl apply -f guard.yaml');
  }
  const paths = [
    ...listPaths('selected'),
    ...(hasAutoProtect ? listPaths('found') : []),
    // With a custom selector, the label `disabled` only ends deletion protection.
    getLeaderPath('opted-out'),
    getClaimPath('opted-out'),
  ];
  await expectDenied(paths);
  expect(await tryToDelete(getLeaderPath('unselected'))).toBe(ALLOWED);
  return paths;
}

/** Runs the commands, and returns the paths whose deletion was ever allowed until the old replicas were gone. */
async function findGaps(paths: readonly string[], commands: string): Promise<readonly string[]> {
  const gaps = new Set<string>();
  const ended = new AbortController();
  const asking = (async () => {
    while (!ended.signal.aborted) {
      for (const path of paths) {
        if ((await tryToDelete(path)) === ALLOWED) gaps.add(path);
      }
      await delay(500);
    }
  })();
  try {
    await current.paste(commands);
    const readImages = () => current.paste("kubectl get pods -n etcd-guard -o 'jsonpath={..containers[0].image}'");
    await expect.poll(readImages, POLL).not.toContain(LATEST_VERSION);
  } finally {
    ended.abort();
    await asking;
  }
  return [...gaps];
}

async function readLabels(): Promise<unknown> {
  const namespaces = await guard.api.admin.list(`/api/v1/namespaces?labelSelector=${LABEL}`);
  return Object.fromEntries(namespaces.map(({ metadata }) => [metadata.name, metadata.labels?.[LABEL]]));
}

async function expectLabels(hasAutoProtect: boolean): Promise<void> {
  await expect.poll(readLabels, POLL).toEqual({
    selected: 'enabled',
    'opted-out': 'enabled',
    ...(hasAutoProtect && { unselected: 'auto', found: 'auto' }),
  });
}

/** Returns the failure policies of the webhooks for etcd's pods and for other pods. Throws if an old webhook is left. */
async function readFailurePolicies(): Promise<string> {
  const path = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard';
  const { webhooks } = z
    .object({ webhooks: z.array(z.object({ name: z.string(), failurePolicy: z.string() })).length(6) })
    .parse(await guard.api.admin.get(path));
  return webhooks.flatMap(({ name, failurePolicy }) => (name.includes('pods') ? failurePolicy : [])).join();
}

test.each([
  { major: 3, hasAutoProtect: true, manual: 'Ignore', auto: 'FailForEtcd', policy: 'FailForEtcd', pods: 'Fail,Ignore' },
  { major: 3, hasAutoProtect: false, manual: 'Ignore', auto: 'Ignore', policy: 'Ignore', pods: 'Ignore,Ignore' },
  { major: 4, hasAutoProtect: true, manual: 'Fail', auto: 'Fail', policy: 'Fail', pods: 'Fail,Fail' },
  { major: 4, hasAutoProtect: false, manual: 'Fail', auto: 'Ignore', policy: 'FailForEtcd', pods: 'Fail,Ignore' },
] as const)(
  'with Helm $major, no namespace loses its protection, and the other values stay (auto-protect: $hasAutoProtect)',
  { timeout: TIMEOUT_MS },
  async ({ major, hasAutoProtect, manual, auto, policy, pods }) => {
    await openCheckouts(major);
    const values = {
      replicaCount: 1,
      namespaceSelector: { matchLabels: { team: 'storage', [LABEL]: null } },
      webhook: { failurePolicy: manual, evictionFailurePolicy: 'Ignore' },
      autoProtect: { enabled: hasAutoProtect, failurePolicy: auto },
    };
    await old.write('values.json', JSON.stringify(values));
    const install = 'helm install etcd-guard deploy/chart -n etcd-guard --create-namespace -f values.json';
    const paths = await installRelease(install, hasAutoProtect);

    const usual = await current.attempt(TAG + readBlock('docs/install/upgrading.md:helm-upgrade'));
    for (const name of ['namespaceSelector', 'evictionFailurePolicy', 'autoProtect']) {
      expect(usual).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(name) });
    }

    const step = TAG + LABEL_NAMESPACES + readBlock('CHANGELOG.md:replace-values', { POLICY: policy });
    expect(await findGaps(paths, step)).toEqual([]);
    await expectLabels(hasAutoProtect);
    await expectDenied([...paths, ...(hasAutoProtect ? listPaths('unselected') : [])]);
    expect(await readFailurePolicies()).toBe(pods);
    expect(JSON.parse(await current.paste('helm get values etcd-guard -n etcd-guard -o json'))).toEqual({
      replicaCount: 1,
      webhook: {},
      autoProtect: { enabled: hasAutoProtect },
      failurePolicy: policy,
      image: { tag: packageJson.version, digest: '' },
    });
  },
);

/** Returns the two patches that the release's manual asks for, to select namespaces by another label. */
async function buildSelectorPatches(): Promise<readonly object[]> {
  const objects = parseObjects(await old.paste('kubectl kustomize deploy'));
  const { variables } = z
    .object({ variables: z.array(z.object({ name: z.string() })) })
    .parse(objects.find(({ metadata }) => metadata.name === 'deletion-protection.etcd-guard.io')?.['spec']);
  const variable = {
    op: 'replace',
    path: `/spec/variables/${variables.findIndex(({ name }) => name === 'isSelected')}/expression`,
    value: "variables.labels[?'team'].orValue('') == 'storage'",
  };
  const selectors = [0, 1, 2, 9, 10, 11].map((position) => ({
    op: 'replace',
    path: `/webhooks/${position}/namespaceSelector/matchExpressions/0`,
    value: { key: 'team', operator: 'In', values: ['storage'] },
  }));
  return [
    { target: { kind: 'ValidatingWebhookConfiguration', name: 'etcd-guard' }, patch: JSON.stringify(selectors) },
    { target: { kind: 'ValidatingAdmissionPolicy', name: 'deletion-protection.*' }, patch: JSON.stringify([variable]) },
  ];
}

test.each([true, false])(
  'with kustomize, no namespace loses its protection (auto-protect: %s)',
  { timeout: TIMEOUT_MS },
  async (hasAutoProtect) => {
    await openCheckouts(4);
    const writeKustomization = (checkout: Checkout, names: readonly string[], patches: readonly object[]) => {
      const components = [...names, ...(hasAutoProtect ? [] : ['no-auto-protect'])];
      const kustomization = {
        resources: ['../deploy'],
        components: components.map((name) => `../deploy/webhook/components/${name}`),
        replicas: [{ name: 'etcd-guard', count: 1 }],
        patches,
      };
      return checkout.write('local/kustomization.yaml', JSON.stringify(kustomization));
    };
    const apply = readBlock('docs/install/upgrading.md:apply', { DIRECTORY: 'local' });
    await writeKustomization(old, ['evictions-by-budget', 'failure-policy-ignore'], await buildSelectorPatches());
    const paths = await installRelease(apply, hasAutoProtect);

    await writeKustomization(current, [], []);
    expect(await findGaps(paths, LABEL_NAMESPACES + apply)).toEqual([]);
    await expectLabels(hasAutoProtect);
    await expectDenied(paths);
    expect(await readFailurePolicies()).toBe('Fail,Ignore');
  },
);
