import { expect, test } from 'vitest';
import { chooseNewest } from '../../bench/clients/newest-etcd.ts';

test.each([
  [['3.4.23', '3.5.30', '3.5.16'], '3.5.30'],
  [['3.6.1', '3.5.30'], '3.6.1'],
  [['3.5.9', '3.5.16'], '3.5.16'],
])('the newest of %j is %s', (versions, newest) => {
  expect(chooseNewest(versions.map((version) => ({ path: 'etcd', version }))).version).toBe(newest);
});
