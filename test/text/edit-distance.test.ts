import { expect, it } from 'vitest';
import { editDistance } from '../../src/text/edit-distance.ts';

it('counts the edits between two words', () => {
  expect(editDistance('', 'abc')).toBe(3);
  expect(editDistance('selctor', 'selector')).toBe(1);
  expect(editDistance('same', 'same')).toBe(0);
});
