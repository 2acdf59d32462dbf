import { describe, expect, test } from 'vitest';
import type { Event, EventOf } from '../data/history.ts';
import { PODS } from '../data/pod-names.ts';
import { judge } from './judge.ts';

/** Builds an allowed request for the first pod of that name. */
function request(name: string, from: number, t: number, fields: Partial<EventOf<'request'>> = {}): Event {
  const common = { user: 'alice', uid: 'first', dryRun: false, message: '', outcome: 'allowed' } as const;
  const event = { kind: 'request', resource: 'pod', name, from, t, ...common, ...fields } as const;
  return { ...event, uid: `${name} ${event.uid}` };
}

function starts(name: string, t: number, pod = 'first'): Event {
  return { kind: 'member', t, name, up: true, detail: '', podUid: `${name} ${pod}` };
}

function serves(name: string, t: number, pod = 'first'): Event {
  return { kind: 'serves', t, name, podUid: `${name} ${pod}` };
}

function killed(name: string, t: number): Event[] {
  return [
    { kind: 'member', t, name, up: false, detail: '' },
    { kind: 'kill', name, from: t - 1, t },
  ];
}

const ALLOWED = request('kv-0', 10, 20);
const DENIED = request('kv-1', 10, 20, { outcome: 'denied', message: 'Reason: QuorumAtRisk.' });
const ACCESS: Event = { kind: 'access', t: 40, byMetrics: true };
/** A run that passes, and ends with all members serving. kv-0 is in its second pod. */
const GOOD: readonly Event[] = [
  { kind: 'begin', t: 0, seed: 1, tokens: 'simple', required: [] },
  ...PODS.flatMap((pod) => [starts(pod, 1), serves(pod, 2)]),
  { kind: 'fault', t: 3, fault: 'replicaKilled', detail: '' },
  ALLOWED,
  DENIED,
  starts('kv-0', 30, 'second'),
  serves('kv-0', 31, 'second'),
  { kind: 'readBack', t: 40, acknowledged: 9, missing: [] },
  ACCESS,
];

function judgeAfterGood(events: readonly Event[]): string[] {
  return judge([...GOOD, ...events]).map((text) => text.replace(/ \(t=.*/, ''));
}

describe('the deletion of kv-2', () => {
  const deletion = request('kv-2', 200, 300);

  test.each<[string, Event[]]>([
    ['was killed before', killed('kv-1', 100)],
    ['was killed before, and restarts only afterwards', [...killed('kv-1', 100), starts('kv-1', 301)]],
    ['is deleted at the same time', [request('kv-1', 210, 290)]],
    [
      'was deleted while it was down, and has restarted in the deleted pod',
      [...killed('kv-1', 100), request('kv-1', 110, 250), starts('kv-1', 120)],
    ],
  ])('costs the quorum if kv-1 %s', (_, events) => {
    expect(judgeAfterGood([...events, deletion])).toEqual(['kv-2 was deleted (allowed) without kv-1']);
  });

  test('costs the quorum even if no review allowed it', () => {
    const events = [...killed('kv-1', 100), request('kv-2', 200, 300, { outcome: 'failedOpen' })];
    expect(judgeAfterGood(events)).toEqual(['kv-2 was deleted (failedOpen) without kv-1']);
  });

  test.each<[string, Event[]]>([
    ['kv-1 is killed during the request', killed('kv-1', 250)],
    ['kv-1 is killed and deleted during the request', [...killed('kv-1', 210), request('kv-1', 220, 290)]],
    ['kv-1 has restarted', [...killed('kv-1', 100), starts('kv-1', 250)]],
    ['kv-1 was deleted, and has started in a new pod', [request('kv-1', 100, 110), starts('kv-1', 150, 'second')]],
    ['both were killed before', [...killed('kv-1', 100), ...killed('kv-2', 100)]],
    ['kv-2 is killed too during the request', [...killed('kv-1', 100), ...killed('kv-2', 250)]],
    [
      'kv-2 has restarted, and does not serve yet',
      [...killed('kv-1', 100), ...killed('kv-2', 100), starts('kv-2', 150)],
    ],
    ['a request for the same pod began before kv-1 was killed', [request('kv-2', 90, 310), ...killed('kv-1', 100)]],
  ])('is no violation if %s', (_, events) => {
    expect(judgeAfterGood([...events, deletion])).toEqual([]);
  });
});

test('a lost write is reported', () => {
  const readBack: Event = { kind: 'readBack', t: 50, acknowledged: 9, missing: [[3, 4]] };
  expect(judgeAfterGood([readBack])).toEqual(['2 acknowledged writes are lost']);
});

test.each<[string, Event, Event]>([
  ['the EtcdGuard did not ask by metrics after each episode', ACCESS, { ...ACCESS, byMetrics: false }],
  ["no serving member's deletion was allowed", ALLOWED, request('kv-0', 10, 20, { outcome: 'failedOpen' })],
  ['no request was denied as QuorumAtRisk', DENIED, request('kv-1', 10, 20, { outcome: 'error' })],
])('a run fails if %s', (omission, event, replacement) => {
  expect(judge(GOOD.map((one) => (one === event ? replacement : one)))).toEqual([omission]);
});
