import { once } from 'node:events';
import { hostname } from 'node:os';
import { allowEverything } from '../webhook/admission/audit-mode.ts';
import { FlowControl } from '../webhook/admission/flow-control.ts';
import { createPodReviewHandler } from '../webhook/admission/pod-handler.ts';
import { PATHS, type ReviewHandler } from '../webhook/admission/review-handler.ts';
import type { CommandContext } from '../cli/context.ts';
import { reportCommandError } from '../cli/command.ts';
import type { ServeConfig } from '../cli/options.ts';
import { startServers } from '../webhook/server/lifecycle.ts';
import { ListenQueue } from '../webhook/server/listen-queue.ts';
import { createObservabilityServer } from '../webhook/server/observability-server.ts';
import { WebhookServer } from '../webhook/server/webhook-server.ts';
import type { LogStream } from '../telemetry/log-output.ts';
import { Metrics } from '../telemetry/metrics.ts';
import { requireAddOnHook, loadHooks } from '../cli/hooks.ts';
import type { DecisionRecord } from '../webhook/admission/events.ts';
import { loadAccess, type Access } from './access.ts';
import type { Backend } from './backend.ts';
import type { Telemetry } from './telemetry.ts';
import { openTraces } from './traces.ts';
import { openLog } from './open-log.ts';
import { RejectionLog } from './rejection-log.ts';
import { manageCertificate } from './serving-certificate.ts';
import type { AddOn } from './add-on.ts';

/** The inputs of `serve` besides its command line. */
interface ServeDependencies extends CommandContext {
  readonly version: string;
  readonly stdout: LogStream;
  readonly addOns: readonly AddOn[];
}

/** Runs `etcd-guard serve` until it gets the stop signal, and returns the exit code. */
export async function serve(
  config: ServeConfig,
  { streams, version, stdout, environment, addOns }: ServeDependencies,
): Promise<number> {
  const metrics = new Metrics(version);
  metrics.setAuditMode(config.mode === 'audit');
  const { log, close } = openLog(config, stdout, streams.terminal, metrics);
  try {
    const traces = await openTraces(environment, { version, log });
    const listenQueue = new ListenQueue();
    const flowControl = new FlowControl(listenQueue);
    const context = { streams, version, environment, addOns, metrics, log, traces, listenQueue, flowControl };
    await run(config, await openBackend(config, context), context);
    return 0;
  } catch (error) {
    return reportCommandError(error, streams);
  } finally {
    await close();
  }
}

async function openBackend(config: ServeConfig, context: ServeContext): Promise<Backend> {
  const { guards } = config;
  const isBusy = (): boolean => context.flowControl.isBusy;
  if (guards.kind === 'files') {
    return (await requireAddOnHook(context.addOns, 'serveFiles', '--guards'))(guards.files, context, isBusy);
  }
  // Imported lazily: loading client-node costs 0.4 s and 40 MiB.
  const { openKubernetesBackend } = await import('./kubernetes-backend.ts');
  return openKubernetesBackend(guards.kubeconfig, { ...context, config, isBusy });
}

interface ServeContext extends Telemetry, Omit<ServeDependencies, 'stdout'> {
  readonly listenQueue: ListenQueue;
  readonly flowControl: FlowControl;
}

async function run(config: ServeConfig, backend: Backend, context: ServeContext): Promise<void> {
  const { streams, version, environment, metrics, log } = context;
  const accessControl = await loadAccess(config, context);
  const [servePage] = config.statusPage ? await loadHooks(context.addOns, 'servePage') : [];
  const rejectionLog = new RejectionLog(log);
  const onDecided = (record: DecisionRecord): void => page?.onDecided(record);
  const webhook = createWebhookServer(backend, onDecided, rejectionLog, {
    ...context,
    ...accessControl,
    mode: config.mode,
  });
  webhook.server.on('connection', () => context.listenQueue.onAccepted());
  const certificate = await manageCertificate(config, backend.certificates ?? null, {
    ...context,
    webhook,
  });
  const getUnreadyReason = (): string | null => webhook.unreadyReason;
  metrics.collectReadiness(() => getUnreadyReason() === null);
  const replica = environment['POD_NAME'] || hostname();
  const page = servePage?.({ source: backend.status, mode: config.mode, version, replica, getUnreadyReason, log });
  const metricsServer = createObservabilityServer({
    page: page?.routes,
    metrics,
    getUnreadyReason,
    version,
    ...accessControl.metricsPort,
    onFailed: (error) => log.error({ err: error }, 'could not answer on the metrics port'),
  });
  const { listen, metricsListen } = config;
  const servers = await startServers({ webhook, metricsServer, listen, metricsListen });
  const fileWatch = accessControl.watch({ webhook, metricsServer });
  backend.start();
  const stopped = streams.stop.aborted ? null : once(streams.stop, 'abort');
  await Promise.race([certificate.served, stopped]);
  if (!streams.stop.aborted) {
    log.info({ https: servers.https, http: servers.http }, 'listening');
  }
  await stopped;
  log.info({ delayMs: config.shutdownDelayMs }, 'stopping');
  certificate.stop();
  fileWatch.stop();
  await servers.shutdown(config.shutdownDelayMs);
  rejectionLog.flush();
  page?.stop();
  await backend.close();
  await context.traces.close();
  log.info('stopped');
}

function createWebhookServer(
  { source, isKnownMember, reviewsShareWork, checkOperator, recordEvent, recordIncident, extraHandlers }: Backend,
  recordDecision: (record: DecisionRecord) => void,
  rejectionLog: RejectionLog,
  context: ServeContext & Pick<Access, 'clients'> & Pick<ServeConfig, 'mode'>,
): WebhookServer {
  const { metrics, log, traces, flowControl, clients, mode } = context;
  const handle = createPodReviewHandler({
    guards: source,
    flowControl,
    isKnownMember,
    reviewsShareWork,
    checkOperator,
    mode,
    metrics,
    log,
    recordEvent,
    recordIncident,
    recordDecision,
    nowMs: () => Date.now(),
    monotonicMs: () => performance.now(),
  });
  const handlers = new Map<string, ReviewHandler>([[PATHS.pods, handle], ...(extraHandlers ?? [])]);
  // An invalid EtcdGuard is rejected in both modes, so that a trial leaves none behind.
  const applyMode = (path: string, handler: ReviewHandler): ReviewHandler =>
    mode === 'audit' && path !== PATHS.advice ? allowEverything(handler) : handler;
  return new WebhookServer({
    clients,
    handlers: new Map([...handlers].map(([path, handler]) => [path, traces.wrapHandler(applyMode(path, handler))])),
    events: {
      onBadRequest(kind) {
        metrics.recordBadRequest();
        rejectionLog.record(kind);
      },
      onHandlerFailed: (error) => log.error({ err: error }, 'could not answer a review'),
    },
  });
}
