import { evaluate } from '@marcbachmann/cel-js';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { API_VERSION } from '../../src/kubernetes/guards/guard-resource.ts';
import type { ProtectionGap } from '../../src/kubernetes/guards/protection.ts';
import { buildGuardStatus } from '../../src/status/guard-snapshot.ts';
import { askMembers } from '../../src/status/observation.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { guardObject, podObject } from '../fakes/kubernetes-objects.ts';
import { readPage } from '../harness/docs/pages.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const NOW = '2030-01-31T12:00:00Z';
const SEEN = { quorumSeenTime: NOW };
const LUA_KEY = 'resource.customizations.health.etcd-guard.io_EtcdGuard';

const section =
  readPage('docs/install/gitops.md')
    .split(/^## /m)
    .find((text) => text.startsWith('Health checks')) ?? '';
const fluxCheck = z.object({ apiVersion: z.literal(API_VERSION), kind: z.literal('EtcdGuard'), current: z.string() });
const [flux, argo] = z
  .tuple([
    z.object({ spec: z.object({ healthCheckExprs: z.tuple([fluxCheck]) }) }),
    z.object({ data: z.object({ [LUA_KEY]: z.string() }) }),
  ])
  .parse([...section.matchAll(/^```yaml\n(.*?)^```/gms)].map(([, block = '']) => parse(block)));
const [{ current }] = flux.spec.healthCheckExprs;

interface Scene {
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly status?: Readonly<Record<string, unknown>>;
  readonly pods?: readonly string[];
  readonly stopped?: readonly string[];
  readonly protectionGap?: ProtectionGap;
}

/** Returns the status that etcd-guard gives the EtcdGuard. As in a stored one, null values are left out. */
async function buildStatus({ pods = PODS, stopped = [], protectionGap, ...fields }: Scene) {
  const etcd = new FakeEtcd(PODS);
  for (const pod of stopped) etcd.stop(pod);
  const api = new FakeKubernetes(guardObject(fields), ...pods.map((pod) => podObject(pod)));
  const reader = new ClusterReader({ api, connect: () => etcd, nowMs: () => Date.now(), onView: () => undefined });
  const resolved = await reader.resolve(api.at('EtcdGuard', 'etcd'), () => 5_000);
  const context = { ...resolved, namespaceGuards: [], protectionGap: protectionGap ?? null };
  const status = buildGuardStatus(context, await askMembers(resolved.cluster), NOW);
  reader.close();
  return Object.fromEntries(Object.entries(status).filter(([, value]) => value !== null));
}

test.each<readonly [string, boolean, Scene]>([
  ['a healthy etcd', true, {}],
  ['a rollout, with one member down', true, { stopped: ['etcd-2'] }],
  ['a suspended etcd whose members have stopped', true, { spec: { suspend: true }, stopped: PODS }],
  ['an etcd that is scaled to 0', true, { status: SEEN, pods: [] }],
  ['a wrong port', false, { stopped: PODS }],
  ['a port that was right before', false, { status: SEEN, stopped: PODS }],
  ['a wrong selector', false, { spec: { selector: { matchLabels: { app: 'other' } } } }],
  ['a namespace without the label', false, { protectionGap: { reason: 'NamespaceNotLabelled', message: '' } }],
])('the health check for Flux of %s is %s', async (_, isCurrent, scene) => {
  expect(evaluate(current, { status: await buildStatus(scene) })).toBe(isCurrent);
});

test('the health check for Argo CD names the same conditions, reasons and fields as that for Flux', () => {
  const names = current.match(/(?<=')[A-Z]\w+(?=')|(?<=status\.)\w+/g) ?? [];
  expect(names).toContain('Reachable');
  expect(argo.data[LUA_KEY].match(/\w+/g)).toEqual(expect.arrayContaining([...new Set(names)]));
});
