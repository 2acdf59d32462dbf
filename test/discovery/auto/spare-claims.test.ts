// Which pods count as copies of a PVC whose member has never answered.
import { describe, expect, test } from 'vitest';
import type { Json } from '../../../src/text/json.ts';
import { claimingSpec, claimObject, podObject } from '../../fakes/kubernetes-objects.ts';
import { METRICS_VERSIONS } from '../../fakes/etcd-metrics.ts';
import { SecuredEtcd } from './by-metrics/secured-etcd.ts';
import { DATA_DIR, LISTENS, LockedEtcd, PASSWORD, type Workload } from './locked-etcd.ts';

const ALL_KEPT = '0 kept, 1 kept, 2 kept';
const PEERS = '--initial-cluster=a=http://etcd-0:2380,b=http://etcd-1:2380,c=http://etcd-2:2380';
const STANDALONE = { command: ['etcd'], args: [LISTENS, DATA_DIR] };
const READY = { conditions: [{ type: 'Ready', status: 'True' }] };

async function start(workload: Workload): Promise<LockedEtcd> {
  const site = new LockedEtcd();
  site.install(workload);
  await site.settle();
  return site;
}

/** Puts a Ready pod with the members' labels and the PVC data-etcd-ORDINAL. */
function putPod({ api }: LockedEtcd, name: string, ordinal: number, options: Json, container: Json = {}): void {
  const claim = `data-etcd-${ordinal}`;
  const usual = claimingSpec(name, claim);
  const containers = [{ ...usual.containers[0], args: [LISTENS, DATA_DIR, PEERS], env: [PASSWORD], ...container }];
  if (api.find('PersistentVolumeClaim', claim) === null) api.put(claimObject(claim));
  api.put(podObject(name, { ip: `10.0.1.${ordinal}`, spec: { ...usual, containers }, status: READY, ...options }));
}

const STOPS: readonly [string, (site: LockedEtcd) => unknown][] = [
  ['crashes', (site) => site.setReady('etcd-0', false)],
  ['is gone', ({ api }) => api.remove('Pod', 'etcd-0')],
];

describe.each(STOPS)('the PVC of an only member whose pod %s is kept', (_, stop) => {
  test('after a scale-up in which each new pod has started an empty cluster', async () => {
    const site = await start({ replicas: 1, container: STANDALONE });
    site.install({ replicas: 3, container: STANDALONE });
    await site.settle();
    stop(site);
    await site.settle();
    expect(site.describeRecords()).toBe(ALL_KEPT);
  });

  test.each(METRICS_VERSIONS)('if only the metrics of etcd %s show those clusters', async (version) => {
    const container = { command: ['/scripts/start.sh'] };
    const site = new SecuredEtcd(version, { replicas: 1, container });
    await site.settle();
    site.install({ replicas: 3, container });
    for (const member of site.etcd.members) member.isAlone = true;
    await site.settle();
    site.etcd.stop('etcd-0');
    stop(site);
    await site.settle();
    expect(site.describeRecords()).toBe(ALL_KEPT);
  });

  test('if metrics that were never in use show several clusters', async () => {
    const site = new SecuredEtcd('3.6', { container: { command: ['/scripts/start.sh'] } });
    for (const member of site.etcd.members) member.isAlone = true;
    await site.settle();
    site.etcd.stop('etcd-0');
    stop(site);
    await site.settle();
    expect([site.access, site.describeRecords()]).toEqual(['none', ALL_KEPT]);
  });

  test('beside a second StatefulSet with the same labels', async () => {
    const site = await start({ replicas: 1 });
    for (const ordinal of [1, 2, 3]) putPod(site, `second-${ordinal}`, ordinal, { owner: 'second' });
    await site.settle();
    stop(site);
    await site.settle();
    expect(site.describeRecords()).toBe(`${ALL_KEPT}, 3 kept`);
  });
});

describe('a first member that has started alone, and crashes', () => {
  test.each([
    ['keeps its PVC if the new pods have bootstrapped another cluster', 'new', ALL_KEPT],
    ['has a spare PVC if the new pods have joined it', 'existing', '0 spare, 1 kept, 2 kept'],
  ])('%s', async (_, state, records) => {
    const site = await start({ replicas: 1, container: STANDALONE });
    const container = { ...STANDALONE, args: [...STANDALONE.args, PEERS, `--initial-cluster-state=${state}`] };
    for (const ordinal of [1, 2]) putPod(site, `etcd-${ordinal}`, ordinal, { owner: 'etcd' }, container);
    site.setReady('etcd-0', false);
    await site.settle();
    expect(site.describeRecords()).toBe(records);
  });
});

describe('the PVC of one dead member of three is spare', () => {
  test.each<[string, (site: LockedEtcd) => unknown]>([
    ['if the metrics answer', ({ metrics }) => (metrics.reach = 'answers')],
    [
      "beside finished Jobs with the members' labels",
      (site) => {
        const job = { owner: 'backup', ownerKind: 'Job', status: { phase: 'Succeeded' } };
        for (const ordinal of [7, 8]) putPod(site, `backup-${ordinal}`, ordinal, job, STANDALONE);
      },
    ],
    [
      'if an operator gives each pod its own owner',
      (site) => {
        for (const ordinal of [0, 1, 2])
          putPod(site, `etcd-${ordinal}`, ordinal, { owner: `member-${ordinal}`, ownerKind: 'EtcdMember' });
      },
    ],
  ])('%s', async (_, change) => {
    const site = await start({ container: { command: ['etcd'] } });
    change(site);
    site.etcd.stop('etcd-2');
    site.setReady('etcd-2', false);
    await site.settle();
    expect(site.describeRecords()).toBe('0 kept, 1 kept, 2 spare');
  });
});
