import type { CertificateLocation } from './certificates/context.ts';
import { CertificateRotator } from './certificates/rotator.ts';
import type { ServeConfig } from '../cli/options.ts';
import type { KubernetesApi } from '../kubernetes/api/api.ts';
import { loadCertificate, type CertificateFiles, type ServingCertificate } from '../webhook/server/certificate.ts';
import { createSelfSignedCertificate } from './certificates/issue.ts';
import { listWebhookConfigurations, watchWebhookConfigurations } from './certificates/configuration-watch.ts';
import type { WebhookServer } from '../webhook/server/webhook-server.ts';
import { WorkQueue } from '../concurrency/work-queue.ts';
import type { Telemetry } from './telemetry.ts';

/** What is needed to keep the certificate in a Secret. `ServeConfig.certificate.namespace` overrides `namespace`. */
export interface CertificateStorage extends Pick<CertificateLocation, 'namespace' | 'addOnConfigurations'> {
  readonly api: KubernetesApi;
}

interface ManagedCertificate {
  /** Resolves once the first certificate is being served. */
  readonly served: Promise<void>;
  stop(): void;
}

interface CertificateSink extends Pick<Telemetry, 'metrics' | 'log'> {
  readonly serve: (certificate: ServingCertificate) => void;
}

const monotonicMs = (): number => performance.now();

const RETRY_DELAY_MS = 5_000;
/** The minimum time between reconciles triggered by changes, which include our own writes. */
const MIN_RECONCILE_INTERVAL_MS = 500;

/**
 * Provides the webhook's certificate and keeps it up to date: from files if configured, otherwise from a
 * Secret, or self-signed when there is no Kubernetes API. Throws a ServerError if the files are unusable.
 */
export function manageCertificate(
  { tls, certificate }: ServeConfig,
  storage: CertificateStorage | null,
  {
    webhook,
    metrics,
    log,
  }: Omit<CertificateSink, 'serve'> & { readonly webhook: Pick<WebhookServer, 'useCertificate'> },
): Promise<ManagedCertificate> {
  const serve = (next: ServingCertificate): void => {
    webhook.useCertificate(next);
    metrics.setCertificateExpiry(next.leaf.validToDate);
  };
  const sink = { serve, metrics, log };
  if (tls !== null) return serveFromFiles(tls, sink);
  if (storage === null) return serveSelfSigned(sink);
  const { api, ...defaults } = storage;
  const namespace = certificate.namespace ?? defaults.namespace;
  const location = { ...defaults, ...certificate, namespace };
  return serveFromSecret(api, location, sink);
}

async function serveFromFiles(
  files: CertificateFiles,
  { serve, metrics, log }: CertificateSink,
): Promise<ManagedCertificate> {
  const loadedFiles = await loadCertificate(files);
  serve(loadedFiles.value);
  const watch = loadedFiles.watch({
    onReloaded(certificate) {
      serve(certificate);
      log.info({ notAfter: certificate.leaf.validToDate }, 'serving a new certificate');
    },
    onReloadFailed(error) {
      metrics.recordReloadFailure('certificate');
      log.error({ err: error }, 'the new certificate is unusable: keeping the old one');
    },
  });
  return { served: Promise.resolve(), stop: () => watch.stop() };
}

async function serveSelfSigned({ serve, log }: CertificateSink): Promise<ManagedCertificate> {
  const selfSigned = await createSelfSignedCertificate(new Date());
  const caBundle = Buffer.from(selfSigned.cert).toString('base64');
  log.info({ caBundle, notAfter: selfSigned.leaf.validToDate }, 'no --tls-cert: serving a self-signed certificate');
  serve(selfSigned);
  return { served: Promise.resolve(), stop: () => undefined };
}

async function serveFromSecret(
  api: KubernetesApi,
  location: CertificateLocation,
  { serve, metrics, log }: CertificateSink,
): Promise<ManagedCertificate> {
  const { promise: served, resolve } = Promise.withResolvers<void>();
  const rotator = new CertificateRotator({
    api,
    location,
    log,
    serve(certificate) {
      serve(certificate);
      resolve();
    },
    onUnusableSecret: () => metrics.recordReloadFailure('certificate'),
    nowMs: () => Date.now(),
    monotonicMs,
  });
  const queue = new WorkQueue(
    () =>
      rotator.reconcile().catch((error: unknown) => {
        log.error({ err: error }, 'could not look after the certificate');
        return RETRY_DELAY_MS;
      }),
    { minIntervalMs: MIN_RECONCILE_INTERVAL_MS },
  );
  const onChanged = (): void => queue.markChanged('certificate');
  onChanged();
  const watch = watchWebhookConfigurations(api, listWebhookConfigurations(location), {
    onChanged,
    monotonicMs,
  });
  return {
    served,
    stop() {
      watch.stop();
      queue.clear();
    },
  };
}
