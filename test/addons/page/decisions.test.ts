import { afterEach, describe, expect, test, vi } from 'vitest';
import {
  filterDecisions,
  DecisionLog,
  MAX_DECISIONS,
  type LoggedDecision,
} from '../../../src/addons/page/decisions.ts';
import { parseQuery } from '../../../src/addons/page/query.ts';
import { decisionRecord } from './observations.ts';

afterEach(() => void vi.useRealTimers());

test('keeps the last fifty decisions, newest first', () => {
  vi.useFakeTimers({ now: 0 });
  const log = new DecisionLog();
  expect(log.entries).toEqual([]);
  for (let n = 1; n <= 120; n += 1) {
    vi.setSystemTime(n);
    log.add(decisionRecord(`etcd-${n}`));
  }
  expect(log.entries).toHaveLength(MAX_DECISIONS);
  expect(log.entries[0]).toEqual({
    ...decisionRecord('etcd-120'),
    guard: 'default/etcd',
    time: '1970-01-01T00:00:00.120Z',
  });
  expect(log.entries.map(({ time }) => Date.parse(time))).toEqual(Array.from({ length: 50 }, (_, n) => 120 - n));
});

test('keeps only the name of an EtcdGuard, and truncates long fields', () => {
  const log = new DecisionLog();
  const guard = { namespace: 'default', name: 'etcd', policy: { secret: 1 } };
  log.add({
    ...decisionRecord('p'.repeat(9_999)),
    namespace: 'n'.repeat(9_999),
    message: 'm'.repeat(99_999),
    guard,
  });
  const [kept] = log.entries;
  expect(kept?.guard).toBe('default/etcd');
  expect([kept?.pod.length, kept?.namespace.length, kept?.message.length]).toEqual([253, 253, 2_000]);
});

const decision = (over: Partial<LoggedDecision>): LoggedDecision => ({
  time: '2026-01-15T12:00:00.000Z',
  operation: 'delete',
  namespace: 'default',
  pod: 'etcd-0',
  guard: 'default/etcd',
  decision: 'allow',
  reason: 'Spared',
  message: '',
  dryRun: false,
  ...over,
});

describe('decisions', () => {
  const all = [
    decision({}),
    decision({ decision: 'deny', reason: 'LeaderProtected' }),
    decision({ dryRun: true }),
    decision({ guard: 'other/etcd' }),
    decision({ guard: null, decision: 'error', reason: 'InternalError' }),
  ];

  test.each([
    ['', [0, 1, 2, 3, 4]],
    ['decision=allow', [0, 2, 3]],
    ['decision=error', [4]],
    ['reason=LeaderProtected', [1]],
    ['dryRun=yes', [2]],
    ['dryRun=no', [0, 1, 3, 4]],
    ['guard=other/etcd', [3]],
    ['q=default&decision=allow', [0, 2]],
  ])('are filtered by %s', (text, chosen) => {
    expect(filterDecisions(all, parseQuery(new URLSearchParams(text)))).toEqual(chosen.map((index) => all[index]));
  });
});
