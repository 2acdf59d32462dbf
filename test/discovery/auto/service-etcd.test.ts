import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { AutoProtectController } from '../../../src/discovery/auto/controller.ts';
import type { ConnectionTest } from '../../../src/discovery/connection-check.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { guardsIn } from '../../../src/kubernetes/guards/guard-resource.ts';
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
  statefulSetObject,
} from '../../fakes/kubernetes-objects.ts';
import { controlledBy, headlessService, memberPod, type MemberPodOptions } from '../operator-objects.ts';

const DISABLED = { 'etcd-guard.io/protect': 'disabled' };
const MEMBERS = ['kv-a', 'kv-b', 'kv-c'];
const PORTLESS = { spec: { ports: [] } };
const SELECTOR = {
  matchLabels: { store: 'kv' },
  matchExpressions: [{ key: 'job-name', operator: 'DoesNotExist' }],
};

let api: FakeKubernetes;
let controller: AutoProtectController;
let events: NewEvent[];
let warnings: string[];
let testConnection: ConnectionTest;

function start(limit = 100): void {
  controller?.stop();
  warnings = [];
  controller = new AutoProtectController({
    api,
    log: createLogger('warn', { write: (line) => void warnings.push(line) }),
    testConnection: (...target) => testConnection(...target),
    recordEvent: (event) => void events.push(event),
    mayWrite: () => true,
    readsAllSecrets: false,
    limit,
    deletionProtection: false,
  });
}

beforeEach(() => {
  vi.useFakeTimers();
  api = new FakeKubernetes(namespaceObject('default', {}));
  events = [];
  testConnection = async () => ({ kind: 'inconclusive', message: '' });
  start();
});
afterEach(() => {
  controller.stop();
  vi.useRealTimers();
});

const advanceSeconds = (seconds = 5) => vi.advanceTimersByTimeAsync(seconds * 1_000);
const findGuard = (name = 'kv') => api.find('EtcdGuard', name);
const listReasons = () => controller.findings.map(({ reason }) => reason);
const listEventReasons = () => events.map(({ reason }) => reason);
const countLists = (resource: string) => api.calls.filter(({ verb, plural }) => verb === 'list' && plural === resource);

function putMembers(options: MemberPodOptions = {}, names = MEMBERS): void {
  for (const name of names) api.put(memberPod(name, options));
}

function putOtherService(): void {
  api.put(headlessService({ name: 'old' }));
  putMembers({ service: 'old', labels: { store: 'kv' } }, ['old-a']);
}

/** Writes the status of a guard that sees this many healthy voters. */
async function setVoters(voters: number, more: Json = {}): Promise<void> {
  const counts = { voters, healthyVoters: voters, health: `${voters}/${voters}` };
  const status = { observedGeneration: 0, leader: 'kv-a', ...counts, ...more };
  await api.patch(guardsIn('default'), 'kv', { status }, { timeoutMs: 1_000 });
  await advanceSeconds();
}

describe("an operator's etcd", () => {
  test('gets quorum: Enforce when it is found with three pods, one of them still a learner', async () => {
    testConnection = async () => ({
      kind: 'reached',
      voters: 2,
      absentVoters: [],
      podCount: 3,
      message: '',
    });
    api.put(headlessService());
    putMembers();
    await advanceSeconds();
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  test.each([
    ['with a port of etcd', {}],
    ['without ports', PORTLESS],
  ])('is protected through its Service %s when the pods come later', async (_, service) => {
    api.put(headlessService(service));
    await advanceSeconds(20);
    putMembers({ ready: 'False' });
    await advanceSeconds(20);
    expect([findGuard(), listReasons()]).toEqual([null, ['NotReady']]);
    putMembers();
    await advanceSeconds(40);
    const { controller: _controller, ...owner } = controlledBy('KvCluster', 'kv');
    expect(findGuard()?.metadata.ownerReferences).toEqual([owner]);
    expect(findGuard()).toHaveProperty('spec.selector', SELECTOR);
    expect(findGuard()).toHaveProperty('spec.policy', {
      deletionProtection: false,
      handOff: ['Evictions', 'Controllers', 'group:system:serviceaccounts'],
      quorum: 'Enforce',
      unknown: 'AllowUntilSeen',
      shutdown: 'Allow',
    });
    await setVoters(3);
    expect(events).toMatchObject([
      {
        reason: 'AutoProtected',
        involvedObjects: [{ apiVersion: 'v1', kind: 'Service', name: 'kv', uid: 'service-kv' }],
        message: expect.stringContaining('kubectl label service kv -n default'),
      },
    ]);
  });

  test('is reported as unprotected although the first pod of its Service runs no etcd', async () => {
    putMembers({ spec: { containers: [{ name: 'backup' }] }, metadata: { ownerReferences: [] } }, ['a-backup']);
    putMembers();
    api.put(headlessService(PORTLESS));
    await advanceSeconds(40);
    expect([findGuard(), listReasons()]).toEqual([null, ['SharedLabels']]);
  });

  test('is protected from its first member on, with quorum: Enforce once three are healthy', async () => {
    api.put(headlessService());
    putMembers({}, ['kv-a']);
    await advanceSeconds();
    expect(findGuard()).toMatchObject({ spec: { selector: SELECTOR, policy: { quorum: 'Warn' } } });
    putMembers({ labels: {} }, ['kv-b', 'kv-c']);
    await setVoters(3, { healthyVoters: 2, health: '2/3' });
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Warn');
    await setVoters(3);
    expect(findGuard()).toMatchObject({ spec: { selector: SELECTOR, policy: { quorum: 'Enforce' } } });
  });

  test('keeps all members protected when its Service selects fewer of them', async () => {
    api.put(headlessService());
    putMembers();
    await advanceSeconds();
    await setVoters(3);
    const selector = { store: 'kv', role: 'voter' };
    putMembers({ labels: selector }, ['kv-a']);
    api.put(headlessService({ spec: { selector } }));
    await advanceSeconds(60);
    expect(findGuard()).toHaveProperty('spec.selector', SELECTOR);
  });

  test("keeps its EtcdGuard while a user's EtcdGuard may leave out a pod that is absent", async () => {
    api.put(headlessService());
    putMembers();
    await advanceSeconds();
    await setVoters(3);
    api.remove('Pod', 'kv-c');
    const status = { observedGeneration: 1, leader: 'kv-a', voters: 3 };
    api.put(guardObject({ name: 'mine', spec: { selector: SELECTOR }, status }));
    await advanceSeconds(60);
    expect(findGuard()).not.toBeNull();
    putMembers();
    await setVoters(3, { leader: 'kv-b' });
    await advanceSeconds(600);
    expect(findGuard()).toBeNull();
  });

  test("gets an EtcdGuard owned by its pods' common controller when the Service has none", async () => {
    api.put(headlessService({ metadata: { ownerReferences: [] } }));
    putMembers({ metadata: { ownerReferences: [controlledBy('KvSet', 'set')] } });
    await advanceSeconds();
    expect(findGuard()).toHaveProperty('metadata.ownerReferences.0.uid', 'uid-of-KvSet-set');
  });

  test('is protected beside a Job with its labels, and beside another etcd', async () => {
    api.put(
      podObject('backup', {
        labels: { store: 'kv', 'job-name': 'x' },
        owner: 'x',
        ownerKind: 'Job',
      }),
    );
    for (const name of ['kv', 'events']) {
      api.put(headlessService({ name }));
      putMembers({ service: name }, [`${name}-a`, `${name}-b`, `${name}-c`]);
    }
    await advanceSeconds();
    expect(listReasons()).toEqual(['Pending', 'Pending']);
  });

  test('is not ready if a member joins between the list of pods and the connection test', async () => {
    testConnection = async () => ({ kind: 'reached', voters: 3, podCount: 3, message: '' });
    api.put(headlessService());
    putMembers({}, ['kv-a', 'kv-b']);
    await advanceSeconds();
    expect(listReasons()).toEqual(['NotReady']);
  });

  test('is protected although a listed member has no pod', async () => {
    testConnection = async () => ({
      kind: 'reached',
      voters: 3,
      absentVoters: ['kv-c'],
      message: '',
    });
    api.put(headlessService());
    putMembers({}, ['kv-a', 'kv-b']);
    await advanceSeconds();
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  test.each<[string, string, () => void]>([
    [
      'NoStatefulSet',
      'its pods have no common owner',
      () => api.put(headlessService({ metadata: { ownerReferences: [] } })),
    ],
    ['NoStatefulSet', 'its members are under two Services', putOtherService],
    ['HostNetwork', 'one pod is on the host network', () => putMembers({ spec: { hostNetwork: true } }, ['kv-b'])],
    [
      'SharedLabels',
      'its Service selects another pod',
      () => api.put(podObject('shell', { labels: { store: 'kv' }, spec: { containers: [] } })),
    ],
    [
      'NameTaken',
      'its name is taken',
      () => {
        api.put(namespaceObject('default'));
        api.put(guardObject({ name: 'kv', spec: { selector: { matchLabels: { a: 'b' } } } }));
      },
    ],
    ['TooManyGuards', 'the limit is reached', () => start(0)],
  ])('gets no EtcdGuard and an Event %s three times an hour when %s', async (reason, _, change) => {
    api.put(headlessService());
    putMembers();
    change();
    await advanceSeconds(3_600);
    expect(api.calls.filter(({ verb }) => verb === 'create').map(({ name }) => name)).not.toContain('kv');
    const ownEvents = events.filter(({ involvedObjects }) => involvedObjects[0]?.name === 'kv');
    expect(ownEvents).toMatchObject([{ reason }, { reason }, { reason }]);
  });

  test.each<[string, MemberPodOptions, object]>([
    ['have no subdomain', { spec: { subdomain: '' } }, {}],
    ['have no operator', { metadata: { ownerReferences: [] }, labels: { component: 'x' } }, {}],
    ['have a Service that is not headless', { labels: { app: 'etcd' } }, { clusterIP: '10.1.1.1' }],
  ])('is only reported if its pods %s', async (_, options, spec) => {
    api.put(headlessService({ spec }));
    putMembers(options);
    await advanceSeconds(60);
    expect([findGuard(), new Set(listReasons())]).toEqual([null, new Set(['NoStatefulSet'])]);
  });

  test('is reported, and StatefulSets are still protected, if the list of Services is too large', async () => {
    api.fault = ({ plural }) => (plural === 'services' ? new ApiError('too-large', 'no') : null);
    putMembers({}, ['kv-a']);
    putStatefulSet('etcd');
    await advanceSeconds();
    expect(listReasons()).toEqual(['Pending', 'NoStatefulSet']);
  });

  test('is not blamed for a missing permission to list Services, which the log names', async () => {
    api.fault = ({ plural }) => (plural === 'services' ? new ApiError('forbidden', 'may not list services') : null);
    putMembers({}, ['kv-a']);
    putStatefulSet('etcd');
    await advanceSeconds();
    expect([listReasons(), warnings]).toEqual([[], [expect.stringContaining('may not list services')]]);
  });
});

function putStatefulSet(name: string): void {
  const labels = { app: name };
  const { spec, status } = memberPod(`${name}-0`, { service: name });
  api.put(podObject(`${name}-0`, { owner: name, labels, spec, status }));
  api.put({
    ...statefulSetObject(name, 1),
    spec: {
      replicas: 1,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
    },
  });
}

describe('a Service that is not etcd’s', () => {
  test.each([
    ['is not headless', { spec: { clusterIP: '10.1.1.1' } }, 0],
    ['has other ports', { spec: { ports: [{ port: 80 }] } }, 0],
    ['has no selector', { spec: { selector: {} } }, 0],
    ['has neither ports nor an operator', { ...PORTLESS, metadata: { ownerReferences: [] } }, 0],
    ['has no ports, and a pod that is not etcd', PORTLESS, 1],
  ])('has its pods listed at most once if it %s', async (_, service, reads) => {
    putMembers({ spec: { containers: [{ name: 'worker' }] } });
    api.put(headlessService(service));
    await advanceSeconds(3_600);
    api.put(namespaceObject('default', { team: 'a' }));
    await advanceSeconds();
    expect(api.calls).toEqual(
      Array.from({ length: reads }, () => ({
        verb: 'list',
        plural: 'pods',
        name: 'store=kv,!job-name',
      })),
    );
  });

  test('has its pods listed less and less often, and not at all after it is deleted', async () => {
    api.put(headlessService(PORTLESS));
    await advanceSeconds(3_600);
    expect(countLists('pods')).toHaveLength(15);
    api.remove('Service', 'kv');
    await advanceSeconds(3_600);
    expect(countLists('pods')).toHaveLength(15);
  });

  test('does not take over the EtcdGuard of a deleted StatefulSet', async () => {
    putStatefulSet('kv');
    api.put(headlessService({ spec: { selector: { app: 'kv' } } }));
    await advanceSeconds();
    expect(countLists('services')).toEqual([]);
    api.remove('StatefulSet', 'kv');
    await advanceSeconds(60);
    expect(findGuard()).toHaveProperty('metadata.ownerReferences.0.kind', 'StatefulSet');
    expect(listReasons()).toEqual([]);
  });
});

describe("the auto-made EtcdGuard of an operator's etcd", () => {
  beforeEach(async () => {
    api.put(headlessService(PORTLESS));
    putMembers();
    await advanceSeconds();
    await setVoters(3);
    events.length = 0;
  });

  test('enforces the quorum through replacements, and only warns after ten minutes below three voters', async () => {
    for (const name of ['kv-b', 'kv-c']) {
      api.remove('Pod', name);
      await setVoters(2);
      await advanceSeconds(500);
      putMembers({}, [name]);
      await setVoters(3);
    }
    api.remove('Pod', 'kv-c');
    await setVoters(2);
    await advanceSeconds(300);
    await setVoters(1);
    await advanceSeconds(280);
    expect([findGuard()?.spec, events]).toMatchObject([{ policy: { quorum: 'Enforce' } }, []]);
    await advanceSeconds(20);
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Warn');
    expect(listEventReasons()).toEqual(['QuorumNotEnforced']);
  });

  const VOTERS = ['a', 'b'].map((id) => ({ pod: `kv-${id}`, id, health: 'Healthy' }));
  const UNMATCHED_POD = { pod: 'kv-c', health: 'Unknown' };

  test.each([
    ['a learner with a Pending pod', { ...UNMATCHED_POD, id: 'c', role: 'Learner' }],
    ['a learner without a pod', { id: 'c', role: 'Learner', health: 'Unknown' }],
    ['a learner whose role is unknown without a quorum', { id: 'c', health: 'Unknown' }],
    ['a third pod that is not yet a member', UNMATCHED_POD],
  ])('enforces the quorum beside %s, until ten minutes after it has gone', async (_, third) => {
    if ('pod' in third) putMembers({ ready: 'False' }, ['kv-c']);
    else api.remove('Pod', 'kv-c');
    await setVoters(2, { members: [...VOTERS, third] });
    await advanceSeconds(3_600);
    expect([findGuard()?.spec, events]).toMatchObject([{ policy: { quorum: 'Enforce' } }, []]);
    if ('pod' in third) api.remove('Pod', 'kv-c');
    await setVoters(2, { members: VOTERS });
    await advanceSeconds(580);
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
    await advanceSeconds(30);
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Warn');
  });

  test('enforces the quorum while the pod of a removed member hangs in Terminating', async () => {
    const pod = memberPod('kv-c');
    api.put({ ...pod, metadata: { ...pod.metadata, deletionTimestamp: '2026-01-01T00:00:00Z' } });
    await setVoters(2, { members: [...VOTERS, UNMATCHED_POD] });
    await advanceSeconds(3_600);
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  test('enforces the quorum while listed members have no pods', async () => {
    for (const name of ['kv-b', 'kv-c']) api.remove('Pod', name);
    await setVoters(3, { healthyVoters: 1, health: '1/3' });
    await advanceSeconds(3_600);
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  test('stays as it is while the etcd is paused', async () => {
    await setVoters(1);
    for (const name of MEMBERS) api.remove('Pod', name);
    await setVoters(1, { leader: null });
    await advanceSeconds(3_600);
    expect([listReasons(), events]).toEqual([['ScaledToZeroOrPaused'], []]);
    putMembers({}, ['kv-a']);
    await setVoters(1);
    expect(findGuard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  test.each<[string, () => void, () => void]>([
    [
      'its namespace',
      () => api.put(namespaceObject('default', DISABLED)),
      () => api.put(namespaceObject('default', {})),
    ],
    [
      'its Service',
      () => api.put(headlessService({ ...PORTLESS, metadata: { labels: DISABLED } })),
      () => api.put(headlessService(PORTLESS)),
    ],
  ])('is deleted while %s opts out', async (_, optOut, optIn) => {
    optOut();
    await advanceSeconds(10);
    expect([findGuard(), listReasons(), listEventReasons()]).toEqual([null, ['OptedOut'], ['GuardRemoved']]);
    optIn();
    await advanceSeconds();
    expect(findGuard()).not.toBeNull();
  });

  test('is deleted when all of its pods opt out, but not when one does', async () => {
    putMembers({ labels: DISABLED }, ['kv-a']);
    await advanceSeconds(610);
    expect(findGuard()).not.toBeNull();
    putMembers({ labels: DISABLED });
    await advanceSeconds(610);
    expect(findGuard()).toBeNull();
  });

  test('is recreated after a pause when deleted, with an Event', async () => {
    api.remove('EtcdGuard', 'kv');
    await advanceSeconds();
    expect([findGuard(), listEventReasons()]).toEqual([null, ['GuardDeleted']]);
    await advanceSeconds(10);
    expect(findGuard()).not.toBeNull();
  });

  test('records no Event when it is deleted with the Service, before the pods', async () => {
    api.remove('Service', 'kv');
    api.remove('EtcdGuard', 'kv');
    await advanceSeconds(60);
    expect([findGuard(), listReasons(), events]).toEqual([null, [], []]);
  });

  test('gets the new owner reference after a restore', async () => {
    const owner = { ...controlledBy('KvCluster', 'kv'), uid: 'anew' };
    api.put(headlessService({ ...PORTLESS, metadata: { ownerReferences: [owner] } }));
    await advanceSeconds();
    expect(findGuard()).toHaveProperty('metadata.ownerReferences.0.uid', 'anew');
  });

  test('keeps its selector when another pod gets the labels of the Service', async () => {
    api.put(podObject('shell', { labels: { store: 'kv' }, spec: { containers: [] } }));
    await advanceSeconds(610);
    expect(findGuard()).toHaveProperty('spec.selector', SELECTOR);
  });

  test("is deleted when a user's EtcdGuard takes over", async () => {
    const status = { observedGeneration: 1, leader: 'kv-a', voters: 3 };
    api.put(guardObject({ name: 'mine', spec: { selector: SELECTOR }, status }));
    await advanceSeconds();
    expect([findGuard(), listEventReasons()]).toEqual([null, ['GuardRemoved']]);
  });

  test('takes its connection settings from the newest pod once the old ones no longer work', async () => {
    testConnection = async (_, { tls }) =>
      tls === undefined ? { kind: 'inconclusive', message: '' } : { kind: 'reached', voters: 3, message: '' };
    const args = ['--listen-client-urls=https://0.0.0.0:2379', '--auto-tls'];
    putMembers({ args, metadata: { creationTimestamp: '2026-03-04T05:06:07Z' } }, ['kv-b']);
    await setVoters(3, { leader: null });
    expect(findGuard()).toHaveProperty('spec.members.tls', { insecureSkipVerify: true });
  });
});

test("does not restore an EtcdGuard's owner reference that the garbage collector has removed", async () => {
  api.put(headlessService());
  putMembers();
  await advanceSeconds();
  api.put(claimObject('data-kv-a'));
  await setVoters(3, { volumes: recordClaims(['kv-a']) });
  const ownerReferences = findGuard()?.metadata.ownerReferences?.slice(1);
  const patch = { metadata: { ownerReferences }, spec: { suspend: true } };
  await api.patch(guardsIn('default'), 'kv', patch, { timeoutMs: 1_000 });
  await advanceSeconds(60);
  expect(findGuard()).toMatchObject(patch);
  expect(ownerReferences).toMatchObject([{ name: 'data-kv-a' }]);
});

test("restores the operator's object as owner of an EtcdGuard whose owners were all removed", async () => {
  api.put(headlessService());
  putMembers();
  await advanceSeconds();
  await setVoters(3, { volumes: recordClaims(['kv-a']) });
  const patch = { metadata: { ownerReferences: null } };
  await api.patch(guardsIn('default'), 'kv', patch, { timeoutMs: 1_000 });
  await advanceSeconds();
  expect(findGuard()?.metadata.ownerReferences?.[0]).toMatchObject({ kind: 'KvCluster' });
});
