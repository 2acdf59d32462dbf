import { EventEmitter } from 'node:events';
import { describe, expect, test } from 'vitest';

import { LogOutput, type LogStream } from '../../src/telemetry/log-output.ts';

type Written = (error?: Error) => void;

/** As stdout is where it is a pipe; it calls itself full after 10 characters. */
class Pipe extends EventEmitter implements LogStream {
  text = '';
  #state: 'read' | 'unread' | 'gone' = 'read';
  #waiting: { readonly text: string; readonly written: Written }[] = [];

  write(chunk: string | Uint8Array, written: Written): boolean {
    const text = Buffer.from(chunk).toString();
    this.#waiting.push({ text, written });
    if (this.#state === 'read') this.#take();
    if (this.#state === 'gone') queueMicrotask(() => this.#fail());
    return this.#waiting.reduce((length, one) => length + one.text.length, 0) < 10;
  }

  leaveUnread(): void {
    this.#state = 'unread';
  }

  read(): void {
    this.#state = 'read';
    this.#take();
    this.emit('drain');
  }

  lose(): void {
    this.#state = 'gone';
    this.#fail();
  }

  #take(): void {
    for (const { text, written } of this.#waiting.splice(0)) {
      this.text += text;
      written();
    }
  }

  #fail(): void {
    const error = new Error('write EPIPE');
    for (const { written } of this.#waiting.splice(0)) written(error);
    this.emit('error', error);
  }
}

function openOutput(keptBytes: number) {
  const pipe = new Pipe();
  const counted = { dropped: 0 };
  const output = new LogOutput(pipe, {
    maxBufferBytes: keptBytes,
    formatDroppedNotice: (dropped) => `(${dropped})\n`,
    onDropped: (lines) => (counted.dropped += lines),
  });
  const write = (...lines: readonly string[]): void => {
    for (const line of lines) output.write(`${line}\n`);
  };
  return { pipe, output, write, counted };
}

describe('the output of a log', () => {
  test('is written at once while it is read', () => {
    const { pipe, write, counted } = openOutput(100);
    write('one', 'two');
    expect(pipe.text).toBe('one\ntwo\n');
    expect(counted.dropped).toBe(0);
  });

  test('is buffered while it is not read, and keeps its order', () => {
    const { pipe, write, counted } = openOutput(100);
    pipe.leaveUnread();
    write('a first line', 'two', 'three');
    expect(pipe.text).toBe('');
    pipe.read();
    write('four');
    expect(pipe.text).toBe('a first line\ntwo\nthree\nfour\n');
    expect(counted.dropped).toBe(0);
  });

  test('drops the oldest buffered lines, and writes a notice in their place', () => {
    const { pipe, write, counted } = openOutput(10);
    pipe.leaveUnread();
    write('a first line', 'two', 'three', 'four', 'five');
    pipe.read();
    expect(pipe.text).toBe('a first line\n(2)\nfour\nfive\n');
    expect(counted.dropped).toBe(2);
  });

  test('drops a line that is larger than the buffer, and keeps the earlier ones', () => {
    const { pipe, write, counted } = openOutput(10);
    pipe.leaveUnread();
    write('a first line', 'two', 'a third line', 'four');
    pipe.read();
    expect(pipe.text).toBe('a first line\n(1)\ntwo\nfour\n');
    expect(counted.dropped).toBe(1);
  });

  test('continues with a new reader, and reports the lines that were lost with the last one', async () => {
    const { pipe, write, counted } = openOutput(100);
    pipe.leaveUnread();
    write('a first line', 'two');
    pipe.lose();
    expect(counted.dropped).toBe(1);
    write('three');
    await Promise.resolve();
    pipe.read();
    write('four');
    expect(pipe.text).toBe('(3)\nfour\n');
    expect(counted.dropped).toBe(3);
  });

  test('ends once everything is written, or at the timeout if nobody reads', async () => {
    const { pipe, output, write } = openOutput(100);
    pipe.leaveUnread();
    write('a first line', 'two');
    await output.end(10);
    expect(pipe.text).toBe('');
    const ended = output.end(60_000);
    pipe.read();
    await ended;
    expect(pipe.text).toBe('a first line\ntwo\n');
  });
});
