import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ApiError } from '../../../../src/kubernetes/api/api.ts';
import { DenialRecorder } from '../../../../src/addons/locks/cluster/denial-recorder.ts';
import { FakeKubernetes } from '../../../fakes/fake-kubernetes.ts';
import { lockObject } from './lock-objects.ts';

const LOCK = { namespace: 'default', name: 'lockred', uid: 'uid-of-lockred' };

let api: FakeKubernetes;
let lost: number;

beforeEach(() => {
  vi.useFakeTimers({ now: Date.parse('2026-05-01T12:00:00Z') });
  api = new FakeKubernetes(lockObject());
  lost = 0;
});
afterEach(() => {
  vi.useRealTimers();
});

function createRecorder(): DenialRecorder {
  return new DenialRecorder(api, (_error, denials) => (lost += denials));
}

function deny(to: DenialRecorder, user = 'alice', lock = LOCK): void {
  to.record(lock, { user, resource: 'pods', name: 'my-pod' });
}

function readStatus(): unknown {
  return api.at('ExclusiveLock', 'lockred')['status'];
}

function countWrites(): number {
  return api.calls.filter(({ verb }) => verb === 'replace').length;
}

describe('denials', () => {
  test('are written at once the first time, and in batches afterwards', async () => {
    const written = createRecorder();
    deny(written);
    await vi.advanceTimersByTimeAsync(10);
    expect(readStatus()).toEqual({
      denials: 1,
      lastDenied: {
        time: '2026-05-01T12:00:00.000Z',
        user: 'alice',
        resource: 'pods',
        name: 'my-pod',
      },
    });
    for (let times = 0; times < 100; times += 1) deny(written, 'bob');
    await vi.advanceTimersByTimeAsync(2_500);
    expect([countWrites(), readStatus()]).toMatchObject([1, { denials: 1 }]);
    await vi.advanceTimersByTimeAsync(1_000);
    expect([countWrites(), readStatus()]).toMatchObject([2, { denials: 101, lastDenied: { user: 'bob' } }]);
    await vi.advanceTimersByTimeAsync(60_000);
    expect([countWrites(), vi.getTimerCount()]).toEqual([2, 0]);
  });

  test('of two replicas add up, whoever writes first', async () => {
    const [one, other] = [createRecorder(), createRecorder()];
    for (let times = 0; times < 5; times += 1) {
      deny(one, 'alice');
      deny(other, 'bob');
      await vi.advanceTimersByTimeAsync(1_000);
    }
    await vi.advanceTimersByTimeAsync(60_000);
    expect(readStatus()).toMatchObject({ denials: 10 });
    expect(lost).toBe(0);
  });

  test('keep the other fields of the status', async () => {
    api.change('ExclusiveLock', 'lockred', (object) => ({
      ...object,
      status: {
        matched: 3,
        novelty: true,
        lastDenied: { time: '2026-05-01T13:00:00Z', user: 'carl', resource: 'pods', name: 'x' },
      },
    }));
    const written = createRecorder();
    deny(written);
    await vi.advanceTimersByTimeAsync(10);
    expect(readStatus()).toMatchObject({
      matched: 3,
      novelty: true,
      denials: 1,
      lastDenied: { user: 'carl' },
    });
  });

  test('are retried while the API server is down, but not for ever', async () => {
    api.fault = () => new ApiError('unreachable', 'away');
    const written = createRecorder();
    deny(written);
    await vi.advanceTimersByTimeAsync(2_000);
    deny(written);
    api.fault = () => null;
    await vi.advanceTimersByTimeAsync(30_000);
    expect([readStatus(), lost]).toMatchObject([{ denials: 2 }, 0]);
    api.fault = () => new ApiError('unreachable', 'away');
    deny(written);
    await vi.advanceTimersByTimeAsync(600_000);
    expect([readStatus(), lost, vi.getTimerCount()]).toMatchObject([{ denials: 2 }, 1, 0]);
  });

  test('are dropped when their lock is gone or was recreated', async () => {
    const written = createRecorder();
    deny(written, 'alice', { ...LOCK, uid: 'uid-before' });
    deny(written, 'alice', { ...LOCK, name: 'gone' });
    await vi.advanceTimersByTimeAsync(60_000);
    expect([readStatus(), lost, vi.getTimerCount()]).toEqual([undefined, 0, 0]);
  });

  test('are flushed on close', async () => {
    const written = createRecorder();
    deny(written);
    await vi.advanceTimersByTimeAsync(10);
    deny(written);
    await written.close(2_000);
    expect(readStatus()).toMatchObject({ denials: 2 });
  });
});
