import { expect, test } from 'vitest';
import { validateGuard } from '../../../src/kubernetes/guards/validate-guard.ts';
import { toSingleLine } from '../../../src/text/sanitize.ts';
import { createAdviceWebhook } from '../../../src/webhook/admission/advice-webhook.ts';
import { guardObject } from '../../fakes/kubernetes-objects.ts';
import { FULL_SPEC, INVALID_SPECS, UNMEETABLE_SPECS } from './guard-resource-specs.ts';

interface Response {
  readonly allowed: boolean;
  readonly status?: { readonly message: string };
  readonly warnings?: readonly string[];
}

/** Returns the webhook's response to a write of the object. */
async function write(object: object, oldObject: object | null = null): Promise<Response> {
  const request = { uid: 'one', operation: oldObject ? 'UPDATE' : 'CREATE', object, oldObject };
  const review = { apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', request };
  const { handle } = createAdviceWebhook([], validateGuard);
  const { body } = await handle(review, { timeoutMs: 2_000, arrivedAtMs: 0 });
  return Object(body).response;
}

const withSpec = (spec: unknown) => ({ ...guardObject(), spec });
const QUOTED = { policy: { exempt: ['“system:serviceaccount:op:op”'] } };
const QUOTED_PROBLEM =
  'spec.policy.exempt[0]: has a typographic quote or an invisible character in it: type it by hand';

test('denies an exempt caller in typographic quotes, whether the EtcdGuard is new or edited', async () => {
  const message = `etcd-guard can't use this spec:\n${QUOTED_PROBLEM}\nNext: correct that, and apply it again.`;
  const denial = { allowed: false, status: { message } };
  expect(await write(guardObject({ spec: QUOTED }))).toMatchObject(denial);
  expect(await write(guardObject({ spec: QUOTED }), guardObject())).toMatchObject(denial);
});

test.each([...INVALID_SPECS, ...UNMEETABLE_SPECS])('denies $name', async ({ spec, problem }) => {
  expect((await write(withSpec(spec))).status?.message).toContain(`\n${toSingleLine(problem)}\n`);
});

test("denies the node's certificates outside the control plane's namespace", async () => {
  const guard = guardObject({ spec: { members: { tls: { fromNode: true } } } });
  expect((await write(guard)).status?.message).toContain('spec.members.tls.fromNode is only for');
  const metadata = { ...guard.metadata, namespace: 'etcd-control-plane' };
  expect(await write({ ...guard, metadata })).toMatchObject({ allowed: true });
});

test.each([
  ['a valid EtcdGuard', withSpec(FULL_SPEC)],
  ['a field of a newer version', guardObject({ spec: { policy: { tomorrow: true } } })],
  ['a status that is not understood', guardObject({ status: { disruptedPods: 1 } })],
  ['another kind', { kind: 'ExclusiveLock', spec: {} }],
])('allows %s without a warning', async (_, object) => {
  expect(await write(object)).toEqual({ uid: 'one', allowed: true });
});

test('allows editing a stored invalid EtcdGuard with a warning, and correcting it without one', async () => {
  const stored = guardObject({ spec: QUOTED });
  expect(await write(guardObject({ spec: { ...QUOTED, suspend: true } }), stored)).toMatchObject({
    allowed: true,
    warnings: [`still not valid: ${QUOTED_PROBLEM}`],
  });
  expect(await write(guardObject(), stored)).toEqual({ uid: 'one', allowed: true });
});

test('allows the correction of one problem that has hidden another', async () => {
  const stored = guardObject({ spec: { policy: { ...QUOTED.policy, handOff: ['Eviction'] } } });
  expect(await write(guardObject({ spec: QUOTED }), stored)).toMatchObject({ allowed: true });
});
