import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { NewEvent } from '../../src/webhook/admission/events.ts';
import { serveKubernetes } from '../../src/claims/webhook.ts';
import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import { ApiError, type KubernetesObject } from '../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  namespaceObject,
  podObject,
  recordClaims,
} from '../fakes/kubernetes-objects.ts';
import { putNeighbours, recordCalls } from '../fakes/neighbours.ts';
import { createIdleFlowControl } from '../fakes/flow-control.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];

/** etcd-0 leads. */
let etcd: FakeEtcd;
let api: FakeKubernetes;
let reader: ClusterReader;
let anotherReplica: ClusterReader;
let recordedEvents: NewEvent[];
/** The volumes that the watch of EtcdGuards shows. */
let watchedVolumes: readonly string[];

beforeEach(() => {
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(
    guardObject(),
    buildSet(3),
    ...PODS.map((pod) => podObject(pod, { spec: claimingSpec(pod), owner: 'etcd' })),
    ...PODS.map((pod) => claimObject(`data-${pod}`)),
  );
  const connect = () => etcd;
  const context = { api, connect, nowMs: () => Date.now(), onView: () => undefined };
  reader = new ClusterReader(context);
  anotherReplica = new ClusterReader(context);
  recordedEvents = [];
  watchedVolumes = [];
});
afterEach(() => {
  reader.close();
  anotherReplica.close();
  vi.useRealTimers();
});

function buildSet(replicas: number) {
  const { containers } = claimingSpec('etcd-0');
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'etcd', namespace: 'default', uid: 'uid-of-set-etcd' },
    spec: {
      replicas,
      template: { metadata: { labels: { app: 'etcd' } }, spec: { containers } },
      volumeClaimTemplates: [{ metadata: { name: 'data' } }],
    },
  };
}

interface Answer {
  /** `allowed`, or the reason of the refusal. */
  readonly is: string;
  readonly message: string;
  readonly warnings: readonly string[];
}

async function answerTo(
  claim: string | KubernetesObject,
  by = reader,
  timeoutMs = 30_000,
  username = 'jane',
): Promise<Answer> {
  const { handle } = serveKubernetes({
    mode: 'enforce',
    reader: by,
    checkOperator: () => Promise.reject(new Error('no custom resource owns these claims')),
    flowControl: createIdleFlowControl(),
    isRecordedVolume: (_namespace, uid) => watchedVolumes.includes(uid),
    metrics: new Metrics('test'),
    recordEvent: (one) => void recordedEvents.push(one),
    log: createLogger('error', { write: () => undefined }),
  });
  const review = {
    apiVersion: 'admission.k8s.io/v1',
    kind: 'AdmissionReview',
    request: {
      uid: 'review',
      operation: 'DELETE',
      resource: { group: '', version: 'v1', resource: 'persistentvolumeclaims' },
      namespace: 'default',
      userInfo: { username },
      oldObject: typeof claim === 'string' ? api.at('PersistentVolumeClaim', claim) : claim,
    },
  };
  const at = { timeoutMs, arrivedAtMs: performance.now() };
  const { body } = await handle(review, at);
  const { response } = JSON.parse(JSON.stringify(body));
  const { status = {}, warnings = [] } = response;
  const { message = '', details } = status;
  return { is: response.allowed ? 'allowed' : details?.causes[0].reason, message, warnings };
}

async function getOutcomeFor(claim: string, by = reader): Promise<string> {
  return (await answerTo(claim, by)).is;
}

function readEntries(): Readonly<Record<string, unknown>> {
  return JSON.parse(JSON.stringify(api.at('EtcdGuard', 'etcd')['status'] ?? {})).disruptedPods ?? {};
}

describe('deleting the PVC of a healthy voter', () => {
  beforeEach(() => void (etcd.listsPeerUrls = true));

  test('with an expired break-glass says so, and gets an override with a new expiry', async () => {
    const annotations = {
      'etcd-guard.io/break-glass': 'old',
      'etcd-guard.io/break-glass-until': '2000-01-01T00:00:00Z',
    };
    api.merge('PersistentVolumeClaim', 'data-etcd-2', { metadata: { annotations } });
    const { message } = await answerTo('data-etcd-2');
    expect(message).toContain('Its break-glass is not active: it ended at 2000-01-01T00:00:00Z.');
    const [, until = ''] =
      /annotate pvc data-etcd-2 .* --overwrite .*break-glass-until=(\S+)/.exec(message ?? '') ?? [];
    expect(Date.parse(until)).toBeGreaterThan(Date.now());
  });

  test('is refused with the command that replaces the member', async () => {
    const { is, message } = await answerTo('data-etcd-2');
    expect(is).toBe('DataInUse');
    expect(message).toMatch(
      /^PersistentVolumeClaim data-etcd-2 holds the data of etcd-2 in etcd cluster default\/etcd: it would be lost/,
    );
    expect(message).toContain('\n  etcd-guard replace etcd-2 -n default\n');
    expect(recordedEvents).toMatchObject([{ reason: 'DataInUse', action: 'Refused' }]);
  });

  test('is refused with the same command when the voter is the leader', async () => {
    const { is, message } = await answerTo('data-etcd-0');
    expect(is).toBe('DataInUse');
    expect(message).toContain('\n  etcd-guard replace etcd-0 -n default\n');
  });

  test('is refused with the advice to finish a replacement, when that has removed another voter', async () => {
    const condition = {
      type: 'ReplacementFinished',
      status: 'False',
      reason: 'ReplacementUnfinished',
      message: 'unfinished',
    };
    api.merge('EtcdGuard', 'etcd', {
      status: { conditions: [{ ...condition, lastTransitionTime: '2026-03-04T05:06:07Z' }] },
    });
    etcd = new FakeEtcd(['etcd-0', 'etcd-1']);
    const { is, message } = await answerTo('data-etcd-1');
    expect(is).toBe('QuorumAtRisk');
    expect(message).toMatch(/\nNext: a member is being replaced.*\n.* etcd-guard status etcd -n default\nOverride/);
  });

  test('is refused even with quorum: Warn and unknown: Allow', async () => {
    api.put(guardObject({ spec: { policy: { quorum: 'Warn', unknown: 'Allow' } } }));
    expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
    etcd.stop('etcd-1');
    expect(await getOutcomeFor('data-etcd-2')).toBe('QuorumAtRisk');
    etcd.stop('etcd-2');
    expect(await getOutcomeFor('data-etcd-2')).toBe('QuorumLost');
    etcd.stop('etcd-0');
    expect(await getOutcomeFor('data-etcd-2')).toBe('Unverifiable');
  });

  test('is refused under AllowUntilSeen when the TLS Secret can’t be read for a moment, but not when it is missing', async () => {
    const members = { tls: { secretName: 'etcd-tls' } };
    api.put(guardObject({ spec: { members, policy: { unknown: 'AllowUntilSeen' } } }));
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
    api.fault = ({ plural }) => (plural === 'secrets' ? new ApiError('unauthorized', 'not now') : null);
    expect(await getOutcomeFor('data-etcd-1')).toBe('Unverifiable');
  });

  test('is allowed once its member has been removed from etcd', async () => {
    etcd = new FakeEtcd(['etcd-0', 'etcd-1']);
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  });

  test('is refused while its pod is terminating, as long as its member answers', async () => {
    api.put(podObject('etcd-2', { spec: claimingSpec('etcd-2'), terminating: true }));
    expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
    etcd.stop('etcd-2');
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  });
});

describe('deleting the PVC of a member that is down', () => {
  beforeEach(() => etcd.stop('etcd-2'));

  test('is allowed with a reservation, so that later reviews do not count on the member', async () => {
    const { is, warnings } = await answerTo('data-etcd-2');
    expect(is).toBe('allowed');
    expect(warnings).toEqual([expect.stringContaining('comes back empty')]);
    expect(readEntries()).toMatchObject({
      'uid-of-data-etcd-2': { pod: 'etcd-2', claim: 'data-etcd-2', reason: 'NothingToLose' },
    });
    // It recovers before anything is deleted, and another one falls silent.
    etcd.start('etcd-2');
    etcd.stop('etcd-1');
    expect(await getOutcomeFor('data-etcd-1')).toBe('QuorumAtRisk');
  });

  test('is allowed when its pod is gone', async () => {
    api.remove('Pod', 'etcd-2');
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
    expect(Object.keys(readEntries())).toEqual(['uid-of-data-etcd-2']);
  });

  test('is refused when the member timed out, but is back after a conflict', async () => {
    vi.useFakeTimers();
    api.put(guardObject({ status: { voters: 3 } }));
    etcd.start('etcd-2');
    etcd.member('etcd-2').reach = 'hangs';
    etcd.hold = (call) => {
      if (call !== 'prove' || etcd.member('etcd-2').reach === 'answers') return;
      etcd.member('etcd-2').reach = 'answers';
      api.merge('EtcdGuard', 'etcd', {});
    };
    const [outcome] = await Promise.all([getOutcomeFor('data-etcd-2'), vi.advanceTimersByTimeAsync(5_000)]);
    expect(outcome).toBe('DataInUse');
  });

  test('is refused when another replica reserves a different member at the same moment', async () => {
    // With a quorum on record, the first write is the reservation.
    api.put(guardObject({ status: { voters: 3 } }));
    let isFirst = true;
    // Between what the one has read and its entry, another member is down, and the other replica is asked.
    api.hold = async ({ verb }, at) => {
      if (verb !== 'replace' || at !== 'start' || !isFirst) return;
      isFirst = false;
      etcd.start('etcd-2');
      etcd.stop('etcd-1');
      expect(await getOutcomeFor('data-etcd-1', anotherReplica)).toBe('allowed');
      etcd.start('etcd-1');
      etcd.stop('etcd-2');
    };
    expect(await getOutcomeFor('data-etcd-2')).toBe('QuorumAtRisk');
  });
});

test('protects a PVC whose pod is gone as long as its StatefulSet will recreate the pod', async () => {
  api.remove('Pod', 'etcd-2');
  etcd.stop('etcd-2');
  etcd.stop('etcd-1');
  expect(await getOutcomeFor('data-etcd-2')).toBe('QuorumLost');
  api.put(buildSet(2));
  expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  api.put({ ...buildSet(3), metadata: { name: 'my-own-etcd', namespace: 'default' } });
  expect((await answerTo(api.put(claimObject('data-my-own-etcd-2')))).is).toBe('QuorumLost');
});

test('does not take it for a shutdown when the other pods terminate while the PVC waits for its pod', async () => {
  api.put(guardObject({ spec: { policy: { shutdown: 'Allow' } } }));
  for (const pod of PODS) api.put(podObject(pod, { spec: claimingSpec(pod), terminating: true }));
  api.remove('Pod', 'etcd-2');
  expect(await getOutcomeFor('data-etcd-2')).toBe('QuorumAtRisk');
});

describe('PVCs in phase Lost', () => {
  beforeEach(() => {
    for (const pod of PODS) api.put({ ...claimObject(`data-${pod}`, { phase: 'Lost' }), spec: {} });
  });

  test('are kept while their members serve', async () => {
    for (const pod of PODS) expect(await getOutcomeFor(`data-${pod}`)).toBe('QuorumAtRisk');
  });

  test('may be deleted with a warning once their members are down, even without a quorum', async () => {
    for (const pod of PODS.slice(1)) etcd.stop(pod);
    expect(await answerTo('data-etcd-2')).toMatchObject({
      is: 'allowed',
      warnings: [expect.stringContaining('its volume is lost')],
    });
    expect(await getOutcomeFor('data-etcd-0')).toBe('QuorumLost');
  });

  test('may be deleted when they do not belong to etcd', async () => {
    const claim = api.put(claimObject('postgres-0', { phase: 'Lost' }));
    expect(await answerTo(claim)).toMatchObject({ is: 'allowed', warnings: [] });
  });
});

describe('deleting a PVC without asking etcd', () => {
  // Who waits for it is refused, as time runs out.
  beforeEach(() => {
    etcd.hold = () => new Promise(() => undefined);
  });

  test.each([
    ['a PVC that is already being deleted', claimObject('data-etcd-2', { terminating: true })],
    ['a PVC that never had a volume', claimObject('data-etcd-2', { phase: 'Pending' })],
  ])('is allowed for %s', async (_, claim) => {
    expect(await answerTo(api.put(claim))).toMatchObject({ is: 'allowed', warnings: [] });
  });

  test('is allowed for a PVC of another application', async () => {
    api.put(claimObject('postgres-0'));
    expect(await answerTo('postgres-0')).toMatchObject({ is: 'allowed', warnings: [] });
    api.put(podObject('db-0', { labels: { app: 'db' }, spec: claimingSpec('db-0', 'postgres-0') }));
    expect(await answerTo('postgres-0')).toMatchObject({ is: 'allowed', warnings: [] });
  });

  test('is allowed in a namespace that is being deleted', async () => {
    const namespace = namespaceObject('default');
    const metadata = { ...namespace.metadata, deletionTimestamp: '2026-03-04T05:06:07Z' };
    api.put({ ...namespace, metadata });
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  });

  test('is allowed when the user’s EtcdGuard is suspended, even beside an auto-made one', async () => {
    const made = guardObject({ name: 'made' });
    const labels = { 'etcd-guard.io/made-by': 'auto-protect' };
    api.put({ ...made, metadata: { ...made.metadata, labels } });
    api.put(guardObject({ spec: { suspend: true } }));
    expect((await answerTo('data-etcd-2')).is).toBe('allowed');
  });

  test('is allowed with a warning of data loss when the EtcdGuard is suspended', async () => {
    api.put(guardObject({ spec: { suspend: true } }));
    const { is, warnings } = await answerTo('data-etcd-2');
    expect(is).toBe('allowed');
    expect(warnings).toEqual([
      'etcd-guard allows deleting PersistentVolumeClaim data-etcd-2 unchecked: its EtcdGuard is suspended (spec.suspend). The data of etcd-2 is lost with it, unless the volume is retained.',
    ]);
  });

  test('is allowed when the PVC has the break-glass annotation', async () => {
    const claim = claimObject('data-etcd-2');
    const annotations = { 'etcd-guard.io/break-glass': 'the disk is gone' };
    const { is, warnings } = await answerTo(api.put({ ...claim, metadata: { ...claim.metadata, annotations } }));
    expect([is, warnings.length]).toEqual(['allowed', 1]);
  });

  test('is allowed for an exempt caller', async () => {
    api.put(guardObject({ spec: { policy: { exempt: ['jane'] } } }));
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  });
});

/** etcd-2 has a second claim, which is being deleted. */
function withSecondClaim(args: readonly string[]): void {
  const { volumes, containers, ...spec } = claimingSpec('etcd-2');
  const more = {
    volumes: [...volumes, { name: 'second', persistentVolumeClaim: { claimName: 'second' } }],
    containers: containers.map((one) => ({
      ...one,
      args,
      volumeMounts: [...one.volumeMounts, { name: 'second', mountPath: '/second' }],
    })),
  };
  api.put(podObject('etcd-2', { spec: { ...spec, ...more } }));
  api.put(claimObject('second', { terminating: true }));
}

describe('the PVC of a member that may lose its data anyway', () => {
  test('may be deleted when the loss is certain', async () => {
    withSecondClaim(['--data-dir=/data/etcd', '--wal-dir=/second/wal']);
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  });

  test('is kept when the other PVC that is being deleted may hold something else', async () => {
    withSecondClaim([]);
    expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
  });

  test('is kept when its pod merely owns it, as during a scale-down', async () => {
    api.put(claimObject('data-etcd-2', { owner: { kind: 'Pod', name: 'etcd-2', uid: 'uid-of-etcd-2' } }));
    expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
  });

  test('is kept when its owner is a StatefulSet that was deleted without a review', async () => {
    api.put(
      claimObject('data-etcd-2', {
        owner: { kind: 'StatefulSet', name: 'etcd', uid: 'uid-of-deleted-set' },
      }),
    );
    expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
  });

  test('is kept once the member has recovered, although its deletion was allowed before', async () => {
    etcd.stop('etcd-2');
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
    etcd.start('etcd-2');
    expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
  });
});

test('allows deleting the PVC of a selected pod that shows no sign of etcd, unless etcd was seen before', async () => {
  const spec = { selector: { matchLabels: { app: 'web' } } };
  const containers = [{ name: 'web', volumeMounts: [{ name: 'data', mountPath: '/data' }] }];
  etcd = new FakeEtcd(['web-0']);
  etcd.stop('web-0');
  api.put(claimObject('data-web-0'));
  api.put(podObject('web-0', { labels: { app: 'web' }, spec: { ...claimingSpec('web-0'), containers } }));
  api.put(guardObject({ spec }));
  expect(await answerTo('data-web-0')).toMatchObject({ is: 'allowed', warnings: [] });
  api.put(guardObject({ spec, status: { voters: 3 } }));
  expect(await getOutcomeFor('data-web-0')).toBe('Unverifiable');
});

test('judges a PVC that all members share as the loss of all of them', async () => {
  for (const pod of PODS) api.put(podObject(pod, { spec: claimingSpec(pod, 'shared') }));
  api.put(claimObject('shared'));
  expect(await getOutcomeFor('shared')).toBe('QuorumAtRisk');
});

test('keeps a PVC that a member which is down shares with one that serves', async () => {
  etcd = new FakeEtcd([...PODS, 'etcd-3', 'etcd-4']);
  etcd.stop('etcd-4');
  for (const pod of ['etcd-3', 'etcd-4']) api.put(podObject(pod, { spec: claimingSpec(pod, 'shared') }));
  expect((await answerTo(api.put(claimObject('shared')))).is).toBe('DataInUse');
});

test('refuses to delete a PVC whose pod an invalid EtcdGuard selects', async () => {
  const claim = claimObject('data-etcd-2');
  api.put({ ...claim, metadata: { ...claim.metadata, labels: { app: 'etcd' } } });
  api.put(guardObject({ spec: { policy: { quorum: 'Maybe' } } }));
  const { is, message } = await answerTo('data-etcd-2');
  expect(is).not.toBe('allowed');
  expect(message).toContain('EtcdGuard default/etcd is not valid: ');
});

test('refuses only PVCs labelled or named as etcd’s when EtcdGuards can’t be read', async () => {
  api.fault = ({ plural }) => (plural === 'etcdguards' ? new ApiError('timeout', 'late') : null);
  expect((await answerTo('data-etcd-2')).is).not.toBe('allowed');
  const claim = claimObject('data-db-2');
  const { is, warnings } = await answerTo(api.put(claim));
  expect([is, warnings.length]).toEqual(['allowed', 1]);
  const labelled = { ...claim, metadata: { ...claim.metadata, labels: { app: 'etcd' } } };
  expect((await answerTo(api.put(labelled))).is).not.toBe('allowed');
});

test('refuses to delete a recorded PVC while the API server fails, whatever its name', async () => {
  api.fault = () => new ApiError('refused', 'answered 503');
  watchedVolumes = ['uid-of-store-2'];
  expect((await answerTo(api.put(claimObject('store-2')))).is).not.toBe('allowed');
});

test('ignores an invalid EtcdGuard that selects other pods', async () => {
  const selector = { matchLabels: { app: 'other' } };
  const members = { addresses: { 'other-0': 'host:99999' } };
  api.put(guardObject({ name: 'other', spec: { selector, members } }));
  expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
  api.put(guardObject({ spec: { suspend: true } }));
  expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
});

describe('a PVC whose pod does not show where etcd keeps its data', () => {
  const {
    containers: [container],
    ...spec
  } = claimingSpec('etcd-2');
  const image = 'example.com/etcd-development/etcd:v3.5.16';
  const scratch = { name: 'scratch', mountPath: '/scratch' };
  const volumes = [...spec.volumes, { name: 'scratch', emptyDir: {} }];
  const volumeMounts = [...(container?.volumeMounts ?? []), scratch];
  const put = (...containers: readonly object[]) =>
    api.put(podObject('etcd-2', { spec: { ...spec, volumes, containers } }));

  test.each<[string, readonly object[]]>([
    ['a data directory by envFrom', [{ ...container, image, args: [], envFrom: [{ configMapRef: { name: 'etcd' } }] }]],
    ['a start script in a file', [{ ...container, image, args: [], command: ['/scripts/start.sh'] }]],
    [
      'a WAL on an emptyDir',
      [{ ...container, volumeMounts, args: ['--data-dir=/data/etcd', '--wal-dir=/scratch/wal'] }],
    ],
    [
      'a sidecar that declares the client port',
      [
        { name: 'proxy', ports: container?.ports },
        { ...container, ports: [] },
      ],
    ],
  ])('is protected when the pod has %s', async (_, containers) => {
    put(...containers);
    expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
    // Nor is its member relied on once the claim is being deleted.
    api.put(claimObject('data-etcd-2', { terminating: true }));
    expect(await getOutcomeFor('data-etcd-1')).toBe('QuorumAtRisk');
  });

  test('is not protected once the pod names a data directory on another volume', async () => {
    put({ ...container, volumeMounts, args: ['--data-dir=/scratch/etcd'] });
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  });
});

test('refuses to delete the PVC of a Ready pod although its member is silent', async () => {
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  api.put(podObject('etcd-2', { spec: claimingSpec('etcd-2'), status }));
  etcd.stop('etcd-2');
  expect(await answerTo('data-etcd-2')).toMatchObject({
    is: 'DataInUse',
    message: expect.stringContaining('its pod is Ready'),
  });
});

test('records the first quorum seen during the review of a PVC, too', async () => {
  api.put(guardObject({ spec: { policy: { unknown: 'AllowUntilSeen' } } }));
  expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
  for (const pod of PODS) etcd.stop(pod);
  expect(await getOutcomeFor('data-etcd-2')).toBe('Unverifiable');
});

/** The fake members are at raft index 1,000,000. */
function record(raftIndex: number): void {
  const entry = { pod: 'etcd-2', claim: 'data-etcd-2', member: 'a3', clusterId: 'c1' };
  const volumes = { 'uid-of-data-etcd-2': { ...entry, raftIndex: String(raftIndex) } };
  api.put(guardObject({ spec: { policy: { deletionProtection: false } }, status: { voters: 3, volumes } }));
}

describe('a recorded PVC without deletion protection', () => {
  beforeEach(() => etcd.stop('etcd-2'));

  test('is kept while the other members are behind it, and the denial mentions suspend', async () => {
    record(1_000_001);
    const { is, message } = await answerTo('data-etcd-2');
    expect(is).toBe('Unverifiable');
    expect(message).toMatch(/last good copy.*"suspend":true/s);
    record(1_000_000);
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  });

  test('is judged without its pod until etcd no longer lists its member', async () => {
    record(5);
    api.remove('Pod', 'etcd-2');
    api.put(buildSet(2));
    etcd.stop('etcd-1');
    expect(await getOutcomeFor('data-etcd-2')).toBe('QuorumLost');
    etcd = new FakeEtcd(['etcd-0', 'etcd-1']);
    expect(await getOutcomeFor('data-etcd-2', anotherReplica)).toBe('allowed');
  });

  test('may be deleted with a warning at 0 replicas, but not while the other pods are only restarting', async () => {
    record(5);
    for (const pod of PODS) api.remove('Pod', pod);
    api.put(buildSet(1));
    expect(await getOutcomeFor('data-etcd-2')).toBe('Unverifiable');
    api.put(buildSet(0));
    expect(await answerTo('data-etcd-2')).toMatchObject({
      is: 'allowed',
      warnings: [expect.stringContaining('The data of etcd-2 is lost with it')],
    });
  });

  test('is still protected when only the pod of a backup Job mounts it', async () => {
    record(1_000_001);
    api.remove('Pod', 'etcd-2');
    api.put(
      podObject('backup-1', { spec: { volumes: claimingSpec('etcd-2').volumes }, owner: 'backup', ownerKind: 'Job' }),
    );
    expect(await getOutcomeFor('data-etcd-2')).toBe('Unverifiable');
  });

  test('is no longer protected once its pod is not selected', async () => {
    record(1_000_001);
    api.put(podObject('etcd-2', { labels: { app: 'other' }, spec: claimingSpec('etcd-2') }));
    api.put(buildSet(2));
    expect(await answerTo('data-etcd-2')).toMatchObject({ is: 'allowed', warnings: [] });
  });
});

test.each([
  ['still answer', []],
  ['have stopped', PODS],
])('advises waiting for the pods right after a scale-down to 0, when their members %s', async (_, stopped) => {
  api.put(buildSet(0));
  for (const pod of PODS) api.put(podObject(pod, { spec: claimingSpec(pod), owner: 'etcd', terminating: true }));
  for (const pod of stopped) etcd.stop(pod);
  expect((await answerTo('data-etcd-1')).message).toContain('\nNext: retry once the pods are gone');
});

describe('right after its StatefulSet is deleted', () => {
  beforeEach(() => api.remove('StatefulSet', 'etcd'));

  test('allows deleting a PVC with a warning under shutdown: Allow, although the pods still run', async () => {
    api.put(guardObject({ spec: { policy: { shutdown: 'Allow' } } }));
    expect(await answerTo('data-etcd-0')).toMatchObject({
      is: 'allowed',
      warnings: [expect.stringContaining('The data of etcd-0 is lost with it')],
    });
  });

  test('refuses to delete a PVC when the pods were orphaned or the StatefulSet is back', async () => {
    api.put(guardObject({ spec: { policy: { shutdown: 'Allow' } } }));
    api.put(podObject('etcd-1', { spec: claimingSpec('etcd-1') }));
    expect(await getOutcomeFor('data-etcd-0')).toBe('DataInUse');
    api.put(podObject('etcd-1', { spec: claimingSpec('etcd-1'), owner: 'etcd' }));
    api.put(buildSet(3));
    expect(await getOutcomeFor('data-etcd-0')).toBe('DataInUse');
  });
});

function protect(spec: object = {}, metadata: object = {}): void {
  const policy = { shutdown: 'Allow' };
  const guard = guardObject({
    spec: { policy, ...spec },
    status: { voters: 3, volumes: recordClaims(PODS) },
  });
  api.put({ ...guard, metadata: { ...guard.metadata, ...metadata } });
}

function uninstall(): void {
  api.remove('StatefulSet', 'etcd');
  for (const pod of PODS) api.remove('Pod', pod);
}

describe('with deletion protection', () => {
  beforeEach(() => protect());

  test('keeps a PVC while the pods of a deleted StatefulSet terminate, and afterwards', async () => {
    api.remove('StatefulSet', 'etcd');
    expect(await getOutcomeFor('data-etcd-2')).toBe('DeletionProtected');
    for (const pod of PODS) api.remove('Pod', pod);
    const { is, message } = await answerTo('data-etcd-2');
    expect(is).toBe('DeletionProtected');
    expect(message).toContain(
      `kubectl patch etcdguard etcd -n default --type=merge -p '{"spec":{"policy":{"deletionProtection":false}}}'`,
    );
    expect(message).not.toContain('earlier commit');
    protect({ policy: { shutdown: 'Allow', deletionProtection: false } });
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  });

  test('keeps the only recorded PVC', async () => {
    api.merge('EtcdGuard', 'etcd', { status: { volumes: { 'uid-of-data-etcd-0': null, 'uid-of-data-etcd-1': null } } });
    uninstall();
    expect(await getOutcomeFor('data-etcd-2')).toBe('DeletionProtected');
  });

  test('keeps a PVC under suspend, whether or not etcd runs', async () => {
    protect({ suspend: true });
    expect(await getOutcomeFor('data-etcd-2')).toBe('DeletionProtected');
    uninstall();
    expect(await getOutcomeFor('data-etcd-2')).toBe('DeletionProtected');
  });

  test('keeps a PVC when its pod is no longer selected or the EtcdGuard is invalid', async () => {
    for (const pod of PODS) api.put(podObject(pod, { labels: { app: 'other' }, spec: claimingSpec(pod) }));
    api.remove('StatefulSet', 'etcd');
    expect(await getOutcomeFor('data-etcd-2')).toBe('DeletionProtected');
    protect({ members: { port: 0 } });
    expect(await getOutcomeFor('data-etcd-2')).not.toBe('allowed');
  });

  test('keeps a PVC when a user’s suspended EtcdGuard takes precedence, and has not recorded it', async () => {
    protect({}, { labels: { 'etcd-guard.io/made-by': 'auto-protect' } });
    api.put(guardObject({ name: 'mine', spec: { suspend: true } }));
    expect(await getOutcomeFor('data-etcd-2')).toBe('DeletionProtected');
  });

  test.each([
    ['Flux', { labels: { 'kustomize.toolkit.fluxcd.io/name': 'shop' } }],
    ['Argo CD', { annotations: { 'argocd.argoproj.io/tracking-id': 'shop' } }],
    ['Helm', { annotations: { 'meta.helm.sh/release-name': 'shop' } }],
  ])('asks for the change in an earlier commit when %s manages the EtcdGuard', async (tool, metadata) => {
    protect({}, metadata);
    uninstall();
    expect((await answerTo('data-etcd-2')).message).toContain(
      `${tool} manages the EtcdGuard: make the change there, in an earlier commit`,
    );
  });

  test('allows deleting a PVC by break-glass, for an exempt caller, or when no member has used it', async () => {
    uninstall();
    const claim = claimObject('data-etcd-0');
    const annotations = { 'etcd-guard.io/break-glass': 'a repair' };
    api.put({ ...claim, metadata: { ...claim.metadata, annotations } });
    api.put(claimObject('data-etcd-3'));
    expect([await getOutcomeFor('data-etcd-0'), await getOutcomeFor('data-etcd-3')]).toEqual(['allowed', 'allowed']);
    protect({ policy: { deletionProtection: true, exempt: ['jane'] } });
    expect(await getOutcomeFor('data-etcd-1')).toBe('allowed');
  });

  test.each([
    [{}, 'DeletionProtected'],
    [{ removed: true }, 'allowed'],
  ])('answers the garbage collector by the record of the PVC: %j', async (mark, outcome) => {
    const uid = 'uid-of-data-etcd-2';
    const records = recordClaims(PODS);
    const volumes = { ...records, [uid]: { ...Object(records[uid]), ...mark } };
    api.put(guardObject({ spec: { policy: { deletionProtection: true } }, status: { voters: 3, volumes } }));
    etcd.stop('etcd-2');
    expect((await answerTo('data-etcd-2', reader, 30_000, GARBAGE_COLLECTOR)).is).toBe(outcome);
  });

  test('allows replacing a member that is down or was removed from etcd', async () => {
    etcd.stop('etcd-2');
    expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
    etcd = new FakeEtcd(['etcd-0', 'etcd-2']);
    expect(await getOutcomeFor('data-etcd-1', anotherReplica)).toBe('allowed');
  });
});

describe.each([10, 100])('beside %i other EtcdGuards', (count) => {
  const FIND_PODS = ['get namespaces', 'list etcdguards', 'list pods', 'list pods', 'list pods'];

  beforeEach(() => putNeighbours(api, count));

  test('reviews a PVC of Postgres with six API calls', async () => {
    api.put(podObject('db-0', { labels: { app: 'db' }, spec: claimingSpec('db-0') }));
    api.put(claimObject('data-db-0'));
    expect(await recordCalls(api, () => getOutcomeFor('data-db-0'))).toEqual({
      result: 'allowed',
      calls: [...FIND_PODS, 'get statefulsets'].toSorted(),
    });
  });

  test('reviews a PVC of etcd with eight API calls, and lists no PVCs of other clusters', async () => {
    api.put(guardObject({ status: { voters: 3 } }));
    for (const pod of PODS) api.put(claimObject(`data-${pod}`, { labels: { app: 'etcd' } }));
    const claimCalls = ['get persistentvolumeclaims', 'list persistentvolumeclaims'];
    expect(await recordCalls(api, () => getOutcomeFor('data-etcd-2'))).toEqual({
      result: 'DataInUse',
      calls: [...FIND_PODS, 'list pods', ...claimCalls].toSorted(),
    });
    expect(api.calls).toContainEqual({
      verb: 'list',
      plural: 'persistentvolumeclaims',
      name: 'app=etcd',
    });
  });

  test('still refuses a PVC as ambiguous when a pod of another EtcdGuard mounts it too', async () => {
    const spec = claimingSpec('store2-0', 'data-etcd-2');
    api.put(podObject('store2-0', { labels: { etcd_cluster: 'store2' }, spec }));
    expect(await getOutcomeFor('data-etcd-2')).toBe('AmbiguousGuard');
  });

  test('is not held up by a slow pod list for an EtcdGuard with an invalid selector', async () => {
    api.put(guardObject({ name: 'invalid', spec: { selector: { matchLabels: { app: ',' } } } }));
    api.fault = ({ verb, plural, name }) =>
      verb === 'list' && plural === 'pods' && name === '' ? new ApiError('timeout', 'late') : null;
    expect(await getOutcomeFor('data-etcd-2')).toBe('DataInUse');
  });
});

test('a review that runs out of time says so, whether it refuses or allows', async () => {
  api.hold = () => Promise.withResolvers<void>().promise;
  expect((await answerTo('data-etcd-2', reader, 50)).message).toBe(
    'PersistentVolumeClaim data-etcd-2 may hold data of etcd. etcd-guard ran out of time: its pods were not read in time. Next: retry.\nReason: InternalError',
  );
  expect((await answerTo(api.put(claimObject('data-db-2')), reader, 50)).warnings).toEqual([
    'etcd-guard has not checked whether data-db-2 holds data of etcd: its pods were not read in time',
  ]);
});

test('leaves replacing a member to the operator that owns its pod', async () => {
  const pod = podObject('etcd-2', { spec: claimingSpec('etcd-2') });
  const owner = {
    apiVersion: 'etcd.example.com/v1',
    kind: 'EtcdMember',
    name: 'kv-2',
    uid: 'kv',
    controller: true,
  };
  api.put({ ...pod, metadata: { ...pod.metadata, ownerReferences: [owner] } });
  const advice = 'leave that to the operator of EtcdMember kv-2';
  expect((await answerTo('data-etcd-2')).message).toContain(advice);
  etcd.stop('etcd-2');
  expect((await answerTo('data-etcd-2')).warnings).toEqual([expect.stringContaining(advice)]);
});

test('advises to remove the deleted owner of the PVCs, not to replace their healthy members', async () => {
  const owner = { kind: 'StatefulSet', name: 'etcd', uid: 'earlier' };
  for (const pod of PODS) api.put(claimObject(`data-${pod}`, { owner }));
  const { message } = await answerTo('data-etcd-1');
  expect(message).toMatch(/Next: .*\n {2}kubectl patch pvc data-etcd-0 data-etcd-1 data-etcd-2 .*\nOverride/);
});

test('leaves a PVC whose record has no member to the admission policy', async () => {
  const volumes = { 'uid-of-data-etcd-2': { pod: 'etcd-2', claim: 'data-etcd-2', spare: true } };
  api.put(guardObject({ spec: { policy: { unknown: 'AllowUntilSeen' } }, status: { volumes } }));
  for (const pod of PODS) etcd.stop(pod);
  expect(await getOutcomeFor('data-etcd-2')).toBe('allowed');
  expect((await answerTo('data-etcd-2', reader, 30_000, GARBAGE_COLLECTOR)).is).toBe('allowed');
});
