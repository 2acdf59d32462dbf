import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { GARBAGE_COLLECTOR } from '../../../src/decision/callers.ts';
import { GuardSourceError, type GuardedTarget } from '../../../src/webhook/admission/guard-source.ts';
import type { ReviewResult } from '../../../src/webhook/admission/review.ts';
import type { GuardedRequest } from '../../../src/webhook/admission/request.ts';
import type { TargetFacts } from '../../../src/decision/situation.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes, type FakeApiCall } from '../../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  configFileObject,
  configFileSpec,
  guardObject,
  nodeObject,
  ON_HOST_PATH,
  podObject,
  secretObject,
  statefulSetObject,
  statusWith,
  type PodOptions,
} from '../../fakes/kubernetes-objects.ts';
import { deletion, eviction, type RequestOptions } from '../../fakes/requests.ts';
import { buildDeletion, reviewInFakeTime } from './reviewing.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const NOW_MS = Date.parse('2026-03-04T05:06:07.000Z');

let etcd: FakeEtcd;
let api: FakeKubernetes;
let reader: ClusterReader;
let source: KubernetesSource;

beforeEach(() => {
  vi.useFakeTimers({ now: NOW_MS });
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(guardObject(), ...PODS.map((pod) => podObject(pod)));
  source = createSource();
});
afterEach(() => {
  reader.close();
  vi.useRealTimers();
});

function createSource(connect = () => etcd): KubernetesSource {
  reader = new ClusterReader({ api, connect, nowMs: () => Date.now(), onView: () => undefined });
  return new KubernetesSource(reader);
}

function deleteRequest(name: string, pod: PodOptions = {}, request: RequestOptions = {}): GuardedRequest {
  return buildDeletion(podObject(name, pod), request);
}

function judge(request: GuardedRequest): Promise<ReviewResult> {
  return reviewInFakeTime(source, request);
}

async function getVerdict(request: GuardedRequest): Promise<string> {
  const { verdict } = await judge(request);
  return `${verdict.kind} ${verdict.reason}`;
}

async function getRefusal(request: GuardedRequest): Promise<string> {
  const { verdict } = await judge(request);
  return `${verdict.kind} ${verdict.reason}: ${verdict.message}`;
}

async function read(request: GuardedRequest): Promise<GuardedTarget> {
  return source.read(request, 9_000);
}

function getOnly<T>(items: readonly T[]): T {
  const [first, ...more] = items;
  if (first === undefined || more.length > 0) throw new Error(`${items.length} items`);
  return first;
}

function readEntries(): Readonly<Record<string, unknown>> {
  return JSON.parse(JSON.stringify(api.at('EtcdGuard', 'etcd')['status'] ?? {})).disruptedPods ?? {};
}

const forbidden = new ApiError('forbidden', 'missing permission "get" on them');
const failCalls = (plural: string, verb: FakeApiCall['verb'], error: ApiError | 'hangs') => {
  api.fault = (call) => (call.plural === plural && call.verb === verb ? error : null);
};

describe('the order of reading', () => {
  test('reads the EtcdGuard, its pods and then etcd for a deletion', async () => {
    api.put(guardObject({ status: { voters: 3 } }));
    const order: string[] = [];
    api.hold = ({ verb, plural }, at) => void (at === 'start' && order.push(`${verb} ${plural}`));
    etcd.hold = (call, at) => void (at === 'start' && order.push(call));
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    expect(order).toEqual(['list etcdguards', 'get namespaces', 'list pods', 'ask', 'prove', 'replace etcdguards']);
  });

  test('reads the pod live, in parallel with the EtcdGuard, for an eviction', async () => {
    await read(eviction('etcd-1'));
    expect(api.calls.slice(0, 4)).toEqual([
      { verb: 'list', plural: 'etcdguards', name: '' },
      { verb: 'get', plural: 'pods', name: 'etcd-1' },
      { verb: 'get', plural: 'namespaces', name: 'default' },
      { verb: 'list', plural: 'pods', name: 'app=etcd' },
    ]);
  });

  test('starts no read before the one that it must be newer than has ended', async () => {
    const open = new Set<string>();
    const overlaps: string[] = [];
    api.hold = ({ verb, plural }, at) => {
      // The first read of the target stands for the pod that a DELETE brings along. The list reads it again.
      if (verb === 'get' && plural === 'pods') return;
      if (at === 'end') open.delete(plural);
      else {
        if (plural !== 'etcdguards' && open.has('etcdguards')) overlaps.push(plural);
        open.add(plural);
      }
    };
    etcd.hold = () => void (open.size > 0 && overlaps.push('etcd'));
    await getVerdict(eviction('etcd-1'));
    expect(overlaps).toEqual([]);
  });
});

describe('which pods are protected', () => {
  test('protects pods that the selector matches, including by expressions', async () => {
    const matchExpressions = [
      { key: 'app', operator: 'In', values: ['etcd', 'other'] },
      { key: 'canary', operator: 'DoesNotExist' },
    ];
    api.put(guardObject({ spec: { selector: { matchExpressions } } }));
    expect((await read(deleteRequest('etcd-1'))).clusters[0]?.pods.map(({ name }) => name)).toEqual(PODS);
    const canary = { labels: { app: 'etcd', canary: 'yes' } };
    expect(await getVerdict(deleteRequest('etcd-1', canary))).toBe('allow NotGuarded');
  });

  test('allows deleting a pod that nothing selects, with a warning if it looks like etcd', async () => {
    const labels = { 'app.kubernetes.io/name': 'etcd' };
    const { verdict } = await judge(deleteRequest('etcd-7', { labels }));
    expect([verdict.reason, verdict.warnings.length]).toEqual(['NotGuarded', 1]);
  });

  test('ignores an EtcdGuard that is being deleted, valid or not', async () => {
    for (const spec of [{}, { selector: { matchLabels: { app: 'etcd' }, typo: 1 } }]) {
      const guard = guardObject({ spec });
      const metadata = { ...guard.metadata, deletionTimestamp: '2026-03-04T05:06:07Z' };
      api.put({ ...guard, metadata });
      expect(await getVerdict(deleteRequest('etcd-0'))).toBe('allow NotGuarded');
    }
  });

  test('refuses to delete a pod that two EtcdGuards select, and names both', async () => {
    api.put(guardObject({ name: 'twin' }));
    const text = await getRefusal(deleteRequest('etcd-1'));
    expect(text).toMatch(/^deny AmbiguousGuard: .*default\/etcd, default\/twin/);
    expect(etcd.calls).toEqual([]);
  });

  test('refuses to delete a pod of an invalid EtcdGuard, and names the field', async () => {
    api.put(guardObject({ spec: { members: { port: 99_999 } } }));
    expect(await getRefusal(deleteRequest('etcd-1'))).toMatch(
      /^deny Unverifiable: .*EtcdGuard default\/etcd is not valid: spec\.members\.port: must be at most 65535/,
    );
    const other = { labels: { app: 'web' } };
    expect(await getVerdict(deleteRequest('web-1', other))).toBe('allow NotGuarded');
  });

  test('protects whatever looks like etcd when the selector is invalid, unless another EtcdGuard selects it', async () => {
    api.put(guardObject({ spec: { selector: 'etcd' } }));
    expect(await getRefusal(deleteRequest('etcd-1'))).toMatch(/^deny Unverifiable: .*spec\.selector/);
    const other = { labels: { app: 'web' } };
    expect(await getVerdict(deleteRequest('web-1', other))).toBe('allow NotGuarded');
    api.put(guardObject({ name: 'valid' }));
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
  });
});

function namespace(deletionTimestamp?: string) {
  const times = deletionTimestamp === undefined ? {} : { deletionTimestamp };
  return { kind: 'Namespace', metadata: { name: 'default', ...times } };
}

describe('a namespace that is being deleted', () => {
  test('is not protected, since its pods may have to go before its EtcdGuards', async () => {
    api.put(namespace());
    expect(await getVerdict(deleteRequest('etcd-0'))).toBe('deny LeaderProtected');
    api.put(namespace('2026-01-01T00:00:00Z'));
    for (const request of [deleteRequest('etcd-0'), eviction('etcd-0')]) {
      const { verdict } = await judge(request);
      expect(verdict).toMatchObject({ kind: 'allow', reason: 'NotGuarded', warnings: [] });
    }
    expect(readEntries()).toEqual({});
  });
});

describe('an eviction', () => {
  test('of a pod that does not exist is allowed as NotGuarded', async () => {
    expect(await getVerdict(eviction('etcd-9'))).toBe('allow NotGuarded');
  });

  test('judges the pod that is there now', async () => {
    api.put(podObject('etcd-1', { uid: 'second' }));
    const stale = { preconditionUid: 'uid-of-etcd-1' };
    expect(await getVerdict(eviction('etcd-1', stale))).toBe('allow PreconditionStale');
    expect(await getVerdict(eviction('etcd-1', { preconditionUid: 'second' }))).toBe('allow Spared');
    expect(Object.keys(readEntries())).toEqual(['second']);
  });

  test('of a pod that is replaced while it is looked up judges the later one', async () => {
    api.hold = ({ verb, plural }, at) => {
      if (verb === 'get' && plural === 'pods' && at === 'end') {
        api.put(podObject('etcd-1', { uid: 'second' }));
      }
    };
    expect((await read(eviction('etcd-1'))).target.uid).toBe('second');
  });
});

describe('a hand-off', () => {
  const CONTROLLER = 'system:serviceaccount:kube-system:statefulset-controller';
  const alice = { name: 'alice', groups: ['dba'] };

  beforeEach(() => {
    api.put(nodeObject('node-of-etcd-1', { cordoned: true }));
    api.put(nodeObject('node-of-etcd-2'));
  });

  test.each([
    ['an eviction', {}, eviction('etcd-0')],
    ['a controller', {}, deleteRequest('etcd-0', {}, { user: { ...alice, name: CONTROLLER } })],
    ['a user by name', { handOff: ['alice'] }, deleteRequest('etcd-0', {}, { user: alice })],
    ['a user by group', { handOff: ['group:dba'] }, deleteRequest('etcd-0', {}, { user: alice })],
    ['anybody', { leader: 'HandOff', handOff: [] }, deleteRequest('etcd-0')],
  ])('for %s goes to a member whose node is not cordoned', async (_, policy, request) => {
    api.put(guardObject({ spec: { policy } }));
    expect(await getVerdict(request)).toBe('allow Spared');
    expect(etcd.moves).toEqual(['etcd-2']);
  });

  test('in a dry run names the successor', async () => {
    const { verdict } = await judge(eviction('etcd-0', { dryRun: true }));
    expect(verdict.warnings).toContain(
      'Leadership of etcd cluster default/etcd would be moved from etcd-0 to etcd-2 first.',
    );
  });

  test('avoids cordoned nodes even when the successors first need a proof', async () => {
    etcd.member('etcd-1').lagEntries = 5_000;
    etcd.member('etcd-2').lagEntries = 5_000;
    expect(await getVerdict(eviction('etcd-0'))).toBe('allow Spared');
    expect(etcd.moves).toEqual(['etcd-2']);
  });

  test.each(['hangs', forbidden] as const)('goes ahead when Nodes can’t be read: %s', async (fault) => {
    failCalls('nodes', 'get', fault);
    expect(await getVerdict(eviction('etcd-0'))).toBe('allow Spared');
    expect(etcd.moves).toEqual(['etcd-1']);
  });

  test('is refused, and nothing moves, when reading Nodes leaves no time', async () => {
    failCalls('nodes', 'get', 'hangs');
    etcd.hold = (call, at) =>
      call === 'ask' && at === 'end' ? new Promise((resolve) => setTimeout(resolve, 9_000)) : undefined;
    expect(await getVerdict(eviction('etcd-0'))).toMatch(/^deny /);
    expect(etcd.moves).toEqual([]);
    expect(readEntries()).toEqual({});
  });

  test('reads a node only once when all pods run on it', async () => {
    for (const pod of PODS) api.put(podObject(pod, { spec: { nodeName: 'node-of-etcd-2' } }));
    expect(await getVerdict(eviction('etcd-0'))).toBe('allow Spared');
    expect(api.calls.filter(({ plural }) => plural === 'nodes')).toHaveLength(1);
  });

  test('by hand takes cordoned nodes into account too, whatever the policy', async () => {
    api.put(guardObject({ spec: { policy: { handOff: [] } } }));
    const { withSuccessorFacts } = getOnly((await read(eviction('etcd-0'))).clusters);
    const pods = await withSuccessorFacts?.(1_000);
    expect(pods?.map(({ cordoned }) => cordoned)).toEqual([false, true, false]);
  });
});

describe('a deletion', () => {
  test('judges the pod in the request, although a newer one has its name', async () => {
    api.put(podObject('etcd-1', { uid: 'second', annotations: { 'etcd-guard.io/break-glass': 'x' } }));
    const found = await read(deleteRequest('etcd-1'));
    expect(found.target).toMatchObject({ uid: 'uid-of-etcd-1', breakGlass: null });
  });

  test('recognises its own ledger entry by uid, not by name', async () => {
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    const { reservations } = getOnly((await read(deleteRequest('etcd-1', { uid: 'older' }))).clusters);
    expect(reservations.map(({ pod, isForTarget }) => [pod, isForTarget])).toEqual([['etcd-1', false]]);
    const again = getOnly((await read(deleteRequest('etcd-1'))).clusters);
    expect(again.reservations.map(({ isForTarget }) => isForTarget)).toEqual([true]);
  });

  test('includes its pod among the pods even when the list no longer has it', async () => {
    api.remove('Pod', 'etcd-1');
    const { pods } = getOnly((await read(deleteRequest('etcd-1'))).clusters);
    expect(pods.find(({ name }) => name === 'etcd-1')).toMatchObject({ address: null });
  });

  test('of a terminating pod is allowed whatever else fails', async () => {
    const terminating = { terminating: true };
    for (const plural of ['etcdguards', 'pods', 'secrets']) {
      failCalls(plural, 'list', forbidden);
      expect(await getVerdict(deleteRequest('etcd-0', terminating))).toMatch(/^allow /);
    }
    api.fault = () => null;
    api.calls.length = 0;
    expect(await getVerdict(deleteRequest('etcd-0', terminating))).toBe('allow AlreadyGoing');
    expect(api.calls).toHaveLength(1);
  });

  test('with break-glass is allowed although pods and Secrets can’t be read', async () => {
    const annotations = { 'etcd-guard.io/break-glass': 'the disk is gone' };
    failCalls('pods', 'list', forbidden);
    expect(await getVerdict(deleteRequest('etcd-0', { annotations }))).toBe('allow BreakGlass');
    api.fault = () => null;
    api.put(guardObject({ spec: { members: { auth: { secretName: 'none' } } } }));
    expect(await getVerdict(deleteRequest('etcd-0', { annotations }))).toBe('allow BreakGlass');
    expect(Object.keys(readEntries())).toEqual(['uid-of-etcd-0']);
  });
});

async function readTarget(pod: PodOptions = {}): Promise<TargetFacts> {
  const { target, readNode } = await read(deleteRequest('etcd-2', pod));
  return { ...target, ...(await readNode?.()) };
}

describe('KnownDown', () => {
  const waiting = { containerStatuses: [{ name: 'etcd', state: { waiting: { reason: 'x' } } }] };

  beforeEach(() => {
    api.put(nodeObject('node-of-etcd-2'));
    api.put(podObject('etcd-2', { status: waiting }));
    etcd.stop('etcd-2');
    etcd.stop('etcd-1');
  });

  test('applies on a Ready node, by the pod’s current status in the API server', async () => {
    etcd.start('etcd-1');
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('allow KnownDown');
    api.put(podObject('etcd-2'));
    expect((await readTarget({ status: waiting })).downCause).toBeNull();
  });

  test('does not apply when the node is not Ready, missing, slow to read or forbidden', async () => {
    api.put(nodeObject('node-of-etcd-2', { ready: false }));
    expect((await readTarget()).downCause).toBeNull();
    api.remove('Node', 'node-of-etcd-2');
    expect((await readTarget()).downCause).toBeNull();
    api.put(nodeObject('node-of-etcd-2'));
    failCalls('nodes', 'get', forbidden);
    expect((await readTarget()).downCause).toBeNull();
    failCalls('nodes', 'get', 'hangs');
    const reading = readTarget();
    await vi.advanceTimersByTimeAsync(3_000);
    expect((await reading).downCause).toBeNull();
  });

  test('applies on a node that is out of service, whose pods still seem to run', async () => {
    const volumes = [{ name: 'data', hostPath: { path: '/var/lib/etcd' } }];
    const volumeMounts = [{ name: 'data', mountPath: '/var/lib/etcd' }];
    const lost: PodOptions = {
      spec: { volumes, containers: [{ name: 'etcd', image: 'etcd:v3.5.17', volumeMounts }] },
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    };
    api.put(podObject('etcd-2', lost));
    api.put(nodeObject('node-of-etcd-2', { ready: false }));
    expect(await getVerdict(deleteRequest('etcd-2', lost))).toBe('deny QuorumLost');
    api.put(nodeObject('node-of-etcd-2', { ready: false, outOfService: true }));
    expect(await getVerdict(deleteRequest('etcd-2', lost))).toBe('allow KnownDown');
    // It is back, and the taint is still there.
    etcd.start('etcd-1');
    etcd.start('etcd-2');
    etcd.setLeader('etcd-2');
    expect(await getVerdict(deleteRequest('etcd-2', lost))).toBe('deny LeaderProtected');
  });

  test('does not apply by the status of another pod with the same name', async () => {
    expect((await readTarget({ uid: 'older' })).downCause).toBeNull();
  });
});

describe.each(['False', 'True'])('a pod with Ready=%s on a lost node, while etcd has no leader', (ready) => {
  const status = { conditions: [{ type: 'Ready', status: ready }] };
  const lost = { spec: claimingSpec('etcd-2'), status };

  beforeEach(() => {
    api.put(nodeObject('node-of-etcd-2', { ready: false }));
    api.put(claimObject('data-etcd-2'));
    api.put(podObject('etcd-2', lost));
    etcd.stop('etcd-2');
    etcd.stop('etcd-1');
  });

  test('may be deleted or evicted, and is reserved', async () => {
    expect(await getVerdict(deleteRequest('etcd-2', lost))).toBe('allow KnownDown');
    expect(Object.keys(readEntries())).toEqual(['uid-of-etcd-2']);
    expect(await getVerdict(eviction('etcd-2'))).toBe('allow KnownDown');
  });

  test('may be deleted when only its config file says that the data is on the PVC', async () => {
    const configured = { spec: configFileSpec('etcd-2'), status };
    api.put(podObject('etcd-2', configured));
    api.put(configFileObject('/data/etcd'));
    expect(await getVerdict(deleteRequest('etcd-2', configured))).toBe('allow KnownDown');
  });

  test('is kept when its node can’t be read, and the denial says so', async () => {
    failCalls('nodes', 'get', forbidden);
    expect(await getRefusal(deleteRequest('etcd-2', lost))).toMatch(
      /^deny QuorumLost: .*Its node node-of-etcd-2 could not be read.*Next: retry/s,
    );
  });

  test.each([
    ['its node is Ready', () => api.put(nodeObject('node-of-etcd-2'))],
    ['its PVC is being deleted', () => api.put(claimObject('data-etcd-2', { terminating: true }))],
    ['its PVC can’t be read', () => failCalls('persistentvolumeclaims', 'get', 'hangs')],
  ])('is kept when %s', async (_, change) => {
    change();
    expect(await getVerdict(deleteRequest('etcd-2', lost))).toMatch(/^deny /);
  });
});

const WAITING = { containerStatuses: [{ name: 'etcd', state: { waiting: { reason: 'x' } } }] };

describe('a pod whose script hides the data directory, while all members are down', () => {
  const SOURCES = {
    claim: { persistentVolumeClaim: { claimName: 'data-etcd-2' } },
    script: { configMap: { name: 'start' } },
    tls: { secret: { secretName: 'tls' } },
    token: { projected: { sources: [] } },
    labels: { downwardAPI: {} },
    scratch: { emptyDir: {} },
    host: { hostPath: { path: '/var/log' } },
    novel: { novel: {} },
  };
  const volumes = Object.entries(SOURCES).map(([name, definition]) => ({ name, ...definition }));
  const crashed = { name: 'etcd', image: 'store:1', command: ['/script/start.sh'], ports: [{ containerPort: 2379 }] };
  const beside = { name: 'beside', image: 'store:1', volumeMounts: [{ name: 'scratch', mountPath: '/scratch' }] };
  const options = ['--data-dir=/scratch', '--listen-client-urls=http://127.0.0.1:2381'];

  /** Mounts are `VOLUME` or `VOLUME:ro`. */
  function judgePod(mounts: string, others: readonly object[] = [], status: PodOptions['status'] = WAITING) {
    const volumeMounts = mounts.split(' ').map((mount) => {
      const [name, mode] = mount.split(':');
      return { name, mountPath: `/${name}`, readOnly: mode === 'ro' };
    });
    const pod = { spec: { volumes, containers: [{ ...crashed, volumeMounts }, ...others] }, status };
    api.put(podObject('etcd-2', pod));
    return getVerdict(deleteRequest('etcd-2', pod));
  }

  beforeEach(() => {
    api.put(nodeObject('node-of-etcd-2'));
    api.put(claimObject('data-etcd-2'));
    for (const pod of PODS) etcd.stop(pod);
  });

  test.each([
    ['claim script tls token labels', 'allow KnownDown'],
    ['claim host', 'allow KnownDown'],
    ['claim scratch:ro', 'allow KnownDown'],
    ['claim scratch', 'deny Unverifiable'],
    ['claim novel', 'deny Unverifiable'],
    ['claim:ro script', 'deny Unverifiable'],
    ['host', 'deny Unverifiable'],
  ])('with the mounts %s gets %s', async (mounts, verdict) => {
    expect(await judgePod(mounts)).toBe(verdict);
  });

  test.each([
    ['a sidecar that is no etcd', beside, 'allow KnownDown'],
    ['etcd on an emptyDir', { ...beside, args: options }, 'deny Unverifiable'],
    ['what may be etcd', { ...beside, image: 'etcd:latest' }, 'deny Unverifiable'],
  ])('is judged by what runs beside the crashed container: %s', async (_, other, verdict) => {
    expect(await judgePod('claim', [other])).toBe(verdict);
  });

  test('is kept while its container may run, until its node is lost or, with a hostPath, out of service', async () => {
    expect(await judgePod('claim', [], {})).toBe('deny Unverifiable');
    api.put(nodeObject('node-of-etcd-2', { ready: false }));
    expect(await judgePod('claim', [], {})).toBe('allow KnownDown');
    expect(await judgePod('claim host')).toBe('deny Unverifiable');
    api.put(nodeObject('node-of-etcd-2', { ready: false, outOfService: true }));
    expect(await judgePod('claim host', [], {})).toBe('allow KnownDown');
  });

  test('is kept when its PVC is being deleted', async () => {
    api.put(claimObject('data-etcd-2', { terminating: true }));
    expect(await judgePod('claim')).toBe('deny Unverifiable');
  });
});

const CONFIG = 'name: etcd-2\ndata-dir: /var/etcd/data/new.etcd\n';

const ETCD_CONFIG = { configMap: { name: 'etcd-config' } };

/** Mounts of VOLUMES as `VOLUME:PATH`, and of one file `VOLUME:PATH:SUBPATH`. */
async function place(configFile: string, ...mounts: readonly string[]) {
  const volumes = [
    { name: 'claim', persistentVolumeClaim: { claimName: 'c' } },
    { name: 'scratch', emptyDir: {} },
    { name: 'whole', configMap: { name: 'etcd-config' } },
    {
      name: 'item',
      configMap: { name: 'etcd-config', items: [{ key: 'conf', path: 'a/e.yaml' }] },
    },
    { name: 'one', projected: { sources: [ETCD_CONFIG] } },
    { name: 'two', projected: { sources: [ETCD_CONFIG, { configMap: { name: 'later' } }] } },
  ];
  const volumeMounts = mounts.map((mount) => {
    const [name, mountPath, subPath] = mount.split(':');
    return { name, mountPath, subPath };
  });
  const ports = [{ containerPort: 2379 }];
  const args = [`--config-file=${configFile}`, '--data-dir=/elsewhere'];
  const spec = { volumes, containers: [{ name: 'etcd', ports, args, volumeMounts }] };
  api.put(podObject('etcd-2', { spec, status: WAITING }));
  return (await readTarget({ spec, status: WAITING })).data;
}

function configure(data: Readonly<Record<string, string>>): void {
  const metadata = { name: 'etcd-config', namespace: 'default' };
  api.put({ apiVersion: 'v1', kind: 'ConfigMap', metadata, data });
}

/** Returns why the data's location is unknown when the file is in that ConfigMap. */
async function readUnknownData(file = '/etc/etcd/e.yaml'): Promise<unknown> {
  const data = await place(file, 'whole:/etc/etcd', 'claim:/var/etcd/data');
  return data.kind === 'unknown' ? data.why : data;
}

function unreadableMessage(reason: string, file = '/etc/etcd/e.yaml'): string {
  return `its config file ${file} can't be read: ${reason}`;
}

describe('the config file of a member that is down', () => {
  beforeEach(() => {
    api.put(nodeObject('node-of-etcd-2'));
    api.put(claimObject('c'));
    configure({ 'e.yaml': CONFIG, conf: CONFIG });
  });

  test.each([
    ['/etc/etcd/e.yaml', 'whole:/etc/etcd/'],
    ['/etc/etcd/a/e.yaml', 'item:/etc/etcd'],
    ['/etc/etcd.yaml', 'whole:/etc/etcd.yaml:e.yaml'],
    ['/etc/etcd/e.yaml', 'one:/etc/etcd'],
  ])('gives the data directory when it is at %s, mounted as %s', async (file, mount) => {
    expect(await place(file, mount, 'claim:/var/etcd/data', 'scratch:/elsewhere')).toEqual({
      kind: 'retained',
    });
    expect(await place(file, mount, 'scratch:/var/etcd/data', 'claim:/elsewhere')).toEqual({
      kind: 'lost',
      where: 'on an emptyDir',
    });
  });

  test('gives the last value of a repeated key, as in etcd', async () => {
    configure({ 'e.yaml': 'data-dir: /elsewhere\ndata-dir: /var/etcd/data' });
    const mounts = ['whole:/etc/etcd', 'claim:/var/etcd/data', 'scratch:/elsewhere'];
    expect(await place('/etc/etcd/e.yaml', ...mounts)).toEqual({ kind: 'retained' });
  });

  test('may have an unknown YAML tag without causing a warning on stderr', async () => {
    const warnings: Error[] = [];
    const record = (warning: Error): number => warnings.push(warning);
    process.on('warning', record);
    configure({ 'e.yaml': 'name: !secret one\ndata-dir: /var/etcd/data' });
    const location = await readUnknownData();
    // Warnings are emitted on the next tick.
    await new Promise((resolve) => process.nextTick(resolve));
    process.off('warning', record);
    expect([location, warnings]).toEqual([{ kind: 'retained' }, []]);
  });

  test('is named, with the cause, when it can’t be read', async () => {
    expect(await readUnknownData('/host/e.yaml')).toBe(
      unreadableMessage('it is not mounted from a ConfigMap', '/host/e.yaml'),
    );
    configure({ 'e.yaml': 'data-dir: [' });
    expect(await readUnknownData()).toBe(unreadableMessage('it is not YAML'));
    configure({});
    expect(await readUnknownData()).toBe(unreadableMessage('ConfigMap etcd-config does not have it'));
    api.remove('ConfigMap', 'etcd-config');
    expect(await readUnknownData()).toBe(unreadableMessage('there is no ConfigMap etcd-config'));
    failCalls('configmaps', 'get', forbidden);
    expect(await readUnknownData()).toBe(unreadableMessage('missing permission "get" on them'));
  });

  test('is not trusted when several sources of its volume may provide it', async () => {
    expect(await place('/etc/etcd/e.yaml', 'two:/etc/etcd', 'claim:/var/etcd/data')).toEqual({
      kind: 'unknown',
      why: unreadableMessage('several sources of its volume may provide it'),
    });
  });

  test('is not read while the member runs', async () => {
    api.put(podObject('etcd-2'));
    await readTarget();
    expect(api.calls.filter(({ plural }) => plural === 'configmaps')).toEqual([]);
  });

  test('is also read for a sole voter under quorum: Warn, to deny or warn of data loss', async () => {
    etcd = new FakeEtcd(['etcd-0']);
    const volumes = [{ name: 'config', configMap: { name: 'etcd-config' } }];
    const args = ['--config-file=/etc/etcd/e.yaml'];
    const volumeMounts = [{ name: 'config', mountPath: '/etc/etcd' }];
    const spec = { volumes, containers: [{ name: 'etcd', args, volumeMounts }] };
    api = new FakeKubernetes(guardObject(), podObject('etcd-0', { spec }));
    configure({ 'e.yaml': CONFIG });
    source = createSource();
    expect(await getRefusal(eviction('etcd-0'))).toMatch(/^deny LeaderProtected: /);
    api.put(guardObject({ spec: { policy: { quorum: 'Warn' } } }));
    expect(await getRefusal(eviction('etcd-0'))).toMatch(/^deny LeaderProtected: .*would be lost/);
    api.put(guardObject({ spec: { policy: { quorum: 'Warn', deletionProtection: false } } }));
    expect((await judge(eviction('etcd-0'))).verdict).toMatchObject({
      kind: 'allow',
      warnings: [
        'etcd-0 is the only voter of etcd cluster default/etcd: etcd stops, and its data is lost with the pod, as it is in its container, on no volume (policy quorum: Warn).',
      ],
    });
  });
});

function putFormerFive(replicas: number | null, spec: Readonly<Record<string, unknown>> = {}): void {
  api.put(guardObject({ spec, status: { voters: 3, expectedVoters: 5 } }));
  for (const pod of PODS) api.put(podObject(pod, { owner: 'etcd' }));
  if (replicas !== null) api.put(statefulSetObject('etcd', replicas));
}

describe('an etcd that has had five voters, and has three', () => {
  test('still expects five while its StatefulSet has five replicas', async () => {
    putFormerFive(5);
    expect(await getRefusal(deleteRequest('etcd-1'))).toContain(
      'would keep 2 healthy voters and needs 3 for 5 expected voters.',
    );
    etcd.stop('etcd-2');
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('allow NothingToLose');
  });

  test('can spare one after a scale-down, or when its StatefulSet can’t be read', async () => {
    putFormerFive(3);
    expect(await getVerdict(deleteRequest('etcd-1', {}, { dryRun: true }))).toBe('allow Spared');
    putFormerFive(5);
    failCalls('statefulsets', 'get', forbidden);
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
  });

  test('expects the number in members.voters, whatever it had before', async () => {
    putFormerFive(5, { members: { voters: 3 } });
    expect(await getVerdict(deleteRequest('etcd-1', {}, { dryRun: true }))).toBe('allow Spared');
    api.put(guardObject({ spec: { members: { voters: 5 } } }));
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('deny QuorumAtRisk');
    expect(api.calls.filter(({ plural }) => plural === 'statefulsets')).toEqual([]);
  });

  test('can spare one of three when it is only growing to five', async () => {
    putFormerFive(5);
    api.put(guardObject({ status: { voters: 3 } }));
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
  });
});

describe('the pod of a Job that has the labels of its etcd', () => {
  const backup = { owner: 'backup', ownerKind: 'Job', ip: '10.0.0.7' };

  test('may be deleted or evicted although etcd can’t be judged', async () => {
    api.put(podObject('backup-x', backup));
    for (const pod of PODS) etcd.stop(pod);
    expect(await getVerdict(deleteRequest('backup-x', backup))).toBe('allow NotGuarded');
    expect(await getVerdict(eviction('backup-x'))).toBe('allow NotGuarded');
    expect((await judge(deleteRequest('backup-x', backup))).verdict.warnings).toEqual([]);
  });

  test('is not contacted as a member', async () => {
    api.put(podObject('backup-x', backup));
    const { clusters } = await read(deleteRequest('etcd-1'));
    expect(getOnly(clusters).endpoints.map(({ pod }) => pod)).toEqual(PODS);
  });
});

describe('an exempt caller', () => {
  const operator = 'system:serviceaccount:etcd:operator';
  const user = { name: operator, groups: [] };

  test('may delete any pod without etcd being asked, and leaves a reservation', async () => {
    api.put(guardObject({ spec: { policy: { exempt: [operator] } } }));
    const asked: string[] = [];
    etcd.hold = (call) => void asked.push(call);
    expect(await getVerdict(deleteRequest('etcd-1', {}, { user }))).toBe('allow ExemptCaller');
    expect(asked).toEqual([]);
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('deny QuorumAtRisk');
    expect(await getVerdict(eviction('etcd-2', { user }))).toBe('allow ExemptCaller');
    expect(readEntries()).toMatchObject({
      'uid-of-etcd-1': { reason: 'ExemptCaller', by: operator },
      'uid-of-etcd-2': { reason: 'ExemptCaller', by: operator },
    });
  });

  test('does not exist by default', async () => {
    expect(await getVerdict(deleteRequest('etcd-0', {}, { user }))).toBe('deny LeaderProtected');
  });
});

function suspend(value: boolean): void {
  const spec = { selector: { matchLabels: { app: 'etcd' } }, suspend: value };
  api.change('EtcdGuard', 'etcd', (guard) => ({ ...guard, spec }));
}

describe('a suspended EtcdGuard', () => {
  test('allows deleting any of its pods without a reservation, until it is resumed', async () => {
    suspend(true);
    const asked: string[] = [];
    etcd.hold = (call) => void asked.push(call);
    expect(await getVerdict(deleteRequest('etcd-0'))).toBe('allow Suspended');
    expect(await getVerdict(eviction('etcd-1'))).toBe('allow Suspended');
    expect(asked).toEqual([]);
    expect(readEntries()).toEqual({});
    suspend(false);
    expect(await getVerdict(deleteRequest('etcd-0'))).toBe('deny LeaderProtected');
  });

  test('allows a deletion although its pods can’t be read', async () => {
    suspend(true);
    failCalls('pods', 'list', forbidden);
    expect(await getVerdict(deleteRequest('etcd-0'))).toBe('allow Suspended');
  });

  test('does not override another EtcdGuard that selects the pod too', async () => {
    suspend(true);
    api.put(guardObject({ name: 'twin' }));
    expect(await getVerdict(deleteRequest('etcd-0'))).toBe('deny AmbiguousGuard');
  });

  test('allows evicting the leader at once when it is suspended during the hand-off', async () => {
    etcd.hold = (call, at) => void (call === 'moveLeader' && at === 'start' && suspend(true));
    expect(await getVerdict(eviction('etcd-0'))).toBe('allow Suspended');
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('allow Suspended');
  });
});

test('an auto-made EtcdGuard does not contact a pod on the host network', async () => {
  api.put(podObject('etcd-2', { spec: { hostNetwork: true } }));
  const address = 'clusters.0.endpoints.2.address';
  expect(await read(eviction('etcd-2'))).toHaveProperty(address, '10.0.0.2:2379');
  const labels = { 'etcd-guard.io/made-by': 'auto-protect' };
  api.change('EtcdGuard', 'etcd', (guard) => ({
    ...guard,
    metadata: { ...guard.metadata, labels },
  }));
  expect(await read(eviction('etcd-2'))).toHaveProperty(address, null);
});

test.each([
  [GARBAGE_COLLECTOR, ['PersistentVolumeClaim'], 'allow Suspended'],
  [GARBAGE_COLLECTOR, ['PersistentVolumeClaim', 'KvCluster'], 'deny LeaderProtected'],
  [GARBAGE_COLLECTOR, [], 'deny LeaderProtected'],
  ['alice', ['PersistentVolumeClaim'], 'deny LeaderProtected'],
])("%s deletes an operator's leader whose auto-made EtcdGuard is owned by %j: %s", async (name, kinds, verdict) => {
  const guard = guardObject({ spec: { policy: { shutdown: 'Allow' } } });
  const labels = { 'etcd-guard.io/made-by': 'auto-protect' };
  const ownerReferences = kinds.map((kind) => ({
    apiVersion: 'v1',
    kind,
    name: kind,
    uid: kind,
  }));
  api.put({ ...guard, metadata: { ...guard.metadata, labels, ownerReferences } });
  const request = deleteRequest('etcd-0', { owner: 'etcd-0', ownerKind: 'KvMember' });
  expect(await getVerdict({ ...request, user: { name, groups: [] } })).toBe(verdict);
});

const toOwner = (kind: string, uid: string) => ({ apiVersion: 'v1', kind, name: 'etcd', uid });

function collectLeader(lastOwner: string): Promise<string> {
  const guard = guardObject({ spec: { policy: { shutdown: 'Allow' } } });
  const metadata = {
    labels: { 'etcd-guard.io/made-by': 'auto-protect' },
    annotations: { 'etcd-guard.io/discovered': JSON.stringify({ owner: lastOwner }) },
    ownerReferences: [toOwner('PersistentVolumeClaim', 'claim')],
  };
  api.put({ ...guard, metadata: { ...guard.metadata, ...metadata } });
  const request = deleteRequest('etcd-0', { owner: 'kv', ownerKind: 'KvMember' });
  return getVerdict({ ...request, user: { name: GARBAGE_COLLECTOR, groups: [] } });
}

function putService(...ownerReferences: readonly ReturnType<typeof toOwner>[]): void {
  api.put({ kind: 'Service', metadata: { name: 'etcd', namespace: 'default', ownerReferences } });
}

describe("after the operator's object is gone, the garbage collector", () => {
  test('gets the leader if the Service is going or gone, too', async () => {
    expect(await collectLeader('cluster')).toBe('allow Suspended');
    putService(toOwner('KvCluster', 'cluster'));
    expect(await collectLeader('cluster')).toBe('allow Suspended');
  });

  test('does not get it if the Service is left as an orphan, or can not be read', async () => {
    putService();
    expect(await collectLeader('cluster')).toBe('deny LeaderProtected');
    api.fault = ({ plural }) => (plural === 'services' ? new ApiError('timeout', 'late') : null);
    expect(await collectLeader('cluster')).toBe('deny LeaderProtected');
  });

  test('gets it if that object owned the pod itself, beside a Service that never had an owner', async () => {
    putService();
    expect(await collectLeader('uid-of-set-kv')).toBe('allow Suspended');
  });
});

describe('with shutdown: Allow, the leader of a StatefulSet', () => {
  const owned = { owner: 'etcd', spec: ON_HOST_PATH };
  const deletionTimestamp = '2026-03-04T05:06:07Z';
  beforeEach(() => void api.put(guardObject({ spec: { policy: { shutdown: 'Allow' } } })));

  test.each([
    ['is kept while the StatefulSet runs', 3, {}, 'deny LeaderProtected'],
    ['may be deleted when the StatefulSet is scaled to 0', 0, {}, 'allow Suspended'],
    ['may be deleted when the StatefulSet is being deleted', 3, { deletionTimestamp }, 'allow Suspended'],
    [
      'is kept when the StatefulSet is deleted with its pods orphaned',
      3,
      { deletionTimestamp, finalizers: ['orphan'] },
      'deny LeaderProtected',
    ],
    ['may be deleted when the StatefulSet is gone', 3, { name: 'other' }, 'allow Suspended'],
    ['may be deleted when the StatefulSet was recreated', 3, { uid: 'another' }, 'allow Suspended'],
  ])('%s', async (_, replicas, metadata, verdict) => {
    const set = statefulSetObject('etcd', replicas);
    api.put({ ...set, metadata: { ...set.metadata, ...metadata } });
    expect(await getVerdict(deleteRequest('etcd-0', owned))).toBe(verdict);
  });

  test('is kept when the StatefulSet is of another API group, or the pod has none', async () => {
    const owner = { apiVersion: 'apps.kruise.io/v1beta1', kind: 'StatefulSet', controller: true };
    const pod = podObject('etcd-0');
    const metadata = { ...pod.metadata, ownerReferences: [{ ...owner, name: 'etcd' }] };
    api.put({ ...pod, metadata });
    expect(await getVerdict(deleteRequest('etcd-0'))).toBe('deny LeaderProtected');
    expect((await read(eviction('etcd-0'))).target.shutDown).toBeUndefined();
  });
});

describe('the advice about a voter without a pod', () => {
  const owned = { owner: 'etcd' };
  beforeEach(() => {
    api.remove('Pod', 'etcd-2');
    for (const pod of ['etcd-0', 'etcd-1']) api.put(podObject(pod, owned));
  });

  test('is to remove it when its ordinal is at or above the replicas', async () => {
    api.put(statefulSetObject('etcd', 2));
    expect(await getRefusal(deleteRequest('etcd-1', owned))).toMatch(
      /\nNext: remove etcd-2 from etcd:\n {2}kubectl .* etcdctl .*member remove a3\n/,
    );
  });

  test('has TLS options when only the EtcdGuard shows that etcd needs them', async () => {
    const spec = { containers: [{ name: 'etcd', args: ['--config-file=/etcd.yaml'] }] };
    for (const pod of ['etcd-0', 'etcd-1']) api.put(podObject(pod, { ...owned, spec }));
    api.put(statefulSetObject('etcd', 2));
    api.put(guardObject({ spec: { members: { tls: { insecureSkipVerify: true } } } }));
    expect(await getRefusal(deleteRequest('etcd-1', { ...owned, spec }))).toMatch(
      /etcdctl --endpoints=URL --cacert=FILE .*member remove a3\n/,
    );
  });

  test.each([
    [{ secretName: 'login' }, /printf %s "\$\(.+ login .+username.+\)":"\$\(.+ login .+password.+\)" \| kubectl /],
    [{ password: { name: 'login', key: 'password' } }, /printf %s root:"\$\(.+ login .+password.+\)" \| kubectl /],
  ])('uses the EtcdGuard’s login %j, and hides the password', async (auth, option) => {
    api.put(statefulSetObject('etcd', 2));
    api.put(secretObject('login', { username: 'admin', password: 'hunter2' }));
    api.put(guardObject({ spec: { members: { auth } } }));
    const refusal = await getRefusal(deleteRequest('etcd-1', owned));
    expect(refusal).toMatch(option);
    expect(refusal).toMatch(/Next: remove etcd-2 from etcd \(if .* no shell, see \S+#an-image-without-a-shell\):\n/);
    expect(refusal).not.toContain('hunter2');
  });

  test('is to wait when its StatefulSet will make a pod, or can’t be read', async () => {
    const advice = 'Next: unless a pod is about to be created';
    api.put(statefulSetObject('etcd', 3));
    expect(await getRefusal(deleteRequest('etcd-1', owned))).toContain(advice);
    api.put(statefulSetObject('etcd', 2));
    failCalls('statefulsets', 'get', forbidden);
    expect(await getRefusal(deleteRequest('etcd-1', owned))).toContain(advice);
  });

  test('is not to wait when its StatefulSet recreates all pods', async () => {
    const spec = { replicas: 3, updateStrategy: { type: 'Recreate' } };
    api.put({ ...statefulSetObject('etcd', 3), spec });
    expect(await getRefusal(deleteRequest('etcd-1', owned))).toContain('Next: replace one pod at a time');
  });
});

const CONTROLLER = {
  user: { name: 'system:serviceaccount:kube-system:statefulset-controller', groups: [] },
};
const podOfRevision = (revision: string): PodOptions => ({
  owner: 'etcd',
  labels: { app: 'etcd', 'controller-revision-hash': revision },
});

function putRecreatingSet(shutdown: string, observedGeneration: number, spec: object = {}): void {
  api.put(guardObject({ spec: { policy: { shutdown, handOff: [] } } }));
  const set = statefulSetObject('etcd', 3);
  api.put({
    ...set,
    metadata: { ...set.metadata, generation: 2 },
    spec: { ...set.spec, updateStrategy: { type: 'Recreate' }, ...spec },
    status: { observedGeneration, updateRevision: observedGeneration === 2 ? 'new' : 'old' },
  });
}

describe('with updateStrategy: Recreate', () => {
  test.each([
    ['before', 1],
    ['after', 2],
  ])('lets the controller delete all pods at once, %s it has written its status', async (_, seen) => {
    putRecreatingSet('Allow', seen);
    for (const pod of PODS) api.put(claimObject(`data-${pod}`));
    const requests = PODS.map((pod) =>
      deleteRequest(pod, { ...podOfRevision('old'), spec: claimingSpec(pod) }, CONTROLLER),
    );
    expect(await Promise.all(requests.map(getVerdict))).toEqual(PODS.map(() => 'allow Suspended'));
  });

  test('a leader whose data would be lost with its pod is judged as usual', async () => {
    putRecreatingSet('Allow', 2);
    const spec = { ...claimingSpec('etcd-0'), volumes: [{ name: 'data', emptyDir: {} }] };
    expect(await getVerdict(deleteRequest('etcd-0', { ...podOfRevision('old'), spec }))).toBe('deny LeaderProtected');
  });

  test.each([
    ['can’t be read', null, 'deny LeaderProtected'],
    ['names no volume', '/tmp/etcd', 'deny LeaderProtected'],
    ['names the PVC', '/data/etcd', 'allow Suspended'],
  ])('a leader whose config file %s is judged by where its data is', async (_, dataDir, verdict) => {
    putRecreatingSet('Allow', 2);
    api.put(claimObject('data-etcd-0'));
    if (dataDir !== null) api.put(configFileObject(dataDir));
    const pod = { ...podOfRevision('old'), spec: configFileSpec('etcd-0') };
    expect(await getVerdict(deleteRequest('etcd-0', pod))).toBe(verdict);
  });

  test.each([
    ['without shutdown: Allow', () => putRecreatingSet('Deny', 2), 'old', CONTROLLER],
    ['that is up to date', () => putRecreatingSet('Allow', 2), 'new', CONTROLLER],
    ['that a person deletes while the status is behind', () => putRecreatingSet('Allow', 1), 'older', {}],
    ['that a scale-down takes', () => putRecreatingSet('Allow', 1, { ordinals: { start: 1 } }), 'old', CONTROLLER],
    ['after a switch back', () => putRecreatingSet('Allow', 2, { updateStrategy: {} }), 'old', CONTROLLER],
  ])('a leader %s is judged as usual', async (_, arrange, revision, request) => {
    arrange();
    api.put(claimObject('data-etcd-0'));
    const pod = { ...podOfRevision(revision), spec: claimingSpec('etcd-0') };
    expect(await getVerdict(deleteRequest('etcd-0', pod, request))).toBe('deny LeaderProtected');
  });
});

describe('with quorum: Warn, a silent pod whose data is on a PVC', () => {
  const pod = { spec: claimingSpec('etcd-0') };

  function setUp(status: Readonly<Record<string, unknown>>): void {
    for (const name of PODS) etcd.stop(name);
    api.put(podObject('etcd-0', pod));
    api.put(claimObject('data-etcd-0'));
    const spec = { policy: { quorum: 'Warn' } };
    api.put(guardObject({ spec, status: { ...statusWith(['etcd-0']), ...status } }));
    source = new KubernetesSource(reader, 'name');
  }

  test.each([
    [{ voters: 1 }, 'allow Unverifiable'],
    [{ voters: 3 }, 'deny Unverifiable'],
    [{ voters: 1, expectedVoters: 3 }, 'deny Unverifiable'],
  ])('that is the only pod, with the status %o, gets %s', async (status, verdict) => {
    setUp(status);
    for (const name of PODS.slice(1)) api.remove('Pod', name);
    expect(await getVerdict(deleteRequest('etcd-0', pod))).toBe(verdict);
  });

  test('is kept when there are pods that the status does not list yet', async () => {
    setUp({ voters: 1 });
    expect(await getVerdict(deleteRequest('etcd-0', pod))).toBe('deny Unverifiable');
  });
});

describe('when the API server fails', () => {
  test.each([
    [deletion('etcd-1'), 'etcdguards', 'list'],
    [eviction('etcd-1'), 'etcdguards', 'list'],
    [eviction('etcd-1'), 'pods', 'get'],
  ] as const)('refuses when it can’t find out what is protected (%#)', async (request, plural, verb) => {
    failCalls(plural, verb, forbidden);
    const error = await read(request).catch((caught: unknown) => caught);
    expect(error).toBeInstanceOf(GuardSourceError);
    expect(error).toMatchObject({
      cause: { code: 'forbidden' },
      isTransient: false,
      message: expect.stringContaining(forbidden.message),
    });
  });

  test('refuses everything when the CustomResourceDefinition is missing', async () => {
    failCalls('etcdguards', 'list', new ApiError('not-found', 'it is not served'));
    await expect(read(deleteRequest('etcd-1'))).rejects.toThrow(
      'it is not served. Next: install the CustomResourceDefinition, or delete the webhook configuration if you are removing etcd-guard.',
    );
  });

  test('gives up on a hanging read before the request’s deadline', async () => {
    failCalls('etcdguards', 'list', 'hangs');
    const reading = source.read(deletion('etcd-1'), 1_000).catch((caught: unknown) => caught);
    await vi.advanceTimersByTimeAsync(950);
    expect(await reading).toBeInstanceOf(GuardSourceError);
  });

  test('answers Unverifiable when pods can’t be read, and keeps all ledger entries', async () => {
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    const before = readEntries();
    const selector = { matchLabels: { app: 'etcd' } };
    const spec = { selector, policy: { unknown: 'Allow' } };
    api.change('EtcdGuard', 'etcd', (guard) => ({ ...guard, spec }));
    failCalls('pods', 'list', new ApiError('timeout', 'it did not answer'));
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('allow Unverifiable');
    expect(readEntries()).toEqual(before);
    const { message } = (await judge(deleteRequest('etcd-2'))).verdict;
    expect(message).toContain("its pods can't be read: it did not answer");
    api.change('EtcdGuard', 'etcd', (guard) => ({ ...guard, spec: { selector } }));
    expect(await getRefusal(deleteRequest('etcd-2'))).toContain(
      "its pods can't be read: it did not answer.\nNext: retry.\nOverride",
    );
    failCalls('pods', 'list', forbidden);
    expect(await getRefusal(deleteRequest('etcd-2'))).toContain('Next: fix that, then retry.\nOverride');
  });

  test('answers Unverifiable when the ledger can’t be written', async () => {
    failCalls('etcdguards', 'replace', forbidden);
    expect(await getRefusal(deleteRequest('etcd-1'))).toMatch(/^deny Unverifiable: .*no reservation/);
  });

  test('answers Unverifiable when a Secret can’t be read, so that a drain keeps retrying', async () => {
    api.put(guardObject({ spec: { members: { tls: { secretName: 'tls' } } } }));
    failCalls('secrets', 'get', forbidden);
    expect(await getRefusal(eviction('etcd-1'))).toMatch(
      /^deny Unverifiable: .*Secret default\/tls \(spec\.members\.tls\) can't be read: no permission "get" on it \(docs/,
    );
  });

  test('names a missing Secret, and allows the deletion once it exists', async () => {
    api.put(guardObject({ spec: { members: { auth: { secretName: 'auth' } } } }));
    expect(await getRefusal(deleteRequest('etcd-1'))).toContain(
      'Secret default/auth (spec.members.auth) does not exist',
    );
    api.put(secretObject('auth', { username: 'root', password: 'secret\n' }));
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
  });
});

describe('the ledger', () => {
  test('blocks another deletion until the reserved pod has been replaced', async () => {
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('deny QuorumAtRisk');
    api.put(podObject('etcd-1', { terminating: true }));
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('deny QuorumAtRisk');
    api.put(podObject('etcd-1', { uid: 'second' }));
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('allow Spared');
    expect(Object.keys(readEntries())).toEqual(['uid-of-etcd-2']);
  });

  test('blocks another deletion for at most 120 s', async () => {
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    vi.setSystemTime(NOW_MS + 119_000);
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('deny QuorumAtRisk');
    vi.setSystemTime(NOW_MS + 121_000);
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('allow Spared');
  });

  test('still counts an entry that expires while the pods are read, since its pod may go just then', async () => {
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    vi.setSystemTime(NOW_MS + 119_990);
    api.hold = ({ plural }, at) => {
      // The pod has been read as it was, and is on its way by the time the reading ends.
      if (plural === 'pods' && at === 'end') vi.setSystemTime(NOW_MS + 121_000);
    };
    expect(await getVerdict(deleteRequest('etcd-2'))).toBe('deny QuorumAtRisk');
  });

  test('lets any replica allow the same deletion again without rewriting its entry', async () => {
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    const before = readEntries();
    reader.close();
    source = createSource();
    vi.setSystemTime(NOW_MS + 50_000);
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    expect(readEntries()).toEqual(before);
    vi.setSystemTime(NOW_MS + 75_000);
    expect(await getRefusal(deleteRequest('etcd-1'))).toMatch(/QuorumAtRisk: .*allowed 75 s ago/);
  });

  test('is written again when an entry ends between the decision and its answer', async () => {
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    api.hold = ({ verb, plural }, at) => {
      if (verb !== 'get' || plural !== 'etcdguards' || at !== 'start') return;
      api.hold = () => undefined;
      api.change('EtcdGuard', 'etcd', (guard) => ({ ...guard, status: {} }));
    };
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow Spared');
    expect(Object.keys(readEntries())).toEqual(['uid-of-etcd-1']);
  });

  test('is not needed when the EtcdGuard is deleted before the write: the pod is NotGuarded', async () => {
    api.hold = ({ verb }, at) => {
      if (verb === 'replace' && at === 'start') api.remove('EtcdGuard', 'etcd');
    };
    expect(await getVerdict(deleteRequest('etcd-1'))).toBe('allow NotGuarded');
  });

  test('makes the second of two simultaneous reviews decide again', async () => {
    const both = await Promise.all([getVerdict(deleteRequest('etcd-1')), getVerdict(deleteRequest('etcd-2'))]);
    expect(both.sort()).toEqual(['allow Spared', 'deny QuorumAtRisk']);
  });
});

test('does not connect to etcd for a pod that no EtcdGuard selects', async () => {
  const connect = vi.fn<() => FakeEtcd>(() => etcd);
  reader.close();
  const lazy = createSource(connect);
  await lazy.read(deletion('web-1', { metadata: { labels: { app: 'web' } } }), 1_000);
  expect(connect).not.toHaveBeenCalled();
});

describe('the advice of a denial', () => {
  test('for a sole voter with --force-new-cluster is to restart it before adding members', async () => {
    etcd = new FakeEtcd(['etcd-0']);
    const env = [{ name: 'ETCD_FORCE_NEW_CLUSTER', value: 'true' }];
    const pod = { spec: { containers: [{ name: 'etcd', env }] } };
    api = new FakeKubernetes(guardObject(), podObject('etcd-0', pod));
    source = createSource();
    expect(await getRefusal(deleteRequest('etcd-0', pod))).toMatch(
      /Next: add no members yet: etcd-0 runs with --force-new-cluster.*restart the pod first.*\nOverride/,
    );
  });

  const DELETE = 'kubectl delete pod etcd-0 --wait=false -n default';
  const PATCH = `kubectl patch statefulset etcd -p '{"spec":{"updateStrategy":{"rollingUpdate":{"partition":0}}}}' -n default`;

  test.each([
    ['old', { rollingUpdate: { partition: 0 } }, DELETE],
    ['old', { type: 'RollingUpdate' }, `${PATCH} && ${DELETE}`],
    ['old', { rollingUpdate: { partition: 1 } }, undefined],
    ['new', { rollingUpdate: { partition: 0 } }, undefined],
  ])(
    'for a pod in ImagePullBackOff, with the %s template and the strategy %j, is %s',
    async (revision, updateStrategy, command) => {
      const set = {
        ...statefulSetObject('etcd', 3),
        spec: { replicas: 3, updateStrategy },
        status: { updateRevision: 'new' },
      };
      api.put(set);
      const labels = { app: 'etcd', 'controller-revision-hash': revision };
      const containerStatuses = [{ name: 'etcd', state: { waiting: { reason: 'ImagePullBackOff' } } }];
      api.put(podObject('etcd-0', { owner: 'etcd', labels, status: { phase: 'Pending', containerStatuses } }));
      etcd.stop('etcd-0');
      const refusal = await getRefusal(deleteRequest('etcd-2'));
      expect(refusal).toMatch(/^deny QuorumAtRisk: .*ImagePullBackOff/);
      expect(/Next: if the new template fixes etcd-0.*\n {2}(.*)/.exec(refusal)?.[1]).toBe(command);
    },
  );

  test('is not to replace a member whose PVC could not be read', async () => {
    api.put(podObject('etcd-1', { spec: claimingSpec('etcd-1') }));
    failCalls('persistentvolumeclaims', 'get', new ApiError('timeout', 'late'));
    expect(await getRefusal(deleteRequest('etcd-2'))).toMatch(
      /the PVC of etcd-1 can't be read\.\n.*\nNext: retry once/,
    );
  });
});
