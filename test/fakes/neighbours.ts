import type { FakeKubernetes } from './fake-kubernetes.ts';
import { claimingSpec, claimObject, guardObject, podObject } from './kubernetes-objects.ts';

/** Charts and operators tell their installations apart by different labels. */
const LABEL_KEYS = ['app', 'app.kubernetes.io/instance', 'etcd_cluster'];

/** Adds other etcds to the namespace `default`, each with a guard, a pod and its claim. */
export function putNeighbours(api: FakeKubernetes, count: number): void {
  for (let at = 0; at < count; at += 1) {
    const [name, pod] = [`store${at}`, `store${at}-0`];
    const labels = { [LABEL_KEYS[at % LABEL_KEYS.length] ?? '']: name };
    api.put(guardObject({ name, spec: { selector: { matchLabels: labels } } }));
    api.put(podObject(pod, { labels, spec: claimingSpec(pod) }));
    api.put(claimObject(`data-${pod}`, { labels }));
  }
}

/** Runs `work`, and returns its result and its calls to the API server, sorted, such as `list pods`. */
export async function recordCalls<T>(api: FakeKubernetes, work: () => Promise<T>) {
  const start = api.calls.length;
  const result = await work();
  const calls = api.calls.slice(start).map(({ verb, plural }) => `${verb} ${plural}`);
  return { result, calls: calls.toSorted() };
}
