import { expect, test } from 'vitest';
import { createInjectionCounter } from '../../../../src/addons/injection/cluster/metrics.ts';
import { Metrics } from '../../../../src/telemetry/metrics.ts';

test('exports every outcome from the start, so that the first failure is an increase', async () => {
  const metrics = new Metrics('test');
  const counted = createInjectionCounter(metrics);
  counted('incomplete');
  const { body } = await metrics.renderExposition('');
  const outcomes = { injected: 0, unchanged: 0, incomplete: 1, failed: 0 };
  expect(body.split('\n').filter((line) => line.startsWith('etcdguard_injections'))).toEqual(
    Object.entries(outcomes).map(([outcome, count]) => `etcdguard_injections_total{outcome="${outcome}"} ${count}`),
  );
});
