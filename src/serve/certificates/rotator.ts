import { ApiError } from '../../cluster/api/api.ts';
import { CallerTrust } from './caller-trust.ts';
import { ProblemLog, type RotatorContext, type RotatorOptions } from './context.ts';
import { nextChange } from './plan.ts';
import { isSame, nameOf } from './pem.ts';
import {
  SecretStore,
  type SecretReading,
  type Serving,
  type SecretContent,
} from './secret-store.ts';
import { hasExpired } from './validity.ts';

const POLL_MS = 5_000;
/** The poll interval until there is a certificate to serve. */
const IMPATIENT_MS = 500;
/**
 * The most steps in one reconcile. From no Secret to a trusted certificate takes three writes, and each can
 * conflict with another replica's.
 */
const ROUNDS = 8;

/** Creates, stores, renews and serves the certificate that all replicas share, and maintains the caBundles. */
export class CertificateRotator {
  readonly #context: RotatorContext;
  readonly #secret: SecretStore;
  readonly #trust: CallerTrust;
  #served: Serving | null = null;
  #remembered: SecretContent | null = null;

  constructor(options: RotatorOptions) {
    this.#context = { ...options, problems: new ProblemLog(options.log) };
    this.#secret = new SecretStore(this.#context);
    this.#trust = new CallerTrust(this.#context);
  }

  /** Reconciles the Secret and the caBundles once. Returns the milliseconds until the next reconcile. */
  async look(): Promise<number> {
    const { problems } = this.#context;
    try {
      for (let round = 0; round < ROUNDS; round += 1) {
        if ((await this.#round()) === 'done') break;
      }
      problems.resolve('api-server');
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      problems.report('api-server', error.message);
    }
    return this.#served === null ? IMPATIENT_MS : POLL_MS;
  }

  /**
   * Performs one step. The configuration is read before the Secret and written with that resourceVersion, so a
   * caBundle based on an older Secret can't replace one based on a newer Secret.
   */
  async #round(): Promise<'again' | 'done'> {
    await this.#trust.read();
    const reading = await this.#secret.read();
    if (reading === null) return 'done';
    const { stored } = reading;
    if (stored !== null) {
      this.#switchTo(stored);
      const changed = await this.#advance(reading, stored);
      if (changed !== 'nothing') return changed;
    }
    const authorities = (stored ?? this.#remembered)?.authorities ?? [];
    return (await this.#trust.spread(authorities)) ? 'again' : 'done';
  }

  /** Switches to the Secret's certificate once that is safe for clients that trust the current one. */
  #switchTo(stored: SecretContent): void {
    const { serving } = stored;
    if (serving === null) return;
    if (stored.key !== null) this.#remembered = stored;
    const { leaf, issuer } = serving;
    if (this.#served !== null && isSame(this.#served.leaf, leaf)) return;
    const { log, problems, serve } = this.#context;
    if (!this.#mayServe(serving)) {
      const why = `not serving the new certificate before the webhooks have trusted ${nameOf(issuer)} for a while`;
      problems.waiting('hand-over', why);
      return;
    }
    this.#served = serving;
    serve(serving);
    problems.resolve('hand-over');
    const { validToDate: notAfter, subjectAltName: names } = leaf;
    log.info({ notAfter, names, authority: nameOf(issuer) }, 'serving a new certificate');
  }

  #mayServe({ issuer }: Serving): boolean {
    const served = this.#served;
    if (served === null) {
      // If the webhooks trust only another replica's CA, stay unready so that reviews go to that replica.
      const isAlone = this.#trust.trusted.every((one) => isSame(one, issuer));
      return this.#trust.isTrusted(issuer) || isAlone || this.#trust.isPowerless;
    }
    return (
      isSame(served.issuer, issuer) ||
      hasExpired(served.leaf, this.#context.nowMs()) ||
      this.#trust.isSettled(issuer)
    );
  }

  /** Writes the next update of the Secret, if one is due and allowed. */
  async #advance(
    reading: SecretReading,
    stored: SecretContent,
  ): Promise<'nothing' | 'again' | 'done'> {
    const { nowMs, log } = this.#context;
    const change = await nextChange({
      stored,
      served: this.#served,
      remembered: this.#remembered,
      names: this.#names(stored),
      nowMs: nowMs(),
      trust: this.#trust,
    });
    if (change === null) {
      this.#secret.settled();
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
      change.tell(log, {
        secret: this.#secret.named,
        ...(signer && { authority: nameOf(signer) }),
      });
    }
    if (outcome !== 'failed') return 'again';
    return change.keepsTrust ? 'done' : 'nothing';
  }

  /**
   * Returns the Service's DNS names plus the hosts of webhooks with a URL. If the webhooks can't be read,
   * keeps the current certificate's names.
   */
  #names({ serving }: SecretContent): readonly string[] {
    const { namespace, service: name } = this.#context.place;
    const service = `${name}.${namespace}.svc`;
    const { webhooks } = this.#trust;
    const hosts =
      webhooks.length > 0 ? webhooks.flatMap(({ host }) => host ?? []) : namesOf(serving);
    const names = [service, `${service}.cluster.local`, `${name}.${namespace}`, name, ...hosts];
    return [...new Set(names)];
  }
}

function namesOf(serving: Serving | null): readonly string[] {
  const listed = serving?.leaf.subjectAltName?.split(', ') ?? [];
  return listed.map((one) => one.replace(/^(DNS|IP Address):/, ''));
}
