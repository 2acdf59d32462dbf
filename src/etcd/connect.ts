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

/** What tests and commands change. */
export interface ConnectOptions {
  readonly clock?: Clock;
  /** Rejects unless the host resolves. */
  readonly lookup?: (host: string) => Promise<unknown>;
  /** Of a command: its connections are kept however many they are. */
  readonly keepsAll?: true;
}

const IDLE_MS = 5 * 60_000;
// All clusters share these two: what is scarce is the memory and the processor of this process. A connection takes
// some 100 KB; and of hundreds of rounds at once, all would hear their members too late.
const POOL: IdlePool = { idle: new Set(), most: 256 };
const ROUND_SLOTS = new Semaphore(32);
// The leader keeps the request's deadline as well, and may say before us that it has passed.
const TRANSFER_TIMED_OUT = 'request timed out, leader transfer took too long';

/** Opens nothing yet: connections are made by the first request to a member. */
export function connectEtcd(
  { tls, auth }: ConnectionSettings,
  observer: EtcdRequestObserver,
  { clock = systemClock, lookup = lookUpName, keepsAll }: ConnectOptions = {},
): EtcdCluster {
  const lookUps = new Map<string, Promise<unknown>>();
  /** One that hangs holds one of libuv's few threads, however many members go by that name. */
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

  /** Calls share a round when they name the same time, and the same endpoints in the same order. */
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
      // Nothing is sent twice: the first may have moved the leadership already.
      const window = { ...requestWindow(clock, clock.now() + withinMs), sinceMs: 0 };
      // grpc-js keeps deadlines, but a name that is being looked up has none.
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
      const { kind, words } = failure.words === TRANSFER_TIMED_OUT ? TIMED_OUT : failure;
      const cause = kind === 'timeout' ? noAnswerWithin(withinMs) : words;
      throw new EtcdRequestError(kind, `MoveLeader at ${leader.pod}: ${cause}`);
    },
    close: () => connections.close(),
  };
}
