import { expect, test } from 'vitest';
import { serveKubernetes } from '../../../src/addons/locks/serve.ts';
import { getAdvice } from '../advice.ts';

test('warns about an ExclusiveLock unless its component is installed', async () => {
  const object = { kind: 'ExclusiveLock', spec: {} };
  expect(await getAdvice(object, serveKubernetes)).toEqual([
    "the lock has no effect: install the component exclusive-locks (upgrade etcd-guard's Helm release with --reset-then-reuse-values --set exclusiveLocks.enabled=true)",
  ]);
  expect(await getAdvice(object, serveKubernetes, '--exclusive-locks')).toBeUndefined();
});

test.each([{ kind: 'EtcdGuard', spec: {} }, null])('gives no warning about %j', async (object) => {
  expect(await getAdvice(object, serveKubernetes)).toBeUndefined();
});
