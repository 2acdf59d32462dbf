import { MemberConnection, type ConnectionContext } from './member-connection.ts';
import type { MemberEndpoint } from './types.ts';
import type { MemberTarget } from './session.ts';

interface PoolEntry {
  readonly connection: MemberConnection;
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

/** The connections of one cluster, by address. Each is opened on first use and closed after an idle timeout. */
export class MemberConnections {
  readonly #context: ConnectionContext;
  readonly #pool: IdlePool;
  readonly #entries = new Map<string, PoolEntry>();
  #closed = false;

  constructor(context: ConnectionContext, pool: IdlePool) {
    this.#context = context;
    this.#pool = pool;
  }

  /**
   * Runs `work` with the member's connection, which then stays open for at least `keepOpenMs` unless the pool is full.
   */
  async use<T>(
    { pod, address, dnsNames = [] }: MemberEndpoint & { readonly address: string },
    keepOpenMs: number,
    work: (connection: MemberConnection) => Promise<T>,
  ): Promise<T> {
    const serverName = this.#context.tls?.serverName?.replaceAll('{pod}', pod) ?? null;
    const key = `${address} ${serverName ?? dnsNames[0] ?? ''}`;
    const entry = this.#entries.get(key) ?? this.#add(key, { address, serverName, dnsNames });
    entry.keepOpenUntilMs = Math.max(entry.keepOpenUntilMs, this.#context.clock.now() + keepOpenMs);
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

  #add(key: string, target: MemberTarget): PoolEntry {
    const entry: PoolEntry = {
      connection: new MemberConnection(target, this.#context),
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
    const { clock } = this.#context;
    const { idle, maxIdle } = this.#pool;
    const idleMs = entry.keepOpenUntilMs - clock.now();
    if (this.#closed || idleMs <= 0) return entry.close();
    entry.cancelIdleTimer = clock.afterUnref(idleMs, entry.close);
    const [oldest] = idle.add(entry);
    if (idle.size > maxIdle) oldest?.close();
  }
}
