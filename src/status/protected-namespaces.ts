import { isDeepStrictEqual } from 'node:util';
import { toApiError, type ApiError, type KubernetesApi, type KubernetesObject } from '../kubernetes/api/api.ts';
import { Informer } from '../kubernetes/api/informer.ts';
import {
  readWebhookScope,
  findNamespaceGap,
  type NamespaceLabels,
  type WebhookScope,
} from '../kubernetes/guards/protection.ts';
import { findProtection, type Protection } from '../kubernetes/guards/unprotected-pods.ts';
import type { PodSnapshot } from '../pods/pod.ts';
import { WorkQueue } from '../concurrency/work-queue.ts';
import { NAMESPACES } from '../kubernetes/api/resources.ts';

interface NamespaceEvents {
  /** Called when a namespace's protection may have changed. Null means all namespaces. */
  readonly onChanged: (namespace: string | null) => void;
  readonly onFailed: (error: ApiError) => void;
}

/** How often the webhook configuration is polled. Some installations lack the permission to watch it. */
const POLL_INTERVAL_MS = 30_000;
/** The poll interval while the configuration is missing, as it is during installation. */
const POLL_INTERVAL_WHILE_MISSING_MS = 2_000;
/** The maximum wait for the initial reads. */
const SYNC_TIMEOUT_MS = 5_000;

/**
 * Tracks the namespaces in which the API server calls the webhook. It uses one watch of all
 * namespaces and polls the webhook configuration every 30 s, regardless of the number of guards.
 */
export class ProtectedNamespaces {
  readonly #api: KubernetesApi;
  readonly #configurationName: string;
  readonly #events: NamespaceEvents;
  readonly #namespaces: Informer<CachedNamespace>;
  readonly #queue = new WorkQueue(() => this.#pollScope());
  /** Which requests the API server sends to the webhook. Null until the configuration has been read. */
  #scope: WebhookScope | null = null;
  #synced = Promise.withResolvers<void>();

  constructor(api: KubernetesApi, configurationName: string, events: NamespaceEvents) {
    this.#api = api;
    this.#configurationName = configurationName;
    this.#events = events;
    this.#namespaces = new Informer<CachedNamespace>(
      api,
      { resource: NAMESPACES, options: { metadataOnly: true }, convert: toCachedNamespace },
      {
        onListed: () => this.#resolveIfSynced(),
        onChanged: (newNamespace, oldNamespace) => {
          if (!isDeepStrictEqual(newNamespace, oldNamespace)) events.onChanged(newNamespace.name);
        },
        onDeleted: ({ name }) => events.onChanged(name),
        onFailed: (error) => this.#handleError(error),
      },
    );
  }

  start(): void {
    this.#scope = null;
    this.#synced = Promise.withResolvers<void>();
    setTimeout(this.#synced.resolve, SYNC_TIMEOUT_MS).unref();
    this.#namespaces.start();
    this.#queue.markChanged('configuration');
  }

  stop(): void {
    this.#queue.clear();
    this.#namespaces.stop();
    this.#synced.resolve();
  }

  /**
   * Resolves once the initial reads have finished, failed or timed out. Never rejects. If the last poll found no
   * webhook configuration, polls again: the configuration may have been applied since, just before an EtcdGuard.
   */
  async waitForSync(): Promise<void> {
    await this.#synced.promise;
    if (this.#isConfigurationMissing) await this.#pollScope();
  }

  /**
   * Returns the protection of these pods in the namespace `name`. Reports no gap until the initial reads have finished.
   */
  findProtection(name: string, pods: readonly PodSnapshot[]): Protection {
    if (this.#scope === null || !this.#namespaces.hasSynced) return { protectionGap: null };
    const namespace = this.#namespaces.get({ name }) ?? { name, labels: {} };
    return findProtection(this.#scope, namespace, pods);
  }

  /** True if deletions in the namespace are known to be reviewed and it is not terminating. */
  isProtected(name: string): boolean {
    const namespace = this.#namespaces.get({ name });
    if (this.#scope === null || namespace === null || namespace.terminating) return false;
    return findNamespaceGap(this.#scope, namespace) === null;
  }

  get #isConfigurationMissing(): boolean {
    return this.#scope?.webhooks.length === 0;
  }

  /** Reads the webhook configuration and returns the delay until the next poll. */
  async #pollScope(): Promise<number> {
    try {
      const scope = await readWebhookScope(this.#api, this.#configurationName);
      if (!isDeepStrictEqual(scope, this.#scope)) {
        this.#scope = scope;
        this.#events.onChanged(null);
        this.#resolveIfSynced();
      }
    } catch (error) {
      this.#handleError(toApiError(error, 'the configuration of the webhook could not be used'));
    }
    return this.#isConfigurationMissing ? POLL_INTERVAL_WHILE_MISSING_MS : POLL_INTERVAL_MS;
  }

  #handleError(error: ApiError): void {
    this.#synced.resolve();
    this.#events.onFailed(error);
  }

  #resolveIfSynced(): void {
    if (this.#scope !== null && this.#namespaces.hasSynced) this.#synced.resolve();
  }
}

interface CachedNamespace extends NamespaceLabels {
  readonly terminating: boolean;
}

function toCachedNamespace({ metadata }: KubernetesObject): CachedNamespace {
  const { name, labels = {}, deletionTimestamp } = metadata;
  return { name, labels, terminating: deletionTimestamp !== undefined };
}
