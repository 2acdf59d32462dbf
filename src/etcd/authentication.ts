import { InterceptingCall } from '@grpc/grpc-js';
import type { Clock } from '../concurrency/clock.ts';
import type { Cause } from '../decision/cause.ts';
import { buildErrorFailure, getEtcdError, toCause, type Failure, type Outcome } from './failure.ts';
import {
  createRequestWindow,
  type Interceptor,
  type MemberConnection,
  type MemberRequest,
  type RequestWindow,
} from './member-connection.ts';
import type { ConnectionSettings, PasswordResult } from './types.ts';

type Credentials = NonNullable<ConnectionSettings['auth']>;

/** The part of a connection to one member that authentication needs. */
export type Requester = Pick<MemberConnection, 'request'>;

// A login costs etcd 0.1 s of CPU time and a write, which needs a quorum.
const LOGIN_TIMEOUT_MS = 5000;
// The attempts use the cached token, then a newer token, then a token issued by the member that is being asked.
const MAX_ATTEMPTS = 3;
// Learners accept the tokens that voters issue, but reject logins.
const LEARNER_ERROR = 'rpc not supported for learner';

/**
 * Sends the requests that some versions of etcd serve only to a logged-in user. It logs in only after a member has
 * rejected a request, because a login is a write, which needs a quorum, and many versions answer Status without a
 * login. The login of the etcd3 library is not used, because it opens a gRPC channel without our options.
 *
 * A token is stored as the gRPC interceptor that adds it to a request.
 */
export class Authentication {
  readonly #credentials: Credentials | null;
  readonly #clock: Clock;
  /** The login in flight at each member. */
  readonly #logins = new Map<Requester, Promise<Outcome<Interceptor>>>();
  /** The connection of each request in flight. To get a token for a learner, we log in over these connections. */
  readonly #activeConnections: Requester[] = [];
  /** The token that each member issued last. While a JWT key is rolled out, members reject each other's tokens. */
  readonly #tokenByIssuer = new WeakMap<Requester, Interceptor>();
  /** The members whose last request with a token timed out. */
  readonly #timedOut = new WeakSet<Requester>();
  /** The latest token from any member. It is sent to members that have not issued a token themselves. */
  #latestToken: Interceptor | null = null;

  constructor(credentials: Credentials | null, clock: Clock) {
    this.#credentials = credentials;
    this.#clock = clock;
  }

  /**
   * Sends the request, and logs in if necessary. Calls `onRejection` before each retry, so that the caller knows that
   * the member has answered even if the retry times out.
   */
  async request<T>(
    connection: Requester,
    request: MemberRequest<T>,
    window: RequestWindow,
    onRejection: (failure: Failure) => void,
  ): Promise<Outcome<T>> {
    this.#activeConnections.push(connection);
    try {
      return await this.#request(connection, request, window, onRejection);
    } finally {
      this.#activeConnections.splice(this.#activeConnections.indexOf(connection), 1);
    }
  }

  async #request<T>(
    connection: Requester,
    request: MemberRequest<T>,
    window: RequestWindow,
    onRejection: (failure: Failure) => void,
  ): Promise<Outcome<T>> {
    // With `--auth-token=simple`, a token contains a raft index, and a member answers only once it has reached that
    // index. A reinstalled cluster may never reach the index of an old token. So after a timeout, send the request
    // without the token to see whether the member is alive.
    let token = this.#timedOut.has(connection) ? null : this.#getToken(connection);
    for (let attempt = 1; ; attempt += 1) {
      const outcome = await connection.request(request, window, token);
      this.#recordTimeout(connection, token, outcome);
      if (outcome.ok || outcome.failure.kind !== 'error') return outcome;
      const { failure } = outcome;
      const credentials = attempt < MAX_ATTEMPTS && needsLogin(failure, token) ? this.#credentials : null;
      if (credentials === null) {
        return {
          ok: false,
          failure: { ...failure, cause: this.#explainRejection(failure.cause, request) },
        };
      }
      onRejection(failure);
      const renewed = await this.#renew(connection, token, credentials, attempt);
      if (!renewed.ok) return renewed;
      token = renewed.value;
    }
  }

  #getToken(connection: Requester): Interceptor | null {
    return this.#tokenByIssuer.get(connection) ?? this.#latestToken;
  }

  #recordTimeout(connection: Requester, token: Interceptor | null, outcome: Outcome<unknown>): void {
    if (token === null) return;
    if (!outcome.ok && outcome.failure.kind === 'timeout') this.#timedOut.add(connection);
    else this.#timedOut.delete(connection);
  }

  #explainRejection(cause: Cause, { method }: MemberRequest<unknown>): Cause {
    const user = this.#credentials && getDisplayName(this.#credentials);
    switch (getEtcdError(cause)) {
      case 'user name is empty':
        return user === null ? { kind: 'UserMissing', method, user } : cause;
      case 'user name not found':
        return { kind: 'UserUnknown', method, user };
      case 'permission denied':
        return { kind: 'RoleMissing', method, user };
      default:
        return cause;
    }
  }

  /** Returns the token for the next attempt: a different cached token if there is one, or else a new one. */
  async #renew(
    connection: Requester,
    rejectedToken: Interceptor | null,
    credentials: Credentials,
    attempt: number,
  ): Promise<Outcome<Interceptor>> {
    // The cached token may have caused the timeout, so log in again. Don't wait for the login here: it hangs without a
    // quorum, and the cached token may still be valid.
    if (this.#timedOut.has(connection)) void this.#logIn(connection, credentials);
    if (this.#tokenByIssuer.get(connection) === rejectedToken) this.#tokenByIssuer.delete(connection);
    // The last attempt needs the member's own token: the member might be the only one with a new JWT key.
    const token = attempt === 1 ? this.#getToken(connection) : this.#tokenByIssuer.get(connection);
    if (token && token !== rejectedToken) return { ok: true, value: token };
    const loginOutcome = await this.#logIn(connection, credentials);
    if (loginOutcome.ok || !isLoginAtLearner(loginOutcome.failure)) return loginOutcome;
    const latest = this.#latestToken;
    if (latest !== null && latest !== rejectedToken) return { ok: true, value: latest };
    return this.#logInElsewhere(connection, credentials).catch(() => loginOutcome);
  }

  /** Logs in at the other members that have a request in flight. Rejects if all these logins fail. */
  #logInElsewhere(learner: Requester, credentials: Credentials): Promise<Outcome<Interceptor>> {
    const others = new Set(this.#activeConnections.filter((other) => other !== learner));
    const logins = [...others].map(async (other) => {
      const outcome = await this.#logIn(other, credentials);
      if (!outcome.ok) throw new Error('the login failed');
      return outcome;
    });
    return Promise.any(logins);
  }

  /** Logs in, or joins the login in flight at this member. A hung login does not delay those at other members. */
  #logIn(connection: Requester, credentials: Credentials): Promise<Outcome<Interceptor>> {
    const running = this.#logins.get(connection);
    if (running !== undefined) return running;
    const login = this.#authenticate(connection, credentials).finally(() => {
      this.#logins.delete(connection);
    });
    this.#logins.set(connection, login);
    return login;
  }

  async #authenticate(connection: Requester, credentials: Credentials): Promise<Outcome<Interceptor>> {
    const window = createRequestWindow(this.#clock, this.#clock.now() + LOGIN_TIMEOUT_MS);
    const outcome = await connection.request(buildLoginRequest(credentials), window, null);
    if (!outcome.ok) return { ok: false, failure: toLoginFailure(getDisplayName(credentials), outcome.failure) };
    const token = createTokenInterceptor(outcome.value.token);
    this.#tokenByIssuer.set(connection, token);
    this.#latestToken = token;
    return { ok: true, value: token };
  }
}

export function buildLoginRequest({ username, password }: Credentials): MemberRequest<{ readonly token: string }> {
  return { method: null, send: (client, options) => client.auth.authenticate({ name: username, password }, options) };
}

/** Returns what the outcome of a login shows about the password. */
export function toPasswordResult(login: Outcome<unknown>): PasswordResult {
  if (login.ok) return 'accepted';
  const error = getEtcdError(login.failure.cause);
  if (error === 'authentication is not enabled') return 'accepted';
  return error?.includes('authentication failed') ? 'rejected' : 'unknown';
}

function getDisplayName({ username, shownAs = username }: Credentials): string {
  return shownAs;
}

/**
 * Builds the failure of a login. It is always `error`, never a timeout or `unreachable`, because the member has
 * just answered a request.
 */
function toLoginFailure(user: string, failure: Failure): Failure {
  const cause = toCause(failure, LOGIN_TIMEOUT_MS);
  return buildErrorFailure({ kind: 'LoginFailed', user, cause });
}

function isLoginAtLearner({ cause }: Failure): boolean {
  return cause.kind === 'LoginFailed' && getEtcdError(cause.cause) === LEARNER_ERROR;
}

/** True if a new token could overcome the failure. */
function needsLogin(failure: Failure, token: Interceptor | null): boolean {
  switch (getEtcdError(failure.cause)) {
    case 'user name is empty':
    case 'invalid auth token':
    case 'revision of auth store is old':
    case 'auth: revision in header is old':
      return true;
    // Without a token, etcd uses the client certificate's common name as the user name.
    case 'user name not found':
    case 'permission denied':
      return token === null;
    default:
      return false;
  }
}

/** Adds a token to requests. grpc-js' own call credentials require TLS, but etcd accepts tokens without it. */
function createTokenInterceptor(token: string): Interceptor {
  return (options, nextCall) =>
    new InterceptingCall(nextCall(options), {
      start(metadata, listener, next) {
        metadata.set('token', token);
        next(metadata, listener);
      },
    });
}
