import type { X509Certificate } from 'node:crypto';
import { ApiError, isTransient, type Stored, type Resource } from '../../kubernetes/api/api.ts';
import type { WebhookConfiguration } from '../../objects/kinds.ts';
import {
  REQUEST_TIMEOUT_MS,
  type CertificateLocation,
  type RotatorContext,
  type WebhookConfigurationRef,
} from './context.ts';
import {
  parseCertificates,
  deduplicate,
  includesCertificate,
  isOwnAuthority,
  formatAuthority,
  formatPem,
} from './pem.ts';
import { getConfigurationResource, listWebhookConfigurations } from './configuration-watch.ts';
import { WriteBackoff } from './write-backoff.ts';

/** How long a caBundle change is given to reach all API servers. It normally takes under a second. */
const SETTLE_MS = 15_000;
/** How many times a caBundle may be overwritten before our writes back off. */
const WRITE_BURST = 5;

/** Tracks which CAs the caBundles of our webhooks contain and since when, and updates the caBundles. */
export class CaBundles {
  readonly #monotonicMs: () => number;
  readonly #configurations: readonly ConfigurationBundles[];
  /** Maps a CA's fingerprint to the time at which all our webhooks were first seen to trust the CA. */
  #trustedSinceMs: ReadonlyMap<string, number> = new Map();
  #trusted: readonly X509Certificate[] = [];

  constructor(context: RotatorContext) {
    const [main, ...others] = listWebhookConfigurations(context.location);
    this.#monotonicMs = context.monotonicMs;
    this.#configurations = [
      new ConfigurationBundles(main, 'webhook-configuration', context),
      ...others.map((other) => new ConfigurationBundles(other, `webhook-configuration ${other.name}`, context)),
    ];
  }

  /** Reads all webhook configurations. Throws an ApiError if a request fails. */
  async read(): Promise<void> {
    // Wait for all reads even if one fails. Otherwise a slow read could overwrite the result of the next reconcile.
    const results = await Promise.allSettled(this.#configurations.map((item) => item.read()));
    const failed = results.find((result) => result.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
    // Ignore configurations whose last write was rejected, so that they don't block rotation. If
    // no configuration is writable, consider all of them.
    const writableConfigurations = this.#configurations.filter(({ isWriteRejected }) => !isWriteRejected);
    const writableWebhooks = writableConfigurations.flatMap(({ webhooks }) => webhooks);
    this.#updateTrustedCas(writableWebhooks.length > 0 ? writableWebhooks : this.webhooks);
  }

  /** Our webhooks, as last read. */
  get webhooks(): readonly OwnWebhook[] {
    return this.#configurations.flatMap(({ webhooks }) => webhooks);
  }

  /**
   * The CAs that etcd-guard created and that at least one of our webhooks trusts. Any replica may be serving a
   * certificate that one of these CAs signed.
   */
  get trusted(): readonly X509Certificate[] {
    return this.#trusted;
  }

  /** True if we can't write any caBundle: no webhook is registered, or another tool manages the caBundles. */
  get hasNoWritableBundle(): boolean {
    return this.#configurations.every((item) => item.isWriteRejected || item.webhooks.length === 0);
  }

  /** True if all our webhooks trust the CA. */
  isTrusted({ fingerprint256 }: X509Certificate): boolean {
    return this.#trustedSinceMs.has(fingerprint256);
  }

  /** True if all our webhooks have trusted the CA for at least SETTLE_MS. */
  isSettled({ fingerprint256 }: X509Certificate): boolean {
    const sinceMs = this.#trustedSinceMs.get(fingerprint256) ?? Infinity;
    return this.#monotonicMs() - sinceMs >= SETTLE_MS;
  }

  /** Sets all caBundles to exactly these CAs. Returns true if any write succeeded or hit a conflict. */
  async publish(authorities: readonly X509Certificate[]): Promise<boolean> {
    if (authorities.length === 0) return false;
    const written = await Promise.all(this.#configurations.map((item) => item.publish(authorities)));
    return written.includes(true);
  }

  #updateTrustedCas(webhooks: readonly OwnWebhook[]): void {
    const authorities = deduplicate(webhooks.flatMap(({ trusted }) => trusted));
    this.#trusted = authorities.filter(isOwnAuthority);
    const trustedByAll = authorities.filter((item) =>
      webhooks.every(({ trusted }) => includesCertificate(trusted, item)),
    );
    const nowMs = this.#monotonicMs();
    this.#trustedSinceMs = new Map(
      trustedByAll.map(({ fingerprint256: id }) => [id, this.#trustedSinceMs.get(id) ?? nowMs]),
    );
  }
}

/** One of our webhooks, as last read from its configuration. */
interface OwnWebhook {
  readonly definition: NonNullable<WebhookConfiguration['webhooks']>[number];
  /** The certificates in the caBundle. */
  readonly trusted: readonly X509Certificate[];
  /** True if the caBundle contains nothing but valid certificates. */
  readonly hasOnlyCertificates: boolean;
  /** The host of `clientConfig.url`, or null if the webhook uses a Service. */
  readonly host: string | null;
}

/** Reads and writes the caBundles of one webhook configuration. */
class ConfigurationBundles {
  /** Our webhooks. Empty if the configuration is missing or reading it is forbidden. */
  webhooks: readonly OwnWebhook[] = [];
  /** True if the API server rejected the last write. */
  isWriteRejected = false;
  readonly #configurationRef: WebhookConfigurationRef;
  /** The key under which problems with this configuration are reported and resolved. */
  readonly #problemKey: string;
  readonly #context: RotatorContext;
  readonly #resource: Resource<Stored<WebhookConfiguration>>;
  readonly #backoff: WriteBackoff;
  #object: Stored<WebhookConfiguration> | null = null;

  constructor(configurationRef: WebhookConfigurationRef, problemKey: string, context: RotatorContext) {
    this.#configurationRef = configurationRef;
    this.#problemKey = problemKey;
    this.#context = context;
    this.#resource = getConfigurationResource(configurationRef);
    this.#backoff = new WriteBackoff(WRITE_BURST, context.monotonicMs);
  }

  /** Reads the configuration. Throws an ApiError if the request fails, unless it is forbidden. */
  async read(): Promise<void> {
    const { api, location } = this.#context;
    const { name, ifMissing } = this.#configurationRef;
    this.webhooks = [];
    try {
      this.#object = await api.get(this.#resource, name, REQUEST_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== 'forbidden') throw error;
      this.#report(`${error.message}; the caBundle is left to you`);
      return;
    }
    if (this.#object === null) {
      this.#report(`there is no ${this.#displayName}: ${ifMissing} until there is`);
      return;
    }
    this.webhooks = findOwnWebhooks(this.#object, location);
    if (this.webhooks.length > 0) return;
    this.#report(
      `no webhook of ${this.#displayName} names the Service ${location.namespace}/${location.service} or a URL: ${ifMissing}`,
    );
  }

  /** Sets the caBundles to exactly these CAs. Returns true if they were written or the write hit a conflict. */
  async publish(authorities: readonly X509Certificate[]): Promise<boolean> {
    const object = this.#object;
    if (object === null || this.webhooks.length === 0) return false;
    const outdated = this.webhooks.filter((webhook) => !trustsExactly(webhook, authorities));
    const { mayWrite } = this.#backoff;
    if (outdated.length === 0) {
      this.isWriteRejected = false;
      // Don't mark the problem as resolved during a backoff: while another client keeps overwriting the caBundle, the
      // caBundle is briefly correct after each of our writes.
      if (mayWrite) this.#context.problems.resolve(this.#problemKey);
      return false;
    }
    // Always fill an empty caBundle: no other client manages it, and every review fails until it is filled.
    const writable = mayWrite ? outdated : outdated.filter(isEmpty);
    if (writable.length < outdated.length) {
      this.#report(
        `another client keeps changing the caBundle of ${this.#displayName}: writing it less and less often; if it is cert-manager, use --tls-cert and --tls-key`,
      );
    }
    return writable.length > 0 && this.#write(object, writable, authorities);
  }

  get #displayName(): string {
    return `${this.#configurationRef.kind} ${this.#configurationRef.name}`;
  }

  #report(message: string): void {
    this.#context.problems.report(this.#problemKey, message);
  }

  async #write(
    object: Stored<WebhookConfiguration>,
    outdated: readonly OwnWebhook[],
    authorities: readonly X509Certificate[],
  ): Promise<boolean> {
    const { api, log } = this.#context;
    const { name } = this.#configurationRef;
    try {
      const patch = buildBundlePatch(object, outdated, authorities);
      await api.patch(this.#resource, name, patch, { timeoutMs: REQUEST_TIMEOUT_MS });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.code === 'conflict' || error.code === 'not-found') return true;
      this.isWriteRejected = !isTransient(error);
      this.#report(error.message);
      return false;
    }
    if (!outdated.every(isEmpty)) this.#backoff.recordWrite();
    this.isWriteRejected = false;
    log.info(
      {
        configuration: name,
        webhooks: outdated.map(({ definition }) => definition.name),
        authorities: authorities.map(formatAuthority),
        before: outdated.map(({ trusted }) => trusted.map(formatAuthority).join('; ')),
      },
      'wrote the caBundle',
    );
    return true;
  }
}

/**
 * Returns the webhooks that call etcd-guard: those that name our Service, and those with a URL, which is how
 * etcd-guard is registered when it runs outside Kubernetes.
 */
function findOwnWebhooks(
  configuration: Stored<WebhookConfiguration>,
  { namespace, service: serviceName }: CertificateLocation,
): readonly OwnWebhook[] {
  return (configuration.webhooks ?? []).flatMap((definition) => {
    const { service, url = '', caBundle = '' } = definition.clientConfig ?? {};
    const isOwn = service ? service.namespace === namespace && service.name === serviceName : url !== '';
    if (!isOwn) return [];
    const { certificates, hasOnlyCertificates } = parseCertificates(Buffer.from(caBundle, 'base64').toString());
    const host = URL.canParse(url) ? getHost(url) : null;
    return { definition, trusted: certificates, hasOnlyCertificates, host };
  });
}

/** Returns the URL's host, without IPv6 brackets or a trailing dot. */
function getHost(url: string): string {
  return new URL(url).hostname.replaceAll(/^\[|[\].]$/g, '');
}

/** True if the caBundle contains exactly these CAs, in any order. */
function trustsExactly({ trusted, hasOnlyCertificates }: OwnWebhook, authorities: readonly X509Certificate[]): boolean {
  const hasSameCount = hasOnlyCertificates && trusted.length === authorities.length;
  return hasSameCount && authorities.every((authority) => includesCertificate(trusted, authority));
}

/** True if the caBundle is empty, as it is in the manifests and after `kubectl replace`. */
function isEmpty({ trusted }: OwnWebhook): boolean {
  return trusted.length === 0;
}

/**
 * Builds a merge patch that sets the caBundle of the `changed` webhooks. The API server rejects the patch if the
 * configuration has changed since it was read.
 */
function buildBundlePatch(
  { metadata: { resourceVersion }, webhooks }: Stored<WebhookConfiguration>,
  changed: readonly OwnWebhook[],
  authorities: readonly X509Certificate[],
): unknown {
  const caBundle = Buffer.from(formatPem(authorities)).toString('base64');
  return {
    metadata: { resourceVersion },
    webhooks: webhooks?.map((webhook) => {
      if (!changed.some(({ definition }) => definition === webhook)) return webhook;
      return { ...webhook, clientConfig: { ...webhook.clientConfig, caBundle } };
    }),
  };
}
