import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { KubernetesApi, KubernetesObject } from '../../../src/kubernetes/api/api.ts';
import { withCachedReads } from '../../../src/kubernetes/api/cached-reads.ts';
import { untypedResource } from '../../../src/kubernetes/api/resources.ts';

const PODS = untypedResource('/api/v1', 'pods', 'default');
const OTHERS = { ...PODS, namespace: 'other' };

/** An API that remembers what it was asked. */
function createCountingApi(answer: () => Promise<KubernetesObject | null>) {
  const asked: string[] = [];
  const api: Pick<KubernetesApi, 'get' | 'list' | 'replace'> = {
    async get(resource, name) {
      asked.push(`get ${resource.namespace} ${name}`);
      const object = await answer();
      return object && resource.parse(object);
    },
    async list(resource, options) {
      asked.push(`list ${resource.namespace} ${options.labelSelector}`);
      return [];
    },
    async replace(_resource, object) {
      asked.push(`replace ${object.metadata.name}`);
      return object;
    },
  };
  return { api, asked };
}

describe('cached reads', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  test('send each distinct request once within the cache time', async () => {
    const { api, asked } = createCountingApi(async () => null);
    const shared = withCachedReads(api, 500);
    const read = () =>
      Promise.all([
        shared.get(PODS, 'a', 1),
        shared.get(PODS, 'a', 2),
        shared.get(PODS, 'b', 1),
        shared.get(OTHERS, 'a', 1),
        shared.list(PODS, { labelSelector: 'x' }, 1),
        shared.list(PODS, { labelSelector: 'x' }, 1),
        shared.list(PODS, { labelSelector: 'y' }, 1),
      ]);
    const once = ['get default a', 'get default b', 'get other a', 'list default x', 'list default y'];
    await read();
    vi.advanceTimersByTime(499);
    await read();
    expect(asked).toEqual(once);
    vi.advanceTimersByTime(1);
    await read();
    expect(asked).toEqual([...once, ...once]);
  });

  test('share a failure until the cache time is over', async () => {
    const answers = [Promise.reject(new Error('down')), Promise.resolve(null)];
    answers[0]?.catch(() => undefined);
    const { api } = createCountingApi(() => answers.shift() ?? Promise.resolve(null));
    const shared = withCachedReads(api, 500);
    await expect(shared.get(PODS, 'a', 1)).rejects.toThrow('down');
    await expect(shared.get(PODS, 'a', 1)).rejects.toThrow('down');
    vi.advanceTimersByTime(500);
    expect(await shared.get(PODS, 'a', 1)).toBeNull();
  });

  test('pass writes through', async () => {
    const { api, asked } = createCountingApi(async () => null);
    const shared = withCachedReads(api, 500);
    const pod = { metadata: { name: 'a', uid: 'u', resourceVersion: '1' } };
    await shared.replace(PODS, pod, { timeoutMs: 1 });
    await shared.replace(PODS, pod, { timeoutMs: 1 });
    expect(asked).toEqual(['replace a', 'replace a']);
  });
});
