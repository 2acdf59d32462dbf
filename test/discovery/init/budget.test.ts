import { expect, test } from 'vitest';
import { buildBudget } from '../../../src/discovery/init/budget.ts';
import { findClusters } from '../../../src/discovery/clusters.ts';
import { PLAIN_FLAGS, buildPods, type PodsOptions } from '../pods.ts';
import { parseBudget } from '../../../src/objects/kinds.ts';

const NO_JOB = { key: 'job-name', operator: 'DoesNotExist' };
const SELECTOR = { matchLabels: { app: 'etcd' }, matchExpressions: [NO_JOB] };

function proposeBudget(budgets: readonly object[], options?: PodsOptions): unknown {
  const [cluster] = findClusters(buildPods(PLAIN_FLAGS, options), new Map());
  if (cluster === undefined) throw new Error('an etcd is needed');
  const objects = budgets.map((spec) => parseBudget({ metadata: { name: 'one' }, spec }));
  return buildBudget(cluster, cluster.members.length, objects);
}

test('gives an etcd without a PDB one that keeps its quorum', () => {
  expect(proposeBudget([])).toStrictEqual({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'etcd-guard-etcd', namespace: 'default' },
    spec: { selector: SELECTOR, minAvailable: '51%' },
  });
});

test('computes minAvailable from the pods when the owner does not state the number of members', () => {
  expect(proposeBudget([], { owner: 'EtcdCluster/etcd' })).toMatchObject({
    spec: { selector: SELECTOR, minAvailable: 2 },
  });
});

test('prints its own PDB again when that already exists', () => {
  const [cluster] = findClusters(buildPods(PLAIN_FLAGS), new Map());
  if (cluster === undefined) throw new Error('an etcd is needed');
  const own = buildBudget(cluster, 3, []);
  expect(own).not.toBeNull();
  expect(buildBudget(cluster, 3, own === null ? [] : [parseBudget(own)])).toStrictEqual(own);
});

test.each([
  [{ selector: { matchLabels: { app: 'etcd' } }, minAvailable: '51%' }, false],
  [{ selector: {} }, false],
  [{ selector: { matchLabels: 7 } }, false],
  [{ selector: { matchLabels: { app: 'web' } } }, true],
  [{ selector: null }, true],
  [{}, true],
])('beside an existing PDB with the spec %j, prints another: %s', (spec, expected) => {
  expect(proposeBudget([spec]) !== null).toBe(expected);
});

test('prints no PDB for two members, where it would block every drain', () => {
  expect(proposeBudget([], { names: ['etcd-0', 'etcd-1'] })).toBeNull();
});
