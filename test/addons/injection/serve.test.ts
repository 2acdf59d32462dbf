import { expect, test } from 'vitest';
import { serveKubernetes } from '../../../src/addons/injection/serve.ts';
import { getAdvice } from '../advice.ts';

test('warns about spec.inject unless the injection component is installed', async () => {
  const object = { kind: 'EtcdGuard', spec: { inject: { readinessGate: true } } };
  expect(await getAdvice(object, serveKubernetes)).toEqual([
    "spec.inject has no effect: install the component injection (upgrade etcd-guard's Helm release with --reset-then-reuse-values --set injection.enabled=true)",
  ]);
  expect(await getAdvice(object, serveKubernetes, '--injection')).toBeUndefined();
});

test.each([{ kind: 'EtcdGuard', spec: {} }, null])('gives no warning about %j', async (object) => {
  expect(await getAdvice(object, serveKubernetes)).toBeUndefined();
});
