import type { X509Certificate } from 'node:crypto';
import {
  ApiError,
  isTransient,
  type KubernetesObject,
  type Resource,
} from '../../cluster/api/api.ts';
import { asRecord, listOf, recordOf, stringOf, type Json } from '../../text/json.ts';
import {
  WITHIN_MS,
  type CertificatePlace,
  type RotatorContext,
  type Registration,
} from './context.ts';
import { certificatesIn, distinct, has, isOurs, nameOf, pemOf } from './pem.ts';
import { configurationsOf, registrationsOf } from './registration-watch.ts';
import { WriteBackoff } from './write-backoff.ts';

/** API servers see a changed webhook configuration within a second; this is for slow ones. */
const SETTLE_MS = 15_000;

/** The caBundles of our webhooks: whom the API server trusts, since when, and what we do to have it trust us. */
export class CallerTrust {
  readonly #monotonicMs: () => number;
  readonly #configurations: readonly TrustingConfiguration[];
  /** Which authorities all our webhooks trust, by fingerprint, and since when we have seen that they do. */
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

  /** Rejects with an ApiError where the API server can't be asked. */
  async read(): Promise<void> {
    // All to their ends: one that is late must not replace what the next look reads.
    const readings = await Promise.allSettled(this.#configurations.map((one) => one.read()));
    const failed = readings.find((reading) => reading.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
    // One whose caBundle may not be written must not hold up the others; alone, it is all there is.
    const ours = this.#configurations.filter(({ refused }) => !refused);
    const inOurHands = ours.flatMap(({ webhooks }) => webhooks);
    this.#observe(inOurHands.length > 0 ? inOurHands : this.webhooks);
  }

  /** All that are ours, as they were read last. */
  get webhooks(): readonly TrustingWebhook[] {
    return this.#configurations.flatMap(({ webhooks }) => webhooks);
  }

  /** Authorities of guards that some webhook of ours trusts; any replica may serve from them. */
  get trusted(): readonly X509Certificate[] {
    return this.#trusted;
  }

  /** No webhook is registered, or its caBundle is managed by others. */
  get isPowerless(): boolean {
    return this.#configurations.every((one) => one.refused || one.webhooks.length === 0);
  }

  /** All our webhooks trust it. */
  isTrusted({ fingerprint256 }: X509Certificate): boolean {
    return this.#sinceMs.has(fingerprint256);
  }

  /** All our webhooks trust it, and have done so for long enough for API servers to know. */
  isSettled({ fingerprint256 }: X509Certificate): boolean {
    const sinceMs = this.#sinceMs.get(fingerprint256) ?? Infinity;
    return this.#monotonicMs() - sinceMs >= SETTLE_MS;
  }

  /** Makes the caBundles trust exactly these; true if any had to be written. */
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

/** A webhook of ours, as its configuration has it now. */
interface TrustingWebhook {
  readonly json: Json;
  /** What its caBundle holds; `clean` is false if something in it is no certificate. */
  readonly trusted: readonly X509Certificate[];
  readonly clean: boolean;
  /** Under this name the API server asks for us where it goes by URL. */
  readonly host: string | null;
}

/** One webhook configuration, and whom its webhooks trust. */
class TrustingConfiguration {
  /** Those that are ours; none where there is no configuration, or we may not read it. */
  webhooks: readonly TrustingWebhook[] = [];
  /** The API server refuses our writes. */
  refused = false;
  readonly #registration: Registration;
  /** What problems are told by. */
  readonly #subject: string;
  readonly #context: RotatorContext;
  readonly #resource: Resource;
  readonly #backoff: WriteBackoff;
  #object: KubernetesObject | null = null;

  constructor(registration: Registration, subject: string, context: RotatorContext) {
    this.#registration = registration;
    this.#subject = subject;
    this.#context = context;
    this.#resource = configurationsOf(registration);
    this.#backoff = new WriteBackoff(5, context.monotonicMs);
  }

  /** Rejects with an ApiError where the API server can't be asked. */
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

  /** Makes the caBundle trust exactly these; true if it had to be written. */
  async spread(authorities: readonly X509Certificate[]): Promise<boolean> {
    const object = this.#object;
    if (object === null || this.webhooks.length === 0) return false;
    const wrong = this.webhooks.filter((webhook) => !trustsExactly(webhook, authorities));
    const { mayWrite } = this.#backoff;
    if (wrong.length === 0) {
      this.refused = false;
      // In a quarrel it is right for a moment after each of our writes.
      if (mayWrite) this.#context.problems.resolve(this.#subject);
      return false;
    }
    // An empty one has no rival, and until it is filled every review fails.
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
    object: KubernetesObject,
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
        webhooks: wrong.map(({ json }) => stringOf(json['name'])),
        authorities: authorities.map(nameOf),
        before: wrong.map(({ trusted }) => trusted.map(nameOf).join('; ')),
      },
      'wrote the caBundle',
    );
    return true;
  }
}

/**
 * The webhooks of a configuration that are ours: all of it is, but for those that name another
 * Service. One with a URL is ours: that is how a guard outside of the cluster is registered.
 */
function webhooksOf(
  configuration: KubernetesObject,
  { namespace, service: ours }: CertificatePlace,
): readonly TrustingWebhook[] {
  return listOf(configuration['webhooks']).flatMap((webhook) => {
    const json = recordOf(webhook);
    const client = recordOf(json['clientConfig']);
    const service = asRecord(client['service']);
    const url = stringOf(client['url']);
    const asksUs = service
      ? service['namespace'] === namespace && service['name'] === ours
      : url !== '';
    if (!asksUs) return [];
    const caBundle = Buffer.from(stringOf(client['caBundle']), 'base64').toString();
    const { certificates, clean } = certificatesIn(caBundle);
    const host = URL.canParse(url) ? hostOf(url) : null;
    return { json, trusted: certificates, clean, host };
  });
}

/** The host without the brackets of an IPv6 address and the dot that ends an absolute name. */
function hostOf(url: string): string {
  return new URL(url).hostname.replaceAll(/^\[|[\].]$/g, '');
}

/** Whether it trusts exactly these; their order means nothing. */
function trustsExactly(
  { trusted, clean }: TrustingWebhook,
  authorities: readonly X509Certificate[],
): boolean {
  const isWhole = clean && trusted.length === authorities.length;
  return isWhole && authorities.every((authority) => has(trusted, authority));
}

/** Whether the caBundle is empty, as in manifests and after `kubectl replace`. */
function isEmpty({ trusted }: TrustingWebhook): boolean {
  return trusted.length === 0;
}

/** A merge patch that makes these webhooks trust these, and fails if anything has changed meanwhile. */
function bundlePatch(
  { metadata: { resourceVersion }, webhooks }: KubernetesObject,
  changed: readonly TrustingWebhook[],
  authorities: readonly X509Certificate[],
): unknown {
  const caBundle = Buffer.from(pemOf(authorities)).toString('base64');
  return {
    metadata: { resourceVersion },
    webhooks: listOf(webhooks).map((webhook) => {
      if (!changed.some(({ json }) => json === webhook)) return webhook;
      const json = recordOf(webhook);
      return { ...json, clientConfig: { ...recordOf(json['clientConfig']), caBundle } };
    }),
  };
}
