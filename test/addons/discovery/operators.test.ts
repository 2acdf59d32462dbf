import { describe, expect, it } from 'vitest';
import { readOperatorAccounts } from '../../../src/addons/discovery/init/accounts.ts';
import { findOperatorOwner } from '../../../src/addons/discovery/operators.ts';
import { OptionalReader } from '../../../src/addons/discovery/optional-reader.ts';

function owned(apiVersion: string, kind: string) {
  const reference = { apiVersion, kind, name: 'kv', uid: 'u', controller: true };
  return { metadata: { ownerReferences: [reference] } };
}

describe('pods are replaced by', () => {
  const set = owned('example.com/v1', 'KvCluster');
  const waiting = { ...set, spec: { updateStrategy: { type: 'OnDelete' } } };

  it.each([
    ['whose they are', owned('example.com/v1', 'KvCluster'), null, 'KvCluster kv'],
    ['whose StatefulSet waits for it', owned('apps/v1', 'StatefulSet'), waiting, 'KvCluster kv'],
    ['no operator, but Kubernetes', owned('apps/v1', 'StatefulSet'), set, undefined],
    ['nobody', { metadata: {} }, null, undefined],
  ])('%s', (_title, pod, statefulSet, owner) => {
    expect(findOperatorOwner(pod, statefulSet)?.owner).toBe(owner);
  });
});

describe('an operator is the account that', () => {
  const status = { apiGroups: ['example.com'], resources: ['kvs/status'], verbs: ['patch'] };
  const deleting = { apiGroups: [''], resources: ['pods'], verbs: ['*'] };
  const everything = { apiGroups: ['*'], resources: ['*'], verbs: ['*'] };

  it.each([
    ['keeps the status of its objects and deletes pods', [status, deleting], true],
    ['and not one that only deletes pods', [deleting], false],
    ['nor one that only keeps the status', [status], false],
    ['nor an administrator', [everything], false],
  ])('%s', async (_title, rules, isOne) => {
    const [first, ...rest] = rules;
    const stored: Readonly<Record<string, object>> = {
      clusterroles: { rules: [first] },
      roles: { rules: rest },
      clusterrolebindings: {
        roleRef: { kind: 'ClusterRole', name: 'kv' },
        subjects: [
          { kind: 'ServiceAccount', namespace: 'ops', name: 'kv' },
          { kind: 'User', name: 'alice' },
        ],
      },
      rolebindings: {
        roleRef: { kind: 'Role', name: 'kv' },
        subjects: [{ kind: 'ServiceAccount', name: 'kv' }],
      },
    };
    const metadata = { name: 'kv', namespace: 'ops', uid: 'uid', resourceVersion: '1' };
    const reads = new OptionalReader({
      get: async () => null,
      list: async ({ plural, parse }) => [parse({ metadata, ...stored[plural] })],
    });
    const accounts = isOne ? ['system:serviceaccount:ops:kv'] : [];
    expect(await readOperatorAccounts(reads, 'ops', 'example.com')).toStrictEqual(accounts);
  });
});
