import { expect, test } from 'vitest';
import { serveKubernetes } from '../../../src/addons/injection/serve.ts';
import { adviceOn } from '../advice.ts';

test('who asks for the component is warned, unless it is installed', async () => {
  const object = { kind: 'EtcdGuard', spec: { inject: { readinessGate: true } } };
  expect(await adviceOn(object, serveKubernetes)).toEqual([
    'spec.inject has no effect: install the component injection (injection.enabled=true with the chart)',
  ]);
  expect(await adviceOn(object, serveKubernetes, '--injection')).toBeUndefined();
});

test.each([{ kind: 'EtcdGuard', spec: {} }, null])('who writes %j is told nothing', async (object) => {
  expect(await adviceOn(object, serveKubernetes)).toBeUndefined();
});
