import { expect, it } from 'vitest';
import { buildSelector } from '../../../src/addons/discovery/clusters.ts';

type Labels = Readonly<Record<string, string>>;

const NO_JOB = { key: 'job-name', operator: 'DoesNotExist' };
const CHART = { 'app.kubernetes.io/name': 'etcd', 'app.kubernetes.io/instance': 'shop' };

it.each<[string, readonly Labels[], readonly Labels[], unknown]>([
  [
    'by the labels that name an installation, not by those that change or tell nothing',
    [
      { ...CHART, 'helm.sh/chart': 'etcd-1', team: 'a', 'apps.kubernetes.io/pod-index': '0' },
      { ...CHART, 'helm.sh/chart': 'etcd-1', team: 'a', 'apps.kubernetes.io/pod-index': '1' },
    ],
    [],
    { matchLabels: CHART, matchExpressions: [NO_JOB] },
  ],
  [
    'of a Job with the same labels: not it',
    [CHART],
    [{ ...CHART, 'job-name': 'snapshot-1' }],
    { matchLabels: CHART, matchExpressions: [NO_JOB] },
  ],
  [
    'beside a second cluster: by every label that all have',
    [{ app: 'etcd', shard: 'a' }],
    [{ app: 'etcd', shard: 'b' }],
    { matchLabels: { app: 'etcd', shard: 'a' }, matchExpressions: [NO_JOB] },
  ],
  [
    'beside a sidekick with one label more',
    [{ app: 'etcd' }],
    [{ app: 'etcd', task: 'defrag' }],
    {
      matchLabels: { app: 'etcd' },
      matchExpressions: [NO_JOB, { key: 'task', operator: 'DoesNotExist' }],
    },
  ],
  [
    'over two StatefulSets that have no label alike',
    [{ app: 'etcd-b' }, { app: 'etcd-a' }],
    [{ app: 'web' }],
    { matchExpressions: [NO_JOB, { key: 'app', operator: 'In', values: ['etcd-a', 'etcd-b'] }] },
  ],
  ['beside a pod with the same labels: nothing', [{ app: 'etcd' }], [{ app: 'etcd' }], null],
  ['without any label: nothing', [{}], [], null],
])('selects %s', (_title, members, others, expected) => {
  expect(buildSelector(members, others)).toStrictEqual(expected);
});
