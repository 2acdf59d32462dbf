import { expect, test } from 'vitest';
import { waitForCrds } from './crds.ts';
import { KubeError } from './kube-client.ts';

const NEW_CRD = {
  spec: { group: 'example.test', names: { plural: 'widgets' }, versions: [{ name: 'v1', served: true }] },
  status: { conditions: null },
};

test('waits for a CRD that has no conditions yet, until discovery has its group and its resource', async () => {
  const groupLists = [[], [{ name: 'example.test' }]];
  const resourceLists = [undefined, [{ name: 'gadgets' }], [{ name: 'gadgets' }, { name: 'widgets' }]];
  const requestText = async (_method: string, path: string): Promise<string> => {
    if (path.endsWith('/customresourcedefinitions')) return JSON.stringify({ items: [NEW_CRD] });
    if (path === '/apis') return JSON.stringify({ groups: groupLists.shift() ?? [{ name: 'example.test' }] });
    const resources = resourceLists.shift();
    if (resources === undefined) throw new KubeError(404, '404 page not found');
    return JSON.stringify({ resources });
  };

  await waitForCrds({ admin: { requestText } });

  expect([groupLists, resourceLists]).toEqual([[], []]);
});
