import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import type { Reply } from '../../src/webhook/admission/response.ts';
import { checkCertificate } from '../../src/webhook/server/certificate.ts';
import { DEPLOY, parseObjects } from '../deploy/manifests.ts';
import { PROTECTED, webhookConfiguration } from '../harness/guard/admission-webhook.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeClient } from '../harness/kubernetes/kube-client.ts';
import { until } from '../harness/processes/until.ts';
import { startWebhook } from '../webhook/server/client.ts';

const COMPONENT = join(DEPLOY, 'webhook/components/flow-control/flow-schema.yaml');
const ACCOUNTS = 'system:serviceaccounts';
const DRAINER = { user: 'system:serviceaccount:default:drainer', groups: [ACCOUNTS] };
const GUARD = { user: 'system:serviceaccount:etcd-guard:etcd-guard', groups: [ACCOUNTS] };
/** More requests than this API server runs concurrently, but fewer than it queues. */
const EVICTIONS = 60;

/** The webhook holds all evictions until the end, like an etcd-guard whose own API requests queue behind them. */
describe('an API server that is saturated by evictions waiting for etcd-guard', () => {
  let api: KubeApiserver;
  let drainer: KubeClient;
  let guard: KubeClient;
  let webhook: Awaited<ReturnType<typeof startWebhook>>;
  let asked = 0;
  const answer = Promise.withResolvers<Reply>();

  beforeAll(async () => {
    const authority = await CertificateAuthority.create();
    const issued = await authority.issue({ commonName: 'etcd-guard', names: ['127.0.0.1'] });
    webhook = await startWebhook({
      certificate: checkCertificate(issued.cert, issued.key),
      handle() {
        asked += 1;
        return answer.promise;
      },
    });
    api = await startKubeApiserver({
      args: ['--max-requests-inflight=10', '--max-mutating-requests-inflight=10'],
    });
    drainer = await api.createClient(DRAINER);
    guard = await api.createClient(GUARD);
    await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
    await api.apply(
      {
        apiVersion: 'rbac.authorization.k8s.io/v1',
        kind: 'ClusterRoleBinding',
        metadata: { name: 'drainer' },
        roleRef: {
          apiGroup: 'rbac.authorization.k8s.io',
          kind: 'ClusterRole',
          name: 'cluster-admin',
        },
        subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name: DRAINER.user }],
      },
      webhookConfiguration(webhook.port, authority.cert),
    );
    // With this timeout, no eviction frees its seat in the API server during the test.
    const patience = [{ op: 'replace', path: '/webhooks/0/timeoutSeconds', value: 30 }];
    const patched = await api.kubectl(
      'patch',
      'validatingwebhookconfiguration/etcd-guard',
      '--type=json',
      `--patch=${JSON.stringify(patience)}`,
    );
    if (patched.exitCode !== 0) throw new Error(patched.stderr);
  });

  afterAll(async () => {
    answer.resolve({ status: 500, body: {} });
    drainer.close();
    guard.close();
    await api.stop();
    await webhook.close();
  });

  async function evict(): Promise<void> {
    const body = {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name: 'etcd-0', namespace: 'default' },
    };
    const path = '/api/v1/namespaces/default/pods/etcd-0/eviction';
    for (let sent = 0; sent < EVICTIONS; sent += 1) {
      drainer.requestText('POST', path, body).catch(() => undefined);
    }
  }

  /** True if the API server answers a request from etcd-guard's user within 1.5 s. */
  async function isAnswered(): Promise<boolean> {
    const request = guard.requestText('GET', '/version').then(() => true);
    return Promise.race([request, pause(1_500, false)]);
  }

  test('still serves etcd-guard if the component gives it its own priority level', async () => {
    await evict();
    await until('evictions take all places', async () => asked > 3 && !(await isAnswered()));
    await api.apply(...parseObjects(readFileSync(COMPONENT, 'utf8')));
    const answered = await until('the guard is heard', isAnswered, { timeoutMs: 15_000 }).catch(() => false);
    expect(answered).toBe(true);
  });
});
