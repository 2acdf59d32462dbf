import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { createDeadline } from '../../src/webhook/admission/deadline.ts';
import { denied, buildMalformedReply } from '../../src/webhook/admission/response.ts';
import { checkCertificate } from '../../src/webhook/server/certificate.ts';
import type { ReviewHandler } from '../../src/webhook/admission/review-handler.ts';
import { PROTECTED, webhookConfiguration } from '../harness/guard/admission-webhook.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { until } from '../harness/processes/until.ts';
import { decodeReview } from '../webhook/admission/decode-review.ts';
import { startWebhook } from '../webhook/server/client.ts';

/** Denies the request just before the review's deadline. */
const refuseAtLast: ReviewHandler = async (review, { timeoutMs, arrivedAtMs }) => {
  const decoded = decodeReview(review);
  if (decoded.kind !== 'request') return buildMalformedReply('not a request');
  await pause(createDeadline(timeoutMs, arrivedAtMs, () => performance.now()).remainingMs());
  return {
    status: 200,
    body: denied(decoded.asked, { operation: 'eviction', message: 'at the last moment', reason: null }),
  };
};

describe('an answer that comes at the last moment', () => {
  let api: KubeApiserver;
  let webhook: Awaited<ReturnType<typeof startWebhook>>;
  let eviction: unknown;

  beforeAll(async () => {
    const authority = await CertificateAuthority.create();
    const issued = await authority.issue({ commonName: 'etcd-guard', names: ['127.0.0.1'] });
    const certificate = checkCertificate(issued.cert, issued.key);
    webhook = await startWebhook({ certificate, handle: refuseAtLast });
    api = await startKubeApiserver();
    await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
    await api.apply(
      {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: 'etcd-0', namespace: 'default' },
        spec: { nodeName: 'node-0', containers: [{ name: 'etcd', image: 'etcd' }] },
      },
      webhookConfiguration(webhook.port, authority.cert),
    );
    eviction = {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name: 'etcd-0', namespace: 'default' },
    };
    // These first reviews get the webhook's full timeout.
    await until('the webhook is asked', async () => (await getRefusal('')).includes('last moment'), {
      timeoutMs: 60_000,
    });
  });

  afterAll(async () => {
    await api.stop();
    await webhook.close();
  });

  /** Uses an eviction, because some API server versions review a DELETE twice. */
  async function getRefusal(query: string): Promise<string> {
    const path = `/api/v1/namespaces/default/pods/etcd-0/eviction?dryRun=All${query}`;
    return api.admin.requestText('POST', path, eviction).catch(String);
  }

  // The API server sends `timeout=4s`, but waits only for what is left of 3.5 s. A webhook that relied on the 4 s would
  // answer too late, after 3.6 s.
  test("reaches a caller whose timeout is shorter than the webhook's", async () => {
    expect(await getRefusal('&timeout=3500ms')).toContain('at the last moment');
  });
});
