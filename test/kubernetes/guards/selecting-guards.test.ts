import { expect, test } from 'vitest';
import { findSelectingGuards } from '../../../src/kubernetes/guards/selecting-guards.ts';

function guard(name: string, labels: Readonly<Record<string, string>> = {}) {
  return {
    metadata: { name, namespace: 'default', uid: name, resourceVersion: '1', labels },
    spec: { selector: { matchLabels: { app: 'etcd' } } },
  };
}

test('sorts the EtcdGuards that select a pod by name', () => {
  const objects = ['etcd', 'another', 'etcd-10', 'etcd-9'].map((name) => guard(name));
  const found = findSelectingGuards(objects, { labels: { app: 'etcd' } });
  expect(found.map(({ object }) => object.metadata.name)).toEqual(['another', 'etcd', 'etcd-9', 'etcd-10']);
});

test('a user’s EtcdGuard takes precedence over an auto-made one', () => {
  const byItself = guard('etcd', { 'etcd-guard.io/made-by': 'auto-protect' });
  expect(listNames(byItself)).toEqual(['etcd']);
  expect(listNames(byItself, guard('mine'))).toEqual(['mine']);
  expect(listNames(byItself, guard('mine'), guard('yours'))).toEqual(['mine', 'yours']);
});

test('a user’s EtcdGuard replaces a working auto-made one only once it has seen a quorum or is suspended', () => {
  const status = { quorumSeenTime: '2026-03-04T05:06:07Z' };
  const working = { ...guard('etcd', { 'etcd-guard.io/made-by': 'auto-protect' }), status };
  const mine = guard('mine');
  expect(listNames(working, mine)).toEqual(['etcd']);
  expect(listNames(working, mine, guard('yours'))).toEqual(['etcd']);
  expect(listNames(working, { ...mine, status, spec: { ...mine.spec, members: { port: 0 } } })).toEqual(['etcd']);
  expect(listNames(working, { ...mine, status })).toEqual(['mine']);
  expect(listNames(working, { ...mine, spec: { ...mine.spec, suspend: true } })).toEqual(['mine']);
});

function listNames(...objects: Parameters<typeof findSelectingGuards>[0]): readonly string[] {
  return findSelectingGuards(objects, { labels: { app: 'etcd' } }).map(({ object }) => object.metadata.name);
}
