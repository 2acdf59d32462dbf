import { X509Certificate } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { createAuthority, issueServingCertificate } from '../../src/serve/certificates/issue.ts';
import { renderTogether } from '../deploy/manifests.ts';
import { startGuard, type GuardProcess } from '../harness/guard/guard-process.ts';
import { GUARD_USER } from '../harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeClient } from '../harness/kubernetes/kube-client.ts';
import { until } from '../harness/processes/until.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';

const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
const MAIN = `${ADMISSION}/validatingwebhookconfigurations/etcd-guard`;
const INJECTION = `${ADMISSION}/mutatingwebhookconfigurations/etcd-guard-injection`;
const CONFIGURATIONS = [MAIN, `${ADMISSION}/validatingwebhookconfigurations/etcd-guard-locks`, INJECTION];
const SECRET = '/api/v1/namespaces/etcd-guard/secrets/etcd-guard-tls';
const DENIAL = 'etcd-guard may only change the caBundle of its webhooks.';
const DAY_MS = 86_400_000;
const POLL = { timeout: 90_000, interval: 250 };

const webhookSchema = z.looseObject({
  name: z.string(),
  clientConfig: z.looseObject({ service: z.looseObject({}), caBundle: z.string().optional() }),
});
type Webhook = z.infer<typeof webhookSchema>;

const RULE_FOR_SECRETS = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['secrets'] };
const OTHER_SELECTOR = { matchLabels: { team: 'payments' } };

let api: KubeApiserver;
let account: KubeClient;

beforeAll(async () => {
  api = await startKubeApiserver();
  const components = ['exclusive-locks', 'injection'].map((name) => `webhook/components/${name}`);
  const objects = await renderTogether(await findCurrentKubectl(), ['webhook'], components);
  await api.apply(...objects.filter(({ kind }) => kind !== 'Deployment'));
  account = await api.createClient({ user: GUARD_USER });
  const change = { metadata: { labels: { probe: 'true' } } };
  await until('the policy is active', async () => (await tryPatch(account, MAIN, change)).includes(DENIAL));
});

afterAll(async () => {
  await api?.stop();
});

/** Sends the dry run of a patch. Returns `allowed`, or the error. */
function tryPatch(client: KubeClient, path: string, patch: unknown): Promise<string> {
  return client.patch(`${path}?dryRun=All`, patch).then(() => 'allowed', String);
}

async function readWebhooks(path: string): Promise<readonly Webhook[]> {
  const configuration: unknown = JSON.parse(await api.admin.requestText('GET', path));
  return z.object({ webhooks: z.array(webhookSchema) }).parse(configuration).webhooks;
}

/** Returns, by a description, each change of one webhook other than its caBundle. */
function listWebhookChanges(webhook: Webhook): Readonly<Record<string, object>> {
  const { service } = webhook.clientConfig;
  return {
    name: { name: 'renamed.etcd-guard.io' },
    rules: { rules: [RULE_FOR_SECRETS] },
    'no rules': { rules: undefined },
    namespaceSelector: { namespaceSelector: OTHER_SELECTOR },
    objectSelector: { objectSelector: OTHER_SELECTOR },
    matchConditions: { matchConditions: [{ name: 'always', expression: 'true' }] },
    failurePolicy: { failurePolicy: webhook['failurePolicy'] === 'Fail' ? 'Ignore' : 'Fail' },
    matchPolicy: { matchPolicy: webhook['matchPolicy'] === 'Exact' ? 'Equivalent' : 'Exact' },
    sideEffects: { sideEffects: webhook['sideEffects'] === 'None' ? 'NoneOnDryRun' : 'None' },
    timeoutSeconds: { timeoutSeconds: 29 },
    admissionReviewVersions: { admissionReviewVersions: ['v1beta1'] },
    url: { clientConfig: { url: 'https://127.0.0.1:1/' } },
    "the Service's name": { clientConfig: { service: { ...service, name: 'other' } } },
    "the Service's namespace": { clientConfig: { service: { ...service, namespace: 'default' } } },
    "the Service's port": { clientConfig: { service: { ...service, port: 1 } } },
    "the Service's path": { clientConfig: { service: { ...service, path: '/other' } } },
    ...('reinvocationPolicy' in webhook && {
      reinvocationPolicy: { reinvocationPolicy: webhook['reinvocationPolicy'] === 'Never' ? 'IfNeeded' : 'Never' },
    }),
  };
}

/** Returns, by a description, the patches that change anything but a caBundle. */
function listOtherPatches(webhooks: readonly Webhook[]): readonly (readonly [string, unknown])[] {
  const owner = { apiVersion: 'v1', kind: 'Namespace', name: 'gone', uid: '7d0c1f0e-5b52-4c0a-9d55-1f6f3a0b8c11' };
  const ofWebhooks = webhooks.flatMap((webhook) =>
    Object.entries(listWebhookChanges(webhook)).map(([what, change]) => {
      const changed = webhooks.map((one) => (one === webhook ? { ...one, ...change } : one));
      return [`${webhook.name}: ${what}`, { webhooks: changed }] as const;
    }),
  );
  return [
    ...ofWebhooks,
    ['one more webhook', { webhooks: [...webhooks, { ...webhooks[0], name: 'more.etcd-guard.io' }] }],
    ['one webhook less', { webhooks: webhooks.slice(1) }],
    ['no webhooks', { webhooks: null }],
    ['a label', { metadata: { labels: { team: 'payments' } } }],
    ['an annotation', { metadata: { annotations: { 'cert-manager.io/inject-ca-from': 'default/other' } } }],
    ['an owner', { metadata: { ownerReferences: [owner] } }],
    ['a finalizer', { metadata: { finalizers: ['example.com/forever'] } }],
    ['generateName', { metadata: { generateName: 'other-' } }],
  ];
}

describe.each(CONFIGURATIONS)("etcd-guard's account, in %s", (path) => {
  test('may set the caBundle', async () => {
    const webhooks = (await readWebhooks(path)).map((webhook) => ({
      ...webhook,
      clientConfig: { ...webhook.clientConfig, caBundle: btoa('any text') },
    }));
    expect(await tryPatch(account, path, { webhooks })).toBe('allowed');
  });

  test('may change nothing else, while an administrator may', async () => {
    for (const [what, patch] of listOtherPatches(await readWebhooks(path))) {
      expect.soft(await tryPatch(account, path, patch), what).toContain(DENIAL);
      expect.soft(await tryPatch(api.admin, path, patch), what).toBe('allowed');
    }
  });
});

test("etcd-guard's account may remove neither a label nor a webhook's conditions", async () => {
  await api.admin.patch(MAIN, { metadata: { labels: { team: 'storage' } } });
  expect(await tryPatch(account, MAIN, { metadata: { labels: null } })).toContain(DENIAL);
  const webhooks = (await readWebhooks(MAIN)).map(({ matchConditions: _removed, ...webhook }) => webhook);
  expect(await tryPatch(account, MAIN, { webhooks })).toContain(DENIAL);
});

/** Stores a CA that expires in a month, with a serving certificate. Returns the CA. */
async function storeOldAuthority(): Promise<string> {
  const validity = { validFromDate: new Date(Date.now() - DAY_MS), validToDate: new Date(Date.now() + 31 * DAY_MS) };
  const { cert, key } = await createAuthority(validity);
  const authority = { certificate: new X509Certificate(cert), key };
  const serving = await issueServingCertificate(authority, ['etcd-guard.etcd-guard.svc'], validity);
  await api.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: {
      name: 'etcd-guard-tls',
      namespace: 'etcd-guard',
      labels: { 'app.kubernetes.io/managed-by': 'etcd-guard' },
    },
    stringData: { 'ca.crt': cert, 'ca.key': key, 'tls.crt': serving.cert, 'tls.key': serving.key },
  });
  return cert;
}

async function readSecret(key: string): Promise<string> {
  const { data } = z.object({ data: z.record(z.string(), z.string()) }).parse(await api.admin.get(SECRET));
  return atob(data[key] ?? '');
}

/** Returns the distinct caBundles of all webhooks. */
async function readBundles(): Promise<readonly string[]> {
  const webhooks = (await Promise.all(CONFIGURATIONS.map((path) => readWebhooks(path)))).flat();
  return [...new Set(webhooks.map(({ clientConfig }) => atob(clientConfig.caBundle ?? '')))];
}

describe('a CA that is due for renewal', () => {
  let replica: GuardProcess | undefined;

  afterAll(async () => {
    await replica?.stop();
  });

  test('is joined by a new CA in every caBundle, and dropped once its certificates have expired', async () => {
    const old = await storeOldAuthority();
    const oldServing = await readSecret('tls.crt');
    const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
    const args = [`--kubeconfig=${kubeconfig}`, '--exclusive-locks', '--injection'];
    replica = await startGuard({ program: inject('program'), guards: null, selfSigned: true, args });

    await expect.poll(() => readSecret('tls.crt'), POLL).not.toBe(oldServing);
    const renewed = new X509Certificate(await readSecret('ca.crt')).toString();
    expect(renewed).not.toBe(old);
    expect(await readBundles()).toEqual([renewed + old]);

    // The month passes.
    const retireAfter = new Date(Date.now() + 1_000).toISOString();
    await api.admin.patch(SECRET, { metadata: { annotations: { 'etcd-guard.io/retire-after': retireAfter } } });
    await expect.poll(readBundles, POLL).toEqual([renewed]);
  });
});
