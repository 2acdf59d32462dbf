import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { NewEvent } from '../../../src/webhook/admission/events.ts';
import type { ObjectReference } from '../../../src/webhook/admission/guard-source.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { EventRecorder, MAX_PENDING } from '../../../src/kubernetes/events/events.ts';
import { FakeKubernetes, type FakeApiFault } from '../../fakes/fake-kubernetes.ts';
import { flushPromises } from '../../concurrency/fake-clock.ts';
import { useFakeTimers } from '../../concurrency/fake-timers.ts';
import { untypedResource } from '../../../src/kubernetes/api/resources.ts';

const POD: ObjectReference = { kind: 'Pod', namespace: 'default', name: 'etcd-0', uid: 'p' };
const GUARD: ObjectReference = { kind: 'EtcdGuard', namespace: 'default', name: 'etcd', uid: 'g' };
const EPOCH_MS = Date.parse('2026-03-04T05:06:01Z');

let api: FakeKubernetes;
let clock: ReturnType<typeof useFakeTimers>;
let reported: string[];
let dropped: number;
let events: EventRecorder;

beforeEach(() => {
  api = new FakeKubernetes();
  clock = useFakeTimers(EPOCH_MS);
  reported = [];
  dropped = 0;
  events = replica('replica-1');
});

afterEach(() => {
  vi.useRealTimers();
});

function replica(instance: string): EventRecorder {
  const observer = {
    onFailing: (error: unknown) => reported.push(`failing: ${String(error)}`),
    onWrittenAgain: () => reported.push('written again'),
    onDropped: (_: NewEvent, count: number) => void (dropped = count),
  };
  return new EventRecorder(api, observer, instance);
}

function newEvent(involvedObjects: readonly ObjectReference[], message = 'words'): NewEvent {
  return {
    involvedObjects,
    type: 'Warning',
    reason: 'LeaderProtected',
    action: 'Refused',
    message,
  };
}

async function listStored(): Promise<readonly Readonly<Record<string, unknown>>[]> {
  const resource = untypedResource('/api/v1', 'events', 'default');
  const before = api.calls.length;
  const all = await api.list(resource, {}, 1_000);
  api.calls.length = before;
  return all;
}

function listWrites(): readonly string[] {
  return api.calls.map(({ verb }) => verb);
}

describe('Events', () => {
  test('are written asynchronously, on every involved object', async () => {
    events.recordEvent(newEvent([POD, GUARD]));
    expect(listWrites()).toStrictEqual([]);
    await clock.advance(0);
    expect(listWrites()).toStrictEqual(['create', 'create']);
    expect(await listStored()).toMatchObject([
      { kind: 'Event', involvedObject: { kind: 'Pod', uid: 'p' }, count: 1 },
      { kind: 'Event', involvedObject: { kind: 'EtcdGuard', uid: 'g' }, count: 1 },
    ]);
  });

  test('that repeat are merged into one, with a count and the last message, in few writes', async () => {
    for (let turn = 1; turn <= 500; turn += 1) {
      events.recordEvent(newEvent([POD], `try ${turn}`));
      await clock.advance(20);
    }
    await clock.advance(60_000);
    expect(await listStored()).toMatchObject([
      {
        count: 500,
        message: 'try 500',
        firstTimestamp: '2026-03-04T05:06:01Z',
        lastTimestamp: '2026-03-04T05:06:10Z',
      },
    ]);
    expect(listWrites()).toStrictEqual(['create', 'patch', 'patch']);
    expect(clock.timers).toBe(0);
  });

  test('that keep repeating are written less and less often, and promptly again after a pause', async () => {
    const written: number[] = [];
    api.hold = (_, at) => void (at === 'start' && written.push(Math.round(clock.now() / 1_000)));
    for (let second = 0; second < 200; second += 1) {
      events.recordEvent(newEvent([POD]));
      await clock.advance(1_000);
    }
    expect(written).toStrictEqual([0, 5, 15, 35, 75, 135, 195]);
    await clock.advance(200_000);
    written.length = 0;
    for (let second = 0; second < 10; second += 1) {
      events.recordEvent(newEvent([POD]));
      await clock.advance(1_000);
    }
    expect(written).toStrictEqual([400, 405]);
    await clock.advance(60_000);
    expect(await listStored()).toMatchObject([{ count: 210 }]);
  });

  test('are kept separate by object, reason and type', async () => {
    events.recordEvent(newEvent([POD]));
    events.recordEvent({ ...newEvent([POD]), reason: 'QuorumLost' });
    events.recordEvent({ ...newEvent([POD]), type: 'Normal' });
    events.recordEvent(newEvent([{ ...POD, uid: 'its successor' }]));
    events.recordEvent(newEvent([{ ...POD, name: 'etcd-1' }]));
    await clock.advance(0);
    expect(await listStored()).toHaveLength(5);
  });

  test('are merged only with the last 1,024 series', async () => {
    for (let at = 0; at < 1_025; at += 1) {
      events.recordEvent(newEvent([{ ...POD, name: `pod-${at}` }]));
      await clock.advance(0);
    }
    await clock.advance(10_000);
    api.calls.length = 0;
    events.recordEvent(newEvent([{ ...POD, name: 'pod-1' }]));
    events.recordEvent(newEvent([{ ...POD, name: 'pod-0' }]));
    await clock.advance(0);
    expect(listWrites()).toStrictEqual(['patch', 'create']);
  });

  test('of two replicas are written separately', async () => {
    const other = replica('replica-2');
    events.recordEvent(newEvent([POD]));
    other.recordEvent(newEvent([POD]));
    await clock.advance(0);
    expect(await listStored()).toHaveLength(2);
    expect(listWrites()).toStrictEqual(['create', 'create']);
  });

  test('are created again when the API server has dropped them', async () => {
    events.recordEvent(newEvent([POD]));
    await clock.advance(10_000);
    api.fault = ({ verb }) => (verb === 'patch' ? new ApiError('not-found', 'forgotten') : null);
    events.recordEvent(newEvent([POD]));
    events.recordEvent(newEvent([POD]));
    await clock.advance(0);
    expect(listWrites()).toStrictEqual(['create', 'patch', 'create']);
    expect((await listStored()).slice(1)).toMatchObject([{ count: 2, firstTimestamp: '2026-03-04T05:06:11Z' }]);
    expect(reported).toStrictEqual([]);
  });

  test('of 1,000 pods at once are written two at a time, and dropped beyond the queue limit', async () => {
    let running = 0;
    let most = 0;
    api.hold = async (_, at) => {
      running += at === 'start' ? 1 : -1;
      most = Math.max(most, running);
      // Longer than it takes until the next begins.
      await flushPromises();
      await flushPromises();
    };
    for (let at = 0; at < 1_000; at += 1) {
      events.recordEvent(newEvent([{ ...POD, name: `pod-${at}`, uid: `${at}` }]));
    }
    await clock.advance(0);
    await vi.waitFor(() => expect(listWrites()).toHaveLength(MAX_PENDING), { timeout: 60_000 });
    expect(most).toBe(2);
    expect(dropped).toBe(1_000 - MAX_PENDING);
  });
});

function failWith(fault: FakeApiFault | null): void {
  api.fault = () => fault;
}

describe('writing Events to a failing API server', () => {
  test('logs a refusal once, and tries again only for new Events', async () => {
    failWith(new ApiError('forbidden', 'missing permission "create" on "events"'));
    for (let turn = 0; turn < 1_000; turn += 1) {
      events.recordEvent(newEvent([POD]));
      await clock.advance(100);
    }
    expect(reported).toStrictEqual(['failing: ApiError: missing permission "create" on "events"']);
    expect(listWrites().length).toBeLessThan(10);
    expect(dropped).toBe(listWrites().length);
    failWith(null);
    events.recordEvent(newEvent([POD]));
    await clock.advance(60_000);
    expect(await listStored()).toMatchObject([{ count: 1_001 }]);
    expect(reported.slice(1)).toStrictEqual(['written again']);
  });

  test('logs once a minute when writes fail and succeed in turn', async () => {
    let turn = 0;
    api.fault = () => ((turn += 1) % 2 === 0 ? null : new ApiError('invalid', 'no'));
    for (let at = 0; at < 100; at += 1) {
      events.recordEvent(newEvent([{ ...POD, name: `pod-${at}`, uid: `${at}` }]));
      await clock.advance(1_000);
    }
    expect(reported).toStrictEqual([
      'failing: ApiError: no',
      'written again',
      'failing: ApiError: no',
      'written again',
    ]);
  });

  test('writes the Events once the API server is back', async () => {
    failWith(new ApiError('unreachable', "can't reach the API server"));
    events.recordEvent(newEvent([POD, GUARD]));
    await clock.advance(20_000);
    failWith(null);
    await clock.advance(60_000);
    expect(await listStored()).toMatchObject([{ count: 1 }, { count: 1 }]);
    expect(reported).toHaveLength(2);
    expect(dropped).toBe(0);
  });

  test('gives up after ten attempts, and tries again for a new Event', async () => {
    failWith(new ApiError('unreachable', 'away'));
    events.recordEvent(newEvent([POD]));
    await clock.advance(1_000_000);
    expect(listWrites()).toHaveLength(10);
    expect([dropped, clock.timers]).toStrictEqual([1, 0]);
    failWith(null);
    events.recordEvent(newEvent([POD]));
    await clock.advance(0);
    expect(await listStored()).toMatchObject([{ count: 2 }]);
  });

  test('leaves a single Event when the answer to a write was lost', async () => {
    // The fake answers late by the real clock: here the loss itself is what matters.
    events.recordEvent(newEvent([POD]));
    api.hold = (_, at) => {
      if (at === 'end') throw new ApiError('timeout', 'no answer in time');
    };
    await clock.advance(0);
    api.hold = () => undefined;
    await clock.advance(60_000);
    expect(await listStored()).toMatchObject([{ count: 1 }]);
    expect(listWrites()).toStrictEqual(['create', 'create', 'patch']);
  });
});

describe('closing the recorder', () => {
  test('writes the pending Events', async () => {
    events.recordEvent(newEvent([POD]));
    await clock.advance(0);
    events.recordEvent(newEvent([POD, GUARD]));
    await events.close(2_000);
    expect(await listStored()).toMatchObject([{ count: 2 }, { count: 1 }]);
    expect(clock.timers).toBe(0);
    events.recordEvent(newEvent([POD]));
    await clock.advance(60_000);
    expect(dropped).toBe(1);
    expect(listWrites()).toHaveLength(3);
  });

  test('waits no longer than its timeout', async () => {
    api.hold = () => new Promise(() => undefined);
    events.recordEvent(newEvent([POD, GUARD]));
    let over = false;
    const closing = events.close(2_000).then(() => void (over = true));
    await clock.advance(1_999);
    expect(over).toBe(false);
    await clock.advance(1);
    expect(over).toBe(true);
    await closing;
  });

  test('returns at once when nothing is pending, and does not retry failed writes', async () => {
    await events.close(2_000);
    const other = replica('replica-2');
    api.fault = () => new ApiError('unreachable', 'away');
    other.recordEvent(newEvent([POD, GUARD]));
    await other.close(2_000);
    expect(listWrites()).toStrictEqual(['create', 'create']);
    expect(dropped).toBe(2);
  });
});
