import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { PodWatches, countUnguardedPods } from '../../src/status/pod-watches.ts';
import { ProtectedNamespaces } from '../../src/status/protected-namespaces.ts';
import { watchGuards, type WatchedGuards } from '../../src/status/watched-guards.ts';
import { ApiError } from '../../src/kubernetes/api/api.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { guardObject, namespaceObject, podObject, webhookObject } from '../fakes/kubernetes-objects.ts';

/** The webhook's configuration is read anew by then. */
const REREAD_MS = 30_000;
const PROTECTED = { 'etcd-guard.io/protect': 'enabled' };

let api: FakeKubernetes;
let guards: WatchedGuards;
let namespaces: ProtectedNamespaces;
let pods: PodWatches;

beforeEach(() => {
  vi.useFakeTimers();
  const events = {
    onChanged: () => undefined,
    onDeleted: () => undefined,
    onFailed: () => undefined,
  };
  api = new FakeKubernetes(namespaceObject('default', PROTECTED), webhookObject());
  guards = watchGuards(api, events);
  pods = new PodWatches(api, events);
  namespaces = new ProtectedNamespaces(api, 'etcd-guard', events);
});
afterEach(() => {
  stop();
  guards.stop();
  vi.useRealTimers();
});

async function readCounts(): Promise<Readonly<Record<string, number>>> {
  await vi.advanceTimersByTimeAsync(REREAD_MS);
  return Object.fromEntries(countUnguardedPods(guards, pods, namespaces));
}

/** As the holder of the Lease does. */
function follow(): void {
  pods.start();
  namespaces.start();
}

function stop(): void {
  pods.stop();
  namespaces.stop();
}

function start(): void {
  guards.start();
  follow();
}

test('counts each running pod with either etcd label once, in a protected namespace', async () => {
  const both = { app: 'etcd', 'app.kubernetes.io/name': 'etcd' };
  api.put(podObject('etcd-0'));
  api.put(podObject('etcd-1', { labels: { 'app.kubernetes.io/name': 'etcd' } }));
  api.put(podObject('etcd-2', { labels: both }));
  api.put(podObject('web-0', { labels: { app: 'web' } }));
  api.put(podObject('etcd-3', { terminating: true }));
  api.put(podObject('etcd-4', { status: { phase: 'Failed' } }));
  api.put(podObject('etcd-5', { status: { phase: 'Succeeded' } }));
  start();
  expect(await readCounts()).toEqual({ default: 3 });
});

test.each([
  ['batch/v1', 'Job', {}],
  ['apps/v1', 'ReplicaSet', { default: 2 }],
  ['apps/v1', 'StatefulSet', { default: 2 }],
])('counts running and pending pods of a %s %s as %j', async (apiVersion, kind, counts) => {
  const ownerReferences = [{ apiVersion, kind, name: 'owner', uid: 'owner-uid', controller: true }];
  for (const phase of ['Running', 'Pending']) {
    const pod = podObject(phase.toLowerCase(), { status: { phase } });
    api.put({ ...pod, metadata: { ...pod.metadata, ownerReferences } });
  }
  start();
  expect(await readCounts()).toEqual(counts);
});

test('ignores pods in a namespace that is not protected, is being deleted or does not exist', async () => {
  api.put(podObject('etcd-0'));
  start();
  api.put(namespaceObject('default', {}));
  expect(await readCounts()).toEqual({});
  api.put(namespaceObject('default', { 'etcd-guard.io/protect': 'disabled' }));
  expect(await readCounts()).toEqual({});
  const going = namespaceObject('default', PROTECTED);
  api.put({ ...going, metadata: { ...going.metadata, deletionTimestamp: '2026-01-01T00:00:00Z' } });
  expect(await readCounts()).toEqual({});
  api.remove('Namespace', 'default');
  expect(await readCounts()).toEqual({});
  api.put(namespaceObject('default', PROTECTED));
  expect(await readCounts()).toEqual({ default: 1 });
});

test('counts pods wherever the webhook applies, whichever label it requires', async () => {
  api.put(podObject('etcd-0'));
  api.put(webhookObject({ matchLabels: { team: 'db' } }));
  start();
  expect(await readCounts()).toEqual({});
  api.put(namespaceObject('default', { team: 'db' }));
  expect(await readCounts()).toEqual({ default: 1 });
  api.put(webhookObject());
  expect(await readCounts()).toEqual({});
  api.put(webhookObject({}));
  expect(await readCounts()).toEqual({ default: 1 });
  api.remove('ValidatingWebhookConfiguration', 'etcd-guard');
  expect(await readCounts()).toEqual({});
});

test('goes by the default label when the webhook configuration can’t be read', async () => {
  api.put(podObject('etcd-0'));
  api.put(webhookObject({ matchLabels: { team: 'db' } }));
  api.fault = ({ plural }) => (plural === 'validatingwebhookconfigurations' ? new ApiError('forbidden', 'no') : null);
  start();
  expect(await readCounts()).toEqual({ default: 1 });
});

test('does not count pods while an EtcdGuard selects them or may select them', async () => {
  api.put(podObject('etcd-0'));
  api.put(podObject('etcd-1', { labels: { app: 'etcd', tier: 'events' } }));
  start();
  expect(await readCounts()).toEqual({ default: 2 });
  api.put(guardObject({ spec: { selector: { matchLabels: { tier: 'events' } } } }));
  expect(await readCounts()).toEqual({ default: 1 });
  api.put(guardObject());
  expect(await readCounts()).toEqual({});
  api.put(guardObject({ spec: { selector: 'rubbish' } }));
  expect(await readCounts()).toEqual({});
  api.remove('EtcdGuard', 'etcd');
  expect(await readCounts()).toEqual({ default: 2 });
  api.remove('Pod', 'etcd-0');
  expect(await readCounts()).toEqual({ default: 1 });
});

test('keeps the last known count while the API server does not answer', async () => {
  api.put(podObject('etcd-0'));
  start();
  expect(await readCounts()).toEqual({ default: 1 });
  api.fault = () => new ApiError('unreachable', 'down');
  expect(await readCounts()).toEqual({ default: 1 });
});

test('counts nothing while another replica holds the Lease', async () => {
  api.put(podObject('etcd-0'));
  start();
  expect(await readCounts()).toEqual({ default: 1 });
  stop();
  expect(await readCounts()).toEqual({});
  follow();
  expect(await readCounts()).toEqual({ default: 1 });
});

test('counts nothing before all EtcdGuards are known', async () => {
  api.put(podObject('etcd-0'));
  follow();
  expect(await readCounts()).toEqual({});
  guards.start();
  expect(await readCounts()).toEqual({ default: 1 });
});
