import { once } from 'node:events';
import { Agent, get, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import type { Clock } from '../../concurrency/clock.ts';
import { getErrorCode } from '../../text/error.ts';
import { buildErrorFailure, classifySocketError, TIMED_OUT, toOutcomeLabel, type Outcome } from '../failure.ts';
import type { Round } from '../rounds.ts';
import type { EtcdMethod, EtcdRequestObserver } from '../types.ts';

/** A usual page has 170 KB, and one with `--metrics=extensive` 250 KB. */
const MAX_PAGE_BYTES = 2 * 1024 * 1024;
/** Each chunk costs CPU time, so a smaller one counts as this size. etcd writes a few kilobytes at a time. */
const MIN_CHUNK_BYTES = 256;
const TOO_LARGE: Outcome<never> = { ok: false, failure: buildErrorFailure({ kind: 'PageTooLarge' }) };

/** One of etcd's pages, and how its response is read. */
export interface PageRequest<T> {
  readonly method: EtcdMethod;
  readonly path: string;
  readonly onText?: (text: string) => void;
  /** Called once the whole response has arrived. */
  readonly finish: (status: number) => Outcome<T>;
}

/** A persistent plain-HTTP connection to one member. It sends no credentials, follows no redirect and uses no proxy. */
export class HttpConnection {
  readonly address: string;
  readonly #clock: Clock;
  readonly #observer: EtcdRequestObserver;
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: 2 });

  /** `address` is IP:port. */
  constructor(address: string, clock: Clock, observer: EtcdRequestObserver) {
    this.address = address;
    this.#clock = clock;
    this.#observer = observer;
  }

  /** Never rejects, and ends with the round. */
  async request<T>(page: PageRequest<T>, { window, timeUp }: Round): Promise<Outcome<T>> {
    const startMs = this.#clock.now();
    if (startMs >= window.untilMs) return { ok: false, failure: TIMED_OUT };
    const abort = new AbortController();
    const timedOut = timeUp.then((): Outcome<T> => {
      abort.abort();
      return { ok: false, failure: TIMED_OUT };
    });
    const outcome = await Promise.race([timedOut, this.#read(page, abort.signal)]);
    const seconds = (this.#clock.now() - startMs) / 1000;
    this.#observer.observeEtcdRequest(page.method, toOutcomeLabel(outcome), seconds, this.address);
    return outcome;
  }

  close(): void {
    this.#agent.destroy();
  }

  async #read<T>({ path, onText, finish }: PageRequest<T>, signal: AbortSignal): Promise<Outcome<T>> {
    const limit = new SizeLimit();
    try {
      const response = await this.#send(path, signal, limit);
      await readBody(response, limit, onText);
      return limit.isExceeded ? TOO_LARGE : finish(response.statusCode ?? 0);
    } catch (error) {
      if (limit.isExceeded) return TOO_LARGE;
      return { ok: false, failure: signal.aborted ? TIMED_OUT : classifySocketError(getErrorCode(error)) };
    }
  }

  async #send(path: string, signal: AbortSignal, limit: SizeLimit): Promise<IncomingMessage> {
    const request = get(`http://${this.address}${path}`, { agent: this.#agent, signal });
    request.once('socket', (socket) => limit.watch(socket));
    // An error after the headers also ends the response, where it is handled.
    request.on('error', () => undefined);
    // etcd sends no interim response, and no limit would count a flood of them.
    request.on('information', () => request.destroy());
    try {
      const [response]: readonly IncomingMessage[] = await once(request, 'response', { signal });
      if (response !== undefined) return response;
    } catch (error) {
      // An idle connection may have gone stale, as when the member has restarted.
      if (!request.reusedSocket || signal.aborted || limit.isExceeded) throw error;
    }
    return this.#send(path, signal, limit);
  }
}

async function readBody(
  response: IncomingMessage,
  limit: SizeLimit,
  onText: PageRequest<unknown>['onText'],
): Promise<void> {
  // An iterator would join the chunks, and so hide their number.
  response.setEncoding('latin1').on('data', (text: string) => {
    limit.countChunk();
    if (limit.isExceeded) response.destroy();
    else onText?.(text);
  });
  await finished(response);
}

/** The listener of each socket's latest request. */
const byteCounters = new WeakMap<Socket, (data: Buffer) => void>();

/** Limits the size of one response. */
class SizeLimit {
  #bytes = 0;
  #chunks = 0;

  get isExceeded(): boolean {
    return Math.max(this.#bytes, this.#chunks * MIN_CHUNK_BYTES) > MAX_PAGE_BYTES;
  }

  countChunk(): void {
    this.#chunks += 1;
  }

  /**
   * Counts all that arrives until the socket's next request, and closes the socket at the limit. The HTTP parser skips
   * blank lines and the leading zeros of a chunk's size without an event.
   */
  watch(socket: Socket): void {
    const countBytes = (data: Buffer): void => {
      this.#bytes += data.length;
      if (this.isExceeded) socket.destroy();
    };
    const previous = byteCounters.get(socket);
    if (previous !== undefined) socket.off('data', previous);
    byteCounters.set(socket, countBytes);
    socket.on('data', countBytes);
  }
}
