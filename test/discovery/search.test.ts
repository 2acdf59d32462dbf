import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { searchUnguardedClusters } from '../../src/discovery/search.ts';
import { ApiError } from '../../src/kubernetes/api/api.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import {
  guardObject,
  namespaceObject,
  podObject,
  statefulSetObject,
  type PodOptions,
} from '../fakes/kubernetes-objects.ts';

const OPT_OUT = { 'etcd-guard.io/protect': 'disabled' };
const SERVER = { containers: [{ name: 'etcd', args: ['--listen-client-urls=http://0.0.0.0:2379'] }] };
const OWN_LIMIT = 'it has reached its time limit of 10 s';
const NO_ANSWER = 'no answer from the API server';
const MIB = 'x'.repeat(2 ** 20);

let api: FakeKubernetes;

function putPod(options: PodOptions = {}, name = 'kv-0'): void {
  api.put(podObject(name, { owner: 'kv', spec: SERVER, ...options }));
}

function putConfiguredPod(name: string, data: object): void {
  api.put({ kind: 'ConfigMap', metadata: { name, namespace: 'default' }, data });
  putPod({ spec: { containers: [{ name: 'etcd', envFrom: [{ configMapRef: { name } }] }] } }, name);
}

const search = async () => (await searchUnguardedClusters(api, 'default')).map(({ entry }) => entry);

beforeEach(() => {
  api = new FakeKubernetes(namespaceObject('default', {}), statefulSetObject('kv', 1));
  putPod();
});

test('lists each cluster once, by its StatefulSet or else by a pod', async () => {
  putPod({}, 'kv-1');
  putPod({ owner: 'milvus', ownerKind: 'ReplicaSet', labels: { app: 'milvus-etcd' } }, 'milvus-abc');
  expect(await search()).toMatchObject([
    { name: 'kv', kind: 'StatefulSet', reason: 'NoEtcdGuard' },
    { name: 'milvus-abc', kind: 'Pod', reason: 'NoEtcdGuard' },
  ]);
});

test('finds a member that only its ConfigMap shows', async () => {
  putConfiguredPod('kv-0', { ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379' });
  expect(await search()).toHaveLength(1);
});

test('needs no permission but to list pods and EtcdGuards', async () => {
  api.fault = ({ verb }) => (verb === 'get' ? new ApiError('forbidden', 'no') : null);
  expect(await search()).toHaveLength(1);
});

test('lists a cluster of which only one pod has opted out', async () => {
  putPod({ labels: { app: 'etcd', ...OPT_OUT } }, 'kv-1');
  expect(await search()).toMatchObject([{ name: 'kv', message: expect.stringContaining('kv-0, kv-1') }]);
});

test.each<[string, () => void]>([
  ['has an EtcdGuard', () => api.put(guardObject())],
  ['has opted out', () => putPod({ labels: OPT_OUT })],
  ['is in a StatefulSet that has opted out', () => api.merge('StatefulSet', 'kv', { metadata: { labels: OPT_OUT } })],
  ['is in a namespace that has opted out', () => api.put(namespaceObject('default', OPT_OUT))],
  ['has not started', () => putPod({ ip: null })],
  ['is terminating', () => putPod({ terminating: true })],
  ['is static', () => putPod({ annotations: { 'kubernetes.io/config.mirror': 'hash' } })],
  ['is only a client', () => putPod({ spec: { containers: [{ name: 'etcdctl', command: ['sleep', '1d'] }] } })],
])('omits a pod that %s', async (_, change) => {
  change();
  expect(await search()).toEqual([]);
});

test.each<[number, string, (name: string) => void]>([
  [301, 'members', (name) => putPod({}, name)],
  [9, 'large pods', (name) => putPod({ annotations: { large: MIB } }, name)],
  [9, 'large ConfigMaps', (name) => putConfiguredPod(name, { large: MIB })],
])('gives up on %d %s', async (count, _, put) => {
  for (let ordinal = 0; ordinal < count; ordinal += 1) put(`kv-${ordinal}`);
  await expect(search()).rejects.toMatchObject({ code: 'too-large' });
});

test('gives up when its requests together take too long', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  api.fault = () => {
    vi.advanceTimersByTime(6_000);
    return null;
  };
  await expect(search()).rejects.toMatchObject({ code: 'timeout', message: OWN_LIMIT });
});

test.each([
  ['pods', 10_000, OWN_LIMIT],
  ['statefulsets', 10_000, OWN_LIMIT],
  // A timer can fire slightly early.
  ['pods', 9_999, OWN_LIMIT],
  // As with --request-timeout=2s.
  ['pods', 2_000, NO_ANSWER],
])('if a read of %s times out after %d ms, the error says: %s', async (slowResource, ms, message) => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  api.fault = ({ plural }) => {
    if (plural !== slowResource) return null;
    vi.advanceTimersByTime(ms);
    return new ApiError('timeout', NO_ANSWER);
  };
  await expect(search()).rejects.toMatchObject({ code: 'timeout', message });
});
