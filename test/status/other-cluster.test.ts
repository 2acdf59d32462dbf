import { expect, test } from 'vitest';
import { buildClusterView } from '../../src/decision/cluster-view.ts';
import { buildGuardingCondition } from '../../src/status/accepted-condition.ts';
import { buildClusterStatus } from '../../src/status/cluster-status.ts';
import { buildCluster } from '../decision/described-cluster.ts';
import { parse } from '../decision/dsl.ts';

/** Returns the status of a cluster that is described in the words of dsl.ts. */
function buildStatus(description: string) {
  const cluster = buildCluster(parse(`delete ${description} target=a`));
  const { guards, pods } = cluster.situation;
  const [guard] = guards;
  if (guard === undefined) throw new Error('there is no EtcdGuard');
  const answers = cluster.answers(cluster.leader);
  const view = buildClusterView({ guard, pods, reservations: [] }, answers);
  return buildClusterStatus({ view, pods, answers }, buildGuardingCondition(pods.length), '2030-01-31T12:00:00Z');
}

const FIRST_ALONE = 'voters=(a,b,c) lists=(a:a) names=(a:a,b:none) cluster=(a)';

test.each([
  ['one of them has crashed', 'silent=(c) recorded=(c:5)'],
  ['both have crashed', 'silent=(b,c) recorded=(b:5,c:5)'],
])('names the volumes of another cluster beside a new cluster of one, if %s', (_, others) => {
  const { reason, conditions } = buildStatus(`${FIRST_ALONE} ${others}`);
  const condition = {
    status: 'False',
    reason: 'VolumesOfAnotherCluster',
    message: expect.stringContaining('the volumes of b, c belong to another etcd cluster (cluster id c1d2)'),
  };
  expect(reason).toBe('VolumesOfAnotherCluster');
  expect(conditions.find(({ type }) => type === 'Healthy')).toMatchObject(condition);
  expect(conditions.find(({ type }) => type === 'Resilient')).toMatchObject(condition);
  expect(JSON.stringify(conditions)).not.toMatch(/all voters are healthy|add members/);
});

test('keeps the cause of an unhealthy voter, whose volume is of another cluster', () => {
  const { reason, conditions } = buildStatus('voters=(a*,b,c) silent=(c) recorded=(c:5) recordedCluster=dead');
  expect(reason).toBe('VolumesOfAnotherCluster');
  expect(conditions.find(({ type }) => type === 'Healthy')).toMatchObject({ reason: 'NotAllVotersHealthy' });
});

test.each([
  ['the pod has since answered for this cluster', 'voters=(a*,b,c) recorded=(c:5) recordedCluster=dead', null],
  ['a pod without a member has no record', 'voters=(a*) pods=(a,b) silent=(b)', 'TooFewVoters'],
  ['the record is of this cluster', 'voters=(a*,b,c) silent=(c) recorded=(c:5)', 'NotAllVotersHealthy'],
])('reports no other cluster if %s', (_, description, reason) => {
  expect(buildStatus(description).reason).toBe(reason);
});
