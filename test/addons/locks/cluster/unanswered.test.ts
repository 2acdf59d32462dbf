import { expect, test } from 'vitest';
import { ApiError } from '../../../../src/kubernetes/api/api.ts';
import { parseLock } from '../../../../src/addons/locks/cluster/resource.ts';
import { DEFAULT_RESOURCES } from '../../../../src/addons/locks/cluster/schema.ts';
import { createLogger } from '../../../../src/telemetry/logger.ts';
import { FakeKubernetes } from '../../../fakes/fake-kubernetes.ts';
import { until } from '../../../harness/processes/until.ts';
import { LockStatusReconciler } from '../../../../src/addons/locks/cluster/status-reconciler.ts';
import { lockObject, CONFIGURATION } from './lock-objects.ts';

const SERVED = new Map(DEFAULT_RESOURCES.map((name) => [name.replace(/\..*/, ''), { version: 'v1', kind: 'Any' }]));
const HELD = { matched: 3, conditions: [] };

test.each([
  ['may not read the configuration', new ApiError('forbidden', 'no')],
  ['finds none', null],
])('reports WebhookNotRegistered on a lock whose component was removed, when etcd-guard %s', async (_what, fault) => {
  const api = new FakeKubernetes({ ...lockObject(), status: HELD });
  api.fault = ({ plural }) => (plural === 'validatingwebhookconfigurations' ? fault : null);
  const said: string[] = [];
  const reconciler = new LockStatusReconciler({
    isEnabled: false,
    mode: 'enforce',
    api,
    discovery: { listResources: async () => SERVED },
    configurationRef: CONFIGURATION,
    mayWrite: () => true,
    log: createLogger('info', { write: (line) => void said.push(line) }),
  });
  reconciler.start();
  const readStatus = () => parseLock(api.at('ExclusiveLock', 'lockred')).status;
  await until('it says so', () => readStatus().reason === 'WebhookNotRegistered');
  expect(readStatus()).toMatchObject({ matched: 0 });
  reconciler.stop();
  expect(said).toEqual([]);
});
