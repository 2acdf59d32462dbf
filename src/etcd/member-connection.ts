import { isIP } from 'node:net';
import { InterceptingCall, status as GrpcCode, type StatusObject } from '@grpc/grpc-js';
import type { Etcd3 } from 'etcd3';
import type { Clock } from '../concurrency/clock.ts';
import {
  buildErrorFailure,
  classifyError,
  classifyLookupError,
  classifyTlsError,
  TIMED_OUT,
  toOutcomeLabel,
  type Failure,
  type Outcome,
} from './failure.ts';
import type { Connector } from './member-connections.ts';
import type { EtcdMethod, EtcdRequestObserver, TlsSettings } from './types.ts';
import { buildClientOptions, parseHost, Session, type MemberTarget } from './session.ts';
import { getErrorMessage } from '../text/error.ts';

/** The options of a grpc-js call. etcd3 does not export the type. */
type CallOptions = NonNullable<Parameters<Etcd3['maintenance']['status']>[0]>;
export type Interceptor = NonNullable<CallOptions['interceptors']>[number];

/** One kind of request to a member. Requests whose `method` is null are not reported to the observer. */
export interface MemberRequest<T> {
  readonly method: EtcdMethod | null;
  send(client: Etcd3, options: CallOptions): Promise<T>;
}

/** The start and the deadline of a request. */
export interface RequestWindow {
  /** When the request began. A request that is lost on a connection opened after this time is not retried. */
  readonly sinceMs: number;
  /** The deadline. Like `sinceMs`, it is a time on the monotonic clock. */
  readonly untilMs: number;
  /** `untilMs` as wall-clock time, which grpc-js requires. */
  readonly wallClockDeadlineMs: number;
}

export function createRequestWindow(clock: Clock, untilMs: number): RequestWindow {
  const sinceMs = clock.now();
  return { sinceMs, untilMs, wallClockDeadlineMs: Date.now() + untilMs - sinceMs };
}

export interface ConnectionContext {
  readonly tls: TlsSettings | null;
  readonly clock: Clock;
  readonly observer: EtcdRequestObserver;
  /** Rejects unless the name resolves. */
  readonly lookup: (host: string) => Promise<unknown>;
}

/** Members at the same address share a connection only if their certificates are checked against the same name. */
export function createGrpcConnector(context: ConnectionContext): Connector<MemberConnection> {
  const getServerName = (pod: string) => context.tls?.serverName?.replaceAll('{pod}', pod) ?? null;
  return {
    getKey: ({ pod, address, dnsNames = [] }) => `${address} ${getServerName(pod) ?? dnsNames[0] ?? ''}`,
    open: ({ pod, address, dnsNames = [] }) =>
      new MemberConnection({ address, serverName: getServerName(pod), dnsNames }, context),
  };
}

// Allows one retry after a lost connection, and two more in case the replacement connections break too.
const MAX_ATTEMPTS = 4;
const INVALID_TOKEN = 'invalid auth token';

/**
 * A persistent connection to one member. It is replaced whenever a request is lost on it, because grpc-js reconnects
 * with a backoff, which would make a restarted member seem to be down.
 */
export class MemberConnection {
  readonly #target: MemberTarget;
  readonly #context: ConnectionContext;
  /** The current gRPC connection, or null if the next request has to open one. */
  #session: Session | null = null;
  #opening: Promise<Session | Failure> | null = null;
  #closed = false;

  constructor(target: MemberTarget, context: ConnectionContext) {
    this.#target = target;
    this.#context = context;
  }

  /** True while the host name is being looked up, in which case nothing has been sent yet. */
  get resolving(): boolean {
    return this.#opening !== null;
  }

  /**
   * Sends a request, with the auth token if there is one. Never rejects. Only a DNS look-up can outlast the deadline.
   */
  async request<T>(request: MemberRequest<T>, window: RequestWindow, token: Interceptor | null): Promise<Outcome<T>> {
    const outcome = await this.#sendWithRetries(request, window, token);
    if (this.#closed) this.discard();
    return outcome;
  }

  /** Closes the connection once the requests in flight have ended. */
  close(): void {
    this.#closed = true;
    this.discard();
  }

  /** Drops the current connection, so that the next request opens a new one. */
  discard(): void {
    const session = this.#session;
    this.#session = null;
    session?.retire();
  }

  async #sendWithRetries<T>(
    request: MemberRequest<T>,
    window: RequestWindow,
    token: Interceptor | null,
  ): Promise<Outcome<T>> {
    for (let attempt = 1; ; attempt += 1) {
      const session = this.#session ?? (await this.#open());
      if (!(session instanceof Session)) return { ok: false, failure: session };
      const outcome = await this.#send(session, request, window, token);
      if (outcome.ok || outcome.failure.connection === 'intact') return outcome;
      const retry = attempt < MAX_ATTEMPTS && shouldRetry(outcome.failure, session, window);
      if (this.#session === session) this.discard();
      if (!retry) return outcome;
    }
  }

  async #send<T>(
    session: Session,
    request: MemberRequest<T>,
    window: RequestWindow,
    token: Interceptor | null,
  ): Promise<Outcome<T>> {
    const { clock, observer, tls } = this.#context;
    const startMs = clock.now();
    if (startMs >= window.untilMs) return { ok: false, failure: TIMED_OUT };
    const interceptors = token === null ? [rewriteEtcdErrors] : [rewriteEtcdErrors, token];
    const options = { deadline: window.wallClockDeadlineMs, interceptors };
    let outcome: Outcome<T>;
    try {
      outcome = { ok: true, value: await session.run((client) => request.send(client, options)) };
    } catch (error) {
      outcome = {
        ok: false,
        failure: tls === null ? classifyError(error) : classifyTlsError(error),
      };
    }
    if (request.method !== null) {
      const seconds = (clock.now() - startMs) / 1000;
      observer.observeEtcdRequest(request.method, toOutcomeLabel(outcome), seconds, this.#target.address);
    }
    return outcome;
  }

  /**
   * Opens a session. The host name is resolved here before grpc-js resolves it, so that a failure has an error code.
   * Requests share a pending look-up. Otherwise, while DNS hangs, each round would block one more libuv thread.
   */
  #open(): Promise<Session | Failure> {
    const host = parseHost(this.#target.address);
    if (host === null) {
      return Promise.resolve(buildErrorFailure({ kind: 'InvalidAddress', text: this.#target.address }));
    }
    if (isIP(host) !== 0) return Promise.resolve(this.#connect());
    this.#opening ??= this.#lookUp(host).finally(() => {
      this.#opening = null;
    });
    return this.#opening;
  }

  async #lookUp(host: string): Promise<Session | Failure> {
    try {
      await this.#context.lookup(host);
    } catch (error) {
      return classifyLookupError(error);
    }
    return this.#session ?? this.#connect();
  }

  #connect(): Session | Failure {
    try {
      const { tls, clock } = this.#context;
      this.#session = new Session(buildClientOptions(this.#target, tls), clock);
      return this.#session;
    } catch (error) {
      return buildErrorFailure({ kind: 'InvalidTlsSettings', text: getErrorMessage(error) });
    }
  }
}

/** Keeps etcd3 from acting on the errors with which a member answers. */
const rewriteEtcdErrors: Interceptor = (options, nextCall) =>
  new InterceptingCall(nextCall(options), {
    start(metadata, _listener, next) {
      next(metadata, { onReceiveStatus: (status, report) => report(rewriteStatus(status)) });
    },
  });

function rewriteStatus(status: StatusObject): StatusObject {
  // Despite its type, `details` is undefined if the server sent a status without a message.
  const details: unknown = status.details;
  if (typeof details !== 'string') return status;
  // etcd3 would recognize the full text, `etcdserver: invalid auth token`, and repeat the call with the same token until
  // the deadline. A healthy member would then seem silent.
  if (details.includes(INVALID_TOKEN)) return { ...status, details: INVALID_TOKEN };
  // etcd3 closes the connection after codes such as UNAVAILABLE, with which a learner answers in every round.
  return details.startsWith('etcdserver: ') ? { ...status, code: GrpcCode.FAILED_PRECONDITION } : status;
}

function shouldRetry(failure: Failure, session: Session, window: RequestWindow): boolean {
  // After a timeout there is no time left for a retry.
  if (failure.kind === 'timeout') return false;
  // Retry if the request was never sent, or if it failed on an older connection, which may have gone stale while idle.
  return failure.connection === 'not-tried' || session.openedAtMs < window.sinceMs;
}
