import { describe, expect, test } from 'vitest';
import { parseBelief } from './raft-log.ts';
import { parseOptions, type Options } from './options.ts';
import { getLane, buildSchedule, type Round } from './schedule.ts';

const ROUND: Round = { seed: 7, number: 1, members: 3, lengthMs: 60_000, namespaces: true };
const LONG: Round = { ...ROUND, lengthMs: 3_600_000 };

const t = Date.parse('2026-11-21T15:10:22.733Z');

function line(msg: string): string {
  return JSON.stringify({
    level: 'info',
    ts: new Date(t).toISOString(),
    caller: 'raft/node.go',
    msg,
  });
}

function parse(...args: readonly string[]): Options | null {
  return parseOptions(args, () => 42);
}

describe('the schedule', () => {
  test('depends only on the seed and the round', () => {
    expect(buildSchedule(ROUND)).toEqual(buildSchedule({ ...ROUND }));
    expect(buildSchedule(ROUND)).not.toEqual(buildSchedule({ ...ROUND, seed: 8 }));
    expect(buildSchedule(ROUND)).not.toEqual(buildSchedule({ ...ROUND, number: 2 }));
  });

  test('includes every kind of fault in a long round', () => {
    expect(new Set(buildSchedule(LONG).map(({ kind }) => kind)).size).toBe(18);
    const plain = buildSchedule({ ...LONG, namespaces: false }).map(({ kind }) => kind);
    expect(plain).not.toContain('cut');
    expect(new Set(plain).size).toBe(14);
  });

  test('never overlaps two faults on the same target', () => {
    const busy = new Map<string, number>();
    for (const fault of buildSchedule(LONG)) {
      expect(fault.atMs).toBeGreaterThan(busy.get(getLane(fault)) ?? 0);
      busy.set(getLane(fault), fault.atMs + fault.forMs);
    }
  });

  test.each([3, 5])('sometimes disturbs a majority of %i members, but usually does not', (members) => {
    const faults = buildSchedule({ ...LONG, members }).filter(
      (fault) => 'member' in fault && fault.kind !== 'move' && fault.kind !== 'alarm',
    );
    const spared = (members - 1) / 2;
    const crowded = faults.filter(({ atMs }) => {
      const current = faults.filter((one) => one.atMs <= atMs && one.atMs + one.forMs > atMs);
      return current.length > spared;
    });
    expect(crowded.length).toBeGreaterThan(0);
    expect(crowded.length).toBeLessThan(faults.length / 3);
  });
});

describe('a line of etcd’s log', () => {
  test('shows which leader the member follows', () => {
    expect(parseBelief(line('raft.node: a1 elected leader b2 at term 2'))).toEqual({
      t,
      id: 'a1',
      leader: 'b2',
      term: 2,
    });
    expect(parseBelief(line('raft.node: a1 changed leader from b2 to c3 at term 4'))).toEqual({
      t,
      id: 'a1',
      leader: 'c3',
      term: 4,
    });
    expect(parseBelief(line('raft.node: a1 lost leader c3 at term 5'))).toEqual({
      t,
      id: 'a1',
      leader: null,
      term: 5,
    });
    expect(parseBelief(line('a1 became candidate at term 5'))).toBeUndefined();
  });
});

describe('the command line', () => {
  test('has a default for every option', () => {
    expect(parse()).toEqual({
      command: 'run',
      setting: 'quorum',
      revision: null,
      faults: null,
      withoutGuard: false,
      seed: 42,
      seconds: 60,
      members: 3,
      actors: 4,
      history: null,
      program: null,
      plain: false,
      broken: null,
    });
    expect(parse('--seed', '7', '--minutes', '10', '--members', '5')).toMatchObject({
      seed: 7,
      seconds: 600,
      members: 5,
    });
    expect(parse('check', 'FILE')).toEqual({ command: 'check', setting: 'quorum', file: 'FILE' });
    expect(parse('--setting', 'data', '--revision', 'v1')).toMatchObject({
      setting: 'data',
      revision: 'v1',
    });
    expect(parse('--setting=outage', '--faults=nodeLost,apiSlow', '--without-guard')).toMatchObject({
      faults: ['nodeLost', 'apiSlow'],
      withoutGuard: true,
    });
    expect(parse('schedule', '--seed', '7')).toEqual({ command: 'schedule', seed: 7, members: 3 });
  });

  test.each([
    ['--members', '4'],
    ['--seed', 'x'],
    ['--minutes', '0'],
    ['--broken', 'well'],
    ['--setting', 'other'],
    ['--setting=data', '--members=5'],
    ['--program=main.js', '--revision=v1'],
    ['--setting=data', '--faults=nodeLost'],
    ['--setting=data', '--without-guard'],
    ['--setting=outage', '--without-guard', '--revision=v1'],
    ['check'],
    ['check', 'A', 'B'],
    ['walk'],
    ['--help'],
  ])('rejects %s %s', (...args) => {
    expect(parse(...args)).toBeNull();
  });
});
