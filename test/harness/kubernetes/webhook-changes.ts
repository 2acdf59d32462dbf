import { randomUUID } from 'node:crypto';
import { until } from '../processes/until.ts';
import type { KubeApiserver } from './kube-apiserver.ts';

/** The API server sees webhook configurations change in order, so all earlier changes apply once a new one does. */
export async function waitForWebhookChanges(api: KubeApiserver): Promise<void> {
  const name = `marker-${randomUUID()}`;
  const labels = { marker: name };
  await api.apply({
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name },
    webhooks: [
      {
        name: 'marker.example.com',
        clientConfig: { service: { namespace: 'default', name: 'none' } },
        rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }],
        objectSelector: { matchLabels: labels },
        admissionReviewVersions: ['v1'],
        sideEffects: 'None',
      },
    ],
  });
  const createMarked = () =>
    api.admin.create('/api/v1/namespaces/default/configmaps?dryRun=All', { metadata: { name, labels } });
  await until('the marker is in force', async () =>
    (await createMarked().then(() => '', String)).includes('marker.example.com'),
  );
  await api.admin.delete(`/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/${name}`);
}
