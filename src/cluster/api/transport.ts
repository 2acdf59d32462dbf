import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import { onAbort, unlessAborted } from '../../sharing/abort.ts';
import { Semaphore } from '../../sharing/semaphore.ts';
import { errorCode } from '../../text/error.ts';
import { noAnswer, unreachable, type ApiReply, type ApiAction } from './api-failure.ts';
import { ApiError } from './api.ts';
import type { ApiCredentials, CredentialSource } from './credentials.ts';

/** The parameters of a URL; those that are undefined are left out. */
export type Query = Readonly<Record<string, string | undefined>>;

/** One request: its action has its method and its path. */
export interface Call extends ApiAction {
  /** To GET this, for the action's sake. */
  readonly path?: string;
  readonly query?: Query;
  readonly body?: unknown;
  /** Of the body; else JSON, and for a PATCH a JSON merge patch. */
  readonly contentType?: string | undefined;
  /** Instead of plain JSON. */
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

/** The time that a method was given, over all that it does. */
export interface CallDeadline {
  /** Aborts with an ApiError. */
  readonly signal: AbortSignal;
  /** By `performance.now()`. */
  readonly atMs: number;
}

/** How a connection ends that was good before. */
const BROKEN = new Set(['ECONNRESET', 'EPIPE']);
const RETRY_MS = 100;
const FAIL_FAST_WAIT_MS = 1_000;

/** Connections at most: in a storm a TLS handshake for each request would cost more than waiting for one. */
const MOST_AT_ONCE = 32;

/** Requests over kept connections. It rejects with ApiErrors; refusals are answers to it. */
export class Transport {
  readonly #credentials: CredentialSource;
  /** Without what it may hold of credentials, and without a slash at the end. */
  readonly #server: string;
  readonly #closed = new AbortController();
  readonly #slots = new Semaphore(MOST_AT_ONCE);
  #longestWaitMs = Infinity;

  constructor(credentials: CredentialSource) {
    const { origin, pathname } = new URL(credentials.config.server);
    this.#credentials = credentials;
    this.#server = `${origin}${pathname}`.replace(/\/+$/, '');
  }

  /** From now on a server that wants more than a moment's time gets no second try: its answer stands. */
  failFast(): void {
    this.#longestWaitMs = FAIL_FAST_WAIT_MS;
  }

  /** Aborts on `close`, with an ApiError as its reason. */
  get closing(): AbortSignal {
    return this.#closed.signal;
  }

  /** Ends the work with an ApiError when time runs out, on `close`, and when `stop` aborts. */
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
    // A server nearby can answer before a timer of no time at all.
    if (ms === 0) controller.abort(noAnswer(action, ms));
    try {
      return await work({ signal: controller.signal, atMs: performance.now() + ms });
    } finally {
      clearTimeout(timer);
      forget();
    }
  }

  /**
   * The answer, read to its end. Tried once more where that is harmless and may help: a busy server
   * says when to come back, a GET met a passing fault, or the credentials were out of date.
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

  /** Tries once, and has the answer read; whatever goes wrong on the way is an ApiError. */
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

  /** What has gone wrong on the way; names the server, and the proxy in between: either may be what is not reached. */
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
      // Said by itself: in a URL the name `..` would lead elsewhere.
      path: `${server.pathname.replace(/\/$/, '')}${pathOf(call)}`,
      headers: {
        ...headers,
        accept,
        'user-agent': 'etcd-guard',
        // Of a DELETE Node would send no length, and the server would take its body for a request.
        ...(body !== undefined && {
          'content-type': call.contentType ?? usual,
          'content-length': Buffer.byteLength(body),
        }),
      },
    });
    return new Promise((resolve, reject) => {
      // Not the request's own `signal`: it says nothing while a proxy's agent still connects.
      const forget = onAbort([signal], (reason) => {
        reject(reason);
        request.destroy();
      });
      request.on('error', reject);
      request.on('close', forget);
      request.on('response', (response) => {
        // Without a listener an error would end the process before a reader is there.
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

/** The path of a request with its query, below the server's own. */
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

/** A server may close a kept connection just when a request goes out on it. */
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

/** Gives the wait before a second try; null: the answer stands. */
function retryAfterMs(call: Call, { status, headers }: ApiReply): number | null {
  const seconds = Number(headers['retry-after'] ?? Number.NaN);
  // A 429 comes before anything was done, whatever the method.
  if (status === 429) return seconds >= 0 ? seconds * 1_000 : null;
  if (status < 500 || methodOf(call) !== 'GET') return null;
  return seconds >= 0 ? seconds * 1_000 : RETRY_MS * (1 + Math.random());
}
