import { expect, test } from 'vitest';
import type { Answer } from '../../src/decision/situation.ts';
import { classifyError } from '../../src/etcd/failure.ts';
import { policy } from '../../src/kubernetes/guards/schema.ts';
import { buildInForceCondition } from '../../src/status/in-force.ts';
import type { Cause } from '../../src/decision/cause.ts';

test.each([
  ['14 UNAVAILABLE: No connection established. Last error: self-signed certificate', 'NotInForceTLS'],
  ['3 INVALID_ARGUMENT: etcdserver: user name is empty', 'NotInForceLogin'],
  ['8 RESOURCE_EXHAUSTED: too many requests of this user', 'NotInForceNoAnswer'],
])('a member that answers "%s", beside a silent one, gives %s', (message, reason) => {
  const answers = new Map<string, Answer>([
    ['etcd-0', { kind: 'silent', cause: { kind: 'Timeout', ms: 1000 } }],
    ['etcd-1', { kind: 'error', cause: classifyError(new Error(message)).cause }],
  ]);
  const condition = buildInForceCondition({ unknown: 'AllowUntilSeen' }, false, { answers });
  expect(condition).toMatchObject({ reason });
});

function buildCondition(cause: Cause) {
  const answers = new Map<string, Answer>([['etcd-0', { kind: 'silent', cause }]]);
  return buildInForceCondition({ unknown: 'AllowUntilSeen' }, false, { answers });
}

test.each<Cause>([
  { kind: 'NodeCordoned' },
  { kind: 'ContainerWaiting', reason: 'ImagePullBackOff' },
  {
    kind: 'ContainerEnded',
    container: 'etcd',
    exitCode: 1,
    reason: null,
    restarts: 7,
    isStuck: true,
  },
])('reports NotInForceNoAnswer when the pods show $kind', (cause) => {
  expect(buildCondition(cause)).toMatchObject({ reason: 'NotInForceNoAnswer' });
});

test('suggests opting out when a refused connection may be due to an embedded etcd', () => {
  expect(buildCondition({ kind: 'ConnectionRefused' })?.message).toMatch(
    /listen on loopback only.*etcd-guard.io\/protect=disabled/,
  );
});

test.each([true, false])('names a mesh for a closed connection unless the pod shows TLS: %s', (servesTls) => {
  const answers = new Map<string, Answer>([['etcd-0', { kind: 'error', cause: { kind: 'ClosedAtOnce' } }]]);
  const pods = [{ name: 'etcd-0', servesTls }];
  const condition = buildInForceCondition({ unknown: 'AllowUntilSeen' }, false, { answers, pods });
  expect(condition?.message.includes('platforms.md#service-meshes')).toBe(!servesTls);
});

test.each([
  ['TLS settings and no user', { usesTls: true }, true],
  ['no TLS settings', {}, false],
  ['a password', { usesTls: true, login: { user: 'root', password: { name: 'kv', key: 'password' } } }, false],
] as const)('a rejected login of an EtcdGuard with %s advises init: %s', (_name, settings, isAdvised) => {
  const answers = new Map<string, Answer>([
    ['etcd-0', { kind: 'error', cause: { kind: 'UserUnknown', method: 'Status', user: null } }],
  ]);
  const guard = {
    namespace: 'shop',
    name: 'kv',
    policy: policy.parse({ unknown: 'AllowUntilSeen' }),
    access: { kind: 'client', neverSawQuorum: true } as const,
    ...settings,
  };
  const condition = buildInForceCondition(guard.policy, false, { answers, guard });
  expect(condition?.message.includes('kubectl etcd-guard init kv -n shop')).toBe(isAdvised);
});
