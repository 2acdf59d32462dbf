import { lookup as lookUpName } from 'node:dns/promises';
import { memberIdToDecimal } from '../decision/member-id.ts';
import { systemClock, type Clock } from '../sharing/clock.ts';
import { Semaphore } from '../sharing/semaphore.ts';
import { Authentication } from './authentication.ts';
import { noAnswerWithin, TIMED_OUT, type Outcome } from './failure.ts';
import { requestWindow, type MemberRequest } from './member-connection.ts';
import { MemberConnections, type IdlePool } from './member-connections.ts';
import {
  EtcdRequestError,
  type ConnectionSettings,
  type EtcdCluster,
  type EtcdRequestObserver,
  type MemberEndpoint,
  type RoundOptions,
} from './port.ts';
import { askProof, askStatus, type Question } from './questions.ts';
import { SingleFlight } from './single-flight.ts';

/** Overrides for tests and for the command line. */
export interface ConnectOptions {
  readonly clock?: Clock;
  /** Rejects unless the host resolves. */
  readonly lookup?: (host: string) => Promise<unknown>;
  /** Keeps idle connections open without a limit. For short-lived commands. */
  readonly keepsAll?: true;
}

const IDLE_MS = 5 * 60_000;
// All clusters share the pool and the semaphore, which limit this process's memory and CPU use. A connection takes
// about 100 KB, and hundreds of concurrent rounds would all time out.
const POOL: IdlePool = { idle: new Set(), most: 256 };
const ROUND_SLOTS = new Semaphore(32);
// The leader enforces the request's deadline too, and may report the timeout before we notice it.
const TRANSFER_TIMED_OUT = 'request timed out, leader transfer took too long';
/** The leader's deadline may differ from ours by this much, because both are rounded. */
const ROUNDING_MS = 10;

/** Creates a client for one etcd cluster. Each connection is opened by the first request to its member. */
export function connectEtcd(
  { tls, auth }: ConnectionSettings,
  observer: EtcdRequestObserver,
  { clock = systemClock, lookup = lookUpName, keepsAll }: ConnectOptions = {},
): EtcdCluster {
  const lookUps = new Map<string, Promise<unknown>>();
  /** Shares concurrent look-ups of a host, because each hung look-up occupies one of libuv's few threads. */
  const lookUpOnce = (host: string): Promise<unknown> => {
    const running = lookUps.get(host) ?? lookup(host).finally(() => lookUps.delete(host));
    lookUps.set(host, running);
    return running;
  };
  const context = { tls, clock, observer, lookup: lookUpOnce };
  const pool: IdlePool = keepsAll ? { idle: new Set(), most: Infinity } : POOL;
  const connections = new MemberConnections(context, pool);
  const authentication = new Authentication(auth, clock);

  /** Asks all members at once. */
  async function round<A>(
    question: Question<A>,
    endpoints: readonly MemberEndpoint[],
    withinMs: number,
    keepMs: number,
  ): Promise<ReadonlyMap<string, A>> {
    const window = requestWindow(clock, clock.now() + withinMs);
    const { promise: timeUp, resolve } = Promise.withResolvers<void>();
    const cancel = clock.after(withinMs, resolve);
    const shared = { authentication, window, withinMs, timeUp };
    const answers = endpoints.map(async ({ address, ...endpoint }): Promise<[string, A]> => {
      const answer =
        address === null
          ? question(null, shared)
          : connections.use({ ...endpoint, address }, keepMs, (one) => question(one, shared));
      return [endpoint.pod, await answer];
    });
    return new Map(await Promise.all(answers).finally(cancel));
  }

  /** Wraps a query so that concurrent calls with the same timeout and endpoints (in order) share one round. */
  function asking<A>(question: Question<A>) {
    const flights = new SingleFlight<ReadonlyMap<string, A>>(ROUND_SLOTS, clock);
    return (
      endpoints: readonly MemberEndpoint[],
      withinMs: number,
      { keepMs = IDLE_MS }: RoundOptions = {},
    ): Promise<ReadonlyMap<string, A>> => {
      const key = [withinMs, ...endpoints.map(({ pod, address }) => `${pod} ${address}`)].join();
      return flights.join(key, () => round(question, endpoints, withinMs, keepMs));
    };
  }

  return {
    ask: asking(askStatus),
    prove: asking(askProof),
    async moveLeader({ address, ...leader }, to, withinMs) {
      if (address === null) {
        throw new EtcdRequestError('unreachable', `MoveLeader: ${leader.pod} has no address yet`);
      }
      // `sinceMs: 0` disables the retry after a lost connection: the first request may have moved the leadership.
      const window = { ...requestWindow(clock, clock.now() + withinMs), sinceMs: 0 };
      // grpc-js enforces the deadline of the call, but the DNS look-up before it has none.
      const { promise: timeout, resolve } = Promise.withResolvers<Outcome<never>>();
      const cancel = clock.after(withinMs, () => resolve({ ok: false, failure: TIMED_OUT }));
      const request: MemberRequest<unknown> = {
        method: 'MoveLeader',
        send: (client, options) =>
          client.maintenance.moveLeader({ targetID: memberIdToDecimal(to) }, options),
      };
      const moving = connections.use({ ...leader, address }, IDLE_MS, (connection) =>
        authentication.request(connection, request, window, () => undefined),
      );
      const outcome = await Promise.race([moving, timeout]).finally(cancel);
      if (outcome.ok) return;
      const { failure } = outcome;
      // etcd 3.7 cancels the call at the deadline instead of answering it.
      const isCancelled =
        failure.connection === 'lost' && clock.now() >= window.untilMs - ROUNDING_MS;
      const isTimeout = isCancelled || failure.message === TRANSFER_TIMED_OUT;
      const { kind, message } = isTimeout ? TIMED_OUT : failure;
      const cause = kind === 'timeout' ? noAnswerWithin(withinMs) : message;
      throw new EtcdRequestError(kind, `MoveLeader at ${leader.pod}: ${cause}`);
    },
    close: () => connections.close(),
  };
}
