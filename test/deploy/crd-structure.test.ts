import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { CRDS } from '../../scripts/crd/files.ts';
import { withStructure } from '../../scripts/crd/structure.ts';

function fields(text: string): unknown {
  return parse(text).spec.versions[0].schema.openAPIV3Schema.properties;
}

test.each(Object.entries(CRDS))('%s matches the output of npm run crd', (name, checked) => {
  const file = new URL(`../../deploy/webhook/${name}`, import.meta.url);
  const text = readFileSync(file, 'utf8');
  expect(withStructure(text, checked)).toBe(text);
});

function column(name: string, field: string, description: string) {
  return { name, type: 'integer', description, jsonPath: `.status.${field}` };
}

describe('a CRD', () => {
  const before = `# For people.
spec:
  versions:
    - schema:
        openAPIV3Schema:
          properties:
            spec:
              type: object
              required: [size]
              properties:
                size:
                  type: integer
                  format: int32
                  description: How many there are.
                  maximum: 5
                  x-kubernetes-validations:
                    - rule: 'self != 4'
                      message: four is no number for voters
                gone:
                  type: string
            status:
              type: object
`;
  test('gains and loses fields and bounds, and keeps its descriptions, rules and comments', () => {
    const spec = z.object({
      size: z.int().min(1).max(7),
      names: z.array(z.string().max(9)).optional(),
      labels: z.record(z.string(), z.enum(['a', 'b'])).default({}),
    });
    const after = withStructure(before, { spec, status: z.object({}) });
    expect(after).toMatch(/^# For people\.\n/);
    expect(after).toContain("rule: 'self != 4'");
    expect(fields(after)).toEqual({
      spec: {
        type: 'object',
        required: ['size'],
        properties: {
          size: {
            type: 'integer',
            format: 'int32',
            description: 'How many there are.',
            minimum: 1,
            maximum: 7,
            'x-kubernetes-validations': [{ rule: 'self != 4', message: 'four is no number for voters' }],
          },
          names: { type: 'array', items: { type: 'string', maxLength: 9 } },
          labels: {
            type: 'object',
            default: {},
            additionalProperties: { type: 'string', enum: ['a', 'b'] },
          },
        },
      },
      status: { type: 'object' },
    });
  });

  test('gets a new column after the existing ones, whose descriptions are updated', () => {
    const status = z.object({ quorum: z.int().optional(), learners: z.int().optional() });
    const make = (text: string, ...columns: readonly (readonly [string, string, string])[]) =>
      withStructure(text, {
        spec: z.object({}),
        status,
        columns: columns.map(([title, field, description]) => ({ title, field, description })),
      });
    const one = make(before, ['Quorum', 'quorum', 'How many it needs.']);
    const two = make(one, ['Learners', 'learners', 'Without a vote.'], ['Quorum', 'quorum', 'Half.']);
    expect(parse(two).spec.versions[0].additionalPrinterColumns).toEqual([
      column('Quorum', 'quorum', 'Half.'),
      column('Learners', 'learners', 'Without a vote.'),
    ]);
  });

  test('stays the same when nothing has changed', () => {
    const spec = z.object({ size: z.int().max(5).min(-9), gone: z.string().optional() });
    const once = withStructure(before, { spec, status: z.object({}) });
    expect(withStructure(once, { spec, status: z.object({}) })).toBe(once);
  });
});
