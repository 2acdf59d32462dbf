import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { AutoProtectController } from '../../../../src/addons/discovery/auto/controller.ts';
import type { ConnectionTest } from '../../../../src/addons/discovery/connection-check.ts';
import { ApiError } from '../../../../src/kubernetes/api/api.ts';
import { guardsIn } from '../../../../src/kubernetes/guards/guard-resource.ts';
import { createLogger } from '../../../../src/telemetry/logger.ts';
import type { Json } from '../../../../src/text/json.ts';
import type { NewEvent } from '../../../../src/webhook/admission/events.ts';
import { FakeKubernetes } from '../../../fakes/fake-kubernetes.ts';
import {
  claimObject,
  guardObject,
  namespaceObject,
  podObject,
  recordClaims,
  statefulSetObject,
} from '../../../fakes/kubernetes-objects.ts';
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
let testConnection: ConnectionTest;

function start(limit = 100): void {
  controller?.stop();
  controller = new AutoProtectController({
    api,
    log: createLogger('error', { write: () => undefined }),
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

const pass = (seconds = 5) => vi.advanceTimersByTimeAsync(seconds * 1_000);
const guard = (name = 'kv') => api.find('EtcdGuard', name);
const reasons = () => controller.findings.map(({ reason }) => reason);
const eventReasons = () => events.map(({ reason }) => reason);
const lists = (resource: string) => api.calls.filter(({ verb, plural }) => verb === 'list' && plural === resource);

function putMembers(options: MemberPodOptions = {}, names = MEMBERS): void {
  for (const name of names) api.put(memberPod(name, options));
}

function putOtherService(): void {
  api.put(headlessService({ name: 'old' }));
  putMembers({ service: 'old', labels: { store: 'kv' } }, ['old-a']);
}

/** Writes the status of a guard that sees this many healthy voters. */
async function seeVoters(voters: number, more: Json = {}): Promise<void> {
  const counts = { voters, healthyVoters: voters, health: `${voters}/${voters}` };
  const status = { observedGeneration: 0, leader: 'kv-a', ...counts, ...more };
  await api.patch(guardsIn('default'), 'kv', { status }, { timeoutMs: 1_000 });
  await pass();
}

describe("an operator's etcd", () => {
  it('gets quorum: Enforce when it is found with three pods, one of them still a learner', async () => {
    testConnection = async () => ({
      kind: 'reached',
      voters: 2,
      absentVoters: [],
      podCount: 3,
      message: '',
    });
    api.put(headlessService());
    putMembers();
    await pass();
    expect(guard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  it.each([
    ['with a port of etcd', {}],
    ['without ports', PORTLESS],
  ])('is protected through its Service %s when the pods come later', async (_, service) => {
    api.put(headlessService(service));
    await pass(20);
    putMembers({ ready: 'False' });
    await pass(20);
    expect([guard(), reasons()]).toEqual([null, ['NotReady']]);
    putMembers();
    await pass(40);
    const { controller: _controller, ...owner } = controlledBy('KvCluster', 'kv');
    expect(guard()?.metadata.ownerReferences).toEqual([owner]);
    expect(guard()).toHaveProperty('spec.selector', SELECTOR);
    expect(guard()).toHaveProperty('spec.policy', {
      handOff: ['Evictions', 'Controllers', 'group:system:serviceaccounts'],
      quorum: 'Enforce',
      unknown: 'AllowUntilSeen',
      shutdown: 'Allow',
    });
    await seeVoters(3);
    expect(events).toMatchObject([
      {
        reason: 'AutoProtected',
        involvedObjects: [{ apiVersion: 'v1', kind: 'Service', name: 'kv', uid: 'service-kv' }],
        message: expect.stringContaining('kubectl label service kv -n default'),
      },
    ]);
  });

  it('is reported as unprotected although the first pod of its Service runs no etcd', async () => {
    putMembers({ spec: { containers: [{ name: 'backup' }] }, metadata: { ownerReferences: [] } }, ['a-backup']);
    putMembers();
    api.put(headlessService(PORTLESS));
    await pass(40);
    expect([guard(), reasons()]).toEqual([null, ['SharedLabels']]);
  });

  it('is protected from its first member on, with quorum: Enforce once three are healthy', async () => {
    api.put(headlessService());
    putMembers({}, ['kv-a']);
    await pass();
    expect(guard()).toMatchObject({ spec: { selector: SELECTOR, policy: { quorum: 'Warn' } } });
    putMembers({ labels: {} }, ['kv-b', 'kv-c']);
    await seeVoters(3, { healthyVoters: 2, health: '2/3' });
    expect(guard()).toHaveProperty('spec.policy.quorum', 'Warn');
    await seeVoters(3);
    expect(guard()).toMatchObject({ spec: { selector: SELECTOR, policy: { quorum: 'Enforce' } } });
  });

  it('keeps all members protected when its Service selects fewer of them', async () => {
    api.put(headlessService());
    putMembers();
    await pass();
    await seeVoters(3);
    const selector = { store: 'kv', role: 'voter' };
    putMembers({ labels: selector }, ['kv-a']);
    api.put(headlessService({ spec: { selector } }));
    await pass(60);
    expect(guard()).toHaveProperty('spec.selector', SELECTOR);
  });

  it("keeps its EtcdGuard while a user's EtcdGuard may leave out a pod that is absent", async () => {
    api.put(headlessService());
    putMembers();
    await pass();
    await seeVoters(3);
    api.remove('Pod', 'kv-c');
    const status = { observedGeneration: 1, leader: 'kv-a', voters: 3 };
    api.put(guardObject({ name: 'mine', spec: { selector: SELECTOR }, status }));
    await pass(60);
    expect(guard()).not.toBeNull();
    putMembers();
    await seeVoters(3, { leader: 'kv-b' });
    await pass(600);
    expect(guard()).toBeNull();
  });

  it("gets an EtcdGuard owned by its pods' common controller when the Service has none", async () => {
    api.put(headlessService({ metadata: { ownerReferences: [] } }));
    putMembers({ metadata: { ownerReferences: [controlledBy('KvSet', 'set')] } });
    await pass();
    expect(guard()).toHaveProperty('metadata.ownerReferences.0.uid', 'uid-of-KvSet-set');
  });

  it('is protected beside a Job with its labels, and beside another etcd', async () => {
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
    await pass();
    expect(reasons()).toEqual(['Pending', 'Pending']);
  });

  it('is not ready if a member joins between the list of pods and the connection test', async () => {
    testConnection = async () => ({ kind: 'reached', voters: 3, podCount: 3, message: '' });
    api.put(headlessService());
    putMembers({}, ['kv-a', 'kv-b']);
    await pass();
    expect(reasons()).toEqual(['NotReady']);
  });

  it('is protected although a listed member has no pod', async () => {
    testConnection = async () => ({
      kind: 'reached',
      voters: 3,
      absentVoters: ['kv-c'],
      message: '',
    });
    api.put(headlessService());
    putMembers({}, ['kv-a', 'kv-b']);
    await pass();
    expect(guard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  it.each<[string, string, () => void]>([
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
      () => api.put(guardObject({ name: 'kv', spec: { selector: { matchLabels: { a: 'b' } } } })),
    ],
    ['TooManyGuards', 'the limit is reached', () => start(0)],
  ])('gets no EtcdGuard and one Event %s when %s', async (reason, _, change) => {
    api.put(headlessService());
    putMembers();
    change();
    await pass(3_600);
    expect(api.calls.filter(({ verb }) => verb === 'create').map(({ name }) => name)).not.toContain('kv');
    expect(events.filter(({ involvedObjects }) => involvedObjects[0]?.name === 'kv')).toMatchObject([{ reason }]);
  });

  it.each<[string, MemberPodOptions, object]>([
    ['have no subdomain', { spec: { subdomain: '' } }, {}],
    ['have no operator', { metadata: { ownerReferences: [] }, labels: { component: 'x' } }, {}],
    ['have a Service that is not headless', { labels: { app: 'etcd' } }, { clusterIP: '10.1.1.1' }],
  ])('is only reported if its pods %s', async (_, options, spec) => {
    api.put(headlessService({ spec }));
    putMembers(options);
    await pass(60);
    expect([guard(), new Set(reasons())]).toEqual([null, new Set(['NoStatefulSet'])]);
  });

  it('is reported, and StatefulSets are still protected, without permission to list Services', async () => {
    api.fault = ({ plural }) => (plural === 'services' ? new ApiError('forbidden', 'no') : null);
    putMembers({}, ['kv-a']);
    putStatefulSet('etcd');
    await pass();
    expect(reasons()).toEqual(['Pending', 'NoStatefulSet']);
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
  it.each([
    ['is not headless', { spec: { clusterIP: '10.1.1.1' } }, 0],
    ['has other ports', { spec: { ports: [{ port: 80 }] } }, 0],
    ['has no selector', { spec: { selector: {} } }, 0],
    ['has neither ports nor an operator', { ...PORTLESS, metadata: { ownerReferences: [] } }, 0],
    ['has no ports, and a pod that is not etcd', PORTLESS, 1],
  ])('has its pods listed at most once if it %s', async (_, service, reads) => {
    putMembers({ spec: { containers: [{ name: 'worker' }] } });
    api.put(headlessService(service));
    await pass(3_600);
    api.put(namespaceObject('default', { team: 'a' }));
    await pass();
    expect(api.calls).toEqual(
      Array.from({ length: reads }, () => ({
        verb: 'list',
        plural: 'pods',
        name: 'store=kv,!job-name',
      })),
    );
  });

  it('has its pods listed less and less often, and not at all after it is deleted', async () => {
    api.put(headlessService(PORTLESS));
    await pass(3_600);
    expect(lists('pods')).toHaveLength(15);
    api.remove('Service', 'kv');
    await pass(3_600);
    expect(lists('pods')).toHaveLength(15);
  });

  it('does not take over the EtcdGuard of a deleted StatefulSet', async () => {
    putStatefulSet('kv');
    api.put(headlessService({ spec: { selector: { app: 'kv' } } }));
    await pass();
    expect(lists('services')).toEqual([]);
    api.remove('StatefulSet', 'kv');
    await pass(60);
    expect(guard()).toHaveProperty('metadata.ownerReferences.0.kind', 'StatefulSet');
    expect(reasons()).toEqual([]);
  });
});

describe("the auto-made EtcdGuard of an operator's etcd", () => {
  beforeEach(async () => {
    api.put(headlessService(PORTLESS));
    putMembers();
    await pass();
    await seeVoters(3);
    events.length = 0;
  });

  it('enforces the quorum through replacements, and only warns after ten minutes below three voters', async () => {
    for (const name of ['kv-b', 'kv-c']) {
      api.remove('Pod', name);
      await seeVoters(2);
      await pass(500);
      putMembers({}, [name]);
      await seeVoters(3);
    }
    api.remove('Pod', 'kv-c');
    await seeVoters(2);
    await pass(300);
    await seeVoters(1);
    await pass(280);
    expect([guard()?.spec, events]).toMatchObject([{ policy: { quorum: 'Enforce' } }, []]);
    await pass(20);
    expect(guard()).toHaveProperty('spec.policy.quorum', 'Warn');
    expect(eventReasons()).toEqual(['QuorumNotEnforced']);
  });

  const VOTERS = ['a', 'b'].map((id) => ({ pod: `kv-${id}`, id, health: 'Healthy' }));
  const UNMATCHED_POD = { pod: 'kv-c', health: 'Unknown' };

  it.each([
    ['a learner with a Pending pod', { ...UNMATCHED_POD, id: 'c', role: 'Learner' }],
    ['a learner without a pod', { id: 'c', role: 'Learner', health: 'Unknown' }],
    ['a learner whose role is unknown without a quorum', { id: 'c', health: 'Unknown' }],
    ['a third pod that is not yet a member', UNMATCHED_POD],
  ])('enforces the quorum beside %s, until ten minutes after it has gone', async (_, third) => {
    if ('pod' in third) putMembers({ ready: 'False' }, ['kv-c']);
    else api.remove('Pod', 'kv-c');
    await seeVoters(2, { members: [...VOTERS, third] });
    await pass(3_600);
    expect([guard()?.spec, events]).toMatchObject([{ policy: { quorum: 'Enforce' } }, []]);
    if ('pod' in third) api.remove('Pod', 'kv-c');
    await seeVoters(2, { members: VOTERS });
    await pass(580);
    expect(guard()).toHaveProperty('spec.policy.quorum', 'Enforce');
    await pass(30);
    expect(guard()).toHaveProperty('spec.policy.quorum', 'Warn');
  });

  it('enforces the quorum while the pod of a removed member hangs in Terminating', async () => {
    const pod = memberPod('kv-c');
    api.put({ ...pod, metadata: { ...pod.metadata, deletionTimestamp: '2026-01-01T00:00:00Z' } });
    await seeVoters(2, { members: [...VOTERS, UNMATCHED_POD] });
    await pass(3_600);
    expect(guard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  it('enforces the quorum while listed members have no pods', async () => {
    for (const name of ['kv-b', 'kv-c']) api.remove('Pod', name);
    await seeVoters(3, { healthyVoters: 1, health: '1/3' });
    await pass(3_600);
    expect(guard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  it('stays as it is while the etcd is paused', async () => {
    await seeVoters(1);
    for (const name of MEMBERS) api.remove('Pod', name);
    await seeVoters(1, { leader: null });
    await pass(3_600);
    expect([reasons(), events]).toEqual([['ScaledToZeroOrPaused'], []]);
    putMembers({}, ['kv-a']);
    await seeVoters(1);
    expect(guard()).toHaveProperty('spec.policy.quorum', 'Enforce');
  });

  it.each<[string, () => void, () => void]>([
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
    await pass(10);
    expect([guard(), reasons(), eventReasons()]).toEqual([null, ['OptedOut'], ['GuardRemoved']]);
    optIn();
    await pass();
    expect(guard()).not.toBeNull();
  });

  it('is deleted when all of its pods opt out, but not when one does', async () => {
    putMembers({ labels: DISABLED }, ['kv-a']);
    await pass(610);
    expect(guard()).not.toBeNull();
    putMembers({ labels: DISABLED });
    await pass(610);
    expect(guard()).toBeNull();
  });

  it('is recreated after a pause when deleted, with an Event', async () => {
    api.remove('EtcdGuard', 'kv');
    await pass();
    expect([guard(), eventReasons()]).toEqual([null, ['GuardDeleted']]);
    await pass(10);
    expect(guard()).not.toBeNull();
  });

  it('records no Event when it is deleted with the Service, before the pods', async () => {
    api.remove('Service', 'kv');
    api.remove('EtcdGuard', 'kv');
    await pass(60);
    expect([guard(), reasons(), events]).toEqual([null, [], []]);
  });

  it('gets the new owner reference after a restore', async () => {
    const owner = { ...controlledBy('KvCluster', 'kv'), uid: 'anew' };
    api.put(headlessService({ ...PORTLESS, metadata: { ownerReferences: [owner] } }));
    await pass();
    expect(guard()).toHaveProperty('metadata.ownerReferences.0.uid', 'anew');
  });

  it('keeps its selector when another pod gets the labels of the Service', async () => {
    api.put(podObject('shell', { labels: { store: 'kv' }, spec: { containers: [] } }));
    await pass(610);
    expect(guard()).toHaveProperty('spec.selector', SELECTOR);
  });

  it("is deleted when a user's EtcdGuard takes over", async () => {
    const status = { observedGeneration: 1, leader: 'kv-a', voters: 3 };
    api.put(guardObject({ name: 'mine', spec: { selector: SELECTOR }, status }));
    await pass();
    expect([guard(), eventReasons()]).toEqual([null, ['GuardRemoved']]);
  });

  it('takes its connection settings from the newest pod once the old ones no longer work', async () => {
    testConnection = async (_, { tls }) =>
      tls === undefined ? { kind: 'inconclusive', message: '' } : { kind: 'reached', voters: 3, message: '' };
    const args = ['--listen-client-urls=https://0.0.0.0:2379', '--auto-tls'];
    putMembers({ args, metadata: { creationTimestamp: '2026-03-04T05:06:07Z' } }, ['kv-b']);
    await seeVoters(3, { leader: null });
    expect(guard()).toHaveProperty('spec.members.tls', { insecureSkipVerify: true });
  });
});

it("does not restore an EtcdGuard's owner reference that the garbage collector has removed", async () => {
  api.put(headlessService());
  putMembers();
  await pass();
  api.put(claimObject('data-kv-a'));
  await seeVoters(3, { volumes: recordClaims(['kv-a']) });
  const ownerReferences = guard()?.metadata.ownerReferences?.slice(1);
  const patch = { metadata: { ownerReferences }, spec: { suspend: true } };
  await api.patch(guardsIn('default'), 'kv', patch, { timeoutMs: 1_000 });
  await pass(60);
  expect(guard()).toMatchObject(patch);
  expect(ownerReferences).toMatchObject([{ name: 'data-kv-a' }]);
});

it("restores the operator's object as owner of an EtcdGuard whose owners were all removed", async () => {
  api.put(headlessService());
  putMembers();
  await pass();
  await seeVoters(3, { volumes: recordClaims(['kv-a']) });
  const patch = { metadata: { ownerReferences: null } };
  await api.patch(guardsIn('default'), 'kv', patch, { timeoutMs: 1_000 });
  await pass();
  expect(guard()?.metadata.ownerReferences?.[0]).toMatchObject({ kind: 'KvCluster' });
});
