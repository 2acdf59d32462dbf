/* oxlint-disable vitest/expect-expect -- expectSameAsChart has the assertions */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import packageJson from '../../package.json' with { type: 'json' };
import { CHART, copyIntoChart, renderManifests } from '../../scripts/chart/files.ts';
import { COMPONENTS, putInOrder, renderChart, renderComponents, type Objects } from '../deploy/installations.ts';
import { DEPLOY, deployFiles, ROOT } from '../deploy/manifests.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';

// Helm and kustomize must install the same objects, whatever is chosen.

const [kubectl, helm] = await Promise.all([findCurrentKubectl(), findHelmBinary()]);

/** The chart value that does the same as each component. */
const VALUES: Readonly<Record<string, string>> = {
  'audit-mode': 'mode=audit',
  'auto-protect-secrets': 'autoProtect.secrets=true',
  'client-certificate': 'clientCertificate.enabled=true',
  'control-plane': 'controlPlane.enabled=true',
  dashboard: 'dashboard.enabled=true',
  'exclusive-locks': 'exclusiveLocks.enabled=true',
  'fail-open': 'failurePolicy=Ignore',
  'failure-policy-fail': 'failurePolicy=Fail',
  'flow-control': 'flowControl.enabled=true',
  'given-certificate': 'certificate.source=secret',
  hibernation: 'hibernation.enabled=true',
  'host-network': 'hostNetwork.enabled=true',
  injection: 'injection.enabled=true',
  'metrics-auth': 'metricsAuth.enabled=true',
  monitoring: 'monitoring.enabled=true',
  'no-auto-protect': 'autoProtect.enabled=false',
  'no-deletion-protection': 'autoProtect.deletionProtection=false',
  'no-etcd-only': 'webhook.etcdOnly=false',
  openshift: 'openshift.enabled=true',
  restarts: 'restarts.enabled=true',
  'role-floor': 'roleFloor.enabled=true',
};

/** The chart values that do the same as each directory to which components can be added. */
const BASES = {
  '.': [],
  'overlays/webhook/cert-manager': ['certificate.source=cert-manager'],
  'overlays/webhook/fail-open': ['failurePolicy=Ignore'],
} as const;

/** The labels and annotations that only Helm or only kustomize needs. */
const TOOL_KEYS = new Set([
  'helm.sh/chart',
  'helm.sh/resource-policy',
  'app.kubernetes.io/managed-by',
  'etcd-guard.io/ca',
]);

/** Lists whose order has no effect, and depends on the order of the components. */
const UNORDERED = new Set(['volumes', 'volumeMounts', 'matchConditions']);

function normalize(objects: Objects): unknown {
  return JSON.parse(JSON.stringify(objects), (key, value: unknown) => {
    if (TOOL_KEYS.has(key)) return undefined;
    if ((key === 'labels' || key === 'annotations') && JSON.stringify(value) === '{}') return undefined;
    if (key === 'args') return applySwitches(z.array(z.string()).parse(value)).toSorted();
    if (!UNORDERED.has(key) || !Array.isArray(value)) return value;
    const entries = z.array(z.looseObject({ name: z.string() })).parse(value);
    return entries.toSorted((one, other) => one.name.localeCompare(other.name));
  });
}

/** A component turns a flag off by appending `FLAG=false`, while the chart omits the flag. */
function applySwitches(args: readonly string[]): readonly string[] {
  return args.filter((arg, index) => !arg.endsWith('=false') && !args.slice(index).includes(`${arg}=false`));
}

async function expectSameAsChart(components: readonly string[], base: keyof typeof BASES = '.'): Promise<void> {
  const set = [...BASES[base], ...components.map((name) => z.string().parse(VALUES[name]))];
  const [kustomized, chart] = await Promise.all([
    renderComponents(kubectl, components, base),
    renderChart(helm, { set }),
  ]);
  expect(normalize(kustomized)).toEqual(normalize(chart));
}

/** Also leaves out `openshift`, because `control-plane` sets the same fields, and is only for kubeadm. */
function listAllBut(...others: readonly string[]): readonly string[] {
  return COMPONENTS.filter((name) => name !== 'openshift' && !others.includes(name));
}

describe('the output of `npm run chart`', () => {
  test('is committed, and no file of an earlier run is left', async () => {
    const [copies, manifests] = await Promise.all([copyIntoChart(ROOT), renderManifests(ROOT, helm)]);
    for (const [path, content] of [...copies, ...manifests]) {
      expect(await readFile(join(ROOT, path), 'utf8'), `in ${path}`).toBe(content);
    }
    expect(await readdir(join(ROOT, CHART, 'files'))).toHaveLength(copies.size);
    for (const file of deployFiles()) {
      const isRendered = (await readFile(join(DEPLOY, file), 'utf8')).startsWith('# Rendered by');
      expect(isRendered, `in ${file}`).toBe(manifests.has(`deploy/${file}`));
    }
  });

  test('comes from a chart that has the version of package.json', async () => {
    const { version } = packageJson;
    expect(await readFile(join(ROOT, CHART, 'Chart.yaml'), 'utf8')).toContain(
      `\nversion: ${version}\nappVersion: ${version}\n`,
    );
  });
});

describe('kustomize renders the same as the chart', () => {
  test.each(['.', 'overlays/webhook/cert-manager', 'overlays/webhook/fail-open'] as const)('for deploy/%s', (base) =>
    expectSameAsChart([], base),
  );

  test.each(COMPONENTS)('with the component %s', (name) => expectSameAsChart([name]));

  describe.each([
    ['FailForEtcd', listAllBut('audit-mode', 'failure-policy-fail', 'fail-open')],
    ['Fail', listAllBut('audit-mode', 'fail-open')],
    ['Ignore', listAllBut('audit-mode', 'failure-policy-fail')],
    ['audit mode', listAllBut('fail-open')],
  ])('with all components, for %s', (_policy, components) => {
    // Between them, these two orders have each component before and after every other.
    test('in alphabetical order', () => expectSameAsChart(components));
    test('in reverse order', () => expectSameAsChart(putInOrder(components.toReversed())));
  });

  test('for the overlay fail-open with the component failure-policy-fail', () =>
    expectSameAsChart(['failure-policy-fail'], 'overlays/webhook/fail-open'));

  test.each([[['exclusive-locks', 'injection']], [['injection', 'exclusive-locks', 'audit-mode']]])(
    'for the overlay cert-manager with %j, whose webhooks need its CA too',
    (components) => expectSameAsChart(components, 'overlays/webhook/cert-manager'),
  );
});

test("the overlay cert-manager gives each webhook the CA of a certificate for that webhook's Service", async () => {
  const components = listAllBut('given-certificate', 'audit-mode');
  const objects = await renderComponents(kubectl, components, 'overlays/webhook/cert-manager');
  const service = z.strictObject({ service: z.looseObject({ name: z.string(), namespace: z.string() }) });
  const configurations = Object.values(objects).filter(({ kind }) => kind.endsWith('WebhookConfiguration'));
  expect(configurations).toHaveLength(3);
  for (const { metadata, webhooks } of configurations) {
    // The CA injector writes the caBundle of all webhooks in an annotated configuration.
    const [namespace, name] = metadata.annotations?.['cert-manager.io/inject-ca-from']?.split('/') ?? [];
    const certificate = objects[`Certificate/${name}`];
    expect(certificate?.metadata.namespace).toBe(namespace);
    for (const { clientConfig } of z.array(z.object({ clientConfig: service })).parse(webhooks)) {
      const host = `${clientConfig.service.name}.${clientConfig.service.namespace}.svc`;
      expect(certificate?.spec?.['dnsNames']).toContain(host);
    }
  }
});
