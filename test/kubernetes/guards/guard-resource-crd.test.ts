import { evaluate } from '@marcbachmann/cel-js';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { guardSpec } from '../../../src/kubernetes/guards/guard-resource-schema.ts';
import { getField } from '../../../src/text/json.ts';
import { listCrdFields, readManifest, findUndescribed } from '../../harness/guard/crd-fields.ts';
import { INVALID_SPECS, VALID_MEMBERS } from './guard-resource-specs.ts';

const crd = readManifest('10-crd.yaml');
const crdFields = listCrdFields(crd);
const rules = z.array(z.object({ rule: z.string(), message: z.string() }));

/** What the CRD's rules for this field say against it; nothing if the spec has no such field. */
function listBrokenRules(spec: object, field: string): readonly string[] {
  const self = field
    .split('.')
    .slice(1)
    .reduce<unknown>((value, name) => getField(value, name), spec);
  if (self === undefined) return [];
  return listRules(field)
    .filter(({ rule }) => evaluate(rule, { self }) !== true)
    .map(({ message }) => message);
}

function listRules(field: string): z.infer<typeof rules> {
  return rules.parse(crdFields.get(field)?.['x-kubernetes-validations']);
}

function isAccepted(field: string, self: string): boolean {
  return listRules(field).every(({ rule }) => evaluate(rule, { self }) === true);
}

describe('the CRD', () => {
  test('describes every field', () => {
    expect(findUndescribed(crdFields)).toEqual([]);
  });

  test.each([
    ['Evictions', true],
    ['Controllers', true],
    ['kate', true],
    ['system:controller', true],
    ['group:controllers', true],
    ['Eviction', false],
    ['evictions', false],
    ['Controller', false],
    ['CONTROLLERS', false],
    ['group: ', false],
  ])('validates the handOff caller %s as accepted: %s', (self, taken) => {
    expect(isAccepted('spec.policy.handOff[]', self)).toBe(taken);
  });

  test.each([
    ['system:serviceaccount:etcd:operator', true],
    ['group:controllers', true],
    ['Evictions', false],
    ['controllers', false],
    ['group: ', false],
  ])('validates the exempt caller %s as accepted: %s', (self, taken) => {
    expect(isAccepted('spec.policy.exempt[]', self)).toBe(taken);
  });

  test.each(INVALID_SPECS.filter(({ field }) => /members\.(tls|auth)(\.(ca|cert))?$/.test(field)))(
    'rejects $name with the same message as etcd-guard',
    ({ spec, field, problem }) => {
      const message = listBrokenRules(spec, field);
      expect(message).toHaveLength(1);
      expect(problem).toBe(`${field}: ${message[0]}`);
    },
  );

  test.each(VALID_MEMBERS)('accepts members reached by $name', ({ members }) => {
    const fields = ['tls', 'tls.ca', 'tls.cert', 'auth'].map((field) => `spec.members.${field}`);
    const broken = fields.flatMap((field) => listBrokenRules({ members }, field));
    expect(broken).toEqual([]);
    expect(guardSpec.safeParse({ selector: { matchLabels: { app: 'etcd' } }, members }).success).toBe(true);
  });

  test('limits the size of the fields that CEL rules check, which determines their cost', () => {
    const ruled = [...crdFields].filter(([, one]) => 'x-kubernetes-validations' in one);
    const unbounded = ruled.filter(([path, one]) => {
      const list = crdFields.get(path.replace(/\[\]$/, ''));
      const isBounded = one['properties'] !== undefined && !path.endsWith('[]');
      return !isBounded && one['maxProperties'] === undefined && list?.['maxItems'] === undefined;
    });
    expect(ruled.map(([path]) => path)).toEqual([
      'spec.selector.matchExpressions[]',
      'spec.members.tls',
      'spec.members.tls.ca',
      'spec.members.tls.cert',
      'spec.members.auth',
      'spec.members.addresses',
      'spec.policy.handOff[]',
      'spec.policy.exempt[]',
    ]);
    expect(unbounded).toEqual([]);
  });
});
