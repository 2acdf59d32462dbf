import { expect, test } from 'vitest';
import { serveAdvice } from '../../src/webhook/admission/advice.ts';

const SPEC = { selector: { matchLabels: { app: 'etcd' } } };
const LOCK =
  'the lock has no effect: install the component exclusive-locks (exclusiveLocks.enabled=true with the chart)';
const INJECT =
  'spec.inject has no effect: install the component injection (injection.enabled=true with the chart)';

async function warnings(
  object: unknown,
  ...installed: Parameters<typeof serveAdvice>[0]
): Promise<unknown> {
  const request = { uid: 'one', operation: 'CREATE', object };
  const review = { apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', request };
  const { body } = await serveAdvice(installed).handle(review, {
    timeoutMs: 2_000,
    arrivedAtMs: 0,
  });
  expect(body).toMatchObject({ response: { uid: 'one', allowed: true } });
  return Object(body).response.warnings;
}

test.each([
  [{ kind: 'ExclusiveLock', spec: SPEC }, 'exclusive-locks', [LOCK]],
  [
    { kind: 'EtcdGuard', spec: { ...SPEC, inject: { readinessGate: true } } },
    'injection',
    [INJECT],
  ],
] as const)(
  'who writes %j is warned, unless there is the component %s',
  async (object, name, advice) => {
    expect(await warnings(object)).toEqual(advice);
    expect(await warnings(object, name)).toBeUndefined();
  },
);

test('who asks for no component is told nothing', async () => {
  expect(await warnings({ kind: 'EtcdGuard', spec: SPEC })).toBeUndefined();
  expect(await warnings(null)).toBeUndefined();
});
