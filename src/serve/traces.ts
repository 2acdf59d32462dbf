import type { ReviewHandler } from '../webhook/admission/review-handler.ts';
import { connectEtcd, connectToMetrics } from '../etcd/connect.ts';
import type { AskByMetrics, ConnectionSettings, EtcdCluster, EtcdRequestObserver } from '../etcd/types.ts';
import type { Logger } from '../telemetry/logger.ts';
import { traceEtcd, traceEtcdRequests, traceReviews } from '../webhook/admission/tracing.ts';
import { parseTraceSettings } from '../telemetry/tracing/settings.ts';

/** Wraps etcd connections and review handlers with tracing, or passes them through if tracing is off. */
export interface Traces {
  connect(settings: ConnectionSettings, observer: EtcdRequestObserver): EtcdCluster;
  connectToMetrics(observer: EtcdRequestObserver): AskByMetrics;
  wrapHandler(handle: ReviewHandler): ReviewHandler;
  /** Flushes pending spans, within a few seconds. */
  close(): Promise<void>;
}

const NO_TRACING: Traces = {
  connect: connectEtcd,
  connectToMetrics,
  wrapHandler: (handle) => handle,
  close: () => Promise.resolve(),
};

/** Sets up tracing from the standard OTEL_* variables. OpenTelemetry is loaded only if tracing is on. */
export async function openTraces(
  environment: Readonly<Record<string, string | undefined>>,
  { version, log }: { readonly version: string; readonly log: Logger },
): Promise<Traces> {
  const { enabled, sampleRatio, problems } = parseTraceSettings(environment);
  for (const problem of problems) log.warn({ problem }, 'traces');
  if (!enabled) return NO_TRACING;
  const { Tracing } = await import('../telemetry/tracing/open-telemetry.ts');
  const onFailed = (problem: string): void => log.warn({ problem }, 'could not send traces');
  const tracing = new Tracing({ version, sampleRatio, onFailed });
  return {
    connect: (settings, observer) => traceEtcd(connectEtcd(settings, traceEtcdRequests(observer, tracing)), tracing),
    connectToMetrics(observer) {
      const askByMetrics = connectToMetrics(traceEtcdRequests(observer, tracing));
      return (hints) => traceEtcd(askByMetrics(hints), tracing);
    },
    wrapHandler: (handle) => traceReviews(handle, tracing),
    close: () => tracing.close(),
  };
}
