/** The part of stdout's interface that the log uses. */
export interface LogStream {
  /** Returns false if the stream is full. It stays full until it emits 'drain' or 'error'. */
  write(text: string | Uint8Array, onWritten: (error?: Error | null) => void): boolean;
  on(event: 'drain' | 'error', listener: () => void): unknown;
}

interface LogOutputOptions {
  /** Formats the line that reports how many lines were dropped. */
  readonly formatDroppedNotice: (dropped: number) => string;
  readonly onDropped: (lines: number) => void;
  /** The most bytes to buffer while the stream is full. */
  readonly maxBufferBytes?: number;
}

/** Enough for ten seconds at 1,000 decisions per second. Lines are stored as Buffers, outside the heap. */
const MAX_BUFFER_BYTES = 4 * 1024 * 1024;

/**
 * Writes log lines to a stream that may stall, for example when a node's disk hangs. It buffers up to a limit and then
 * drops the oldest lines. Without this class, the stream's own buffer would grow until the heap is full.
 */
export class LogOutput {
  readonly #stream: LogStream;
  readonly #options: LogOutputOptions;
  readonly #maxBufferBytes: number;
  /** Lines not yet written, oldest first. */
  readonly #buffer: Buffer[] = [];
  #bufferedBytes = 0;
  /** The number of lines dropped since the last notice. */
  #droppedLines = 0;
  #blocked = false;
  #onEmpty: (() => void) | null = null;

  constructor(stream: LogStream, options: LogOutputOptions) {
    this.#stream = stream;
    this.#options = options;
    this.#maxBufferBytes = options.maxBufferBytes ?? MAX_BUFFER_BYTES;
    stream.on('drain', () => {
      this.#blocked = false;
      this.#flush();
    });
    // If the reader has closed the pipe, 'drain' won't come. Try again with the next line, in case of a new reader.
    stream.on('error', () => {
      this.#blocked = false;
    });
  }

  /** Writes one line at once, or buffers it if the stream is full. */
  write(line: string): void {
    const bytes = Buffer.from(line);
    // A line larger than the buffer would evict all others and then be dropped itself.
    if (this.#blocked && bytes.length > this.#maxBufferBytes) return this.#recordDroppedLine();
    this.#buffer.push(bytes);
    this.#bufferedBytes += bytes.length;
    this.#flush();
    while (this.#bufferedBytes > this.#maxBufferBytes) {
      this.#takeOldest();
      this.#recordDroppedLine();
    }
  }

  /** Resolves when all lines are written or the timeout expires. */
  async end(timeoutMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, timeoutMs);
    this.#onEmpty = () => this.#stream.write('', () => resolve());
    this.#flush();
    await promise;
    clearTimeout(timer);
  }

  #flush(): void {
    if (!this.#blocked && this.#droppedLines > 0) this.#writeNotice();
    while (!this.#blocked && this.#buffer.length > 0) {
      this.#blocked = !this.#stream.write(this.#takeOldest(), (error) => {
        if (error) this.#recordDroppedLine();
      });
    }
    if (this.#buffer.length > 0) return;
    this.#onEmpty?.();
    this.#onEmpty = null;
  }

  #writeNotice(): void {
    const droppedLines = this.#droppedLines;
    this.#droppedLines = 0;
    this.#blocked = !this.#stream.write(this.#options.formatDroppedNotice(droppedLines), (error) => {
      if (error) this.#droppedLines += droppedLines;
    });
  }

  #takeOldest(): Buffer {
    const bytes = this.#buffer.shift() ?? Buffer.alloc(0);
    this.#bufferedBytes -= bytes.length;
    return bytes;
  }

  #recordDroppedLine(): void {
    this.#droppedLines += 1;
    this.#options.onDropped(1);
  }
}
