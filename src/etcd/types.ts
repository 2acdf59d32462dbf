import type { MemberId } from '../decision/member-id.ts';
import type { Answer, ProofAnswer } from '../decision/situation.ts';
import type { Cause } from '../decision/cause.ts';
import { describeCause } from '../decision/messages/causes.ts';
import { ExpectedError } from '../text/error.ts';

// The interface of the etcd client, as the rest of etcd-guard uses it.

/** Where the member of one pod can be reached. */
export interface MemberEndpoint {
  readonly pod: string;
  /** host:port, or null if the pod has no address yet. The member then counts as silent. */
  readonly address: string | null;
  /** Further addresses at which the member may serve its metrics. The etcd client ignores them. */
  readonly otherAddresses?: readonly string[];
  /** The pod's DNS names, if known. The member's certificate may be issued for one of them instead of the address. */
  readonly dnsNames?: readonly string[];
}

/** The TLS settings and credentials for one cluster. The fields hold the values themselves, not file names. */
export interface ConnectionSettings {
  readonly tls: TlsSettings | null;
  readonly auth: {
    readonly username: string;
    readonly password: string;
    /** The text that messages show instead of the user name, if the name must stay secret. */
    readonly shownAs?: string;
  } | null;
}

/** PEM contents, and the name that members' certificates are checked against. */
export interface TlsSettings {
  readonly ca: Buffer | null;
  readonly cert: Buffer | null;
  readonly key: Buffer | null;
  /** `{pod}` stands for the pod's name. If null, the endpoint's DNS names and the host of its address are accepted. */
  readonly serverName: string | null;
  /** If true, any certificate is accepted. */
  readonly insecureSkipVerify?: boolean;
}

export interface RoundOptions {
  /** How long the connections should stay open for reuse, at least. Defaults to `IDLE_TIMEOUT_MS`. */
  readonly keepOpenMs?: number;
}

/**
 * How long a connection has to stay open to last from one periodic status check to the next: up to two seconds of
 * waiting for a silent member, and one second until the next poll.
 */
export const UNTIL_NEXT_POLL_MS = 3_500;

/** Queries all endpoints concurrently, and returns their answers by pod name. */
export type RunRound<A> = (
  endpoints: readonly MemberEndpoint[],
  timeoutMs: number,
  options?: RoundOptions,
) => Promise<ReadonlyMap<string, A>>;

/**
 * The client for one etcd cluster. `ask` and `prove` return the answers by pod name. They do not reject: if a request
 * to a member fails, the failure is that member's answer.
 */
export interface EtcdCluster {
  /**
   * Sends Status and MemberList to all endpoints concurrently. Concurrent calls for the same endpoints may share
   * one round, but a call never gets the result of a round that began before the call. A member that has not answered
   * `timeoutMs` after the round began is silent. The round may first have to wait for other rounds, so callers must
   * enforce their own deadlines.
   */
  ask(
    endpoints: readonly MemberEndpoint[],
    timeoutMs: number,
    options?: RoundOptions,
  ): Promise<ReadonlyMap<string, Answer>>;

  /** Has each endpoint serve a linearizable read, and then asks for its Status. Rounds are shared as in `ask`. */
  prove(
    endpoints: readonly MemberEndpoint[],
    timeoutMs: number,
    options?: RoundOptions,
  ): Promise<ReadonlyMap<string, ProofAnswer>>;

  /** Asks the leader to transfer the leadership. Rejects with an EtcdRequestError. */
  moveLeader(leader: MemberEndpoint, to: MemberId, timeoutMs: number): Promise<void>;

  /** Logs in at this member, and discards the token. Never rejects. Absent if the client has no password. */
  readonly checkPassword?: (member: MemberEndpoint, timeoutMs: number) => Promise<PasswordResult>;

  /** Closes all connections once the requests in flight have ended. */
  close(): void;
}

/** An etcd cluster with authentication off counts as accepting any password. */
export type PasswordResult = 'accepted' | 'rejected' | 'unknown';

/** What Kubernetes knows of a cluster that etcd's metrics lack. */
export interface MetricsHints {
  /** All pods of the cluster. A round may skip some of them. */
  readonly pods: readonly string[];
  /** The pod in which each member last ran. */
  readonly lastPods: ReadonlyMap<MemberId, string>;
  /** Returns how many members the cluster should have. Never rejects. */
  readonly readSize: (timeoutMs: number) => Promise<number>;
}

/** Returns an EtcdCluster that reads /metrics and /health at the endpoints that it is given. */
export type AskByMetrics = (hints: MetricsHints) => EtcdCluster;

export interface KeyCount {
  readonly revision: bigint;
  readonly keys: bigint;
}

/**
 * The requests of `etcd-guard replace`. The server knows its client only as an EtcdCluster. Each request is sent once,
 * and a failure says nothing about whether etcd has carried it out.
 */
export interface EtcdAdministration {
  /** Counts the keys in the member's own copy. */
  countKeys(member: MemberEndpoint, timeoutMs: number): Promise<Result<KeyCount>>;
  /** Lists etcd's users, which changes nothing, and requires the role root as a change of the members does. */
  checkRoot(member: MemberEndpoint, timeoutMs: number): Promise<Result<unknown>>;
  removeMember(via: MemberEndpoint, id: MemberId, timeoutMs: number): Promise<Result<unknown>>;
  addMember(via: MemberEndpoint, peerUrls: readonly string[], timeoutMs: number): Promise<Result<unknown>>;
}

export type Result<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly cause: Cause };

/** A failed request to etcd. The message is shown to users. */
export class EtcdRequestError extends ExpectedError {
  override readonly name = 'EtcdRequestError';
  readonly code: 'timeout' | 'unreachable' | 'unsupported' | 'error';

  constructor(code: EtcdRequestError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

export function buildMoveLeaderError(code: EtcdRequestError['code'], pod: string, cause: Cause) {
  return new EtcdRequestError(
    cause.kind === 'Unimplemented' ? 'unsupported' : code,
    `MoveLeader at ${pod}: ${describeCause(cause)}`,
  );
}

/** The requests that `etcdguard_etcd_request_duration_seconds` counts. */
export type EtcdMethod = 'Status' | 'MemberList' | 'Range' | 'MoveLeader' | 'Alarm' | 'Metrics' | 'Health';

/** An observer that is notified when a request to etcd has ended. */
export interface EtcdRequestObserver {
  observeEtcdRequest(
    method: EtcdMethod,
    outcome: 'ok' | 'error' | 'timeout',
    seconds: number,
    /** host:port of the member. */
    address: string,
  ): void;
}
