import { isDeepStrictEqual } from 'node:util';
import {
  reportable,
  type ApiError,
  type KubernetesApi,
  type KubernetesObject,
} from '../cluster/api/api.ts';
import { Informer } from '../cluster/api/informer.ts';
import {
  readScope,
  unprotectedIn,
  type NamespaceLabels,
  type Scope,
  type Unprotected,
} from '../cluster/guards/protection.ts';
import { unprotectedAmong } from '../cluster/guards/unprotected-pods.ts';
import type { PodSnapshot } from '../pods/pod.ts';
import { WorkQueue } from '../sharing/work-queue.ts';
import { NAMESPACES } from '../cluster/api/resources.ts';

interface NamespaceEvents {
  /** Called when a namespace's protection may have changed. Null means all namespaces. */
  readonly onChanged: (namespace: string | null) => void;
  readonly onFailed: (error: ApiError) => void;
}

/** How often the webhook configuration is polled. Not every installation's role may watch it. */
const CONFIGURATION_MS = 30_000;
/** The poll interval while the configuration is missing, as it is during installation. */
const MISSING_MS = 2_000;
/** The maximum wait for the initial reads. */
const SETTLE_MS = 5_000;

/**
 * Tracks the namespaces in which the API server calls the webhook. It uses one watch of all
 * namespaces and polls the webhook configuration every 30 s, regardless of the number of guards.
 */
export class ProtectedNamespaces {
  readonly #api: KubernetesApi;
  readonly #configuration: string;
  readonly #events: NamespaceEvents;
  readonly #namespaces: Informer<KnownNamespace>;
  readonly #queue = new WorkQueue(() => this.#readScope());
  #scope: Scope | null = null;
  #settling = Promise.withResolvers<void>();

  constructor(api: KubernetesApi, configuration: string, events: NamespaceEvents) {
    this.#api = api;
    this.#configuration = configuration;
    this.#events = events;
    this.#namespaces = new Informer<KnownNamespace>(
      api,
      { resource: NAMESPACES, options: { metadataOnly: true }, read: knownNamespace },
      {
        onListed: () => this.#settleIfKnown(),
        onChanged: (now, before) => {
          if (!isDeepStrictEqual(now, before)) events.onChanged(now.name);
        },
        onGone: ({ name }) => events.onChanged(name),
        onFailed: (error) => this.#failed(error),
      },
    );
  }

  start(): void {
    this.#scope = null;
    this.#settling = Promise.withResolvers<void>();
    setTimeout(this.#settling.resolve, SETTLE_MS).unref();
    this.#namespaces.start();
    this.#queue.changed('configuration');
  }

  stop(): void {
    this.#queue.clear();
    this.#namespaces.stop();
    this.#settling.resolve();
  }

  /**
   * Resolves once the initial reads have finished, failed or timed out. Never rejects. A missing
   * configuration is read again, because it may have been applied just before the guard.
   */
  async settled(): Promise<void> {
    await this.#settling.promise;
    if (this.#isMissing) await this.#readScope();
  }

  /** Returns why deletions of these pods are not reviewed, or null if they are or it is unknown. */
  unprotected(name: string, pods: readonly PodSnapshot[]): Unprotected | null {
    if (this.#scope === null || !this.#namespaces.complete) return null;
    const namespace = this.#namespaces.get({ name }) ?? { name, labels: {} };
    return unprotectedAmong(this.#scope, namespace, pods);
  }

  /** True if deletions in the namespace are known to be reviewed and it is not terminating. */
  isProtected(name: string): boolean {
    const namespace = this.#namespaces.get({ name });
    if (this.#scope === null || namespace === null || namespace.terminating) return false;
    return unprotectedIn(this.#scope, namespace) === null;
  }

  get #isMissing(): boolean {
    return this.#scope?.webhooks.length === 0;
  }

  /** Reads the webhook configuration and returns the delay until the next poll. */
  async #readScope(): Promise<number> {
    try {
      const scope = await readScope(this.#api, this.#configuration);
      if (!isDeepStrictEqual(scope, this.#scope)) {
        this.#scope = scope;
        this.#events.onChanged(null);
        this.#settleIfKnown();
      }
    } catch (error) {
      this.#failed(reportable(error, 'the configuration of the webhook could not be used'));
    }
    return this.#isMissing ? MISSING_MS : CONFIGURATION_MS;
  }

  #failed(error: ApiError): void {
    this.#settling.resolve();
    this.#events.onFailed(error);
  }

  #settleIfKnown(): void {
    if (this.#scope !== null && this.#namespaces.complete) this.#settling.resolve();
  }
}

interface KnownNamespace extends NamespaceLabels {
  readonly terminating: boolean;
}

function knownNamespace({ metadata }: KubernetesObject): KnownNamespace {
  const { name, labels = {}, deletionTimestamp } = metadata;
  return { name, labels, terminating: deletionTimestamp !== undefined };
}
