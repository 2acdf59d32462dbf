import type { ServeConfig } from '../cli/options.ts';
import { openBearerToken } from '../webhook/server/bearer-token.ts';
import { openCertificate, secureContextOf } from '../webhook/server/certificate.ts';
import { openClientAuthority } from '../webhook/server/client-authority.ts';
import type { ServerSetup } from '../webhook/server/lifecycle.ts';
import type { Repeating } from '../sharing/repeat.ts';
import type { Observers } from './observers.ts';

type AccessObservers = Pick<Observers, 'metrics' | 'log'>;

/** Access control for the webhook and the metrics port, loaded from the configured files. */
export type Access = Awaited<ReturnType<typeof accessOf>>;

/**
 * Loads the client CA and the metrics port's certificate and token. Throws a ServerError if a file is
 * unusable.
 */
export async function accessOf(
  { clients, metricsTls, metricsTokenFile }: ServeConfig,
  telling: AccessObservers,
) {
  const authority = clients && (await openClientAuthority(clients.caFile));
  const certificate = metricsTls && (await openCertificate(metricsTls));
  const token = metricsTokenFile === null ? null : await openBearerToken(metricsTokenFile);
  let admits = token?.value;
  return {
    /** Null if all clients are accepted. */
    clients: clients && authority && { ca: authority.value, names: clients.names },
    /** Options for the metrics server. By default it uses plain HTTP and accepts all clients. */
    metricsPort: {
      ...(certificate && { certificate: certificate.value }),
      admits: (given: string | undefined) => admits?.(given) ?? true,
    },
    /** Polls the files and applies new versions to the servers. */
    follow({ webhook, observability }: Pick<ServerSetup, 'webhook' | 'observability'>): Repeating {
      const watches = [
        authority?.follow(
          told('authority of clients', telling, (ca) => webhook.useClientAuthority(ca)),
        ),
        certificate?.follow(
          told('certificate of the metrics port', telling, (next) => {
            if ('setSecureContext' in observability) {
              observability.setSecureContext(secureContextOf(next));
            }
          }),
        ),
        token?.follow(
          told('token of the metrics port', telling, (next) => {
            admits = next;
          }),
        ),
      ];
      return { stop: () => watches.forEach((watch) => watch?.stop()) };
    },
  };
}

/** Builds reload callbacks that apply a new version of a file and log the outcome. */
function told<T>(what: string, { metrics, log }: AccessObservers, use: (value: T) => void) {
  return {
    onReloaded(value: T) {
      use(value);
      log.info(`the new ${what} is in force`);
    },
    onReloadFailed(error: Error) {
      metrics.reloadFailed('access');
      log.error({ err: error }, `the new ${what} is unusable: keeping the old one`);
    },
  };
}
