/** The webhook's name, which the API server puts before its refusals. */
export const WEBHOOK = 'pods.etcd-guard.io';

/** The prefix that the API server adds to the webhook's denials. */
export const REFUSED = `admission webhook "${WEBHOOK}" denied the request: `;

/** Returns the denial for the leader of three healthy members, if an eviction would transfer leadership. */
export function leaderRefusal(
  { name, id }: { readonly name: string; readonly id: string },
  term: string | number | undefined,
  followers: readonly { readonly name: string }[],
): string {
  return [
    `${name} leads etcd cluster default/etcd.`,
    'Next: evict it, which moves leadership first (kubectl drain does the same):',
    `  echo '{"metadata":{"name":"${name}"}}' | kubectl create --raw /api/v1/namespaces/default/pods/${name}/eviction -f -`,
    `Or delete a follower: ${followers.map((one) => one.name).join(', ')}.`,
    `[member ${id}, term ${term}; 3/3 voters healthy, quorum 2]`,
  ].join('\n');
}

/** The labels of a namespace whose pods the webhook reviews. */
export const PROTECTED: Readonly<Record<string, string>> = { 'etcd-guard.io/protect': 'enabled' };

function ruleFor(operation: string, resource: string): unknown {
  return {
    apiGroups: [''],
    apiVersions: ['v1'],
    operations: [operation],
    resources: [resource],
    scope: 'Namespaced',
  };
}

/** Returns the configuration for a webhook on this port of 127.0.0.1. `ca` is one or more CAs in PEM. */
export function webhookConfiguration(port: number, ca: string, matchConditions?: readonly unknown[]): unknown {
  return {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: 'etcd-guard' },
    webhooks: [
      {
        name: WEBHOOK,
        clientConfig: {
          url: `https://127.0.0.1:${port}/validate`,
          caBundle: Buffer.from(`${ca}\n`).toString('base64'),
        },
        rules: [ruleFor('DELETE', 'pods'), ruleFor('CREATE', 'pods/eviction')],
        namespaceSelector: { matchLabels: PROTECTED },
        admissionReviewVersions: ['v1'],
        sideEffects: 'NoneOnDryRun',
        failurePolicy: 'Fail',
        timeoutSeconds: 10,
        ...(matchConditions && { matchConditions }),
      },
    ],
  };
}
