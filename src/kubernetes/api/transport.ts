import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { pipeline } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { createGunzip } from 'node:zlib';
import { onAbort, raceWithSignal } from '../../concurrency/abort.ts';
import { Semaphore } from '../../concurrency/semaphore.ts';
import { getErrorCode } from '../../text/error.ts';
import {
  buildTimeoutError,
  buildSlowLoginError,
  buildUnreachableError,
  type ApiReply,
  type ApiAction,
} from './api-failure.ts';
import { ApiError } from './api.ts';
import type { ApiCredentials, CredentialSource } from './credentials.ts';

/** Query parameters. Undefined values are left out. */
export type Query = Readonly<Record<string, string | undefined>>;

/** One HTTP request to the API server. The fields of ApiAction determine its method and path. */
export interface Call extends ApiAction {
  /** If set, this path is fetched with GET instead, and the fields of ApiAction are used only in error messages. */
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

/** The settings of a command, such as kubectl's `--request-timeout` and `-v`. */
export interface RequestSettings {
  /** Asks for lists in gzip, for slow links. Near the API server, that would only cost CPU time. */
  readonly compressesLists?: boolean;
  /** Replaces the timeout of a read. It only shortens that of a write: a reservation could expire meanwhile. */
  readonly requestTimeoutMs?: number | undefined;
  /** Gets a line for each response. */
  readonly log?: ((line: string) => void) | undefined;
}

/** The error codes of an established connection that was closed. */
const CONNECTION_CLOSED_CODES = new Set(['ECONNRESET', 'EPIPE']);
/** Keeps the timer of a call that had almost expired from spinning during a login. */
const MIN_EXTENSION_MS = 100;
const RETRY_DELAY_MS = 100;
const FAIL_FAST_MAX_RETRY_DELAY_MS = 1_000;

/**
 * The limit on concurrent requests. In a burst, a TLS handshake for each request would cost more than waiting for
 * a free connection.
 */
const MAX_CONCURRENT_REQUESTS = 32;

/**
 * Sends requests to the Kubernetes API server over pooled connections. Rejects only with ApiErrors; an HTTP error
 * status is returned as a response.
 */
export class Transport {
  readonly #credentials: CredentialSource;
  /** The server's URL without credentials or a trailing slash. */
  readonly #server: string;
  readonly #closed = new AbortController();
  readonly #semaphore = new Semaphore(MAX_CONCURRENT_REQUESTS);
  readonly #settings: RequestSettings;
  #maxRetryDelayMs = Infinity;

  constructor(credentials: CredentialSource, settings: RequestSettings = {}) {
    const { origin, pathname } = new URL(credentials.config.server);
    this.#credentials = credentials;
    this.#settings = settings;
    this.#server = `${origin}${pathname}`.replace(/\/+$/, '');
  }

  /** From now on, a response whose Retry-After is a second or more is returned instead of being retried. */
  failFast(): void {
    this.#maxRetryDelayMs = FAIL_FAST_MAX_RETRY_DELAY_MS;
  }

  /** Aborts on `close`, with an ApiError as its reason. */
  get closeSignal(): AbortSignal {
    return this.#closed.signal;
  }

  /** Runs `work` with a deadline. Its signal aborts on timeout, on `close`, and when `stop` aborts. */
  async withDeadline<T>(
    action: ApiAction,
    timeoutMs: number,
    work: (deadline: CallDeadline) => Promise<T>,
    stop: AbortSignal = this.closeSignal,
  ): Promise<T> {
    const { requestTimeoutMs = timeoutMs } = this.#settings;
    const limitMs = METHODS[action.verb] === 'GET' ? requestTimeoutMs : Math.min(requestTimeoutMs, timeoutMs);
    const ms = Math.max(0, Math.round(limitMs));
    const controller = new AbortController();
    const removeListener = onAbort([this.closeSignal, stop], (reason) => controller.abort(reason));
    const cancelTimer = this.#startTimer(action, ms, (error) => controller.abort(error));
    // A nearby server could answer before a timer of 0 ms fires.
    if (ms === 0) controller.abort(buildTimeoutError(action, ms));
    try {
      return await work({ signal: controller.signal, atMs: performance.now() + ms });
    } finally {
      cancelTimer();
      removeListener();
    }
  }

  /**
   * Sends a request and reads the whole response. Retries once if that is safe and may help: after Retry-After,
   * after a transient failure of a GET, or with refreshed credentials.
   */
  async sendWithRetry(call: Call, deadline: CallDeadline, read = readResponse): Promise<ApiReply> {
    const firstReply = await this.#attempt(call, deadline, read).catch((error: unknown) => {
      if (!isStaleConnection(call, error)) throw error;
      this.#credentials.closeIdleConnections();
      return null;
    });
    if (firstReply !== null) {
      const waitMs = getRetryDelayMs(call, firstReply);
      const maxWaitMs = Math.min(this.#maxRetryDelayMs, deadline.atMs - performance.now());
      if (waitMs === null || waitMs >= maxWaitMs) return firstReply;
      const { signal } = deadline;
      await delay(waitMs, undefined, { signal }).catch(() => signal.throwIfAborted());
    }
    return this.#attempt(call, deadline, read);
  }

  /** Sends a request once and passes the response to `read`. Any failure becomes an ApiError. */
  async open<T>(call: Call, signal: AbortSignal, read: (response: IncomingMessage) => Promise<T>): Promise<T> {
    const startMs = performance.now();
    try {
      const response = await this.#sendWithCredentials(call, signal);
      const ms = Math.round(performance.now() - startMs);
      this.#settings.log?.(`${getMethod(call)} ${this.#server}${buildPath(call)} ${response.statusCode} in ${ms} ms\n`);
      return await read(response);
    } catch (error) {
      signal.throwIfAborted();
      throw this.toApiError(call, error);
    }
  }

  /** Converts a network error to an ApiError. */
  toApiError(action: ApiAction, error: unknown): ApiError {
    if (error instanceof ApiError) return error;
    const { proxy } = this.#credentials.config;
    return buildUnreachableError(action, this.#server, proxy === null ? null : new URL(proxy), error);
  }

  close(): void {
    this.#closed.abort(new ApiError('unreachable', 'the connection to the API server was closed'));
    this.#credentials.close();
  }

  /** Starts the timer of a call, which leaves out the time of a user's login. Returns a function that cancels it. */
  #startTimer(action: ApiAction, ms: number, onTimeout: (error: ApiError) => void): () => void {
    const credentials = this.#credentials;
    // A reservation must not be written late: it could have expired meanwhile.
    const mayBeExtended = action.verb !== 'update' && action.verb !== 'patch';
    let grantedMs = credentials.userLoginMs;
    const expire = (): void => {
      const { userLoginMs } = credentials;
      const extraMs = userLoginMs - grantedMs;
      grantedMs = userLoginMs;
      if (mayBeExtended && extraMs > 0) timer = setTimeout(expire, Math.max(extraMs, MIN_EXTENSION_MS));
      else onTimeout(credentials.isLoggingIn ? buildSlowLoginError(action, ms) : buildTimeoutError(action, ms));
    };
    let timer = setTimeout(expire, ms);
    return () => clearTimeout(timer);
  }

  #acceptsGzip({ verb }: Call): boolean {
    return verb === 'list' && this.#settings.compressesLists === true && !this.#credentials.config.disablesCompression;
  }

  /** Sends the request. After a 401, refreshes the credentials and, if they have changed, resends the request. */
  async #sendWithCredentials(call: Call, signal: AbortSignal): Promise<IncomingMessage> {
    const credentials = await raceWithSignal(this.#credentials.getCredentials(), signal);
    const response = await this.#send(call, credentials, signal);
    if (response.statusCode !== 401) return response;
    // The 401 response is kept only if `refresh` returns null. Start with a value other than null, so that the response
    // is also destroyed if `refresh` throws.
    let refreshed: ApiCredentials | null = credentials;
    try {
      refreshed = await raceWithSignal(this.#credentials.refresh(credentials), signal);
    } finally {
      if (refreshed !== null) response.destroy();
    }
    return refreshed === null ? response : this.#send(call, refreshed, signal);
  }

  async #attempt(call: Call, deadline: CallDeadline, read: typeof readResponse): Promise<ApiReply> {
    await this.#semaphore.acquire(deadline.signal);
    try {
      return await this.open(call, deadline.signal, read);
    } catch (error) {
      // A timeout may mean that the connection is dead, and then the idle connections may be dead too.
      if (deadline.signal.aborted) this.#credentials.closeIdleConnections();
      throw error;
    } finally {
      this.#semaphore.release();
    }
  }

  #send(call: Call, credentials: ApiCredentials, signal: AbortSignal): Promise<IncomingMessage> {
    const { agent, auth, headers } = credentials;
    const { accept = 'application/json' } = call;
    const method = getMethod(call);
    const defaultContentType = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    // With a string, Node would write the headers in the body's encoding.
    const body = call.body === undefined ? undefined : Buffer.from(JSON.stringify(call.body));
    const server = new URL(this.#server);
    const createRequest = server.protocol === 'http:' ? httpRequest : httpsRequest;
    const request = createRequest(server, {
      agent,
      auth,
      method,
      // Pass the path separately: a URL would normalise an object named `..` away.
      path: `${server.pathname.replace(/\/$/, '')}${buildPath(call)}`,
      headers: {
        ...headers,
        accept,
        ...(this.#acceptsGzip(call) && { 'accept-encoding': 'gzip' }),
        'user-agent': 'etcd-guard',
        // Node sends no length for a DELETE, and the server would then parse the body as the next request.
        ...(body !== undefined && {
          'content-type': call.contentType ?? defaultContentType,
          'content-length': body.length,
        }),
      },
    });
    return new Promise((resolve, reject) => {
      // The request's own `signal` option has no effect while a proxy agent is still connecting.
      const removeListener = onAbort([signal], (reason) => {
        reject(reason);
        request.destroy();
      });
      request.on('error', reject);
      request.on('close', removeListener);
      request.on('response', (response) => {
        // Without a listener, an error before the response is read would crash the process.
        response.on('error', () => undefined);
        resolve(response);
      });
      request.end(body);
    });
  }
}

export function getMethod({ verb, path }: Call): string {
  return path === undefined ? METHODS[verb] : 'GET';
}

/** Returns the path and query of a request, relative to the server's URL. */
export function buildPath(call: Call): string {
  const { path = buildResourcePath(call), query = {} } = call;
  const parameters = Object.entries(query).filter((entry): entry is [string, string] => entry[1] !== undefined);
  return parameters.length === 0 ? path : `${path}?${new URLSearchParams(parameters).toString()}`;
}

function buildResourcePath({ resource, name, subresource }: ApiAction): string {
  const { prefix, plural, namespace } = resource;
  const namespaceSegments = namespace === null ? [] : ['namespaces', encodeURIComponent(namespace)];
  const nameSegments = name === undefined ? [] : [encodeURIComponent(name)];
  return [prefix, ...namespaceSegments, plural, ...nameSegments, ...(subresource ? [subresource] : [])].join('/');
}

/** True if a GET failed because the server closed a pooled connection just as the request was sent. */
function isStaleConnection(call: Call, error: unknown): boolean {
  return (
    getMethod(call) === 'GET' && error instanceof ApiError && CONNECTION_CLOSED_CODES.has(getErrorCode(error.cause))
  );
}

/** Returns the unpacked text of a response, in chunks. */
export function decodeBody(response: IncomingMessage): AsyncIterable<string> {
  if (response.headers['content-encoding'] !== 'gzip') return response.setEncoding('utf8');
  // The reader gets the errors of both streams.
  return pipeline(response, createGunzip(), () => undefined).setEncoding('utf8');
}

export async function readResponse(response: IncomingMessage): Promise<ApiReply> {
  let text = '';
  for await (const chunk of decodeBody(response)) text += chunk;
  return { status: response.statusCode ?? 0, headers: response.headers, text };
}

/** Returns the delay before a retry, or null if the request should not be retried. */
function getRetryDelayMs(call: Call, { status, headers }: ApiReply): number | null {
  const seconds = Number(headers['retry-after'] ?? Number.NaN);
  // A 429 means that nothing was done, so any method is safe to retry.
  if (status === 429) return seconds >= 0 ? seconds * 1_000 : null;
  if (status < 500 || getMethod(call) !== 'GET') return null;
  return seconds >= 0 ? seconds * 1_000 : RETRY_DELAY_MS * (1 + Math.random());
}
