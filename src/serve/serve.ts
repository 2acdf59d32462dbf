import { once } from 'node:events';
import { hostname } from 'node:os';
import { podReviewHandler } from '../webhook/admission/admit.ts';
import { PATHS } from '../webhook/admission/review-handler.ts';
import type { Surroundings } from '../cli/surroundings.ts';
import { exitFor } from '../cli/command.ts';
import type { ServeConfig } from '../cli/options.ts';
import { startServers, type RunningServers } from '../webhook/server/lifecycle.ts';
import { parseListenAddress } from '../webhook/server/listen.ts';
import { createObservabilityServer } from '../webhook/server/observability-server.ts';
import { WebhookServer } from '../webhook/server/webhook-server.ts';
import type { LogStream } from '../telemetry/log-output.ts';
import { Metrics } from '../telemetry/metrics.ts';
import { requireHook, loadHooks } from '../cli/hooks.ts';
import type { Decided } from '../webhook/admission/events.ts';
import { accessOf, type Access } from './access.ts';
import type { Backend } from './backend.ts';
import type { Observers } from './observers.ts';
import { openTraces } from './traces.ts';
import { openLog } from './open-log.ts';
import { RefusedRequests } from './refused-requests.ts';
import { followCertificate } from './serving-certificate.ts';
import type { AddOn } from './add-on.ts';

/** The inputs of `serve` besides its command line. */
interface ServeSurroundings extends Surroundings {
  readonly version: string;
  readonly stdout: LogStream;
  readonly addOns: readonly AddOn[];
}

/** Runs `etcd-guard serve` until it is asked to stop, and returns the exit code. */
export async function serve(
  config: ServeConfig,
  { streams, version, stdout, environment, addOns }: ServeSurroundings,
): Promise<number> {
  const metrics = new Metrics(version);
  const { log, close } = openLog(config, stdout, streams.terminal, metrics);
  try {
    const traces = await openTraces(environment, { version, log });
    const around = { streams, version, environment, addOns, metrics, log, traces };
    await run(config, await openBackend(config, around), around);
    return 0;
  } catch (error) {
    return exitFor(error, streams);
  } finally {
    await close();
  }
}

async function openBackend(config: ServeConfig, around: ServeContext): Promise<Backend> {
  const { guards } = config;
  if (guards.kind === 'files') {
    return (await requireHook(around.addOns, 'serveFiles', '--guards'))(guards.files, around);
  }
  // Imported lazily: loading client-node costs 0.4 s and 40 MiB.
  const { openCluster } = await import('./serve-cluster.ts');
  return openCluster(guards.kubeconfig, { ...around, config });
}

type ServeContext = Observers & Omit<ServeSurroundings, 'stdout'>;

async function run(config: ServeConfig, backend: Backend, around: ServeContext): Promise<void> {
  const { streams, version, environment, metrics, log } = around;
  const access = await accessOf(config, around);
  const [servePage] = config.statusPage ? await loadHooks(around.addOns, 'servePage') : [];
  const refused = new RefusedRequests(log);
  const onDecided = (decided: Decided): void => page?.onDecided(decided);
  const webhook = webhookServer(backend, onDecided, refused, { ...around, ...access });
  const certificate = await followCertificate(config, backend.certificates ?? null, {
    ...around,
    webhook,
  });
  const unready = (): string | null => webhook.unready;
  metrics.readyAtScrape(() => unready() === null);
  const replica = environment['POD_NAME'] || hostname();
  const page = servePage?.({ source: backend.status, version, replica, unready });
  const observability = createObservabilityServer({
    page: page?.routes,
    metrics,
    unready,
    version,
    ...access.metricsPort,
    onFailed: (error) => log.error({ err: error }, 'could not answer on the metrics port'),
  });
  const { listen, metricsListen } = config;
  const servers = await startServers({ webhook, observability, listen, metricsListen });
  await listenForService(servers, config, around);
  const files = access.follow({ webhook, observability });
  backend.start();
  const stopped = streams.stop.aborted ? null : once(streams.stop, 'abort');
  await Promise.race([certificate.served, stopped]);
  if (!streams.stop.aborted) {
    log.info({ https: servers.https, http: servers.http }, 'listening');
  }
  await stopped;
  log.info({ delayMs: config.shutdownDelayMs }, 'stopping');
  certificate.stop();
  files.stop();
  await servers.shutdown(config.shutdownDelayMs);
  refused.close();
  page?.stop();
  await backend.close();
  await around.traces.close();
  log.info('stopped');
}

/**
 * Also listens on SERVICE_LISTEN, where the Service sends reviews. Manifests written for an earlier version
 * may pass a different port in `--listen`.
 */
async function listenForService(
  servers: RunningServers,
  { listen }: ServeConfig,
  { environment, log }: ServeContext,
): Promise<void> {
  const address = parseListenAddress(environment['SERVICE_LISTEN'] ?? '');
  if (address === null || address.port === listen.port) return;
  try {
    await servers.listenAlso(address);
  } catch (error) {
    log.warn({ err: error }, 'reviews are taken at the address of --listen alone');
  }
}

function webhookServer(
  { source, recordEvent, others }: Backend,
  keepDecision: (decided: Decided) => void,
  refused: RefusedRequests,
  { metrics, log, traces, clients }: ServeContext & Pick<Access, 'clients'>,
): WebhookServer {
  const handle = podReviewHandler({
    guards: source,
    metrics,
    log,
    recordEvent,
    keepDecision,
    nowMs: () => Date.now(),
    monotonicMs: () => performance.now(),
  });
  const handlers = new Map([[PATHS.reviews, handle], ...(others ?? [])]);
  return new WebhookServer({
    clients,
    handlers: new Map([...handlers].map(([path, one]) => [path, traces.reviews(one)])),
    events: {
      onBadRequest(kind) {
        metrics.badRequest();
        refused.note(kind);
      },
      onHandlerFailed: (error) => log.error({ err: error }, 'could not answer a review'),
    },
  });
}
