import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { listLockWarnings, parseLock, formatSpecProblem } from '../../../../src/addons/locks/cluster/resource.ts';
import { DEFAULT_RESOURCES } from '../../../../src/addons/locks/cluster/schema.ts';
import { lockObject } from './lock-objects.ts';
import { parseAnyObject } from '../../../../src/objects/metadata.ts';

const JONNY = { kind: 'ServiceAccount', namespace: 'default', name: 'jonny-op' };

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.parse('2026-05-01T12:00:00Z') });
});
afterEach(() => {
  vi.useRealTimers();
});

function findFaults(spec: Readonly<Record<string, unknown>>): readonly string[] {
  return parseLock(lockObject(spec)).problems.map(formatSpecProblem);
}

describe('a lock', () => {
  test('gets defaults for the fields that it leaves out', () => {
    expect(parseLock(lockObject())).toEqual({
      namespace: 'default',
      name: 'lockred',
      uid: 'uid-of-lockred',
      generation: 3,
      terminating: false,
      problems: [],
      status: {},
      enforceable: {
        namespace: 'default',
        name: 'lockred',
        uid: 'uid-of-lockred',
        operations: ['UPDATE', 'DELETE'],
        selector: { matchLabels: { aura: 'red' } },
        resources: DEFAULT_RESOURCES,
        exclusive: [JONNY],
        reason: '',
        untilMs: null,
        enforcement: 'Deny',
        problem: null,
      },
    });
  });

  test('keeps the fields that it sets', () => {
    const exclusive = [
      { kind: 'ServiceAccount', name: 'op', namespace: 'shop' },
      { kind: 'User', name: 'oidc:alice' },
    ];
    const spec = { exclusive, until: '2027-01-01T01:00:00+01:00', enforcement: 'Warn' };
    expect(parseLock(lockObject(spec)).enforceable).toMatchObject({
      exclusive,
      untilMs: Date.parse('2027-01-01T00:00:00Z'),
      enforcement: 'Warn',
    });
  });

  test('is marked as terminating while it is being deleted', () => {
    const object = lockObject({}, { deletionTimestamp: '2026-05-01T12:00:00Z' });
    expect(parseLock(object).terminating).toBe(true);
  });

  test.each([
    [{ selector: {} }, 'spec.selector: must not be empty'],
    [
      {
        selector: {
          matchLabels: { a: 'b' },
          matchExpressions: [{ key: 'a', operator: 'DoesNotExist' }],
        },
      },
      'spec.selector: no object can meet all of its requirements for the label a',
    ],
    [{ selector: undefined }, 'spec.selector: is missing (object)'],
    [
      { resources: ['Pods'] },
      'spec.resources[0]: must be a plural name in lower case with its group, such as pods or statefulsets.apps (found "Pods")',
    ],
    [{ operations: ['PATCH'] }, 'spec.operations[0]: must be CREATE or UPDATE or DELETE (found "PATCH")'],
    [{ until: 'tomorrow' }, 'spec.until: must be a date and time (RFC 3339) (found "tomorrow")'],
    [{ enforcement: 'Audit' }, 'spec.enforcement: must be Deny or Warn (found "Audit")'],
    [
      { exclusive: [{ kind: 'User', name: 'alice', namespace: 'shop' }] },
      'spec.exclusive[0].namespace: is for a ServiceAccount only: a User has none (found "shop")',
    ],
    [
      { exclusive: [{ kind: 'ServiceAccount', name: 'system:serviceaccount:a:b' }] },
      'spec.exclusive[0].name: must be the name of a ServiceAccount; its namespace is a field of its own (found "system:serviceaccount:a:b")',
    ],
    [{ hours: 'nightly' }, 'spec.hours: unknown field'],
  ])('that is invalid reports the problem: %j', (spec, fault) => {
    expect(findFaults(spec)).toEqual([fault]);
  });
});

describe('a partly invalid lock', () => {
  test('enforces its valid parts, and is not weakened by the invalid ones', () => {
    const spec = {
      operations: ['DELETE', 'READ'],
      resources: ['pods', 7],
      exclusive: [
        { kind: 'User', name: 'alice' },
        { kind: 'User', name: 'bob', hours: 'nightly' },
        { kind: 'Robot', name: 'carl' },
      ],
      until: 'tomorrow',
      enforcement: 'Audit',
      reason: 'restoring',
    };
    const { enforceable, problems } = parseLock(lockObject(spec));
    expect(enforceable).toMatchObject({
      operations: ['DELETE'],
      resources: ['pods'],
      exclusive: [{ kind: 'User', name: 'alice' }],
      reason: 'restoring',
      untilMs: null,
      enforcement: 'Deny',
      problem: 'spec.operations[1]: must be CREATE or UPDATE or DELETE (found "READ")',
    });
    expect(problems).toHaveLength(6);
  });

  test('uses the defaults for invalid fields', () => {
    const { enforceable } = parseLock(lockObject({ operations: 7, resources: [], exclusive: 'alice' }));
    expect(enforceable).toMatchObject({
      operations: ['UPDATE', 'DELETE'],
      resources: DEFAULT_RESOURCES,
      exclusive: [],
    });
  });

  test.each([
    [{}],
    [{ matchLabels: { a: 'b' }, matchFields: [] }],
    [{ matchExpressions: [{ key: 'a', operator: 'In', values: [] }] }],
    [JSON.parse('{"matchLabels": {"a": "b", "__proto__": "c"}}')],
    ['aura=red'],
    [null],
  ])('enforces nothing when its selector is invalid: %j', (selector) => {
    const { enforceable, problems } = parseLock(lockObject({ selector }));
    expect(enforceable).toBeNull();
    expect(problems.length).toBeGreaterThan(0);
  });

  test.each([[undefined], [null], ['spec'], [[]]])(
    'enforces nothing, and keeps its name, when its spec is %j',
    (spec) => {
      expect(parseLock({ ...lockObject(), spec })).toMatchObject({
        enforceable: null,
        name: 'lockred',
      });
    },
  );
});

test('ignores status fields that another version has written in a different form', () => {
  const status = { matched: 'many', denials: 4, conditions: [{ type: 7 }] };
  expect(parseLock({ ...lockObject(), status }).status).toEqual({ denials: 4 });
});

test.each([
  [{}, []],
  [{ until: '2026-05-01T12:00:01Z' }, []],
  [{ until: '2026-05-01T12:00:00Z' }, ['spec.until has passed: the lock has no effect']],
  [
    { selector: { matchExpressions: [{ key: 'a', operator: 'In', values: [] }] } },
    ['spec.selector.matchExpressions[0].values: must not be empty for In; so the lock has no effect'],
  ],
  [
    { enforcement: 'Audit', until: '2020-01-01T00:00:00Z' },
    [
      'spec.enforcement: must be Deny or Warn (found "Audit"); so only its readable part is used',
      'spec.until has passed: the lock has no effect',
    ],
  ],
])('gives the expected warnings for a lock with %j', (spec, advice) => {
  expect(listLockWarnings({ ...lockObject(spec) })).toEqual(advice);
});

test.each([[{}], [{ metadata: null }], [{ metadata: { generateName: 'x' }, spec: 7 }]])(
  'warns about a malformed object without throwing: %j',
  (object) => {
    expect(listLockWarnings(parseAnyObject(object))).not.toEqual([]);
  },
);
