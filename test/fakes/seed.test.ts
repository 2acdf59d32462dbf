import { expect, test } from 'vitest';
import { chooseSeed } from './seed.ts';

test('the seed is the same on every machine unless another is asked for', () => {
  expect([undefined, '', '0', '1064837229'].map(chooseSeed)).toEqual([1, 1, 0, 1_064_837_229]);
});

test('"random" gives new seeds', () => {
  expect(new Set(['random', 'random', 'random'].map(chooseSeed)).size).toBeGreaterThan(1);
});

test('a misspelt seed is an error', () => {
  expect(() => chooseSeed('radnom')).toThrow('a whole number or "random", not "radnom"');
});
