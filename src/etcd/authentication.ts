import type { Clock } from '../sharing/clock.ts';
import type { Failure, Outcome } from './failure.ts';
import {
  requestWindow,
  type Interceptor,
  type MemberConnection,
  type MemberRequest,
  type RequestWindow,
} from './member-connection.ts';
import type { ConnectionSettings } from './port.ts';

type Credentials = NonNullable<ConnectionSettings['auth']>;

export type Requester = Pick<MemberConnection, 'request'>;

// Checking a password takes etcd 0.1 s of its processor, and a write that needs the quorum.
const AUTHENTICATE_MS = 5000;
// With the token at hand, then with a new one, then with one that this member issued itself.
const ATTEMPTS = 3;
// Learners take the tokens that voters issue, but refuse logins.
const NO_LOGIN_HERE = 'rpc not supported for learner';

/**
 * Sends requests that some versions of etcd want a user for. Authenticating is a write, which a
 * cluster without quorum cannot serve, while most versions give their status without one: so it is done
 * only when a member has refused without it. etcd3's own way uses a channel without our options.
 */
export class Authentication {
  readonly #credentials: Credentials | null;
  readonly #clock: Clock;
  readonly #running = new Map<Requester, Promise<Outcome<Interceptor>>>();
  /** The member of each request that is under way. */
  readonly #asked: Requester[] = [];
  /** Puts the latest token into a request. */
  #token: Interceptor | null = null;

  constructor(credentials: Credentials | null, clock: Clock) {
    this.#credentials = credentials;
    this.#clock = clock;
  }

  /** Tells onRefusal of a refusal that it tries to overcome: the member did answer, if only that. */
  async request<T>(
    connection: Requester,
    request: MemberRequest<T>,
    window: RequestWindow,
    onRefusal: (failure: Failure) => void,
  ): Promise<Outcome<T>> {
    this.#asked.push(connection);
    try {
      return await this.#request(connection, request, window, onRefusal);
    } finally {
      this.#asked.splice(this.#asked.indexOf(connection), 1);
    }
  }

  async #request<T>(
    connection: Requester,
    request: MemberRequest<T>,
    window: RequestWindow,
    onRefusal: (failure: Failure) => void,
  ): Promise<Outcome<T>> {
    for (let attempt = 1; ; attempt += 1) {
      const token = this.#token;
      const outcome = await connection.request(request, window, token);
      if (outcome.ok || outcome.failure.kind !== 'refused') return outcome;
      const { failure } = outcome;
      const credentials = attempt < ATTEMPTS && curable(failure, token) ? this.#credentials : null;
      if (credentials === null) {
        return { ok: false, failure: { ...failure, words: this.#words(failure.words, request) } };
      }
      onRefusal(failure);
      const renewed = await this.#renew(connection, token, credentials);
      if (!renewed.ok) return renewed;
    }
  }

  #words(refusal: string, { method }: MemberRequest<unknown>): string {
    if (refusal === 'user name is empty' && this.#credentials === null) {
      return `this etcd wants a user for ${method}, and none is configured (${refusal})`;
    }
    if (refusal === 'user name not found') {
      return this.#credentials === null
        ? `this etcd wants a user for ${method}: the client certificate's common name is not one, and no other is configured (${refusal})`
        : `this etcd has no user '${shownName(this.#credentials)}' (${refusal})`;
    }
    if (refusal !== 'permission denied') return refusal;
    const user =
      this.#credentials === null
        ? "the client certificate's user"
        : `user '${shownName(this.#credentials)}'`;
    return `${user} lacks the root role, which this etcd wants for ${method} (${refusal})`;
  }

  async #renew(
    connection: Requester,
    stale: Interceptor | null,
    credentials: Credentials,
  ): Promise<Outcome<Interceptor>> {
    const renewed = this.#otherThan(stale);
    if (renewed !== null) return renewed;
    const issued = await this.#logIn(connection, credentials);
    if (issued.ok || !issued.failure.words.endsWith(NO_LOGIN_HERE)) return issued;
    const another = this.#otherThan(stale);
    if (another !== null) return another;
    const others = new Set(this.#asked.filter((other) => other !== connection));
    const logIns = [...others].map(async (other) => {
      const outcome = await this.#logIn(other, credentials);
      if (!outcome.ok) throw new Error(outcome.failure.words);
      return outcome;
    });
    return Promise.any(logIns).catch(() => issued);
  }

  #otherThan(stale: Interceptor | null): Outcome<Interceptor> | null {
    if (this.#token === null || this.#token === stale) return null;
    return { ok: true, value: this.#token };
  }

  /** Logs in, once at a time for each member: one that cannot authenticate must not hold up the others. */
  #logIn(connection: Requester, credentials: Credentials): Promise<Outcome<Interceptor>> {
    const running = this.#running.get(connection);
    if (running !== undefined) return running;
    const begun = this.#authenticate(connection, credentials).finally(() => {
      this.#running.delete(connection);
    });
    this.#running.set(connection, begun);
    return begun;
  }

  async #authenticate(
    connection: Requester,
    credentials: Credentials,
  ): Promise<Outcome<Interceptor>> {
    const { username, password } = credentials;
    const window = requestWindow(this.#clock, this.#clock.now() + AUTHENTICATE_MS);
    const outcome = await connection.request(
      {
        method: null,
        send: (client, options) => client.auth.authenticate({ name: username, password }, options),
      },
      window,
      null,
    );
    if (!outcome.ok)
      return { ok: false, failure: failedToAuthenticate(shownName(credentials), outcome.failure) };
    this.#token = tokenOf(outcome.value.token);
    return { ok: true, value: this.#token };
  }
}

function shownName({ username, shownAs = username }: Credentials): string {
  return shownAs;
}

/** etcd had answered before it was asked to authenticate: whatever went wrong then, it is not silent. */
function failedToAuthenticate(username: string, failure: Failure): Failure {
  return {
    kind: 'refused',
    words: `authentication as '${username}' failed: ${failure.words}`,
    connection: 'fine',
  };
}

/** A token of this user would help; a right that the user lacks is not to be had. */
function curable(failure: Failure, token: Interceptor | null): boolean {
  switch (failure.words) {
    case 'user name is empty':
    case 'invalid auth token':
    case 'revision of auth store is old':
      return true;
    // Without a token etcd takes the client certificate's common name for the user's.
    case 'user name not found':
    case 'permission denied':
      return token === null;
    default:
      return false;
  }
}

/** Puts a token into requests. grpc-js' own call credentials are for TLS only, which etcd does not insist on. */
function tokenOf(value: string): Interceptor {
  return (options, nextCall) => {
    const call = nextCall(options);
    const start = call.start.bind(call);
    // Not call.start = …: a function assigned like that outlives its request (session.ts).
    Object.assign<typeof call, Pick<typeof call, 'start'>>(call, {
      start: (metadata, listener) => {
        metadata.set('token', value);
        start(metadata, listener);
      },
    });
    // Typed as grpc-js' own class, of which it uses nothing but the interface.
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion
    return call as ReturnType<Interceptor>;
  };
}
