// Sets the chart values that the manual names in its text. Each test starts where the one above it ends.
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { readSettings } from '../../harness/installations/settings.ts';
import { UnprotectedCluster } from '../../harness/installations/unprotected-cluster.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';

const POLL = { timeout: 90_000, interval: 1_000 };
const CHART = 'deploy/chart';

let cluster: UnprotectedCluster;
let checkout: Checkout;

beforeAll(async () => {
  const program = inject('program');
  cluster = await UnprotectedCluster.start({ [packageJson.version]: program }, 131);
  checkout = await Checkout.create(cluster.guard.api, { program, helm: await findHelmBinary() });
});

afterAll(async () => {
  await cluster?.stop();
  await checkout?.remove();
});

const read = (object: string, path: string) =>
  checkout.paste(`kubectl get ${object} -n etcd-guard -o 'jsonpath={${path}}'`);

async function setValues(...assignments: readonly string[]): Promise<void> {
  const command = readBlock('docs/install/installation.md:set-value', { CHART });
  await checkout.paste(command.replace('KEY=VALUE', `'${assignments.join(',')}'`));
}

test('the chart is installed under a CPU quota, and with a CRD that is managed separately', async () => {
  await checkout.paste(`kubectl create namespace etcd-guard
    kubectl create quota cpu -n etcd-guard --hard=limits.cpu=3
    kubectl apply -f deploy/webhook/10-crd.yaml`);
  const [limit] = /--set resources\S+/.exec(readBlock('docs/install/platforms.md:cpu-limit')) ?? [];
  await checkout.paste(`${readBlock('docs/tutorial.md:install').trim()} ${limit} --set crds.enabled=false`);
  await cluster.waitForProtection('denied');
  expect(await checkout.paste('helm get manifest etcd-guard -n etcd-guard')).not.toContain('CustomResourceDefinition');
});

test('locks work once their CRD is applied too', async () => {
  await checkout.paste(readInlineCode('docs/protect/locks.md', 'kubectl apply -f'));
  await checkout.paste(readBlock('docs/protect/locks.md:enable', { CHART, NAMESPACE: 'default' }));
  await checkout.write('lock.yaml', readBlock('docs/protect/locks.md:lock'));
  await checkout.paste(`kubectl create configmap red
    kubectl label configmap red aura=red
    kubectl apply -f lock.yaml`);
  const tryDeletion = () => checkout.show('kubectl delete configmap red --dry-run=server');
  await expect.poll(tryDeletion, POLL).toContain('denied by ExclusiveLock default/lockred');
  await checkout.paste('kubectl label namespace default etcd-guard.io/lock-');
});

test('the replicas start with more memory, a higher limit for auto-protect, and a variable for traces', async () => {
  const [, flag] = /\[(.*)\]/.exec(readInlineCode('docs/protect/auto-protect.md', 'extraArgs')) ?? [];
  const variable = { name: readInlineCode('docs/reference/observability.md', 'OTEL_TRACES_EXPORTER'), value: 'none' };
  await setValues(
    readInlineCode('docs/reference/performance.md', 'resources.requests.memory'),
    `extraArgs[0]=${flag}`,
    `extraEnv[0].name=${variable.name},extraEnv[0].value=${variable.value}`,
  );
  await cluster.waitForProtection('denied');
  expect(await readSettings(cluster.guard.api.admin)).toMatchObject({
    'args.--auto-protect-limit': '200',
    'resources.limits.cpu': '1',
    'resources.limits.memory': '768Mi',
    'resources.requests.memory': '384Mi',
  });
  expect(JSON.parse(await read('deployment/etcd-guard', '..env'))).toContainEqual(variable);
});

test('another scraper replaces Prometheus in the NetworkPolicy, and the dashboard is a ConfigMap', async () => {
  const peers = readInlineCode('docs/operate/metrics.md', 'networkPolicy.metricsFrom');
  await setValues(
    `${peers}[0].podSelector.matchLabels.app=alloy`,
    readInlineCode('docs/operate/metrics.md', 'dashboard.enabled'),
  );
  expect(JSON.parse(await read('networkpolicy/etcd-guard', '.spec.ingress[1].from'))).toEqual([
    { podSelector: { matchLabels: { app: 'alloy' } } },
  ]);
  const dashboard = await read('configmaps -l grafana_dashboard', '.items[*].data.*');
  expect(JSON.parse(dashboard)).toHaveProperty('panels');
});
