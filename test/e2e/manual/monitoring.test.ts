// Runs the commands of docs/operate/metrics.md that set up the Prometheus operator's objects.
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { InstalledGuard } from '../../harness/installations/installed-guard.ts';
import { waitForCrds } from '../../harness/kubernetes/crds.ts';
import { MONITORING_CRDS, MONITORING_GROUP } from '../../harness/kubernetes/monitoring-crds.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';

const RUNBOOK = '"runbook_url":"https://git.example.com/etcd-guard/blob/main/docs/runbooks/EtcdGuardDown.md"';
const MINUTES = { timeout: 300_000 };

let cluster: InstalledGuard;
let checkout: Checkout;

beforeAll(async () => {
  cluster = await InstalledGuard.start({ [packageJson.version]: inject('program') });
  checkout = await Checkout.create(cluster.api, { program: inject('program'), helm: await findHelmBinary() });
  await cluster.api.apply(...MONITORING_CRDS);
  await waitForCrds(cluster.api);
  await cluster.api.admin.create(`/apis/${MONITORING_GROUP}/v1/namespaces/default/prometheuses`, {
    apiVersion: `${MONITORING_GROUP}/v1`,
    kind: 'Prometheus',
    metadata: { name: 'main' },
    spec: { podMonitorSelector: { matchLabels: { release: 'stack' } } },
  });
  await checkout.paste(readBlock('docs/operate/metrics.md:runbook-urls'));
}, 180_000);

afterAll(async () => {
  await cluster?.stop();
  await checkout?.remove();
});

async function findRelease(): Promise<string> {
  return (await checkout.paste(readBlock('docs/operate/metrics.md:release-name'))).split(/\s+/).at(-1) ?? '';
}

/** Returns the objects that this Prometheus selects, as compact JSON. */
async function readSelected(): Promise<string> {
  const lists = ['podmonitors', 'prometheusrules'].map((plural) =>
    cluster.api.admin.list(`/apis/${MONITORING_GROUP}/v1/namespaces/etcd-guard/${plural}?labelSelector=release=stack`),
  );
  return JSON.stringify((await Promise.all(lists)).flat().map(({ spec }) => spec));
}

test('with Helm, Prometheus selects the renamed job and rules that link to their runbooks', MINUTES, async () => {
  await checkout.paste(readBlock('docs/tutorial.md:install'));
  await checkout.paste(readBlock('docs/operate/metrics.md:monitoring', { RELEASE: await findRelease() }));
  const selected = await readSelected();
  expect(selected).toContain('"replacement":"quorum-guard"');
  expect(selected).toContain(RUNBOOK);
  expect(selected).not.toContain('"runbook":');
  await checkout.paste('helm uninstall etcd-guard -n etcd-guard\nscripts/uninstall.sh');
  expect(await readSelected()).toBe('[]');
});

test('with kustomize, Prometheus selects the same', MINUTES, async () => {
  const additions = readBlock('docs/operate/metrics.md:monitoring-components', { RELEASE: await findRelease() });
  await checkout.write('local/kustomization.yaml', `resources: [../deploy]\n${additions}`);
  await checkout.paste('kubectl apply -k local');
  const selected = await readSelected();
  expect(selected).toContain('"replacement":"quorum-guard"');
  expect(selected).toContain(RUNBOOK);
});

test('after the switch to audit mode, the alert rules stay until they are deleted', MINUTES, async () => {
  await checkout.paste(readBlock('docs/install/audit-mode.md:kustomize-audit', { DIRECTORY: 'local' }));
  expect(await readSelected()).toContain(RUNBOOK);
  await checkout.paste(readInlineCode('docs/install/audit-mode.md', 'kubectl delete prometheusrule'));
  expect(await readSelected()).not.toContain(RUNBOOK);
  await checkout.paste(readBlock('docs/install/audit-mode.md:kustomize-enforce', { DIRECTORY: 'local' }));
  expect(await readSelected()).toContain(RUNBOOK);
});

test("the components of docs/operate/security.md give the PodMonitor the metrics port's token", MINUTES, async () => {
  await checkout.paste(readBlock('docs/operate/security.md:metrics-secrets'));
  await checkout.write(
    'local/kustomization.yaml',
    `resources: [../deploy]\n${readBlock('docs/operate/security.md:metrics-components')}`,
  );
  await checkout.paste('kubectl apply -k local');
  const secret = await checkout.paste(
    "kubectl get podmonitor/etcd-guard -n etcd-guard -o 'jsonpath={..credentials.name}'",
  );
  const token = await checkout.paste(`kubectl get secret/${secret} -n etcd-guard -o 'jsonpath={.data.token}'`);
  expect(atob(token)).toBe(await checkout.read('token'));
});
