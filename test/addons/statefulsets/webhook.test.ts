import { beforeEach, describe, expect, it } from 'vitest';
import type { NewEvent } from '../../../src/webhook/admission/events.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { serveCluster } from '../../../src/addons/statefulsets/webhook.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { Metrics } from '../../../src/telemetry/metrics.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  podObject,
} from '../../fakes/kubernetes-objects.ts';
import { putNeighbours, recordCalls } from '../../fakes/neighbours.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];

let etcd: FakeEtcd;
let api: FakeKubernetes;
let metrics: Metrics;
let told: NewEvent[];
let log: string;

beforeEach(() => {
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(guardObject(), ...PODS.map((pod) => podObject(pod)), setOf({}));
  told = [];
  log = '';
});

function setOf(spec: object, labels: Readonly<Record<string, string>> = { app: 'etcd' }) {
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'etcd', namespace: 'default', uid: 'uid-of-set' },
    spec: { replicas: 3, template: { metadata: { labels } }, ...spec },
  };
}

const scaleOf = (replicas: number) => ({
  apiVersion: 'autoscaling/v1',
  kind: 'Scale',
  metadata: { name: 'etcd', namespace: 'default' },
  spec: replicas === 0 ? {} : { replicas },
});

/** `allowed`, or the reason; then the warnings. */
async function answerTo(request: object): Promise<readonly string[]> {
  metrics = new Metrics('test');
  const reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: () => Date.now(),
    onView: () => undefined,
  });
  const { handle } = serveCluster({
    reader,
    metrics,
    recordEvent: (one) => void told.push(one),
    log: createLogger('info', { write: (line) => void (log += line) }),
  });
  const review = {
    apiVersion: 'admission.k8s.io/v1',
    kind: 'AdmissionReview',
    request: {
      uid: 'review',
      resource: { group: 'apps', version: 'v1', resource: 'statefulsets' },
      namespace: 'default',
      name: 'etcd',
      userInfo: { username: 'jane' },
      ...request,
    },
  };
  const at = { timeoutMs: 5_000, arrivedAtMs: performance.now() };
  const { body } = await handle(review, at);
  reader.close();
  const { response } = JSON.parse(JSON.stringify(body));
  const { status, warnings = [] } = response;
  return [response.allowed ? 'allowed' : status.details.causes[0].reason, ...warnings];
}

const scaling = (to: number, more: object = {}) => ({
  operation: 'UPDATE',
  subResource: 'scale',
  oldObject: scaleOf(3),
  object: scaleOf(to),
  ...more,
});
const deleting = (options: object = {}, object: object = setOf({})) => ({
  operation: 'DELETE',
  oldObject: object,
  options,
});

async function counted(): Promise<readonly string[]> {
  const { body } = await metrics.exposition('');
  return body.split('\n').filter((line) => line.startsWith('etcdguard_statefulset_reviews_total{'));
}

it.each([
  ['as many replicas', scaling(3)],
  ['more replicas', scaling(5)],
  ['another template', { operation: 'UPDATE', oldObject: setOf({}), object: setOf({ x: 1 }) }],
  ['a deletion that leaves the pods', deleting({ propagationPolicy: 'Orphan' })],
  ['the same of an old client', deleting({ orphanDependents: true })],
  ['a new one', { operation: 'CREATE', object: setOf({}) }],
  ['its status', { operation: 'UPDATE', subResource: 'status', oldObject: setOf({}), object: {} }],
])('%s is allowed without a question', async (_, request) => {
  expect(await answerTo(request)).toEqual(['allowed']);
  expect(api.calls).toEqual([]);
});

it.each([
  ['scale', scaling(0)],
  ['edit', { operation: 'UPDATE', oldObject: setOf({}), object: setOf({ replicas: 1 }) }],
  ['delete', deleting()],
])('by %s no more pods are taken than etcd can spare', async (_, request) => {
  expect(await answerTo(request)).toEqual(['QuorumAtRisk']);
  expect(told).toMatchObject([
    {
      about: [
        { kind: 'StatefulSet', name: 'etcd' },
        { kind: 'EtcdGuard', name: 'etcd' },
      ],
      type: 'Warning',
      reason: 'QuorumAtRisk',
      message: expect.stringMatching(/ of StatefulSet etcd by jane refused: /),
    },
  ]);
  expect(JSON.parse(log)).toMatchObject({ decision: 'deny', guard: 'default/etcd' });
  expect(await counted()).toHaveLength(1);
});

it('a dry run gets the same answer, and leaves neither an Event nor a count', async () => {
  expect(await answerTo(scaling(0, { dryRun: true }))).toEqual(['QuorumAtRisk']);
  expect(told).toEqual([]);
  expect(await counted()).toEqual([]);
  expect(JSON.parse(log)).toMatchObject({ dryRun: true });
});

it('the pods of the new ordinals stay, wherever they begin', async () => {
  expect((await answerTo(scaling(2)))[0]).toBe('allowed');
  // etcd-0 goes as well as etcd-2.
  api.put(setOf({ ordinals: { start: 1 } }));
  expect((await answerTo(scaling(1)))[0]).toBe('QuorumAtRisk');
  expect((await answerTo(scaling(2)))[0]).toBe('allowed');
});

it.each([
  ['whenScaled', scaling(0), 'QuorumAtRisk'],
  ['whenDeleted', scaling(0), 'allowed'],
  ['whenDeleted', deleting(), 'QuorumAtRisk'],
])('no policy releases data that goes with its pods: %s', async (when, request, expected) => {
  api.put(guardObject({ spec: { policy: { quorum: 'Warn' } } }));
  const set = setOf({
    volumeClaimTemplates: [{ metadata: { name: 'data' } }],
    persistentVolumeClaimRetentionPolicy: { [when]: 'Delete' },
  });
  api.put(set);
  const asked = request.operation === 'DELETE' ? { ...request, oldObject: set } : request;
  expect((await answerTo(asked))[0]).toBe(expected);
});

const setWith = (replicas: number, whenScaled: string) =>
  setOf({
    replicas,
    volumeClaimTemplates: [{ metadata: { name: 'data' } }],
    persistentVolumeClaimRetentionPolicy: { whenScaled },
  });

it.each([
  ['Retain', 'Delete', 'QuorumAtRisk'],
  ['Delete', 'Retain', 'allowed'],
])('whenScaled counts as the same edit leaves it: from %s to %s', async (before, after, then) => {
  api.put(guardObject({ spec: { policy: { quorum: 'Warn' } } }));
  const request = { operation: 'UPDATE', oldObject: setWith(3, before), object: setWith(1, after) };
  expect((await answerTo(request))[0]).toBe(then);
});

const from = (start: number, replicas = 3) => setOf({ ordinals: { start }, replicas });

it.each([
  ['from 0-2 to 3-5', setOf({}), from(3), 'QuorumAtRisk'],
  ['from 0-2 to 2-4', setOf({}), from(2), 'QuorumAtRisk'],
  ['from 0-2 to 1-3', setOf({}), from(1), 'allowed'],
  ['from 0-2 to 1-2', from(0), from(1, 2), 'allowed'],
  ['from 0-2 to 1', setOf({}), from(1, 1), 'QuorumAtRisk'],
  ['from 1-3 to 0-2, where only etcd-1 and etcd-2 run', from(1), from(0), 'allowed'],
  ['from 3-5 to 0-2, of which none runs', from(3), setOf({}), 'allowed'],
  ['from 0-2 to none', setOf({}), from(5, 0), 'QuorumAtRisk'],
])('other ordinals take the pods that are none of them: %s', async (_, oldObject, object, then) => {
  const [answer] = await answerTo({ operation: 'UPDATE', oldObject, object });
  expect(answer).toBe(then);
});

it('of more pods on both sides nobody is asked', async () => {
  const request = { operation: 'UPDATE', oldObject: from(2), object: from(1, 5) };
  expect(await answerTo(request)).toEqual(['allowed']);
  expect(api.calls).toEqual([]);
});

it('an Event tells of a refused change of ordinals', async () => {
  await answerTo({ operation: 'UPDATE', oldObject: setOf({}), object: from(3) });
  expect(told).toMatchObject([
    { message: expect.stringMatching(/^Change of ordinals of StatefulSet etcd by jane refused: /) },
  ]);
});

it('a StatefulSet that no EtcdGuard concerns is not looked at further', async () => {
  api.put(setOf({}, { app: 'web' }));
  expect(await answerTo(scaling(0))).toEqual(['allowed']);
  expect(await answerTo(deleting({}, setOf({}, { app: 'web' })))).toEqual(['allowed']);
  expect(log).toBe('');
});

it('ordinary pods that a guard only injects files into are nobody’s members, unless it has seen an etcd', async () => {
  for (const pod of PODS) etcd.stop(pod);
  const containers = [{ name: 'web', image: 'nginx' }];
  const template = { metadata: { labels: { app: 'web' } }, spec: { containers } };
  const request = deleting({}, setOf({ template }));
  const spec = { selector: { matchLabels: { app: 'web' } } };
  for (const pod of PODS) api.put(podObject(pod, { labels: { app: 'web' } }));
  api.put(guardObject({ spec }));
  expect(await answerTo(request)).toEqual(['allowed']);
  api.put(guardObject({ spec, status: { voters: 3 } }));
  expect(await answerTo(request)).toEqual(['Unverifiable']);
});

it('a namespace that is being deleted has no guards', async () => {
  const metadata = { name: 'default', deletionTimestamp: '2026-01-01T00:00:00Z' };
  api.put({ apiVersion: 'v1', kind: 'Namespace', metadata });
  expect(await answerTo(deleting())).toEqual(['allowed']);
});

it('while the EtcdGuards can’t be read it is allowed with a warning: each pod is still judged', async () => {
  api.fault = ({ plural }) =>
    plural === 'etcdguards' ? new ApiError('timeout', 'it did not answer') : null;
  const [answer, warning] = await answerTo(scaling(0));
  expect(answer).toBe('allowed');
  expect(warning).toMatch(/^etcd-guard has not checked this change: /);
  expect(JSON.parse(log)).toMatchObject({ msg: 'could not judge a StatefulSet' });
});

it('while etcd can’t be judged it is refused', async () => {
  for (const pod of PODS) etcd.stop(pod);
  expect(await answerTo(scaling(2))).toEqual(['Unverifiable']);
});

const WAITS = [{ name: 'etcd', state: { waiting: { reason: 'CrashLoopBackOff' } } }];

it.each([
  ['was never scheduled', { spec: { nodeName: '' }, status: { phase: 'Pending', podIP: '' } }],
  ['never came up', { status: { containerStatuses: WAITS } }],
])('an etcd that %s goes as its pods may', async (_why, pod) => {
  for (const name of PODS) {
    etcd.stop(name);
    api.put(podObject(name, pod));
  }
  expect(await answerTo(deleting())).toEqual(['allowed']);
  expect(await answerTo(scaling(0))).toEqual(['allowed']);
});

it('an etcd that is shut down while its claims are being deleted loses its data, and who does it is told', async () => {
  api.put(guardObject({ spec: { suspend: true } }));
  for (const pod of PODS) api.put(podObject(pod, { spec: claimingSpec(pod) }));
  for (const pod of PODS) api.put(claimObject(`data-${pod}`, { terminating: pod !== 'etcd-0' }));
  const [is, ...warnings] = await answerTo(scaling(0));
  expect(is).toBe('allowed');
  expect(warnings).toContainEqual(
    expect.stringMatching(/^The data of etcd-1, etcd-2 is lost with the pods, .* save a snapshot/),
  );
  expect(etcd.calls).toEqual([]);
});

describe('a scale-down that deletes claims', () => {
  beforeEach(() => {
    const persistentVolumeClaimRetentionPolicy = { whenScaled: 'Delete' };
    const volumeClaimTemplates = [{ metadata: { name: 'data' } }];
    api.put(setOf({ persistentVolumeClaimRetentionPolicy, volumeClaimTemplates }));
  });

  it('is judged although no pod runs, unless the guard has never seen a quorum', async () => {
    for (const pod of PODS) {
      etcd.stop(pod);
      api.put(podObject(pod, { ip: null }));
    }
    expect(await answerTo(scaling(1))).toEqual(['allowed']);
    api.put(guardObject({ status: { voters: 3 } }));
    expect(await answerTo(scaling(1))).toEqual(['Unverifiable']);
  });

  it('is denied if a guard that has never seen a quorum finds a survivor without a leader', async () => {
    api.put(guardObject({ spec: { policy: { unknown: 'AllowUntilSeen' } } }));
    for (const pod of ['etcd-1', 'etcd-2']) etcd.stop(pod);
    expect(await answerTo(scaling(1))).toEqual(['Unverifiable']);
    for (const pod of ['etcd-1', 'etcd-2']) api.put(podObject(pod, { ip: null }));
    expect(await answerTo(scaling(1))).toEqual(['Unverifiable']);
  });

  it('is allowed if the StatefulSet has no replicas already', async () => {
    api.put(guardObject({ status: { voters: 3 } }));
    for (const pod of PODS) api.remove('Pod', pod);
    const policy = { persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } };
    const stopped = setOf({
      ...policy,
      replicas: 0,
      volumeClaimTemplates: [{ metadata: { name: 'data' } }],
    });
    expect(await answerTo(deleting({}, stopped))).toEqual(['allowed']);
  });

  it('is denied while the other voters are behind a volume that it deletes', async () => {
    const record = { pod: 'etcd-2', member: 'a3', clusterId: 'c1', raftIndex: '1000001' };
    api.put(guardObject({ status: { voters: 3, volumes: { 'uid-of-etcd-2': record } } }));
    etcd.stop('etcd-2');
    expect(await answerTo(scaling(2))).toEqual(['Unverifiable']);
  });
});

it('a review takes no more calls beside 100 other EtcdGuards', async () => {
  const review = async () => [
    await recordCalls(api, () => answerTo(scaling(1))),
    await recordCalls(api, () => answerTo(deleting({}, setOf({}, { app: 'db' })))),
  ];
  api.put(guardObject({ status: { voters: 3 } }));
  const alone = await review();
  expect(alone.map(({ calls }) => calls.length)).toEqual([4, 1]);
  putNeighbours(api, 100);
  expect(await review()).toEqual(alone);
});
