import { LRUCache } from 'lru-cache';
import type { Clock } from '../../concurrency/clock.ts';
import type { Failure, Outcome } from '../failure.ts';
import type { Round } from '../rounds.ts';
import type { HttpConnection } from './http-connection.ts';

/** The connections to the listeners of one member, in the order of the pod's spec. */
export class MemberListeners {
  readonly first: HttpConnection;
  readonly all: readonly HttpConnection[];

  constructor(first: HttpConnection, others: readonly HttpConnection[]) {
    this.first = first;
    this.all = [first, ...others];
  }

  close(): void {
    for (const connection of this.all) connection.close();
  }
}

/** How long the first listener is asked alone if none has answered yet. A page takes a few milliseconds. */
const HEAD_START_MS = 200;
/** A member that is forgotten costs one more head start. */
const MAX_REMEMBERED_MEMBERS = 5_000;

type Read<T> = (connection: HttpConnection, round: Round) => Promise<Outcome<T>>;

/** Finds and remembers each member's listener that answers. A NetworkPolicy or `--host-whitelist` may close the others. */
export class ListenerChooser {
  readonly #clock: Clock;
  /** The address that answered last, by the member's first address. It outlasts the connections. */
  readonly #answered = new LRUCache<string, string>({ max: MAX_REMEMBERED_MEMBERS });

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the listener that answered last, or else the first. */
  getPreferred(listeners: MemberListeners): HttpConnection {
    return this.#findLastAnswering(listeners) ?? listeners.first;
  }

  /** Reads from the preferred listener. If that fails or is slow, also reads from the others, and takes the first page. */
  async readFromAny<T>(listeners: MemberListeners, round: Round, read: Read<T>): Promise<Outcome<T>> {
    if (listeners.all.length === 1) return read(listeners.first, round);
    const { promise: hasPage, resolve: endOtherReads } = Promise.withResolvers<void>();
    const sharedRound = { ...round, timeUp: Promise.race([round.timeUp, hasPage]) };
    const readAndRemember = async (connection: HttpConnection) => {
      const outcome = await read(connection, sharedRound);
      if (outcome.ok) this.#answered.set(listeners.first.address, connection.address);
      return outcome;
    };
    const isKnown = this.#findLastAnswering(listeners) !== undefined;
    const preferred = this.getPreferred(listeners);
    const firstRead = readAndRemember(preferred);
    // Under load, a second request for each slow page would add to that load.
    const early = await this.#awaitAtMost(firstRead, isKnown ? round.timeoutMs / 2 : HEAD_START_MS);
    if (early?.ok) return early;
    const reads = [firstRead, ...listeners.all.filter((other) => other !== preferred).map(readAndRemember)];
    for (const pending of reads) void pending.then(({ ok }) => ok && endOtherReads());
    if (!isKnown || early?.failure.kind !== 'unreachable') return chooseOutcome(await Promise.all(reads), firstRead);
    // The member has probably stopped, so a port that drops requests must not delay each round.
    await this.#awaitAtMost(Promise.all(reads), HEAD_START_MS);
    endOtherReads();
    const outcomes = await Promise.all(reads);
    return chooseOutcome(
      outcomes.filter((one) => !hasFailed(one, 'timeout')),
      firstRead,
    );
  }

  #findLastAnswering({ first, all }: MemberListeners): HttpConnection | undefined {
    const address = this.#answered.get(first.address);
    return all.find((connection) => connection.address === address);
  }

  #awaitAtMost<T>(work: Promise<T>, ms: number): Promise<T | null> {
    const { promise: timeUp, resolve } = Promise.withResolvers<null>();
    const cancel = this.#clock.after(ms, () => resolve(null));
    return Promise.race([work, timeUp]).finally(cancel);
  }
}

/** Returns a page, or else the failure that is least like a stopped member. Only a refusal shows that nothing listens. */
function chooseOutcome<T>(outcomes: readonly Outcome<T>[], otherwise: Promise<Outcome<T>>) {
  const findFailure = (kind: Failure['kind']) => outcomes.find((one) => hasFailed(one, kind));
  return outcomes.find(({ ok }) => ok) ?? findFailure('error') ?? findFailure('timeout') ?? otherwise;
}

function hasFailed(outcome: Outcome<unknown>, kind: Failure['kind']): boolean {
  return !outcome.ok && outcome.failure.kind === kind;
}
