import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { NOT_HEALING, WAITS_FOR_GUARD } from '../../src/kubernetes/guards/protection.ts';
import { matchConditions, type MatchCondition } from '../harness/guard/match-conditions.ts';
import { DEPLOY } from './manifests.ts';

// test/e2e/late-guard.test.ts has what a real API server makes of these conditions.

const conditionSchema = z.object({ name: z.string(), expression: z.string() });
const valueSchema = z.union([conditionSchema, z.array(conditionSchema)]);
const conditions: readonly MatchCondition[] = z
  .array(z.looseObject({}))
  .parse(parse(readFileSync(join(DEPLOY, 'webhook/components/fail-for-etcd/split.yaml'), 'utf8')))
  .flatMap(({ value }) => valueSchema.safeParse(value).data ?? []);

const listExpressions = (wanted: string) =>
  conditions.filter(({ name }) => name === wanted).map(({ expression }) => expression);
const closed = listExpressions(WAITS_FOR_GUARD);

test('each request matches exactly one half of a split webhook, as their conditions negate each other', () => {
  expect(closed).toHaveLength(3);
  expect(listExpressions('need-not-wait-for-guard')).toEqual(closed.map((one) => `!(${one})`));
  expect(listExpressions(NOT_HEALING)).toEqual([`!(${listExpressions('healing').join()})`]);
});

test.each(['looks-like-etcd', 'of-no-job'])(
  'a deletion needs etcd-guard only if the condition %s of etcd-only holds',
  (name) => {
    const { expression } = conditionSchema.parse(matchConditions(0).find((one) => one.name === name));
    expect(closed[0]).toContain(`&& (${expression.replace("request.operation != 'DELETE' || ", '')})`);
  },
);
