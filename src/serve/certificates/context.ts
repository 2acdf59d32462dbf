import type { KubernetesApi } from '../../cluster/api/api.ts';
import type { ServingCertificate } from '../../webhook/server/certificate.ts';

/** A webhook configuration that has the API server ask us. */
export interface Registration {
  readonly kind: 'ValidatingWebhookConfiguration' | 'MutatingWebhookConfiguration';
  readonly name: string;
  /** What follows where it is not there, as in "nothing is guarded". */
  readonly without: string;
}

/** Where the certificate is kept, and who is to trust it. */
export interface CertificatePlace {
  /** Of the Secret and of the Service. */
  readonly namespace: string;
  readonly secret: string;
  readonly service: string;
  /** The name of the ValidatingWebhookConfiguration. */
  readonly configuration: string;
  /** What else has the API server ask us. */
  readonly others?: readonly Registration[];
}

/** What keeping the certificate needs from outside. */
export interface RotatorOptions {
  readonly api: KubernetesApi;
  readonly place: CertificatePlace;
  readonly log: CertificateLog;
  /** Called with the first certificate, and with each that takes its place. */
  readonly serve: (certificate: ServingCertificate) => void;
  /** Told once of each content of the Secret that can't be used. */
  readonly onUnusable: () => void;
  /** Wall clock and monotonic clock, in milliseconds. */
  readonly nowMs: () => number;
  readonly monotonicMs: () => number;
}

/** The same for the parts of the rotator. */
export interface RotatorContext extends RotatorOptions {
  readonly problems: ProblemLog;
}

/** How long one request to the API server may take. */
export const WITHIN_MS = 5_000;

export interface CertificateLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/** Tells of each problem once, and of its end; of one subject there is one at a time. */
export class ProblemLog {
  readonly #log: CertificateLog;
  readonly #problems = new Map<string, string>();

  constructor(log: CertificateLog) {
    this.#log = log;
  }

  /** True if this is new. */
  report(about: string, why: string): boolean {
    const isNew = this.#isNew(about, why);
    if (isNew) this.#log.error({ about, why }, 'the certificate needs attention');
    return isNew;
  }

  /** Logs, once, what passes by itself. */
  waiting(about: string, why: string): void {
    if (this.#isNew(about, why)) this.#log.info({ about, why }, 'waiting');
  }

  resolve(about: string): void {
    if (this.#problems.delete(about))
      this.#log.info({ about, summary: 'certificate problem resolved' }, 'that is over');
  }

  #isNew(about: string, why: string): boolean {
    if (this.#problems.get(about) === why) return false;
    this.#problems.set(about, why);
    return true;
  }
}
