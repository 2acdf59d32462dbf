import { expect, onTestFinished, test } from 'vitest';
import { parseConfig } from '../../src/cli/options.ts';
import { manageCertificate } from '../../src/serve/serving-certificate.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { useFakeTimersInTest } from '../concurrency/fake-timers.ts';
import { OURS, PLACE, SimulatedControlPlane } from './certificates/simulated-control-plane.ts';

test('an emptied caBundle is written again within a second, several times in a row', async () => {
  const controlPlane = new SimulatedControlPlane(OURS);
  controlPlane.nowMs = Date.now();
  // Keys are generated in other threads, which the fake clock would not wait for.
  await controlPlane.addReplica().reconcile();
  const clock = useFakeTimersInTest();
  const config = parseConfig(['serve']);
  if (config.command !== 'serve') throw new Error('wrong arguments');
  const certificate = await manageCertificate(
    config,
    { api: controlPlane.api, namespace: PLACE.namespace },
    {
      webhook: { useCertificate: () => undefined },
      metrics: new Metrics('test'),
      log: createLogger('error', { write: () => undefined }),
    },
  );
  onTestFinished(() => certificate.stop());
  await clock.advance(0);
  await certificate.served;
  for (let time = 0; time < 7; time += 1) {
    controlPlane.api.put(OURS);
    expect(controlPlane.bundles).toEqual(['']);
    await clock.advance(1_000);
    expect(controlPlane.bundles).toEqual([controlPlane.stored['ca.crt']]);
  }
});
