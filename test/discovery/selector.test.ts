import { expect, test } from 'vitest';
import { buildSelector } from '../../src/discovery/clusters.ts';

type Labels = Readonly<Record<string, string>>;

const NO_JOB = { key: 'job-name', operator: 'DoesNotExist' };
const POD_NAME = 'statefulset.kubernetes.io/pod-name';
const CHART = { 'app.kubernetes.io/name': 'etcd', 'app.kubernetes.io/instance': 'shop' };

test.each<[string, readonly Labels[], readonly Labels[], unknown]>([
  [
    'uses the labels that identify an installation, not those that change or mean nothing',
    [
      { ...CHART, 'helm.sh/chart': 'etcd-1', team: 'a', 'apps.kubernetes.io/pod-index': '0' },
      { ...CHART, 'helm.sh/chart': 'etcd-1', team: 'a', 'apps.kubernetes.io/pod-index': '1' },
    ],
    [],
    { matchLabels: CHART, matchExpressions: [NO_JOB] },
  ],
  [
    'excludes a Job with the same labels',
    [CHART],
    [{ ...CHART, 'job-name': 'snapshot-1' }],
    { matchLabels: CHART, matchExpressions: [NO_JOB] },
  ],
  [
    'uses every common label beside a second cluster',
    [{ app: 'etcd', shard: 'a' }],
    [{ app: 'etcd', shard: 'b' }],
    { matchLabels: { app: 'etcd', shard: 'a' }, matchExpressions: [NO_JOB] },
  ],
  [
    'excludes a helper pod that has one more label',
    [{ app: 'etcd' }],
    [{ app: 'etcd', task: 'defrag' }],
    {
      matchLabels: { app: 'etcd' },
      matchExpressions: [NO_JOB, { key: 'task', operator: 'NotIn', values: ['defrag'] }],
    },
  ],
  [
    'excludes every pod outside a StatefulSet, whatever its labels, if all members are in one',
    [{ app: 'etcd', [POD_NAME]: 'etcd-0' }],
    [{ app: 'etcd' }, { app: 'etcd', component: 'test' }],
    { matchLabels: { app: 'etcd' }, matchExpressions: [NO_JOB, { key: POD_NAME, operator: 'Exists' }] },
  ],
  [
    'includes a member outside the StatefulSet',
    [{ app: 'etcd', [POD_NAME]: 'etcd-0' }, { app: 'etcd' }],
    [{ app: 'etcd', component: 'test' }],
    {
      matchLabels: { app: 'etcd' },
      matchExpressions: [NO_JOB, { key: 'component', operator: 'NotIn', values: ['test'] }],
    },
  ],
  [
    'spans two StatefulSets that have no label in common',
    [{ app: 'etcd-b' }, { app: 'etcd-a' }],
    [{ app: 'web' }],
    { matchExpressions: [NO_JOB, { key: 'app', operator: 'In', values: ['etcd-a', 'etcd-b'] }] },
  ],
  ['is null beside another pod with the same labels', [{ app: 'etcd' }], [{ app: 'etcd' }], null],
  ['is null for pods without labels', [{}], [], null],
])('the selector %s', (_title, members, others, expected) => {
  expect(buildSelector(members, others)).toStrictEqual(expected);
});
