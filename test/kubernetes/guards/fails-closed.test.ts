import { evaluate } from '@marcbachmann/cel-js';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { claimLooksLikeEtcd, doesEvictionFailClosed } from '../../../src/kubernetes/guards/fails-closed.ts';
import { WAITS_FOR_GUARD } from '../../../src/kubernetes/guards/protection.ts';
import { countCases } from '../../fuzz/random.ts';
import { matchConditions } from '../../harness/guard/match-conditions.ts';

function findExpression(webhook: string): string {
  return matchConditions(webhook).find(({ name }) => name === WAITS_FOR_GUARD)?.expression ?? '';
}

const FOR_PODS = findExpression('pods');
const FOR_CLAIMS = findExpression('claims');
const USER = { username: 'alice' };

function evaluateEviction(name: string): unknown {
  return evaluate(FOR_PODS, { request: { operation: 'CREATE', name, userInfo: USER }, oldObject: null });
}

function evaluateClaimDeletion(metadata: object): unknown {
  return evaluate(FOR_CLAIMS, { request: { operation: 'DELETE', userInfo: USER }, oldObject: { metadata } });
}

describe('etcd-guard and the API server agree', () => {
  test.each([
    ["a StatefulSet's pod", 'postgres-0', true],
    ["an operator's pod", 'kv-x7k2p', true],
    ['a bare pod', 'debug', true],
    ["a Deployment's pod", 'web-7d4b9c8f6-x7k2p', false],
    ['the same, with a suffix of digits', 'web-7d4b9c8f6-24567', false],
    ['the same, with a name that was cut', `${'a'.repeat(58)}x7k2p`, false],
    ["a CronJob's pod", 'backup-29012340-x7k2p', false],
    ['such a pod with "etcd" in its name', 'milvus-etcd-7d4b9c8f6-x7k2p', true],
  ])('on whether the eviction of %s fails closed: %s', (_kind, name, expected) => {
    expect([doesEvictionFailClosed(name), evaluateEviction(name)]).toEqual([expected, expected]);
  });

  test('on the eviction of every name that differs from a generated one in one character', () => {
    const generated = ['w-7d4b9c-x7k2p', 'w-7d4b9c8f65-x7k2p', 'w-29012340-x7k2p', `${'a'.repeat(58)}x7k2p`];
    const characters = ['', ...'abcdefghijklmnopqrstuvwxyz0123456789-.'.split('')];
    const names = generated.flatMap((name) =>
      // The last 18 characters hold all that the pattern looks at.
      Array.from({ length: 18 }, (_, index) => Math.max(0, name.length - 1 - index)).flatMap((at) =>
        characters.flatMap((one) => [0, 1].map((replaced) => name.slice(0, at) + one + name.slice(at + replaced))),
      ),
    );
    expect([...new Set(names)].filter((name) => evaluateEviction(name) !== doesEvictionFailClosed(name))).toEqual([]);
  });

  test('on the deletion of a randomly generated PVC', () => {
    const pieces = fc.constantFrom('etcd', 'ETCD', 'etc', 'd', '-', 'data');
    const word = fc.array(pieces, { maxLength: 3 }).map((some) => some.join(''));
    const labels = fc.dictionary(word, word, { maxKeys: 2, noNullPrototype: true });
    fc.assert(
      fc.property(word, fc.option(labels), (name, some) => {
        const metadata = { name, ...(some !== null && { labels: some }) };
        expect(evaluateClaimDeletion(metadata)).toBe(claimLooksLikeEtcd(metadata));
      }),
      { numRuns: countCases(300) },
    );
  });
});
