import type { KubernetesApi } from '../../kubernetes/api/api.ts';
import type { ServingCertificate } from '../../webhook/server/certificate.ts';

/** A webhook configuration that points to etcd-guard. */
export interface WebhookConfigurationRef {
  readonly kind: 'ValidatingWebhookConfiguration' | 'MutatingWebhookConfiguration';
  readonly name: string;
  /** The consequence if the configuration is missing, for log messages: "nothing is guarded". */
  readonly ifMissing: string;
}

/** Where the webhook's serving certificate is stored, and which webhook configurations must trust it. */
export interface CertificateLocation {
  /** The namespace of the Secret and the Service. */
  readonly namespace: string;
  readonly secret: string;
  readonly service: string;
  /** The name of the ValidatingWebhookConfiguration. */
  readonly configuration: string;
  /** The webhook configurations of add-ons. */
  readonly addOnConfigurations?: readonly WebhookConfigurationRef[];
}

/** The dependencies of the CertificateRotator. */
export interface RotatorOptions {
  readonly api: KubernetesApi;
  readonly location: CertificateLocation;
  readonly log: CertificateLog;
  /** Called with the first certificate and with each replacement. */
  readonly serve: (certificate: ServingCertificate) => void;
  /** Called once for each distinct problem with the Secret's content. */
  readonly onUnusableSecret: () => void;
  /** Wall clock and monotonic clock, in milliseconds. */
  readonly nowMs: () => number;
  readonly monotonicMs: () => number;
}

/** The CertificateRotator's options, plus the ProblemLog that its components share. */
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

/**
 * Logs each problem once, and again when it is resolved. A subject, such as `secret` or `api-server`, has at most one
 * problem at a time.
 */
export class ProblemLog {
  readonly #log: CertificateLog;
  readonly #problems = new Map<string, string>();

  constructor(log: CertificateLog) {
    this.#log = log;
  }

  /** Logs the problem as an error and returns true, unless it was already logged. */
  report(subject: string, problem: string): boolean {
    const isNew = this.#isNew(subject, problem);
    if (isNew) this.#log.error({ about: subject, why: problem }, 'the certificate needs attention');
    return isNew;
  }

  /** Logs a transient condition once, at info level. */
  reportWaiting(subject: string, problem: string): void {
    if (this.#isNew(subject, problem)) this.#log.info({ about: subject, why: problem }, 'waiting');
  }

  resolve(subject: string): void {
    if (this.#problems.delete(subject))
      this.#log.info({ about: subject, summary: 'certificate problem resolved' }, 'that is over');
  }

  #isNew(subject: string, problem: string): boolean {
    if (this.#problems.get(subject) === problem) return false;
    this.#problems.set(subject, problem);
    return true;
  }
}
