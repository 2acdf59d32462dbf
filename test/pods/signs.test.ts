import { evaluate } from '@marcbachmann/cel-js';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isJobPod } from '../../src/kubernetes/members/pod-facts.ts';
import { parsePodSnapshot } from '../../src/pods/pod.ts';
import { looksLikeMember } from '../../src/pods/signs.ts';
import { matchConditions } from '../harness/guard/match-conditions.ts';
import { MEMBERS, OTHERS, buildPod } from './shapes.ts';
import { countCases } from '../fuzz/random.ts';

const CONDITIONS = [matchConditions('pods'), matchConditions('statefulsets')] as const;

function findExpression(webhook: 0 | 1, name: string): string {
  return CONDITIONS[webhook].find((one) => one.name === name)?.expression ?? '';
}

/** CEL knows integers, which are no numbers of JavaScript. */
function toCel(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value), (_key, one: unknown) => (typeof one === 'number' ? BigInt(one) : one));
}

function isEtcdToProgram(pod: unknown): boolean {
  const decoded = parsePodSnapshot(pod);
  if (decoded === null) throw new Error('a pod needs a name and a namespace');
  return looksLikeMember(decoded);
}

const LOOKS_LIKE_ETCD = findExpression(0, 'looks-like-etcd');

function evaluateCondition(pod: unknown, name = 'looks-like-etcd'): unknown {
  return evaluate(findExpression(0, name), { request: { operation: 'DELETE' }, oldObject: toCel(pod) });
}

describe('etcd-guard and the API server agree', () => {
  test.each(MEMBERS)('that a member looks like etcd: %s', (_name, shape) => {
    expect(isEtcdToProgram(buildPod(shape))).toBe(true);
    expect(evaluateCondition(buildPod(shape))).toBe(true);
  });

  test.each(OTHERS)('that another pod does not look like etcd: %s', (_name, shape) => {
    expect(isEtcdToProgram(buildPod(shape))).toBe(false);
    expect(evaluateCondition(buildPod(shape))).toBe(false);
  });

  test('on whether a randomly generated pod looks like etcd', () => {
    // What either side looks for is made of these.
    const pieces = 'etcd ETCD_ client-url peer-urls - _ / = : a Always app'.split(' ');
    const word = fc.array(fc.constantFrom(...pieces, ' ', '\n'), { maxLength: 3 }).map((some) => some.join(''));
    const words = fc.array(word, { maxLength: 2 });
    const port = fc.record({ containerPort: fc.constantFrom(80, 2378, 2379, 2380, 2381) });
    const container = fc.record(
      {
        name: word,
        image: word,
        command: words,
        args: words,
        env: fc.array(fc.record({ name: word }), { maxLength: 2 }),
        ports: fc.array(port, { maxLength: 2 }),
        restartPolicy: fc.constantFrom('Always', 'Never'),
      },
      { requiredKeys: ['name'] },
    );
    const containers = fc.array(container, { maxLength: 2 });
    const spec = fc.record({ containers, initContainers: containers }, { requiredKeys: ['containers'] });
    const labels = fc.dictionary(word, word, { maxKeys: 2 });
    fc.assert(
      fc.property(spec, labels, (one, some) => {
        const pod = { metadata: { name: 'kv-0', namespace: 'default', labels: some }, spec: one };
        expect(evaluateCondition(pod)).toBe(isEtcdToProgram(pod));
      }),
      { numRuns: countCases(500) },
    );
  });
});

test('the API server sends every eviction for review, since evictions carry no pod', () => {
  const values = { request: { operation: 'CREATE' }, oldObject: null };
  expect(evaluate(LOOKS_LIKE_ETCD, values)).toBe(true);
  expect(evaluate(findExpression(0, 'of-no-job'), values)).toBe(true);
});

test.each([
  [[{ kind: 'Job', name: 'backup', controller: true }], false],
  [[{ kind: 'Job', name: 'backup' }], true],
  [[{ kind: 'StatefulSet', name: 'etcd', controller: true }], true],
  [[], true],
])('a pod owned by %j is sent for review: %s', (ownerReferences, expected) => {
  const pod = { metadata: { name: 'kv-0', namespace: 'default', ownerReferences } };
  const decoded = parsePodSnapshot(pod);
  expect(decoded !== null && !isJobPod(decoded)).toBe(expected);
  expect(evaluateCondition(pod, 'of-no-job')).toBe(expected);
});

test('a StatefulSet looks like etcd if its pod template does, and a Scale is always sent for review', () => {
  const ofSets = findExpression(1, 'looks-like-etcd');
  const [, ofPods = ''] = LOOKS_LIKE_ETCD.split("!= 'DELETE' || ");
  const [, ofTemplate = ''] = ofSets.split('!has(oldObject.spec.template) || ');
  expect(ofTemplate.replaceAll('oldObject.spec.template.', 'oldObject.')).toBe(ofPods);
  expect(evaluate(ofSets, { oldObject: { spec: { replicas: 3 } } })).toBe(true);
});
