import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { NewReservation } from '../../../src/webhook/admission/guard-source.ts';
import { parseMemberId } from '../../../src/decision/member-id.ts';
import { MemoryLedger } from '../../../src/addons/files/memory-ledger.ts';

const BASE: NewReservation = {
  reason: 'Spared',
  by: 'alice',
  gracePeriodSeconds: 30,
  handOffTo: null,
};

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

function createLedger() {
  const ledger = new MemoryLedger();
  return {
    ledger,
    advanceSeconds: (seconds: number) => vi.advanceTimersByTime(seconds * 1_000),
    reserve: (pod: string, entry: Partial<NewReservation> = {}) => {
      const release = ledger.reserve(pod, ledger.read(pod).version, { ...BASE, ...entry });
      if (release === 'conflict') throw new Error('nobody else wrote');
      return release;
    },
    listPods: () => ledger.read('').reservations.map(({ pod }) => pod),
  };
}

function withPodState(state: 'silent' | 'healthy') {
  return (pod: string) => (pod === 'etcd-1' ? state : 'inconclusive');
}

describe('a reservation', () => {
  test('is read back with its age, and marked as the target’s only for its own pod', () => {
    const { ledger, reserve, advanceSeconds } = createLedger();
    const handOffTo = parseMemberId('a1');
    reserve('etcd-1', { reason: 'NothingToLose', handOffTo, gracePeriodSeconds: 30 });
    advanceSeconds(5);
    const entry = {
      pod: 'etcd-1',
      ageMs: 5_000,
      expiresInMs: 145_000,
      reason: 'NothingToLose',
      handOffTo,
    };
    expect(ledger.read('etcd-1').reservations).toEqual([{ ...entry, isForTarget: true }]);
    expect(ledger.read('etcd-2').reservations).toEqual([{ ...entry, isForTarget: false }]);
  });

  test.each([
    { gracePeriodSeconds: 30, seconds: 150 },
    { gracePeriodSeconds: 0, seconds: 120 },
    { gracePeriodSeconds: 300, seconds: 420 },
    { gracePeriodSeconds: null, seconds: 150 },
    { gracePeriodSeconds: -1, seconds: 120 },
    { gracePeriodSeconds: -600, seconds: 120 },
  ])('with a grace period of $gracePeriodSeconds lives $seconds s', ({ gracePeriodSeconds, seconds }) => {
    const { ledger, reserve, advanceSeconds, listPods } = createLedger();
    reserve('etcd-1', { gracePeriodSeconds });
    advanceSeconds(seconds - 0.001);
    expect(listPods()).toEqual(['etcd-1']);
    expect(ledger.size).toBe(1);
    advanceSeconds(0.001);
    expect(ledger.size).toBe(0);
    expect(listPods()).toEqual([]);
  });
});

describe('a write', () => {
  test('conflicts with every write since its read', () => {
    const { ledger, reserve } = createLedger();
    const { version } = ledger.read('etcd-1');
    reserve('etcd-2');
    expect(ledger.reserve('etcd-1', version, BASE)).toBe('conflict');
    expect(ledger.read('etcd-1').reservations.map(({ pod }) => pod)).toEqual(['etcd-2']);
  });

  test('conflicts with a write for the same pod', () => {
    const { ledger, reserve } = createLedger();
    const { version } = ledger.read('etcd-1');
    reserve('etcd-1');
    expect(ledger.reserve('etcd-1', version, BASE)).toBe('conflict');
  });

  test('conflicts when an entry was released, expired or ended by its member’s return since the read', () => {
    const { ledger, reserve, advanceSeconds } = createLedger();
    const release = reserve('etcd-2');
    const beforeRelease = ledger.read('etcd-1').version;
    release();
    expect(ledger.reserve('etcd-1', beforeRelease, BASE)).toBe('conflict');

    reserve('etcd-2');
    const beforeReturn = ledger.read('etcd-1').version;
    ledger.observe(ledger.read('').readAt, () => 'silent');
    ledger.observe(ledger.read('').readAt, () => 'healthy');
    expect(ledger.reserve('etcd-1', beforeReturn, BASE)).toBe('conflict');

    reserve('etcd-2');
    const beforeEnd = ledger.read('etcd-1').version;
    advanceSeconds(200);
    expect(ledger.size).toBe(0);
    expect(ledger.reserve('etcd-1', beforeEnd, BASE)).toBe('conflict');
  });

  test('does not conflict with reads', () => {
    const { ledger } = createLedger();
    const { version } = ledger.read('etcd-1');
    ledger.read('etcd-2');
    expect(ledger.reserve('etcd-1', version, BASE)).not.toBe('conflict');
  });
});

describe('releasing an entry', () => {
  test('removes it, and has no effect the second time', () => {
    const { reserve, listPods } = createLedger();
    const release = reserve('etcd-1');
    release();
    expect(listPods()).toEqual([]);
    reserve('etcd-1');
    release();
    expect(listPods()).toEqual(['etcd-1']);
  });

  test('leaves an entry of another pod, and one that has replaced it', () => {
    const { reserve, listPods } = createLedger();
    const release = reserve('etcd-1');
    reserve('etcd-1');
    reserve('etcd-2');
    release();
    expect(listPods()).toEqual(['etcd-1', 'etcd-2']);
  });

  test('restores the entry that it replaced, unless that has expired', () => {
    const { ledger, reserve, advanceSeconds, listPods } = createLedger();
    reserve('etcd-1', { reason: 'NothingToLose' });
    advanceSeconds(10);
    reserve('etcd-1', { handOffTo: parseMemberId('a2') })();
    expect(ledger.read('etcd-1').reservations).toMatchObject([
      { pod: 'etcd-1', isForTarget: true, ageMs: 10_000, reason: 'NothingToLose', handOffTo: null },
    ]);
    const release = reserve('etcd-1', { gracePeriodSeconds: 600 });
    advanceSeconds(145);
    release();
    expect(listPods()).toEqual([]);
  });

  test('leaves an entry that another review has confirmed', () => {
    const { ledger, reserve, listPods } = createLedger();
    const release = reserve('etcd-1');
    expect(ledger.confirm('etcd-1', ledger.read('etcd-1').version)).toBe(true);
    release();
    expect(listPods()).toEqual(['etcd-1']);
  });
});

describe('confirming an entry', () => {
  test('fails once it is gone', () => {
    const { ledger, reserve } = createLedger();
    const release = reserve('etcd-1');
    const { version } = ledger.read('etcd-1');
    release();
    expect(ledger.confirm('etcd-1', version)).toBe(false);
  });

  test('fails once it has been replaced', () => {
    const { ledger, reserve } = createLedger();
    reserve('etcd-1');
    const { version } = ledger.read('etcd-1');
    reserve('etcd-1');
    expect(ledger.confirm('etcd-1', version)).toBe(false);
  });

  test.each(['stays', 'is gone again'])('fails after a newer entry for another pod, which %s', (fate) => {
    const { ledger, reserve } = createLedger();
    reserve('etcd-1');
    const { version } = ledger.read('etcd-1');
    const release = reserve('etcd-2');
    if (fate !== 'stays') release();
    expect(ledger.confirm('etcd-1', version)).toBe(false);
  });

  test('does not prolong it', () => {
    const { ledger, reserve, advanceSeconds, listPods } = createLedger();
    reserve('etcd-1');
    advanceSeconds(100);
    expect(ledger.confirm('etcd-1', ledger.read('etcd-1').version)).toBe(true);
    advanceSeconds(50);
    expect(listPods()).toEqual([]);
  });
});

describe('a member that is healthy again', () => {
  test('ends its entry if it has been silent before', () => {
    const { ledger, reserve, listPods } = createLedger();
    reserve('etcd-1');
    reserve('etcd-2');
    expect(ledger.observe(ledger.read('').readAt, withPodState('healthy'))).toBe(false);
    expect(ledger.observe(ledger.read('').readAt, withPodState('silent'))).toBe(false);
    expect(ledger.observe(ledger.read('').readAt, () => 'inconclusive')).toBe(false);
    expect(listPods()).toEqual(['etcd-1', 'etcd-2']);
    expect(ledger.observe(ledger.read('').readAt, withPodState('healthy'))).toBe(true);
    expect(listPods()).toEqual(['etcd-2']);
  });

  test('keeps its entry when the silent observation began before the entry was made', () => {
    const { ledger, reserve, listPods } = createLedger();
    const early = ledger.read('').readAt;
    reserve('etcd-1');
    ledger.observe(early, () => 'silent');
    ledger.observe(ledger.read('').readAt, () => 'healthy');
    expect(listPods()).toEqual(['etcd-1']);
  });

  test('keeps its entry when it was silent only before the entry was confirmed', () => {
    const { ledger, reserve, listPods } = createLedger();
    reserve('etcd-1');
    ledger.observe(ledger.read('').readAt, () => 'silent');
    ledger.confirm('etcd-1', ledger.read('etcd-1').version);
    ledger.observe(ledger.read('').readAt, () => 'healthy');
    expect(listPods()).toEqual(['etcd-1']);
  });

  test('keeps its entry when the healthy observation began before it was seen silent', () => {
    const { ledger, reserve, listPods } = createLedger();
    reserve('etcd-1');
    const early = ledger.read('').readAt;
    ledger.observe(ledger.read('').readAt, () => 'silent');
    ledger.observe(early, () => 'healthy');
    expect(listPods()).toEqual(['etcd-1']);
  });
});
