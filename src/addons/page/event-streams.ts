import type { Request, Response } from 'express';
import { writeQuery, type PageQuery } from './query.ts';

/** The markup of the page's live parts, by element id. */
type Parts = Readonly<Record<string, string>>;

/** Updates are batched at this interval, because under load the decisions change constantly. */
const EVERY_MS = 500;
const MOST_STREAMS = 50;
const RETRY_MS = 2_000;

interface Stream {
  readonly response: Response;
  readonly query: PageQuery;
  /** The parts last sent to the browser. */
  shown: Parts;
}

/**
 * Sends page updates as server-sent events, one stream per browser. The timer runs only while a
 * stream is open.
 */
export class EventStreams {
  readonly #partsOf: (query: PageQuery) => Parts;
  readonly #open = new Set<Stream>();
  #timer: NodeJS.Timeout | undefined;

  constructor(partsOf: (query: PageQuery) => Parts) {
    this.#partsOf = partsOf;
  }

  open(request: Request, response: Response, query: PageQuery): void {
    if (this.#open.size >= MOST_STREAMS) {
      response.status(503).json({ error: 'too many watch this page live; it can still be loaded' });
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
    const stream = { response, query, shown: {} };
    this.#open.add(stream);
    response.once('close', () => {
      this.#open.delete(stream);
      if (this.#open.size > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    });
    this.#timer ??= setInterval(() => this.#sendTo(this.#open), EVERY_MS);
    this.#sendTo([stream]);
  }

  /**
   * Renders each distinct query once per tick: most clients share a query, and rendering blocks
   * reviews.
   */
  #sendTo(streams: Iterable<Stream>): void {
    const made = new Map<string, Parts>();
    for (const stream of streams) {
      try {
        const key = writeQuery(stream.query);
        const parts = made.get(key) ?? this.#partsOf(stream.query);
        made.set(key, parts);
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
  const changed = Object.entries(parts).filter(([id, markup]) => stream.shown[id] !== markup);
  stream.shown = parts;
  stream.response.write(`data: ${JSON.stringify(Object.fromEntries(changed))}\n\n`);
}
