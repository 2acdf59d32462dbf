import type { KubernetesApi } from '../../kubernetes/api/api.ts';
import type { ServingCertificate } from '../../webhook/server/certificate.ts';

/** A webhook configuration that points to etcd-guard. */
export interface WebhookConfigurationRef {
  readonly kind: 'ValidatingWebhookConfiguration' | 'MutatingWebhookConfiguration';
  readonly name: string;
  /** The consequence if the configuration is missing, for log messages: "nothing is guarded". */
  readonly ifMissing: string;
}

/** Where the certificate is stored, and which webhook configurations must trust it. */
export interface CertificateLocation {
  /** The namespace of the Secret and the Service. */
  readonly namespace: string;
  readonly secret: string;
  readonly service: string;
  /** The name of the ValidatingWebhookConfiguration. */
  readonly configuration: string;
  /** The webhook configurations of add-ons. */
  readonly others?: readonly WebhookConfigurationRef[];
}

/** The dependencies of the CertificateRotator. */
export interface RotatorOptions {
  readonly api: KubernetesApi;
  readonly location: CertificateLocation;
  readonly log: CertificateLog;
  /** Called with the first certificate and with each replacement. */
  readonly serve: (certificate: ServingCertificate) => void;
  /** Called once for each distinct problem with the Secret's content. */
  readonly onUnusable: () => void;
  /** Wall clock and monotonic clock, in milliseconds. */
  readonly nowMs: () => number;
  readonly monotonicMs: () => number;
}

/** The rotator's options, plus the problem log that its parts share. */
export interface RotatorContext extends RotatorOptions {
  readonly problems: ProblemLog;
}

/** The timeout of one request to the API server. */
export const REQUEST_TIMEOUT_MS = 5_000;

export interface CertificateLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/** Logs each problem once, and again when it is resolved. Each subject has at most one problem at a time. */
export class ProblemLog {
  readonly #log: CertificateLog;
  readonly #problems = new Map<string, string>();

  constructor(log: CertificateLog) {
    this.#log = log;
  }

  /** Logs the problem as an error and returns true, unless it was already logged. */
  report(about: string, why: string): boolean {
    const isNew = this.#isNew(about, why);
    if (isNew) this.#log.error({ about, why }, 'the certificate needs attention');
    return isNew;
  }

  /** Logs a transient condition once, at info level. */
  reportWaiting(about: string, why: string): void {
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
