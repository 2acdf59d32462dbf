import type { ReviewHandler } from '../webhook/admission/review-handler.ts';
import { connectEtcd } from '../etcd/connect.ts';
import type { ConnectionSettings, EtcdCluster, EtcdRequestObserver } from '../etcd/port.ts';
import type { Logger } from '../telemetry/logger.ts';
import { tracedEtcd, tracedRequests, tracedReviews } from '../webhook/admission/traced.ts';
import { wantedTraces } from '../telemetry/tracing/wanted.ts';

/** Wraps etcd connections and review handlers with tracing, or passes them through if tracing is off. */
export interface Traces {
  connect(settings: ConnectionSettings, observer: EtcdRequestObserver): EtcdCluster;
  reviews(handle: ReviewHandler): ReviewHandler;
  /** Flushes pending spans, within a few seconds. */
  close(): Promise<void>;
}

const OFF: Traces = {
  connect: connectEtcd,
  reviews: (handle) => handle,
  close: () => Promise.resolve(),
};

/** Sets up tracing from the standard OTEL_* variables. OpenTelemetry is loaded only if tracing is on. */
export async function openTraces(
  environment: Readonly<Record<string, string | undefined>>,
  { version, log }: { readonly version: string; readonly log: Logger },
): Promise<Traces> {
  const { on, share, problems } = wantedTraces(environment);
  for (const problem of problems) log.warn({ problem }, 'traces');
  if (!on) return OFF;
  const { Tracing } = await import('../telemetry/tracing/open-telemetry.ts');
  const onFailed = (problem: string): void => log.warn({ problem }, 'could not send traces');
  const tracing = new Tracing({ version, share, onFailed });
  return {
    connect: (settings, observer) =>
      tracedEtcd(connectEtcd(settings, tracedRequests(observer, tracing)), tracing),
    reviews: (handle) => tracedReviews(handle, tracing),
    close: () => tracing.close(),
  };
}
