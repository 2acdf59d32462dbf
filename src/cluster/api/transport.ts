import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import { onAbort, unlessAborted } from '../../sharing/abort.ts';
import { Semaphore } from '../../sharing/semaphore.ts';
import { errorCode } from '../../text/error.ts';
import { noAnswer, unreachable, type ApiReply, type ApiAction } from './api-failure.ts';
import { ApiError } from './api.ts';
import type { ApiCredentials, CredentialSource } from './credentials.ts';

/** Query parameters. Undefined values are left out. */
export type Query = Readonly<Record<string, string | undefined>>;

/** One HTTP request. The action determines its method and path. */
export interface Call extends ApiAction {
  /** If set, this path is fetched with GET instead, and the action only appears in error messages. */
  readonly path?: string;
  readonly query?: Query;
  readonly body?: unknown;
  /** Defaults to JSON, or to a JSON merge patch for PATCH. */
  readonly contentType?: string | undefined;
  /** Defaults to plain JSON. */
  readonly accept?: string | undefined;
}

const METHODS = {
  get: 'GET',
  list: 'GET',
  watch: 'GET',
  create: 'POST',
  update: 'PUT',
  patch: 'PATCH',
  delete: 'DELETE',
} as const satisfies Record<ApiAction['verb'], string>;

/** The deadline of an API call, covering all its requests and retries. */
export interface CallDeadline {
  /** Aborts with an ApiError. */
  readonly signal: AbortSignal;
  /** On the clock of `performance.now()`. */
  readonly atMs: number;
}

/** The error codes of an established connection that was closed. */
const BROKEN = new Set(['ECONNRESET', 'EPIPE']);
const RETRY_MS = 100;
const FAIL_FAST_WAIT_MS = 1_000;

/**
 * The limit on concurrent requests. In a burst, a TLS handshake for each request would cost more than waiting for
 * a free connection.
 */
const MOST_AT_ONCE = 32;

/**
 * Sends requests over pooled connections. Rejects only with ApiErrors; an HTTP error status is returned as a
 * response.
 */
export class Transport {
  readonly #credentials: CredentialSource;
  /** The server's URL without credentials or a trailing slash. */
  readonly #server: string;
  readonly #closed = new AbortController();
  readonly #slots = new Semaphore(MOST_AT_ONCE);
  #longestWaitMs = Infinity;

  constructor(credentials: CredentialSource) {
    const { origin, pathname } = new URL(credentials.config.server);
    this.#credentials = credentials;
    this.#server = `${origin}${pathname}`.replace(/\/+$/, '');
  }

  /** Stops retrying when Retry-After is a second or more, and returns that response instead. */
  failFast(): void {
    this.#longestWaitMs = FAIL_FAST_WAIT_MS;
  }

  /** Aborts on `close`, with an ApiError as its reason. */
  get closing(): AbortSignal {
    return this.#closed.signal;
  }

  /** Runs `work` with a deadline. Its signal aborts on timeout, on `close`, and when `stop` aborts. */
  async within<T>(
    action: ApiAction,
    withinMs: number,
    work: (deadline: CallDeadline) => Promise<T>,
    stop: AbortSignal = this.closing,
  ): Promise<T> {
    const ms = Math.max(0, Math.round(withinMs));
    const controller = new AbortController();
    const forget = onAbort([this.closing, stop], (reason) => controller.abort(reason));
    const timer = setTimeout(() => controller.abort(noAnswer(action, ms)), ms);
    // A nearby server could answer before a timer of 0 ms fires.
    if (ms === 0) controller.abort(noAnswer(action, ms));
    try {
      return await work({ signal: controller.signal, atMs: performance.now() + ms });
    } finally {
      clearTimeout(timer);
      forget();
    }
  }

  /**
   * Sends a request and reads the whole response. Retries once if that is safe and may help: after Retry-After,
   * after a transient failure of a GET, or with refreshed credentials.
   */
  async exchange(call: Call, deadline: CallDeadline): Promise<ApiReply> {
    const first = await this.#attempt(call, deadline).catch((error: unknown) => {
      if (!brokeHarmlessly(call, error)) throw error;
      this.#credentials.dropIdle();
      return null;
    });
    if (first !== null) {
      const waitMs = retryAfterMs(call, first);
      const most = Math.min(this.#longestWaitMs, deadline.atMs - performance.now());
      if (waitMs === null || waitMs >= most) return first;
      const { signal } = deadline;
      await delay(waitMs, undefined, { signal }).catch(() => signal.throwIfAborted());
    }
    return this.#attempt(call, deadline);
  }

  /** Sends a request once and passes the response to `read`. Any failure becomes an ApiError. */
  async open<T>(
    call: Call,
    signal: AbortSignal,
    read: (response: IncomingMessage) => Promise<T>,
  ): Promise<T> {
    try {
      return await read(await this.#open(call, signal));
    } catch (error) {
      signal.throwIfAborted();
      throw this.failure(call, error);
    }
  }

  /**
   * Converts a network error to an ApiError. It names both the server and the proxy, since either may be
   * unreachable.
   */
  failure(action: ApiAction, error: unknown): ApiError {
    if (error instanceof ApiError) return error;
    const { proxy } = this.#credentials.config;
    const { protocol, host } = new URL(proxy ?? this.#server);
    const through = proxy === null ? '' : ` through the proxy ${protocol}//${host}`;
    return unreachable(action, `${this.#server}${through}`, error);
  }

  close(): void {
    this.#closed.abort(new ApiError('unreachable', 'the connection to the API server was closed'));
    this.#credentials.close();
  }

  async #open(call: Call, signal: AbortSignal): Promise<IncomingMessage> {
    const credentials = await unlessAborted(this.#credentials.current(), signal);
    const response = await this.#send(call, credentials, signal);
    if (response.statusCode !== 401) return response;
    let others: ApiCredentials | null = credentials;
    try {
      others = await unlessAborted(this.#credentials.insteadOf(credentials), signal);
    } finally {
      if (others !== null) response.destroy();
    }
    return others === null ? response : this.#send(call, others, signal);
  }

  async #attempt(call: Call, deadline: CallDeadline): Promise<ApiReply> {
    await this.#slots.acquire(deadline.signal);
    try {
      return await this.open(call, deadline.signal, readAnswer);
    } catch (error) {
      if (deadline.signal.aborted) this.#credentials.dropIdle();
      throw error;
    } finally {
      this.#slots.release();
    }
  }

  #send(call: Call, credentials: ApiCredentials, signal: AbortSignal): Promise<IncomingMessage> {
    const { agent, auth, headers } = credentials;
    const { accept = 'application/json' } = call;
    const method = methodOf(call);
    const usual = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const body = call.body === undefined ? undefined : JSON.stringify(call.body);
    const server = new URL(this.#server);
    const make = server.protocol === 'http:' ? httpRequest : httpsRequest;
    const request = make(server, {
      agent,
      auth,
      method,
      // Pass the path separately: a URL would normalise an object named `..` away.
      path: `${server.pathname.replace(/\/$/, '')}${pathOf(call)}`,
      headers: {
        ...headers,
        accept,
        'user-agent': 'etcd-guard',
        // Node sends no length for a DELETE, and the server would then parse the body as the next request.
        ...(body !== undefined && {
          'content-type': call.contentType ?? usual,
          'content-length': Buffer.byteLength(body),
        }),
      },
    });
    return new Promise((resolve, reject) => {
      // The request's own `signal` option has no effect while a proxy agent is still connecting.
      const forget = onAbort([signal], (reason) => {
        reject(reason);
        request.destroy();
      });
      request.on('error', reject);
      request.on('close', forget);
      request.on('response', (response) => {
        // Without a listener, an error before the response is read would crash the process.
        response.on('error', () => undefined);
        resolve(response);
      });
      request.end(body);
    });
  }
}

export function methodOf({ verb, path }: Call): string {
  return path === undefined ? METHODS[verb] : 'GET';
}

/** Returns the path and query of a request, relative to the server's URL. */
export function pathOf(call: Call): string {
  const { path = pathTo(call), query = {} } = call;
  const given = Object.entries(query).filter(
    (one): one is [string, string] => one[1] !== undefined,
  );
  return given.length === 0 ? path : `${path}?${new URLSearchParams(given).toString()}`;
}

function pathTo({ resource, name, subresource }: ApiAction): string {
  const { prefix, plural, namespace } = resource;
  const place = namespace === null ? [] : ['namespaces', encodeURIComponent(namespace)];
  const which = name === undefined ? [] : [encodeURIComponent(name)];
  return [prefix, ...place, plural, ...which, ...(subresource ? [subresource] : [])].join('/');
}

/** True if a GET failed because the server closed a pooled connection just as the request was sent. */
function brokeHarmlessly(call: Call, error: unknown): boolean {
  return (
    methodOf(call) === 'GET' && error instanceof ApiError && BROKEN.has(errorCode(error.cause))
  );
}

export async function readAnswer(response: IncomingMessage): Promise<ApiReply> {
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) text += String(chunk);
  return { status: response.statusCode ?? 0, headers: response.headers, text };
}

/** Returns the delay before a retry, or null if the request should not be retried. */
function retryAfterMs(call: Call, { status, headers }: ApiReply): number | null {
  const seconds = Number(headers['retry-after'] ?? Number.NaN);
  // A 429 means that nothing was done, so any method is safe to retry.
  if (status === 429) return seconds >= 0 ? seconds * 1_000 : null;
  if (status < 500 || methodOf(call) !== 'GET') return null;
  return seconds >= 0 ? seconds * 1_000 : RETRY_MS * (1 + Math.random());
}
