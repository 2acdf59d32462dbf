import { expect, test } from 'vitest';
import { BoundedCache } from '../../src/concurrency/bounded-cache.ts';

test('keeps values, including null, and drops the oldest when it is full', () => {
  const cache = new BoundedCache(8);
  cache.get('a', () => 'old');
  cache.get('b', () => null);
  expect(cache.get('a', () => 'new')).toBe('old');
  cache.get('c', () => 'old');
  expect(['c', 'b', 'a'].map((key) => cache.get(key, () => 'new'))).toEqual(['old', null, 'new']);
});

test('returns a value that is too long, without keeping it', () => {
  const cache = new BoundedCache(4);
  expect([cache.get('a', () => 'too long'), cache.get('a', () => 'new')]).toEqual(['too long', 'new']);
});
