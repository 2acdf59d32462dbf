import { connectEtcd } from '../etcd/connect.ts';
import type { ConnectionSettings, EtcdCluster } from '../etcd/port.ts';
import { activeOfThisProcess, type ActiveMs } from '../sharing/clock.ts';

/** Creates an etcd client for a command. Its requests are not recorded in metrics. */
export function connectForCommand(settings: ConnectionSettings): EtcdCluster {
  return askedOnceMore(connectEtcd(settings, { etcdRequest: () => undefined }, { keepsAll: true }));
}

/**
 * Repeats a request once if a member did not answer while this process was busy for at least half
 * of the timeout. On a loaded machine a command takes seconds to start, which must not be blamed on
 * the members.
 */
export function askedOnceMore(
  etcd: EtcdCluster,
  activeMs: ActiveMs = activeOfThisProcess,
): EtcdCluster {
  const withPatience = async <T>(
    withinMs: number,
    ask: () => Promise<ReadonlyMap<string, T>>,
    isSilent: (answer: T) => boolean,
  ): Promise<ReadonlyMap<string, T>> => {
    const sinceMs = activeMs();
    const first = await ask();
    const wasBusy = activeMs() - sinceMs >= withinMs / 2;
    if (!wasBusy || ![...first.values()].some(isSilent)) return first;
    const second = await ask();
    // Keep the first answer of a member that misses only the second request.
    return new Map(
      Array.from(second, ([pod, answer]) => [
        pod,
        isSilent(answer) ? (first.get(pod) ?? answer) : answer,
      ]),
    );
  };
  return {
    ask: (endpoints, withinMs, options) =>
      withPatience(
        withinMs,
        () => etcd.ask(endpoints, withinMs, options),
        ({ kind }) => kind === 'silent',
      ),
    prove: (endpoints, withinMs) =>
      withPatience(
        withinMs,
        () => etcd.prove(endpoints, withinMs),
        ({ served, after }) => !served || after === null,
      ),
    moveLeader: (leader, to, withinMs) => etcd.moveLeader(leader, to, withinMs),
    close: () => etcd.close(),
  };
}
