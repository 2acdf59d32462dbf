import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createDenialCounter } from '../../../../src/addons/locks/cluster/metrics.ts';
import { Metrics } from '../../../../src/telemetry/metrics.ts';

const HOUR_MS = 3_600_000;

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

test('drops a series of refusals after a day without another', async () => {
  const metrics = new Metrics('test');
  const listCounted = async (): Promise<readonly string[]> => {
    const { body } = await metrics.renderExposition('');
    return body.split('\n').filter((line) => line.startsWith('etcdguard_lock'));
  };
  const denied = createDenialCounter(metrics);
  expect(await listCounted()).toEqual([]);
  const denial = { resource: 'pods', namespace: 'default', lock: 'lockred' } as const;
  denied({ ...denial, operation: 'UPDATE' });
  denied({ ...denial, operation: 'UPDATE' });
  vi.advanceTimersByTime(12 * HOUR_MS);
  denied({ ...denial, operation: 'DELETE' });
  const of = ',resource="pods",namespace="default",lock="lockred"}';
  const updates = `etcdguard_lock_denials_total{operation="UPDATE"${of}`;
  const deletes = `etcdguard_lock_denials_total{operation="DELETE"${of}`;
  expect(await listCounted()).toEqual([`${updates} 2`, `${deletes} 1`]);
  vi.advanceTimersByTime(12 * HOUR_MS);
  expect(await listCounted()).toEqual([`${deletes} 1`]);
});
