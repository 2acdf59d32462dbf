import { describe, expect, onTestFinished, test } from 'vitest';
import { parseLock } from '../../../../src/addons/locks/cluster/resource.ts';
import { lockSpec } from '../../../../src/addons/locks/cluster/schema.ts';
import { LockStatusReconciler } from '../../../../src/addons/locks/cluster/status-reconciler.ts';
import { createLogger } from '../../../../src/telemetry/logger.ts';
import { toRecord } from '../../../../src/text/json.ts';
import { CONFIGURATION } from './lock-objects.ts';
import { FakeKubernetes } from '../../../fakes/fake-kubernetes.ts';
import { listStored } from '../../../stored/fixtures.ts';

describe.each(listStored('ExclusiveLock'))('the ExclusiveLock of $release', ({ name, object }) => {
  test('is read whole', () => {
    expect(lockSpec.parse(object['spec'])).toEqual(object['spec']);
    expect(parseLock(new FakeKubernetes().put(object)).status).toEqual(object['status']);
  });

  test('keeps its denials when its status is written', async () => {
    const api = new FakeKubernetes(object);
    const reconciler = new LockStatusReconciler({
      api,
      discovery: { listResources: async () => new Map([['configmaps', { version: 'v1', kind: 'ConfigMap' }]]) },
      configurationRef: CONFIGURATION,
      isEnabled: true,
      mode: 'enforce',
      mayWrite: () => true,
      log: createLogger('error', { write: () => undefined }),
    });
    onTestFinished(() => reconciler.stop());
    reconciler.start();
    await expect.poll(() => api.at('ExclusiveLock', name), { timeout: 30_000 }).toHaveProperty('status.matched', 0);
    const { denials, lastDenied } = toRecord(object['status']);
    expect(denials).toBeGreaterThan(0);
    expect(api.at('ExclusiveLock', name)).toMatchObject({ spec: object['spec'], status: { denials, lastDenied } });
  });
});
