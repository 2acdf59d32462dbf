import { expect, test } from 'vitest';
import { findMissingLines } from './shown-output.ts';

test.each([
  ['etcd-0   3/3', 'NAME\netcd-2 3/3'],
  ['pod "etcd-1" deleted …', 'pod "etcd-1" deleted'],
  ['Error (Forbidden): … leads.', 'Error (Forbidden): etcd-0 leads.'],
  ['{reason="DataInUse"} => 1 …', '{reason="DataInUse"} => 12 @[1]'],
])('%j describes %j', (shown, output) => {
  expect(findMissingLines(shown, output)).toEqual([]);
});

test.each([
  ['hello', 'hello world'],
  ['a.c', 'abc'],
  ['{reason="DataInUse"} => 1 …', '{reason="DataInUse"} => 0 @[1]'],
  ['first … last', 'first\nlast'],
])('%j does not describe %j', (shown, output) => {
  expect(findMissingLines(shown, output)).toHaveLength(1);
});
