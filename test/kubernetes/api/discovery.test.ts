import { expect, test } from 'vitest';
import { discoverResources } from '../../../src/kubernetes/api/discovery.ts';

const CONTENT: Readonly<Record<string, unknown>> = {
  '/api/v1': {
    resources: [
      { name: 'pods', kind: 'Pod', namespaced: true },
      { name: 'pods/eviction', kind: 'Eviction', namespaced: true },
      { name: 'nodes', kind: 'Node', namespaced: false },
    ],
  },
  '/apis/policy': {
    versions: [{ version: 'v1' }, { version: 'v1beta1' }],
    preferredVersion: { version: 'v1' },
  },
  '/apis/policy/v1': {
    resources: [{ name: 'poddisruptionbudgets', kind: 'PodDisruptionBudget', namespaced: true }],
  },
  '/apis/policy/v1beta1': {
    resources: [
      { name: 'poddisruptionbudgets', kind: 'Old', namespaced: true },
      { name: 'podoldies', kind: 'PodOldie', namespaced: true },
    ],
  },
};

async function ask(path: string): Promise<unknown> {
  return CONTENT[path] ?? { kind: 'Status', code: 404 };
}

async function rejectAsMalformed(): Promise<unknown> {
  return undefined;
}

test('lists resources without their subresources, each in its preferred version', async () => {
  expect(await discoverResources('', ask)).toEqual(
    new Map([
      ['pods', { version: 'v1', kind: 'Pod' }],
      ['nodes', { version: 'v1', kind: 'Node', clusterScoped: true }],
    ]),
  );
  expect(await discoverResources('policy', ask)).toEqual(
    new Map([
      ['poddisruptionbudgets', { version: 'v1', kind: 'PodDisruptionBudget' }],
      ['podoldies', { version: 'v1beta1', kind: 'PodOldie' }],
    ]),
  );
});

test('returns no resources for a group that is missing or malformed', async () => {
  expect(await discoverResources('example.com', ask)).toBeNull();
  expect(await discoverResources('apps', rejectAsMalformed)).toBeNull();
  expect(await discoverResources('', rejectAsMalformed)).toEqual(new Map());
});
