import { expect, test } from 'vitest';
import { getQuorumSize } from '../../src/decision/cluster-view.ts';
import { parse } from './dsl.ts';
import { play } from './play.ts';

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i'];

/** One follower after the other is evicted and then removed from etcd; gives how many voters are left. */
function countAfterWearDown(voters: number, expected: string): number {
  for (let left = voters; left > 0; left -= 1) {
    const members = NAMES.slice(0, left).join(',').replace('a', 'a*');
    const last = NAMES[left - 1];
    const outcome = play(parse(`evict ${expected} voters=(${members}) target=${last}`));
    if (outcome.startsWith('deny')) return left;
  }
  return 0;
}

test.each([3, 4, 5, 6, 7, 9])(
  'keeps a quorum of the %i expected voters, however many members are removed',
  (voters) => {
    // The one that was refused is healthy, too, where a quorum and one more are left.
    expect(countAfterWearDown(voters, `expected=${voters}`)).toBe(getQuorumSize(voters));
    // Without the expected number etcd ends with two.
    expect(countAfterWearDown(voters, '')).toBe(2);
  },
);
