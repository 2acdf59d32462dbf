import type { ServeConfig } from '../cli/options.ts';
import { loadBearerToken } from '../webhook/server/bearer-token.ts';
import { loadCertificate, buildSecureContextOptions } from '../webhook/server/certificate.ts';
import { loadClientAuthority } from '../webhook/server/client-authority.ts';
import type { ServerSetup } from '../webhook/server/lifecycle.ts';
import type { Poller } from '../concurrency/poll.ts';
import type { Telemetry } from './telemetry.ts';

type AccessTelemetry = Pick<Telemetry, 'metrics' | 'log'>;

/** Access control for the webhook and the metrics port, loaded from the configured files. */
export type Access = Awaited<ReturnType<typeof loadAccess>>;

/**
 * Loads the client CA and the metrics port's certificate and token. Throws a ServerError if a file is
 * unusable.
 */
export async function loadAccess({ clients, metricsTls, metricsTokenFile }: ServeConfig, telemetry: AccessTelemetry) {
  const clientCa = clients && (await loadClientAuthority(clients.caFile));
  const certificate = metricsTls && (await loadCertificate(metricsTls));
  const token = metricsTokenFile === null ? null : await loadBearerToken(metricsTokenFile);
  let isAuthorized = token?.value;
  return {
    /** The CA and the accepted names for the certificates of the webhook's clients. Null accepts all clients. */
    clients: clients && clientCa && { ca: clientCa.value, names: clients.names },
    /** Options for the metrics server. By default it uses plain HTTP and accepts all clients. */
    metricsPort: {
      ...(certificate && { certificate: certificate.value }),
      isAuthorized: (authorization: string | undefined) => isAuthorized?.(authorization) ?? true,
    },
    /** Polls the files and applies new versions to the servers. */
    watch({ webhook, metricsServer }: Pick<ServerSetup, 'webhook' | 'metricsServer'>): Poller {
      const watches = [
        clientCa?.watch(buildReloadEvents('authority of clients', telemetry, (ca) => webhook.useClientAuthority(ca))),
        certificate?.watch(
          buildReloadEvents('certificate of the metrics port', telemetry, (next) => {
            if ('setSecureContext' in metricsServer) {
              metricsServer.setSecureContext(buildSecureContextOptions(next));
            }
          }),
        ),
        token?.watch(
          buildReloadEvents('token of the metrics port', telemetry, (next) => {
            isAuthorized = next;
          }),
        ),
      ];
      return { stop: () => watches.forEach((watch) => watch?.stop()) };
    },
  };
}

/** Builds reload callbacks that apply a new version of a file and log the outcome. */
function buildReloadEvents<T>(description: string, { metrics, log }: AccessTelemetry, apply: (value: T) => void) {
  return {
    onReloaded(value: T) {
      apply(value);
      log.info(`the new ${description} is in force`);
    },
    onReloadFailed(error: Error) {
      metrics.recordReloadFailure('access');
      log.error({ err: error }, `the new ${description} is unusable: keeping the old one`);
    },
  };
}
