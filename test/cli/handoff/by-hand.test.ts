import { expect, test } from 'vitest';
import { describeManualSteps, describeEtcdctlFallback } from '../../../src/cli/handoff/plan.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from '../../fakes/guards.ts';

function buildSnapshot(members: readonly object[]) {
  const { guards } = createSource(new FakeEtcd(['etcd-0']), loadedGuard({ pods: ['etcd-0'] }));
  const [guard] = guards;
  if (guard === undefined) throw new Error('there is one');
  const one = guard.snapshot();
  return { ...one, kubectl: 'kubectl', object: { ...one.object, status: { members } } };
}

const LEADER = { pod: 'etcd-0', id: 'a1', role: 'Leader', health: 'Healthy' };
const FOLLOWER = { pod: 'etcd-1', id: 'a2', role: 'Follower', health: 'Healthy' };
const SILENT = { pod: 'etcd-0', id: 'a1', health: 'Unknown' };

test('prints the etcdctl command to run in the pod of the recorded leader', () => {
  const one = buildSnapshot([LEADER, FOLLOWER]);
  const command = 'kubectl -n default exec etcd-0 -- etcdctl move-leader a2, which moves leadership to etcd-1.';
  expect(describeManualSteps(one)).toMatch(/^Run this where its members can be reached, or in the pod of /);
  expect(describeManualSteps(one)).toContain(command);
  expect(describeEtcdctlFallback(one)).toContain(command);
});

test('sends each printed command to the cluster that was asked', () => {
  const login = { user: 'root', password: { name: 'etcd', key: 'password' } };
  const printed = [[LEADER, FOLLOWER], []].map(buildSnapshot).map(({ cluster, object }) =>
    describeManualSteps({
      cluster: { ...cluster, guard: { ...cluster.guard, login } },
      object,
      kubectl: 'kubectl --context=b',
    }),
  );
  expect(printed.join(' ').match(/(?<=kubectl )\S+/g)).toEqual(['--context=b', '--context=b', '--context=b']);
});

test('sends a password through standard input, and says what to do without a shell', () => {
  const one = buildSnapshot([LEADER, FOLLOWER]);
  const guard = { ...one.cluster.guard, login: { user: 'root', password: { name: 'etcd', key: 'password' } } };
  expect(describeEtcdctlFallback({ ...one, cluster: { ...one.cluster, guard } })).toMatch(
    /#an-image-without-a-shell\): printf .* \| kubectl -n default exec -i etcd-0 -- sh .* etcdctl move-leader a2, /,
  );
});

test('names no successor whose PVC is being deleted', () => {
  const one = buildSnapshot([LEADER, FOLLOWER, { ...FOLLOWER, pod: 'etcd-2', id: 'a3' }]);
  const pods = one.cluster.pods.map((pod) => ({
    ...pod,
    name: 'etcd-1',
    dataAtRisk: 'on a PVC',
  }));
  expect(describeEtcdctlFallback({ ...one, cluster: { ...one.cluster, pods } })).toContain(
    'move-leader a3, which moves leadership to etcd-2.',
  );
});

test('advises bringing the members back when the status lists no healthy member either', () => {
  expect(describeManualSteps(buildSnapshot([SILENT]))).toBe(
    "The EtcdGuard's status lists no healthy member either: bring the members back first (kubectl get pods -n default, and their logs).",
  );
  expect(describeEtcdctlFallback(buildSnapshot([SILENT]))).toBeNull();
});

test('asks whether the members run when the status lists none', () => {
  expect(describeManualSteps(buildSnapshot([]))).toMatch(/^Are its members running \(kubectl get pods -n default\)\?/);
});
