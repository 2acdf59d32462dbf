/* oxlint-disable vitest/expect-expect -- expectProtected has the assertions */
// Each way to install etcd-guard must protect etcd without any further step.
import { afterAll, afterEach, beforeAll, expect, inject, test } from 'vitest';
import { z } from 'zod';
import packageJson from '../../package.json' with { type: 'json' };
import { listKustomizations } from '../deploy/manifests.ts';
import type { EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { Checkout } from '../harness/installations/checkout.ts';
import { InstalledGuard } from '../harness/installations/installed-guard.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { casesNightly } from '../harness/runner/once.ts';
import { runInNamespace, startLedEtcd } from '../harness/workloads/namespaced-etcd.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';

const POLL = { timeout: 90_000, interval: 1_000 };
const TIMEOUT_MS = 600_000;
const OVERLAYS = listKustomizations().flatMap(({ path }) => (path.startsWith('overlays/webhook/') ? [path] : []));
const CONFIGURATION = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard';

let etcd: EtcdCluster;
let guard: InstalledGuard;
let checkout: Checkout;

beforeAll(async () => {
  etcd = await startLedEtcd(96);
});

afterAll(() => etcd?.stop());

afterEach(async () => {
  await guard?.stop();
  await checkout?.remove();
});

async function startCluster(): Promise<void> {
  const program = inject('program');
  guard = await InstalledGuard.start({ [packageJson.version]: program });
  checkout = await Checkout.create(guard.api, { program, helm: await findHelmBinary() });
}

const tryToDelete = (what: string) => checkout.show(`kubectl delete ${what} --dry-run=server`);

/** Waits until a dry run is denied, and then checks that the real deletion is denied too. */
async function expectDenied(what: string, denial: RegExp): Promise<void> {
  await expect.poll(() => tryToDelete(what), POLL).toMatch(denial);
  expect(await checkout.show(`kubectl delete ${what} --wait=false`)).toMatch(denial);
}

async function expectProtected(namespace: string): Promise<void> {
  await expectDenied(`pod etcd-0 -n ${namespace}`, /Reason: LeaderProtected/);
  await expectDenied(`namespace ${namespace}`, /Reason: DeletionProtected/);
  for (const { name } of etcd.members) await expectDenied(`pvc data-${name} -n ${namespace}`, /Reason: \w+/);
  await expect.poll(() => tryToDelete(`pod etcd-1 -n ${namespace}`), POLL).toContain('"etcd-1" deleted');
}

/** Stands in for cert-manager: registers its kinds, and then issues and injects what the applied objects ask for. */
async function installWithCertManager(command: string): Promise<void> {
  const { api } = guard;
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  for (const kind of ['Certificate', 'Issuer']) {
    const plural = `${kind.toLowerCase()}s`;
    const versions = [{ name: 'v1', served: true, storage: true, schema }];
    await api.apply({
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: `${plural}.cert-manager.io` },
      spec: { group: 'cert-manager.io', scope: 'Namespaced', names: { kind, plural }, versions },
    });
  }
  await waitForCrds(api);
  await checkout.paste(command);

  const { metadata, webhooks } = z
    .object({
      metadata: z.object({ annotations: z.object({ 'cert-manager.io/inject-ca-from': z.string() }) }),
      webhooks: z.array(z.looseObject({ clientConfig: z.looseObject({}) })),
    })
    .parse(await api.admin.get(CONFIGURATION));
  const [namespace, name] = metadata.annotations['cert-manager.io/inject-ca-from'].split('/');
  const certificate = await api.admin.get(`/apis/cert-manager.io/v1/namespaces/${namespace}/certificates/${name}`);
  const { secretName, dnsNames } = z
    .object({ secretName: z.string(), dnsNames: z.array(z.string()) })
    .parse(certificate.spec);
  const authority = await CertificateAuthority.create();
  const { cert, key } = await authority.issue({ commonName: 'etcd-guard', names: dnsNames });
  const stringData = { 'tls.crt': cert, 'tls.key': key };
  await api.admin.create(`/api/v1/namespaces/${namespace}/secrets`, { metadata: { name: secretName }, stringData });
  const caBundle = btoa(authority.cert);
  await api.admin.patch(CONFIGURATION, {
    webhooks: webhooks.map((webhook) => ({ ...webhook, clientConfig: { ...webhook.clientConfig, caBundle } })),
  });
}

test.each([
  'helm install etcd-guard deploy/chart -n etcd-guard --create-namespace',
  'kubectl apply -k deploy',
  ...casesNightly(OVERLAYS.map((path) => `kubectl apply -k deploy/${path}`)),
])(
  '`%s` protects the leader, the PVCs and the namespace of an etcd cluster that comes later',
  async (command) => {
    await startCluster();
    await (command.endsWith('cert-manager') ? installWithCertManager(command) : checkout.paste(command));
    await guard.waitForRollout();
    await runInNamespace(guard.api, 'shop', etcd);
    await expectProtected('shop');
  },
  TIMEOUT_MS,
);
