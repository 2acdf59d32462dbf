import { lookup as lookUpName } from 'node:dns/promises';
import { formatDecimalMemberId } from '../decision/member-id.ts';
import { systemClock, type Clock } from '../concurrency/clock.ts';
import { createAdministration } from './administration.ts';
import { Authentication, buildLoginRequest, toPasswordResult } from './authentication.ts';
import { getEtcdError, TIMED_OUT, toCause, type Outcome } from './failure.ts';
import { createGrpcConnector, createRequestWindow, type MemberRequest } from './member-connection.ts';
import { MemberConnections, type IdlePool } from './member-connections.ts';
import { createMetricsClient } from './metrics/client.ts';
import { askByMetrics } from './metrics/cluster.ts';
import {
  buildMoveLeaderError,
  type AskByMetrics,
  type ConnectionSettings,
  type EtcdAdministration,
  type EtcdCluster,
  type EtcdRequestObserver,
  type MemberEndpoint,
} from './types.ts';
import { askProof, askStatus, type MemberQuery } from './queries.ts';
import { IDLE_TIMEOUT_MS, shareRounds } from './rounds.ts';

/** Overrides for tests and for the command line. */
export interface ConnectOptions {
  readonly clock?: Clock;
  /** Rejects unless the host resolves. */
  readonly lookup?: (host: string) => Promise<unknown>;
  /** Lifts the limit on the number of idle connections. Meant for short-lived commands. */
  readonly keepAllConnections?: true;
}

/** All clusters share it. It limits memory use, since a connection takes about 100 KB. */
const SHARED_POOL: IdlePool = { idle: new Set(), maxIdle: 256 };
// etcd's error for a MoveLeader that timed out. The leader enforces the deadline too, and may notice it before we do.
const TRANSFER_TIMED_OUT = 'request timed out, leader transfer took too long';
/** The leader's deadline may differ from ours by this much, because both deadlines are rounded. */
const ROUNDING_MS = 10;

/** Creates a client for one etcd cluster. Each connection is opened by the first request to its member. */
export function connectEtcd(
  { tls, auth }: ConnectionSettings,
  observer: EtcdRequestObserver,
  { clock = systemClock, lookup = lookUpName, keepAllConnections }: ConnectOptions = {},
): EtcdCluster & EtcdAdministration {
  const pendingLookups = new Map<string, Promise<unknown>>();
  /** Shares concurrent look-ups of a host, because each hung look-up occupies one of libuv's few threads. */
  const lookUpOnce = (host: string): Promise<unknown> => {
    const running = pendingLookups.get(host) ?? lookup(host).finally(() => pendingLookups.delete(host));
    pendingLookups.set(host, running);
    return running;
  };
  const context = { tls, clock, observer, lookup: lookUpOnce };
  const connections = new MemberConnections(clock, choosePool(keepAllConnections), createGrpcConnector(context));
  const authentication = new Authentication(auth, clock);

  const toRounds = <A>(query: MemberQuery<A>) =>
    shareRounds(connections, clock, (connection, round) => query(connection, { ...round, authentication }));

  function sendOnce<T>(
    endpoint: MemberEndpoint & { readonly address: string },
    request: MemberRequest<T>,
    timeoutMs: number,
    sender = authentication,
  ): Promise<Outcome<T>> {
    // `sinceMs: 0` disables the retry after a lost connection: the first request may have been carried out.
    const window = { ...createRequestWindow(clock, clock.now() + timeoutMs), sinceMs: 0 };
    // grpc-js enforces the deadline of the call, but the DNS look-up before the call has no deadline.
    const { promise: timeout, resolve } = Promise.withResolvers<Outcome<never>>();
    const cancel = clock.after(timeoutMs, () => resolve({ ok: false, failure: TIMED_OUT }));
    const pending = connections.use(endpoint, IDLE_TIMEOUT_MS, (connection) =>
      sender.request(connection, request, window, () => undefined),
    );
    return Promise.race([pending, timeout]).finally(cancel);
  }

  return {
    ...createAdministration(sendOnce),
    ask: toRounds(askStatus),
    prove: toRounds(askProof),
    async moveLeader({ address, ...leader }, to, timeoutMs) {
      if (address === null) {
        throw buildMoveLeaderError('unreachable', leader.pod, { kind: 'NoAddress' });
      }
      const request: MemberRequest<unknown> = {
        method: 'MoveLeader',
        send: (client, options) => client.maintenance.moveLeader({ targetID: formatDecimalMemberId(to) }, options),
      };
      const untilMs = clock.now() + timeoutMs;
      const outcome = await sendOnce({ ...leader, address }, request, timeoutMs);
      if (outcome.ok) return;
      const { failure } = outcome;
      // etcd 3.7 cancels the call at the deadline instead of answering it.
      const isCancelled = failure.connection === 'lost' && clock.now() >= untilMs - ROUNDING_MS;
      const isTimeout = isCancelled || getEtcdError(failure.cause) === TRANSFER_TIMED_OUT;
      const reported = isTimeout ? TIMED_OUT : failure;
      throw buildMoveLeaderError(reported.kind, leader.pod, toCause(reported, timeoutMs));
    },
    ...(auth !== null && {
      async checkPassword({ address, ...member }, timeoutMs) {
        if (address === null) return 'unknown';
        // If the rounds got this token, they would fail once it has expired and no quorum can issue another.
        const withoutToken = new Authentication(null, clock);
        return toPasswordResult(
          await sendOnce({ ...member, address }, buildLoginRequest(auth), timeoutMs, withoutToken),
        );
      },
    }),
    close: () => connections.close(),
  };
}

/** Creates the way to ask any etcd cluster without credentials. Its idle connections don't keep the process alive. */
export function connectToMetrics(
  observer: EtcdRequestObserver,
  { clock = systemClock, keepAllConnections }: ConnectOptions = {},
): AskByMetrics {
  const client = createMetricsClient(observer, clock, choosePool(keepAllConnections));
  return (hints) => askByMetrics(client, hints);
}

function choosePool(keepAllConnections: true | undefined): IdlePool {
  return keepAllConnections ? { idle: new Set(), maxIdle: Infinity } : SHARED_POOL;
}
