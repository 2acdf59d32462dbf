import { expect, test } from 'vitest';
import { mayBeUnfinished } from '../../../src/kubernetes/api/exec-credential.ts';

test.each([
  ['', true],
  ['\n{"status":{"token":"a"}', true],
  ['{"status":{"token":"a"}}\n', false],
  ['{}', false],
  ['Opening your browser', false],
])("more of a plugin's output is awaited after %j: %s", (stdout, expected) => {
  expect(mayBeUnfinished(stdout)).toBe(expected);
});
