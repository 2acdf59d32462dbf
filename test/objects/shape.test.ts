import type { V1Container, V1NetworkPolicyIngressRule, V1ObjectMeta } from '@kubernetes/client-node';
import { expect, expectTypeOf, test } from 'vitest';
import { parsePod, type Pod } from '../../src/objects/pod.ts';
import type { Shape, Wire } from '../../src/objects/shape.ts';

test('a well-formed pod is returned as it is, with its unknown fields', () => {
  const pod = { metadata: { name: 'a' }, spec: { containers: [{ name: 'a', future: 1 }] } };
  expect(parsePod(pod)).toBe(pod);
});

test('null and wrongly typed fields are left out of a copy', () => {
  const pod = {
    metadata: { name: 5, deletionTimestamp: null, labels: { app: 'etcd', size: 3 } },
    spec: { hostNetwork: 'true', volumes: {}, future: 1 },
    status: [],
  };
  const original = structuredClone(pod);
  expect(parsePod(pod)).toStrictEqual({
    metadata: { labels: { app: 'etcd' } },
    spec: { future: 1 },
  });
  expect(pod).toStrictEqual(original);
});

test('a malformed list item keeps its position, and a required string is empty', () => {
  expect(parsePod({ spec: { containers: [null, { args: [1, 'b'] }] } })).toStrictEqual({
    spec: { containers: [{ name: '' }, { name: '', args: ['', 'b'] }] },
  });
});

test('a malformed nodeName does not leave a spec without a node', () => {
  expect(parsePod({ spec: { nodeName: 5 } })).toStrictEqual({});
  expect(parsePod({ spec: { nodeName: null } })).toStrictEqual({ spec: {} });
});

test.each([null, undefined, 'pod', 5, [[]]])('%j is an empty pod', (value) => {
  expect(parsePod(value)).toStrictEqual({});
});

test('the compiler checks shapes and field reads against the types of client-node', () => {
  expectTypeOf<{ image: 'string' }>().toExtend<Shape<V1Container>>();
  expectTypeOf<{ image: 'number' }>().not.toExtend<Shape<V1Container>>();
  expectTypeOf<{ image: 'string!' }>().not.toExtend<Shape<V1Container>>();
  expectTypeOf<'imgae'>().not.toExtend<keyof Shape<V1Container>>();
  expectTypeOf<'nodeName'>().toExtend<keyof NonNullable<Pod['spec']>>();
  expectTypeOf<'nodename'>().not.toExtend<keyof NonNullable<Pod['spec']>>();
  expectTypeOf<Wire<V1ObjectMeta>['deletionTimestamp']>().toEqualTypeOf<string | undefined>();
  expectTypeOf<'from'>().toExtend<keyof Wire<V1NetworkPolicyIngressRule>>();
});
