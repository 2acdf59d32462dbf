import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { AutoProtectController } from '../../../src/discovery/auto/controller.ts';
import type { ConnectionTestResult, ConnectionTest } from '../../../src/discovery/connection-check.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { guardsIn, parseGuard } from '../../../src/kubernetes/guards/guard-resource.ts';
import { matchesLabels } from '../../../src/kubernetes/guards/label-selector.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import type { Json } from '../../../src/text/json.ts';
import type { NewEvent } from '../../../src/webhook/admission/events.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import {
  claimObject,
  guardObject,
  namespaceObject,
  podObject,
  recordClaims,
  secretObject,
  statefulSetObject,
} from '../../fakes/kubernetes-objects.ts';
import { NAMESPACES } from '../../../src/kubernetes/api/resources.ts';

const PROTECT = 'etcd-guard.io/protect';
const LISTENS = '--listen-client-urls=http://0.0.0.0:2379';
const SELF_SIGNED = ['--listen-client-urls=https://0.0.0.0:2379', '--auto-tls'];
const TERMINATING = { deletionTimestamp: '2026-03-04T05:06:07Z' };
const HEALTHY = { leader: 'etcd-0', voters: 3, healthyVoters: 3, health: '3/3' };
/** Returns `status.members` with healthy members in the pods of these ordinals. */
const listHealthyMembers = (...ordinals: readonly number[]) =>
  ordinals.map((ordinal) => ({ pod: `etcd-${ordinal}`, id: `a${ordinal}`, role: 'Follower', health: 'Healthy' }));
const MACHINES = ['Evictions', 'Controllers', 'group:system:serviceaccounts'];
const POD_NAME = 'statefulset.kubernetes.io/pod-name';
const NO_JOB = { key: 'job-name', operator: 'DoesNotExist' };
const SELECTOR = { matchLabels: { app: 'etcd' }, matchExpressions: [NO_JOB] };
const ONLY_STATEFUL_PODS = { ...SELECTOR, matchExpressions: [NO_JOB, { key: POD_NAME, operator: 'Exists' }] };
const WITHIN = { timeoutMs: 1_000 };

let api: FakeKubernetes;
let controller: AutoProtectController;
let events: NewEvent[];
let trial: () => Promise<ConnectionTestResult>;
let generation = 0;

function start(options: Partial<ConstructorParameters<typeof AutoProtectController>[0]> = {}): void {
  controller?.stop();
  controller = new AutoProtectController({
    api,
    log: createLogger('error', { write: () => undefined }),
    testConnection: () => trial(),
    recordEvent: (event) => void events.push(event),
    mayWrite: () => true,
    readsAllSecrets: false,
    limit: 100,
    deletionProtection: false,
    ...options,
  });
}

beforeEach(() => {
  vi.useFakeTimers();
  api = new FakeKubernetes(namespaceObject('default', {}));
  events = [];
  trial = async () => ({ kind: 'inconclusive', message: '' });
  start();
});
afterEach(() => {
  controller.stop();
  vi.useRealTimers();
});

const USUAL = {
  name: 'etcd',
  namespace: 'default',
  replicas: 3,
  ready: 'True',
  labels: { app: 'etcd' } as Readonly<Record<string, string>>,
  args: [LISTENS],
  container: {},
  podSpec: {},
  setSpec: {},
  metadata: {},
};

/** Puts a StatefulSet and its pods. */
function install(options: Partial<typeof USUAL> = {}): void {
  const { name, namespace, replicas, ready, labels, args, ...more } = { ...USUAL, ...options };
  const spec = { containers: [{ name: 'etcd', args, ...more.container }], ...more.podSpec };
  const status = { conditions: [{ type: 'Ready', status: ready }] };
  for (let at = 0; at < replicas; at += 1) {
    const pod = podObject(`${name}-${at}`, {
      owner: name,
      labels: { ...labels, [POD_NAME]: `${name}-${at}` },
      spec,
      status,
    });
    api.put({ ...pod, metadata: { ...pod.metadata, namespace } });
  }
  const set = statefulSetObject(name, replicas);
  generation += 1;
  api.put({
    ...set,
    metadata: { ...set.metadata, namespace, generation, ...more.metadata },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
      ...more.setSpec,
    },
  });
}

const advanceSeconds = (seconds = 5) => vi.advanceTimersByTimeAsync(seconds * 1_000);
const findGuard = (name = 'etcd') => api.find('EtcdGuard', name);
const listReasons = () => controller.findings.map(({ reason }) => reason);
const listEventReasons = () => events.map(({ reason }) => reason);
const readLabel = () => api.at('Namespace', 'default').metadata.labels?.[PROTECT];
const listWrites = () =>
  api.calls.filter(({ verb }) => verb !== 'get' && verb !== 'list').map(({ verb, plural }) => `${verb} ${plural}`);

async function edit(patch: Json): Promise<void> {
  await api.patch(guardsIn('default'), 'etcd', patch, WITHIN);
  await advanceSeconds();
}

/** Writes the status as if etcd-guard had checked the etcd. */
const setStatus = (status: Json) => edit({ status: { observedGeneration: 0, ...status } });

/** A more severe reason hides this one in `status.reason`. */
function setNotInForce(reason: string) {
  const inForce = { type: 'InForce', status: 'False', reason, message: '', lastTransitionTime: '2026-01-15T12:00:00Z' };
  return setStatus({ reason: 'RestoreUnfinished', conditions: [inForce] });
}

function putUserGuard(status: Json, spec: Json = {}): void {
  api.put(guardObject({ name: 'mine', spec, status: { observedGeneration: 1, ...status } }));
}

/** Deletes the pods from this ordinal on. */
function removePods(firstOrdinal = 0): void {
  for (let ordinal = firstOrdinal; ordinal < 3; ordinal += 1) api.remove('Pod', `etcd-${ordinal}`);
}

async function relabel(value: string | null): Promise<void> {
  await api.patch(NAMESPACES, 'default', { metadata: { labels: { [PROTECT]: value } } }, WITHIN);
  await advanceSeconds();
}

/** Removes the label every five seconds, as a tool might. */
async function keepRemovingLabel(minutes: number): Promise<void> {
  for (let second = 0; second < 60 * minutes; second += 5) await relabel(null);
}

const installRelease = (name: string, hosts: readonly string[], replicas = hosts.length) => {
  const peers = hosts.map((host) => `${host}=http://${host}:2380`).join();
  const podSpec = { subdomain: `${name}-headless` };
  install({ name, replicas, podSpec, labels: { release: name }, args: [LISTENS, `--initial-cluster=${peers}`] });
};
const listHosts = (name: string) => [0, 1, 2].map((ordinal) => `${name}-${ordinal}.${name}-headless.default.svc`);

const fourHealthy = (voters: number, members: readonly Json[]) => ({
  leader: 'etcd-1',
  voters,
  healthyVoters: 4,
  health: `4/${voters}`,
  members,
});

describe('a new etcd', () => {
  test('gets a dry run, the namespace label and an EtcdGuard with no copied metadata once it is Ready', async () => {
    const metadata = { labels: { 'argocd.argoproj.io/instance': 'shop' }, annotations: { a: 'b' } };
    install({ metadata, ready: 'False' });
    await advanceSeconds();
    expect([listWrites(), events, listReasons()]).toEqual([[], [], ['NotReady']]);
    install({ metadata });
    await advanceSeconds();
    expect(listWrites()).toEqual(['create etcdguards', 'patch namespaces', 'create etcdguards']);
    expect(readLabel()).toBe('auto');
    expect(findGuard()?.metadata).toEqual(
      expect.objectContaining({
        labels: { 'etcd-guard.io/made-by': 'auto-protect' },
        annotations: { 'etcd-guard.io/discovered': expect.any(String) },
        ownerReferences: [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'etcd', uid: 'uid-of-set-etcd' }],
      }),
    );
    expect(findGuard()?.['spec']).toEqual({
      selector: SELECTOR,
      members: {},
      policy: {
        deletionProtection: false,
        handOff: MACHINES,
        quorum: 'Enforce',
        unknown: 'AllowUntilSeen',
        shutdown: 'Allow',
      },
    });
  });

  test.each([
    ['its own, after a scale-down', ['etcd-3', 'etcd-4'], 'Pending'],
    ['outside any StatefulSet here', ['etcd-3'], 'SeveralStatefulSets'],
    ["partly another StatefulSet's", ['etcd-3', 'other-1'], 'SeveralStatefulSets'],
  ])('gets the matching reason when its voters without pods are %s', async (_, absentVoters, reason) => {
    trial = async () => ({ kind: 'reached', voters: 5, absentVoters, message: '' });
    install();
    install({ name: 'other', labels: { app: 'other' }, replicas: 0 });
    await advanceSeconds();
    expect(listReasons()).toEqual([reason]);
  });

  test('is not sent to init if it has voters elsewhere', async () => {
    trial = async () => ({ kind: 'reached', voters: 5, message: '' });
    install();
    await advanceSeconds();
    expect(events).toMatchObject([{ message: expect.stringContaining('Members elsewhere are not supported') }]);
    expect(events[0]?.message).not.toContain('init');
  });

  test('gets its EtcdGuard as soon as a quorum answers, although a pod is not Ready', async () => {
    install({ ready: 'False' });
    await advanceSeconds();
    expect([findGuard(), listReasons()]).toEqual([null, ['NotReady']]);
    trial = async () => ({ kind: 'reached', voters: 3, message: '' });
    await advanceSeconds(30);
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  test('is not contacted while too few pods run for a quorum', async () => {
    trial = vi.fn<typeof trial>(trial);
    install({ ready: 'False' });
    removePods(1);
    await advanceSeconds(60);
    expect(trial).not.toHaveBeenCalled();
  });

  test('leaves the namespace label protect=enabled unchanged', async () => {
    await relabel('enabled');
    install();
    await advanceSeconds();
    expect([readLabel(), listReasons()]).toEqual(['enabled', ['Pending']]);
  });

  test('gets no EtcdGuard until a quorum of its replicas has joined', async () => {
    trial = async () => ({ kind: 'reached', voters: 1, message: '' });
    install();
    await advanceSeconds();
    expect([findGuard(), listReasons()]).toEqual([null, ['NotReady']]);
    trial = async () => ({ kind: 'reached', voters: 2, message: '' });
    await advanceSeconds(30);
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  const password = { name: 'ETCD_ROOT_PASSWORD' };
  const secretKeyRef = { name: 'root', key: 'password' };
  test.each<[string, Partial<typeof USUAL>, Parameters<FakeKubernetes['put']>[0]?]>([
    ['HostNetwork', { podSpec: { hostNetwork: true } }],
    ['SystemNamespace', { namespace: 'kube-system' }, namespaceObject('kube-system', {})],
    [
      'NeedsSecrets',
      {
        args: ['--listen-client-urls=https://0.0.0.0:2379'],
        container: { env: [{ ...password, valueFrom: { secretKeyRef } }] },
      },
    ],
    ['UnknownConnection', { args: SELF_SIGNED, container: { env: [{ ...password, value: 'written out' }] } }],
    ['UnknownConnection', { args: ['--listen-client-urls=http://127.0.0.1:2379'] }],
    ['NameTaken', {}, guardObject({ spec: { selector: { matchLabels: { app: 'other' } } } })],
    [
      'SharedLabels',
      {},
      podObject('web-0', { labels: { app: 'etcd', [POD_NAME]: 'web-0' }, spec: { containers: [] } }),
    ],
  ])(
    'gets no EtcdGuard, and an Event three times an hour, when it can’t be protected: %s',
    async (reason, options, beside) => {
      if (beside !== undefined) api.put(beside);
      if (reason === 'NameTaken') api.put(namespaceObject('default'));
      install(options);
      await advanceSeconds(3_600);
      expect(listWrites()).toEqual([]);
      const event = { reason, type: 'Warning', involvedObjects: [{ kind: 'StatefulSet' }] };
      expect(events).toMatchObject([event, event, event]);
      expect(api.calls.filter(({ plural }) => plural === 'secrets')).toEqual([]);
      expect(api.calls.filter(({ plural }) => plural === 'pods').length).toBeLessThan(15);
    },
  );

  test.each<[string, Partial<typeof USUAL>]>([
    ['flags', {}],
    ['a launcher', { args: ['etcd'], container: { ports: [{ containerPort: 2379 }, { containerPort: 2380 }] } }],
  ])(
    'gets an Event that names the cause if its pods never formed one cluster, with options from %s',
    async (_, options) => {
      trial = async () => ({ kind: 'separate-clusters', message: 'its pods belong to several etcd clusters' });
      install(options);
      await advanceSeconds();
      expect(events).toMatchObject([
        { reason: 'SeveralClusters', message: expect.stringContaining('--initial-cluster') },
      ]);
    },
  );

  test.each([
    [
      'a config file',
      'listen-client-urls: http://0.0.0.0:2379\ninitial-cluster: a,canary',
      ['etcd', '--config-file=/config/file'],
      'settings-rejected',
    ],
    ['a script', 'exec etcd --config-file=/canary.conf', ['/config/file', ...SELF_SIGNED], 'inconclusive'],
  ] as const)('gets an Event that reveals nothing of %s stored in a Secret', async (_, file, args, kind) => {
    start({ readsAllSecrets: true });
    api.put(secretObject('config', { file }));
    trial = async () => ({ kind, message: 'canary' });
    install({
      args: [...args],
      container: {
        ports: [{ containerPort: 2379 }],
        volumeMounts: [{ name: 'config', mountPath: '/config' }],
      },
      podSpec: { volumes: [{ name: 'config', secret: { secretName: 'config' } }] },
    });
    await advanceSeconds();
    expect(events).toMatchObject([{ reason: 'UnknownConnection', message: expect.not.stringContaining('canary') }]);
  });

  const LAUNCHER = {
    replicas: 1,
    args: ['etcd'],
    container: { ports: [{ containerPort: 2379 }, { containerPort: 2380 }] },
  };
  test.each<[string, Partial<typeof USUAL>, reason: string, namesMesh: boolean]>([
    ['plain HTTP', {}, 'UnknownConnection', true],
    [
      'plain HTTP and a Secret',
      { container: { envFrom: [{ secretRef: { name: 'env' } }] } },
      'UnknownConnection',
      true,
    ],
    ['no client URL', LAUNCHER, 'NeedsSecrets', true],
    ['TLS', { args: SELF_SIGNED }, 'NeedsSecrets', false],
  ])(
    'gets an Event with the likely cause if its pods show %s, and close each connection',
    async (_, options, reason, namesMesh) => {
      trial = async () => ({ kind: 'settings-rejected', causes: [{ kind: 'ClosedAtOnce' }], message: 'closed' });
      install(options);
      // The Event waits for the first status, which shows whether the metrics answer.
      await advanceSeconds(90);
      expect(listEventReasons()).toEqual([reason]);
      expect(events[0]?.message.includes('platforms.md#service-meshes')).toBe(namesMesh);
    },
  );

  test.each([
    [{ kind: 'ClosedAtOnce' }, '#service-meshes'],
    [{ kind: 'UserMissing', method: 'Status', user: null }, '#add-a-password'],
  ] as const)("gets the next step for %j even if its Event must not quote etcd's settings", async (cause, link) => {
    start({ readsAllSecrets: true });
    trial = async () => ({ kind: 'settings-rejected', causes: [cause], message: 'canary' });
    install(LAUNCHER);
    await advanceSeconds();
    expect(events[0]?.message).toContain(link);
    expect(events[0]?.message).not.toContain('canary');
  });

  test('is advised to keep the other chart values when it needs Secrets', async () => {
    install({ container: { env: [{ ...password, valueFrom: { secretKeyRef } }] } });
    // The Event waits for the first status, which shows whether the metrics answer.
    await advanceSeconds(90);
    expect(events[0]?.message).toContain('--reset-then-reuse-values --set autoProtect.secrets=true');
  });

  test('has at most 16 of its ConfigMaps read, however many it mounts', async () => {
    const volumes = Array.from({ length: 500 }, (_, at) => ({ configMap: { name: `c${at}` } }));
    install({ podSpec: { volumes } });
    await advanceSeconds();
    const read = api.calls.filter(({ plural }) => plural === 'configmaps').map(({ name }) => name);
    expect([new Set(read).size, listReasons()]).toEqual([16, ['Pending']]);
  });

  test('is reported when it spans several StatefulSets or has none', async () => {
    const args = [LISTENS, '--initial-cluster=a=http://a-0.etcd:2380,b=http://b-0.etcd:2380'];
    for (const name of ['a', 'b']) install({ name, args, replicas: 1, labels: { name } });
    for (const name of ['synced-0', 'synced-1']) api.put(podObject(name, { owner: 'vcluster', ownerKind: 'Service' }));
    await advanceSeconds();
    expect(listReasons()).toEqual(['SeveralStatefulSets', 'SeveralStatefulSets', 'NoStatefulSet']);
    expect(controller.findings.at(-1)).toMatchObject({
      podCount: 2,
      involvedObject: { name: 'synced-0' },
    });
  });

  describe('beside a StatefulSet that has the name of one of its pods', () => {
    test.each([
      ['DNS names', listHosts('etcd'), listHosts('etcd-2'), 3],
      ['bare pod names', ['etcd-0', 'etcd-1', 'etcd-2'], ['etcd-2-0'], 3],
      ['the name of the Service', listHosts('etcd'), ['etcd-2'], 3],
      ['a pod that was scaled away', listHosts('etcd'), listHosts('etcd-2'), 2],
    ])('is protected, and so is the other, if the peers are %s', async (_, hosts, otherHosts, replicas) => {
      installRelease('etcd', hosts, replicas);
      installRelease('etcd-2', otherHosts);
      await advanceSeconds();
      expect(listReasons()).toEqual(['Pending', 'Pending']);
    });

    test('is protected, and so is the other, if each still lists a voter that was scaled away', async () => {
      start({
        testConnection: async ({ name }) => ({ kind: 'reached', voters: 3, absentVoters: [`${name}-2`], message: '' }),
      });
      installRelease('etcd', listHosts('etcd'), 2);
      installRelease('etcd-1', listHosts('etcd-1'), 2);
      installRelease('etcd-2', listHosts('etcd-2'), 2);
      await advanceSeconds();
      expect(listReasons()).toEqual(['Pending', 'Pending', 'Pending']);
    });

    test('is reported if each member has a StatefulSet and a Service of its own', async () => {
      const names = ['etcd', 'etcd-2', 'etcd-3'];
      for (const name of names) installRelease(name, names, 1);
      await advanceSeconds();
      expect(listReasons()).toEqual(names.map(() => 'SeveralStatefulSets'));
    });
  });

  test('is reported as SystemNamespace when it runs in kube-system without a StatefulSet', async () => {
    const pod = podObject('kv', { owner: 'kv', ownerKind: 'ReplicaSet' });
    api.put(namespaceObject('kube-system', {}));
    api.put({ ...pod, metadata: { ...pod.metadata, namespace: 'kube-system' } });
    await advanceSeconds();
    expect(listReasons()).toEqual(['SystemNamespace']);
  });

  test.each([
    ['its StatefulSet is terminating', () => install({ metadata: TERMINATING })],
    [
      'its namespace is terminating',
      () => api.put({ kind: 'Namespace', metadata: { name: 'default', ...TERMINATING } }),
    ],
    ['the Lease is lost', () => start({ mayWrite: () => false })],
    ['it is only a client', () => install({ args: ['--etcd-servers=etcd:2379'] })],
  ])('gets neither an EtcdGuard nor an Event when %s', async (_, change) => {
    install();
    change();
    await advanceSeconds(60);
    expect([listWrites(), events]).toEqual([[], []]);
  });

  test('leaves its namespace unlabelled while a quota refuses the EtcdGuard', async () => {
    api.fault = ({ verb }) => (verb === 'create' ? new ApiError('forbidden', 'exceeded quota') : null);
    install();
    await advanceSeconds(60);
    expect(readLabel()).toBeUndefined();
    expect(events).toMatchObject([{ reason: 'GuardRefused', message: expect.stringContaining('quota') }]);
    api.fault = () => null;
    await advanceSeconds(120);
    expect(findGuard()).not.toBeNull();
  });

  test('gets no EtcdGuard once its namespace has reached the limit', async () => {
    start({ limit: 6 });
    for (const name of 'abcdefghi') install({ name, labels: { name } });
    await advanceSeconds();
    expect(await api.list(guardsIn('default'), {}, 1_000)).toHaveLength(6);
    expect(events.map(({ reason }) => reason)).toEqual(Array(3).fill('TooManyGuards'));
  });

  test('is not held up by a namespace with many etcds, and at most four are tried at once', async () => {
    const never = vi.fn<ConnectionTest>(() => new Promise(() => undefined));
    start({
      testConnection: (etcd, members) => (etcd.namespace === 'default' ? trial() : never(etcd, members)),
    });
    const addNamespaces = async (...namespaces: readonly string[]) => {
      for (const namespace of namespaces) {
        api.put(namespaceObject(namespace, {}));
        for (const name of 'abcde') install({ name, namespace, labels: { name } });
      }
      await advanceSeconds();
    };
    await addNamespaces('one');
    install();
    await advanceSeconds();
    expect(findGuard()).not.toBeNull();
    await addNamespaces('two', 'three', 'four', 'five');
    expect(never).toHaveBeenCalledTimes(4);
  });

  test('gets its EtcdGuard although the connection test of another etcd in its namespace throws', async () => {
    start({
      testConnection: ({ name }) => (name === 'a' ? Promise.reject(new Error('odd')) : trial()),
    });
    for (const name of 'ab') install({ name, labels: { name } });
    await advanceSeconds();
    expect(findGuard('b')).not.toBeNull();
  });

  test('gets quorum: Warn with one member, and Enforce from the time that three are healthy', async () => {
    install({ replicas: 1 });
    await advanceSeconds();
    install();
    await setStatus({ ...HEALTHY, healthyVoters: 2, health: '2/3' });
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Warn');
    await setStatus({ ...HEALTHY, members: listHealthyMembers(0, 1, 2) });
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
    await setStatus({ voters: 2, expectedVoters: 3, healthyVoters: 2, health: '2/2' });
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  describe('that grows from one replica to five', () => {
    const OTHERS = listHealthyMembers(1, 2, 3, 4);

    beforeEach(async () => {
      install({ replicas: 1 });
      await advanceSeconds();
      install({ replicas: 5 });
    });

    test.each([
      ['does not answer', fourHealthy(5, [{ pod: 'etcd-0', id: 'a0', health: 'Unknown' }, ...OTHERS])],
      ['is not in their member list', fourHealthy(4, [{ pod: 'etcd-0', health: 'Unknown' }, ...OTHERS])],
      ['is being recreated', fourHealthy(4, OTHERS)],
    ])('keeps quorum: Warn while the new pods have a quorum, and the first pod %s', async (_, seen) => {
      await setStatus(seen);
      expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Warn');
    });

    test('gets quorum: Enforce once the first pod is one of three healthy voters, and keeps it', async () => {
      await setStatus(
        fourHealthy(5, [...listHealthyMembers(0, 1, 2, 3), { pod: 'etcd-4', id: 'a4', health: 'Unknown' }]),
      );
      expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
      await setStatus(fourHealthy(5, [{ pod: 'etcd-0', id: 'a0', health: 'Unknown' }, ...OTHERS]));
      expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
    });

    test('takes the first pod from spec.ordinals', async () => {
      install({ replicas: 5, setSpec: { ordinals: { start: 1 } } });
      await setStatus(fourHealthy(4, OTHERS));
      expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
    });
  });
});

describe('an auto-made EtcdGuard', () => {
  beforeEach(async () => {
    install();
    await advanceSeconds();
  });

  test('repeats an Event while it does not reach its etcd, and records one when it does', async () => {
    await setStatus({});
    await advanceSeconds(3_600);
    await setStatus(HEALTHY);
    await advanceSeconds(3_600);
    expect(events.map(({ reason }) => reason)).toEqual(['NotReached', 'NotReached', 'NotReached', 'AutoProtected']);
  });

  test('retests its connection after a TLS failure, but not when etcd is silent', async () => {
    trial = vi.fn<typeof trial>(trial);
    await setNotInForce('NotInForceNoAnswer');
    await advanceSeconds(60);
    expect(trial).not.toHaveBeenCalled();
    await setNotInForce('NotInForceTLS');
    await advanceSeconds(120);
    expect(trial).toHaveBeenCalled();
  });

  test('keeps a connection that works, and adopts new settings once it does not', async () => {
    await setStatus(HEALTHY);
    install({ args: SELF_SIGNED });
    await advanceSeconds();
    expect(findGuard()).toHaveProperty('spec.members', {});
    await setStatus({ leader: null });
    expect(findGuard()).toHaveProperty('spec.members', {});
    trial = async () => ({ kind: 'reached', voters: 3, message: '' });
    await advanceSeconds(60);
    expect(findGuard()).toHaveProperty('spec.members', { tls: { insecureSkipVerify: true } });
    install();
    await advanceSeconds();
    expect(findGuard()).not.toHaveProperty('spec.members.tls');
  });

  test.each([
    { members: { tls: { serverName: 'mine' } }, policy: { quorum: 'Warn' } },
    { suspend: true },
    { selector: { matchLabels: { app: 'other' } } },
  ])('keeps a user’s edit: %j', async (spec) => {
    await edit({ spec });
    const edited = findGuard()?.['spec'];
    install({ args: SELF_SIGNED });
    await setStatus({ healthyVoters: 3 });
    start();
    await advanceSeconds(3_600);
    expect(findGuard()?.['spec']).toEqual(edited);
  });

  test('narrows its selector when it would select the pods of another etcd', async () => {
    install({ name: 'events', labels: { app: 'etcd', role: 'events' } });
    await advanceSeconds(10);
    expect(findGuard()).toHaveProperty('spec.selector.matchExpressions.1', {
      key: 'role',
      operator: 'NotIn',
      values: ['events'],
    });
    expect(findGuard('events')).not.toBeNull();
  });

  test.each([
    ['its namespace opts out', () => relabel('disabled')],
    ['its StatefulSet opts out', async () => install({ metadata: { labels: { [PROTECT]: 'disabled' } } })],
    ['a user’s EtcdGuard sees its leader', async () => putUserGuard(HEALTHY)],
  ])('is deleted for good when %s', async (_, change) => {
    await change();
    await advanceSeconds();
    expect(findGuard()).toBeNull();
    await advanceSeconds(3_600);
    expect([findGuard(), listEventReasons()]).toEqual([null, ['GuardRemoved']]);
  });

  test('becomes the user’s when they apply an EtcdGuard of the same name', async () => {
    const applied = JSON.stringify(guardObject({ spec: { policy: { unknown: 'AllowUntilSeen' } } }));
    await edit({
      metadata: { annotations: { 'kubectl.kubernetes.io/last-applied-configuration': applied } },
    });
    await relabel('disabled');
    expect(findGuard()).toHaveProperty('spec.policy', { unknown: 'AllowUntilSeen' });
    expect(findGuard()).not.toHaveProperty('metadata.ownerReferences');
  });

  test('restores a removed namespace label at once, with an Event', async () => {
    for (let time = 0; time < 10; time += 1) {
      await relabel(null);
      expect(readLabel()).toBe('auto');
      await advanceSeconds(600);
    }
    expect(new Set(listEventReasons())).toEqual(new Set(['LabelRestored']));
  });

  test('restores the namespace label once a minute when a tool keeps removing it', async () => {
    const countRestored = () => listEventReasons().filter((reason) => reason === 'LabelRestored').length;
    await keepRemovingLabel(3);
    const before = countRestored();
    await keepRemovingLabel(10);
    expect(countRestored() - before).toBeLessThanOrEqual(11);
    expect(listEventReasons()).toContain('LabelRemoved');
    await advanceSeconds(61);
    expect(readLabel()).toBe('auto');
  });

  test.each([
    ['NeedsSecrets', 'its pods are Ready', 'True', {}],
    ['AutoProtected', 'it may just be down', 'False', {}],
    ['AutoProtected', 'a user has given it a login', 'True', { auth: { secretName: 'mine' } }],
  ])('is %s if its silent etcd now has a password, and %s', async (reason, _case, ready, members) => {
    const env = [{ name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name: 'root', key: 'password' } } }];
    install({ container: { env }, ready });
    await edit({ spec: { members } });
    await setStatus({ leader: null, quorumSeenTime: '2026-03-04T05:06:07Z' });
    await advanceSeconds(60);
    expect(listReasons()).toEqual([reason]);
  });

  test('reports a namespace label that a policy refuses, and retries', async () => {
    controller.stop();
    await relabel(null);
    api.fault = ({ verb }) => (verb === 'patch' ? new ApiError('forbidden', 'denied') : null);
    start();
    await advanceSeconds(60);
    expect([readLabel(), listEventReasons()]).toEqual([undefined, ['LabelRemoved']]);
    expect(events[0]?.message).toContain(`kubectl label namespace default ${PROTECT}=auto`);
    api.fault = () => null;
    await advanceSeconds(61);
    expect(readLabel()).toBe('auto');
  });

  test('is recreated after growing pauses when deleted, with an Event on how to opt out', async () => {
    for (const seconds of [10, 20, 40]) {
      api.remove('EtcdGuard', 'etcd');
      await advanceSeconds(seconds);
      expect(findGuard()).toBeNull();
      await advanceSeconds();
      expect(findGuard()).not.toBeNull();
    }
    expect(events[0]?.message).toContain(`kubectl label statefulset etcd -n default ${PROTECT}=disabled`);
  });

  test('gets its owner reference back after a restore', async () => {
    await edit({ metadata: { ownerReferences: null } });
    expect(findGuard()).toHaveProperty('metadata.ownerReferences.0.uid', 'uid-of-set-etcd');
    install({ metadata: { uid: 'anew' }, replicas: 0 });
    await advanceSeconds();
    expect(findGuard()).toMatchObject({
      metadata: { ownerReferences: [{ uid: 'anew' }] },
      spec: { policy: { quorum: 'Enforce' } },
    });
  });

  test('stays while the API server does not answer', async () => {
    await setStatus(HEALTHY);
    api.fault = ({ plural }) => (plural === 'statefulsets' ? 'hangs' : null);
    await advanceSeconds(3_600);
    expect(listReasons()).toEqual(['AutoProtected']);
  });
});

describe('an auto-made EtcdGuard of an earlier version', () => {
  const DEFAULT_CALLERS = ['Evictions', 'Controllers'];

  /** Turns the guard into what the API server has stored for a version that wrote no `handOff`. */
  async function upgradeWith(spec: Json): Promise<void> {
    install({ args: SELF_SIGNED });
    await advanceSeconds();
    controller.stop();
    const key = 'etcd-guard.io/discovered';
    const written: Json = JSON.parse(findGuard()?.metadata.annotations?.[key] ?? '');
    await edit({
      metadata: {
        annotations: { [key]: JSON.stringify({ ...written, handOff: undefined, deletionProtection: undefined }) },
      },
      spec: { policy: { leader: 'Deny', handOff: DEFAULT_CALLERS, maxRaftLag: 1_000, deletionProtection: null } },
    });
    await edit({ spec });
    start();
    await advanceSeconds();
  }

  test.each([{}, { policy: { leader: 'HandOff' } }, { policy: { shutdown: null } }, { suspend: false }])(
    'gets the hand-off for service accounts, once: %j',
    async (spec) => {
      await upgradeWith(spec);
      expect(findGuard()).toHaveProperty('spec.policy.handOff', MACHINES);
      await edit({ spec: { policy: { handOff: DEFAULT_CALLERS } } });
      start();
      await advanceSeconds(3_600);
      expect(findGuard()).toHaveProperty('spec.policy.handOff', DEFAULT_CALLERS);
    },
  );

  test.each([
    { policy: { handOff: ['Evictions'] } },
    { policy: { shutdown: 'Deny' } },
    { policy: { exempt: ['alice'] } },
    { members: { voters: 3 } },
    { members: { tls: { serverName: 'mine' } } },
  ])('stays as it is if a user has edited it: %j', async (spec) => {
    await upgradeWith(spec);
    expect(findGuard()).toMatchObject({ spec });
    expect(findGuard()).not.toHaveProperty('spec.policy.handOff', MACHINES);
  });

  test('gets back the shutdown: Allow that a rollback has removed, even if it was edited', async () => {
    await upgradeWith({ policy: { shutdown: null, unknown: 'Allow' } });
    expect(findGuard()).toMatchObject({ spec: { policy: { shutdown: 'Allow', unknown: 'Allow' } } });
  });
});

/** Puts a pod that has no owner and runs a client, as `helm test` does. */
function putTestPod(labels: Readonly<Record<string, string>>, phase = 'Succeeded'): void {
  const spec = { restartPolicy: 'Never', containers: [{ name: 'test', command: ['etcdctl', 'endpoint', 'health'] }] };
  api.put(podObject('etcd-test', { labels, spec, status: { phase } }));
}

/** Installs the StatefulSet with these labels on its pods, and only `app=etcd` in its selector. */
const installWithLabels = (labels: Readonly<Record<string, string>>) =>
  install({ labels: { app: 'etcd', ...labels }, setSpec: { selector: { matchLabels: { app: 'etcd' } } } });

function listSelectedPods(): readonly string[] {
  const { selector } = parseGuard(api.at('EtcdGuard', 'etcd'));
  const names = [...PODS, 'etcd-test', 'events-0'];
  return names.filter(
    (name) => selector !== null && matchesLabels(selector, api.find('Pod', name)?.metadata.labels ?? {}),
  );
}

/** Gives the guard a selector as if an earlier version had written it, and stops auto-protect. */
async function writeEarlierSelector(...absentLabels: readonly string[]): Promise<void> {
  controller.stop();
  const matchExpressions = ['job-name', ...absentLabels].map((key) => ({ key, operator: 'DoesNotExist' }));
  const selector = { matchLabels: { app: 'etcd' }, matchExpressions };
  const key = 'etcd-guard.io/discovered';
  const written: Json = JSON.parse(findGuard()?.metadata.annotations?.[key] ?? '');
  await edit({ metadata: { annotations: { [key]: JSON.stringify({ ...written, selector }) } }, spec: { selector } });
}

describe('the selector of an auto-made EtcdGuard', () => {
  const TEST_PODS = [
    ['Succeeded', { app: 'etcd' }],
    ['Running', { app: 'etcd' }],
    ['Succeeded', { app: 'etcd', component: 'test' }],
    ['Running', { app: 'etcd', component: 'test' }],
  ] as const;

  test.each(TEST_PODS)('excludes a %s pod with the labels %j', async (phase, labels) => {
    putTestPod(labels, phase);
    install();
    await advanceSeconds();
    expect(findGuard()).toHaveProperty('spec.selector', ONLY_STATEFUL_PODS);
    expect(listSelectedPods()).toEqual(PODS);
  });

  test.each(TEST_PODS)('excludes a %s pod with the labels %j that is created later', async (phase, labels) => {
    install();
    await advanceSeconds();
    putTestPod(labels, phase);
    await advanceSeconds();
    expect(listSelectedPods()).toEqual(PODS);
  });

  test('is the same beside a copy of a member’s pod', async () => {
    putTestPod({ app: 'etcd', [POD_NAME]: 'etcd-0', debug: 'true' }, 'Running');
    install();
    await advanceSeconds();
    expect(findGuard()).toHaveProperty('spec.selector', SELECTOR);
  });

  test.each([
    ['a test pod', () => putTestPod({ app: 'etcd', component: 'test' })],
    ['another StatefulSet', () => install({ name: 'events', labels: { app: 'etcd', component: 'events' } })],
  ])('needs no update when the members get a label that only %s had', async (_, putOther) => {
    putOther();
    install();
    await advanceSeconds();
    controller.stop();
    installWithLabels({ component: 'server' });
    expect(listSelectedPods()).toEqual(PODS);
  });

  test('still selects the members when they get all labels of another StatefulSet', async () => {
    install({ name: 'events', labels: { app: 'etcd', tier: 'data' } });
    install();
    await advanceSeconds();
    installWithLabels({ tier: 'data' });
    await advanceSeconds();
    expect(listSelectedPods()).toEqual(expect.arrayContaining(PODS));
  });

  test('goes on excluding the pods of another StatefulSet after they are orphaned', async () => {
    install({ name: 'events', labels: { app: 'etcd', role: 'events' } });
    install();
    await advanceSeconds();
    api.remove('StatefulSet', 'events');
    await advanceSeconds();
    expect(listSelectedPods()).toEqual(PODS);
  });

  test('can’t be built beside a StatefulSet with the same labels, which the Event names', async () => {
    install({ name: 'web', args: [], container: { name: 'web' }, replicas: 1 });
    install();
    await advanceSeconds();
    expect(events).toMatchObject([{ reason: 'SharedLabels', message: expect.stringContaining('web-0') }]);
  });

  describe('that an earlier version wrote', () => {
    beforeEach(async () => {
      install();
      await advanceSeconds();
      await setStatus(HEALTHY);
    });

    test.each([
      ['selects a test pod', { app: 'etcd' }, [], {}],
      ['excludes a label of a test pod', { app: 'etcd', component: 'test' }, ['component'], {}],
      ['excludes the members', { app: 'etcd', component: 'test' }, ['component'], { component: 'server' }],
    ])('is repaired with one patch if it %s', async (_, testLabels, absentLabels, memberLabels) => {
      await writeEarlierSelector(...absentLabels);
      putTestPod(testLabels);
      installWithLabels(memberLabels);
      api.calls.length = 0;
      start();
      await advanceSeconds(3_600);
      expect(findGuard()).toHaveProperty('spec.selector', ONLY_STATEFUL_PODS);
      expect([listSelectedPods(), listWrites()]).toEqual([PODS, ['patch etcdguards']]);
    });

    test('stays as long as a member runs in a pod outside the StatefulSet', async () => {
      await writeEarlierSelector();
      const members = [...PODS, 'migrated'].map((pod, at) => ({ pod, id: `a${at}`, health: 'Healthy' }));
      api.put(podObject('migrated'));
      await setStatus({ members });
      start();
      await advanceSeconds(60);
      expect(findGuard()).toHaveProperty('spec.selector', SELECTOR);
      await setStatus({ members: members.slice(0, 3) });
      expect(findGuard()).toHaveProperty('spec.selector', ONLY_STATEFUL_PODS);
    });

    test('no longer excludes a label once the pod that had it is gone', async () => {
      await writeEarlierSelector('component');
      start();
      await advanceSeconds();
      expect(findGuard()).toHaveProperty('spec.selector', SELECTOR);
    });
  });

  test('does not keep the connection settings from following, if a user has edited it', async () => {
    install();
    await advanceSeconds();
    await edit({ spec: { selector: { matchExpressions: null } } });
    putTestPod({ app: 'etcd', component: 'test' });
    install({ args: SELF_SIGNED });
    await setStatus({});
    expect(findGuard()).toHaveProperty('spec.members', { tls: { insecureSkipVerify: true } });
  });
});

const labelLastPod = () =>
  api.change('Pod', 'etcd-2', (pod) => ({
    ...pod,
    metadata: { ...pod.metadata, labels: { ...pod.metadata.labels, last: 'true' } },
  }));

describe('an auto-made EtcdGuard that is in force', () => {
  const TWO_OF_THREE = { voters: 2, expectedVoters: 3, healthyVoters: 2, health: '2/2' };
  const serverError = new ApiError('refused', 'the API server answers 500');

  beforeEach(async () => {
    install();
    await advanceSeconds();
    await setStatus(HEALTHY);
    events.length = 0;
  });

  test('enforces the quorum after a scale-down without member remove', async () => {
    install({ replicas: 2 });
    removePods(2);
    await setStatus({ healthyVoters: 2, health: '2/3' });
    await advanceSeconds(3_600);
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
    expect(events).toEqual([]);
  });

  test('switches to quorum: Warn, with one Event, once the member list and the StatefulSet have shrunk', async () => {
    await setStatus(TWO_OF_THREE);
    install({ replicas: 2 });
    removePods(2);
    await advanceSeconds();
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
    await setStatus({ expectedVoters: null });
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Warn');
    await advanceSeconds(3_600);
    expect(events).toMatchObject([{ reason: 'QuorumNotEnforced', type: 'Warning' }]);
  });

  test('enforces the quorum of three replicas although the status has forgotten a voter', async () => {
    await setStatus({ ...TWO_OF_THREE, expectedVoters: null });
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  test.each(['true', 'yes', ''])('stays if its StatefulSet or pods are labelled protect=%j', async (value) => {
    const { uid } = api.at('EtcdGuard', 'etcd').metadata;
    install({
      metadata: { labels: { [PROTECT]: value } },
      labels: { app: 'etcd', [PROTECT]: value },
    });
    await advanceSeconds(60);
    expect([findGuard()?.metadata.uid, listReasons(), events]).toEqual([uid, ['AutoProtected'], []]);
  });

  test('stays, and reports it, if the label of its namespace gets an unknown value', async () => {
    await relabel('true');
    expect(findGuard()).not.toBeNull();
    expect(events).toMatchObject([
      {
        reason: 'LabelRemoved',
        message: expect.stringMatching(/protect=true.*=auto --overwrite$/),
      },
    ]);
  });

  const twoPods = { selector: { matchExpressions: [{ key: 'last', operator: 'DoesNotExist' }] } };

  test.each([
    ['has seen no quorum', {}, {}, 'EtcdGuard mine has not seen a quorum'],
    ['is invalid', HEALTHY, { members: { port: 0 } }, 'EtcdGuard mine has not seen a quorum'],
    ['leaves out a pod', HEALTHY, twoPods, 'EtcdGuard mine does not select etcd-2.'],
  ])('stays beside a user’s EtcdGuard that %s, until that is corrected', async (_, status, spec, problem) => {
    labelLastPod();
    putUserGuard(status, spec);
    await advanceSeconds(3_600);
    expect(findGuard()).not.toBeNull();
    expect(events).toMatchObject([{ reason: 'NotReplaced', message: expect.stringContaining(problem) }]);
    api.remove('EtcdGuard', 'mine');
    putUserGuard(HEALTHY);
    await advanceSeconds();
    expect(findGuard()).toBeNull();
  });

  test('stays while the pod that a user’s EtcdGuard leaves out is absent', async () => {
    removePods(2);
    putUserGuard(HEALTHY, twoPods);
    await advanceSeconds(60);
    expect(findGuard()).not.toBeNull();
  });

  test('stays beside a user’s EtcdGuard that saw a quorum only with an earlier spec', async () => {
    putUserGuard({ ...HEALTHY, observedGeneration: 0 });
    await advanceSeconds(60);
    expect(findGuard()).not.toBeNull();
  });

  test('is recreated when the user’s EtcdGuard that replaced it is narrowed', async () => {
    putUserGuard(HEALTHY);
    await advanceSeconds();
    expect(findGuard()).toBeNull();
    labelLastPod();
    api.remove('EtcdGuard', 'mine');
    putUserGuard(HEALTHY, twoPods);
    await advanceSeconds();
    expect(findGuard()).not.toBeNull();
  });

  test('keeps its selector while a recreated StatefulSet has not adopted its pods', async () => {
    const spec = findGuard()?.['spec'];
    install({ metadata: { uid: 'anew' } });
    for (const name of ['etcd-0', 'etcd-1', 'etcd-2']) {
      api.change('Pod', name, (pod) => ({
        ...pod,
        metadata: { ...pod.metadata, labels: { ...pod.metadata.labels, role: 'voter' } },
      }));
    }
    await advanceSeconds(60);
    expect(findGuard()?.['spec']).toEqual(spec);
  });

  test.each([
    ['fails', serverError],
    ['is forbidden', new ApiError('forbidden', 'denied by a policy')],
  ])('is not reported as unprotected when a patch %s, and the patch is retried', async (_, error) => {
    await api.patch(guardsIn('default'), 'etcd', { metadata: { ownerReferences: null } }, WITHIN);
    api.fault = ({ verb }) => (verb === 'patch' ? error : null);
    await advanceSeconds();
    expect([listReasons(), events]).toEqual([['AutoProtected'], []]);
    api.fault = () => null;
    await advanceSeconds(30);
    expect(findGuard()).toHaveProperty('metadata.ownerReferences');
  });

  test('records no Event when the garbage collector deletes it before the pods', async () => {
    api.remove('StatefulSet', 'etcd');
    api.remove('EtcdGuard', 'etcd');
    await advanceSeconds(60);
    expect([listReasons(), events]).toEqual([[], []]);
  });

  test('records no Event when it is deleted after a scale-down to 0, before the pods have ended', async () => {
    install({ replicas: 0 });
    api.remove('EtcdGuard', 'etcd');
    await advanceSeconds(60);
    expect([listReasons(), events]).toEqual([[], []]);
  });

  test('records no Event when it is deleted with its StatefulSet in the middle of a reconcile', async () => {
    api.fault = ({ verb, plural }) => {
      if (verb === 'list' && plural === 'etcdguards' && findGuard() !== null) {
        api.remove('StatefulSet', 'etcd');
        api.remove('EtcdGuard', 'etcd');
      }
      return null;
    };
    await advanceSeconds(3_600);
    expect([findGuard(), events]).toEqual([null, []]);
  });
});

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const CLAIMS = PODS.map((pod) => `data-${pod}`);
const listOwners = () => findGuard()?.metadata.ownerReferences?.map(({ name }) => name);

async function installWithClaims(): Promise<void> {
  install();
  for (const claim of CLAIMS) api.put(claimObject(claim));
  await advanceSeconds();
  await setStatus({ ...HEALTHY, volumes: recordClaims(PODS) });
  events.length = 0;
}

/** Deletes the StatefulSet and its pods, and takes it off the guard's owners, as the garbage collector does. */
async function uninstall(): Promise<void> {
  api.remove('StatefulSet', 'etcd');
  removePods();
  const ownerReferences = findGuard()?.metadata.ownerReferences?.slice(1);
  await edit({ metadata: { ownerReferences }, status: { leader: null } });
}

describe('an auto-made EtcdGuard with recorded PVCs', () => {
  beforeEach(installWithClaims);

  test('is owned by its StatefulSet and by the PVCs that it currently records', async () => {
    expect(listOwners()).toEqual(['etcd', ...CLAIMS]);
    expect(findGuard()?.metadata.ownerReferences?.[1]).toEqual({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      name: 'data-etcd-0',
      uid: 'uid-of-data-etcd-0',
    });
    await setStatus({ volumes: { 'uid-of-data-etcd-1': null } });
    expect(listOwners()).toEqual(['etcd', 'data-etcd-0', 'data-etcd-2']);
  });

  test('outlives its etcd with one Event, and does not count towards the limit', async () => {
    await uninstall();
    await advanceSeconds(3_600);
    expect([listOwners(), listReasons()]).toEqual([CLAIMS, ['EtcdDeleted']]);
    expect(events).toMatchObject([{ type: 'Normal', involvedObjects: [{ kind: 'EtcdGuard' }] }]);
    start({ limit: 1 });
    install({ name: 'other', labels: { app: 'other' } });
    await advanceSeconds();
    expect(findGuard('other')).not.toBeNull();
  });

  test('does not get a terminating StatefulSet back as its owner', async () => {
    install({ metadata: TERMINATING });
    await edit({ metadata: { ownerReferences: findGuard()?.metadata.ownerReferences?.slice(1) } });
    expect(listOwners()).toEqual(CLAIMS);
  });

  test('gives up its selector for a renamed StatefulSet, and gets it back when its own returns', async () => {
    const selector = { matchLabels: { app: 'etcd' } };
    await uninstall();
    install({ name: 'renamed' });
    await advanceSeconds(10);
    expect(findGuard('renamed')).toMatchObject({ spec: { selector } });
    expect(findGuard()).not.toHaveProperty('spec.selector.matchLabels.app');
    expect(listOwners()).toEqual(CLAIMS);
    api.remove('StatefulSet', 'renamed');
    for (const ordinal of [0, 1, 2]) api.remove('Pod', `renamed-${ordinal}`);
    install();
    await advanceSeconds();
    expect(findGuard()).toHaveProperty('spec.selector.matchLabels', selector.matchLabels);
  });

  test('keeps its selector while its orphaned pods run', async () => {
    const spec = findGuard()?.['spec'];
    api.remove('StatefulSet', 'etcd');
    install({ name: 'renamed' });
    await advanceSeconds(60);
    expect(findGuard()?.['spec']).toEqual(spec);
  });

  test('is no longer suspended once a new StatefulSet adopts it', async () => {
    await edit({ spec: { suspend: true } });
    await uninstall();
    expect(findGuard()).toHaveProperty('spec.suspend', true);
    install({ metadata: { uid: 'anew' } });
    await advanceSeconds();
    expect(findGuard()).not.toHaveProperty('spec.suspend');
    expect(listOwners()).toEqual(['etcd', ...CLAIMS]);
  });

  test('restores the namespace label after its etcd is gone, and is deleted when the namespace opts out', async () => {
    await uninstall();
    await relabel(null);
    expect(readLabel()).toBe('auto');
    await relabel('disabled');
    expect(findGuard()).toBeNull();
  });
});

const setField = (deletionProtection: boolean | null) => edit({ spec: { policy: { deletionProtection } } });

const DISCOVERED = 'etcd-guard.io/discovered';

function applyUserGuard(policy: Json = {}) {
  const applied = JSON.stringify(guardObject({ spec: { policy } }));
  return edit({ metadata: { annotations: { 'kubectl.kubernetes.io/last-applied-configuration': applied } } });
}

const listWarnings = () => events.filter(({ type }) => type === 'Warning').map(({ message }) => message);

describe('deletion protection', () => {
  const FIELD = 'spec.policy.deletionProtection';

  test.each([
    ['running', async () => undefined],
    ['stopped', async () => install({ replicas: 0 })],
    ['suspended', () => edit({ spec: { suspend: true } })],
    ['deleted', uninstall],
  ])('is set on the EtcdGuard of an etcd that is %s, and turned off without the flag', async (_, change) => {
    await installWithClaims();
    await change();
    start({ deletionProtection: true });
    await advanceSeconds();
    expect(findGuard()).toHaveProperty(FIELD, true);
    start();
    await advanceSeconds();
    expect(findGuard()).toHaveProperty(FIELD, false);
    expect(listWarnings()).toEqual([
      expect.stringMatching(/data-etcd-2 has ended: .*-reuse-values --set autoProtect.deletionProtection=true/),
    ]);
  });

  test('stays without the flag if a user has set it', async () => {
    await installWithClaims();
    await setField(true);
    await advanceSeconds(3_600);
    expect(findGuard()).toHaveProperty(FIELD, true);
  });

  test.each([true, false])('is set to %s in an EtcdGuard that was stored without the field', async (isWanted) => {
    await installWithClaims();
    controller.stop();
    const written: Json = JSON.parse(findGuard()?.metadata.annotations?.[DISCOVERED] ?? '');
    const annotations = { [DISCOVERED]: JSON.stringify({ ...written, deletionProtection: undefined }) };
    await edit({ metadata: { annotations }, spec: { policy: { deletionProtection: null } } });
    start({ deletionProtection: isWanted });
    await advanceSeconds();
    expect(findGuard()).toHaveProperty(FIELD, isWanted);
  });

  test.each([true, false])(
    'keeps a user’s %s when the flag first agrees with it, and then no longer',
    async (value) => {
      start({ deletionProtection: !value });
      await installWithClaims();
      await setField(value);
      for (const deletionProtection of [value, !value]) {
        start({ deletionProtection });
        await advanceSeconds();
        expect(findGuard()).toHaveProperty(FIELD, value);
      }
    },
  );

  test.each([true, false])('keeps a user’s %s that auto-protect wrote before the flag changed', async (value) => {
    start({ deletionProtection: value });
    await installWithClaims();
    await setField(!value);
    start({ deletionProtection: !value });
    await advanceSeconds();
    await setField(value);
    await advanceSeconds(3_600);
    expect(findGuard()).toHaveProperty(FIELD, value);
  });

  test.each([
    ['is dropped', {}, {}],
    ['stays if that has it too', { deletionProtection: false }, { deletionProtection: false }],
  ])('a false from auto-protect %s when a user applies an EtcdGuard of the same name', async (_, policy, expected) => {
    await installWithClaims();
    await applyUserGuard(policy);
    expect(findGuard()).toHaveProperty('spec.policy', expected);
  });

  describe('once set by auto-protect', () => {
    beforeEach(async () => {
      start({ deletionProtection: true });
      await installWithClaims();
    });

    test('comes back if a rollback has pruned the field', async () => {
      controller.stop();
      await setField(null);
      start({ deletionProtection: true });
      await advanceSeconds();
      expect(findGuard()).toHaveProperty(FIELD, true);
    });

    test('stays off through an uninstall, and is on again for the next installation', async () => {
      await setField(false);
      await uninstall();
      await advanceSeconds(3_600);
      expect(findGuard()).toHaveProperty(FIELD, false);
      install({ metadata: { uid: 'anew' } });
      await advanceSeconds();
      expect(findGuard()).toHaveProperty(FIELD, true);
    });

    test.each([
      [{}, PODS],
      [{ deletionProtection: true }, PODS],
      [{ deletionProtection: false }, []],
    ])('lets a user’s EtcdGuard with the policy %j take over, if it has recorded %j', async (policy, pods) => {
      putUserGuard({ ...HEALTHY, volumes: recordClaims(pods) }, { policy });
      await advanceSeconds();
      expect(findGuard()).toBeNull();
      expect(events).toMatchObject([{ type: 'Normal', reason: 'GuardRemoved' }]);
    });

    test('stays for the PVC of a member that a user’s EtcdGuard has not reached', async () => {
      putUserGuard({ ...HEALTHY, volumes: recordClaims(PODS.slice(1)) });
      await advanceSeconds(60);
      expect(findGuard()).toHaveProperty(FIELD, true);
    });

    test.each([
      ['running', async () => undefined],
      ['deleted', uninstall],
    ])('ends with a Warning when the namespace of an etcd that is %s opts out', async (_, change) => {
      await change();
      await relabel('disabled');
      expect(listWarnings()).toEqual([expect.stringMatching(/data-etcd-2 has ended: .*protect=disabled/)]);
    });

    test.each([true, false])('stays %s when a user applies an EtcdGuard of the same name without it', async (value) => {
      await setField(value);
      await applyUserGuard();
      expect(findGuard()).toHaveProperty('spec.policy', { deletionProtection: value });
    });
  });
});

const passwordFrom = (name: string) => ({
  env: [{ name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name, key: 'password' } } }],
});

describe('the connection settings of an auto-made EtcdGuard', () => {
  test('stay through an outage when they were found by trial, although the StatefulSet was edited', async () => {
    let isUp = true;
    start({
      async testConnection(_, { tls }) {
        if (!isUp) return { kind: 'inconclusive', message: '' };
        return tls === undefined
          ? { kind: 'reached', voters: 3, message: '' }
          : { kind: 'settings-rejected', message: 'TLS' };
      },
    });
    install({ args: SELF_SIGNED });
    await advanceSeconds();
    await setStatus(HEALTHY);
    install({ args: [...SELF_SIGNED, '--log-level=debug'] });
    isUp = false;
    await setStatus({ leader: null });
    await advanceSeconds(3_600);
    expect(findGuard()).toHaveProperty('spec.members', {});
  });

  test('follow the pod spec without an answer from etcd when they have never worked', async () => {
    install();
    await advanceSeconds();
    install({ args: SELF_SIGNED });
    await setStatus({});
    expect(findGuard()).toHaveProperty('spec.members', { tls: { insecureSkipVerify: true } });
  });

  test('follow a renamed Secret during an outage, once the old one is gone', async () => {
    start({ readsAllSecrets: true });
    for (const name of ['old', 'new']) api.put(secretObject(name, { password: 'secret' }));
    install({ container: passwordFrom('old') });
    await advanceSeconds();
    await setStatus(HEALTHY);
    install({ container: passwordFrom('new') });
    await setStatus({ leader: null });
    expect(findGuard()).toHaveProperty('spec.members.auth.password.name', 'old');
    api.remove('Secret', 'old');
    await advanceSeconds(60);
    expect(findGuard()).toHaveProperty('spec.members.auth.password.name', 'new');
  });
});

test('counts an etcd as unprotected while the API server fails, and records an Event only when it is forbidden', async () => {
  api.fault = ({ verb }) => (verb === 'patch' ? new ApiError('refused', 'answers 500') : null);
  install();
  await advanceSeconds(60);
  expect([listReasons(), events]).toEqual([['GuardRefused'], []]);
  api.fault = ({ verb }) => (verb === 'patch' ? new ApiError('forbidden', 'denied') : null);
  await advanceSeconds(600);
  expect(listEventReasons()).toEqual(['GuardRefused']);
});

describe('the size limit of a namespace', () => {
  const MIB = 'x'.repeat(2 ** 20);
  let log: string;

  /** Puts 17 pods of 1 MiB each. */
  function putLargePods(container: string): void {
    const spec = { containers: [{ name: container, env: [{ name: 'INPUT', value: MIB }] }] };
    for (let at = 0; at < 17; at += 1)
      api.put(podObject(`task-${at}`, { labels: {}, annotations: { input: MIB }, spec }));
  }

  beforeEach(() => {
    log = '';
    start({
      readsAllSecrets: true,
      log: createLogger('warn', { write: (line) => void (log += line) }),
    });
  });

  test('is reported and retried when pods exceed it, while other namespaces get their EtcdGuards', async () => {
    putLargePods('etcd-client');
    install();
    api.put(namespaceObject('small', {}));
    install({ name: 'other', namespace: 'small' });
    await advanceSeconds(3);
    expect([findGuard(), findGuard('other')?.metadata.name]).toEqual([null, 'other']);
    expect(controller.findings).toContainEqual(expect.objectContaining({ reason: 'NamespaceTooLarge', podCount: 3 }));
    const cause = "can't list pods in namespace default: they take more than 16 MiB";
    expect(events).toMatchObject([{ type: 'Warning', message: expect.stringContaining(cause) }]);
    expect(log).toContain(cause);
    for (let at = 0; at < 17; at += 1) api.remove('Pod', `task-${at}`);
    await advanceSeconds(10);
    expect(findGuard()).not.toBeNull();
  });

  test('does not count large pods that are not etcd', async () => {
    putLargePods('shop');
    install();
    await advanceSeconds(1);
    expect(listReasons()).toEqual(['Pending']);
  });

  test('does not cost an etcd its EtcdGuard when exceeded, until a user opts out', async () => {
    install();
    await advanceSeconds();
    await setStatus({ ...HEALTHY, quorumSeenTime: '2026-03-04T05:06:07Z' });
    const before = findGuard();
    putLargePods('etcd-client');
    // Without replicas and pods, a user guard that selects the template would take over.
    install({ replicas: 0 });
    putUserGuard(HEALTHY);
    await advanceSeconds(3);
    expect([findGuard(), listReasons()]).toEqual([before, ['ScaledToZeroOrPaused']]);
    expect(log).toContain('more than 16 MiB');
    await relabel('disabled');
    expect(findGuard()).toBeNull();
  });

  test('does not make an etcd that a user’s EtcdGuard selects count as unprotected', async () => {
    putLargePods('etcd-client');
    putUserGuard(HEALTHY);
    install();
    await advanceSeconds(1);
    expect([listEventReasons(), listReasons()]).toEqual([['LabelRestored'], []]);
    expect(log).toContain('more than 16 MiB');
  });

  test('affects only the etcds that need Secrets when Secrets exceed it', async () => {
    for (let at = 0; at < 13; at += 1) api.put(secretObject(`backup-${at}`, { file: MIB }));
    install({ args: SELF_SIGNED });
    install({ name: 'plain', labels: { app: 'plain' } });
    await advanceSeconds(1);
    expect(listReasons()).toEqual(['NamespaceTooLarge', 'Pending']);
    expect(events[0]?.message).toContain("can't list secrets in namespace default");
  });

  test.each([
    [5_000, 'Pending'],
    [5_001, 'NamespaceTooLarge'],
  ])('applies to certificates: %i of them give %s', async (count, reason) => {
    api.put(secretObject('bundle', { 'ca.crt': '-----BEGIN CERTIFICATE-----\n'.repeat(count) }));
    install({ args: SELF_SIGNED });
    await advanceSeconds(1);
    expect(listReasons()).toEqual([reason]);
  });
});

test('a replica that stays busy protects a new etcd cluster half a minute later', async () => {
  start({ isBusy: () => true });
  install();
  await advanceSeconds(25);
  expect(listWrites()).toEqual([]);
  await advanceSeconds(10);
  expect(findGuard()).toMatchObject({ kind: 'EtcdGuard' });
});
