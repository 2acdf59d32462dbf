import { describe, expect, it } from 'vitest';
import { explainQuorum } from '../../../src/cli/check/check.ts';
import { getClusterView } from '../../../src/decision/decide.ts';
import { clusterOf } from '../../decision/described-cluster.ts';
import { parse } from '../../decision/dsl.ts';

function linesFor(text: string, pod: string): readonly string[] {
  const cluster = clusterOf(parse(text));
  const view = getClusterView({ ...cluster.situation, answers: cluster.answers(cluster.leader) });
  return explainQuorum(pod, view);
}

describe('the quorum arithmetic of a verdict', () => {
  it('shows that a follower can be spared', () => {
    expect(linesFor('delete voters=(a*,b,c) target=b', 'b')).toEqual([
      'leader: a, named by a quorum',
      'voters: 3, so the quorum is 2',
      'healthy now: 3 (a, b, c)',
      'without b: 2 >= 2, so the quorum stays',
    ]);
  });

  it('leaves out members that are losing their data, as the verdict does', () => {
    expect(linesFor('delete voters=(a*,b,c) losing=(c) target=b', 'b').slice(2)).toEqual([
      'healthy now: 3 (a, b, c)',
      'not counted, as their PVCs are being deleted: c',
      'without b: 1 < 2, so the quorum is lost',
    ]);
    expect(linesFor('delete voters=(a*,b,c) losing=(c) target=c', 'c').at(-1)).toBe(
      'without c: 2 >= 2, so the quorum stays',
    );
  });

  it('shows that a follower is needed', () => {
    expect(linesFor('delete voters=(a*,b,c) silent=(c) target=b', 'b')).toEqual([
      'leader: a, named by a quorum',
      'voters: 3, so the quorum is 2',
      'healthy now: 2 (a, b)',
      'not healthy: c (connection refused)',
      'without b: 1 < 2, so the quorum is lost',
    ]);
  });

  it('subtracts nothing for a member that is already unhealthy', () => {
    expect(linesFor('delete voters=(a*,b,c) silent=(c) target=c', 'c').at(-1)).toBe(
      'without c: 2 >= 2, so the quorum stays',
    );
  });

  it('shows that too few voters stay when more are expected', () => {
    expect(linesFor('delete expected=5 voters=(a*,b,c) target=b', 'b')).toEqual([
      'leader: a, named by a quorum',
      'voters: 3, so the quorum is 2; 5 are expected, so 3 have to stay',
      'healthy now: 3 (a, b, c)',
      'without b: 2 < 3, so too few voters stay',
    ]);
    expect(linesFor('delete expected=5 voters=(a*,b,c) silent=(c) target=c', 'c').at(-1)).toBe(
      'without c: 2 >= 2, so the quorum stays',
    );
  });

  it('is empty when etcd was not asked', () => {
    expect(explainQuorum('a', null)).toEqual([]);
  });
});
