import type { Request, Response } from 'express';
import { formatQuery, type PageQuery } from './query.ts';

/** The HTML of the parts of the status page that update without a reload, by element id. */
type Parts = Readonly<Record<string, string>>;

/** Updates are batched at this interval, because under load the decisions change constantly. */
const SEND_INTERVAL_MS = 500;
const MAX_STREAMS = 50;
/** How long a browser waits before it reconnects. */
const RETRY_MS = 2_000;

interface Stream {
  readonly response: Response;
  readonly query: PageQuery;
  /** The parts last sent to the browser. */
  sentParts: Parts;
}

/**
 * Sends page updates as server-sent events, one stream per browser. The timer runs only while a
 * stream is open.
 */
export class EventStreams {
  readonly #renderParts: (query: PageQuery) => Parts;
  readonly #streams = new Set<Stream>();
  #timer: NodeJS.Timeout | undefined;

  constructor(renderParts: (query: PageQuery) => Parts) {
    this.#renderParts = renderParts;
  }

  open(request: Request, response: Response, query: PageQuery): void {
    if (this.#streams.size >= MAX_STREAMS) {
      response.status(503).json({
        error: 'too many clients are receiving live updates; the page can still be loaded',
      });
      return;
    }
    response.setHeader('Content-Type', 'text/event-stream; charset=utf-8');
    // Stops reverse proxies from buffering the events.
    response.setHeader('X-Accel-Buffering', 'no');
    if (request.method === 'HEAD') {
      response.end();
      return;
    }
    response.write(`retry: ${RETRY_MS}\n\n`);
    const stream = { response, query, sentParts: {} };
    this.#streams.add(stream);
    response.once('close', () => {
      this.#streams.delete(stream);
      if (this.#streams.size > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    });
    this.#timer ??= setInterval(() => this.#sendTo(this.#streams), SEND_INTERVAL_MS);
    this.#sendTo([stream]);
  }

  /**
   * Renders each distinct query once per tick: most clients share a query, and rendering blocks
   * the event loop, which delays admission reviews.
   */
  #sendTo(streams: Iterable<Stream>): void {
    const rendered = new Map<string, Parts>();
    for (const stream of streams) {
      try {
        const key = formatQuery(stream.query);
        const parts = rendered.get(key) ?? this.#renderParts(stream.query);
        rendered.set(key, parts);
        send(stream, parts);
      } catch {
        // A rendering error must not crash the webhook. Reloading the page shows the error.
        stream.response.destroy();
      }
    }
  }
}

/** Sends the changed parts. An empty update serves as a heartbeat. */
function send(stream: Stream, parts: Parts): void {
  // Skip a slow client. It catches up with a later update.
  if (stream.response.writableNeedDrain) return;
  const changed = Object.entries(parts).filter(([id, markup]) => stream.sentParts[id] !== markup);
  stream.sentParts = parts;
  stream.response.write(`data: ${JSON.stringify(Object.fromEntries(changed))}\n\n`);
}
