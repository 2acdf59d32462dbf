/** The destination of a log: stdout, as far as it is needed here. */
export interface LogStream {
  /** Writes to it; false: it is full, until it says 'drain' or 'error'. */
  write(text: string | Uint8Array, written: (error?: Error | null) => void): boolean;
  on(event: 'drain' | 'error', listener: () => void): unknown;
}

interface LogOutputOptions {
  /** The line that stands where that many are missing. */
  readonly notice: (dropped: number) => string;
  readonly onDropped: (lines: number) => void;
  /** What is kept at most while the pipe is full. */
  readonly keptBytes?: number;
}

/** Ten seconds of 1,000 decisions a second, as Buffers: their bytes are not in the heap. */
const KEPT_BYTES = 4 * 1024 * 1024;

/**
 * Writes a log to a stream that may not be read for a while, as where a node's disk hangs. Lines are then
 * kept up to a bound, and the oldest are dropped: left to the stream, they would fill the heap.
 */
export class LogOutput {
  readonly #to: LogStream;
  readonly #options: LogOutputOptions;
  readonly #keptBytes: number;
  /** What is not written yet, in its order. */
  readonly #kept: Buffer[] = [];
  #bytes = 0;
  /** Dropped since the last notice. */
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
    // Its reader has gone, and no 'drain' will come. Another reader may: the next line tries it.
    to.on('error', () => {
      this.#blocked = false;
    });
  }

  /** Takes one line, which is written at once while the stream is read. */
  write(line: string): void {
    const bytes = Buffer.from(line);
    // It would push all others out, and go itself.
    if (this.#blocked && bytes.length > this.#keptBytes) return this.#drop();
    this.#kept.push(bytes);
    this.#bytes += bytes.length;
    this.#flush();
    while (this.#bytes > this.#keptBytes) {
      this.#takeOldest();
      this.#drop();
    }
  }

  /** Resolves once everything is written, or has not been taken for so long. */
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
