import { MemberConnection, type ConnectionContext } from './member-connection.ts';
import type { MemberEndpoint } from './port.ts';
import type { MemberTarget } from './session.ts';

interface KeptConnection {
  readonly connection: MemberConnection;
  readonly close: () => void;
  users: number;
  untilMs: number;
  cancelTimer: () => void;
}

/** The idle connections of all clusters, least recently used first, and their maximum number. */
export interface IdlePool {
  readonly idle: Set<KeptConnection>;
  readonly most: number;
}

/** The connections of one cluster, by address. Each is opened on first use and closed after an idle timeout. */
export class MemberConnections {
  readonly #context: ConnectionContext;
  readonly #pool: IdlePool;
  readonly #kept = new Map<string, KeptConnection>();
  #closed = false;

  constructor(context: ConnectionContext, pool: IdlePool) {
    this.#context = context;
    this.#pool = pool;
  }

  /** Runs `work` with the member's connection, which then stays open for at least `keepMs` unless the pool is full. */
  async use<T>(
    { pod, address, dnsNames = [] }: MemberEndpoint & { readonly address: string },
    keepMs: number,
    work: (connection: MemberConnection) => Promise<T>,
  ): Promise<T> {
    const serverName = this.#context.tls?.serverName?.replaceAll('{pod}', pod) ?? null;
    const key = `${address} ${serverName ?? dnsNames[0] ?? ''}`;
    const kept = this.#kept.get(key) ?? this.#add(key, { address, serverName, dnsNames });
    kept.untilMs = Math.max(kept.untilMs, this.#context.clock.now() + keepMs);
    kept.users += 1;
    kept.cancelTimer();
    this.#pool.idle.delete(kept);
    try {
      return await work(kept.connection);
    } finally {
      kept.users -= 1;
      if (kept.users === 0) this.#putBack(kept);
    }
  }

  /** Closes the idle connections now, and the others when their work has ended. */
  close(): void {
    this.#closed = true;
    for (const kept of this.#kept.values()) if (kept.users === 0) kept.close();
  }

  #add(key: string, target: MemberTarget): KeptConnection {
    const kept: KeptConnection = {
      connection: new MemberConnection(target, this.#context),
      users: 0,
      untilMs: 0,
      cancelTimer: () => undefined,
      close: () => {
        kept.cancelTimer();
        kept.connection.close();
        this.#kept.delete(key);
        this.#pool.idle.delete(kept);
      },
    };
    this.#kept.set(key, kept);
    return kept;
  }

  #putBack(kept: KeptConnection): void {
    const { clock } = this.#context;
    const { idle, most } = this.#pool;
    const idleMs = kept.untilMs - clock.now();
    if (this.#closed || idleMs <= 0) return kept.close();
    kept.cancelTimer = clock.afterIdle(idleMs, kept.close);
    const [oldest] = idle.add(kept);
    if (idle.size > most) oldest?.close();
  }
}
