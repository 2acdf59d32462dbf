import { expect, test } from 'vitest';
import { parseGuard } from '../../../src/kubernetes/guards/guard-resource.ts';
import { explainStoppedMembers, toLivePod } from '../../../src/kubernetes/members/live-pod.ts';
import { withStoppedMemberExplanations } from '../../../src/kubernetes/members/stopped-member.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, podObject } from '../../fakes/kubernetes-objects.ts';
import { parsePod } from '../../../src/objects/pod.ts';
import type { Cause } from '../../../src/decision/cause.ts';
import { describeCause } from '../../../src/decision/messages/causes.ts';

const NOW_MS = Date.parse('2026-03-04T05:10:00Z');

function unready(lastTransitionTime: string) {
  return [{ type: 'Ready', status: 'False', lastTransitionTime }];
}

/** What is known of a pod with this status. */
function explain(status: Readonly<Record<string, unknown>>, spec: Readonly<Record<string, unknown>> = {}) {
  const api = new FakeKubernetes(podObject('etcd-1', { status, spec }), guardObject());
  const pod = toLivePod(parsePod(api.at('Pod', 'etcd-1')));
  const { guard } = parseGuard(api.at('EtcdGuard', 'etcd'));
  if (pod === null || guard === undefined) throw new Error('both are there');
  return explainStoppedMembers([pod], guard.spec, NOW_MS).get('etcd-1');
}

const crashed = { terminated: { exitCode: 1, reason: 'Error' } };
const waiting = { waiting: { reason: 'CrashLoopBackOff' } };

test.each([
  [
    'that crashes again and again',
    { state: waiting, lastState: crashed, restartCount: 7 },
    'its container has ended with exit code 1, after 7 restarts',
    { container: 'etcd', isStuck: true },
  ],
  [
    'that has just ended',
    { state: crashed, restartCount: 0 },
    'its container has ended with exit code 1',
    { container: 'etcd', isStuck: false },
  ],
  [
    'that was killed once',
    {
      state: waiting,
      lastState: { terminated: { exitCode: 137, reason: 'OOMKilled' } },
      restartCount: 1,
    },
    'its container has ended with exit code 137, OOMKilled, after 1 restart',
    { container: 'etcd', isStuck: false },
  ],
  [
    'whose image can’t be pulled',
    { state: { waiting: { reason: 'ImagePullBackOff' } } },
    'its container has not started: ImagePullBackOff',
    undefined,
  ],
  [
    'whose process could not be started',
    { state: { terminated: { exitCode: 128, reason: 'StartError' } } },
    'its container has not started: StartError',
    undefined,
  ],
  [
    'whose process never starts',
    { state: waiting, lastState: { terminated: { exitCode: 128, reason: 'ContainerCannotRun' } }, restartCount: 7 },
    'its container has not started: ContainerCannotRun',
    undefined,
  ],
  [
    'that can’t be created again after a crash',
    { state: { waiting: { reason: 'CreateContainerConfigError' } }, lastState: crashed, restartCount: 1 },
    'its container has not started: CreateContainerConfigError',
    undefined,
  ],
  [
    'with a malformed reason',
    { state: { waiting: { reason: '$(reboot)' } } },
    'its container has not started',
    undefined,
  ],
])('describes a container %s', (_, container, words, ended) => {
  const containerStatuses = [{ name: 'etcd', ...container }];
  const found = explain({ containerStatuses, conditions: unready('2026-03-04T05:09:00Z') });
  expect(found && describeCause(found)).toBe(words);
  expect(found).toMatchObject(ended ?? { kind: 'ContainerWaiting' });
});

test('treats a container as stuck when it has been down for minutes', () => {
  const containerStatuses = [{ name: 'etcd', state: crashed }];
  const conditions = unready('2026-03-04T05:07:00Z');
  expect(explain({ containerStatuses, conditions })).toMatchObject({ isStuck: true });
});

test('reports a pod that can’t be scheduled', () => {
  const conditions = [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable' }];
  expect(explain({ containerStatuses: [], conditions })).toEqual({
    kind: 'Unscheduled',
    reason: 'Unschedulable',
  });
});

test.each([
  '0/1 nodes are available: 1 node(s) were unschedulable. preemption: not helpful',
  '0/3 nodes are available: 1 node(s) were unschedulable, 2 node(s) had volume node affinity conflict.',
])('reports a pod whose node is cordoned: %s', (message) => {
  const conditions = [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message }];
  expect(explain({ containerStatuses: [], conditions })).toEqual({ kind: 'NodeCordoned' });
});

test('reports nothing while etcd runs, even if another container has crashed', () => {
  expect(explain({})).toBeUndefined();
  const beside = { name: 'backup', state: crashed };
  const etcd = { name: 'etcd', state: { running: {} } };
  expect(explain({ containerStatuses: [beside, etcd] })).toBeUndefined();
});

test('reports a container that only idles, unless it is a sidecar', () => {
  const [etcd, idle] = [{ name: 'etcd', ports: [{ containerPort: 2379 }] }, { command: ['sleep', 'infinity'] }];
  expect(explain({}, { containers: [{ ...etcd, ...idle }] })).toEqual({ kind: 'ContainerIdle' });
  expect(explain({}, { containers: [etcd, { name: 'tools', ...idle }] })).toBeUndefined();
});

test('reports a native sidecar like any other container', () => {
  const initContainers = [{ name: 'etcd', restartPolicy: 'Always', ports: [{ containerPort: 2379 }] }];
  const initContainerStatuses = [{ name: 'etcd', state: crashed }];
  const containerStatuses = [{ name: 'app', state: { running: {} } }];
  const found = explain(
    { containerStatuses, initContainerStatuses },
    { containers: [{ name: 'app' }], initContainers },
  );
  expect(found).toMatchObject({ kind: 'ContainerEnded', exitCode: 1 });
});

test('adds its explanation only to a member that is silent', async () => {
  const etcd = new FakeEtcd(['etcd-0', 'etcd-1', 'etcd-2']);
  const cause = { kind: 'ContainerWaiting', reason: null } as const;
  const explanations = new Map(['etcd-1', 'etcd-2'].map((pod) => [pod, cause]));
  etcd.stop('etcd-1');
  const endpoints = ['etcd-0', 'etcd-1', 'etcd-2'].map((pod) => ({ pod, address: `${pod}:2379` }));
  const answers = await withStoppedMemberExplanations(etcd, explanations).ask(endpoints, 1_000);
  expect(answers.get('etcd-1')).toEqual({ kind: 'silent', isStopped: true, cause });
  expect(answers.get('etcd-2')).toMatchObject({ kind: 'status' });
  expect(withStoppedMemberExplanations(etcd, new Map())).toBe(etcd);
});

test.each<[Cause, boolean]>([
  [{ kind: 'ClosedAtOnce' }, true],
  [{ kind: 'ClosedInHandshake' }, true],
  [{ kind: 'ClosedAfterHandshake' }, true],
  [{ kind: 'TlsError', text: 'unknown ca' }, false],
  [{ kind: 'CertificateRejected', text: 'certificate expired' }, false],
  [{ kind: 'NotTls' }, false],
  [{ kind: 'LoginRejected', text: 'authentication failed' }, false],
])(
  'the error %j of a stopped member stays an error, and gets the cause from its pod: %s',
  async (cause, isExplained) => {
    const answer = { kind: 'error', cause } as const;
    const answers = new Map([
      ['stopped', answer],
      ['running', answer],
    ]);
    const etcd = Object.assign(new FakeEtcd([]), { ask: () => Promise.resolve(answers) });
    const stopped = { kind: 'ContainerWaiting', reason: 'CrashLoopBackOff' } as const;
    const explained = await withStoppedMemberExplanations(etcd, new Map([['stopped', stopped]])).ask([], 1_000);
    expect(Object.fromEntries(explained)).toEqual({
      stopped: { kind: 'error', cause: isExplained ? stopped : cause },
      running: answer,
    });
  },
);
