import { once } from 'node:events';
import { Agent, get, type IncomingMessage } from 'node:http';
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
  readonly #address: string;
  readonly #clock: Clock;
  readonly #observer: EtcdRequestObserver;
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: 2 });

  /** `address` is IP:port. */
  constructor(address: string, clock: Clock, observer: EtcdRequestObserver) {
    this.#address = address;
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
    this.#observer.observeEtcdRequest(page.method, toOutcomeLabel(outcome), seconds, this.#address);
    return outcome;
  }

  close(): void {
    this.#agent.destroy();
  }

  async #read<T>({ path, onText, finish }: PageRequest<T>, signal: AbortSignal): Promise<Outcome<T>> {
    try {
      const response = await this.#send(path, signal);
      if (!(await readBody(response, onText)))
        return { ok: false, failure: buildErrorFailure({ kind: 'PageTooLarge' }) };
      return finish(response.statusCode ?? 0);
    } catch (error) {
      return { ok: false, failure: signal.aborted ? TIMED_OUT : classifySocketError(getErrorCode(error)) };
    }
  }

  async #send(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    const request = get(`http://${this.#address}${path}`, { agent: this.#agent, signal });
    // An error after the headers also ends the response, where it is handled.
    request.on('error', () => undefined);
    // etcd sends no interim response, and no limit would count a flood of them.
    request.on('information', () => request.destroy());
    try {
      const [response]: readonly IncomingMessage[] = await once(request, 'response', { signal });
      if (response !== undefined) return response;
    } catch (error) {
      // An idle connection may have gone stale, as when the member has restarted.
      if (!request.reusedSocket || signal.aborted) throw error;
    }
    return this.#send(path, signal);
  }
}

/** Returns false if the body is too large, and then closes the connection. */
async function readBody(response: IncomingMessage, onText: PageRequest<unknown>['onText']): Promise<boolean> {
  const { socket } = response;
  const startBytes = socket.bytesRead;
  let chunks = 0;
  const isTooLarge = () => Math.max(socket.bytesRead - startBytes, chunks * MIN_CHUNK_BYTES) > MAX_PAGE_BYTES;
  // An iterator would join the chunks, and so hide their number.
  response.setEncoding('latin1').on('data', (text: string) => {
    chunks += 1;
    if (isTooLarge()) response.destroy();
    else onText?.(text);
  });
  await finished(response).catch((error: unknown) => {
    if (!isTooLarge()) throw error;
  });
  return !isTooLarge();
}
