import { expect, test } from 'vitest';
import { PodWatches } from '../../src/status/pod-watches.ts';
import type { KubernetesObject, ListOptions, Resource, WatchEvents } from '../../src/kubernetes/api/api.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { podObject, type PodOptions } from '../fakes/kubernetes-objects.ts';

const ETCD = { matchLabels: { app: 'etcd' } };
const SELECTOR = { matchLabels: { app: 'db' } };

/** Knows which namespaces are watched, and what a watch may go through. */
class Watched extends FakeKubernetes {
  readonly namespaces = new Set<string>();
  /** Pods that a new list does not have any more, without an event that said so. */
  readonly missing = new Set<string>();
  readonly #relists: (() => void)[] = [];

  override watch<T extends KubernetesObject>(resource: Resource<T>, options: ListOptions<T>, events: WatchEvents<T>) {
    let listed: readonly T[] = [];
    const watch = super.watch(resource, options, {
      ...events,
      onListed: (objects) => {
        listed = objects;
        events.onListed(objects);
      },
    });
    this.#relists.push(() => events.onListed(listed.filter(({ metadata: { name } }) => !this.missing.has(name))));
    const { namespace } = resource;
    if (namespace !== null) this.namespaces.add(namespace);
    return {
      stop: () => {
        watch.stop();
        if (namespace !== null) this.namespaces.delete(namespace);
      },
    };
  }

  relist(): void {
    for (const relist of this.#relists) relist();
  }
}

function startWatches(api: FakeKubernetes): { readonly watches: PodWatches; readonly told: string[] } {
  const told: string[] = [];
  const watches = new PodWatches(api, {
    onChanged: ({ labels, isActive }) => told.push(`${labels['name']}${isActive ? '' : ' is gone'}`),
    onFailed: () => undefined,
  });
  watches.start();
  return { watches, told };
}

function pod(name: string, app: string, options: PodOptions = {}) {
  return podObject(name, { labels: { app, name }, ...options });
}

test('watches the pods that an EtcdGuard may select, until it is gone', () => {
  const api = new Watched(pod('db-0', 'db'));
  const { watches, told } = startWatches(api);
  watches.syncNamespace('default', [SELECTOR]);
  expect(told).toEqual(['db-0']);
  api.put(pod('db-1', 'db'));
  api.remove('Pod', 'db-0');
  expect(told.splice(0)).toEqual(['db-0', 'db-1', 'db-0 is gone']);
  watches.syncNamespace('default', []);
  api.put(pod('db-2', 'db'));
  expect(told).toEqual([]);
});

test('watches pods labelled as etcd cluster-wide, without a watch for each namespace', () => {
  const api = new Watched(pod('etcd-0', 'etcd'));
  const { watches, told } = startWatches(api);
  const narrower = { matchLabels: { 'app.kubernetes.io/name': 'etcd', instance: 'a' } };
  for (const selector of [ETCD, narrower]) watches.syncNamespace('default', [selector]);
  expect(api.namespaces.size).toBe(0);
  api.put(pod('etcd-1', 'etcd'));
  expect(told).toEqual(['etcd-0', 'etcd-1']);
  expect([...watches.etcdLabelledPods.values()].map(({ labels }) => labels['name'])).toEqual(['etcd-0', 'etcd-1']);
  // Beside one that selects others, both ways are needed.
  watches.syncNamespace('default', [ETCD, SELECTOR]);
  expect([...api.namespaces]).toEqual(['default']);
  watches.stop();
  expect(watches.etcdLabelledPods.size).toBe(0);
});

test('treats a pod that is missing from a new list as gone, although no event said so', () => {
  const api = new Watched(pod('etcd-0', 'etcd'));
  const { told } = startWatches(api);
  api.relist();
  expect(told).toEqual(['etcd-0']);
  api.missing.add('etcd-0');
  api.relist();
  expect(told).toEqual(['etcd-0', 'etcd-0 is gone']);
});

test('watches at most a hundred namespaces for pods that are not labelled as etcd', () => {
  const api = new Watched();
  const { watches } = startWatches(api);
  const names = Array.from({ length: 3_000 }, (_, at) => `namespace-${at}`);
  for (const name of names) watches.syncNamespace(name, [SELECTOR]);
  expect([...api.namespaces]).toEqual(names.slice(0, 100));
  // One that is followed stays so when its guard changes, and one that goes makes room.
  watches.syncNamespace('namespace-7', [{ matchLabels: { app: 'web' } }]);
  expect(api.namespaces).toContain('namespace-7');
  watches.syncNamespace('namespace-7', []);
  watches.syncNamespace('namespace-200', [SELECTOR]);
  expect(api.namespaces).toContain('namespace-200');
  watches.stop();
  expect(api.namespaces.size).toBe(0);
});
