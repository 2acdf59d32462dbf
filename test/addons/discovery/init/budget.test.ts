import { expect, it } from 'vitest';
import { buildBudget } from '../../../../src/addons/discovery/init/budget.ts';
import { findClusters } from '../../../../src/addons/discovery/clusters.ts';
import { PLAIN_FLAGS, podsOf, type PodsOptions } from '../pods.ts';
import { parseBudget } from '../../../../src/objects/kinds.ts';

const NO_JOB = { key: 'job-name', operator: 'DoesNotExist' };
const SELECTOR = { matchLabels: { app: 'etcd' }, matchExpressions: [NO_JOB] };

function budgetBeside(budgets: readonly object[], options?: PodsOptions): unknown {
  const [cluster] = findClusters(podsOf(PLAIN_FLAGS, options), new Map());
  if (cluster === undefined) throw new Error('an etcd is needed');
  const objects = budgets.map((spec) => parseBudget({ metadata: { name: 'one' }, spec }));
  return buildBudget(cluster, cluster.members.length, objects);
}

it('gives an etcd without a PDB one that keeps its quorum', () => {
  expect(budgetBeside([])).toStrictEqual({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'etcd-guard-etcd', namespace: 'default' },
    spec: { selector: SELECTOR, minAvailable: '51%' },
  });
});

it('computes minAvailable from the pods when the owner does not state the number of members', () => {
  expect(budgetBeside([], { owner: 'EtcdCluster/etcd' })).toMatchObject({
    spec: { selector: SELECTOR, minAvailable: 2 },
  });
});

it('prints its own PDB again when that already exists', () => {
  const [cluster] = findClusters(podsOf(PLAIN_FLAGS), new Map());
  if (cluster === undefined) throw new Error('an etcd is needed');
  const own = buildBudget(cluster, 3, []);
  expect(own).not.toBeNull();
  expect(buildBudget(cluster, 3, own === null ? [] : [parseBudget(own)])).toStrictEqual(own);
});

it.each([
  [{ selector: { matchLabels: { app: 'etcd' } }, minAvailable: '51%' }, false],
  [{ selector: {} }, false],
  [{ selector: { matchLabels: 7 } }, false],
  [{ selector: { matchLabels: { app: 'web' } } }, true],
  [{ selector: null }, true],
  [{}, true],
])('beside an existing PDB with the spec %j, prints another: %s', (spec, expected) => {
  expect(budgetBeside([spec]) !== null).toBe(expected);
});

it('prints no PDB for two members, where it would block every drain', () => {
  expect(budgetBeside([], { names: ['etcd-0', 'etcd-1'] })).toBeNull();
});
