import { evaluate } from '@marcbachmann/cel-js';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { DEFAULT_RESOURCES, lockSpec } from '../../../../src/addons/locks/cluster/schema.ts';
import { listCrdFields, readManifest, findUndescribed } from '../../../harness/guard/crd-fields.ts';

const crdFields = listCrdFields(readManifest('components/exclusive-locks/crd.yaml'));

describe('the CRD', () => {
  test('describes every field', () => {
    expect(findUndescribed(crdFields)).toEqual([]);
  });

  test('defaults spec.resources to the same list as etcd-guard', () => {
    expect(crdFields.get('spec.resources')?.['default']).toEqual(DEFAULT_RESOURCES);
  });

  test.each([
    [{ kind: 'ServiceAccount', name: 'jonny-op' }],
    [{ kind: 'ServiceAccount', name: 'jonny-op', namespace: 'shop' }],
    [{ kind: 'ServiceAccount', name: 'system:serviceaccount:default:jonny-op' }],
    [{ kind: 'ServiceAccount', name: 'Jonny' }],
    [{ kind: 'User', name: 'oidc:alice@example.com' }],
    [{ kind: 'User', name: 'system:serviceaccount:default:jonny-op' }],
    [{ kind: 'User', name: 'alice', namespace: 'shop' }],
    [{ kind: 'Group', name: 'system:masters' }],
    [{ kind: 'Group', name: 'etcd-admins', namespace: 'shop' }],
  ])('accepts the same actors as etcd-guard: %j', (self) => {
    const rules = z
      .array(z.object({ rule: z.string() }))
      .parse(crdFields.get('spec.exclusive[]')?.['x-kubernetes-validations']);
    // `namespace` is a reserved word of CEL. Kubernetes 1.30 accepts the field only in its escaped form.
    const taken = rules.every(({ rule }) => evaluate(rule.replaceAll('__namespace__', 'namespace'), { self }) === true);
    const spec = { selector: { matchLabels: { aura: 'red' } }, exclusive: [self] };
    expect(taken).toBe(lockSpec.safeParse(spec).success);
  });

  test('limits the size of the lists that CEL rules check, which determines their cost', () => {
    const ruled = [...crdFields].filter(([, one]) => 'x-kubernetes-validations' in one);
    expect(ruled.map(([path]) => path)).toEqual(['spec.selector.matchExpressions[]', 'spec.exclusive[]']);
    for (const [path] of ruled) {
      expect(crdFields.get(path.replace(/\[\]$/, ''))).toHaveProperty('maxItems');
    }
  });
});
