import type { Clock } from '../../concurrency/clock.ts';
import type { MemberMetrics } from '../../decision/metrics/member-metrics.ts';
import { buildErrorFailure, type Failure, type Outcome } from '../failure.ts';
import { MemberConnections, type IdlePool } from '../member-connections.ts';
import { shareRounds, type Round } from '../rounds.ts';
import type { EtcdRequestObserver } from '../types.ts';
import type { MetricsClient } from './cluster.ts';
import { HttpConnection, type PageRequest } from './http-connection.ts';
import { ListenerChooser, MemberListeners } from './listeners.ts';
import { MetricsParser } from './page.ts';

const NO_ADDRESS: Outcome<never> = {
  ok: false,
  failure: { kind: 'unreachable', cause: { kind: 'NoAddress' }, connection: 'not-tried' },
};
const NOTHING_BEHIND_PROXY: Failure = {
  kind: 'unreachable',
  cause: { kind: 'NothingBehindProxy' },
  connection: 'lost',
};
/** How a sidecar proxy answers while its member is not running. */
const PROXY_STATUSES: ReadonlySet<number> = new Set([502, 503, 504]);

/** Has the member serve a linearizable read. A NOSPACE alarm blocks writes, but not the quorum. */
const HEALTH: PageRequest<null> = {
  method: 'Health',
  path: '/health?exclude=NOSPACE',
  finish: (status) =>
    status === 200
      ? { ok: true, value: null }
      : { ok: false, failure: buildErrorFailure({ kind: 'HealthCheckFailed' }) },
};

/** Creates the client for etcd's monitoring endpoints. It has no credentials, so all clusters can share it. */
export function createMetricsClient(observer: EtcdRequestObserver, clock: Clock, pool: IdlePool): MetricsClient {
  const open = (address: string) => new HttpConnection(address, clock, observer);
  const connections = new MemberConnections(clock, pool, {
    getKey: ({ address, otherAddresses = [] }) => [address, ...otherAddresses].join(),
    open: ({ address, otherAddresses = [] }) => new MemberListeners(open(address), otherAddresses.map(open)),
  });
  const chooser = new ListenerChooser(clock);
  return {
    read: shareRounds(connections, clock, async (listeners, round) =>
      listeners === null ? NO_ADDRESS : chooser.readFromAny(listeners, round, readMetrics),
    ),
    // It follows a `read`, which has found the listener.
    readIfHealthy: shareRounds(connections, clock, async (listeners, round) => {
      if (listeners === null) return NO_ADDRESS;
      const connection = chooser.getPreferred(listeners);
      const health = await connection.request(HEALTH, round);
      return health.ok ? readMetrics(connection, round) : health;
    }),
  };
}

function readMetrics(connection: HttpConnection, round: Round): Promise<Outcome<MemberMetrics>> {
  const parser = new MetricsParser();
  const finish = (status: number): Outcome<MemberMetrics> => {
    if (PROXY_STATUSES.has(status)) return { ok: false, failure: NOTHING_BEHIND_PROXY };
    const value = status === 200 ? parser.end() : null;
    return value === null ? { ok: false, failure: buildErrorFailure({ kind: 'NotEtcdMetrics' }) } : { ok: true, value };
  };
  return connection.request(
    { method: 'Metrics', path: '/metrics', onText: (text) => parser.write(text), finish },
    round,
  );
}
