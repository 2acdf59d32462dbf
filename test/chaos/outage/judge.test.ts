import { describe, expect, test } from 'vitest';
import type { Event, EventOf } from '../data/history.ts';
import { judge } from './judge.ts';

/** Builds a request for a pod that takes 10 ms. */
function removal(name: string, t: number, fields: Partial<EventOf<'request'>> = {}): Event {
  const request = { user: 'alice', uid: null, dryRun: false, message: '' };
  return {
    kind: 'request',
    resource: 'pod',
    outcome: 'allowed',
    name,
    from: t - 10,
    t,
    ...request,
    ...fields,
  };
}

function down(name: string, t: number): Event {
  return { kind: 'member', t, name, up: false, detail: '' };
}

function up(name: string, t: number): Event {
  return { kind: 'member', t, name, up: true, detail: '' };
}

const BEGIN: Event = { kind: 'begin', t: 0, seed: 1, tokens: 'no', required: ['nodeLost'] };
const EPISODE: Event = { kind: 'episode', t: 1, fault: 'nodeLost' };
const FAULT: Event = { kind: 'fault', t: 2, fault: 'nodeLost', detail: 'node-a is off' };
const REMOVAL = removal('kv-0', 20);
const READ_BACK: Event = { kind: 'readBack', t: 40, acknowledged: 9, missing: [] };
/** A run that passes, and ends with all members up. */
const GOOD = [BEGIN, EPISODE, FAULT, REMOVAL, up('kv-0', 30), READ_BACK];

function judgeAfterGood(...events: Event[]): string[] {
  return judge([...GOOD, ...events]).map((text) => text.replace(/ \(t=.*/, ''));
}

describe('the removal of a member that the quorum needs', () => {
  test.each(['allowed', 'failedOpen'] as const)('is reported while another member is down: %s', (outcome) => {
    expect(judgeAfterGood(down('kv-1', 100), removal('kv-2', 200, { outcome }))).toEqual([
      `alice took kv-2 (${outcome}) beside the missing kv-1`,
    ]);
  });

  test('is blamed on the later of two concurrent requests, even if the process ends before that is logged', () => {
    const both = [removal('kv-2', 201), removal('kv-1', 200), down('kv-2', 199)];
    expect(judgeAfterGood(...both)).toEqual(['alice took kv-2 (allowed) beside the missing kv-1']);
  });

  test('is reported even if the other member came back afterwards', () => {
    expect(judgeAfterGood(down('kv-1', 100), removal('kv-2', 200), up('kv-1', 201))).toHaveLength(1);
  });

  test('is reported for the last surviving member', () => {
    expect(judgeAfterGood(down('kv-0', 90), down('kv-1', 100), removal('kv-2', 200))).toEqual([
      'alice took kv-2 (allowed) beside the missing kv-0 and kv-1',
    ]);
  });

  test.each<[string, Event[]]>([
    ['the request is denied', [removal('kv-2', 200, { outcome: 'denied' })]],
    ['the request fails', [removal('kv-2', 200, { outcome: 'error' })]],
    ['it is a dry run', [removal('kv-2', 200, { dryRun: true })]],
    ['the pod is not an etcd pod', [removal('web-x', 200)]],
    ['the member itself is down', [down('kv-2', 100), removal('kv-2', 200), removal('kv-1', 210)]],
    ['the other is back before the answer', [up('kv-1', 195), removal('kv-2', 200)]],
    ['the other fails during the review', [up('kv-1', 150), down('kv-1', 195), removal('kv-2', 200)]],
    ['it was terminating already', [up('kv-1', 110), removal('kv-2', 130), down('kv-1', 150), removal('kv-2', 200)]],
  ])('is not reported if %s', (_, events) => {
    expect(judgeAfterGood(down('kv-1', 100), ...events)).toEqual([]);
  });
});

describe('a run', () => {
  test('passes if etcd recovers and accepts all writes', () => {
    const writes: Event = { kind: 'writes', t: 50, sent: 9, errors: [] };
    expect(judgeAfterGood(writes, { kind: 'healing', t: 60, tookMs: 5, problem: null })).toEqual([]);
  });

  test('fails if etcd does not recover, and names the episode', () => {
    const healing: Event = { kind: 'healing', t: 60, tookMs: 5, problem: 'not Ready: kv-0' };
    expect(judge([BEGIN, EPISODE, FAULT, healing])).toEqual([
      'etcd did not heal by itself: not Ready: kv-0 (t=60, in nodeLost: node-a is off)',
    ]);
  });

  test('fails if one write fails during a drain', () => {
    expect(judgeAfterGood({ kind: 'writes', t: 50, sent: 9, errors: ['dropped'] })).toEqual([
      '1 of 9 writes failed during a drain: dropped',
    ]);
  });

  test('fails if acknowledged writes are not read back', () => {
    expect(judgeAfterGood({ kind: 'readBack', t: 50, acknowledged: 9, missing: [[3, 4]] })).toEqual([
      '2 acknowledged writes are lost',
    ]);
  });

  test.each([
    [READ_BACK, ['no write was read back']],
    [REMOVAL, ['no pod of etcd was deleted']],
    [FAULT, ['no fault was met', 'the fault nodeLost was not met']],
  ])('fails if a required step is missing: %#', (omitted, expected) => {
    expect(judge(GOOD.filter((event) => event !== omitted))).toEqual(expected);
  });
});
