import { expect, test } from 'vitest';
import { serveKubernetes } from '../../../src/addons/locks/serve.ts';
import { adviceOn } from '../advice.ts';

test('warns about an ExclusiveLock unless its component is installed', async () => {
  const object = { kind: 'ExclusiveLock', spec: {} };
  expect(await adviceOn(object, serveKubernetes)).toEqual([
    'the lock has no effect: install the component exclusive-locks (exclusiveLocks.enabled=true with the chart)',
  ]);
  expect(await adviceOn(object, serveKubernetes, '--exclusive-locks')).toBeUndefined();
});

test.each([{ kind: 'EtcdGuard', spec: {} }, null])('gives no warning about %j', async (object) => {
  expect(await adviceOn(object, serveKubernetes)).toBeUndefined();
});
