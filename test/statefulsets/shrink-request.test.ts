import { expect, test } from 'vitest';
import { getStatefulSetFacts } from '../../src/statefulsets/shrink-request.ts';
import { matchesLabels } from '../../src/kubernetes/guards/label-selector.ts';

test('a StatefulSet matches a selector that requires the label which its controller adds to each pod', () => {
  const facts = getStatefulSetFacts({ spec: { template: { metadata: { labels: { app: 'etcd' } } } } });
  const matchExpressions = [{ key: 'statefulset.kubernetes.io/pod-name', operator: 'Exists' }] as const;
  expect(matchesLabels({ matchLabels: { app: 'etcd' }, matchExpressions }, facts.labels)).toBe(true);
});
