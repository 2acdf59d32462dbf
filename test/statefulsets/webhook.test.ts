import { evaluate } from '@marcbachmann/cel-js';
import { beforeEach, describe, expect, test } from 'vitest';
import type { NewEvent } from '../../src/webhook/admission/events.ts';
import type { Mode } from '../../src/webhook/admission/mode.ts';
import { ApiError } from '../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { serveKubernetes } from '../../src/statefulsets/webhook.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  configFileObject,
  configFileSpec,
  guardObject,
  podObject,
  recordClaims,
  type PodOptions,
} from '../fakes/kubernetes-objects.ts';
import { putNeighbours, recordCalls } from '../fakes/neighbours.ts';
import { matchConditions } from '../harness/guard/match-conditions.ts';
import { PROMISE } from '../harness/guard/promises.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];

let etcd: FakeEtcd;
let api: FakeKubernetes;
let metrics: Metrics;
let recordedEvents: NewEvent[];
let log: string;
/** The message of the last denial. */
let denial: string | undefined;

beforeEach(() => {
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(guardObject(), buildSet({}));
  for (const pod of PODS) putPod(pod);
  recordedEvents = [];
  log = '';
});

/** Stores a pod of that revision whose data is on a claim. */
function putPod(name: string, revision = 'old', options: PodOptions = {}): void {
  const labels = { app: 'etcd', 'controller-revision-hash': revision };
  api.put(podObject(name, { labels, spec: claimingSpec(name), ...options }));
  api.put(claimObject(`data-${name}`));
}

function buildSet(spec: object, labels: Readonly<Record<string, string>> = { app: 'etcd' }) {
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'etcd', namespace: 'default', uid: 'uid-of-set' },
    spec: { replicas: 3, template: { metadata: { labels } }, ...spec },
  };
}

const buildScale = (replicas: number) => ({
  apiVersion: 'autoscaling/v1',
  kind: 'Scale',
  metadata: { name: 'etcd', namespace: 'default' },
  spec: replicas === 0 ? {} : { replicas },
});

/** `allowed`, or the reason; then the warnings. */
async function answerTo(request: object, mode: Mode = 'enforce'): Promise<readonly string[]> {
  metrics = new Metrics('test');
  const reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: () => Date.now(),
    onView: () => undefined,
  });
  const { handle } = serveKubernetes({
    mode,
    reader,
    metrics,
    recordEvent: (one) => void recordedEvents.push(one),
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
  const at = { timeoutMs: 30_000, arrivedAtMs: performance.now() };
  const { body } = await handle(review, at);
  reader.close();
  const { response } = JSON.parse(JSON.stringify(body));
  const { status, warnings = [] } = response;
  denial = status?.message;
  return [response.allowed ? 'allowed' : status.details.causes[0].reason, ...warnings];
}

const scaleRequest = (to: number, more: object = {}) => ({
  operation: 'UPDATE',
  subResource: 'scale',
  oldObject: buildScale(3),
  object: buildScale(to),
  ...more,
});
const deleteRequest = (options: object = {}, object: object = buildSet({})) => ({
  operation: 'DELETE',
  oldObject: object,
  options,
});

async function listCounted(): Promise<readonly string[]> {
  const { body } = await metrics.renderExposition('');
  return body.split('\n').filter((line) => line.startsWith('etcdguard_statefulset_reviews_total{'));
}

test.each([
  ['the same number of replicas', scaleRequest(3)],
  ['more replicas', scaleRequest(5)],
  ['another template', { operation: 'UPDATE', oldObject: buildSet({}), object: buildSet({ x: 1 }) }],
  ['a deletion that orphans the pods', deleteRequest({ propagationPolicy: 'Orphan' })],
  ['a deletion with orphanDependents', deleteRequest({ orphanDependents: true })],
  ['a new StatefulSet', { operation: 'CREATE', object: buildSet({}) }],
  ['a status update', { operation: 'UPDATE', subResource: 'status', oldObject: buildSet({}), object: {} }],
])('allows %s without any API call', async (_, request) => {
  expect(await answerTo(request)).toEqual(['allowed']);
  expect(api.calls).toEqual([]);
});

test.each([
  ['a scale-down', scaleRequest(0)],
  ['an edit', { operation: 'UPDATE', oldObject: buildSet({}), object: buildSet({ replicas: 1 }) }],
  ['a deletion', deleteRequest()],
])('refuses %s that takes more pods than etcd can spare', async (_, request) => {
  expect(await answerTo(request)).toEqual(['QuorumAtRisk']);
  expect(recordedEvents).toMatchObject([
    {
      involvedObjects: [
        { kind: 'StatefulSet', name: 'etcd' },
        { kind: 'EtcdGuard', name: 'etcd' },
      ],
      type: 'Warning',
      reason: 'QuorumAtRisk',
      message: expect.stringMatching(/ of StatefulSet etcd by jane denied: /),
    },
  ]);
  expect(JSON.parse(log)).toMatchObject({ decision: 'deny', guard: 'default/etcd' });
  expect(await listCounted()).toHaveLength(1);
});

test('gives a dry run the same answer, and neither records an Event nor counts it', async () => {
  expect(await answerTo(scaleRequest(0, { dryRun: true }))).toEqual(['QuorumAtRisk']);
  expect(recordedEvents).toEqual([]);
  expect(await listCounted()).toEqual([]);
  expect(JSON.parse(log)).toMatchObject({ dryRun: true });
});

test('takes ordinals.start into account for the pods that a scale-down removes', async () => {
  expect((await answerTo(scaleRequest(2)))[0]).toBe('allowed');
  // Of the pods that run, only etcd-2 stays.
  api.put(buildSet({ ordinals: { start: 2 } }));
  expect((await answerTo(scaleRequest(2)))[0]).toBe('QuorumAtRisk');
});

test.each([
  ['whenScaled', scaleRequest(0), 'QuorumAtRisk'],
  ['whenDeleted', scaleRequest(0), 'allowed'],
  ['whenDeleted', deleteRequest(), 'QuorumAtRisk'],
])('overrides quorum: Warn only when the retention policy deletes the PVCs: %s', async (when, request, expected) => {
  api.put(guardObject({ spec: { policy: { quorum: 'Warn' } } }));
  const set = buildSet({
    volumeClaimTemplates: [{ metadata: { name: 'data' } }],
    persistentVolumeClaimRetentionPolicy: { [when]: 'Delete' },
  });
  api.put(set);
  const asked = request.operation === 'DELETE' ? { ...request, oldObject: set } : request;
  expect((await answerTo(asked))[0]).toBe(expected);
});

const setWith = (replicas: number, whenScaled: string) =>
  buildSet({
    replicas,
    volumeClaimTemplates: [{ metadata: { name: 'data' } }],
    persistentVolumeClaimRetentionPolicy: { whenScaled },
  });

test.each([
  ['Retain', 'Delete', 'QuorumAtRisk'],
  ['Delete', 'Retain', 'allowed'],
])('uses the value of whenScaled after the same edit: from %s to %s', async (before, after, then) => {
  api.put(guardObject({ spec: { policy: { quorum: 'Warn' } } }));
  const request = { operation: 'UPDATE', oldObject: setWith(3, before), object: setWith(1, after) };
  expect((await answerTo(request))[0]).toBe(then);
});

const setFromOrdinal = (start: number, replicas = 3) => buildSet({ ordinals: { start }, replicas });

test.each([
  ['from 0-2 to 3-5', buildSet({}), setFromOrdinal(3), 'QuorumAtRisk'],
  ['from 0-2 to 2-4', buildSet({}), setFromOrdinal(2), 'QuorumAtRisk'],
  ['from 0-2 to 1-3', buildSet({}), setFromOrdinal(1), 'allowed'],
  ['from 0-2 to 1-2', setFromOrdinal(0), setFromOrdinal(1, 2), 'allowed'],
  ['from 0-2 to 1', buildSet({}), setFromOrdinal(1, 1), 'QuorumAtRisk'],
  ['from 1-3 to 0-2, where only etcd-1 and etcd-2 run', setFromOrdinal(1), setFromOrdinal(0), 'allowed'],
  ['from 3-5 to 0-2, of which none runs', setFromOrdinal(3), buildSet({}), 'allowed'],
  ['from 0-2 to none', buildSet({}), setFromOrdinal(5, 0), 'QuorumAtRisk'],
])('judges a change of ordinals by the pods outside the new range: %s', async (_, oldObject, object, then) => {
  const [answer] = await answerTo({ operation: 'UPDATE', oldObject, object });
  expect(answer).toBe(then);
});

test('allows widening the ordinals on both sides without any API call', async () => {
  const request = { operation: 'UPDATE', oldObject: setFromOrdinal(2), object: setFromOrdinal(1, 5) };
  expect(await answerTo(request)).toEqual(['allowed']);
  expect(api.calls).toEqual([]);
});

test('records an Event for a refused change of ordinals', async () => {
  await answerTo({ operation: 'UPDATE', oldObject: buildSet({}), object: setFromOrdinal(3) });
  expect(recordedEvents).toMatchObject([
    { message: expect.stringMatching(/^Change of ordinals of StatefulSet etcd by jane denied: /) },
  ]);
});

test('allows changes of a StatefulSet that no EtcdGuard selects, and logs nothing', async () => {
  api.put(buildSet({}, { app: 'web' }));
  expect(await answerTo(scaleRequest(0))).toEqual(['allowed']);
  expect(await answerTo(deleteRequest({}, buildSet({}, { app: 'web' })))).toEqual(['allowed']);
  expect(log).toBe('');
});

test('allows deleting a selected StatefulSet that shows no sign of etcd, unless etcd was seen before', async () => {
  for (const pod of PODS) etcd.stop(pod);
  const containers = [{ name: 'web', image: 'nginx' }];
  const template = { metadata: { labels: { app: 'web' } }, spec: { containers } };
  const request = deleteRequest({}, buildSet({ template }));
  const spec = { selector: { matchLabels: { app: 'web' } } };
  for (const pod of PODS) api.put(podObject(pod, { labels: { app: 'web' } }));
  api.put(guardObject({ spec }));
  expect(await answerTo(request)).toEqual(['allowed']);
  api.put(guardObject({ spec, status: { voters: 3 } }));
  expect(await answerTo(request)).toEqual(['Unverifiable']);
});

test('allows deleting a StatefulSet in a namespace that is being deleted', async () => {
  const metadata = { name: 'default', deletionTimestamp: '2026-01-01T00:00:00Z' };
  api.put({ apiVersion: 'v1', kind: 'Namespace', metadata });
  expect(await answerTo(deleteRequest())).toEqual(['allowed']);
});

test('allows a scale-down with a warning while EtcdGuards can’t be read, since each pod is still reviewed', async () => {
  api.fault = ({ plural }) => (plural === 'etcdguards' ? new ApiError('timeout', 'it did not answer') : null);
  const [answer, warning] = await answerTo(scaleRequest(0));
  expect(answer).toBe('allowed');
  expect(warning).toBe('etcd-guard has not checked this change: it did not answer');
  expect(JSON.parse(log)).toMatchObject({ msg: 'could not judge a StatefulSet' });
});

test('does not say that PVCs are deleted when they can’t be read', async () => {
  api.put(guardObject({ spec: { policy: { shutdown: 'Allow' } } }));
  api.fault = ({ plural }) => (plural === 'persistentvolumeclaims' ? new ApiError('timeout', 'late') : null);
  const answer = await answerTo(scaleRequest(0));
  expect([answer[0], answer.at(-1)]).toEqual([
    'allowed',
    'etcd-guard could not read the PVCs of etcd-0, etcd-1, etcd-2, and has not checked that their data outlives the pods.',
  ]);
});

test('refuses a scale-down while etcd can’t be judged', async () => {
  for (const pod of PODS) etcd.stop(pod);
  expect(await answerTo(scaleRequest(2))).toEqual(['Unverifiable']);
});

const WAITS = [{ name: 'etcd', state: { waiting: { reason: 'CrashLoopBackOff' } } }];

test.each([
  ['was never scheduled', { spec: { nodeName: '' }, status: { phase: 'Pending', podIP: '' } }],
  ['never came up', { status: { containerStatuses: WAITS } }],
])('allows deleting or scaling down an etcd that %s', async (_why, pod) => {
  for (const name of PODS) {
    etcd.stop(name);
    api.put(podObject(name, pod));
  }
  expect(await answerTo(deleteRequest())).toEqual(['allowed']);
  expect(await answerTo(scaleRequest(0))).toEqual(['allowed']);
});

test('warns of data loss when an etcd is shut down while its PVCs are being deleted', async () => {
  api.put(guardObject({ spec: { suspend: true } }));
  for (const pod of PODS) api.put(podObject(pod, { spec: claimingSpec(pod) }));
  for (const pod of PODS) api.put(claimObject(`data-${pod}`, { terminating: pod !== 'etcd-0' }));
  const [is, ...warnings] = await answerTo(scaleRequest(0));
  expect(is).toBe('allowed');
  expect(warnings).toContainEqual(
    expect.stringMatching(/^The data of etcd-1, etcd-2 is lost with the pods, .* save a snapshot/),
  );
  expect(etcd.calls).toEqual([]);
});

describe('a scale-down that deletes PVCs', () => {
  beforeEach(() => {
    const persistentVolumeClaimRetentionPolicy = { whenScaled: 'Delete' };
    const volumeClaimTemplates = [{ metadata: { name: 'data' } }];
    api.put(buildSet({ persistentVolumeClaimRetentionPolicy, volumeClaimTemplates }));
  });

  test('is judged although no pod runs, unless the EtcdGuard has never seen a quorum', async () => {
    for (const pod of PODS) {
      etcd.stop(pod);
      api.put(podObject(pod, { ip: null }));
    }
    expect(await answerTo(scaleRequest(1))).toEqual(['allowed']);
    api.put(guardObject({ status: { voters: 3 } }));
    expect(await answerTo(scaleRequest(1))).toEqual(['Unverifiable']);
  });

  test('is denied when a member answers without a leader, even if no quorum was ever seen', async () => {
    api.put(guardObject({ spec: { policy: { unknown: 'AllowUntilSeen' } } }));
    for (const pod of ['etcd-1', 'etcd-2']) etcd.stop(pod);
    expect(await answerTo(scaleRequest(1))).toEqual(['Unverifiable']);
    for (const pod of ['etcd-1', 'etcd-2']) api.put(podObject(pod, { ip: null }));
    expect(await answerTo(scaleRequest(1))).toEqual(['Unverifiable']);
  });

  test('is denied while the other voters are behind a volume that it deletes', async () => {
    const record = { pod: 'etcd-2', member: 'a3', clusterId: 'c1', raftIndex: '1000001' };
    api.put(guardObject({ status: { voters: 3, volumes: { 'uid-of-etcd-2': record } } }));
    etcd.stop('etcd-2');
    expect(await answerTo(scaleRequest(2))).toEqual(['Unverifiable']);
  });
});

const stoppedSet = (whenDeleted: string, spec: object = {}) =>
  buildSet({
    replicas: 0,
    persistentVolumeClaimRetentionPolicy: { whenDeleted, whenScaled: whenDeleted },
    volumeClaimTemplates: [{ metadata: { name: 'data' } }],
    ...spec,
  });

describe('deleting a StatefulSet without replicas that owns its PVCs', () => {
  const request = deleteRequest({}, stoppedSet('Delete'));

  beforeEach(() => {
    api.put(guardObject({ status: { voters: 3 } }));
    const owner = { kind: 'StatefulSet', name: 'etcd', uid: 'uid-of-set' };
    for (const pod of PODS) {
      api.remove('Pod', pod);
      api.put(claimObject(`data-${pod}`, { owner }));
    }
  });

  test('is refused, and the refusal names both ways to proceed', async () => {
    expect(await answerTo(request)).toEqual(['Unverifiable']);
    expect(denial?.split('\n')).toEqual([
      'Deleting StatefulSet etcd is denied: it has no replicas, but its PVCs would be deleted with it (persistentVolumeClaimRetentionPolicy).',
      'They may hold the only data of etcd cluster default/etcd.',
      'Next: to keep the PVCs, add --cascade=orphan.',
      'If you mean to delete the data, suspend its EtcdGuard, then retry:',
      `  kubectl patch etcdguard etcd -n default --type=merge -p '{"spec":{"suspend":true}}'`,
      'Reason: Unverifiable',
    ]);
    const orphaning = deleteRequest({ propagationPolicy: 'Orphan' }, stoppedSet('Delete'));
    expect(await answerTo(orphaning)).toEqual(['allowed']);
    api.put(guardObject({ spec: { suspend: true }, status: { voters: 3 } }));
    expect((await answerTo(request))[0]).toBe('allowed');
  });

  test('is refused even after a switch to Retain, and under a policy that accepts downtime', async () => {
    api.put(buildPolicy({ unknown: 'Allow', quorum: 'Warn' }));
    expect(await answerTo(deleteRequest({}, stoppedSet('Retain')))).toEqual(['Unverifiable']);
  });

  test('is refused while the PVCs can’t be listed, and judged by its retention policy if that is forbidden', async () => {
    api.fault = ({ plural }) =>
      plural === 'persistentvolumeclaims' ? new ApiError('timeout', 'it did not answer') : null;
    await answerTo(deleteRequest({}, stoppedSet('Retain')));
    expect(denial).toMatch(/its PVCs can't be listed, and may be deleted.*Next: retry/s);
    api.fault = ({ plural }) => (plural === 'persistentvolumeclaims' ? new ApiError('forbidden', 'no') : null);
    expect(await answerTo(request)).toEqual(['Unverifiable']);
    expect(await answerTo(deleteRequest({}, stoppedSet('Retain')))).toEqual(['allowed']);
  });

  test('is allowed with a warning of data loss under shutdown: Allow', async () => {
    api.put(buildPolicy({ shutdown: 'Allow' }));
    expect(await answerTo(deleteRequest({}, stoppedSet('Retain')))).toEqual([
      'allowed',
      expect.stringContaining('its data is deleted with its PVCs'),
    ]);
  });

  test('is allowed once its PVCs are gone or it no longer owns them', async () => {
    api.remove('PersistentVolumeClaim', 'data-etcd-0');
    for (const pod of PODS.slice(1)) api.put(claimObject(`data-${pod}`));
    expect(await answerTo(request)).toEqual(['allowed']);
  });

  test('is allowed when etcd has moved to another StatefulSet', async () => {
    const others = ['new-0', 'new-1', 'new-2'];
    etcd = new FakeEtcd(others);
    for (const pod of others) putPod(pod);
    expect(await answerTo(request)).toEqual(['allowed']);
  });

  test('is not confused with a change of ordinals, which deletes no PVC', async () => {
    const renumbered = stoppedSet('Delete', { ordinals: { start: 3 } });
    expect(await answerTo(updateRequest(stoppedSet('Delete'), renumbered))).toEqual(['allowed']);
  });
});

test('makes no more API calls for a review beside 100 other EtcdGuards', async () => {
  const review = async () => [
    await recordCalls(api, () => answerTo(scaleRequest(1))),
    await recordCalls(api, () => answerTo(deleteRequest({}, buildSet({}, { app: 'db' })))),
  ];
  api.put(guardObject({ status: { voters: 3 } }));
  for (const pod of PODS) api.put(podObject(pod));
  const alone = await review();
  expect(alone.map(({ calls }) => calls.length)).toEqual([4, 1]);
  putNeighbours(api, 100);
  expect(await review()).toEqual(alone);
});

const buildPolicy = (policy: object) => guardObject({ spec: { policy }, status: { voters: 3 } });

/** A StatefulSet whose controller has recorded the revision `new`. */
function setUpdatedBy(type: string, image: string, spec: object = {}) {
  const containers = [{ name: 'etcd', image }];
  const template = { metadata: { labels: { app: 'etcd' } }, spec: { containers } };
  const set = buildSet({ updateStrategy: { type }, template, ...spec });
  const status = { observedGeneration: 2, updateRevision: 'new' };
  return { ...set, metadata: { ...set.metadata, generation: 2 }, status };
}

const updateRequest = (oldObject: object, object: object) => ({
  operation: 'UPDATE',
  oldObject,
  object,
});
const NEW_TEMPLATE = updateRequest(setUpdatedBy('Recreate', 'etcd:1'), setUpdatedBy('Recreate', 'etcd:2'));

describe('when Flux manages the EtcdGuard', () => {
  const guard = guardObject({ status: { voters: 3 } });
  const labels = { 'kustomize.toolkit.fluxcd.io/name': 'shop' };

  test.each([
    ['a scale to 0', scaleRequest(0, { dryRun: true })],
    ['a deletion', deleteRequest()],
  ])('the refusal of %s says to suspend in an earlier commit', async (_, request) => {
    api.put({ ...guard, metadata: { ...guard.metadata, labels } });
    expect(await answerTo(request)).toEqual(['QuorumAtRisk']);
    expect(denial).toContain('then retry (Flux manages the EtcdGuard: set spec.suspend there, in an earlier commit):');
  });
});

describe('updateStrategy: Recreate', () => {
  const rolling = setUpdatedBy('RollingUpdate', 'etcd:1');
  const recreating = setUpdatedBy('Recreate', 'etcd:1');
  const switching = updateRequest(rolling, recreating);

  test('denies a new template, which would take all pods at once', async () => {
    expect(await answerTo(NEW_TEMPLATE)).toEqual(['QuorumAtRisk']);
    expect(denial?.split('\n')).toEqual([
      'Updating StatefulSet etcd with updateStrategy Recreate would stop etcd cluster default/etcd.',
      'Next: to replace one pod at a time, set updateStrategy to RollingUpdate.',
      'If you mean to stop etcd, suspend its EtcdGuard, then retry:',
      `  kubectl patch etcdguard etcd -n default --type=merge -p '{"spec":{"suspend":true}}'`,
      '[0 of 3 voters would stay healthy; it needs 2]',
      'Reason: QuorumAtRisk',
    ]);
    expect(await listCounted()).toEqual([expect.stringContaining('operation="recreate"')]);
  });

  test('sees a change of any field of the template', async () => {
    const template = { ...recreating.spec.template, fieldOfTomorrow: true };
    const changed = setUpdatedBy('Recreate', 'etcd:1', { template });
    expect(await answerTo(updateRequest(recreating, changed))).toEqual(['QuorumAtRisk']);
  });

  test.each([
    ['more replicas', updateRequest(recreating, setUpdatedBy('Recreate', 'etcd:1', { replicas: 5 }))],
    ['a new template with a switch back', updateRequest(recreating, setUpdatedBy('RollingUpdate', 'etcd:2'))],
    ['a start from 0', updateRequest(setUpdatedBy('Recreate', 'etcd:0', { replicas: 0 }), recreating)],
  ])('allows %s without any API call', async (_, request) => {
    expect(await answerTo(request)).toEqual(['allowed']);
    expect(api.calls).toEqual([]);
  });

  test.each([
    [0, 'allowed'],
    [1, 'allowed'],
    [2, 'QuorumAtRisk'],
  ])('judges a switch to it while %i pods are outdated: %s', async (outdated, answer) => {
    for (const pod of PODS.slice(outdated)) putPod(pod, 'new');
    expect(await answerTo(switching)).toEqual([answer]);
  });

  test('treats all pods as outdated while the status is behind', async () => {
    for (const pod of PODS) putPod(pod, 'new');
    const behind = { ...rolling, metadata: { ...rolling.metadata, generation: 3 } };
    expect(await answerTo(updateRequest(behind, recreating))).toEqual(['QuorumAtRisk']);
  });

  test('is allowed by shutdown: Allow, but not together with a scale-down that costs the quorum', async () => {
    api.put(buildPolicy({ shutdown: 'Allow' }));
    expect(await answerTo(NEW_TEMPLATE)).toEqual([
      'allowed',
      'Updating StatefulSet etcd with updateStrategy Recreate is allowed (policy.shutdown: Allow): etcd may stop until the new pods run.',
    ]);
    const smaller = setUpdatedBy('Recreate', 'etcd:2', { replicas: 1 });
    expect(await answerTo(updateRequest(recreating, smaller))).toEqual(['QuorumAtRisk']);
  });

  test('is not allowed by shutdown: Allow while the location of the data is unknown', async () => {
    api.put(buildPolicy({ shutdown: 'Allow' }));
    for (const pod of PODS) putPod(pod, 'old', { spec: configFileSpec(pod) });
    const risk =
      "The data of etcd-0 may be lost with its pod: its config file /config/etcd.yaml can't be read: there is no ConfigMap etcd.";
    expect(await answerTo(NEW_TEMPLATE)).toEqual(['QuorumAtRisk']);
    expect(denial).toContain(`\n${risk}\nNext: to replace one pod at a time`);
    api.put(guardObject({ spec: { suspend: true } }));
    expect(await answerTo(NEW_TEMPLATE)).toEqual(['allowed', expect.any(String), risk]);
    api.put(buildPolicy({ shutdown: 'Allow' }));
    api.put(configFileObject('/data/etcd'));
    expect(await answerTo(NEW_TEMPLATE)).toEqual(['allowed', expect.stringContaining('may stop')]);
  });

  test.each([
    [
      'on an emptyDir',
      () =>
        putPod('etcd-1', 'old', {
          spec: { ...claimingSpec('etcd-1'), volumes: [{ name: 'data', emptyDir: {} }] },
        }),
    ],
    ['on PVC data-etcd-1, which is being deleted', () => api.put(claimObject('data-etcd-1', { terminating: true }))],
  ])('is not allowed by shutdown: Allow when the data of one pod is %s', async (where, arrange) => {
    api.put(buildPolicy({ shutdown: 'Allow' }));
    arrange();
    expect(await answerTo(NEW_TEMPLATE)).toEqual(['QuorumAtRisk']);
    expect(denial).toContain(`The data of etcd-1 is lost with its pod: it is ${where}.`);
  });

  test('is refused under quorum: Warn for a sole voter that hangs and whose data location is unknown', async () => {
    api.put(guardObject({ spec: { policy: { quorum: 'Warn' } }, status: { voters: 1 } }));
    for (const pod of PODS) etcd.stop(pod);
    for (const pod of PODS.slice(1)) api.remove('Pod', pod);
    putPod('etcd-0', 'old', { spec: configFileSpec('etcd-0') });
    const before = setUpdatedBy('Recreate', 'etcd:1', { replicas: 1 });
    const after = setUpdatedBy('Recreate', 'etcd:2', { replicas: 1 });
    expect(await answerTo(updateRequest(before, after))).toEqual(['Unverifiable']);
  });

  test('denies a new template that comes with a scale-down which etcd could spare', async () => {
    const smaller = setUpdatedBy('Recreate', 'etcd:2', { replicas: 2 });
    expect(await answerTo(updateRequest(recreating, smaller))).toEqual(['QuorumAtRisk']);
  });

  test('is allowed under quorum: Warn for a sole voter, but not for three', async () => {
    api.put(buildPolicy({ quorum: 'Warn' }));
    expect(await answerTo(NEW_TEMPLATE)).toEqual(['QuorumAtRisk']);
    etcd = new FakeEtcd(['etcd-0']);
    for (const pod of PODS.slice(1)) api.remove('Pod', pod);
    expect((await answerTo(NEW_TEMPLATE))[0]).toBe('allowed');
  });

  test('is allowed under quorum: Warn for one of two voters when the other has its own StatefulSet', async () => {
    api.put(buildPolicy({ quorum: 'Warn' }));
    etcd = new FakeEtcd(['etcd-0', 'other-7']);
    for (const pod of PODS.slice(1)) api.remove('Pod', pod);
    putPod('other-7');
    expect((await answerTo(NEW_TEMPLATE))[0]).toBe('allowed');
  });

  test.each([
    [1, 'allowed'],
    [3, 'Unverifiable'],
  ])('with quorum: Warn, for a pod that hangs and an etcd that had %i voters: %s', async (voters, answer) => {
    api.put(guardObject({ spec: { policy: { quorum: 'Warn' } }, status: { voters } }));
    for (const pod of PODS) etcd.stop(pod);
    for (const pod of PODS.slice(1)) api.remove('Pod', pod);
    const before = setUpdatedBy('Recreate', 'etcd:1', { replicas: 1 });
    const after = setUpdatedBy('Recreate', 'etcd:2', { replicas: 1 });
    expect((await answerTo(updateRequest(before, after)))[0]).toBe(answer);
  });

  test('allows fixing a broken template: at once if no pod runs, otherwise with the EtcdGuard suspended', async () => {
    api.put(buildPolicy({}));
    for (const pod of PODS) etcd.stop(pod);
    expect(await answerTo(NEW_TEMPLATE)).toEqual(['Unverifiable']);
    expect(denial).toContain('suspend its EtcdGuard, then retry');
    for (const pod of PODS) putPod(pod, 'old', { status: { containerStatuses: WAITS } });
    expect(await answerTo(NEW_TEMPLATE)).toEqual(['allowed']);
    for (const pod of PODS) putPod(pod);
    api.put(guardObject({ spec: { suspend: true } }));
    expect((await answerTo(NEW_TEMPLATE))[0]).toBe('allowed');
  });

  test.each([
    ['a new template', NEW_TEMPLATE, true],
    ['a switch', switching, true],
    ['a rolling update', updateRequest(rolling, setUpdatedBy('RollingUpdate', 'etcd:2')), false],
    ['a Scale with more replicas', scaleRequest(5), false],
  ])(
    'the match conditions decide correctly whether to send %s to etcd-guard',
    (_, { operation, ...objects }, isSent) => {
      const variables = { request: { operation }, ...objects };
      const results = matchConditions('statefulsets').map(({ expression }) => evaluate(expression, variables));
      expect(results.every(Boolean)).toBe(isSent);
    },
  );
});

const onEmptyDir = (pod: string) => ({ ...claimingSpec(pod), volumes: [{ name: 'data', emptyDir: {} }] });

describe('a scale-down to 0 with shutdown: Allow', () => {
  beforeEach(() => {
    api.put(buildPolicy({ shutdown: 'Allow' }));
    putPod('etcd-0', 'old', { spec: configFileSpec('etcd-0') });
  });

  test('is allowed while the location of the data is unknown', async () => {
    expect(await answerTo(scaleRequest(0))).toEqual(['allowed', expect.stringMatching(/etcd stops\.$/)]);
  });

  test.each([
    ['on an emptyDir', () => putPod('etcd-1', 'old', { spec: onEmptyDir('etcd-1') })],
    ['on PVC data-etcd-1, which is being deleted', () => api.put(claimObject('data-etcd-1', { terminating: true }))],
  ])('is denied if the data of one pod is %s', async (where, arrange) => {
    arrange();
    expect(await answerTo(scaleRequest(0))).toEqual(['QuorumAtRisk']);
    expect(denial).toContain(`\nThe data of etcd-1 is lost with its pod: it is ${where}.\n`);
  });

  test('is denied if the retention policy deletes the PVCs, also without deletion protection', async () => {
    const persistentVolumeClaimRetentionPolicy = { whenScaled: 'Delete' };
    api.put(buildSet({ volumeClaimTemplates: [{ metadata: { name: 'data' } }], persistentVolumeClaimRetentionPolicy }));
    const policy = { shutdown: 'Allow', deletionProtection: false };
    api.put(buildPolicy(policy));
    expect(await answerTo(scaleRequest(0))).toEqual(['QuorumAtRisk']);
    expect(denial).toMatch(/The PVCs of its pods would be deleted with them.*"suspend":true/s);
    api.put(guardObject({ spec: { policy, suspend: true } }));
    expect(await answerTo(scaleRequest(0))).toContain('allowed');
  });
});

function stopAllOnEmptyDirs(status: Readonly<Record<string, unknown>>): void {
  for (const pod of PODS) {
    etcd.stop(pod);
    putPod(pod, 'old', { spec: onEmptyDir(pod), status });
  }
}

describe('an etcd on emptyDirs', () => {
  const LOST = 'All data of etcd cluster default/etcd is lost with its pods: it is on an emptyDir.';
  beforeEach(() => {
    for (const pod of PODS) putPod(pod, 'old', { spec: onEmptyDir(pod) });
  });

  test('gets a warning that all of its data is lost when it is deleted', async () => {
    const request = deleteRequest();
    expect(await answerTo(request)).toEqual(['QuorumAtRisk']);
    expect(denial).toContain('\nAll of its data would be lost: it is on an emptyDir.\n');
    api.put(buildPolicy({ shutdown: 'Allow' }));
    expect(await answerTo(request)).toContain(LOST);
    api.put(guardObject({ spec: { suspend: true } }));
    expect(await answerTo(request)).toContain(LOST);
  });

  test.each([
    ['recreated', NEW_TEMPLATE],
    ['scaled to 0', scaleRequest(0)],
  ])('is not %s, even with shutdown: Allow, unless its EtcdGuard is suspended', async (_, request) => {
    for (const shutdown of ['Deny', 'Allow']) {
      api.put(buildPolicy({ shutdown }));
      expect(await answerTo(request)).toEqual(['QuorumAtRisk']);
      expect(denial).toContain('\nAll of its data would be lost: it is on an emptyDir.\n');
    }
    api.put(guardObject({ spec: { suspend: true } }));
    expect(await answerTo(request)).toContain(LOST);
  });

  test.each([0, 1])('is not scaled to %i under quorum: Warn, and the denial begins with the loss', async (replicas) => {
    api.put(buildPolicy({ shutdown: 'Allow', quorum: 'Warn' }));
    expect(await answerTo(scaleRequest(replicas))).toEqual(['QuorumAtRisk']);
    expect(denial).toMatch(/^The data of etcd-\d would be lost with its pod: it is on an emptyDir\.\n/);
    expect(denial).toMatch(/save a snapshot.*"deletionProtection":false/is);
    expect(denial?.includes('remove them from etcd first')).toBe(replicas > 0);
  });

  test.each(['Deny', 'Allow'])('is deleted with a warning under quorum: Warn and shutdown: %s', async (shutdown) => {
    api.put(buildPolicy({ shutdown, quorum: 'Warn' }));
    expect(await answerTo(deleteRequest())).toEqual(['allowed', expect.stringMatching(/^Deleting /), LOST]);
  });

  test.each([{ quorum: 'Warn', deletionProtection: false }, { exempt: ['jane'] }])(
    'is scaled to 0 with a warning under %j',
    async (policy) => {
      api.put(buildPolicy({ shutdown: 'Allow', ...policy }));
      expect(await answerTo(scaleRequest(0))).toEqual(['allowed', expect.stringMatching(/^Scaling /), LOST]);
    },
  );

  test('is not scaled to 0 while all members crash, unless it has never had a quorum', async () => {
    const spec = { policy: { shutdown: 'Allow' } };
    stopAllOnEmptyDirs({ containerStatuses: WAITS });
    api.put(guardObject({ spec, status: { voters: 3 } }));
    expect(await answerTo(scaleRequest(0))).toEqual(['Unverifiable']);
    expect(denial).toMatch(/\nAll of its data would be lost: .*"suspend":true/s);
    api.put(guardObject({ spec }));
    expect(await answerTo(scaleRequest(0))).toEqual(['allowed']);
  });

  test.each([
    ['have been evicted by their kubelets', { phase: 'Failed' }],
    [
      'have never started',
      { phase: 'Pending', containerStatuses: [{ name: 'etcd', state: { waiting: { reason: 'ErrImagePull' } } }] },
    ],
  ])('is scaled to 0 if its pods %s, and so have no data', async (_, status) => {
    stopAllOnEmptyDirs(status);
    api.put(guardObject({ spec: { policy: { shutdown: 'Allow' } }, status: { voters: 3 } }));
    expect(await answerTo(scaleRequest(0))).toContain('allowed');
  });

  test('gets no warning of data loss while one pod stays', async () => {
    api.put(buildPolicy({ quorum: 'Warn', deletionProtection: false }));
    expect(await answerTo(scaleRequest(1))).toEqual(['allowed', expect.stringMatching(/^Scaling /)]);
  });
});

describe('with deletion protection', () => {
  const DELETES_CLAIMS = {
    volumeClaimTemplates: [{ metadata: { name: 'data' } }],
    persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete', whenDeleted: 'Delete' },
  };
  const policy = { shutdown: 'Allow' };
  const status = { voters: 3, volumes: recordClaims(PODS) };

  beforeEach(() => {
    api.put(buildSet(DELETES_CLAIMS));
    api.put(guardObject({ spec: { policy }, status }));
  });

  test.each([
    [0, {}],
    [0, { suspend: true }],
  ])('refuses a scale-down to %i that would delete PVCs of voters: %j', async (to, spec) => {
    api.put(guardObject({ spec: { policy, ...spec }, status }));
    expect(await answerTo(scaleRequest(to))).toEqual(['DeletionProtected']);
    expect(denial).toMatch(/"whenScaled":"Retain".*"deletionProtection":false/s);
  });

  test('allows a scale-down to 0 while it keeps the PVCs of a deleted owner', async () => {
    api.put(buildSet({}));
    api.put(claimObject('data-etcd-1', { owner: { kind: 'StatefulSet', name: 'etcd', uid: 'earlier' } }));
    expect(await answerTo(scaleRequest(0))).toContain('allowed');
    api.put(guardObject({ spec: { policy: { ...policy, deletionProtection: false } }, status }));
    expect(await answerTo(scaleRequest(0))).toEqual(['QuorumAtRisk']);
  });

  test('refuses a scale-down while etcd is down', async () => {
    for (const pod of PODS) etcd.stop(pod);
    expect(await answerTo(scaleRequest(0))).toEqual(['DeletionProtected']);
  });

  test('allows a scale-down after member remove', async () => {
    etcd = new FakeEtcd(['etcd-0', 'etcd-1']);
    expect(await answerTo(scaleRequest(2))).toEqual(['allowed']);
  });

  test('allows a scale-down that keeps the PVCs, or whose caller is exempt', async () => {
    api.put(buildSet({}));
    expect(await answerTo(scaleRequest(0))).toContain('allowed');
    api.put(buildSet(DELETES_CLAIMS));
    api.put(guardObject({ spec: { policy: { ...policy, exempt: ['jane'] } }, status }));
    expect(await answerTo(scaleRequest(0))).toEqual(['allowed', expect.stringContaining('exempt')]);
  });

  test.each([{}, { suspend: true }, { policy: { ...policy, shutdown: 'Deny', exempt: ['jane'] } }])(
    'says in audit mode that the data is deleted with the StatefulSet: %j',
    async (spec) => {
      api.put(guardObject({ spec: { policy, ...spec }, status }));
      expect(await answerTo(deleteRequest({}, buildSet(DELETES_CLAIMS)), 'audit')).toEqual([
        'allowed',
        expect.not.stringMatching(PROMISE),
        'Its data is deleted with its PVCs. Deletion protection has no effect in audit mode.',
      ]);
    },
  );

  test.each([
    ['DeletionProtected', DELETES_CLAIMS],
    ['Unverifiable', {}],
  ])('reports a scale-down as %s in audit mode, and promises nothing', async (reason, spec) => {
    api.put(buildSet(spec));
    for (const pod of ['etcd-0', 'etcd-1']) etcd.stop(pod);
    expect(await answerTo(scaleRequest(1), 'audit')).toEqual([reason]);
    expect(recordedEvents).toMatchObject([{ reason: 'WouldDeny', message: expect.not.stringMatching(PROMISE) }]);
  });

  test('allows deleting the StatefulSet, with a warning that the PVCs stay', async () => {
    expect(await answerTo(deleteRequest({}, buildSet(DELETES_CLAIMS)))).toEqual([
      'allowed',
      expect.stringMatching(/etcd stops\.$/),
      expect.stringContaining('Deletion protection keeps its PVCs'),
    ]);
  });
});

test.each([
  ['QuorumAtRisk', ['vm-0', 'vm-1']],
  ['Unverifiable', ['vm-0', 'vm-1', 'vm-2']],
])('says under %s that voters without a pod may run elsewhere', async (reason, others) => {
  etcd = new FakeEtcd([...PODS, ...others]);
  expect(await answerTo(scaleRequest(2))).toEqual([reason]);
  expect(denial).toMatch(/Next: .*may run elsewhere.*\n.*"suspend":true/);
});

test('says how to keep the PVCs of a deleted owner, whose members do not count', async () => {
  api.put(claimObject('data-etcd-1', { owner: { kind: 'StatefulSet', name: 'etcd', uid: 'earlier' } }));
  expect(await answerTo(scaleRequest(2))).toEqual(['QuorumAtRisk']);
  expect(denial).toMatch(/Next: .*\n {2}kubectl patch pvc data-etcd-1 /);
});

function loseNodes(...pods: readonly string[]): void {
  for (const pod of PODS) putPod(pod, 'old', { owner: 'etcd' });
  for (const pod of pods) etcd.member(pod).reach = 'hangs';
}

describe('while members are out of reach, as on a lost node', () => {
  test('the denial of a scale-down leads to the replacement of the member', async () => {
    loseNodes('etcd-1');
    expect(await answerTo(scaleRequest(2))).toEqual(['QuorumAtRisk']);
    expect(denial).toMatch(
      /wait for it\. Only if etcd-1 has lost its node .*\n {2}etcd-guard replace etcd-1 -n default\n/,
    );
  });

  test('the denial leads to the restore if there is no quorum', async () => {
    loseNodes('etcd-1', 'etcd-2');
    expect(await answerTo(scaleRequest(2))).toEqual(['Unverifiable']);
    expect(denial).toContain('#nodes-are-lost');
  });

  test.each([0, 1])('no repair is named for a scale-down to %i, which healthy members would not allow', async (to) => {
    loseNodes('etcd-1');
    expect(await answerTo(scaleRequest(to))).toEqual(['QuorumAtRisk']);
    expect(denial).not.toContain('lost its node');
  });
});
