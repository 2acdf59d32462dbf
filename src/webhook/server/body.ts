import type { IncomingMessage } from 'node:http';
import type { HttpRejection } from './rejection.ts';

/** The complete body, the reason why it is rejected, or 'disconnected' if the client aborted the request. */
export type Body = Buffer | HttpRejection | 'disconnected';

const OVER_BUDGET: HttpRejection = {
  kind: 'TooBusy',
  error: 'too much is being received at once, and this was the largest; try again',
};

function buildTooLargeRejection(limit: number): HttpRejection {
  return { kind: 'TooLarge', error: `the body is larger than ${limit} bytes` };
}

type BodyCallback = (body: Body) => void;

/**
 * Limits the total size of all request bodies that are being received. Over the limit, the largest body is rejected, so
 * normal reviews of a few KiB succeed however many large requests arrive at the same time.
 */
export class ByteBudget {
  /** The size of each body, keyed by the callback that stops reading the body. The callback must call `release`. */
  readonly #bytesByBody = new Map<BodyCallback, number>();
  #freeBytes: number;

  constructor(bytes: number) {
    this.#freeBytes = bytes;
  }

  /** Records the current size of a body, and rejects the largest bodies until the total fits. */
  reserve(finish: BodyCallback, bytes: number): void {
    this.release(finish);
    this.#bytesByBody.set(finish, bytes);
    this.#freeBytes -= bytes;
    while (this.#freeBytes < 0) {
      const [finishLargest] = [...this.#bytesByBody].reduce((a, b) => (b[1] > a[1] ? b : a));
      finishLargest(OVER_BUDGET);
    }
  }

  release(finish: BodyCallback): void {
    this.#freeBytes += this.#bytesByBody.get(finish) ?? 0;
    this.#bytesByBody.delete(finish);
  }
}

const EMPTY_BUFFER = Buffer.alloc(0);

/**
 * Reads a request's body and calls `done` exactly once, possibly synchronously. A body larger than `limit` is rejected.
 * This function takes a callback because a promise would keep the body in memory for as long as the request exists.
 */
export function readBody(request: IncomingMessage, limit: number, budget: ByteBudget, done: BodyCallback): void {
  if (Number(request.headers['content-length']) > limit) return done(buildTooLargeRejection(limit));
  // The body is collected in one growing buffer, because a list of one-byte chunks would take a hundred times the size
  // of the body. `buffer` is null once `done` has been called.
  let buffer: Buffer<ArrayBuffer> | null = EMPTY_BUFFER;
  let size = 0;
  const finish: BodyCallback = (body) => {
    if (buffer === null) return;
    if (!Buffer.isBuffer(body)) freeBuffer(buffer);
    buffer = null;
    budget.release(finish);
    done(body);
  };
  request.on('data', (chunk: Buffer<ArrayBuffer>) => {
    if (buffer === null) return;
    const needed = size + chunk.length;
    if (needed > limit) return finish(buildTooLargeRejection(limit));
    // Most bodies come in one chunk, which needs no copy.
    if (size === 0 && needed <= LARGE_BUFFER_BYTES) buffer = chunk;
    else {
      if (needed > buffer.length) buffer = growBuffer(buffer, Math.min(limit, needed + size));
      chunk.copy(buffer, size);
    }
    size = needed;
    budget.reserve(finish, buffer.length);
  });
  request.on('end', () => buffer && finish(buffer.subarray(0, size)));
  request.on('error', () => finish('disconnected'));
  request.on('close', () => finish('disconnected'));
}

/**
 * Buffers above this size are freed explicitly, by transferring their ArrayBuffer. Smaller ones are left
 * to the garbage collector: they may be slices of Node's shared pool, which must not be transferred.
 */
const LARGE_BUFFER_BYTES = 128 * 1024;

/** Returns a larger buffer with the same content. The old buffer must not be used afterwards. */
function growBuffer(buffer: Buffer<ArrayBuffer>, bytes: number): Buffer<ArrayBuffer> {
  if (buffer.length <= LARGE_BUFFER_BYTES) return Buffer.concat([buffer], bytes);
  return Buffer.from(buffer.buffer.transfer(bytes));
}

function freeBuffer(buffer: Buffer<ArrayBuffer>): void {
  if (buffer.length > LARGE_BUFFER_BYTES) buffer.buffer.transfer(0);
}

/**
 * The most JSON values that a request body may have. A pod of 3 MiB has about this many, at six bytes per value.
 * Without a limit, parsing 8 MiB of only keys or brackets would take 300 MiB of heap and crash the process.
 */
export const MAX_JSON_VALUES = 500_000;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/** Each of `, : [ {` precedes one value or key. */
const SEPARATORS = new Uint8Array(256);
for (const separator of ',:[{') SEPARATORS[separator.charCodeAt(0)] = 1;

/** True if the JSON has more than MAX_JSON_VALUES values. Counts them without parsing. */
export function hasTooManyValues(bytes: Buffer): boolean {
  if (bytes.length <= MAX_JSON_VALUES) return false;
  let values = 0;
  let inString = false;
  for (let index = 0; index < bytes.length; index += 1) {
    const byte = bytes[index] ?? 0;
    if (byte === QUOTE) inString = !inString;
    else if (!inString) values += SEPARATORS[byte] ?? 0;
    else if (byte === BACKSLASH) index += 1;
  }
  return values > MAX_JSON_VALUES;
}
