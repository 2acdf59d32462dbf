import { expect, test, vi } from 'vitest';
import { classifyError } from '../../../src/etcd/failure.ts';
import { buildMoveLeaderError } from '../../../src/etcd/types.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { claimingSpec } from '../../fakes/kubernetes-objects.ts';
import { eviction } from '../../fakes/requests.ts';
import { GuardedStatefulSet, PODS } from '../../faults/guarded-stateful-set.ts';
import { all, claimGoing, guard, twoDown } from '../../faults/steps.ts';
import { buildDeletion, reviewPod } from './reviewing.ts';

async function readDenial({ api, reader }: GuardedStatefulSet, pod: string): Promise<string> {
  const { verdict } = await reviewPod(new KubernetesSource(reader), buildDeletion(api.at('Pod', pod)));
  expect(verdict.kind).toBe('deny');
  return verdict.message;
}

/** A rollout has replaced etcd-2, which has these flags and closes etcd-guard's connections. */
function replaceLastPod(flags: readonly string[]): GuardedStatefulSet {
  const guarded = new GuardedStatefulSet();
  const { api, etcd } = guarded;
  etcd.listsPeerUrls = true;
  for (const pod of PODS) {
    const args = ['--listen-peer-urls=http://0.0.0.0:2380', ...(pod === 'etcd-2' ? flags : [])];
    const containers = claimingSpec(pod).containers.map((one) => ({ ...one, args: [...one.args, ...args] }));
    api.merge('Pod', pod, { spec: { containers } });
    api.merge('Pod', pod, { metadata: { labels: { 'controller-revision-hash': pod === 'etcd-2' ? 'new' : 'old' } } });
  }
  api.merge('StatefulSet', 'etcd', { status: { updateRevision: 'new' } });
  const ask = etcd.ask.bind(etcd);
  vi.spyOn(etcd, 'ask').mockImplementation(async (...args) =>
    new Map(await ask(...args)).set('etcd-2', { kind: 'error', cause: { kind: 'ClosedAtOnce' } }),
  );
  return guarded;
}

test.each([
  ['--listen-client-urls=https://0.0.0.0:2379', true],
  ['--listen-client-urls=http://127.0.0.1:2379,https://10.0.0.2:2379', true],
  ['--listen-client-urls=https://0.0.0.0:2379 --listen-peer-urls=https://0.0.0.0:2380', false],
  ['--listen-client-urls=https://0.0.0.0:2379 --listen-peer-urls=$(FROM_A_SECRET)', false],
  ['--config-file=/etcd.yaml', false],
  ['--listen-client-urls=http://0.0.0.0:2379', false],
  ['--listen-client-urls=http://0.0.0.0:2379,https://0.0.0.0:2381', false],
])('if a new pod with %s closes the connection, the denial leads to suspend: %s', async (flags, isOffered) => {
  const denial = await readDenial(replaceLastPod(flags.split(' ')), 'etcd-1');
  expect(denial.includes('{"spec":{"suspend":true}}')).toBe(isOffered);
});

test.each([true, false])(
  'a denial says that data belongs to a removed member if its record does: %s',
  async (removed) => {
    const guarded = new GuardedStatefulSet();
    const record = { member: 'f1', ...(removed && { removed }) };
    all(twoDown, claimGoing, guard({ status: { volumes: { 'uid-of-data-etcd-2': record } } }))(guarded);
    expect((await readDenial(guarded, 'etcd-2')).includes('belongs to a removed member (f1)')).toBe(removed);
  },
);

test.each([
  ['12 UNIMPLEMENTED: unknown method MoveLeader', 'break-glass=', 'etcd-guard handoff'],
  ['14 UNAVAILABLE: etcdserver: not leader', 'etcd-guard handoff', 'break-glass='],
])("if MoveLeader fails with %s, the denial of the leader's eviction leads to %s", async (error, offered, omitted) => {
  const { etcd, reader } = new GuardedStatefulSet();
  const { kind, cause } = classifyError(new Error(error));
  vi.spyOn(etcd, 'moveLeader').mockRejectedValue(buildMoveLeaderError(kind, 'etcd-0', cause));
  const { verdict } = await reviewPod(new KubernetesSource(reader, 'name'), eviction('etcd-0'));
  expect(verdict.message).toContain(offered);
  expect(verdict.message).not.toContain(omitted);
});
