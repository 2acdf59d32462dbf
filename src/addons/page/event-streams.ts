import type { Request, Response } from 'express';
import { writeQuery, type PageQuery } from './query.ts';

/** Markup of those parts of a page that change, by the id of their element. */
type Parts = Readonly<Record<string, string>>;

/** What is seen in that time goes together: where reviews are many, the decisions are news all the time. */
const EVERY_MS = 500;
const MOST_STREAMS = 50;
const RETRY_MS = 2_000;

interface Stream {
  readonly response: Response;
  readonly query: PageQuery;
  /** What the browser has. */
  shown: Parts;
}

/** One event stream a browser, by which it hears what has changed; no clock runs without one. */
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
    // Else a proxy in between may collect what is meant for now.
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

  /** Each page is made once for one moment: most look at the same, and reviews wait while it is made. */
  #sendTo(streams: Iterable<Stream>): void {
    const made = new Map<string, Parts>();
    for (const stream of streams) {
      try {
        const key = writeQuery(stream.query);
        const parts = made.get(key) ?? this.#partsOf(stream.query);
        made.set(key, parts);
        send(stream, parts);
      } catch {
        // It can't be shown, which loading the page tells of; it must not end who answers reviews.
        stream.response.destroy();
      }
    }
  }
}

/** Sends what is new, also if nothing has changed, so that the browser knows that it still hears. */
function send(stream: Stream, parts: Parts): void {
  // Who reads slowly gets a later picture.
  if (stream.response.writableNeedDrain) return;
  const changed = Object.entries(parts).filter(([id, markup]) => stream.shown[id] !== markup);
  stream.shown = parts;
  stream.response.write(`data: ${JSON.stringify(Object.fromEntries(changed))}\n\n`);
}
