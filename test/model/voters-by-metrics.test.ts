import { describe, expect, test } from 'vitest';
import { casesNightly } from '../harness/runner/once.ts';
import { searchBlockedRepairs, searchLosses, USUAL_KINDS, type PeerKind } from './voters-by-metrics.ts';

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

describe.each([
  ['an exact', true],
  ['an estimated', false],
])('by metrics, with %s member list and up to seven members', (_, hasExactList) => {
  const search = { maxPeers: 6, hasExactList };
  const BLOCKED = 'follower that etcd-guard does not reach';
  const ISOLATED = 'follower that reaches only the leader';
  const DEPOSED = 'deposed leader whose disk hangs';
  const STRAYS = ['stray with its old id', 'stray with a new id'] as const;

  test.each([
    ['followers reach only the leader', { kinds: ['follower', ISOLATED, 'learner', 'dead voter'] }],
    ['a deposed leader still claims to lead', { kinds: ['follower', BLOCKED, DEPOSED, 'dead voter'] }],
    ['the leader is reserved', { kinds: ['follower', BLOCKED, ISOLATED, 'dead voter'], leader: 'reserved' }],
    ['pods are clusters of their own', { kinds: ['follower', 'dead voter', ...STRAYS] }],
    ['only such a pod shows a leader', { kinds: ['follower', 'dead voter', ...STRAYS], leader: 'silent' }],
  ] as const)('no allowed eviction costs the quorum if %s', async (_title, faults) => {
    const { reviews, losses } = await searchLosses({ ...search, ...faults });
    expect(losses).toEqual([]);
    expect(reviews).toBeGreaterThan(50);
  });

  test('if no real member answers beside a cluster of one, only the recorded members protect them', async () => {
    const { losses } = await searchLosses({ ...search, kinds: [BLOCKED, ...STRAYS], leader: 'silent' });
    expect(losses.filter((loss) => !loss.includes('without a status'))).toEqual([]);
    expect(losses).not.toEqual([]);
  });

  test.each([
    ['a deposed leader still claims to lead', { kinds: ['follower', DEPOSED, 'dead voter'] }],
    ['the leader is reserved', { kinds: ['follower', 'voter that has just frozen', DEPOSED], leader: 'reserved' }],
  ] as const)('each broken pod that etcd can spare can be evicted if %s', async (_title, faults) => {
    const { reviews, denials } = await searchBlockedRepairs({ ...search, ...faults });
    expect(denials).toEqual([]);
    expect(reviews).toBeGreaterThan(10);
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
