import { once } from 'node:events';
import { createServer } from 'node:https';
import { json } from 'node:stream/consumers';
import { z } from 'zod';
import { CertificateAuthority } from '../network/certificates.ts';
import type { KubeApiserver } from './kube-apiserver.ts';
import { findFreePort } from '../network/loopback.ts';
import { until } from '../processes/until.ts';

const CONFIGURATIONS = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations';
const PATCH = btoa(JSON.stringify([{ op: 'add', path: '/metadata/labels/team', value: 'storage' }]));
const reviewSchema = z.object({ apiVersion: z.string(), kind: z.string(), request: z.object({ uid: z.string() }) });

function answer(review: unknown): string {
  const { request, ...type } = reviewSchema.parse(review);
  return JSON.stringify({ ...type, response: { ...request, allowed: true, patchType: 'JSONPatch', patch: PATCH } });
}

/** Adds a label to a Namespace whenever it is written, as policy engines do. Returns the function that ends that. */
export async function startLabellingWebhook({ admin }: KubeApiserver, namespace: string): Promise<() => Promise<void>> {
  const authority = await CertificateAuthority.create('labels');
  const { cert, key } = await authority.issue({ commonName: 'labels', names: ['127.0.0.1'] });
  let isCalled = false;
  const server = createServer({ cert, key }, (request, response) => {
    isCalled = true;
    void json(request).then((review) => response.setHeader('content-type', 'application/json').end(answer(review)));
  });
  const port = await findFreePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const webhook = {
    name: 'labels.example.com',
    clientConfig: { url: `https://127.0.0.1:${port}/`, caBundle: btoa(authority.cert) },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['UPDATE'], resources: ['namespaces'] }],
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
  };
  await admin.create(CONFIGURATIONS, { metadata: { name: 'labels' }, webhooks: [webhook] });
  await until('the mutating webhook is in force', async () => {
    await admin.patch(`/api/v1/namespaces/${namespace}?dryRun=All`, {});
    return isCalled;
  });
  return async () => {
    server.close();
    server.closeAllConnections();
    await admin.delete(`${CONFIGURATIONS}/labels`);
  };
}
