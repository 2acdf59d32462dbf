import { describe, expect, test } from 'vitest';
import type { StatusReport, ObjectReport } from '../../../src/cli/status/report.ts';
import { watch } from '../../../src/cli/status/watch.ts';
import { useFakeTimersInTest } from '../../concurrency/fake-timers.ts';
import { until } from '../../harness/processes/until.ts';
import { captureOutput } from '../capture-output.ts';
import { shownLock } from './shown-lock.ts';
import { ExpectedError } from '../../../src/text/error.ts';

function withLocks(...locks: readonly ObjectReport[]): StatusReport {
  return { guards: [], addOnObjects: locks };
}

/** Returns a reader that gives these reports in turn, and then repeats the last. */
function createReader(first: StatusReport, ...later: readonly StatusReport[]) {
  const left = [...later];
  let last = first;
  return {
    first,
    async poll() {
      last = left.shift() ?? last;
      return last;
    },
  };
}

test('prints a repeated error only once', async () => {
  const clock = useFakeTimersInTest();
  let reads = 0;
  const readReport = async (): Promise<StatusReport> => {
    reads += 1;
    throw new ExpectedError('the API server does not answer');
  };
  const { streams, stop, err } = captureOutput();
  const watching = watch({ poll: readReport, first: withLocks() }, 'json', streams);
  await clock.advance(2_000);
  expect(reads).toBe(2);
  stop.abort();
  await watching;
  expect(err()).toBe('etcd-guard: the API server does not answer\n');
});

test('prints the stack trace of a bug once, and keeps watching', async () => {
  const clock = useFakeTimersInTest();
  const { streams, stop, err } = captureOutput();
  const watching = watch({ poll: pollWithBug, first: withLocks() }, 'json', streams);
  await clock.advance(3_000);
  stop.abort();
  await watching;
  expect(err().match(/TypeError: x is undefined\n +at pollWithBug /g)).toHaveLength(1);
});

async function pollWithBug(): Promise<StatusReport> {
  throw new TypeError('x is undefined');
}

test('reports a slow poll while it is still running', async () => {
  const answered = Promise.withResolvers<StatusReport>();
  const readReport = async (): Promise<StatusReport> => answered.promise;
  const { streams, stop, err } = captureOutput();
  const watching = watch({ poll: readReport, first: withLocks() }, 'table', streams);
  await until('it is told', async () => err() !== '');
  expect(err()).toMatch(/^etcd-guard: \S+Z no answer for 5 s\n$/);
  stop.abort();
  answered.resolve(withLocks());
  await watching;
});

/** Returns a reader that finds another lock each time. Every other read takes almost a second. */
function createChangingReader() {
  let reads = 0;
  return {
    first: withLocks(),
    async poll() {
      if (reads % 2 === 0) await new Promise((resolve) => setTimeout(resolve, 900));
      reads += 1;
      return withLocks(shownLock({ item: { ...shownLock().item, spec: { looks: reads } } }));
    },
  };
}

function listSpecs(text: string): readonly unknown[] {
  const documents = text.split(/(?<=^\}\n)/m);
  return documents.flatMap((one) => JSON.parse(one).locks?.[0].spec.looks ?? []);
}

describe('JSON documents of a status that changes with every poll', () => {
  test('are a second apart, and leave no change out', async () => {
    const clock = useFakeTimersInTest();
    const { streams, stop, out } = captureOutput();
    const writtenAtMs: number[] = [];
    const source = createChangingReader();
    const timed = {
      ...streams,
      out: (text: string) => {
        writtenAtMs.push(clock.now());
        streams.out(text);
      },
    };
    const watching = watch(source, 'json', timed);
    await clock.advance(5_000);
    stop.abort();
    await watching;
    expect(writtenAtMs).toEqual([0, 1_900, 2_900, 4_800]);
    expect(listSpecs(out())).toEqual([1, 2, 3]);
  });

  test('end with the latest status on an interrupt, without waiting a second', async () => {
    const clock = useFakeTimersInTest();
    const { streams, stop, out } = captureOutput();
    const source = createChangingReader();
    const watching = watch(source, 'json', streams);
    await clock.advance(2_900);
    stop.abort();
    // At once: the program may end before anybody gets to wait.
    expect(listSpecs(out())).toEqual([1, 2]);
    await watching;
    expect(listSpecs(out())).toEqual([1, 2]);
  });
});

test('a terminal is redrawn every second while a member hangs', async () => {
  const clock = useFakeTimersInTest();
  const { streams, stop, out } = captureOutput(100);
  const countDrawings = () => out().split('Refreshed').length - 1;
  const poll = async (timeoutMs: number): Promise<StatusReport> => {
    // The share of the timeout that a member gets.
    await new Promise((resolve) => setTimeout(resolve, 0.3 * timeoutMs));
    return withLocks();
  };
  const watching = watch({ poll, first: withLocks() }, 'table', streams);
  await clock.advance(750);
  for (const drawings of [1, 2, 3]) {
    await clock.advance(999);
    expect(countDrawings()).toBe(drawings);
    await clock.advance(1);
    expect(countDrawings()).toBe(drawings + 1);
  }
  stop.abort();
  await watching;
});

describe('a pipe that is not read', () => {
  test.each(['json', 'table'] as const)('gets no more %s output until it is read again', async (output) => {
    const clock = useFakeTimersInTest();
    const { streams, stop, pipe, out } = captureOutput();
    let reads = 0;
    const readReport = async (): Promise<StatusReport> => {
      reads += 1;
      return withLocks(...(reads % 2 === 1 ? [shownLock()] : []));
    };
    pipe.unread = true;
    const watching = watch({ poll: readReport, first: withLocks() }, output, streams);
    const first = out();
    await clock.advance(4_000);
    expect(reads).toBe(4);
    expect(out()).toBe(first);
    pipe.unread = false;
    await clock.advance(1_000);
    expect(out()).not.toBe(first);
    stop.abort();
    await watching;
  });
});

describe('locks', () => {
  const HELD = shownLock();
  const OVER = shownLock({
    cells: { 'in force': 'no (Expired)' },
    item: { ...HELD.item, spec: { until: 'now' } },
  });

  test('are printed as a table in a pipe, followed by a line for each change', async () => {
    const clock = useFakeTimersInTest();
    const { streams, stop, out } = captureOutput();
    const watching = watch(createReader(withLocks(HELD), withLocks(OVER)), 'table', streams);
    await clock.advance(1_000);
    stop.abort();
    await watching;
    expect(out()).toMatch(
      /^LOCK +SELECTOR .+\ndefault\/lockred +aura=red .+yes \(Enforced\)\n\S+Z lock default\/lockred: in force no \(Expired\) \(was yes \(Enforced\)\)\n$/,
    );
  });

  test('are included in the JSON documents, with a new document for each change', async () => {
    const clock = useFakeTimersInTest();
    const { streams, stop, out } = captureOutput();
    const watching = watch(createReader(withLocks(HELD), withLocks(HELD), withLocks(OVER)), 'json', streams);
    await clock.advance(2_000);
    stop.abort();
    await watching;
    const documents = out().split(/(?<=^\}\n)/m);
    expect(documents.map((one): unknown => JSON.parse(one))).toEqual(
      [HELD, OVER].map(({ item }) => ({ items: [], locks: [item] })),
    );
  });

  test('are drawn on a terminal', async () => {
    const clock = useFakeTimersInTest();
    const { streams, stop, out } = captureOutput(100);
    const watching = watch(createReader(withLocks(HELD), withLocks(OVER)), 'table', streams);
    expect(out()).toContain('yes (Enforced)');
    await clock.advance(1_000);
    expect(out()).toContain('no (Expired)');
    stop.abort();
    await watching;
  });
});
