import { describe, expect, test } from 'vitest';
import { mayApply, evaluateChange } from '../../../src/addons/locks/evaluate.ts';
import type { Lock } from '../../../src/addons/locks/evaluate.ts';
import { BLUE, change, facts, lock, RED } from './world.ts';

const NOW = Date.parse('2026-05-01T12:00:00Z');
const MESSAGE =
  'denied by ExclusiveLock default/lockred (aura=red): only ServiceAccount default/jonny-op may UPDATE pods here; restoring from snapshot';
const ADVICE =
  '\nNext: ask whoever set the lock.\nOverride (ends the lock for everybody):\n  kubectl delete exclusivelock lockred -n default';

type Changed = Parameters<typeof change>[0];

function evaluate(changed: Changed, locks: readonly Lock[] = [lock()]) {
  return evaluateChange(change(changed), locks, NOW);
}

describe('a lock', () => {
  test('denies everybody else, and says who is allowed and why', () => {
    expect(evaluate({})).toMatchObject({ kind: 'deny', message: MESSAGE + ADVICE });
  });

  test.each([
    ['an object without its labels', { before: BLUE, after: BLUE }],
    ['another operation', { operation: 'CREATE', before: null }],
    ['another resource', { resource: 'secrets' }],
    ['the same name in another group', { resource: 'pods.example.com' }],
  ] satisfies readonly (readonly [string, Changed])[])('does not apply to %s', (_, changed) => {
    expect(evaluate(changed)).toMatchObject({ kind: 'allow', reason: 'NotLocked', locks: [] });
  });

  test('does not apply in another namespace', () => {
    expect(evaluate({}, [lock({ namespace: 'other' })])).toMatchObject({ reason: 'NotLocked' });
  });

  test.each([
    ['out of the lock by changing a label', RED, BLUE],
    ['out of the lock by removing its labels', RED, facts({})],
    ['into the lock', BLUE, RED],
  ])('denies an update that moves an object %s', (_, before, after) => {
    expect(evaluate({ before, after })).toMatchObject({ kind: 'deny', message: MESSAGE + ADVICE });
  });

  test('with a DoesNotExist selector denies removing that label', () => {
    const absent = lock({
      selector: { matchExpressions: [{ key: 'aura', operator: 'DoesNotExist' }] },
    });
    expect(evaluate({ before: RED, after: facts({}) }, [absent])).toMatchObject({ kind: 'deny' });
    expect(evaluate({ before: RED, after: RED }, [absent])).toMatchObject({ kind: 'allow' });
  });

  test('denies a creation when its operations include CREATE', () => {
    const create = lock({ operations: ['CREATE'] });
    const made = { operation: 'CREATE', before: null, after: RED } as const;
    expect(evaluate(made, [create])).toMatchObject({
      message: expect.stringContaining('may CREATE pods here'),
    });
  });

  test('judges a deletion by the labels of the existing object', () => {
    const gone = { operation: 'DELETE', after: null } as const;
    expect(evaluate(gone)).toMatchObject({
      message: expect.stringContaining('may DELETE pods here'),
    });
    expect(evaluate({ ...gone, before: BLUE })).toMatchObject({ kind: 'allow' });
  });

  test.each([
    ['still denies a moment before its end', NOW + 1, 'deny'],
    ['allows at its end', NOW, 'allow'],
    ['allows long after its end', NOW - 86_400_000, 'allow'],
  ])('%s: %i', (_, untilMs, kind) => {
    expect(evaluate({}, [lock({ untilMs })])).toMatchObject({ kind });
  });

  test('with enforcement: Warn allows, with the denial as a warning', () => {
    expect(evaluate({}, [lock({ enforcement: 'Warn' })])).toMatchObject({
      kind: 'allow',
      reason: 'Warned',
      warnings: [`would be ${MESSAGE}`],
    });
  });

  test('leaves an empty reason out of its message, and puts a multi-line reason on one line', () => {
    const bare = evaluate({}, [lock({ reason: '' })]);
    expect(bare).toMatchObject({
      message: MESSAGE.replace('; restoring from snapshot', '') + ADVICE,
    });
    const long = evaluate({}, [lock({ reason: 'first\n second\t' })]);
    expect(long).toMatchObject({ message: expect.stringMatching(/; first second\nNext: /) });
  });

  test.each([
    [[], 'nobody may'],
    [[{ kind: 'User', name: 'alice' }], 'only User alice may'],
    [
      [
        { kind: 'User', name: 'a:b' },
        { kind: 'Group', name: 'etcd-admins' },
        { kind: 'ServiceAccount', namespace: 'ops', name: 'op' },
      ],
      'only User a:b, Group etcd-admins or ServiceAccount ops/op may',
    ],
  ] satisfies readonly (readonly [Lock['exclusive'], string])[])(
    'names the actors %j in its message',
    (exclusive, words) => {
      expect(evaluate({}, [lock({ exclusive })])).toMatchObject({
        message: expect.stringContaining(`: ${words} UPDATE pods here`),
      });
    },
  );
});

describe('the exclusive actors', () => {
  const all = lock({
    exclusive: [
      { kind: 'ServiceAccount', namespace: 'default', name: 'jonny-op' },
      { kind: 'User', name: 'oidc:alice' },
      { kind: 'Group', name: 'etcd-admins' },
    ],
  });

  test.each([
    ['system:serviceaccount:default:jonny-op', []],
    ['oidc:alice', []],
    ['somebody', ['etcd-admins']],
  ])('include %s in the groups %j', (by, groups) => {
    expect(evaluate({ by, groups }, [all])).toMatchObject({ kind: 'allow', reason: 'Exclusive' });
  });

  test.each([
    ['system:serviceaccount:other:jonny-op', []],
    ['system:serviceaccount:default:x:jonny-op', []],
    ['jonny-op', []],
    ['alice', []],
    ['etcd-admins', []],
    ['somebody', ['oidc:alice', 'jonny-op']],
    ['somebody', ['system:serviceaccounts:default']],
    ['', []],
  ])('do not include %s in the groups %j', (by, groups) => {
    expect(evaluate({ by, groups }, [all])).toMatchObject({ kind: 'deny' });
  });
});

describe('several locks', () => {
  const alice: Lock['exclusive'] = [{ kind: 'User', name: 'alice' }];
  const bob: Lock['exclusive'] = [{ kind: 'User', name: 'bob' }];

  test('must all allow the actor, and the first by name that denies is reported', () => {
    const locks = [lock({ name: 'b', exclusive: alice }), lock({ name: 'a', exclusive: bob })];
    expect(evaluate({ by: 'alice' }, locks)).toMatchObject({ kind: 'deny', lock: { name: 'a' } });
    expect(evaluate({ by: 'bob' }, locks)).toMatchObject({ kind: 'deny', lock: { name: 'b' } });
    expect(evaluate({ by: 'carol' }, locks)).toMatchObject({ kind: 'deny', lock: { name: 'a' } });
    const both = locks.map((one) => ({ ...one, exclusive: [...alice, ...bob] }));
    expect(evaluate({ by: 'bob' }, both)).toMatchObject({ kind: 'allow', reason: 'Exclusive' });
  });

  test('attribute a warning to the lock that warns, not to one that allows the actor', () => {
    const locks = [
      lock({ name: 'a', exclusive: [{ kind: 'User', name: 'bob' }] }),
      lock({ name: 'b', enforcement: 'Warn' }),
    ];
    expect(evaluate({ by: 'bob' }, locks)).toMatchObject({ reason: 'Warned', lock: { name: 'b' } });
  });

  test('deny when one denies and another warns, and include the warning', () => {
    const locks = [lock({ name: 'a', enforcement: 'Warn' }), lock({ name: 'b' })];
    expect(evaluate({}, locks)).toMatchObject({
      kind: 'deny',
      lock: { name: 'b' },
      warnings: [expect.stringContaining('default/a')],
    });
  });
});

const KUBELET = { by: 'system:node:node-1', groups: ['system:nodes'] };
const TERMINATING = facts({ aura: 'red' }, { terminating: true });
const OWNED = facts({ aura: 'red' }, { hasOwner: true });

function controller(name: string) {
  return { by: `system:serviceaccount:kube-system:${name}` };
}

describe('requests that Kubernetes needs', () => {
  test.each([
    ['status by a kubelet', { ...KUBELET, subresource: 'status' }],
    ['status by a controller', { ...controller('node-controller'), subresource: 'status' }],
    ['status by the scheduler', { by: 'system:kube-scheduler', subresource: 'status' }],
    ['the final DELETE by a kubelet', { ...KUBELET, operation: 'DELETE', before: TERMINATING, after: null }],
    [
      'garbage collection of pods',
      {
        ...controller('pod-garbage-collector'),
        operation: 'DELETE',
        before: TERMINATING,
        after: null,
      },
    ],
    [
      'garbage collection of an object with an owner',
      { ...controller('generic-garbage-collector'), operation: 'DELETE', before: OWNED },
    ],
    ['the removal of an owner reference', controller('generic-garbage-collector')],
    ['the emptying of a namespace', { ...controller('namespace-controller'), operation: 'DELETE', after: null }],
    ['an update by the disruption controller', controller('disruption-controller')],
    [
      'an update of Endpoints',
      { ...controller('endpoint-controller'), resource: 'endpoints', before: RED, after: BLUE },
    ],
    ['the binding of a PVC', { ...controller('persistent-volume-binder'), resource: 'persistentvolumeclaims' }],
    ['the choice of a node for a PVC', { by: 'system:kube-scheduler', resource: 'persistentvolumeclaims' }],
    ["that choice by Gardener's scheduler", { ...controller('kube-scheduler'), resource: 'persistentvolumeclaims' }],
    ['a readiness gate', { by: 'system:serviceaccount:etcd-guard:etcd-guard', subresource: 'status' }],
    [
      'the removal of a finalizer',
      {
        ...controller('pvc-protection-controller'),
        resource: 'persistentvolumeclaims',
        before: TERMINATING,
        after: TERMINATING,
      },
    ],
    ['the same by one name for all controllers', { by: 'system:kube-controller-manager', subresource: 'status' }],
  ] satisfies readonly (readonly [string, Changed])[])('are allowed: %s', (_, changed) => {
    expect(evaluate(changed)).toMatchObject({ kind: 'allow', reason: 'Essential' });
  });

  test('include the creation of a mirror pod when CREATE is locked', () => {
    const made = { ...KUBELET, operation: 'CREATE', before: null, after: RED } as const;
    expect(evaluate(made, [lock({ operations: ['CREATE'] })])).toMatchObject({ kind: 'allow' });
  });

  test.each([
    ['status by a person', { subresource: 'status' }],
    ['the first DELETE of a kubelet', { ...KUBELET, operation: 'DELETE', after: null }],
    ['somebody’s forced DELETE', { operation: 'DELETE', before: TERMINATING, after: null }],
    ['a name like a kubelet’s', { by: 'system:node:x', subresource: 'status' }],
    ['a group like a kubelet’s', { by: 'x', groups: ['system:nodes'], subresource: 'status' }],
    [
      'garbage collection of an object without an owner',
      { ...controller('generic-garbage-collector'), operation: 'DELETE', after: null },
    ],
    ['labels by a controller', { ...controller('disruption-controller'), after: BLUE }],
    [
      'labels that change together with a finalizer',
      { ...controller('pvc-protection-controller'), before: TERMINATING, after: BLUE },
    ],
    ['the StatefulSet controller', { ...controller('statefulset-controller'), operation: 'DELETE' }],
    [
      'an account of that name in another namespace',
      {
        by: 'system:serviceaccount:default:namespace-controller',
        operation: 'DELETE',
        after: null,
      },
    ],
    ['etcd-guard itself', { by: 'system:serviceaccount:etcd-guard:etcd-guard' }],
    ['the scheduler', { by: 'system:kube-scheduler', operation: 'DELETE', after: null }],
    ['scale by a person', { subresource: 'scale', resource: 'statefulsets.apps', after: null }],
    ['ephemeral containers', { subresource: 'ephemeralcontainers' }],
  ] satisfies readonly (readonly [string, Changed])[])('do not include: %s', (_, changed) => {
    expect(evaluate(changed)).toMatchObject({ kind: 'deny' });
  });
});

describe('whether a lock may apply to a change', () => {
  test('is decided without reading the object’s labels', () => {
    const unread = { ...change({ subresource: 'scale' }), before: 'unread', after: null } as const;
    expect(mayApply(lock(), unread, NOW)).toBe(true);
    expect(mayApply(lock({ resources: ['secrets'] }), unread, NOW)).toBe(false);
    expect(mayApply(lock({ operations: ['DELETE'] }), unread, NOW)).toBe(false);
    expect(mayApply(lock({ namespace: 'other' }), unread, NOW)).toBe(false);
    expect(mayApply(lock({ untilMs: NOW }), unread, NOW)).toBe(false);
  });
});
