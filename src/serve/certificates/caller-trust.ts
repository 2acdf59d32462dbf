import type { X509Certificate } from 'node:crypto';
import { ApiError, isTransient, type Stored, type Resource } from '../../cluster/api/api.ts';
import type { WebhookConfiguration } from '../../objects/kinds.ts';
import {
  WITHIN_MS,
  type CertificatePlace,
  type RotatorContext,
  type Registration,
} from './context.ts';
import { certificatesIn, distinct, has, isOurs, nameOf, pemOf } from './pem.ts';
import { configurationsOf, registrationsOf } from './registration-watch.ts';
import { WriteBackoff } from './write-backoff.ts';

/** How long a caBundle change is given to reach all API servers. It normally takes under a second. */
const SETTLE_MS = 15_000;

/** Tracks which CAs the caBundles of our webhooks contain and since when, and updates the caBundles. */
export class CallerTrust {
  readonly #monotonicMs: () => number;
  readonly #configurations: readonly TrustingConfiguration[];
  /** For each CA that all our webhooks trust, by fingerprint, when that was first observed. */
  #sinceMs: ReadonlyMap<string, number> = new Map();
  #trusted: readonly X509Certificate[] = [];

  constructor(context: RotatorContext) {
    const [main, ...others] = registrationsOf(context.place);
    this.#monotonicMs = context.monotonicMs;
    this.#configurations = [
      new TrustingConfiguration(main, 'webhook-configuration', context),
      ...others.map(
        (other) => new TrustingConfiguration(other, `webhook-configuration ${other.name}`, context),
      ),
    ];
  }

  /** Reads all webhook configurations. Throws an ApiError if a request fails. */
  async read(): Promise<void> {
    // Wait for all reads: a late one must not overwrite what the next reconcile reads.
    const readings = await Promise.allSettled(this.#configurations.map((one) => one.read()));
    const failed = readings.find((reading) => reading.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
    // Ignore configurations that we may not write, so that they don't block the others, unless there are no
    // others.
    const ours = this.#configurations.filter(({ refused }) => !refused);
    const inOurHands = ours.flatMap(({ webhooks }) => webhooks);
    this.#observe(inOurHands.length > 0 ? inOurHands : this.webhooks);
  }

  /** Our webhooks, as last read. */
  get webhooks(): readonly TrustingWebhook[] {
    return this.#configurations.flatMap(({ webhooks }) => webhooks);
  }

  /**
   * The etcd-guard CAs that at least one of our webhooks trusts. Any replica may be serving a certificate from
   * them.
   */
  get trusted(): readonly X509Certificate[] {
    return this.#trusted;
  }

  /** True if we can't write any caBundle: no webhook is registered, or another tool manages the caBundles. */
  get isPowerless(): boolean {
    return this.#configurations.every((one) => one.refused || one.webhooks.length === 0);
  }

  /** True if all our webhooks trust the CA. */
  isTrusted({ fingerprint256 }: X509Certificate): boolean {
    return this.#sinceMs.has(fingerprint256);
  }

  /** True if all our webhooks have trusted the CA for at least SETTLE_MS. */
  isSettled({ fingerprint256 }: X509Certificate): boolean {
    const sinceMs = this.#sinceMs.get(fingerprint256) ?? Infinity;
    return this.#monotonicMs() - sinceMs >= SETTLE_MS;
  }

  /** Sets all caBundles to exactly these CAs. Returns true if any was written or hit a conflict. */
  async spread(authorities: readonly X509Certificate[]): Promise<boolean> {
    if (authorities.length === 0) return false;
    const written = await Promise.all(this.#configurations.map((one) => one.spread(authorities)));
    return written.includes(true);
  }

  #observe(webhooks: readonly TrustingWebhook[]): void {
    const all = distinct(webhooks.flatMap(({ trusted }) => trusted));
    this.#trusted = all.filter(isOurs);
    const everywhere = all.filter((one) => webhooks.every(({ trusted }) => has(trusted, one)));
    const nowMs = this.#monotonicMs();
    this.#sinceMs = new Map(
      everywhere.map(({ fingerprint256: id }) => [id, this.#sinceMs.get(id) ?? nowMs]),
    );
  }
}

/** One of our webhooks, as last read from its configuration. */
interface TrustingWebhook {
  readonly definition: NonNullable<WebhookConfiguration['webhooks']>[number];
  /** The certificates in the caBundle. `clean` is false if it also contains anything else. */
  readonly trusted: readonly X509Certificate[];
  readonly clean: boolean;
  /** The host of `clientConfig.url`, or null if the webhook uses a Service. */
  readonly host: string | null;
}

/** Reads and writes the caBundles of one webhook configuration. */
class TrustingConfiguration {
  /** Our webhooks. Empty if the configuration is missing or we may not read it. */
  webhooks: readonly TrustingWebhook[] = [];
  /** True if the API server rejected the last write. */
  refused = false;
  readonly #registration: Registration;
  /** The key under which problems are logged. */
  readonly #subject: string;
  readonly #context: RotatorContext;
  readonly #resource: Resource<Stored<WebhookConfiguration>>;
  readonly #backoff: WriteBackoff;
  #object: Stored<WebhookConfiguration> | null = null;

  constructor(registration: Registration, subject: string, context: RotatorContext) {
    this.#registration = registration;
    this.#subject = subject;
    this.#context = context;
    this.#resource = configurationsOf(registration);
    this.#backoff = new WriteBackoff(5, context.monotonicMs);
  }

  /** Reads the configuration. Throws an ApiError if the request fails, unless it is forbidden. */
  async read(): Promise<void> {
    const { api, place } = this.#context;
    const { name, without } = this.#registration;
    this.webhooks = [];
    try {
      this.#object = await api.get(this.#resource, name, WITHIN_MS);
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== 'forbidden') throw error;
      this.#report(`${error.message}; the caBundle is left to you`);
      return;
    }
    if (this.#object === null) {
      this.#report(`there is no ${this.#named}: ${without} until there is`);
      return;
    }
    this.webhooks = webhooksOf(this.#object, place);
    if (this.webhooks.length > 0) return;
    this.#report(
      `no webhook of ${this.#named} names the Service ${place.namespace}/${place.service} or a URL: ${without}`,
    );
  }

  /** Sets the caBundles to exactly these CAs. Returns true if they were written or the write hit a conflict. */
  async spread(authorities: readonly X509Certificate[]): Promise<boolean> {
    const object = this.#object;
    if (object === null || this.webhooks.length === 0) return false;
    const wrong = this.webhooks.filter((webhook) => !trustsExactly(webhook, authorities));
    const { mayWrite } = this.#backoff;
    if (wrong.length === 0) {
      this.refused = false;
      // While another client keeps overwriting the caBundle, it is briefly correct after each of our writes.
      if (mayWrite) this.#context.problems.resolve(this.#subject);
      return false;
    }
    // Always fill an empty caBundle: no other client manages it, and every review fails until it is filled.
    const writable = mayWrite ? wrong : wrong.filter(isEmpty);
    if (writable.length < wrong.length) {
      this.#report(
        `another client keeps changing the caBundle of ${this.#named}: writing it less and less often; if it is cert-manager, use --tls-cert and --tls-key`,
      );
    }
    return writable.length > 0 && this.#write(object, writable, authorities);
  }

  get #named(): string {
    return `${this.#registration.kind} ${this.#registration.name}`;
  }

  #report(why: string): void {
    this.#context.problems.report(this.#subject, why);
  }

  async #write(
    object: Stored<WebhookConfiguration>,
    wrong: readonly TrustingWebhook[],
    authorities: readonly X509Certificate[],
  ): Promise<boolean> {
    const { api, log } = this.#context;
    const { name } = this.#registration;
    try {
      const patch = bundlePatch(object, wrong, authorities);
      await api.patch(this.#resource, name, patch, { withinMs: WITHIN_MS });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.code === 'conflict' || error.code === 'not-found') return true;
      this.refused = !isTransient(error);
      this.#report(error.message);
      return false;
    }
    if (!wrong.every(isEmpty)) this.#backoff.written();
    this.refused = false;
    log.info(
      {
        configuration: name,
        webhooks: wrong.map(({ definition }) => definition.name),
        authorities: authorities.map(nameOf),
        before: wrong.map(({ trusted }) => trusted.map(nameOf).join('; ')),
      },
      'wrote the caBundle',
    );
    return true;
  }
}

/**
 * Returns the webhooks that call this guard: those that name our Service, and those with a URL, which is how a
 * guard outside Kubernetes is registered.
 */
function webhooksOf(
  configuration: Stored<WebhookConfiguration>,
  { namespace, service: ours }: CertificatePlace,
): readonly TrustingWebhook[] {
  return (configuration.webhooks ?? []).flatMap((definition) => {
    const { service, url = '', caBundle = '' } = definition.clientConfig ?? {};
    const asksUs = service ? service.namespace === namespace && service.name === ours : url !== '';
    if (!asksUs) return [];
    const { certificates, clean } = certificatesIn(Buffer.from(caBundle, 'base64').toString());
    const host = URL.canParse(url) ? hostOf(url) : null;
    return { definition, trusted: certificates, clean, host };
  });
}

/** Returns the URL's host, without IPv6 brackets or a trailing dot. */
function hostOf(url: string): string {
  return new URL(url).hostname.replaceAll(/^\[|[\].]$/g, '');
}

/** True if the caBundle contains exactly these CAs, in any order. */
function trustsExactly(
  { trusted, clean }: TrustingWebhook,
  authorities: readonly X509Certificate[],
): boolean {
  const isWhole = clean && trusted.length === authorities.length;
  return isWhole && authorities.every((authority) => has(trusted, authority));
}

/** True if the caBundle is empty, as it is in the manifests and after `kubectl replace`. */
function isEmpty({ trusted }: TrustingWebhook): boolean {
  return trusted.length === 0;
}

/**
 * Builds a merge patch that sets the caBundle of these webhooks. It fails if the object has changed since it
 * was read.
 */
function bundlePatch(
  { metadata: { resourceVersion }, webhooks }: Stored<WebhookConfiguration>,
  changed: readonly TrustingWebhook[],
  authorities: readonly X509Certificate[],
): unknown {
  const caBundle = Buffer.from(pemOf(authorities)).toString('base64');
  return {
    metadata: { resourceVersion },
    webhooks: webhooks?.map((webhook) => {
      if (!changed.some(({ definition }) => definition === webhook)) return webhook;
      return { ...webhook, clientConfig: { ...webhook.clientConfig, caBundle } };
    }),
  };
}
