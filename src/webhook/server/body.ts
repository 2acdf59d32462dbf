import type { IncomingMessage } from 'node:http';
import type { HttpRefusal } from './refusal.ts';

/** All of it, why it is refused, or that its sender has cut the request off. */
export type Body = Buffer | HttpRefusal | 'gone';

const NO_ROOM: HttpRefusal = {
  kind: 'TooBusy',
  error: 'too much is being received at once, and this was the largest; try again',
};

function tooLarge(limit: number): HttpRefusal {
  return { kind: 'TooLarge', error: `the body is larger than ${limit} bytes` };
}

type End = (body: Body) => void;

/**
 * What all bodies that are being received may take together. The client that sends the largest is turned away
 * when there is no more: usual reviews are a few KiB, and get through beside any number of large ones.
 */
export class ByteBudget {
  /** The bytes of each body, by what ends it. */
  readonly #held = new Map<End, number>();
  #free: number;

  constructor(bytes: number) {
    this.#free = bytes;
  }

  /** Takes note that a body holds so many bytes now. */
  hold(end: End, bytes: number): void {
    this.release(end);
    this.#held.set(end, bytes);
    this.#free -= bytes;
    while (this.#free < 0) {
      const [endLargest] = [...this.#held].reduce((a, b) => (b[1] > a[1] ? b : a));
      endLargest(NO_ROOM);
    }
  }

  release(end: End): void {
    this.#free += this.#held.get(end) ?? 0;
    this.#held.delete(end);
  }
}

/**
 * Collects a request's body and gives it to `done`, once and perhaps at once; beyond `limit` the rest is discarded.
 * Not a promise, which would keep the body for as long as the request lives.
 */
export function readBody(
  request: IncomingMessage,
  limit: number,
  budget: ByteBudget,
  done: End,
): void {
  if (Number(request.headers['content-length']) > limit) return done(tooLarge(limit));
  // One buffer that grows: chunks of one byte, kept as they come, would take a hundred times as much.
  let buffer: Buffer | null = Buffer.alloc(0);
  let size = 0;
  const end: End = (body) => {
    if (buffer === null) return;
    buffer = null;
    budget.release(end);
    done(body);
  };
  request.on('data', (chunk: Buffer) => {
    if (buffer === null) return;
    const needed = size + chunk.length;
    if (needed > limit) return end(tooLarge(limit));
    if (needed > buffer.length) buffer = Buffer.concat([buffer], Math.min(limit, needed + size));
    size += chunk.copy(buffer, size);
    budget.hold(end, buffer.length);
  });
  request.on('end', () => buffer && end(buffer.subarray(0, size)));
  request.on('error', () => end('gone'));
  request.on('close', () => end('gone'));
}

/**
 * What a pod could hold at most: 3 MiB of JSON in which every sixth byte separates two values.
 * 8 MiB of nothing but keys or brackets would take 300 MiB of heap, and the process with it.
 */
export const MAX_VALUES = 500_000;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/** Each of `, : [ {` stands before a value (or a key) of its own. */
const SEPARATORS = new Uint8Array(256);
for (const separator of ',:[{') SEPARATORS[separator.charCodeAt(0)] = 1;

/** Whether JSON would become more values than any pod has; counted without building them. */
export function isTooDense(bytes: Buffer): boolean {
  if (bytes.length <= MAX_VALUES) return false;
  let values = 0;
  let inString = false;
  for (let index = 0; index < bytes.length; index += 1) {
    const byte = bytes[index] ?? 0;
    if (byte === QUOTE) inString = !inString;
    else if (!inString) values += SEPARATORS[byte] ?? 0;
    else if (byte === BACKSLASH) index += 1;
  }
  return values > MAX_VALUES;
}
