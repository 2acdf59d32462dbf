import { expect, test } from 'vitest';
import { buildEnvironment } from '../../../src/pods/etcd-config/environment.ts';
import { getScriptCache } from '../../../src/pods/etcd-config/script-cache.ts';

function openCache(script: string) {
  return getScriptCache(['sh', '-c', script], buildEnvironment({ name: 'etcd' }, {}));
}

test.each(['/data', '', null])('a script is read only once if the result is %j', (result) => {
  const cached = openCache(`etcd --data-dir ${result}`);
  expect([cached('query', () => result), cached('query', () => 'read again')]).toEqual([result, result]);
});

test('the oldest result is dropped when the cache is full', () => {
  const cached = openCache('etcd --name full');
  for (const query of ['first', 'second', 'third']) cached(query, () => 'x'.repeat(400_000));
  const lengths = ['third', 'second', 'first'].map((query) => cached(query, () => '')?.length);
  expect(lengths).toEqual([400_000, 400_000, 0]);
});

test('a result that is longer than the cache is returned, but not kept', () => {
  const cached = openCache('etcd --name long');
  expect(cached('query', () => 'x'.repeat(1_000_001))).toHaveLength(1_000_001);
  expect(cached('query', () => 'read again')).toBe('read again');
});
