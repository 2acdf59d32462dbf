import type { MemberId } from '../decision/member-id.ts';
import type { Answer, ProofAnswer } from '../decision/situation.ts';

export interface MemberEndpoint {
  readonly pod: string;
  /** host:port, or null while the pod has no address: it is silent then. */
  readonly address: string | null;
  /** In DNS: its certificate may have one of them instead of the address. Absent: none are known. */
  readonly dnsNames?: readonly string[];
}

/** How to reach the members of one cluster; file contents, already read. */
export interface ConnectionSettings {
  readonly tls: TlsSettings | null;
  readonly auth: {
    readonly username: string;
    readonly password: string;
    /** What messages have in place of the name, where that must not be shown. */
    readonly shownAs?: string;
  } | null;
}

/** PEM contents, and the name that members' certificates are checked against. */
export interface TlsSettings {
  readonly ca: Buffer | null;
  readonly cert: Buffer | null;
  readonly key: Buffer | null;
  /** `{pod}` stands for the pod's name; null: a name of the endpoint in DNS, or the host of its address. */
  readonly serverName: string | null;
  /** Any certificate is accepted. */
  readonly insecureSkipVerify?: boolean;
}

export interface RoundOptions {
  /** Milliseconds from now for which the connections stay open at least; absent: as for reviews. */
  readonly keepMs?: number;
}

/**
 * Spares a watched status a new connection for each look, also where a silent member is waited for: two
 * seconds, and one until the next look.
 */
export const UNTIL_NEXT_LOOK_MS = 3_500;

/** What the guard asks of one etcd cluster. No method rejects because of a member that fails. */
export interface EtcdCluster {
  /**
   * Status and MemberList of every endpoint, side by side. Calls that wait at the same time and
   * name the same endpoints share one round; a round that began before the call never answers it.
   * A member that has not answered `withinMs` after the round began is silent. The round may have to
   * wait for others first, so a caller with a deadline keeps it itself.
   */
  ask(
    endpoints: readonly MemberEndpoint[],
    withinMs: number,
    options?: RoundOptions,
  ): Promise<ReadonlyMap<string, Answer>>;

  /** A linearizable read served by each endpoint itself, then its Status. Shared like `ask`. */
  prove(
    endpoints: readonly MemberEndpoint[],
    withinMs: number,
  ): Promise<ReadonlyMap<string, ProofAnswer>>;

  /** Moves leadership, by a request to the leader's own endpoint; rejects with an EtcdRequestError. */
  moveLeader(leader: MemberEndpoint, to: MemberId, withinMs: number): Promise<void>;

  /** Lets running requests end, then closes all connections. */
  close(): void;
}

/** A request to etcd that failed, in words fit for an operator. */
export class EtcdRequestError extends Error {
  override readonly name = 'EtcdRequestError';
  readonly code: 'timeout' | 'unreachable' | 'refused';

  constructor(code: EtcdRequestError['code'], message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }
}

/** The requests that `etcdguard_etcd_request_duration_seconds` counts. */
export type EtcdMethod = 'Status' | 'MemberList' | 'Range' | 'MoveLeader' | 'Alarm';

/** Hears of every request to etcd, once it has ended. */
export interface EtcdRequestObserver {
  etcdRequest(
    method: EtcdMethod,
    outcome: 'ok' | 'error' | 'timeout',
    seconds: number,
    /** host:port of the member. */
    address: string,
  ): void;
}
