import { expect, it } from 'vitest';
import type { Answer } from '../../src/decision/situation.ts';
import { classifyError } from '../../src/etcd/failure.ts';
import { buildInForceCondition } from '../../src/status/in-force.ts';

it.each([
  [
    '14 UNAVAILABLE: No connection established. Last error: self-signed certificate',
    'NotInForceTLS',
  ],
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
