import { describe, expect, test } from 'vitest';
import type { NewReservation } from '../../../src/webhook/admission/guard-source.ts';
import { buildClusterView } from '../../../src/decision/cluster-view.ts';
import { FileSource } from '../../../src/addons/files/file-source.ts';
import type { LoadedDocument } from '../../../src/addons/files/file-guards.ts';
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

function createSourceWith(...guards: readonly LoadedDocument[]) {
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
  const listSelectingGuards = async (request: ReturnType<typeof deletion>): Promise<readonly string[]> => {
    const { clusters } = await source.read(request);
    return clusters.map(({ guard }) => `${guard.namespace}/${guard.name}`);
  };
  const getCluster = (pod: string) => {
    const [guard] = source.guards;
    if (guard === undefined) throw new Error('there is no guard');
    return guard.getCluster(pod);
  };
  return { source, connected, viewed, listSelectingGuards, getCluster, process };
}

async function reload(next: LoadedDocument) {
  const made = createSourceWith(loadedGuard({ pods: PODS }));
  const cluster = made.getCluster('etcd-1');
  await cluster.etcd.ask(cluster.endpoints, 1_000);
  await cluster.reserve(ENTRY);
  made.source.replace([next]);
  return made;
}

async function observe({ getCluster }: ReturnType<typeof createSourceWith>): Promise<boolean> {
  const cluster = getCluster('etcd-0');
  const { etcd, endpoints } = cluster;
  const answers = await etcd.ask(endpoints, 0);
  return cluster.reportRound(answers, buildClusterView(cluster, answers));
}

async function createWithReservation() {
  const made = createSourceWith(loadedGuard({ pods: PODS }));
  await made.getCluster('etcd-1').reserve(ENTRY);
  await observe(made);
  const [etcd] = made.connected;
  if (etcd === undefined) throw new Error('nobody was asked');
  return { ...made, etcd };
}

describe('an EtcdGuard from a file', () => {
  const selector = { matchLabels: { app: 'etcd' } };
  const labelled = { metadata: { labels: { app: 'etcd' } } };

  test('selects a pod by name or by labels for a deletion', async () => {
    const { listSelectingGuards } = createSourceWith(loadedGuard({ pods: PODS, selector }));
    expect(await listSelectingGuards(deletion('etcd-0'))).toEqual(['default/etcd']);
    expect(await listSelectingGuards(deletion('etcd-9', labelled))).toEqual(['default/etcd']);
    expect(await listSelectingGuards(deletion('etcd-9'))).toEqual([]);
  });

  test('does not select the pod of a Job by its labels', async () => {
    const { listSelectingGuards } = createSourceWith(loadedGuard({ pods: PODS, selector }));
    const ownerReferences = [{ kind: 'Job', name: 'backup', controller: true }];
    const metadata = { ...labelled.metadata, ownerReferences };
    expect(await listSelectingGuards(deletion('backup-x', { metadata }))).toEqual([]);
  });

  test('selects a pod by name alone for an eviction', async () => {
    const { listSelectingGuards } = createSourceWith(loadedGuard({ pods: PODS, selector }));
    expect(await listSelectingGuards(eviction('etcd-0'))).toEqual(['default/etcd']);
    expect(await listSelectingGuards(eviction('etcd-9'))).toEqual([]);
  });

  test('selects no pod by labels without a selector, and every pod with an empty one', async () => {
    const none = createSourceWith(loadedGuard({ pods: PODS }));
    expect(await none.listSelectingGuards(deletion('web', labelled))).toEqual([]);
    const all = createSourceWith(loadedGuard({ pods: PODS, selector: {} }));
    expect(await all.listSelectingGuards(deletion('web'))).toEqual(['default/etcd']);
  });

  test('selects nothing in another namespace', async () => {
    const { listSelectingGuards } = createSourceWith(loadedGuard({ pods: PODS, selector }));
    expect(await listSelectingGuards(deletion('etcd-0', { namespace: 'prod', ...labelled }))).toEqual([]);
    expect(await listSelectingGuards(eviction('etcd-0', { namespace: 'prod' }))).toEqual([]);
  });

  test.each(['constructor', 'toString'])('does not select a pod called %s by accident', async (name) => {
    const { listSelectingGuards } = createSourceWith(loadedGuard({ pods: PODS, selector }));
    expect(await listSelectingGuards(eviction(name))).toEqual([]);
  });

  test('selects a pod that another EtcdGuard selects too', async () => {
    const { listSelectingGuards } = createSourceWith(
      loadedGuard({ name: 'a', pods: PODS }),
      loadedGuard({ name: 'b', pods: ['etcd-9'], selector }),
    );
    expect(await listSelectingGuards(deletion('etcd-0', labelled))).toEqual(['default/a', 'default/b']);
    expect(await listSelectingGuards(eviction('etcd-0'))).toEqual(['default/a']);
  });
});

test('an EtcdGuard from a file can be suspended', () => {
  const { getCluster } = createSourceWith(loadedGuard({ pods: PODS, suspend: true }));
  expect(getCluster('etcd-0').guard.suspended).toBe(true);
});

describe('reading the cluster of an EtcdGuard from a file', () => {
  test('returns the pods in addresses, with the host names that their members may have', () => {
    const { getCluster } = createSourceWith(loadedGuard({ pods: ['etcd-0'] }));
    const { pods, endpoints } = getCluster('etcd-0');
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

  test('adds a pod without an address when only its labels match', async () => {
    const { source } = createSourceWith(loadedGuard({ pods: ['etcd-0'], selector: {} }));
    const { clusters } = await source.read(deletion('etcd-9'));
    const [cluster] = clusters;
    expect(cluster?.endpoints.map(({ pod }) => pod)).toEqual(['etcd-0']);
    expect(cluster?.pods.map(({ name, address }) => [name, address])).toEqual([
      ['etcd-0', 'etcd-0.etcd:2379'],
      ['etcd-9', null],
    ]);
  });

  test('uses one connection to the cluster, whichever pod is reviewed', () => {
    const { connected, getCluster, source } = createSourceWith(loadedGuard({ pods: PODS }));
    expect(getCluster('etcd-0').etcd).toBe(getCluster('etcd-1').etcd);
    source.close();
    expect(connected.map(({ closed }) => closed)).toEqual([1]);
  });
});

describe('reloading the files', () => {
  test('keeps the ledger and the connections when only the policy changes', async () => {
    const { connected, getCluster } = await reload(loadedGuard({ pods: PODS, policy: { quorum: 'Warn' } }));
    const { etcd, endpoints, guard, reservations } = getCluster('etcd-1');
    await etcd.ask(endpoints, 1_000);
    expect(guard.policy.quorum).toBe('Warn');
    expect(reservations.map(({ pod, isForTarget }) => [pod, isForTarget])).toEqual([['etcd-1', true]]);
    expect(connected.map(({ closed }) => closed)).toEqual([0]);
  });

  test('keeps the ledger and reconnects when the connection settings change', async () => {
    const { connected, getCluster } = await reload(
      loadedGuard({ pods: PODS, auth: { username: 'root', password: 'new' } }),
    );
    const { etcd, endpoints, reservations } = getCluster('etcd-2');
    await etcd.ask(endpoints, 1_000);
    expect(reservations.map(({ pod, isForTarget }) => [pod, isForTarget])).toEqual([['etcd-1', false]]);
    expect(connected.map(({ closed }) => closed)).toEqual([1, 0]);
  });

  test('closes the connections of an EtcdGuard that is gone', async () => {
    const { connected, source } = await reload(loadedGuard({ name: 'other', pods: PODS }));
    expect(connected.map(({ closed }) => closed)).toEqual([1, 0]);
    expect(source.guards.map(({ guard }) => guard.name)).toEqual(['other']);
  });

  test('lets a request that began before the reload write to the same ledger', async () => {
    const { source, getCluster } = createSourceWith(loadedGuard({ pods: PODS }));
    const before = getCluster('etcd-1');
    source.replace([loadedGuard({ pods: PODS, auth: { username: 'root', password: 'new' } })]);
    expect(await before.reserve(ENTRY)).not.toBe('conflict');
    expect(getCluster('etcd-2').reservations).toHaveLength(1);
  });
});

describe('polling etcd', () => {
  test('passes the result on to onView', async () => {
    const { viewed } = await createWithReservation();
    expect(viewed).toEqual(['etcd 2']);
  });

  test('ends a reservation once its member has been silent and is healthy again', async () => {
    const made = await createWithReservation();
    made.etcd.stop('etcd-1');
    expect(await observe(made)).toBe(false);
    made.etcd.start('etcd-1');
    made.etcd.member('etcd-1').lagEntries = 5_000;
    expect(await observe(made)).toBe(false);
    made.etcd.member('etcd-1').lagEntries = 0;
    expect(await observe(made)).toBe(true);
    expect(made.getCluster('etcd-0').reservations).toEqual([]);
  });

  test('ends no reservation when this process was too busy to hear the member', async () => {
    const made = await createWithReservation();
    made.etcd.stop('etcd-1');
    made.etcd.hold = (_call, at) => {
      if (at === 'end') made.process.activeMs += 1_000;
    };
    expect(await observe(made)).toBe(false);
    expect(made.viewed).toEqual(['etcd 2', 'etcd 2']);
    made.etcd.start('etcd-1');
    expect(await observe(made)).toBe(false);
    expect(made.getCluster('etcd-0').reservations).toHaveLength(1);
  });

  test('ends no reservation when all members were silent for a moment', async () => {
    const made = await createWithReservation();
    for (const member of made.etcd.members) member.reach = 'hangs';
    expect(await observe(made)).toBe(false);
    for (const member of made.etcd.members) member.reach = 'answers';
    expect(await observe(made)).toBe(false);
    expect(made.getCluster('etcd-0').reservations).toHaveLength(1);
  });
});
