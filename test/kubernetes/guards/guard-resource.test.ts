import { describe, expect, test } from 'vitest';
import type { Policy } from '../../../src/decision/situation.ts';
import type { KubernetesObject } from '../../../src/kubernetes/api/api.ts';
import {
  parseGuard,
  guardsIn,
  type ParsedGuard,
  type EtcdGuard,
} from '../../../src/kubernetes/guards/guard-resource.ts';
import { DEFAULT_SPEC, FULL_SPEC, INVALID_SPECS, UNMEETABLE_SPECS } from './guard-resource-specs.ts';

const selector = { matchLabels: { app: 'etcd' } };

const metadata = {
  name: 'etcd',
  namespace: 'default',
  uid: '7a5cf7f2-7c3e-4c1c-8d2a-6a1a4c0e2f55',
  resourceVersion: '41',
  generation: 3,
};

function object(content: Readonly<Record<string, unknown>>): KubernetesObject {
  return { apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard', metadata, ...content };
}

/** As an API server could send it, whatever the types say. */
function odd(json: string): KubernetesObject {
  const parsed: KubernetesObject = JSON.parse(json);
  return parsed;
}

function decode(content: Readonly<Record<string, unknown>>): EtcdGuard {
  const result = parseGuard(object(content));
  if (result.guard === undefined) throw new Error(listProblemTexts(result).join('\n'));
  return result.guard;
}

function listProblemTexts({ problems = [] }: ParsedGuard): readonly string[] {
  return problems.map(({ path, message }) => (path === '' ? message : `${path}: ${message}`));
}

const entry = {
  pod: 'etcd-1',
  time: '2026-03-04T05:06:07.089123Z',
  by: 'kate',
  handOffTo: '2943212f5e2cf73',
  reason: 'Spared',
};

test('addresses EtcdGuards by their API group, version and plural', () => {
  expect(guardsIn('default')).toMatchObject({
    prefix: '/apis/etcd-guard.io/v1alpha1',
    plural: 'etcdguards',
    namespace: 'default',
  });
});

describe('parsing an EtcdGuard', () => {
  test('fills in every default except the port when it has only a selector', () => {
    expect(parseGuard(object({ spec: { selector } }))).toEqual({
      selector,
      guard: {
        ...metadata,
        terminating: false,
        spec: { selector, ...DEFAULT_SPEC },
        ledger: {},
        hasSeenQuorum: false,
        status: {},
        ignoredFields: [],
      },
    });
  });

  test('keeps every field of a full spec', () => {
    const guard = decode({ spec: FULL_SPEC });
    expect(guard.spec).toEqual(FULL_SPEC);
    const policy: Policy = guard.spec.policy;
    expect(policy.maxRaftLag).toBe(1);
  });

  test('fills in the other defaults when the policy sets one field', () => {
    const { spec } = decode({ spec: { selector, policy: { handOff: [] } } });
    expect(spec.policy).toEqual({ ...DEFAULT_SPEC.policy, handOff: [] });
  });

  test('accepts a list item without apiVersion and kind', () => {
    expect(listProblemTexts(parseGuard({ metadata, spec: { selector } }))).toEqual([]);
  });

  test('marks one that is being deleted as terminating', () => {
    const result = parseGuard({
      metadata: { ...metadata, deletionTimestamp: '2026-03-04T05:06:07Z' },
      spec: { selector },
    });
    expect(result.guard?.terminating).toBe(true);
  });

  test('reads the ledger and the last status', () => {
    const shown = {
      observedGeneration: 2,
      leader: 'etcd-0',
      voters: 3,
      healthyVoters: 3,
      health: '3/3',
      quorum: 2,
      disruptionsAllowed: 1,
      members: [
        { pod: 'etcd-0', name: 'etcd-0', id: 'a1', role: 'Leader', health: 'Healthy', lag: 0 },
        { pod: 'etcd-9', health: 'Unknown' },
      ],
      conditions: [
        {
          type: 'Reachable',
          status: 'True',
          observedGeneration: 2,
          lastTransitionTime: '2026-03-04T05:06:07Z',
          reason: 'Answered',
          message: 'All 3 members answer.',
        },
      ],
    };
    const guard = decode({
      spec: { selector },
      status: { ...shown, disruptedPods: { 'uid-1': entry } },
    });
    expect(guard.ledger).toEqual({ 'uid-1': entry });
    expect(guard.status).toEqual(shown);
  });

  test.each([
    ['a time, whatever it looks like', { quorumSeenTime: 'yesterday' }, true],
    ['the voters that an earlier version counted', { voters: 3 }, true],
    ['neither', { conditions: [], members: [] }, false],
  ])('tells whether a quorum was seen from a status with %s', (_, status, seen) => {
    expect(decode({ spec: { selector }, status })).toMatchObject({ hasSeenQuorum: seen });
  });
});

describe('parsing an EtcdGuard that the current CRD would reject', () => {
  test.each([...INVALID_SPECS, ...UNMEETABLE_SPECS])('reports $name', ({ spec, problem }) => {
    expect(listProblemTexts(parseGuard(object({ spec })))).toEqual([problem]);
  });

  test('rejects another API version', () => {
    const result = parseGuard({
      ...object({ spec: { selector } }),
      apiVersion: 'etcd-guard.io/v2',
    });
    expect(listProblemTexts(result)).toEqual(['apiVersion: must be etcd-guard.io/v1alpha1 (found "etcd-guard.io/v2")']);
  });

  test('ignores fields of a newer version inside a list, too', () => {
    const file = { configMap: 'hello', mountPath: '/etc/config', inInitContainers: true };
    const guard = decode({ spec: { selector, inject: { files: [{ ...file, mode: 420 }] } } });
    expect(guard.spec.inject?.files).toEqual([file]);
    expect(guard.ignoredFields).toEqual(['spec.inject.files[0].mode']);
  });

  test('ignores fields of a newer version, and names them', () => {
    const spec = {
      selector,
      members: { tls: { secretName: 'tls', minVersion: '1.3' } },
      policy: { spare: 1, pace: { perHour: 3 } },
      zones: ['a'],
    };
    const guard = decode({ spec });
    expect(guard.spec).toEqual({
      ...DEFAULT_SPEC,
      selector,
      members: { tls: { secretName: 'tls' } },
    });
    expect(guard.ignoredFields.toSorted()).toEqual([
      'spec.members.tls.minVersion',
      'spec.policy.pace',
      'spec.policy.spare',
      'spec.zones',
    ]);
    expect(spec.policy).toEqual({ spare: 1, pace: { perHour: 3 } });
  });

  test('rejects an unknown field in the selector, which might narrow it', () => {
    const result = parseGuard(object({ spec: { selector: { ...selector, matchFields: [] } } }));
    expect(listProblemTexts(result)).toEqual(['spec.selector.matchFields: unknown field']);
    expect(result).toMatchObject({ selector: null });
  });

  test('reports all problems at once, and still returns the selector', () => {
    const spec = { selector, policy: { leader: 'No', newer: 1 }, members: { port: -1 } };
    const result = parseGuard(object({ spec }));
    expect(listProblemTexts(result).toSorted()).toEqual([
      'spec.members.port: must be at least 1 (found -1)',
      'spec.policy.leader: must be Deny or HandOff (found "No")',
    ]);
    expect(result).toMatchObject({ selector });
  });

  test('rejects a label called __proto__ instead of selecting more pods', () => {
    const result = parseGuard(
      odd(`{"metadata": ${JSON.stringify(metadata)}, "spec": {"selector":
        {"matchLabels": {"app": "etcd", "__proto__": "x"}}}}`),
    );
    expect(result).toMatchObject({
      problems: [{ path: 'spec.selector.matchLabels.__proto__', message: 'is not a usable name' }],
      selector: null,
    });
  });

  test('does not quote an invalid Secret name', () => {
    const members = { auth: { secretName: 'hunter2!' } };
    expect(listProblemTexts(parseGuard(object({ spec: { selector, members } }))).join()).not.toMatch(/hunter2/);
  });

  test.each([
    ['null', ['must be object (found null)']],
    ['[]', ['must be object']],
    ['"guard"', ['must be object (found "guard")']],
    ['{}', ['metadata: is missing (object)', 'spec: is missing (object)']],
    [
      '{"metadata": {"name": "etcd"}, "spec": {"selector": {"matchLabels": {"app": "etcd"}}}}',
      [
        'metadata.namespace: is missing (string)',
        'metadata.uid: is missing (string)',
        'metadata.resourceVersion: is missing (string)',
      ],
    ],
    [
      `{"metadata": ${JSON.stringify(metadata)}, "spec": "x", "status": 7}`,
      ['spec: must be object (found "x")', 'status: must be object (found 7)'],
    ],
  ])('reports the problems of %s', (json, expected) => {
    expect(listProblemTexts(parseGuard(odd(json)))).toEqual(expected);
  });
});

describe('a status', () => {
  const spec = { selector };

  test.each([
    ['a list', [], 'status.disruptedPods: must be object'],
    ['null', null, 'status.disruptedPods: must be object (found null)'],
    ['an entry that is not an object', { a: 1 }, 'status.disruptedPods.a: must be object (found 1)'],
    [
      'an entry without a time',
      { a: { ...entry, time: undefined } },
      'status.disruptedPods.a.time: is missing (string)',
    ],
    [
      'an entry with an impossible date',
      { a: { ...entry, time: '2026-02-30T00:00:00Z' } },
      'status.disruptedPods.a.time: must be a date and time (RFC 3339) (found "2026-02-30T00:00:00Z")',
    ],
    [
      'an entry with an invalid handOffTo',
      { a: { ...entry, handOffTo: '0' } },
      'status.disruptedPods.a.handOffTo: must be a member id, hexadecimal (found "0")',
    ],
  ])('is invalid when its ledger is %s, since an overlooked entry could cost a member', (...parts) => {
    const [, disruptedPods, problem] = parts;
    const result = parseGuard(object({ spec, status: { disruptedPods } }));
    expect(listProblemTexts(result)).toEqual([problem]);
    expect(result).toMatchObject({ selector });
  });

  test('may hold entries with reasons and fields that only another version knows', () => {
    const newer = { ...entry, reason: 'Rebalanced', zone: 'a' };
    const guard = decode({ spec, status: { disruptedPods: { a: newer } } });
    // What is left out here would be left out of the object by the next write.
    expect(guard.ledger).toEqual({ a: newer });
  });

  test('has the fields left out that another version writes in a different form', () => {
    const status = { leader: 'etcd-0', voters: 'three', members: [{ health: 'Great' }], term: 7 };
    expect(decode({ spec, status }).status).toEqual({ leader: 'etcd-0' });
  });
});
