import { describe, expect, it } from 'vitest';
import type { StatusReport, ObjectReport } from '../../../src/cli/status/report.ts';
import { watch } from '../../../src/cli/status/watch.ts';
import { until } from '../../harness/until.ts';
import { said } from '../said.ts';
import { shownLock } from './shown-lock.ts';

function withLocks(...locks: readonly ObjectReport[]): StatusReport {
  return { guards: [], addOnObjects: locks };
}

/** Looks that find each of these in turn, and the last of them ever after. */
function finding(first: StatusReport, ...later: readonly StatusReport[]) {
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

it('prints a repeated error only once', async () => {
  let looks = 0;
  const look = async (): Promise<StatusReport> => {
    looks += 1;
    throw new Error('the API server does not answer');
  };
  const { streams, stop, err } = said();
  const watching = watch({ poll: look, first: withLocks() }, 'json', streams);
  await until('it has looked twice', async () => looks >= 2);
  stop.abort();
  await watching;
  expect(err()).toBe('etcd-guard: the API server does not answer\n');
});

it('reports a slow poll while it is still running', async () => {
  const answered = Promise.withResolvers<StatusReport>();
  const look = async (): Promise<StatusReport> => answered.promise;
  const { streams, stop, err } = said();
  const watching = watch({ poll: look, first: withLocks() }, 'table', streams);
  await until('it is told', async () => err() !== '');
  expect(err()).toMatch(/^etcd-guard: \S+Z no answer for 5 s\n$/);
  stop.abort();
  answered.resolve(withLocks());
  await watching;
});

/** Looks that each find another lock; every other one takes as long as a second allows. */
function restless() {
  let looks = 0;
  const twice = Promise.withResolvers<void>();
  return {
    first: withLocks(),
    lookedTwice: twice.promise,
    async poll() {
      if (looks % 2 === 0) await new Promise((resolve) => setTimeout(resolve, 900));
      looks += 1;
      if (looks === 2) setImmediate(twice.resolve);
      return withLocks(shownLock({ item: { ...shownLock().item, spec: { looks } } }));
    },
  };
}

function specsIn(text: string): readonly unknown[] {
  const documents = text.split(/(?<=^\}\n)/m);
  return documents.flatMap((one) => JSON.parse(one).locks?.[0].spec.looks ?? []);
}

describe('JSON documents of a status that changes with every poll', () => {
  const SPACING_MS = 1_000;

  it('are a second apart, and leave no change out', async () => {
    const { streams, stop, out } = said();
    const writtenAtMs: number[] = [];
    const source = restless();
    const timed = {
      ...streams,
      out: (text: string) => {
        writtenAtMs.push(performance.now());
        streams.out(text);
      },
    };
    const watching = watch(source, 'json', timed);
    await until('three changes are told', async () => writtenAtMs.length >= 4);
    stop.abort();
    await watching;
    const gaps = writtenAtMs.slice(1).map((at, index) => at - (writtenAtMs[index] ?? 0));
    // A timer may run off a millisecond early.
    expect(gaps.slice(0, 3).filter((gap) => gap < SPACING_MS - 2)).toEqual([]);
    expect(specsIn(out()).slice(0, 3)).toEqual([1, 2, 3]);
  });

  it('end with the latest status on an interrupt, without waiting a second', async () => {
    const { streams, stop, out } = said();
    const source = restless();
    const watching = watch(source, 'json', streams);
    await source.lookedTwice;
    stop.abort();
    // At once: the program may end before anybody gets to wait.
    expect(specsIn(out())).toEqual([1, 2]);
    await watching;
    expect(specsIn(out())).toEqual([1, 2]);
  });
});

describe('a pipe that is not read', () => {
  it.each(['json', 'table'] as const)('gets no more %s output until it is read again', async (output) => {
    const { streams, stop, pipe, out } = said();
    let looks = 0;
    const look = async (): Promise<StatusReport> => {
      looks += 1;
      return withLocks(...(looks % 2 === 1 ? [shownLock()] : []));
    };
    pipe.unread = true;
    const watching = watch({ poll: look, first: withLocks() }, output, streams);
    const first = out();
    await until('it has looked three times', async () => looks >= 3);
    expect(out()).toBe(first);
    pipe.unread = false;
    await until('it goes on', async () => out() !== first);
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

  it('are printed as a table in a pipe, followed by a line for each change', async () => {
    const { streams, stop, out } = said();
    const watching = watch(finding(withLocks(HELD), withLocks(OVER)), 'table', streams);
    await until('the change is told', async () => out().includes('Expired'));
    stop.abort();
    await watching;
    expect(out()).toMatch(
      /^LOCK +SELECTOR .+\ndefault\/lockred +aura=red .+yes \(Enforced\)\n\S+Z lock default\/lockred: in force no \(Expired\) \(was yes \(Enforced\)\)\n$/,
    );
  });

  it('are included in the JSON documents, with a new document for each change', async () => {
    const { streams, stop, out } = said();
    const watching = watch(finding(withLocks(HELD), withLocks(HELD), withLocks(OVER)), 'json', streams);
    await until('the change is told', async () => out().includes('until'));
    stop.abort();
    await watching;
    const documents = out().split(/(?<=^\}\n)/m);
    expect(documents.map((one): unknown => JSON.parse(one))).toEqual(
      [HELD, OVER].map(({ item }) => ({ items: [], locks: [item] })),
    );
  });

  it('are drawn on a terminal', async () => {
    const { streams, stop, out } = said(100);
    const watching = watch(finding(withLocks(HELD), withLocks(OVER)), 'table', streams);
    expect(out()).toContain('yes (Enforced)');
    await until('the change is drawn', async () => out().includes('no (Expired)'));
    stop.abort();
    await watching;
  });
});
