import { expect, test } from 'vitest';
import { buildClusterView } from '../../src/decision/cluster-view.ts';
import { buildClusterStatus } from '../../src/status/cluster-status.ts';
import { buildGuardingCondition } from '../../src/status/accepted-condition.ts';
import { buildCluster } from '../decision/described-cluster.ts';
import { parse } from '../decision/dsl.ts';

/** What the condition Resilient says of a described cluster, and what the column REASON. */
function getResilience(text: string): string {
  const cluster = buildCluster(parse(`delete ${text} target=a`));
  const { situation, leader } = cluster;
  const { pods, reservations } = situation;
  const answered = { pods, answers: cluster.answers(leader) };
  const [guard] = situation.guards;
  if (guard === undefined) throw new Error('the cluster has a guard');
  const view = buildClusterView({ guard, pods, reservations }, answered.answers);
  const { conditions, reason } = buildClusterStatus(
    { view, ...answered },
    buildGuardingCondition(pods.length),
    '2030-01-31T12:00:00Z',
  );
  const found = conditions.find(({ type }) => type === 'Resilient');
  return `${reason} ${found?.status}/${found?.reason}: ${found?.message}`;
}

test.each([
  ['voters=(a*,b,c)', 'null True/LossTolerated: there are enough voters to lose one, and no learner is behind'],
  ['voters=(a*,b,c) expected=5', 'VotersLost False/VotersLost: etcd has 3 of 5 expected voters: add the missing ones'],
  [
    'voters=(a*,b,c) losing=(a,b,c)',
    'ClaimTerminating False/ClaimTerminating: etcd can spare no voter while the data of a, b, c is about to be deleted: kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard explain ClaimTerminating',
  ],
])('a cluster of %s: %s', (text, said) => {
  expect(getResilience(text)).toBe(said);
});

test.each([
  ['voters=(a*,b)', /^TooFewVoters False\/TooFewVoters: .*two voters.* 3\b.*#add-a-member[^(;]*$/],
  ['voters=(a*)', /^TooFewVoters False\/TooFewVoters: .*only voter.* 3\b.*#add-a-member[^(;]*$/],
  // Five voters that have become two: their pods are still there.
  [
    'voters=(a*,b) pods=(a,b,c,d,e) ids=(c:f,d:f,e:f)',
    /^TooFewVoters False\/TooFewVoters: .*#add-a-member.*\(c, d, e run no member\)$/,
  ],
  // What is worse comes first.
  [
    'voters=(a*,b) lag=(b:5000) learners=(d) pods=(a,b)',
    /^NotAllVotersHealthy False\/TooFewVoters: .*#add-a-member.*; learner d .*no pod$/,
  ],
])('a cluster of %s has too few voters, and is advised to add members', (text, said) => {
  expect(getResilience(text)).toMatch(said);
});

test.each([
  // Etcd lets no learner give a member list.
  ['lists=(d:none)', 'null True/LossTolerated'],
  [
    'lists=(d:none) lag=(d:5000)',
    'LearnerNotInSync False/LearnerNotInSync: learner d has not caught up with the leader: is too many entries behind',
  ],
  [
    'silent=(d:noRoute)',
    'LearnerNotInSync False/LearnerNotInSync: learner d has not caught up with the leader: no route to it',
  ],
  ['pods=(a,b,c) named=(d:"")', 'LearnerNotInSync False/LearnerNotInSync: learner d0 has never started: it has no pod'],
])('three voters and a learner with %s: %s', (text, said) => {
  expect(getResilience(`voters=(a*,b,c) learners=(d) ${text}`)).toContain(said);
});

test('advises adding no members while a pod runs with --force-new-cluster', () => {
  expect(getResilience('voters=(a*) forced=(a)')).toContain('its only voter: add no members yet: a runs with');
});
