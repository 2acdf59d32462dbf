import { expect, test } from 'vitest';
import { editDistance } from '../../src/text/edit-distance.ts';

test('counts the edits between two words', () => {
  expect(editDistance('', 'abc')).toBe(3);
  expect(editDistance('selctor', 'selector')).toBe(1);
  expect(editDistance('same', 'same')).toBe(0);
});
