import { ApiError } from '../../kubernetes/api/api.ts';
import { CaBundles } from './ca-bundles.ts';
import { ProblemLog, type RotatorContext, type RotatorOptions } from './context.ts';
import { planNextChange } from './plan.ts';
import { isSameCertificate, formatAuthority } from './pem.ts';
import {
  SecretStore,
  type SecretReading,
  type SignedCertificate,
  type SecretContent,
} from './secret-store.ts';
import { hasExpired } from './validity.ts';

const POLL_MS = 5_000;
/** The poll interval until there is a certificate to serve. */
const STARTUP_POLL_MS = 500;
/**
 * The most steps in one reconcile. From no Secret to a trusted certificate takes three writes, and each can
 * conflict with another replica's.
 */
const MAX_STEPS = 8;

/** Creates, stores, renews and serves the certificate that all replicas share, and maintains the caBundles. */
export class CertificateRotator {
  readonly #context: RotatorContext;
  readonly #secret: SecretStore;
  readonly #trust: CaBundles;
  #served: SignedCertificate | null = null;
  #lastComplete: SecretContent | null = null;

  constructor(options: RotatorOptions) {
    this.#context = { ...options, problems: new ProblemLog(options.log) };
    this.#secret = new SecretStore(this.#context);
    this.#trust = new CaBundles(this.#context);
  }

  /** Reconciles the Secret and the caBundles once. Returns the milliseconds until the next reconcile. */
  async reconcile(): Promise<number> {
    const { problems } = this.#context;
    try {
      for (let step = 0; step < MAX_STEPS; step += 1) {
        if ((await this.#step()) === 'done') break;
      }
      problems.resolve('api-server');
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      problems.report('api-server', error.message);
    }
    return this.#served === null ? STARTUP_POLL_MS : POLL_MS;
  }

  /**
   * Performs one step. The configuration is read before the Secret and written with that resourceVersion, so a
   * caBundle based on an older Secret can't replace one based on a newer Secret.
   */
  async #step(): Promise<'again' | 'done'> {
    await this.#trust.read();
    const reading = await this.#secret.read();
    if (reading === null) return 'done';
    const { stored } = reading;
    if (stored !== null) {
      this.#switchTo(stored);
      const changed = await this.#updateSecret(reading, stored);
      if (changed !== 'nothing') return changed;
    }
    const authorities = (stored ?? this.#lastComplete)?.authorities ?? [];
    return (await this.#trust.publish(authorities)) ? 'again' : 'done';
  }

  /** Switches to the Secret's certificate once that is safe for clients that trust the current one. */
  #switchTo(stored: SecretContent): void {
    const { serving } = stored;
    if (serving === null) return;
    if (stored.key !== null) this.#lastComplete = stored;
    const { leaf, issuer } = serving;
    if (this.#served !== null && isSameCertificate(this.#served.leaf, leaf)) return;
    const { log, problems, serve } = this.#context;
    if (!this.#canServe(serving)) {
      const why = `not serving the new certificate before the webhooks have trusted ${formatAuthority(issuer)} for a while`;
      problems.reportWaiting('hand-over', why);
      return;
    }
    this.#served = serving;
    serve(serving);
    problems.resolve('hand-over');
    const { validToDate: notAfter, subjectAltName: names } = leaf;
    log.info({ notAfter, names, authority: formatAuthority(issuer) }, 'serving a new certificate');
  }

  #canServe({ issuer }: SignedCertificate): boolean {
    const served = this.#served;
    if (served === null) {
      // If the webhooks trust only another replica's CA, stay unready so that reviews go to that replica.
      const isOnlyAuthority = this.#trust.trusted.every((item) => isSameCertificate(item, issuer));
      return this.#trust.isTrusted(issuer) || isOnlyAuthority || this.#trust.hasNoWritableBundle;
    }
    return (
      isSameCertificate(served.issuer, issuer) ||
      hasExpired(served.leaf, this.#context.nowMs()) ||
      this.#trust.isSettled(issuer)
    );
  }

  /** Writes the next update of the Secret, if one is due and allowed. */
  async #updateSecret(
    reading: SecretReading,
    stored: SecretContent,
  ): Promise<'nothing' | 'again' | 'done'> {
    const { nowMs, log } = this.#context;
    const change = await planNextChange({
      stored,
      served: this.#served,
      lastComplete: this.#lastComplete,
      names: this.#listRequiredNames(stored),
      nowMs: nowMs(),
      trust: this.#trust,
    });
    if (change === null) {
      this.#secret.markUpToDate();
      return 'nothing';
    }
    if (!this.#secret.mayWrite(reading)) return 'nothing';
    const consequence =
      this.#served === null
        ? 'not ready: a certificate that is not shared would break the other replicas'
        : `serving the old certificate until ${this.#served.leaf.validToDate.toISOString()}`;
    const { next } = change;
    const outcome = await this.#secret.write(reading, next, consequence);
    if (outcome === 'written') {
      const [signer] = next.authorities;
      change.logChange(log, {
        secret: this.#secret.displayName,
        ...(signer && { authority: formatAuthority(signer) }),
      });
    }
    if (outcome !== 'failed') return 'again';
    return change.keepsTrust ? 'done' : 'nothing';
  }

  /**
   * Returns the Service's DNS names plus the hosts of webhooks with a URL. If the webhooks can't be read,
   * keeps the current certificate's names.
   */
  #listRequiredNames({ serving }: SecretContent): readonly string[] {
    const { namespace, service: name } = this.#context.place;
    const service = `${name}.${namespace}.svc`;
    const { webhooks } = this.#trust;
    const hosts =
      webhooks.length > 0 ? webhooks.flatMap(({ host }) => host ?? []) : getAltNames(serving);
    const names = [service, `${service}.cluster.local`, `${name}.${namespace}`, name, ...hosts];
    return [...new Set(names)];
  }
}

function getAltNames(serving: SignedCertificate | null): readonly string[] {
  const entries = serving?.leaf.subjectAltName?.split(', ') ?? [];
  return entries.map((item) => item.replace(/^(DNS|IP Address):/, ''));
}
