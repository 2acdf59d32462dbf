import type { Streams } from '../../src/cli/streams.ts';

/** Streams that remember what was written; with a width, a terminal. */
export function captureOutput(columns: number | null = null) {
  const written = { out: '', err: '' };
  const pipe = { unread: false };
  const stop = new AbortController();
  const streams: Streams = {
    out: (text) => {
      written.out += text;
    },
    err: (text) => {
      written.err += text;
    },
    isTerminal: { stdin: false, stderr: false },
    hasBackpressure: () => pipe.unread,
    terminal:
      columns === null
        ? null
        : {
            color: true,
            draw: (text) => {
              written.out += text;
            },
            size: () => ({ columns, rows: 10 }),
            onResized: () => () => undefined,
          },
    ask: null,
    stop: stop.signal,
  };
  return { streams, stop, pipe, out: () => written.out, err: () => written.err };
}
