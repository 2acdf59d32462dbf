import { ApiError } from '../../kubernetes/api/api.ts';
import { CaBundles } from './ca-bundles.ts';
import { ProblemLog, type RotatorContext, type RotatorOptions } from './context.ts';
import { planNextChange } from './plan.ts';
import { isSameCertificate, formatAuthority } from './pem.ts';
import { SecretStore, type SecretSnapshot, type SignedCertificate, type SecretContent } from './secret-store.ts';
import { hasExpired } from './validity.ts';

const POLL_INTERVAL_MS = 5_000;
/** The poll interval until there is a certificate to serve. */
const STARTUP_POLL_INTERVAL_MS = 500;
/**
 * The maximum number of steps in one reconcile. Getting from a missing Secret to a trusted certificate takes three
 * writes, and each can conflict with a write by another replica.
 */
const MAX_STEPS = 8;

/** Creates, stores, renews and serves the certificate that all replicas share, and maintains the caBundles. */
export class CertificateRotator {
  readonly #context: RotatorContext;
  readonly #secret: SecretStore;
  readonly #caBundles: CaBundles;
  #served: SignedCertificate | null = null;
  /** The last content of the Secret that had both a serving certificate and the CA's private key. */
  #lastSecretWithKey: SecretContent | null = null;

  constructor(options: RotatorOptions) {
    this.#context = { ...options, problems: new ProblemLog(options.log) };
    this.#secret = new SecretStore(this.#context);
    this.#caBundles = new CaBundles(this.#context);
  }

  /** Reconciles the Secret and the caBundles once. Returns the milliseconds until the next reconcile. */
  async reconcile(): Promise<number> {
    const { problems } = this.#context;
    try {
      for (let step = 0; step < MAX_STEPS; step += 1) {
        if ((await this.#step()) === 'stop') break;
      }
      problems.resolve('api-server');
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      problems.report('api-server', error.message);
    }
    return this.#served === null ? STARTUP_POLL_INTERVAL_MS : POLL_INTERVAL_MS;
  }

  /**
   * Performs one step. The webhook configuration is read before the Secret, and the write fails if the configuration
   * has changed since. So a caBundle from an older Secret can't replace a caBundle from a newer Secret.
   */
  async #step(): Promise<'repeat' | 'stop'> {
    await this.#caBundles.read();
    const snapshot = await this.#secret.read();
    if (snapshot === null) return 'stop';
    const { content } = snapshot;
    if (content !== null) {
      this.#switchTo(content);
      const outcome = await this.#updateSecret(snapshot, content);
      if (outcome !== 'continue') return outcome;
    }
    const authorities = (content ?? this.#lastSecretWithKey)?.authorities ?? [];
    return (await this.#caBundles.publish(authorities)) ? 'repeat' : 'stop';
  }

  /** Switches to the Secret's certificate once that is safe for clients that trust the current one. */
  #switchTo(stored: SecretContent): void {
    const { serving } = stored;
    if (serving === null) return;
    if (stored.key !== null) this.#lastSecretWithKey = stored;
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
      const isOnlyAuthority = this.#caBundles.trusted.every((item) => isSameCertificate(item, issuer));
      return this.#caBundles.isTrusted(issuer) || isOnlyAuthority || this.#caBundles.hasNoWritableBundle;
    }
    return (
      isSameCertificate(served.issuer, issuer) ||
      hasExpired(served.leaf, this.#context.nowMs()) ||
      this.#caBundles.isSettled(issuer)
    );
  }

  /**
   * Writes the next update of the Secret, if one is due and allowed. Returns 'continue' if this step should go on to
   * update the caBundles, 'repeat' to start a new step, and 'stop' to end the reconcile.
   */
  async #updateSecret(snapshot: SecretSnapshot, stored: SecretContent): Promise<'continue' | 'repeat' | 'stop'> {
    const { nowMs, log } = this.#context;
    const change = await planNextChange({
      stored,
      served: this.#served,
      lastSecretWithKey: this.#lastSecretWithKey,
      names: this.#listRequiredNames(stored),
      nowMs: nowMs(),
      trust: this.#caBundles,
    });
    if (change === null) {
      this.#secret.markUpToDate();
      return 'continue';
    }
    if (!this.#secret.mayWrite(snapshot)) return 'continue';
    const consequenceOfFailure =
      this.#served === null
        ? 'not ready: a certificate that is not shared would break the other replicas'
        : `serving the old certificate until ${this.#served.leaf.validToDate.toISOString()}`;
    const { next } = change;
    const outcome = await this.#secret.write(snapshot, next, consequenceOfFailure);
    if (outcome === 'written') {
      const [signer] = next.authorities;
      change.logChange(log, {
        secret: this.#secret.displayName,
        ...(signer && { authority: formatAuthority(signer) }),
      });
    }
    if (outcome !== 'failed') return 'repeat';
    return change.freezesCaBundles ? 'stop' : 'continue';
  }

  /**
   * Returns the Service's DNS names plus the hosts of webhooks with a URL. If the webhooks can't be read,
   * keeps the current certificate's names.
   */
  #listRequiredNames({ serving }: SecretContent): readonly string[] {
    const { namespace, service: name } = this.#context.location;
    const service = `${name}.${namespace}.svc`;
    const { webhooks } = this.#caBundles;
    const hosts = webhooks.length > 0 ? webhooks.flatMap(({ host }) => host ?? []) : getAltNames(serving);
    const names = [service, `${service}.cluster.local`, `${name}.${namespace}`, name, ...hosts];
    return [...new Set(names)];
  }
}

function getAltNames(serving: SignedCertificate | null): readonly string[] {
  const entries = serving?.leaf.subjectAltName?.split(', ') ?? [];
  return entries.map((item) => item.replace(/^(DNS|IP Address):/, ''));
}
