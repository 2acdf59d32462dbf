import { describe, expect, test } from 'vitest';
import type { Write } from '../../bench/clients/counts.ts';
import { chooseRepeat, hasMachineStalled, type Run } from '../../bench/clients/discards.ts';
import { LOST_NODE, STALLED_DISK } from '../../bench/clients/faults.ts';
import type { Scenario } from '../../bench/clients/scenarios.ts';

/** Returns a write for each 50 ms of ten seconds. */
function buildWrites(getAcknowledgedMs: (dueMs: number) => number | null): Write[] {
  return Array.from({ length: 201 }, (_, n) => ({
    key: String(n),
    dueMs: n * 50,
    acknowledgedMs: getAcknowledgedMs(n * 50),
  }));
}

describe('the machine counts as stalled', () => {
  test.each<[string, (dueMs: number) => number | null, boolean]>([
    ['not while the control cluster answers promptly', (ms) => ms + 5, false],
    ['not after a pause too short to be counted', (ms) => (ms > 1_000 && ms < 1_400 ? 1_400 : ms), false],
    ['after a pause that would be counted', (ms) => (ms > 1_000 && ms < 1_600 ? 1_600 : ms), true],
    ['after one slow write', (ms) => (ms === 1_000 ? 2_100 : ms), true],
    ['after one failed write', (ms) => (ms === 1_000 ? null : ms), true],
  ])('%s', (_, getAcknowledgedMs, isStalled) => {
    expect(hasMachineStalled(buildWrites(getAcknowledgedMs))).toBe(isStalled);
  });

  test('if nothing was written to the control cluster', () => {
    expect(hasMachineStalled([])).toBe(true);
  });
});

describe('repeats', () => {
  const SCENARIOS = [LOST_NODE, STALLED_DISK];
  const COUNTS = { leaderChanges: 0, hurtWrites: 0, secondsWithoutWrites: 0, lostWrites: 0, membersLeftDown: 0 };

  function buildRuns({ title }: Scenario, [valid, discarded]: readonly [number, number]): Run[] {
    return Array.from({ length: valid + discarded }, (_, n) => ({
      ...COUNTS,
      scenario: title,
      setting: 'etcd-guard',
      seconds: 1,
      isDiscarded: n >= valid,
    }));
  }

  // The pairs are the numbers of valid and of discarded runs.
  test.each([
    ['nothing is repeated if nothing was discarded', [1, 0], [1, 0], undefined],
    ['nothing is repeated once three runs are valid', [3, 2], [3, 1], undefined],
    ['the scenario with the fewest valid runs comes first', [2, 1], [0, 4], STALLED_DISK],
    ['a scenario that is always discarded does not keep the others waiting', [0, 3], [0, 2], STALLED_DISK],
  ] as const)('%s', (_, lostNode, stalledDisk, expected) => {
    const runs = [...buildRuns(LOST_NODE, lostNode), ...buildRuns(STALLED_DISK, stalledDisk)];
    expect(chooseRepeat(SCENARIOS, runs, 'etcd-guard')).toBe(expected);
  });

  test("one setting's discarded run is not repeated with another setting", () => {
    expect(chooseRepeat(SCENARIOS, buildRuns(LOST_NODE, [0, 1]), 'PodDisruptionBudget')).toBeUndefined();
  });
});
