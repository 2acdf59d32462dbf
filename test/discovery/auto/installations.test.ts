import * as fc from 'fast-check';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AutoProtectController } from '../../../src/discovery/auto/controller.ts';
import type { KubernetesObject } from '../../../src/kubernetes/api/api.ts';
import { parseGuard, parseSelector } from '../../../src/kubernetes/guards/guard-resource.ts';
import { matchesLabels } from '../../../src/kubernetes/guards/label-selector.ts';
import { namespaceObject } from '../../fakes/kubernetes-objects.ts';
import { countCases } from '../../fuzz/random.ts';
import {
  getNeighbour,
  install,
  installations,
  listPods,
  listTraits,
  PLAIN,
  READY,
  type Installation,
} from '../../faults/installations.ts';
import { CONTEXT, GuardedStatefulSet } from '../../faults/guarded-stateful-set.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Returns an EtcdGuard's spec, with the selected pods in place of the selector. */
function describeGuard(guard: KubernetesObject, it: Installation, { api }: GuardedStatefulSet) {
  const selector = parseSelector(guard) ?? {};
  const pods = [...listPods('etcd', it), ...listPods(getNeighbour(it), PLAIN), 'etcd-test'].filter((name) => {
    const labels = api.find('Pod', name)?.metadata.labels;
    // A later version of the chart may give the members the test pod's label.
    return labels !== undefined && matchesLabels(selector, { ...labels, component: 'test' });
  });
  return { ...parseGuard(guard).guard?.spec, selector: pods };
}

/** Returns the EtcdGuards that auto-protect creates, by name. */
async function discover(it: Installation): Promise<ReadonlyMap<string, unknown>> {
  const guarded = new GuardedStatefulSet();
  const { api } = guarded;
  install(it)(guarded);
  // Auto-protect waits until the members are Ready.
  for (const pod of listPods('etcd', it)) api.merge('Pod', pod, { status: READY });
  api.remove('EtcdGuard', 'etcd');
  api.put(namespaceObject('default', {}));
  const controller = new AutoProtectController({
    ...CONTEXT,
    api,
    testConnection: async () => ({ kind: 'inconclusive', message: '' }),
    readsAllSecrets: false,
    limit: 100,
    deletionProtection: true,
  });
  await vi.advanceTimersByTimeAsync(1_000);
  controller.stop();
  const guards = ['etcd', getNeighbour(it)].flatMap((name) => api.find('EtcdGuard', name) ?? []);
  return new Map(guards.map((guard) => [guard.metadata.name, describeGuard(guard, it, guarded)]));
}

test('neither a test pod nor a neighbour with a similar name changes how an etcd is protected', async () => {
  const samples = fc
    .sample(installations, { numRuns: countCases(200), unbiased: true })
    .filter((it) => it.owner === 'StatefulSet' && (it.testPod !== null || it.neighbour !== null));
  let protectedCount = 0;
  for (const it of samples) {
    const alone = await discover({ ...it, testPod: null, neighbour: null });
    const found = await discover(it);
    const traits = listTraits(it).join(' ');
    const names = [...alone.keys(), ...(it.neighbour === null ? [] : [getNeighbour(it)])];
    expect({ traits, names: new Set(found.keys()), spec: found.get('etcd') }).toEqual({
      traits,
      names: new Set(names),
      spec: alone.get('etcd'),
    });
    protectedCount += alone.size;
  }
  expect(protectedCount).toBeGreaterThan(0);
}, 600_000);
