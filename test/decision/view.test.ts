import { expect, test } from 'vitest';
import { getClusterView } from '../../src/decision/decide.ts';
import { buildCluster } from './described-cluster.ts';
import { parse } from './dsl.ts';
import { describeCause } from '../../src/decision/messages/causes.ts';

function listHealth(text: string): readonly string[] {
  const cluster = buildCluster(parse(text));
  const view = getClusterView({ ...cluster.situation, answers: cluster.answers(cluster.leader) });
  return (view?.members ?? []).map(({ name, health, problem }) =>
    problem === null ? `${name} ${health}` : `${name} ${health} ${describeCause(problem)}`,
  );
}

test('a member that refuses is Unhealthy, a silent one Unknown', () => {
  expect(listHealth('delete voters=(a*,b,c,d,e) refusing=(d:"permission denied") silent=(e) target=a')).toEqual([
    'a Healthy',
    'b Healthy',
    'c Healthy',
    'd Unhealthy permission denied',
    'e Unknown connection refused',
  ]);
});

test('a member that no pod is known to run is Unknown', () => {
  expect(listHealth('delete voters=(a*,b,c) pods=(a,b) target=a')[2]).toBe('c Unknown it has no pod');
  expect(listHealth('delete voters=(a*,b,c) pods=(a,b,x) silent=(x) hosts=(x:none) target=a')[2]).toBe(
    'c Unknown no pod is known to run it',
  );
});

test('caches the view of a round, and rebuilds it when its inputs change', () => {
  const cluster = buildCluster(parse('delete voters=(a*,b,c) target=b'));
  const situation = { ...cluster.situation, answers: cluster.answers(cluster.leader) };
  const view = getClusterView(situation);
  expect(getClusterView({ ...situation, reservations: [], obstacle: { kind: 'OutOfTime' } })).toBe(view);

  const reservations = [{ pod: 'c', isForTarget: false, ageMs: 1000, reason: 'Spared', handOffTo: null } as const];
  const reserved = getClusterView({ ...situation, reservations });
  expect(reserved?.healthyVoters).toBe(2);
  expect(getClusterView({ ...situation, reservations: [...reservations] })).not.toBe(reserved);
  expect(getClusterView({ ...situation, pods: [...situation.pods] })).not.toBe(view);
  expect(getClusterView({ ...situation, proof: new Map() })).not.toBe(view);
  expect(getClusterView({ ...situation, answers: new Map(situation.answers) })).not.toBe(view);
  expect(getClusterView(situation)).toEqual({ ...view, candidateMemberIds: expect.any(Function) });
});
