/** The part of stdout's interface that the log uses. */
export interface LogStream {
  /** Returns false if the stream is full. It stays full until it emits 'drain' or 'error'. */
  write(text: string | Uint8Array, written: (error?: Error | null) => void): boolean;
  on(event: 'drain' | 'error', listener: () => void): unknown;
}

interface LogOutputOptions {
  /** Formats the line that reports how many lines were dropped. */
  readonly notice: (dropped: number) => string;
  readonly onDropped: (lines: number) => void;
  /** The most bytes to buffer while the stream is full. */
  readonly keptBytes?: number;
}

/** Enough for ten seconds at 1,000 decisions per second. Lines are stored as Buffers, outside the heap. */
const KEPT_BYTES = 4 * 1024 * 1024;

/**
 * Writes log lines to a stream that may stall, for example when a node's disk hangs. It buffers up to a limit
 * and then drops the oldest lines; the stream's own buffer would grow until the heap is full.
 */
export class LogOutput {
  readonly #to: LogStream;
  readonly #options: LogOutputOptions;
  readonly #keptBytes: number;
  /** Lines not yet written, oldest first. */
  readonly #kept: Buffer[] = [];
  #bytes = 0;
  /** The number of lines dropped since the last notice. */
  #missing = 0;
  #blocked = false;
  #onEmpty: (() => void) | null = null;

  constructor(to: LogStream, options: LogOutputOptions) {
    this.#to = to;
    this.#options = options;
    this.#keptBytes = options.keptBytes ?? KEPT_BYTES;
    to.on('drain', () => {
      this.#blocked = false;
      this.#flush();
    });
    // The reader has closed the pipe, so 'drain' won't come. A new reader may appear, so try again with the
    // next line.
    to.on('error', () => {
      this.#blocked = false;
    });
  }

  /** Writes one line at once, or buffers it if the stream is full. */
  write(line: string): void {
    const bytes = Buffer.from(line);
    // A line larger than the buffer would evict all others and then be dropped itself.
    if (this.#blocked && bytes.length > this.#keptBytes) return this.#drop();
    this.#kept.push(bytes);
    this.#bytes += bytes.length;
    this.#flush();
    while (this.#bytes > this.#keptBytes) {
      this.#takeOldest();
      this.#drop();
    }
  }

  /** Resolves when all lines are written or the timeout expires. */
  async end(withinMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, withinMs);
    this.#onEmpty = () => this.#to.write('', () => resolve());
    this.#flush();
    await promise;
    clearTimeout(timer);
  }

  #flush(): void {
    if (!this.#blocked && this.#missing > 0) this.#notify();
    while (!this.#blocked && this.#kept.length > 0) {
      this.#blocked = !this.#to.write(this.#takeOldest(), (error) => {
        if (error) this.#drop();
      });
    }
    if (this.#kept.length > 0) return;
    this.#onEmpty?.();
    this.#onEmpty = null;
  }

  #notify(): void {
    const missing = this.#missing;
    this.#missing = 0;
    this.#blocked = !this.#to.write(this.#options.notice(missing), (error) => {
      if (error) this.#missing += missing;
    });
  }

  #takeOldest(): Buffer {
    const bytes = this.#kept.shift() ?? Buffer.alloc(0);
    this.#bytes -= bytes.length;
    return bytes;
  }

  #drop(): void {
    this.#missing += 1;
    this.#options.onDropped(1);
  }
}
