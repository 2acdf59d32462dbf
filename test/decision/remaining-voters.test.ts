import { expect, test } from 'vitest';
import { explainQuorum } from '../../src/cli/check/check.ts';
import { decide, getClusterView } from '../../src/decision/decide.ts';
import { buildGuardingCondition } from '../../src/status/accepted-condition.ts';
import { buildClusterStatus } from '../../src/status/cluster-status.ts';
import { buildCluster } from './described-cluster.ts';
import { parse } from './dsl.ts';

test.each([
  ['voters=(a*,b,c)', 1],
  ['voters=(a*,b,c) losing=(c)', 0],
  ['voters=(a*,b,c) losing=(a,b,c)', 0],
  ['voters=(a*,b,c) learners=(d) losing=(d)', 1],
  ['voters=(a*,b,c,d,e) losing=(c)', 1],
  ['voters=(a*,b,c,d,e) losing=(a,c)', 0],
  ['voters=(a*,b,c,d,e) losing=(c) expected=7', 0],
])('with %s, the status, `check` and a review agree that %i may go', (text, count) => {
  const cluster = buildCluster(parse(`delete ${text} target=b`));
  const answers = cluster.answers(cluster.leader);
  const situation = { ...cluster.situation, answers };
  const view = getClusterView(situation);
  if (view === null) throw new Error('etcd has answered');
  const { disruptionsAllowed, conditions } = buildClusterStatus(
    { view, answers, pods: situation.pods },
    buildGuardingCondition(situation.pods.length),
    '2030-01-31T12:00:00Z',
  );
  expect({
    disruptionsAllowed,
    isLossTolerated: conditions.some(({ reason }) => reason === 'LossTolerated'),
    isSparedByCheck: explainQuorum('b', view).at(-1)?.endsWith('the quorum stays'),
    isSparedByReview: decide(situation).kind !== 'deny',
  }).toEqual({
    disruptionsAllowed: count,
    isLossTolerated: count > 0,
    isSparedByCheck: count > 0,
    isSparedByReview: count > 0,
  });
});
