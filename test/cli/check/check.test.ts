import { describe, expect, test } from 'vitest';
import { explainQuorum } from '../../../src/cli/check/check.ts';
import { getClusterView } from '../../../src/decision/decide.ts';
import { buildCluster } from '../../decision/described-cluster.ts';
import { parse } from '../../decision/dsl.ts';

function formatLines(text: string, pod: string): readonly string[] {
  const cluster = buildCluster(parse(text));
  const view = getClusterView({ ...cluster.situation, answers: cluster.answers(cluster.leader) });
  return explainQuorum(pod, view);
}

describe('the quorum arithmetic of a verdict', () => {
  test('shows that a follower can be spared', () => {
    expect(formatLines('delete voters=(a*,b,c) target=b', 'b')).toEqual([
      'leader: a, named by a quorum',
      'voters: 3, so the quorum is 2',
      'healthy now: 3 (a, b, c)',
      'without b: 2 >= 2, so the quorum stays',
    ]);
  });

  test('leaves out members that are losing their data, as the verdict does', () => {
    expect(formatLines('delete voters=(a*,b,c) losing=(c) target=b', 'b').slice(2)).toEqual([
      'healthy now: 3 (a, b, c)',
      'not counted, because of where their data is: c (on its PVC, which is being deleted)',
      'without b: 1 < 2, so the quorum is lost',
    ]);
    expect(formatLines('delete voters=(a*,b,c) losing=(c) target=c', 'c').at(-1)).toBe(
      'without c: 2 >= 2, so the quorum stays',
    );
  });

  test('shows that a follower is needed', () => {
    expect(formatLines('delete voters=(a*,b,c) silent=(c) target=b', 'b')).toEqual([
      'leader: a, named by a quorum',
      'voters: 3, so the quorum is 2',
      'healthy now: 2 (a, b)',
      'not healthy: c (connection refused)',
      'without b: 1 < 2, so the quorum is lost',
    ]);
  });

  test('subtracts nothing for a member that is already unhealthy', () => {
    expect(formatLines('delete voters=(a*,b,c) silent=(c) target=c', 'c').at(-1)).toBe(
      'without c: 2 >= 2, so the quorum stays',
    );
  });

  test('shows that too few voters stay when more are expected', () => {
    expect(formatLines('delete expected=5 voters=(a*,b,c) target=b', 'b')).toEqual([
      'leader: a, named by a quorum',
      'voters: 3, so the quorum is 2; 5 are expected, so 3 have to stay',
      'healthy now: 3 (a, b, c)',
      'without b: 2 < 3, so too few voters stay',
    ]);
    expect(formatLines('delete expected=5 voters=(a*,b,c) silent=(c) target=c', 'c').at(-1)).toBe(
      'without c: 2 >= 2, so the quorum stays',
    );
  });

  test('is empty when etcd was not asked', () => {
    expect(explainQuorum('a', null)).toEqual([]);
  });
});
