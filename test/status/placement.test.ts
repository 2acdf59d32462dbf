import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { readStatusReport } from '../../src/cli/status/read-report.ts';
import { ApiError } from '../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../src/kubernetes/guards/kubernetes-source.ts';
import { parsePodSnapshot } from '../../src/pods/pod.ts';
import { buildGuardSnapshot } from '../../src/status/guard-snapshot.ts';
import { observe } from '../../src/status/observation.ts';
import { NodeCache } from '../../src/status/placement.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  namespaceObject,
  nodeObject,
  podObject,
} from '../fakes/kubernetes-objects.ts';

interface Installation {
  /** The node of each member. */
  readonly on?: string;
  readonly nodes?: readonly Parameters<FakeKubernetes['put']>[0][];
  /** Replaces fields of a container that keeps its data on a claim at /data. It may mount the emptyDir `scratch`. */
  readonly container?: object;
  readonly guard?: Parameters<typeof guardObject>[0];
  readonly stopped?: string;
  /** Replaces fields of the pods' spec. */
  readonly spec?: object;
}

const SCRATCH = { volumeMounts: [{ name: 'scratch', mountPath: '/data' }] };
const OFFICIAL = { image: 'etcd:v3.5.17', args: [] };

async function install(installation: Installation) {
  const { on = 'abc', nodes = ['a', 'b', 'c'].map((name) => nodeObject(name)) } = installation;
  const pods = on.split('').map((nodeName, ordinal) => {
    const name = `etcd-${ordinal}`;
    const { volumes, containers } = claimingSpec(name);
    const spec = {
      nodeName,
      volumes: [...volumes, { name: 'scratch', emptyDir: {} }],
      containers: [{ ...containers[0], ...installation.container }],
    };
    return podObject(name, { owner: 'etcd', spec: { ...spec, ...installation.spec } });
  });
  const names = pods.map(({ metadata }) => metadata.name);
  const claims = names.map((name) => claimObject(`data-${name}`));
  const guard = guardObject(installation.guard);
  const api = new FakeKubernetes(namespaceObject('default'), guard, ...pods, ...claims, ...nodes);
  const etcd = new FakeEtcd(names);
  if (installation.stopped !== undefined) etcd.stop(installation.stopped);
  const reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: Date.now,
    onView: () => undefined,
  });
  const resolved = await reader.resolve(api.at('EtcdGuard', 'etcd'), () => 10_000);
  const snapshot = buildGuardSnapshot({
    ...resolved,
    namespaceGuards: [],
    protectionGap: null,
    isInjectionInstalled: false,
    nodes: await new NodeCache(api).read(resolved.snapshot?.livePods ?? []),
  });
  const source = new KubernetesSource(reader);
  const observation = await observe(snapshot, { source });
  const { reason, conditions } = observation.status;
  const { message } = conditions.find(({ type }) => type === 'Resilient') ?? {};
  return { api, snapshot, source, observation, reason, message };
}

function tainted(name: string, effect = 'NoSchedule') {
  return { ...nodeObject(name), spec: { taints: [{ key: 'dedicated', effect }] } };
}

describe('a quorum on one node', () => {
  test.each([
    ['aaa', '3 of its 3'],
    ['baa', '2 of its 3'],
    ['aabc', '2 of its 4'],
    ['abaca', '3 of its 5'],
  ])('is reported for members on %s', async (on, share) => {
    expect(await install({ on })).toMatchObject({
      reason: 'QuorumOnOneNode',
      message: `etcd loses its quorum with node a, which runs ${share} voters: spread the pods over more nodes`,
    });
  });

  test.each(['abc', 'aabbc', 'aa'])('is not reported for members on %s', async (on) => {
    expect((await install({ on })).message).not.toContain('node');
  });

  test.each([
    ['the only node', [nodeObject('a')], null],
    ['a second node that is cordoned', [nodeObject('a'), nodeObject('b', { cordoned: true })], null],
    ['a second node that is not Ready', [nodeObject('a'), nodeObject('b', { ready: false })], null],
    ['a second node that is tainted', [nodeObject('a'), tainted('b')], null],
    ['a second node with the same taint', [tainted('a'), tainted('b')], 'QuorumOnOneNode'],
    ['a second node with PreferNoSchedule', [nodeObject('a'), tainted('b', 'PreferNoSchedule')], 'QuorumOnOneNode'],
  ])('is reported only when another node could run a pod: %s', async (_title, nodes, reason) => {
    expect(await install({ on: 'aaa', nodes })).toMatchObject({ reason });
  });
});

test.each([
  [{}, 'DataNotPersistent'],
  [{ nodeSelector: { 'kubernetes.io/os': 'linux' } }, 'DataNotPersistent'],
  [{ nodeSelector: { 'kubernetes.io/hostname': 'a' } }, 'TooFewVoters'],
  [{ affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: {} } } }, 'TooFewVoters'],
])('an only member on a hostPath with %j is reported as %s', async (tie, expected) => {
  const volumes = [{ name: 'data', hostPath: { path: '/srv/etcd' } }];
  const { reason, message } = await install({ on: 'a', spec: { volumes, ...tie } });
  expect(reason).toBe(expected);
  expect(message?.includes('stays behind')).toBe(expected === 'DataNotPersistent');
});

describe('data that is lost with its pod', () => {
  test.each<[string, object]>([
    ['on an emptyDir', SCRATCH],
    ['without any volume', { args: [], volumeMounts: [] }],
    ['outside its PVC', { args: ['--data-dir=/elsewhere'] }],
    ["in the image's default directory, outside its PVC", OFFICIAL],
    ['with a config file and no PVC', { ...SCRATCH, args: ['--config-file=/etcd.yaml'] }],
  ])('is reported %s', async (_title, container) => {
    expect(await install({ container })).toMatchObject({
      reason: 'DataNotPersistent',
      message: expect.stringContaining('the data of etcd-0, etcd-1, etcd-2 is on no volume'),
    });
  });

  test.each<[string, object]>([
    ['--data-dir misses the mounted PVC', { args: ['--data-dir=/elsewhere'] }],
    ['--data-dir misses the mounted PVC', OFFICIAL],
    ['--wal-dir misses the mounted PVC', { args: ['--data-dir=/data/etcd', '--wal-dir=/wal'] }],
    ['move the data to a PersistentVolumeClaim', SCRATCH],
    [
      'move the data to a PersistentVolumeClaim',
      { volumeMounts: [{ name: 'data', mountPath: '/seed', readOnly: true }] },
    ],
  ])('gets the advice "%s" with %j', async (advice, container) => {
    expect((await install({ container })).message).toContain(advice);
  });

  test.each<[string, object]>([
    ['a flag', {}],
    ['a config file', { args: ['--config-file=/etcd.yaml'] }],
    ['an unknown image', { args: [] }],
    ['envFrom', { ...OFFICIAL, envFrom: [{ configMapRef: { name: 'etcd' } }] }],
    ['a script', { ...OFFICIAL, command: ['/scripts/start.sh'] }],
  ])('is not reported when %s may put it on the PVC', async (_title, container) => {
    expect(await install({ container })).toMatchObject({ reason: null });
  });

  test.each([
    ['a', { quorum: 'Warn' }, 'drains and rollouts will wait'],
    ['ab', { quorum: 'Warn' }, 'drains and rollouts will wait'],
    ['a', { quorum: 'Enforce', deletionProtection: false }, 'drains and rollouts will wait'],
    ['a', { quorum: 'Warn', deletionProtection: false }, "a drain of its node deletes all of etcd's data"],
    ['ab', { quorum: 'Warn', deletionProtection: false }, 'a drain stops etcd permanently'],
  ])('comes before TooFewVoters on the nodes "%s", and says under %j that %s', async (on, policy, consequence) => {
    expect(await install({ on, container: SCRATCH, guard: { spec: { policy } } })).toMatchObject({
      reason: 'DataNotPersistent',
      message: expect.stringMatching(new RegExp(`, so ${consequence}.*; etcd stops`)),
    });
  });
});

describe('a quorum on one node together with data on no volume', () => {
  const WEAK = { on: 'aaa', container: SCRATCH };
  const SENTENCES = /The data of etcd-0, .* is on no volume.*; etcd loses its quorum with node a/;

  test.each<[string | null, Installation]>([
    ['NotAllVotersHealthy', { stopped: 'etcd-2' }],
    ['VotersLost', { guard: { spec: { members: { voters: 5 } } } }],
    ['InjectionNotInstalled', { guard: { spec: { inject: {} } } }],
    [null, { guard: { spec: { members: { runOn: 'Nodes' } } } }],
  ])('leaves REASON at %s with %j', async (reason, more) => {
    expect(await install({ ...WEAK, ...more })).toMatchObject({ reason });
  });

  test('changes no verdict', async () => {
    const { observation } = await install(WEAK);
    expect(observation.status.disruptionsAllowed).toBe(1);
    expect(observation.pods.map(({ decision }) => decision)).toEqual(['deny', 'allow', 'allow']);
  });

  test.each([
    ['answers', undefined],
    ['is out of reach', 'unreachable'],
  ])('is shown by `etcd-guard status` when etcd %s', async (_title, failure) => {
    const { snapshot, source, observation } = await install(WEAK);
    const status: unknown = JSON.parse(
      JSON.stringify(observation.status, (_key, value: unknown) => value ?? undefined),
    );
    const found = {
      ...snapshot,
      object: { ...snapshot.object, status },
      cluster: { ...snapshot.cluster, ...(failure !== undefined && { failure }) },
    };
    const access = {
      namespace: 'default',
      api: null,
      source,
      find: () => Promise.resolve([found]),
      readPod: () => Promise.resolve(null),
      recordEvent: () => Promise.resolve(null),
      close: () => undefined,
    };
    const query = { name: 'etcd', namespace: null, via: 'auto' } as const;
    const [report] = (await readStatusReport(access, query)).guards;
    expect(report?.item.recorded?.why).toBe(failure);
    expect(report?.notes.join('\n')).toMatch(SENTENCES);
    expect(report?.isConclusive).toBe(true);
  });
});

function podsOn(...nodes: readonly string[]) {
  return nodes.flatMap((nodeName) => parsePodSnapshot(podObject('etcd', { spec: { nodeName } })) ?? []);
}

describe('nodes', () => {
  let api: FakeKubernetes;
  let cache: NodeCache;

  beforeEach(() => {
    vi.useFakeTimers();
    api = new FakeKubernetes(nodeObject('a'), nodeObject('b'));
    cache = new NodeCache(api);
  });
  afterEach(() => void vi.useRealTimers());

  test('are not read for pods that have a node each', async () => {
    await cache.read(podsOn('a', 'b', 'c'));
    expect(api.calls).toEqual([]);
  });

  test('are listed once a minute for a thousand EtcdGuards, a hundred at most', async () => {
    await Promise.all(Array.from({ length: 1_000 }, () => cache.read(podsOn('a', 'a', 'a'))));
    expect(api.calls).toHaveLength(1);
    for (let index = 0; index < 200; index += 1) api.put(nodeObject(`node-${index}`));
    vi.advanceTimersByTime(60_000);
    expect(await cache.read(podsOn('a', 'a', 'a'))).toHaveLength(100);
  });

  test.each([
    ['unreachable', 2],
    ['forbidden', 0],
  ] as const)('in the cache, after a list fails with %s, number %i', async (code, count) => {
    await cache.read(podsOn('a', 'a'));
    api.fault = () => new ApiError(code, 'no');
    vi.advanceTimersByTime(60_000);
    expect(await cache.read(podsOn('a', 'a'))).toHaveLength(count);
  });
});
