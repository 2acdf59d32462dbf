import { renderChart } from '../../deploy/installations.ts';
import { startKubeApiserver, type KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { KubeError, type KubeClient } from '../kubernetes/kube-client.ts';
import { waitForWebhookChanges } from '../kubernetes/webhook-changes.ts';
import { findHelmBinary } from '../programs/helm.ts';

const CONFIGURATION = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard';
const DRY_RUN = { dryRun: ['All'] };

/** Dry runs. Each takes the path of a namespace and the name of an object. */
const ACTIONS = {
  deletes: (client, namespace, name) => client.delete(`${namespace}/pods/${name}`, DRY_RUN),
  'deletes a collection with': (client, namespace, name) =>
    client.delete(`${namespace}/pods?fieldSelector=metadata.name=${name}`, DRY_RUN),
  // The API server calls the webhooks before it looks for the pod, so a name is enough.
  evicts: (client, namespace, name) =>
    client
      .requestText('POST', `${namespace}/pods/${name}/eviction?dryRun=All`, { metadata: { name } })
      .catch(ignore404),
  'changes the image of': (client, namespace, name) =>
    client.merge(`${namespace}/pods/${name}?dryRun=All`, { spec: { containers: [{ name: 'main', image: 'next' }] } }),
  'sets a deadline for': (client, namespace, name) =>
    client.patch(`${namespace}/pods/${name}?dryRun=All`, { spec: { activeDeadlineSeconds: 1 } }),
  annotates: (client, namespace, name) =>
    client.patch(`${namespace}/pods/${name}?dryRun=All`, { metadata: { annotations: { note: 'new' } } }),
  'deletes the PVC': (client, namespace, name) => client.delete(`${namespace}/persistentvolumeclaims/${name}`, DRY_RUN),
  'deletes a collection with the PVC': (client, namespace, name) =>
    client.delete(`${namespace}/persistentvolumeclaims?fieldSelector=metadata.name=${name}`, DRY_RUN),
} satisfies Record<string, (client: KubeClient, namespace: string, name: string) => Promise<unknown>>;

export type Request = readonly [user: string, action: keyof typeof ACTIONS, name: string];

function ignore404(error: unknown): void {
  if (!(error instanceof KubeError && error.code === 404)) throw error;
}

/** An API server with etcd-guard's webhooks, but without its Service, so that each call fails at once. */
export class AbsentGuard {
  readonly api: KubeApiserver;
  readonly #clients = new Map<string, KubeClient>();

  private constructor(api: KubeApiserver) {
    this.api = api;
  }

  static async start(): Promise<AbsentGuard> {
    return new AbsentGuard(await startKubeApiserver());
  }

  /** Applies the webhooks that the chart renders with these values, and waits until they are active. */
  async configure(...set: readonly string[]): Promise<void> {
    const objects = await renderChart(await findHelmBinary(), { set });
    // A merge would keep the match conditions of earlier values.
    await this.api.admin.delete(CONFIGURATION).catch(ignore404);
    await this.api.apply(objects['ValidatingWebhookConfiguration/etcd-guard']);
    await waitForWebhookChanges(this.api);
  }

  /** Returns the name of the webhook whose failure denies the request, or null if it is allowed. Throws other errors. */
  async findBlocker(namespace: string, [user, action, name]: Request): Promise<string | null> {
    const client = this.#clients.get(user) ?? (await this.api.createClient({ user, groups: ['system:masters'] }));
    this.#clients.set(user, client);
    try {
      await ACTIONS[action](client, `/api/v1/namespaces/${namespace}`, name);
      return null;
    } catch (error) {
      const [, webhook] = /failed calling webhook "(.+?)\.etcd-guard\.io"/.exec(String(error)) ?? [];
      if (webhook === undefined) throw error;
      return webhook;
    }
  }

  async stop(): Promise<void> {
    for (const client of this.#clients.values()) client.close();
    await this.api.stop();
  }
}
