import { describe, expect, test } from 'vitest';
import { planDrainBatches } from '../../src/status/drain.ts';

/** Nodes with a member of one cluster each, of which so many can be away at once. */
async function planRounds(names: string, leader: string, spare: number): Promise<string> {
  const nodes = names.split('').map((name) => ({ name, hostsLeader: name === leader }));
  const found = await planDrainBatches(nodes, async (_, besides) => besides.length < spare);
  return found.map((round) => round.map(({ name }) => name).join('')).join(' ');
}

describe('the order in which nodes are drained', () => {
  test.each([
    ['abc', 'a', 1, 'b c a'],
    ['abcde', 'a', 2, 'bc de a'],
    ['abcd', 'b', 2, 'ac db'],
    ['ab', 'a', 2, 'ba'],
    ['a', 'a', 1, 'a'],
    ['', '', 1, ''],
  ])('for the nodes %s, when %s leads and %d can be spared, is %s', async (names, leader, spare, expected) => {
    expect(await planRounds(names, leader, spare)).toBe(expected);
  });
});
