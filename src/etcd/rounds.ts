import type { Clock } from '../concurrency/clock.ts';
import { Semaphore } from '../concurrency/semaphore.ts';
import { createRequestWindow, type RequestWindow } from './member-connection.ts';
import type { Closable, MemberConnections } from './member-connections.ts';
import { SingleFlight } from './single-flight.ts';
import type { MemberEndpoint, RunRound } from './types.ts';

export const IDLE_TIMEOUT_MS = 5 * 60_000;
/** All clusters share it. It limits CPU use, since hundreds of concurrent rounds would all time out. */
const ROUND_SEMAPHORE = new Semaphore(32);

/** The state that all requests of one round share. */
export interface Round {
  /** The start time and the deadline of the requests. */
  readonly window: RequestWindow;
  /** The timeout for each member. `timeUp` resolves when it has expired. */
  readonly timeoutMs: number;
  readonly timeUp: Promise<void>;
}

/**
 * Returns a function that runs the query on all members at once. Concurrent calls with the same timeout and endpoints
 * (in order) share one round. The query gets no connection for a member without an address.
 */
export function shareRounds<Connection extends Closable, A>(
  connections: MemberConnections<Connection>,
  clock: Clock,
  query: (connection: Connection | null, round: Round) => Promise<A>,
): RunRound<A> {
  async function runRound(endpoints: readonly MemberEndpoint[], timeoutMs: number, keepOpenMs: number) {
    const window = createRequestWindow(clock, clock.now() + timeoutMs);
    const { promise: timeUp, resolve } = Promise.withResolvers<void>();
    const cancel = clock.after(timeoutMs, resolve);
    const round = { window, timeoutMs, timeUp };
    const answers = endpoints.map(async ({ address, ...endpoint }): Promise<[string, A]> => {
      const answer =
        address === null
          ? query(null, round)
          : connections.use({ ...endpoint, address }, keepOpenMs, (connection) => query(connection, round));
      return [endpoint.pod, await answer];
    });
    return new Map(await Promise.all(answers).finally(cancel));
  }

  const flights = new SingleFlight<ReadonlyMap<string, A>>(ROUND_SEMAPHORE, clock);
  return (endpoints, timeoutMs, { keepOpenMs = IDLE_TIMEOUT_MS } = {}) => {
    const key = [timeoutMs, ...endpoints.map(({ pod, address }) => `${pod} ${address}`)].join();
    return flights.join(key, () => runRound(endpoints, timeoutMs, keepOpenMs));
  };
}
