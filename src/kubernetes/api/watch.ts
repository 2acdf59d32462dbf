import { IncomingMessage } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { z } from 'zod';
import { onAbort } from '../../concurrency/abort.ts';
import { parseJson } from '../../text/json.ts';
import { describeAction, buildMalformedError, buildResponseError, parseApiStatus } from './api-failure.ts';
import {
  ApiError,
  toApiError,
  type KubernetesObject,
  type ListOptions,
  type Resource,
  type WatchEvents,
} from './api.ts';
import { listAll, parseStored } from './objects.ts';
import { readResponse, type Call, type Transport } from './transport.ts';
import { redactSecrets } from '../../text/secrets.ts';

/** The timing of a watch. Delays are randomised within ranges, so that replicas don't act in step. */
export interface WatchTiming {
  /** The initial and the maximum delay of the exponential backoff. Jitter shortens each delay. */
  readonly backoffMs: readonly [initial: number, max: number];
  /** The range of the interval after which all objects are listed again. */
  readonly relistMs: readonly [min: number, max: number];
  /** The range of the timeout after which the server ends a watch. */
  readonly watchSeconds: readonly [min: number, max: number];
  /** The grace period after `watchSeconds`. A watch that is still open after this period is considered dead. */
  readonly overdueMs: number;
}

export const WATCH_TIMING: WatchTiming = {
  backoffMs: [250, 10_000],
  relistMs: [300_000, 600_000],
  watchSeconds: [240, 300],
  overdueMs: 15_000,
};

/** The timeout of the initial list, including all its pages. */
const LIST_TIMEOUT_MS = 60_000;
/** The timeout for the response headers of a watch, which the API server sends immediately. */
const OPEN_TIMEOUT_MS = 30_000;

const eventSchema = z.object({ type: z.string(), object: z.unknown() });
const bookmarkSchema = z.object({ metadata: z.object({ resourceVersion: z.string() }) });

interface WatchConfig<T extends KubernetesObject> {
  readonly resource: Resource<T>;
  readonly options: ListOptions<T>;
  readonly timing: WatchTiming;
}

/**
 * Lists and watches until stopped. The informer of @kubernetes/client-node is not used: it ends at the first error,
 * never lists again, drops a watch after 30 s of quiet, opens a TLS connection for each watch and turns timestamps into
 * Dates.
 */
export class Watch<T extends KubernetesObject> {
  readonly #transport: Transport;
  readonly #config: WatchConfig<T>;
  readonly #events: WatchEvents<T>;
  readonly #stopping = new AbortController();
  readonly #stopped: AbortSignal;
  /** The resourceVersion to resume from, or null if a list is needed first. */
  #resourceVersion: string | null = null;
  #relistAt = 0;
  /**
   * The number of attempts, which determines the backoff. Reset after a watch that lasted at least the maximum backoff.
   */
  #attempts = 0;

  constructor(transport: Transport, config: WatchConfig<T>, events: WatchEvents<T>) {
    this.#transport = transport;
    this.#config = config;
    this.#events = events;
    this.#stopped = AbortSignal.any([this.#stopping.signal, transport.closeSignal]);
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Lists and watches until stopped. Never rejects. */
  async run(): Promise<void> {
    while (!this.#stopped.aborted) {
      this.#attempts += 1;
      try {
        await this.#listAndWatch();
      } catch (error) {
        this.#reportFailure(toApiError(error, 'a watch of the API server broke'));
      }
      await this.#backOff();
    }
  }

  async #listAndWatch(): Promise<void> {
    // The previous watch has ended before the list starts, so the list is never older than an event.
    if (this.#resourceVersion === null || performance.now() >= this.#relistAt) await this.#list();
    const startedAt = performance.now();
    try {
      if (this.#resourceVersion !== null) await this.#watch(this.#resourceVersion);
    } finally {
      const [, maxBackoffMs] = this.#config.timing.backoffMs;
      if (performance.now() - startedAt >= maxBackoffMs) this.#attempts = 0;
    }
  }

  async #list(): Promise<void> {
    const { resource, options, timing } = this.#config;
    const call = { verb: 'list', resource } as const;
    try {
      const { objects, resourceVersion } = await this.#transport.withDeadline(
        call,
        LIST_TIMEOUT_MS,
        (deadline) => listAll(this.#transport, call, options, deadline),
        this.#stopped,
      );
      this.#resourceVersion = resourceVersion;
      this.#relistAt = performance.now() + pickRandom(timing.relistMs);
      this.#notify(() => this.#events.onListed(objects));
    } catch (error) {
      // The watch may still work from the last resourceVersion. Retry the list a little later.
      this.#relistAt = performance.now() + 3 * timing.backoffMs[1];
      throw error;
    }
  }

  async #watch(resourceVersion: string): Promise<void> {
    const { resource, options, timing } = this.#config;
    const secondsUntilRelist = (this.#relistAt - performance.now()) / 1_000;
    const maxSeconds = Math.min(pickRandom(timing.watchSeconds), secondsUntilRelist);
    const seconds = Math.max(1, Math.ceil(maxSeconds));
    const query = {
      labelSelector: options.labelSelector,
      fieldSelector: options.fieldSelector,
      watch: 'true',
      allowWatchBookmarks: 'true',
      resourceVersion,
      timeoutSeconds: String(seconds),
    };
    const call: Call = { verb: 'watch', resource, query };
    const response = await this.#open(call);
    if (response === null) return;
    const limitMs = seconds * 1_000 + timing.overdueMs;
    const overdueTimer = setTimeout(() => {
      const message = `the API server did not end a watch within ${Math.ceil(limitMs / 1_000)} s`;
      response.destroy(new ApiError('timeout', message));
    }, limitMs);
    const removeListener = onAbort([this.#stopped], () => response.destroy());
    try {
      for await (const line of readLines(response)) {
        this.#handleEvent(call, line);
        if (this.#resourceVersion === null) return;
      }
    } catch (error) {
      throw this.#transport.toApiError(call, error);
    } finally {
      clearTimeout(overdueTimer);
      removeListener();
      response.destroy();
    }
  }

  /** Opens the event stream. Returns null if the resourceVersion is too old. */
  async #open(call: Call): Promise<IncomingMessage | null> {
    const streamOrReply = await this.#transport.withDeadline(
      call,
      OPEN_TIMEOUT_MS,
      ({ signal }) =>
        this.#transport.open(call, signal, async (response) =>
          response.statusCode === 200 ? response : readResponse(response),
        ),
      this.#stopped,
    );
    if (streamOrReply instanceof IncomingMessage) return streamOrReply;
    if (streamOrReply.status !== 410) throw buildResponseError(call, streamOrReply);
    this.#resourceVersion = null;
    return null;
  }

  /** Handles one event. Events arrive in order, also across reconnects, so none is stale. */
  #handleEvent(call: Call, line: string): void {
    const event = eventSchema.safeParse(parseJson(line)).data;
    if (event === undefined) return this.#requireList(buildMalformedError(call, 'no event'));
    const { type, object } = event;
    switch (type) {
      case 'ADDED':
      case 'MODIFIED':
      case 'DELETED': {
        const stored = parseStored(this.#config.resource, object);
        if (stored === null) {
          return this.#requireList(buildMalformedError(call, `${type} with no object`));
        }
        this.#advanceTo(stored.metadata.resourceVersion);
        this.#notify(() => (type === 'DELETED' ? this.#events.onDeleted(stored) : this.#events.onChanged(stored)));
        return;
      }
      case 'BOOKMARK': {
        const { data } = bookmarkSchema.safeParse(object);
        if (data !== undefined) this.#advanceTo(data.metadata.resourceVersion);
        return;
      }
      case 'ERROR':
        this.#requireList(parseErrorEvent(call, object));
    }
  }

  /** Advances the resourceVersion. Never moves back, because a bookmark may come from a lagging cache. */
  #advanceTo(version: string): void {
    if (this.#resourceVersion === null || !isOlder(version, this.#resourceVersion)) this.#resourceVersion = version;
  }

  /**
   * Ends the watch so that the next attempt starts with a list. `failure` is null if the resourceVersion merely
   * expired.
   */
  #requireList(failure: ApiError | null): void {
    this.#resourceVersion = null;
    if (failure !== null) this.#reportFailure(failure);
  }

  /** Calls a listener, unless the watch was stopped. A listener that throws must not end the watch. */
  #notify(listener: () => void): void {
    if (this.#stopped.aborted) return;
    try {
      listener();
    } catch (error) {
      this.#reportFailure(new ApiError('refused', 'an event of a watch could not be used', error));
    }
  }

  #reportFailure(failure: ApiError): void {
    if (!this.#stopped.aborted) this.#events.onFailed(failure);
  }

  async #backOff(): Promise<void> {
    if (this.#attempts === 0) return;
    const [initialMs, maxMs] = this.#config.timing.backoffMs;
    const ms = Math.min(maxMs, initialMs * 2 ** Math.min(this.#attempts - 1, 20));
    const signal = this.#stopped;
    await delay(pickRandom([ms / 2, ms]), undefined, { signal }).catch(() => undefined);
  }
}

/** Converts the Status of an ERROR event to an ApiError. Returns null if the resourceVersion merely expired. */
function parseErrorEvent(call: Call, object: unknown): ApiError | null {
  const { code, reason = '', message = 'no reason given' } = parseApiStatus(object);
  if (code === 410 || reason === 'Expired' || reason === 'Gone') return null;
  const why = `the API server ended a watch (${describeAction(call)}): ${redactSecrets(message)}`;
  return new ApiError('refused', why);
}

/** Yields complete lines, and drops a truncated last line. */
async function* readLines(response: IncomingMessage): AsyncGenerator<string> {
  let rest = '';
  for await (const chunk of response.setEncoding('utf8')) {
    const lines = `${rest}${String(chunk)}`.split('\n');
    rest = lines.pop() ?? '';
    yield* lines.filter((line) => line !== '');
  }
}

function pickRandom([min, max]: readonly [number, number]): number {
  return min + Math.random() * (max - min);
}

/** Compares resourceVersions as decimal numbers of any length. False if either is not a number. */
function isOlder(version: string, than: string): boolean {
  if (!/^\d+$/.test(version) || !/^\d+$/.test(than)) return false;
  return BigInt(version) < BigInt(than);
}
