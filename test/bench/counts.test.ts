import { describe, expect, test } from 'vitest';
import {
  countHurtWrites,
  countLeaderChanges,
  countLostWrites,
  countSecondsWithoutWrites,
  type Write,
} from '../../bench/clients/counts.ts';

function write(dueMs: number, acknowledgedMs: number | null): Write {
  return { key: `key-${dueMs}`, dueMs, acknowledgedMs };
}

/** Returns a write for each 100 ms of ten seconds. */
function buildWrites(getAcknowledgedMs: (dueMs: number) => number | null): Write[] {
  return Array.from({ length: 101 }, (_, n) => write(n * 100, getAcknowledgedMs(n * 100)));
}

/** Returns a log of etcd with these messages of raft. */
function buildLog(...messages: readonly string[]): string {
  const ts = '2026-01-01T00:00:00.000Z';
  return messages.map((text) => `${JSON.stringify({ ts, msg: `raft.node: ${text}` })}\n`).join('');
}

test('a write is counted as hurt if it fails or is acknowledged more than a second late', () => {
  expect(countHurtWrites([write(5_000, 5_001), write(5_000, 6_000)])).toBe(0);
  expect(countHurtWrites([write(5_000, 6_001), write(5_000, null), write(0, 1)])).toBe(2);
});

test('only a write that was acknowledged can be lost', () => {
  const writes = [write(1, 2), write(2, 9_000), write(3, null), write(4, null), write(5, 6)];
  expect(countLostWrites(writes, new Set(['key-1', 'key-3']))).toBe(2);
});

describe('seconds without acknowledged writes', () => {
  test.each<[string, (dueMs: number) => number | null, number]>([
    ['all writes succeed', (ms) => ms, 0],
    ['the writes to one member fail', (ms) => (ms % 300 === 0 ? null : ms), 0],
    ['one write hangs while others succeed', (ms) => (ms === 1_000 ? 8_000 : ms), 0],
    ['a hand-off delays writes', (ms) => (ms > 1_000 && ms < 1_400 ? 1_400 : ms), 0],
    ['writes wait for an election', (ms) => (ms > 1_000 && ms < 2_500 ? 2_500 : ms), 1.5],
    ['writes fail twice', (ms) => (ms % 5_000 > 1_000 && ms % 5_000 < 3_000 ? null : ms), 4],
    ['writes fail from the start', (ms) => (ms < 2_000 ? null : ms), 2],
    ['writes fail until the end', (ms) => (ms > 7_000 ? null : ms), 3],
    ['the last write is slow', (ms) => (ms === 10_000 ? 12_000 : ms), 0],
    ['all writes fail', () => null, 10],
  ])('%s', (_, getAcknowledgedMs, seconds) => {
    expect(countSecondsWithoutWrites(buildWrites(getAcknowledgedMs))).toBe(seconds);
  });
});

describe('leader changes', () => {
  const FIRST = ['a elected leader a at term 2', 'b elected leader a at term 2'];

  test.each<[string, string[], number]>([
    ['the first election is not counted', [], 0],
    [
      'the re-election of the same leader is not counted',
      ['a lost leader a at term 2', 'a elected leader a at term 3'],
      0,
    ],
    [
      'a change is counted once, even if followers learn of it at different times',
      ['b elected leader b at term 3', 'c elected leader a at term 2', 'c changed leader from a to b at term 3'],
      1,
    ],
    [
      'a change and a change back count as two',
      ['b changed leader from a to b at term 3', 'a elected leader a at term 4'],
      2,
    ],
    ['a change is counted in a new etcd whose terms start over', ['c elected leader c at term 2'], 1],
  ])('%s', (_, messages, changes) => {
    expect(countLeaderChanges(buildLog(...FIRST, ...messages))).toBe(changes);
  });
});
