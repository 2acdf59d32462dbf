// Pastes the upgrades that the chart's notes print. They don't wait for the replicas, so an API server is enough.
import { execa } from 'execa';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { ROOT } from '../../deploy/manifests.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { waitForCrds } from '../../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import { MONITORING_CRDS } from '../../harness/kubernetes/monitoring-crds.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';

let api: KubeApiserver;
let checkout: Checkout;

beforeAll(async () => {
  api = await startKubeApiserver();
  checkout = await Checkout.create(api, { program: inject('program'), helm: await findHelmBinary() });
  await api.apply(...MONITORING_CRDS);
  await waitForCrds(api);
}, 180_000);

afterEach(async () => {
  await checkout.paste('helm uninstall etcd-guard -n etcd-guard --ignore-not-found');
});

afterAll(async () => {
  await checkout?.remove();
  await api?.stop();
});

function install(chart: string, settings: string): Promise<string> {
  return checkout.paste(`helm install etcd-guard ${chart} -n etcd-guard --create-namespace --set ${settings}`);
}

function listUpgrades(notes: string): readonly string[] {
  return notes.match(/(?<=^ {2})helm .+/gm) ?? [];
}

async function readValues(): Promise<unknown> {
  return JSON.parse(await checkout.paste('helm get values etcd-guard -n etcd-guard -o json'));
}

test.each([
  ['autoProtect.deletionProtection=false', { autoProtect: { secrets: true, deletionProtection: true } }],
  [
    'autoProtect.enabled=false,failurePolicy=Ignore,hostNetwork.enabled=true,webhook.port=10260,monitoring.enabled=true',
    {
      autoProtect: { enabled: true },
      failurePolicy: 'FailForEtcd',
      hostNetwork: { enabled: true, port: 10_260 },
      commonLabels: { release: 'RELEASE' },
    },
  ],
])(
  'with %s, each printed upgrade sets its value and keeps the others',
  async (settings, expected) => {
    const notes = await install('deploy/chart', `image.tag=mine,${settings}`);
    for (const upgrade of listUpgrades(notes)) await checkout.paste(upgrade);
    expect(await readValues()).toMatchObject({ ...expected, image: { tag: 'mine' } });
  },
  180_000,
);

test("a release's notes ask for its own chart, instead of naming the chart of a checkout", async () => {
  const env = { HELM: await findHelmBinary() };
  await execa(join(ROOT, 'scripts/release-chart.sh'), ['registry.example.com/etcd-guard:1', checkout.path], { env });
  const file = `etcd-guard-${packageJson.version}.tgz`;
  const notes = await install(file, 'image.tag=mine');
  expect(notes).not.toContain('deploy/chart');
  for (const upgrade of listUpgrades(notes)) await checkout.paste(upgrade.replace('CHART', file));
  expect(await readValues()).toMatchObject({ autoProtect: { secrets: true }, image: { tag: 'mine' } });
}, 180_000);
