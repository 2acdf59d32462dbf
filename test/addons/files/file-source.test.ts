import { describe, expect, it } from 'vitest';
import type { NewReservation } from '../../../src/webhook/admission/guard-source.ts';
import { buildClusterView } from '../../../src/decision/cluster-view.ts';
import { FileSource } from '../../../src/addons/files/file-source.ts';
import type { LoadedGuard } from '../../../src/addons/files/file-guards.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard } from './guards.ts';
import { deletion, eviction } from '../../fakes/requests.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const ENTRY: NewReservation = {
  reason: 'Spared',
  by: 'alice',
  gracePeriodSeconds: 30,
  handOffTo: null,
};

function sourceWith(...guards: readonly LoadedGuard[]) {
  const connected: FakeEtcd[] = [];
  const viewed: string[] = [];
  const process = { activeMs: 0 };
  const source = new FileSource(guards, {
    connect: () => {
      const etcd = new FakeEtcd(PODS);
      connected.push(etcd);
      return etcd;
    },
    activeMs: () => process.activeMs,
    onView: (guard, view) => viewed.push(`${guard.name} ${view.healthyVoters}`),
  });
  const selecting = async (request: ReturnType<typeof deletion>): Promise<readonly string[]> => {
    const { clusters } = await source.read(request);
    return clusters.map(({ guard }) => `${guard.namespace}/${guard.name}`);
  };
  const clusterOf = (pod: string) => {
    const [guard] = source.guards;
    if (guard === undefined) throw new Error('there is no guard');
    return guard.getCluster(pod);
  };
  return { source, connected, viewed, selecting, clusterOf, process };
}

async function reloaded(next: LoadedGuard) {
  const made = sourceWith(loadedGuard({ pods: PODS }));
  const cluster = made.clusterOf('etcd-1');
  await cluster.etcd.ask(cluster.endpoints, 1_000);
  await cluster.reserve(ENTRY);
  made.source.replace([next]);
  return made;
}

async function look({ clusterOf }: ReturnType<typeof sourceWith>): Promise<boolean> {
  const cluster = clusterOf('etcd-0');
  const { etcd, endpoints } = cluster;
  const answers = await etcd.ask(endpoints, 0);
  return cluster.endReservations(answers, buildClusterView(cluster, answers));
}

async function reserved() {
  const made = sourceWith(loadedGuard({ pods: PODS }));
  await made.clusterOf('etcd-1').reserve(ENTRY);
  await look(made);
  const [etcd] = made.connected;
  if (etcd === undefined) throw new Error('nobody was asked');
  return { ...made, etcd };
}

describe('an EtcdGuard from a file', () => {
  const selector = { matchLabels: { app: 'etcd' } };
  const labelled = { metadata: { labels: { app: 'etcd' } } };

  it('selects a pod by name or by labels for a deletion', async () => {
    const { selecting } = sourceWith(loadedGuard({ pods: PODS, selector }));
    expect(await selecting(deletion('etcd-0'))).toEqual(['default/etcd']);
    expect(await selecting(deletion('etcd-9', labelled))).toEqual(['default/etcd']);
    expect(await selecting(deletion('etcd-9'))).toEqual([]);
  });

  it('does not select the pod of a Job by its labels', async () => {
    const { selecting } = sourceWith(loadedGuard({ pods: PODS, selector }));
    const ownerReferences = [{ kind: 'Job', name: 'backup', controller: true }];
    const metadata = { ...labelled.metadata, ownerReferences };
    expect(await selecting(deletion('backup-x', { metadata }))).toEqual([]);
  });

  it('selects a pod by name alone for an eviction', async () => {
    const { selecting } = sourceWith(loadedGuard({ pods: PODS, selector }));
    expect(await selecting(eviction('etcd-0'))).toEqual(['default/etcd']);
    expect(await selecting(eviction('etcd-9'))).toEqual([]);
  });

  it('selects no pod by labels without a selector, and every pod with an empty one', async () => {
    const none = sourceWith(loadedGuard({ pods: PODS }));
    expect(await none.selecting(deletion('web', labelled))).toEqual([]);
    const all = sourceWith(loadedGuard({ pods: PODS, selector: {} }));
    expect(await all.selecting(deletion('web'))).toEqual(['default/etcd']);
  });

  it('selects nothing in another namespace', async () => {
    const { selecting } = sourceWith(loadedGuard({ pods: PODS, selector }));
    expect(await selecting(deletion('etcd-0', { namespace: 'prod', ...labelled }))).toEqual([]);
    expect(await selecting(eviction('etcd-0', { namespace: 'prod' }))).toEqual([]);
  });

  it.each(['constructor', 'toString'])('does not select a pod called %s by accident', async (name) => {
    const { selecting } = sourceWith(loadedGuard({ pods: PODS, selector }));
    expect(await selecting(eviction(name))).toEqual([]);
  });

  it('selects a pod that another EtcdGuard selects too', async () => {
    const { selecting } = sourceWith(
      loadedGuard({ name: 'a', pods: PODS }),
      loadedGuard({ name: 'b', pods: ['etcd-9'], selector }),
    );
    expect(await selecting(deletion('etcd-0', labelled))).toEqual(['default/a', 'default/b']);
    expect(await selecting(eviction('etcd-0'))).toEqual(['default/a']);
  });
});

it('an EtcdGuard from a file can be suspended', () => {
  const { clusterOf } = sourceWith(loadedGuard({ pods: PODS, suspend: true }));
  expect(clusterOf('etcd-0').guard.suspended).toBe(true);
});

describe('reading the cluster of an EtcdGuard from a file', () => {
  it('returns the pods in addresses, with the host names that their members may have', () => {
    const { clusterOf } = sourceWith(loadedGuard({ pods: ['etcd-0'] }));
    const { pods, endpoints } = clusterOf('etcd-0');
    expect(endpoints).toEqual([{ pod: 'etcd-0', address: 'etcd-0.etcd:2379' }]);
    expect(pods).toEqual([
      {
        name: 'etcd-0',
        address: 'etcd-0.etcd:2379',
        hosts: ['etcd-0.etcd', 'etcd-0'],
        terminating: false,
        cordoned: false,
      },
    ]);
  });

  it('adds a pod without an address when only its labels match', async () => {
    const { source } = sourceWith(loadedGuard({ pods: ['etcd-0'], selector: {} }));
    const { clusters } = await source.read(deletion('etcd-9'));
    const [cluster] = clusters;
    expect(cluster?.endpoints.map(({ pod }) => pod)).toEqual(['etcd-0']);
    expect(cluster?.pods.map(({ name, address }) => [name, address])).toEqual([
      ['etcd-0', 'etcd-0.etcd:2379'],
      ['etcd-9', null],
    ]);
  });

  it('uses one connection to the cluster, whichever pod is reviewed', () => {
    const { connected, clusterOf, source } = sourceWith(loadedGuard({ pods: PODS }));
    expect(clusterOf('etcd-0').etcd).toBe(clusterOf('etcd-1').etcd);
    source.close();
    expect(connected.map(({ closed }) => closed)).toEqual([1]);
  });
});

describe('reloading the files', () => {
  it('keeps the ledger and the connections when only the policy changes', async () => {
    const { connected, clusterOf } = await reloaded(loadedGuard({ pods: PODS, policy: { quorum: 'Warn' } }));
    const { etcd, endpoints, guard, reservations } = clusterOf('etcd-1');
    await etcd.ask(endpoints, 1_000);
    expect(guard.policy.quorum).toBe('Warn');
    expect(reservations.map(({ pod, isForTarget }) => [pod, isForTarget])).toEqual([['etcd-1', true]]);
    expect(connected.map(({ closed }) => closed)).toEqual([0]);
  });

  it('keeps the ledger and reconnects when the connection settings change', async () => {
    const { connected, clusterOf } = await reloaded(
      loadedGuard({ pods: PODS, auth: { username: 'root', password: 'new' } }),
    );
    const { etcd, endpoints, reservations } = clusterOf('etcd-2');
    await etcd.ask(endpoints, 1_000);
    expect(reservations.map(({ pod, isForTarget }) => [pod, isForTarget])).toEqual([['etcd-1', false]]);
    expect(connected.map(({ closed }) => closed)).toEqual([1, 0]);
  });

  it('closes the connections of an EtcdGuard that is gone', async () => {
    const { connected, source } = await reloaded(loadedGuard({ name: 'other', pods: PODS }));
    expect(connected.map(({ closed }) => closed)).toEqual([1, 0]);
    expect(source.guards.map(({ guard }) => guard.name)).toEqual(['other']);
  });

  it('lets a request that began before the reload write to the same ledger', async () => {
    const { source, clusterOf } = sourceWith(loadedGuard({ pods: PODS }));
    const before = clusterOf('etcd-1');
    source.replace([loadedGuard({ pods: PODS, auth: { username: 'root', password: 'new' } })]);
    expect(await before.reserve(ENTRY)).not.toBe('conflict');
    expect(clusterOf('etcd-2').reservations).toHaveLength(1);
  });
});

describe('polling etcd', () => {
  it('passes the result on to onView', async () => {
    const { viewed } = await reserved();
    expect(viewed).toEqual(['etcd 2']);
  });

  it('ends a reservation once its member has been silent and is healthy again', async () => {
    const made = await reserved();
    made.etcd.stop('etcd-1');
    expect(await look(made)).toBe(false);
    made.etcd.start('etcd-1');
    made.etcd.member('etcd-1').lagEntries = 5_000;
    expect(await look(made)).toBe(false);
    made.etcd.member('etcd-1').lagEntries = 0;
    expect(await look(made)).toBe(true);
    expect(made.clusterOf('etcd-0').reservations).toEqual([]);
  });

  it('ends no reservation when this process was too busy to hear the member', async () => {
    const made = await reserved();
    made.etcd.stop('etcd-1');
    made.etcd.hold = (_call, at) => {
      if (at === 'end') made.process.activeMs += 1_000;
    };
    expect(await look(made)).toBe(false);
    expect(made.viewed).toEqual(['etcd 2', 'etcd 2']);
    made.etcd.start('etcd-1');
    expect(await look(made)).toBe(false);
    expect(made.clusterOf('etcd-0').reservations).toHaveLength(1);
  });

  it('ends no reservation when all members were silent for a moment', async () => {
    const made = await reserved();
    for (const member of made.etcd.members) member.reach = 'hangs';
    expect(await look(made)).toBe(false);
    for (const member of made.etcd.members) member.reach = 'answers';
    expect(await look(made)).toBe(false);
    expect(made.clusterOf('etcd-0').reservations).toHaveLength(1);
  });
});
