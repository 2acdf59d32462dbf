import { describe, expect, test } from 'vitest';
import { casesNightly } from '../harness/runner/once.ts';
import { searchLosses, USUAL_KINDS, type PeerKind } from './voters-by-metrics.ts';

describe('by metrics, no allowed eviction costs the quorum', () => {
  type Case = [string, number, boolean];

  test.each<Case>([
    ['an exact', 4, true],
    ['an estimated', 4, false],
    ...casesNightly<Case>([
      ['an exact', 5, true],
      ['an estimated', 5, false],
    ]),
  ])('with %s member list, and up to %i peers', async (_, maxPeers, hasExactList) => {
    const { reviews, losses } = await searchLosses({ kinds: USUAL_KINDS, maxPeers, hasExactList });
    expect(losses).toEqual([]);
    expect(reviews).toBeGreaterThan(5_000);
  });
});

async function listLosses(kind: PeerKind, hasExactList: boolean): Promise<readonly string[]> {
  const kinds = ['follower', 'follower that etcd-guard does not reach', 'dead voter', kind] as const;
  return (await searchLosses({ kinds, maxPeers: 4, hasExactList })).losses;
}

describe('the remaining risks of asking by metrics', () => {
  test.each([
    ['dead voter for which the replicas have no room', 'leader is Spared'],
    ['dead voter that the leader has not tried yet', 'follower that etcd-guard does not reach is NothingToLose'],
    [
      'unreachable follower that the leader counts as disconnected',
      'unreachable follower that the leader counts as disconnected is NotAMember',
    ],
  ] as const)('only the estimate is misled by the peer "%s"', async (kind, loss) => {
    expect(await listLosses(kind, false)).toContainEqual(expect.stringContaining(`${loss}. Peers`));
    expect(await listLosses(kind, true)).toEqual([]);
  });

  test('a learner is taken for a voter if it reports itself as one, as it can before etcd 3.6', async () => {
    expect(await listLosses('learner that reports itself as a voter', false)).toContain(
      'follower is Spared. Peers: follower + learner that reports itself as a voter',
    );
  });

  test('a promoted voter is taken for a learner until it notices that it is cut off', async () => {
    const kind = 'voter that has just been cut off, before it learned of its promotion';
    expect(await listLosses(kind, true)).toContain(
      `follower is Spared, without a status. Peers: follower + follower + ${kind}`,
    );
  });
});
