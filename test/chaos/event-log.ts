import { createWriteStream, readFileSync, type WriteStream } from 'node:fs';
import type { ZodType } from 'zod';

/** An event without its time. */
export type WithoutTime<E> = E extends unknown ? Omit<E, 't'> : never;

/** Records events in memory and in a file, one JSON line each. `t` is milliseconds since the epoch. */
export class EventLog<E extends { readonly t: number }> {
  readonly path: string;
  readonly #schema: ZodType<E>;
  readonly #file: WriteStream;
  readonly #events: E[] = [];

  constructor(path: string, schema: ZodType<E>) {
    this.path = path;
    this.#schema = schema;
    this.#file = createWriteStream(path);
  }

  get events(): readonly E[] {
    return this.#events;
  }

  add(event: WithoutTime<E>, t = Date.now()): void {
    const timed = this.#schema.parse({ ...event, t });
    this.#events.push(timed);
    this.#file.write(`${JSON.stringify(timed)}\n`);
  }

  close(): Promise<void> {
    return new Promise((resolve) => void this.#file.end(() => resolve()));
  }
}

/** Reads the file of an EventLog. Throws if a line does not fit the schema. */
export function readEvents<E>(path: string, schema: ZodType<E>): readonly E[] {
  const lines = readFileSync(path, 'utf8').split('\n');
  return lines.flatMap((line, index) => {
    if (line === '') return [];
    try {
      return [schema.parse(JSON.parse(line))];
    } catch (error) {
      // A run that was killed may have left half a line.
      if (index === lines.length - 1) return [];
      throw new Error(`${path}:${index + 1} is not a line of a history`, { cause: error });
    }
  });
}
