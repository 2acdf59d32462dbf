import { setImmediate as settle } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ApiError, type ApiReader, type KubernetesObject } from '../../../src/kubernetes/api/api.ts';
import { claimsIn } from '../../../src/kubernetes/api/resources.ts';
import { shareReads } from '../../../src/kubernetes/api/shared-reads.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { claimObject } from '../../fakes/kubernetes-objects.ts';

const CLAIMS = claimsIn('default');

/** Each request reads at once, but its answer arrives only when the test says so. */
function createScene() {
  const api = new FakeKubernetes(claimObject('a'), claimObject('b'), claimObject('c'));
  const requests: { readonly timeoutMs: number; readonly answer: PromiseWithResolvers<void> }[] = [];
  const hold = async <T>(result: Promise<T>, timeoutMs: number): Promise<T> => {
    const answer = Promise.withResolvers<void>();
    requests.push({ timeoutMs, answer });
    return (await Promise.all([result, answer.promise]))[0];
  };
  const slowApi: ApiReader = {
    get: (resource, name, timeoutMs) => hold(api.get(resource, name, timeoutMs), timeoutMs),
    list: (resource, options, timeoutMs) => hold(api.list(resource, options, timeoutMs), timeoutMs),
  };
  const answer = async (index: number, error?: Error): Promise<void> => {
    if (error === undefined) requests[index]?.answer.resolve();
    else requests[index]?.answer.reject(error);
    await settle();
  };
  return { api, shared: shareReads(slowApi), requests, answer };
}

const toNames = (objects: readonly KubernetesObject[]) => objects.map(({ metadata }) => metadata.name);
const only = (name: string) => ({ filter: ({ metadata }: KubernetesObject) => metadata.name === name });

test('a read is sent at once if the same read is not running', async () => {
  const { shared, requests, answer } = createScene();
  void shared.list(CLAIMS, {}, 1_000);
  expect(requests).toHaveLength(1);
  await answer(0);
  void shared.list(CLAIMS, {}, 1_000);
  expect(requests).toHaveLength(2);
});

test('reads that differ in more than their filter do not wait for each other', () => {
  const { shared, requests } = createScene();
  void shared.list(CLAIMS, {}, 1_000);
  void shared.list(CLAIMS, { labelSelector: 'app=db' }, 1_000);
  void shared.list(claimsIn('other'), {}, 1_000);
  void shared.list(CLAIMS, { transform: (claim) => claim }, 1_000);
  void shared.get(CLAIMS, 'a', 1_000);
  void shared.get(CLAIMS, 'b', 1_000);
  void shared.get(claimsIn('other'), 'a', 1_000);
  expect(requests).toHaveLength(7);
});

test.each<readonly [string, (api: ApiReader) => Promise<boolean>]>([
  ['list', async (api) => toNames(await api.list(CLAIMS, {}, 1_000)).includes('new')],
  ['get', async (api) => (await api.get(CLAIMS, 'new', 1_000)) !== null],
])('callers that arrive during a %s never get its result, and share the next one', async (_, findsNewClaim) => {
  const { api, shared, requests, answer } = createScene();
  const first = findsNewClaim(shared);
  await settle();
  api.put(claimObject('new'));
  const later = [findsNewClaim(shared), findsNewClaim(shared)];
  await answer(0);
  api.remove('PersistentVolumeClaim', 'new');
  const last = findsNewClaim(shared);
  await answer(1);
  await answer(2);
  expect(await Promise.all([first, ...later, last])).toEqual([false, true, true, false]);
  expect(requests).toHaveLength(3);
});

test('each caller of a shared list gets what its own filter keeps, within the longest of their timeouts', async () => {
  const { shared, requests, answer } = createScene();
  const lists = [
    shared.list(CLAIMS, only('a'), 1),
    shared.list(CLAIMS, only('b'), 0),
    shared.list(CLAIMS, only('c'), 900),
  ];
  await answer(0);
  await answer(1);
  expect((await Promise.all(lists)).map(toNames)).toEqual([['a'], ['b'], ['c']]);
  expect(requests.map(({ timeoutMs }) => timeoutMs)).toEqual([1, 900]);
});

test('a failure reaches only the callers of that read', async () => {
  const { shared, answer } = createScene();
  const results = Promise.allSettled([shared.get(CLAIMS, 'a', 1_000), shared.get(CLAIMS, 'a', 1_000)]);
  await answer(0, new ApiError('timeout', 'it did not answer'));
  await answer(1);
  expect((await results).map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
});
