import { describe, expect, test, vi } from 'vitest';
import { ApiError } from '../../src/kubernetes/api/api.ts';
import { sleep } from '../../src/webhook/admission/deadline.ts';
import { SEATS } from '../../src/webhook/admission/flow-control.ts';
import { useFakeTimersInTest } from '../concurrency/fake-timers.ts';
import { claimObject } from '../fakes/kubernetes-objects.ts';
import { GuardedStatefulSet, REVIEW_TIMEOUT_MS } from '../faults/guarded-stateful-set.ts';
import { PVC, unrecorded } from '../faults/steps.ts';
import { createClaimReviewer } from './reviewing.ts';

const LIST_MS = 100;

/** A replica next to an etcd cluster whose PVCs are not recorded yet. The answer to each list takes `listMs`. */
function createScene(listMs = LIST_MS) {
  const clock = useFakeTimersInTest();
  const cluster = new GuardedStatefulSet();
  unrecorded(cluster);
  const { api, reader } = cluster;
  const listAtOnce = api.list.bind(api);
  api.list = async (...args) => (await Promise.all([listAtOnce(...args), sleep(listMs)]))[0];
  const list = vi.spyOn(api, 'list');
  const review = createClaimReviewer(reader);
  const deleteOthers = (count: number, prefix = 'cache'): Promise<string[]> =>
    Promise.all(Array.from({ length: count }, (_, index) => review({ oldObject: claimObject(`${prefix}-${index}`) })));
  const finish = async <T>(result: Promise<T>): Promise<T> => {
    await clock.advance(REVIEW_TIMEOUT_MS);
    return result;
  };
  const deleteEtcdClaim = () => review({ oldObject: api.at(PVC, 'data-etcd-1') });
  return { clock, api, list, deleteOthers, deleteEtcdClaim, finish };
}

test("a single deletion of another workload's PVC waits only for its own reads", async () => {
  const { clock, list, deleteOthers } = createScene();
  const outcomes = deleteOthers(1);
  await clock.advance(2 * LIST_MS);
  expect(await Promise.race([outcomes, Promise.resolve('waiting')])).toEqual(['allowed']);
  expect(list).toHaveBeenCalledTimes(2);
});

test('a burst of such deletions lists the EtcdGuards and the pods only twice', async () => {
  const { list, deleteOthers, finish } = createScene();
  expect(new Set(await finish(deleteOthers(200)))).toEqual(new Set(['allowed']));
  expect(list).toHaveBeenCalledTimes(4);
});

test('a burst parses the selectors of the EtcdGuards no more often than two deletions do, and none of their records', async () => {
  const { api, list, deleteOthers, finish } = createScene();
  const reads = { spec: 0, record: 0 };
  const countReads = (what: keyof typeof reads, value: unknown) => ({
    enumerable: true,
    get: () => {
      reads[what] += 1;
      return value;
    },
  });
  const guard = api.at('EtcdGuard', 'etcd');
  const volumes = Object.defineProperty({}, 'uid-of-data-etcd-0', countReads('record', { pod: 'etcd-0' }));
  const copyGuard = () =>
    Object.defineProperty({ ...guard, status: { volumes } }, 'spec', countReads('spec', guard['spec']));
  list.mockImplementation(async ({ plural }) => {
    await sleep(LIST_MS);
    return plural === 'etcdguards' ? [copyGuard()] : [];
  });
  await finish(deleteOthers(2));
  const forTwo = reads.spec;
  await finish(deleteOthers(200));
  expect(forTwo).toBeGreaterThan(0);
  expect(reads).toEqual({ spec: 2 * forTwo, record: 0 });
});

test('a PVC of etcd is denied during a burst, although it is not recorded yet', async () => {
  const { deleteOthers, deleteEtcdClaim, finish } = createScene();
  const [, outcome] = await finish(Promise.all([deleteOthers(50), deleteEtcdClaim(), deleteOthers(50)]));
  expect(outcome).toBe('DataInUse');
});

test('a review sees an EtcdGuard that was created after the running list began', async () => {
  const { clock, api, deleteOthers, deleteEtcdClaim, finish } = createScene();
  const guard = api.at('EtcdGuard', 'etcd');
  api.remove('EtcdGuard', 'etcd');
  const earlier = deleteOthers(1);
  await clock.advance(LIST_MS / 2);
  api.put(guard);
  expect(await finish(Promise.all([earlier, deleteEtcdClaim()]))).toEqual([['allowed'], 'DataInUse']);
});

describe.each([
  ['etcd-backup', 'InternalError'],
  ['cache', 'allowed'],
])('the deletion of a PVC named %s-N', (prefix, usualOutcome) => {
  async function listOutcomes(code: ApiError['code'], ...bursts: readonly number[]): Promise<string[][]> {
    const { api, deleteOthers, finish } = createScene();
    api.fault = () => new ApiError(code, 'it failed');
    const outcomes: string[][] = [];
    for (const count of bursts) outcomes.push([...new Set(await finish(deleteOthers(count, prefix)))]);
    return outcomes;
  }

  test('is Busy after a transient failure during a burst, but not before or after the burst', async () => {
    expect(await listOutcomes('timeout', SEATS, SEATS + 1, 1)).toEqual([[usualOutcome], ['Busy'], [usualOutcome]]);
  });

  test('is not Busy after a failure that a retry would repeat', async () => {
    expect(await listOutcomes('forbidden', SEATS + 1)).toEqual([[usualOutcome]]);
  });

  test("is Busy before the webhook's timeout if the shared reads take too long", async () => {
    const { deleteOthers, finish } = createScene(2 * REVIEW_TIMEOUT_MS);
    expect(new Set(await finish(deleteOthers(SEATS + 1, prefix)))).toEqual(new Set(['Busy']));
  });
});

test.each([
  ['data-myetcd-0', {}],
  ['data-kv-0', { app: 'kamaji-etcd' }],
])('a failed review denies the PVC %s with the labels %j, which the policy leaves to it', async (name, labels) => {
  const { api, reader } = new GuardedStatefulSet();
  api.fault = () => new ApiError('timeout', 'it failed');
  expect(await createClaimReviewer(reader)({ oldObject: claimObject(name, { labels }) })).toBe('InternalError');
});
