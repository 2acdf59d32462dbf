import { describe, expect, test } from 'vitest';
import { buildClusterView } from '../../src/decision/cluster-view.ts';
import { decideWithEtcd, decideWithoutEtcd } from '../../src/statefulsets/decide-shrink.ts';
import type { ClusterObservation, Shrink } from '../../src/statefulsets/shrink.ts';
import { buildCluster } from '../decision/described-cluster.ts';
import { parse } from '../decision/dsl.ts';
import { play } from '../decision/play.ts';
import { sampleInShortRun } from '../harness/runner/once.ts';

/** Returns the pods, numbered from 0, that are outside the new range of ordinals. */
function listRemovedPods(pods: readonly string[], first: number, replicas: number): readonly string[] {
  return pods.filter((_, ordinal) => ordinal < first || ordinal >= first + replicas);
}

/** Scales the StatefulSet whose pods are the letters from a on, in a cluster that is described for one of them. */
function decideScale(text: string, to: number, more: Partial<Shrink> = {}, seen?: ClusterObservation) {
  const cluster = buildCluster(parse(text));
  const { situation } = cluster;
  const { guards, pods, request } = situation;
  const [guard, ...others] = guards;
  if (guard === undefined) throw new Error('a StatefulSet without a guard is not judged');
  const shrinking: Shrink = {
    name: 'etcd',
    operation: 'scale',
    from: pods.length,
    to,
    user: request.user,
    guards: [guard, ...others],
    ...more,
  };
  const early = decideWithoutEtcd(shrinking);
  if (early !== null) return early;
  const view = buildClusterView({ ...situation, guard }, cluster.answers(cluster.leader));
  const [, first = 0] = more.firstOrdinals ?? [];
  const going = listRemovedPods(
    pods.map(({ name }) => name),
    first,
    to,
  );
  return decideWithEtcd(shrinking, seen ?? { removedPods: going, view, failure: null });
}

describe('a scale-down', () => {
  test.each([
    ['voters=(a*,b,c)', 0, 'deny QuorumAtRisk'],
    ['voters=(a*,b,c)', 1, 'deny QuorumAtRisk'],
    ['voters=(a*,b,c)', 2, 'allow Spared'],
    ['voters=(a*,b,c) silent=(b)', 2, 'deny QuorumAtRisk'],
    // It catches up, and its review asks for proof.
    ['voters=(a*,b,c) lag=(b:5000)', 2, 'allow Spared'],
    ['voters=(a*,b,c) silent=(c)', 2, 'allow Spared'],
    ['voters=(a*,b,c,d,e)', 3, 'allow Spared'],
    // Its claim is being deleted: no review of the pods would count on it.
    ['voters=(a*,b,c,d,e) losing=(b)', 3, 'deny QuorumAtRisk'],
    ['voters=(a*,b,c,d,e) losing=(e)', 3, 'allow Spared'],
    ['voters=(a*,b,c,d,e)', 2, 'deny QuorumAtRisk'],
    ['voters=(a*,b) pods=(a,b,c) silent=(c)', 2, 'allow NotAMember'],
    ['voters=(a*,b) pods=(a,b,c) silent=(c)', 1, 'deny QuorumAtRisk'],
    ['voters=(a*,b,c) learners=(d)', 3, 'allow NotAMember'],
    ['voters=(a*,b,c) expected=5', 2, 'deny QuorumAtRisk'],
    ['voters=(a*,b,c) quorum=Warn', 0, 'allow QuorumAtRisk'],
    ['voters=(a*,b,c) silent=(b,c)', 2, 'deny Unverifiable'],
    ['voters=(a*,b,c) silent=(b,c) unknown=Allow', 2, 'allow Unverifiable'],
    ['voters=(a*,b,c) silent=(b,c) unknown=AllowUntilSeen neverSawQuorum', 2, 'allow Unverifiable'],
    ['voters=(a*,b,c) silent=(b,c) unknown=AllowUntilSeen', 2, 'deny Unverifiable'],
    ['voters=(a,b,c)', 2, 'deny Unverifiable'],
    ['voters=(a*,b,c) suspended', 0, 'allow Suspended'],
    ['voters=(a*,b,c) shutdown=Allow', 0, 'allow Suspended'],
    ['voters=(a*,b,c) shutdown=Allow', 1, 'deny QuorumAtRisk'],
    ['voters=(a*,b,c) shutdown=Allow guards=2', 0, 'deny AmbiguousGuard'],
    ['voters=(a*,b,c) exempt=(jane)', 0, 'allow ExemptCaller'],
    ['voters=(a*,b,c) guards=2', 2, 'deny AmbiguousGuard'],
    ['voters=(a*,b,c) guards=2 suspended=1', 0, 'deny AmbiguousGuard'],
    ['voters=(a*,b,c)', 3, 'allow NotRunningHere'],
  ])('of %s to %i: %s', (cluster, to, expected) => {
    const { kind, reason } = decideScale(`delete target=a ${cluster}`, to);
    expect(`${kind} ${reason}`).toBe(expected);
  });

  test('is refused with a message that says what to do', () => {
    expect(decideScale('delete target=a voters=(a*,b,c)', 0).message).toBe(
      [
        'Scaling StatefulSet etcd from 3 to 0 would stop etcd cluster default/etcd.',
        'Next: if you mean to stop etcd, suspend its EtcdGuard, then retry:',
        '  kubectl patch etcdguard etcd -n default --type=merge -p \'{"spec":{"suspend":true}}\'',
        '[0 of 3 voters would stay healthy; it needs 2]',
      ].join('\n'),
    );
    expect(decideScale('delete target=a voters=(a*,b,c)', 1).message).toMatch(
      /\nNext: for fewer members, remove them from etcd first: see docs\/repair\/members.md#shrink\S+\nIf you mean/,
    );
    expect(decideScale('delete target=a voters=(a*,b,c) losing=(a)', 2).message).toContain(
      '[1 of 3 voters would stay healthy besides a, whose data is about to be deleted; it needs 2]',
    );
    const deleted = decideScale('delete target=a voters=(a*,b,c)', 0, { operation: 'delete' });
    expect(deleted.message).toMatch(
      /^Deleting StatefulSet etcd with its pods would stop .*\nNext: to keep the pods, add --cascade=orphan\.\nIf you mean to stop/,
    );
  });

  test('by a change of ordinals is refused with the old and new ordinals in the message', () => {
    const moved = decideScale('delete target=a voters=(a*,b,c)', 3, { firstOrdinals: [0, 3] });
    expect(moved.message).toMatch(
      /^Changing the ordinals of StatefulSet etcd from 0-2 to 3-5 would stop .*\nNext: remove one pod at a time, and remove its member from etcd first:.+\[0 of 3 /s,
    );
  });

  test('is refused under any policy when it deletes the PVCs too, as deleting the pods would be', () => {
    const cluster = 'voters=(a*) quorum=Warn';
    expect(decideScale(`delete target=a ${cluster}`, 0).kind).toBe('allow');
    const { kind, message } = decideScale(`delete target=a ${cluster}`, 0, { deletesClaims: true });
    expect(kind).toBe('deny');
    expect(message).toMatch(/\nThe PVCs of its pods would be deleted with them \(persistentVolume/);
    expect(play(parse(`delete target=a ${cluster} claimGoes`))).toMatch(/^deny /);
    const unseen = 'voters=(a*,b,c) silent=(a,b,c) unknown=Allow';
    expect(decideScale(`delete target=a ${unseen}`, 0, { deletesClaims: true }).kind).toBe('deny');
  });

  test('warns about voters that etcd still counts', () => {
    expect(decideScale('delete target=a voters=(a*,b,c)', 2).warnings).toEqual([
      'etcd cluster default/etcd still counts c (c0) among its voters, so it can spare fewer. Next: etcdctl member remove ID (docs/repair/members.md#a-member-will-never-come-back)',
    ]);
  });

  test('is refused while etcd can’t be asked, even when none of its pods is known', () => {
    const { situation } = buildCluster(parse('delete target=a voters=(a*,b,c)'));
    const [guard] = situation.guards;
    if (guard === undefined) throw new Error('there is one');
    const view = buildClusterView({ guard, pods: [], reservations: [] }, new Map());
    const seen = { removedPods: [], view, failure: 'its pods can’t be read' };
    expect(decideScale('delete target=a voters=(a*,b,c)', 0, {}, seen)).toMatchObject({
      kind: 'deny',
      reason: 'Unverifiable',
    });
  });
});

const LETTERS = ['a', 'b', 'c', 'd', 'e'];
const CONTROLLER = 'system:serviceaccount:kube-system:statefulset-controller';

interface Voters {
  readonly all: readonly string[];
  readonly silent: readonly string[];
  /** Those whose claims are being deleted. */
  readonly losing: readonly string[];
  readonly leader: string;
}

function describeVoters({ all, silent, losing, leader }: Voters): string {
  const voters = all.map((one) => (one === leader ? `${one}*` : one)).join(',');
  const quiet = silent.length === 0 ? '' : ` silent=(${silent.join(',')})`;
  const lost = losing.length === 0 ? '' : ` losing=(${losing.join(',')})`;
  return `voters=(${voters})${quiet}${lost}`;
}

/** True if the controller can delete all of these pods, one by one from the last, with a review for each. */
function canRemove(voters: Voters, taken: readonly string[]): boolean {
  let { silent, leader } = voters;
  for (const pod of taken.toReversed()) {
    const now = describeVoters({ ...voters, silent, leader });
    if (!play(parse(`delete user=${CONTROLLER} target=${pod} ${now}`)).startsWith('allow')) {
      return false;
    }
    silent = [...new Set([...silent, pod])].toSorted();
    const next = voters.all.find((one) => !silent.includes(one));
    if (next === undefined) return true;
    if (leader === pod) leader = next;
  }
  return true;
}

/** Every cluster of up to five voters with a quorum that answers. */
function listClusters(): readonly Voters[] {
  return [1, 3, 4, 5].flatMap((size) => {
    const all = LETTERS.slice(0, size);
    const subsets = Array.from({ length: 2 ** size }, (_, bits) =>
      all.filter((_one, index) => (bits >> index) % 2 === 1),
    );
    return subsets
      .filter((silent) => size - silent.length > size / 2)
      .flatMap((silent) =>
        all
          .filter((one) => !silent.includes(one))
          .flatMap((leader) =>
            (silent.length > 0 ? [[]] : [[], ['a'], ['b', 'c']]).map((losing) => ({
              all,
              silent,
              losing,
              leader,
            })),
          ),
      );
  });
}

/** Returns each range of ordinals that starts at an existing pod and has at most as many pods as now. */
function listRanges(pods: number): readonly { readonly first: number; readonly to: number }[] {
  const counts = [...Array(pods).keys()];
  return counts.flatMap((first) => counts.map((to) => ({ first, to })));
}

test('allows a scale-down exactly when the reviews of its pods would let it finish', () => {
  const outcomes = new Set<string>();
  for (const voters of sampleInShortRun(listClusters())) {
    for (const { first, to } of listRanges(voters.all.length)) {
      const text = `${describeVoters(voters)} to ${to} from ${first} on`;
      const firstOrdinals = [0, first] as const;
      const { kind } = decideScale(`delete target=a ${describeVoters(voters)}`, to, { firstOrdinals });
      const taken = listRemovedPods(voters.all, first, to);
      expect(`${text}: ${kind}`).toBe(`${text}: ${canRemove(voters, taken) ? 'allow' : 'deny'}`);
      outcomes.add(kind);
    }
  }
  expect(outcomes).toEqual(new Set(['allow', 'deny']));
});
