import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { getEtcdAccess } from '../../src/kubernetes/guards/etcd-access.ts';
import { parseGuard } from '../../src/kubernetes/guards/guard-resource.ts';
import { parseTrialRecord } from '../../src/kubernetes/guards/trial-record.ts';
import { parseStoredRecords } from '../../src/kubernetes/guards/volume-records.ts';
import { StatusReconciler } from '../../src/status/status-reconciler.ts';
import { watchGuards } from '../../src/status/watched-guards.ts';
import { toRecord, type Json } from '../../src/text/json.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { webhookObject } from '../fakes/kubernetes-objects.ts';
import { listStored, readObjects, type StoredObject } from './fixtures.ts';

const GUARDS = listStored('EtcdGuard');
/** The others select no pod, or have never reached their etcd. */
const GUARDS_WITH_PODS = GUARDS.filter(({ name }) => name === 'etcd');

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

/** Returns an API server with all objects of the release, and sets the clock to just after the guard's reservation. */
function load(release: string, guard: StoredObject): FakeKubernetes {
  const [reservation] = Object.values(toRecord(toRecord(guard['status'])['disruptedPods']));
  vi.setSystemTime(Date.parse(String(toRecord(reservation)['time'])) + 5_000);
  const objects = [...readObjects(release, 'objects.yaml'), ...readObjects(release, 'workload.yaml')];
  return new FakeKubernetes(webhookObject(), ...objects);
}

/** Runs the status reconciler while no member responds, so that it can learn nothing again. */
async function reconcileStatus(api: FakeKubernetes, name = 'etcd'): Promise<void> {
  const pods = [0, 1, 2].map((ordinal) => `${name}-${ordinal}`);
  const etcd = new FakeEtcd(pods);
  for (const pod of pods) etcd.stop(pod);
  const reader = new ClusterReader({
    api,
    connect: () => etcd,
    askByMetrics: () => etcd,
    nowMs: () => Date.now(),
    onView: () => undefined,
  });
  const guards = watchGuards(api, {
    onChanged: (guard, before) => reconciler.onGuardChanged(guard, before),
    onDeleted: () => undefined,
    onFailed: () => undefined,
  });
  const reconciler = new StatusReconciler({
    api,
    reader,
    guards,
    readMinorVersion: () => Promise.resolve(34),
    webhookConfiguration: 'etcd-guard',
    mayWrite: () => true,
    mode: 'enforce',
    roleLabels: false,
    isInjectionInstalled: false,
    hooks: [],
    recordEvent: () => undefined,
    onObserved: () => undefined,
    onFailed: () => undefined,
  });
  guards.start();
  reconciler.start();
  await vi.advanceTimersByTimeAsync(3_000);
  reconciler.stop();
  guards.stop();
  reader.close();
}

function pickLasting({ disruptedPods, volumes, voters, quorum, quorumSeenTime }: Json): Json {
  return { disruptedPods, volumes, voters, quorum, quorumSeenTime };
}

test.each(GUARDS)('the EtcdGuard $name of $release is read whole', ({ object }) => {
  const { guard, problem } = parseGuard({ ...object, metadata: { ...object.metadata, resourceVersion: '1' } });
  expect([problem, guard?.ignoredFields]).toEqual([undefined, []]);
  expect(guard?.spec).toMatchObject(toRecord(object['spec']));
  expect({
    ...guard?.status,
    disruptedPods: guard?.ledger,
    volumes: parseStoredRecords(object),
    trial: parseTrialRecord(object),
  }).toEqual({ disruptedPods: {}, volumes: {}, trial: null, ...toRecord(object['status']) });
});

describe.each(GUARDS_WITH_PODS)('the EtcdGuard of $release', ({ release, object }) => {
  test('keeps all that only it knows when its status is written while etcd is down', async () => {
    const api = load(release, object);
    await reconcileStatus(api);
    const stored = toRecord(object['status']);
    const { metadata, spec, status } = api.at('EtcdGuard', 'etcd');
    const written = toRecord(status);
    expect(written['leader']).toBeUndefined();
    expect({ metadata, spec }).toMatchObject({ metadata: object.metadata, spec: object['spec'] });
    // Without a stored time, the last check that counted the voters stands for it.
    const quorumSeenTime = stored['quorumSeenTime'] ?? stored['lastCheckTime'] ?? written['lastCheckTime'];
    expect(pickLasting(written)).toEqual(pickLasting({ ...stored, quorumSeenTime }));
    // Enforcing ends a trial that was still running.
    const { renewTime: _renewed, ...trial } = toRecord(stored['trial']);
    expect(toRecord(written['trial'])).toMatchObject(trial);
  });
});

describe.each(GUARDS.filter(({ name }) => name === 'locked'))(
  'the data-only EtcdGuard of $release',
  ({ release, object }) => {
    test('still keeps only the data, and keeps its records when its status is written', async () => {
      const stored = toRecord(object['status']);
      vi.setSystemTime(Date.parse(String(stored['lastCheckTime'])) + 600_000);
      const api = new FakeKubernetes(...readObjects(release, 'objects.yaml'), ...readObjects(release, 'workload.yaml'));
      await reconcileStatus(api);
      const guard = api.at('EtcdGuard', 'locked');
      const written = toRecord(guard['status']);
      expect(written['lastCheckTime']).not.toBe(stored['lastCheckTime']);
      expect([getEtcdAccess(guard).kind, pickLasting(written)]).toEqual(['none', pickLasting(stored)]);
    });
  },
);

describe.each(GUARDS.filter(({ name }) => name === 'by-metrics'))(
  'the EtcdGuard of $release that is asked by metrics',
  ({ release, name, object }) => {
    test('is opened with that access', () => {
      expect(getEtcdAccess(load(release, object).at('EtcdGuard', name)).kind).toBe('metrics');
    });

    test('keeps that access, its count of voters and its records when its status is written while etcd is down', async () => {
      const api = load(release, object);
      await reconcileStatus(api, name);
      const guard = api.at('EtcdGuard', name);
      const [stored, written] = [toRecord(object['status']), toRecord(guard['status'])];
      expect(written['leader']).toBeUndefined();
      expect(guard).toMatchObject({ metadata: object.metadata, spec: object['spec'] });
      expect([getEtcdAccess(guard).kind, written['expectedVoters']]).toEqual(['metrics', 3]);
      expect(pickLasting(written)).toEqual(pickLasting(stored));
    });
  },
);
