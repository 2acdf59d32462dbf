import { connectEtcd, connectToMetrics } from '../etcd/connect.ts';
import type { AskByMetrics, ConnectionSettings, EtcdCluster } from '../etcd/types.ts';
import { getProcessActiveMs, type ActiveMs } from '../concurrency/clock.ts';

/** A command has no metrics of its own in which to record its requests. */
const NO_OBSERVER = { observeEtcdRequest: () => undefined };

/** Creates an etcd client for a command. */
export function connectForCommand(settings: ConnectionSettings): EtcdCluster {
  return withRetryWhenBusy(connectEtcd(settings, NO_OBSERVER, { keepAllConnections: true }));
}

/** Creates a command's way to ask etcd by its metrics. */
export function connectToMetricsForCommand(): AskByMetrics {
  const askByMetrics = connectToMetrics(NO_OBSERVER, { keepAllConnections: true });
  return (hints) => withRetryWhenBusy(askByMetrics(hints));
}

/**
 * Wraps an etcd client so that a busy process does not make members look silent: on a loaded machine a command takes
 * seconds to start. If a member did not answer and the event loop was busy for at least half of the timeout, the
 * request is repeated once.
 */
export function withRetryWhenBusy(etcd: EtcdCluster, activeMs: ActiveMs = getProcessActiveMs): EtcdCluster {
  const retryIfBusy = async <T>(
    timeoutMs: number,
    ask: () => Promise<ReadonlyMap<string, T>>,
    isSilent: (answer: T) => boolean,
  ): Promise<ReadonlyMap<string, T>> => {
    const activeBeforeMs = activeMs();
    const first = await ask();
    const wasBusy = activeMs() - activeBeforeMs >= timeoutMs / 2;
    if (!wasBusy || ![...first.values()].some(isSilent)) return first;
    const second = await ask();
    // Keep the first answer of a member that misses only the second request.
    return new Map(
      Array.from(second, ([pod, answer]) => [pod, isSilent(answer) ? (first.get(pod) ?? answer) : answer]),
    );
  };
  return {
    ask: (endpoints, timeoutMs, options) =>
      retryIfBusy(
        timeoutMs,
        () => etcd.ask(endpoints, timeoutMs, options),
        ({ kind }) => kind === 'silent',
      ),
    prove: (endpoints, timeoutMs) =>
      retryIfBusy(
        timeoutMs,
        () => etcd.prove(endpoints, timeoutMs),
        ({ served, statusAfterRead }) => !served || statusAfterRead === null,
      ),
    moveLeader: (leader, to, timeoutMs) => etcd.moveLeader(leader, to, timeoutMs),
    close: () => etcd.close(),
  };
}
