import type { CertificatePlace } from './certificates/context.ts';
import { CertificateRotator } from './certificates/rotator.ts';
import type { ServeConfig } from '../cli/options.ts';
import type { KubernetesApi } from '../cluster/api/api.ts';
import {
  openCertificate,
  type CertificateFiles,
  type ServingCertificate,
} from '../webhook/server/certificate.ts';
import { selfSignedCertificate } from './certificates/issue.ts';
import { registrationsOf, watchRegistrations } from './certificates/registration-watch.ts';
import type { WebhookServer } from '../webhook/server/webhook-server.ts';
import { WorkQueue } from '../sharing/work-queue.ts';
import type { Observers } from './observers.ts';

export interface CertificateCluster extends Pick<CertificatePlace, 'namespace' | 'others'> {
  readonly api: KubernetesApi;
}

interface FollowedCertificate {
  /** Resolves once the first certificate is being served. */
  readonly served: Promise<void>;
  stop(): void;
}

interface CertificateSink extends Pick<Observers, 'metrics' | 'log'> {
  readonly serve: (certificate: ServingCertificate) => void;
}

const monotonicMs = (): number => performance.now();

const AFTER_FAULT_MS = 5_000;
/** The minimum time between reconciles triggered by changes, which include our own writes. */
const SPACING_MS = 500;

/**
 * Provides the webhook's certificate and keeps it up to date: from files if configured, otherwise from a
 * Secret, or self-signed when there is no Kubernetes API. Throws a ServerError if the files are unusable.
 */
export function followCertificate(
  { tls, certificate }: ServeConfig,
  cluster: CertificateCluster | null,
  { webhook, metrics, log }: Omit<CertificateSink, 'serve'> & { readonly webhook: WebhookServer },
): Promise<FollowedCertificate> {
  const serve = (next: ServingCertificate): void => {
    webhook.useCertificate(next);
    metrics.certificateExpires(next.leaf.validToDate);
  };
  const serving = { serve, metrics, log };
  if (tls !== null) return fromFiles(tls, serving);
  if (cluster === null) return madeHere(serving);
  const { api, ...there } = cluster;
  const namespace = certificate.namespace ?? there.namespace;
  const place = { ...there, ...certificate, namespace };
  return keptInCluster(api, place, serving);
}

async function fromFiles(
  files: CertificateFiles,
  { serve, metrics, log }: CertificateSink,
): Promise<FollowedCertificate> {
  const opened = await openCertificate(files);
  serve(opened.value);
  const watch = opened.follow({
    onReloaded(certificate) {
      serve(certificate);
      log.info({ notAfter: certificate.leaf.validToDate }, 'serving a new certificate');
    },
    onReloadFailed(error) {
      metrics.reloadFailed('certificate');
      log.error({ err: error }, 'the new certificate is unusable: keeping the old one');
    },
  });
  return { served: Promise.resolve(), stop: () => watch.stop() };
}

async function madeHere({ serve, log }: CertificateSink): Promise<FollowedCertificate> {
  const first = await selfSignedCertificate(new Date());
  const caBundle = Buffer.from(first.cert).toString('base64');
  log.info(
    { caBundle, notAfter: first.leaf.validToDate },
    'no --tls-cert: serving a self-signed certificate',
  );
  serve(first);
  return { served: Promise.resolve(), stop: () => undefined };
}

async function keptInCluster(
  api: KubernetesApi,
  place: CertificatePlace,
  { serve, metrics, log }: CertificateSink,
): Promise<FollowedCertificate> {
  const { promise: served, resolve } = Promise.withResolvers<void>();
  const rotator = new CertificateRotator({
    api,
    place,
    log,
    serve(certificate) {
      serve(certificate);
      resolve();
    },
    onUnusable: () => metrics.reloadFailed('certificate'),
    nowMs: () => Date.now(),
    monotonicMs,
  });
  const looks = new WorkQueue(
    () =>
      rotator.look().catch((error: unknown) => {
        log.error({ err: error }, 'could not look after the certificate');
        return AFTER_FAULT_MS;
      }),
    { spacingMs: SPACING_MS },
  );
  const onChanged = (): void => looks.changed('certificate');
  onChanged();
  const watch = watchRegistrations(api, registrationsOf(place), { onChanged, monotonicMs });
  return {
    served,
    stop() {
      watch.stop();
      looks.clear();
    },
  };
}
