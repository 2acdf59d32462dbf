import { LRUCache } from 'lru-cache';
import type { Clock } from '../../concurrency/clock.ts';
import type { Outcome } from '../failure.ts';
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
    // Under load, a second request for each slow page would add to that load.
    const headStartMs = this.#findLastAnswering(listeners) === undefined ? HEAD_START_MS : round.timeoutMs / 2;
    const preferred = this.getPreferred(listeners);
    const firstRead = readAndRemember(preferred);
    const early = await this.#awaitAtMost(firstRead, headStartMs);
    if (early?.ok) return early;
    const reads = [firstRead, ...listeners.all.filter((other) => other !== preferred).map(readAndRemember)];
    for (const pending of reads) void pending.then(({ ok }) => ok && endOtherReads());
    const outcomes = await Promise.all(reads);
    // A member counts as unreachable only if nothing has come from any of its listeners.
    return outcomes.find(({ ok }) => ok) ?? outcomes.find((one) => !one.ok && one.failure.kind === 'error') ?? firstRead;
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
