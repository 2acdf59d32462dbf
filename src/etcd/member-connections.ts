import type { Clock } from '../concurrency/clock.ts';
import type { MemberEndpoint } from './types.ts';

export interface Closable {
  close(): void;
}

type AddressedEndpoint = MemberEndpoint & { readonly address: string };

/** Creates connections of one protocol. Endpoints with the same key share a connection. */
export interface Connector<Connection> {
  readonly getKey: (endpoint: AddressedEndpoint) => string;
  readonly open: (endpoint: AddressedEndpoint) => Connection;
}

interface PoolEntry<Connection = Closable> {
  readonly connection: Connection;
  readonly close: () => void;
  /** The number of `use` calls in progress. */
  activeCalls: number;
  /** The time until which the connection stays open while it is idle. */
  keepOpenUntilMs: number;
  cancelIdleTimer: () => void;
}

/** The idle connections of all clusters, least recently used first. Above `maxIdle`, the first is closed. */
export interface IdlePool {
  readonly idle: Set<PoolEntry>;
  readonly maxIdle: number;
}

/** The connections of one client. Each is opened on first use and closed after an idle timeout. */
export class MemberConnections<Connection extends Closable> {
  readonly #clock: Clock;
  readonly #pool: IdlePool;
  readonly #connector: Connector<Connection>;
  readonly #entries = new Map<string, PoolEntry<Connection>>();
  #closed = false;

  constructor(clock: Clock, pool: IdlePool, connector: Connector<Connection>) {
    this.#clock = clock;
    this.#pool = pool;
    this.#connector = connector;
  }

  /**
   * Runs `work` with the member's connection, which then stays open for at least `keepOpenMs` unless the pool is full.
   */
  async use<T>(
    endpoint: AddressedEndpoint,
    keepOpenMs: number,
    work: (connection: Connection) => Promise<T>,
  ): Promise<T> {
    const key = this.#connector.getKey(endpoint);
    const entry = this.#entries.get(key) ?? this.#add(key, endpoint);
    entry.keepOpenUntilMs = Math.max(entry.keepOpenUntilMs, this.#clock.now() + keepOpenMs);
    entry.activeCalls += 1;
    entry.cancelIdleTimer();
    this.#pool.idle.delete(entry);
    try {
      return await work(entry.connection);
    } finally {
      entry.activeCalls -= 1;
      if (entry.activeCalls === 0) this.#release(entry);
    }
  }

  /** Closes the idle connections now, and the others when their work has ended. */
  close(): void {
    this.#closed = true;
    for (const entry of this.#entries.values()) if (entry.activeCalls === 0) entry.close();
  }

  #add(key: string, endpoint: AddressedEndpoint): PoolEntry<Connection> {
    const entry: PoolEntry<Connection> = {
      connection: this.#connector.open(endpoint),
      activeCalls: 0,
      keepOpenUntilMs: 0,
      cancelIdleTimer: () => undefined,
      close: () => {
        entry.cancelIdleTimer();
        entry.connection.close();
        this.#entries.delete(key);
        this.#pool.idle.delete(entry);
      },
    };
    this.#entries.set(key, entry);
    return entry;
  }

  #release(entry: PoolEntry): void {
    const { idle, maxIdle } = this.#pool;
    const idleMs = entry.keepOpenUntilMs - this.#clock.now();
    if (this.#closed || idleMs <= 0) return entry.close();
    entry.cancelIdleTimer = this.#clock.afterUnref(idleMs, entry.close);
    const [oldest] = idle.add(entry);
    if (idle.size > maxIdle) oldest?.close();
  }
}
