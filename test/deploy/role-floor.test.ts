import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { z } from 'zod';
import { ROLE_LABEL } from '../../src/status/role-labels.ts';
import { CONTROLLERS } from '../../src/decision/callers.ts';

const WEBHOOK = fileURLToPath(new URL('../../deploy/webhook/', import.meta.url));
const FLOOR = `${WEBHOOK}components/role-floor/`;
async function readDocuments(file: string): Promise<readonly unknown[]> {
  const text = await readFile(file, 'utf8');
  return parseAllDocuments(text).map((document): unknown => document.toJS());
}

test('the role floor matches DELETEs of pods labelled leader in protected namespaces', async () => {
  const [policy] = await readDocuments(`${FLOOR}policy.yaml`);
  expect(policy).toMatchObject({
    spec: {
      failurePolicy: 'Fail',
      matchConstraints: {
        namespaceSelector: {
          matchExpressions: [
            { key: 'etcd-guard.io/protect', operator: 'In', values: ['enabled', 'auto'] },
            { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: ['etcd-guard'] },
          ],
        },
        objectSelector: { matchLabels: { [ROLE_LABEL]: 'leader' } },
        resourceRules: [{ operations: ['DELETE'], resources: ['pods'] }],
      },
    },
  });
});

test('the role floor exempts the controllers that get a hand-off from the webhook', async () => {
  const [policy] = await readDocuments(`${FLOOR}policy.yaml`);
  const condition = z.object({ name: z.string(), expression: z.string() });
  const { spec } = z.object({ spec: z.object({ matchConditions: z.array(condition) }) }).parse(policy);
  const { expression = '' } = spec.matchConditions.find(({ name }) => name === 'not-handed-over') ?? {};
  const users = Array.from(expression.matchAll(/'([^']+)'/g), ([, user]) => user);
  expect(new Set(users)).toEqual(CONTROLLERS);
});

describe('the component role-floor', () => {
  test("lets etcd-guard's service account patch pods", async () => {
    const [role, binding, ...others] = await readDocuments(`${FLOOR}rbac.yaml`);
    expect(role).toMatchObject({
      kind: 'ClusterRole',
      rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['patch'] }],
    });
    const shipped = await readDocuments(`${WEBHOOK}20-rbac.yaml`);
    const { subjects } = z
      .object({ subjects: z.array(z.unknown()) })
      .parse(shipped.find((one) => getKind(one) === 'ClusterRoleBinding'));
    expect(binding).toMatchObject({ roleRef: { name: 'etcd-guard-role-labels' }, subjects });
    expect(others).toEqual([]);
  });

  test("appends --role-labels to the container's existing arguments", async () => {
    const patch = await readDocuments(`${FLOOR}role-labels.yaml`);
    expect(patch).toMatchObject([
      [{ op: 'test' }, { op: 'add', path: '/spec/template/spec/containers/0/args/-', value: '--role-labels' }],
    ]);
    const shipped = await readDocuments(`${WEBHOOK}40-deployment.yaml`);
    const { spec } = z
      .object({
        metadata: z.object({ name: z.literal('etcd-guard') }),
        spec: z.object({
          template: z.object({
            spec: z.object({
              containers: z.array(z.object({ name: z.string(), args: z.array(z.string()) })),
            }),
          }),
        }),
      })
      .parse(shipped.find((one) => getKind(one) === 'Deployment'));
    expect(spec.template.spec.containers[0]).toMatchObject({ name: 'etcd-guard' });
  });

  test('lists its policy, its RBAC and its patch, and nothing else', async () => {
    expect(await readDocuments(`${FLOOR}kustomization.yaml`)).toEqual([
      {
        apiVersion: 'kustomize.config.k8s.io/v1alpha1',
        kind: 'Component',
        resources: ['policy.yaml', 'rbac.yaml'],
        patches: [{ path: 'role-labels.yaml', target: { kind: 'Deployment', name: 'etcd-guard' } }],
      },
    ]);
  });
});

function getKind(object: unknown): string | undefined {
  return z.object({ kind: z.string() }).safeParse(object).data?.kind;
}
