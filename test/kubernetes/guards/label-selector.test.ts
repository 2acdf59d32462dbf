import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  findContradictoryKey,
  mayOverlap,
  matchesLabels,
  formatSelector,
  type LabelRequirement,
  type LabelSelector,
} from '../../../src/kubernetes/guards/label-selector.ts';
import { labelSelector } from '../../../src/kubernetes/guards/schema.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { podObject } from '../../fakes/kubernetes-objects.ts';
import { untypedResource } from '../../../src/kubernetes/api/resources.ts';
import { countCases } from '../../fuzz/random.ts';

const labels = { app: 'etcd', tier: 'control-plane', empty: '' };

describe('matchLabels', () => {
  const cases: readonly { matchLabels: Record<string, string>; matches: boolean }[] = [
    { matchLabels: {}, matches: true },
    { matchLabels: { app: 'etcd' }, matches: true },
    { matchLabels: { app: 'etcd', tier: 'control-plane' }, matches: true },
    { matchLabels: { app: 'etcd', tier: 'other' }, matches: false },
    { matchLabels: { missing: '' }, matches: false },
    { matchLabels: { empty: '' }, matches: true },
    { matchLabels: { constructor: 'Object' }, matches: false },
  ];
  test.each(cases)('$matchLabels: $matches', ({ matchLabels, matches }) => {
    expect(matchesLabels({ matchLabels }, labels)).toBe(matches);
  });
});

describe('matchExpressions', () => {
  const cases: readonly (LabelRequirement & { readonly matches: boolean })[] = [
    { key: 'app', operator: 'In', values: ['etcd', 'other'], matches: true },
    { key: 'app', operator: 'In', values: ['other'], matches: false },
    { key: 'missing', operator: 'In', values: ['etcd'], matches: false },
    { key: 'app', operator: 'NotIn', values: ['other'], matches: true },
    { key: 'app', operator: 'NotIn', values: ['etcd'], matches: false },
    { key: 'missing', operator: 'NotIn', values: ['etcd'], matches: true },
    { key: 'empty', operator: 'Exists', matches: true },
    { key: 'missing', operator: 'Exists', matches: false },
    { key: 'toString', operator: 'Exists', matches: false },
    { key: 'missing', operator: 'DoesNotExist', matches: true },
    { key: 'app', operator: 'DoesNotExist', matches: false },
    { key: '__proto__', operator: 'DoesNotExist', matches: true },
  ];
  test.each(cases)('$key $operator $values: $matches', ({ matches, ...requirement }) => {
    expect(matchesLabels({ matchExpressions: [requirement] }, labels)).toBe(matches);
  });

  test('must all match, together with matchLabels', () => {
    const exists: LabelRequirement = { key: 'tier', operator: 'Exists' };
    const absent: LabelRequirement = { key: 'missing', operator: 'Exists' };
    const matchLabels = { app: 'etcd' };
    expect(matchesLabels({ matchLabels, matchExpressions: [exists] }, labels)).toBe(true);
    expect(matchesLabels({ matchLabels, matchExpressions: [exists, absent] }, labels)).toBe(false);
    expect(matchesLabels({ matchLabels: { app: 'x' }, matchExpressions: [exists] }, labels)).toBe(false);
  });
});

test('an empty selector matches every pod', () => {
  expect(matchesLabels({}, labels)).toBe(true);
  expect(matchesLabels({}, {})).toBe(true);
});

describe('a contradiction', () => {
  const etcd = { matchLabels: { app: 'etcd' } };
  const impossible: readonly LabelRequirement[] = [
    { key: 'app', operator: 'In', values: ['web', 'api'] },
    { key: 'app', operator: 'NotIn', values: ['web', 'etcd'] },
    { key: 'app', operator: 'DoesNotExist' },
  ];
  test.each(impossible)('is found between app=etcd and $operator $values', (requirement) => {
    expect(findContradictoryKey({ ...etcd, matchExpressions: [requirement] })).toBe('app');
  });

  const possible: readonly LabelRequirement[] = [
    { key: 'app', operator: 'In', values: ['web', 'etcd'] },
    { key: 'app', operator: 'NotIn', values: ['web'] },
    { key: 'app', operator: 'Exists' },
    { key: 'tier', operator: 'DoesNotExist' },
  ];
  test.each(possible)('is not found between app=etcd and $key $operator $values', (requirement) => {
    expect(findContradictoryKey({ ...etcd, matchExpressions: [requirement] })).toBeNull();
  });

  test('is found among expressions alone, allowing for a pod without the label', () => {
    const exists: LabelRequirement = { key: 'app', operator: 'Exists' };
    const missing: LabelRequirement = { key: 'app', operator: 'DoesNotExist' };
    const other: LabelRequirement = { key: 'app', operator: 'NotIn', values: ['a', 'x'] };
    expect(findContradictoryKey({ matchExpressions: [exists, missing] })).toBe('app');
    expect(findContradictoryKey({ matchExpressions: [exists, other] })).toBeNull();
    expect(findContradictoryKey({ matchExpressions: [missing, other] })).toBeNull();
    expect(findContradictoryKey({})).toBeNull();
  });
});

describe('two selectors', () => {
  const etcd = { matchLabels: { app: 'etcd' } };

  test.each<[string, LabelSelector]>([
    ['the same', etcd],
    ['another label', { matchLabels: { tier: 'db' } }],
    ['nothing', {}],
    ['one of several values', { matchExpressions: [{ key: 'app', operator: 'In', values: ['a', 'etcd'] }] }],
  ])('may overlap when one is app=etcd and the other requires %s', (_, other) => {
    expect(mayOverlap(etcd, other)).toBe(true);
  });

  test.each<[string, LabelSelector]>([
    ['another value', { matchLabels: { app: 'other' } }],
    ['no such label', { matchExpressions: [{ key: 'app', operator: 'DoesNotExist' }] }],
    ['any other value', { matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['etcd'] }] }],
  ])('can’t overlap when one is app=etcd and the other requires %s', (_, other) => {
    expect(mayOverlap(etcd, other)).toBe(false);
  });
});

test.each<[LabelSelector, string]>([
  [{ matchLabels: { app: 'etcd', 'a.io/tier': '' } }, 'app=etcd,a.io/tier='],
  [{ matchExpressions: [{ key: 'app', operator: 'In', values: ['a', 'b'] }] }, 'app in (a,b)'],
  [{ matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['a'] }] }, 'app notin (a)'],
  [{ matchExpressions: [{ key: 'app', operator: 'Exists' }] }, 'app'],
  [{ matchExpressions: [{ key: 'app', operator: 'DoesNotExist', values: [] }] }, '!app'],
])('formats %j as the labelSelector of a list', (selector, text) => {
  expect(formatSelector(selector)).toBe(text);
});

// Some that no label can have: the API server would refuse them, or read a comma as two values, so the schema does.
const key = fc.constantFrom('app', 'tier', 'a.io/app', 'no key', 'a,b', '!app', '/x', 'a/b/c', '');
const value = fc.constantFrom('etcd', 'web', '', 'no value', 'etcd,web', ')', 'x'.repeat(64));
const selectors = fc.record({
  matchLabels: fc.dictionary(key, value, { maxKeys: 2 }),
  matchExpressions: fc.array(
    fc.oneof(
      fc.record({
        key,
        operator: fc.constantFrom('In' as const, 'NotIn' as const),
        values: fc.array(value, { minLength: 1, maxLength: 3 }),
      }),
      fc.record({ key, operator: fc.constantFrom('Exists' as const, 'DoesNotExist' as const) }),
    ),
    { maxLength: 3 },
  ),
});
const anyLabels = fc.dictionary(
  fc.constantFrom('app', 'tier', 'a.io/app', 'other'),
  fc.constantFrom('etcd', 'web', ''),
);

test('a valid selector matches the same pods after it is formatted for the API server', async () => {
  const pods = untypedResource('/api/v1', 'pods', 'default');
  await fc.assert(
    fc.asyncProperty(selectors, anyLabels, async (selector, given) => {
      fc.pre(labelSelector.safeParse(selector).success);
      const api = new FakeKubernetes(podObject('etcd-0', { labels: given }));
      const found = await api.list(pods, { labelSelector: formatSelector(selector) }, 1_000);
      expect(found.length === 1).toBe(matchesLabels(selector, given));
    }),
    { numRuns: countCases(500) },
  );
});
