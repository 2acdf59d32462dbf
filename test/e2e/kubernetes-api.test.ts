import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { z } from 'zod';
import { ApiError, type KubernetesObject, type Resource } from '../../src/kubernetes/api/api.ts';
import { connectKubernetes, type KubernetesConnection } from '../../src/kubernetes/api/client.ts';
import type { ClusterAccess } from '../../src/kubernetes/api/kube-config.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { parseGuard } from '../../src/kubernetes/guards/guard-resource.ts';
import { ResourceLedger } from '../../src/kubernetes/guards/resource-ledger.ts';
import { buildNewerCrd } from '../harness/guard/newer-crd.ts';
import { untypedResource } from '../../src/kubernetes/api/resources.ts';

const MAPS: Resource = untypedResource('/api/v1', 'configmaps', 'default');
const GUARDS: Resource = untypedResource('/apis/etcd-guard.io/v1alpha1', 'etcdguards', 'default');
const MS = 10_000;
const PODS = ['a', 'b'].map((uid) => ({ uid, terminating: false }));
const RESERVATION = {
  reason: 'Spared',
  by: 'ann',
  gracePeriodSeconds: null,
  handOffTo: null,
} as const;

const tokenSchema = z.looseObject({ status: z.looseObject({ token: z.string() }) });

async function catchFailure(promise: Promise<unknown>): Promise<ApiError> {
  const failure: unknown = await promise.then(
    () => undefined,
    (error: unknown) => error,
  );
  if (failure instanceof ApiError) return failure;
  throw new Error('no ApiError', { cause: failure });
}

function configMap(name: string, data: Readonly<Record<string, string>> = {}): unknown {
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, labels: { test: 'e2e' } }, data };
}

describe('the Kubernetes client on a real API server', () => {
  let server: KubeApiserver;
  let directory: TemporaryDirectory;
  let api: KubernetesConnection;

  beforeAll(async () => {
    directory = await createTemporaryDirectory('kubernetes-api');
    server = await startKubeApiserver();
    api = await connectKubernetes({ kind: 'kubeconfig', files: [server.kubeconfig] });
    const definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    await server.admin.create(definitions, await buildNewerCrd());
    await waitForCrds(server);
  });
  afterAll(async () => {
    api.close();
    await server.stop();
    await directory.remove();
  });
  beforeEach(async () => {
    const path = '/api/v1/namespaces/default/configmaps';
    await server.admin.delete(`${path}?labelSelector=test%3De2e`);
  });

  test('tells its minor version', async () => {
    const minor = await api.readMinorVersion(MS);
    expect(await server.admin.requestText('GET', '/version')).toContain(`"v1.${minor}.`);
  });

  test('reports a conflict when two writers change the same object', async () => {
    const created = await api.create(MAPS, configMap('a', { by: 'nobody' }), MS);
    expect(await api.get(MAPS, 'a', MS)).toEqual(created);
    expect(await catchFailure(api.create(MAPS, configMap('a'), MS))).toMatchObject({
      code: 'exists',
      message: 'can\'t create configmaps in namespace default: configmaps "a" already exists',
    });
    const first = await api.replace(MAPS, { ...created, data: { by: 'first' } }, { timeoutMs: MS });
    const second = api.replace(MAPS, { ...created, data: { by: 'second' } }, { timeoutMs: MS });
    expect((await catchFailure(second)).code).toBe('conflict');
    expect(await api.get(MAPS, 'a', MS)).toEqual(first);
    const patched = await api.patch(MAPS, 'a', { data: { by: null, more: 'x' } }, { timeoutMs: MS });
    expect(patched).toMatchObject({ data: { more: 'x' } });
    // A replace carries a resourceVersion, so it can't overwrite a new object with the same name.
    await server.admin.delete('/api/v1/namespaces/default/configmaps/a');
    expect(await api.get(MAPS, 'a', MS)).toBe(null);
    const gone = await catchFailure(api.replace(MAPS, patched, { timeoutMs: MS }));
    expect(['conflict', 'not-found']).toContain(gone.code);
    await api.create(MAPS, configMap('a'), MS);
    expect((await catchFailure(api.replace(MAPS, patched, { timeoutMs: MS }))).code).toBe('conflict');
  });

  test('replaces the status of an EtcdGuard only at the version that was read', async () => {
    const spec = { selector: { matchLabels: { app: 'etcd' } }, members: { port: 2379 } };
    const own = { apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard' };
    const created = await api.create(GUARDS, { ...own, metadata: { name: 'etcd' }, spec }, MS);
    const swap = { subresource: 'status', timeoutMs: MS } as const;
    const next = { ...created, spec: {}, status: { leader: 'etcd-0' } };
    const swapped = await api.replace(GUARDS, next, swap);
    expect(swapped).toMatchObject({ spec, status: { leader: 'etcd-0' } });
    expect((await catchFailure(api.replace(GUARDS, next, swap))).code).toBe('conflict');
    // A list returns the object in the same form as a get, so it can be written back too.
    expect(await api.list(GUARDS, {}, MS)).toEqual([swapped]);
  });

  async function read() {
    const object = await api.get(GUARDS, 'newer', MS);
    if (object === null) throw new Error('the guard is gone');
    const { guard, problems } = parseGuard(object);
    if (guard === undefined) throw new Error(JSON.stringify(problems));
    return { object, guard, pods: PODS, readAtMs: Date.now() };
  }

  test('keeps the fields of a newer version when a reservation is made and released', async () => {
    const path = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
    const newer = {
      pod: 'etcd-1',
      time: new Date().toISOString(),
      by: 'kate',
      reason: 'Rebalanced',
      zones: { from: 'a', to: ['b'] },
    };
    const made = await server.admin.request('POST', path, {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'newer' },
      spec: { selector: { matchLabels: { app: 'etcd' } }, policy: { drain: 'Slowly' } },
    });
    const status = { promises: { x: [1, 2] }, disruptedPods: { b: newer } };
    await server.admin.request('PUT', `${path}/newer/status`, { ...made, status });

    const before = await read();
    expect(before.guard.ignoredFields).toEqual(['spec.policy.drain']);
    expect(before.object).toMatchObject({ status });
    const ledger = new ResourceLedger(api, () => Date.now(), MS);
    const held = await ledger.reserve(before, { uid: 'a', name: 'etcd-0' }, RESERVATION);
    if (held === 'conflict') throw new Error('a conflict');
    expect((await read()).object).toMatchObject({
      spec: { policy: { drain: 'Slowly' } },
      status: { ...status, disruptedPods: { a: { by: 'ann' }, b: newer } },
    });
    await held.release();
    const after = await read();
    expect(after.object).toMatchObject({ status });
    expect(Object.keys(after.guard.ledger)).toEqual(['b']);
  });

  test('names a missing CRD or namespace', async () => {
    const unserved = { ...GUARDS, plural: 'etcdlocks' };
    expect((await catchFailure(api.get(unserved, 'a', MS))).message).toMatch(
      /does not serve etcdlocks at \/apis\/etcd-guard.io\/v1alpha1; is their CustomResourceDefinition/,
    );
    const nowhere = { ...MAPS, namespace: 'nowhere' };
    expect(await api.get(nowhere, 'a', MS)).toBe(null);
    expect(await catchFailure(api.create(nowhere, configMap('a'), MS))).toMatchObject({
      code: 'not-found',
      message: 'can\'t create configmaps in namespace nowhere: namespaces "nowhere" not found',
    });
  });

  test('lists more than one page', async () => {
    const names = Array.from({ length: 505 }, (_, index) => `many-${1_000 + index}`);
    // In batches: a request's timeout includes its wait for a connection.
    for (let start = 0; start < names.length; start += 25) {
      const batch = names.slice(start, start + 25);
      await Promise.all(batch.map((name) => api.create(MAPS, configMap(name), MS)));
    }
    const listed = await api.list(MAPS, { labelSelector: 'test=e2e' }, MS);
    expect(listed.map(({ metadata }) => metadata.name)).toEqual(names);
    expect(listed[0]).toMatchObject({ apiVersion: 'v1', kind: 'ConfigMap' });
  });

  test('names the permission that a user lacks', async () => {
    const kubeconfig = await server.writeKubeconfig({ user: 'nobody' });
    const restricted = await connectKubernetes({ kind: 'kubeconfig', files: [kubeconfig] });
    const failures: string[] = [];
    const watch = restricted.watch(
      { ...GUARDS, namespace: null },
      {},
      {
        onListed: () => failures.push('listed'),
        onChanged: () => failures.push('changed'),
        onDeleted: () => failures.push('gone'),
        onFailed: ({ code, message }) => failures.push(`${code}: ${message}`),
      },
    );
    expect(await catchFailure(restricted.get(MAPS, 'a', MS))).toMatchObject({
      code: 'forbidden',
      message:
        'missing permission "get" on "configmaps" in namespace default: configmaps "a" is forbidden: User "nobody" cannot get resource "configmaps" in API group "" in the namespace "default"',
    });
    const guard: KubernetesObject = {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace: 'default', uid: '1', resourceVersion: '1' },
    };
    const update = restricted.replace(GUARDS, guard, { subresource: 'status', timeoutMs: MS });
    expect((await catchFailure(update)).message).toMatch(
      /^missing permission "update" on "etcdguards\/status" of API group etcd-guard.io in namespace default: /,
    );
    const [failed] = await until('the watch fails', () => failures.length > 0 && failures);
    expect(failed).toMatch(
      /^forbidden: missing permission "list" on "etcdguards" of API group etcd-guard.io in all namespaces: /,
    );
    watch.stop();
    restricted.close();
  });

  test('authenticates as a service account, and follows its rotated token', async () => {
    const createToken = async (account: string): Promise<string> => {
      const accounts = '/api/v1/namespaces/default/serviceaccounts';
      await server.admin.create(accounts, { metadata: { name: account } });
      const request = await server.admin.requestText('POST', `${accounts}/${account}/token`, { spec: {} });
      return tokenSchema.parse(JSON.parse(request)).status.token;
    };
    await writeFile(join(directory.path, 'ca.crt'), server.ca);
    await writeFile(join(directory.path, 'token'), await createToken('one'));
    const access: ClusterAccess = {
      kind: 'service-account',
      server: server.server,
      directory: directory.path,
    };
    const inside = await connectKubernetes(access);
    const readUsername = async (): Promise<string> =>
      /User "([^"]*)"/.exec((await catchFailure(inside.get(MAPS, 'a', MS))).message)?.[1] ?? '';
    expect(await readUsername()).toBe('system:serviceaccount:default:one');
    const second = await createToken('two');
    await writeFile(join(directory.path, 'token'), 'made up');
    await until('that is refused', async () => (await readUsername()) === '');
    expect((await catchFailure(inside.get(MAPS, 'a', MS))).message).toBe(
      'the API server does not accept our credentials (get configmaps a in namespace default: Unauthorized)',
    );
    await writeFile(join(directory.path, 'token'), second);
    expect(await readUsername()).toBe('system:serviceaccount:default:two');
    inside.close();
  });

  test('times out while the server hangs, and resumes its watch after the server restarts', async () => {
    const seen = new Map<string, string>();
    const failures: ApiError[] = [];
    const record = ({ metadata }: KubernetesObject): void => {
      seen.set(metadata.name, metadata.resourceVersion);
    };
    const watch = api.watch(
      MAPS,
      { labelSelector: 'test=e2e' },
      {
        onListed: (objects) => {
          seen.clear();
          objects.forEach(record);
        },
        onChanged: record,
        onDeleted: ({ metadata }) => seen.delete(metadata.name),
        onFailed: (failure) => failures.push(failure),
      },
    );
    const hasSeenAll = async (): Promise<boolean> => {
      const now = await server.admin.list('/api/v1/configmaps?labelSelector=test%3De2e');
      return (
        now.length === seen.size && now.every(({ metadata }) => seen.get(metadata.name) === metadata.resourceVersion)
      );
    };
    await api.create(MAPS, configMap('a'), MS);
    await api.create(MAPS, configMap('b'), MS);
    await api.patch(MAPS, 'a', { data: { x: 'y' } }, { timeoutMs: MS });
    await until('it sees all', async () => seen.size === 2 && (await hasSeenAll()));

    server.process.pause();
    expect(await catchFailure(api.get(MAPS, 'a', 300))).toMatchObject({ code: 'timeout' });
    server.process.resume();
    expect((await api.get(MAPS, 'a', MS))?.metadata.name).toBe('a');
    expect(failures).toEqual([]);

    const restarting = server.restart();
    await until('it is gone', async () => {
      return (await catchFailure(api.get(MAPS, 'a', 1_000))).code === 'unreachable';
    });
    await restarting;
    expect(failures.map(({ code }) => code)).toContain('unreachable');
    await api.create(MAPS, configMap('c'), MS);
    await server.admin.delete('/api/v1/namespaces/default/configmaps/a');
    await until('it sees all', async () => seen.size === 2 && (await hasSeenAll()), {
      timeoutMs: 30_000,
    });
    watch.stop();
    const { length } = failures;
    await api.create(MAPS, configMap('d'), MS);
    expect([...seen.keys()].sort()).toEqual(['b', 'c']);
    expect(failures).toHaveLength(length);
  });
});
