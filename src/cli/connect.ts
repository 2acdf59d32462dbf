import { connectEtcd } from '../etcd/connect.ts';
import type { ConnectionSettings, EtcdCluster } from '../etcd/port.ts';
import { activeOfThisProcess, type ActiveMs } from '../sharing/clock.ts';

/** A cluster as commands ask it; their requests are not counted. */
export function connectForCommand(settings: ConnectionSettings): EtcdCluster {
  return askedOnceMore(connectEtcd(settings, { etcdRequest: () => undefined }, { keepsAll: true }));
}

/**
 * Asks again, for as long, where a member was silent while this process itself was busy for half of the
 * time or longer: on a crowded machine a command takes seconds to start, which is no silence of members.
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
    // A member that has answered once is not silent.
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
