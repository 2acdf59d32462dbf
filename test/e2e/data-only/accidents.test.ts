// The chart without values keeps the data of etcd clusters that etcd-guard can't log in to. The tests run in sequence.
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import {
  DataOnlyCluster,
  findPrintedCommand,
  getNamespacePath,
  POLL,
  PROTECTED,
} from '../../harness/installations/data-only-cluster.ts';
import { waitUntilGone } from '../../harness/kubernetes/gone.ts';
import type { Barrier } from '../../harness/workloads/helm-etcd-chart.ts';
import type { HelmEtcd } from '../../harness/workloads/helm-etcd.ts';
import { ALL_BARRIERS, installAndSettle } from './setups.ts';

let cluster: DataOnlyCluster;
let etcds: readonly HelmEtcd[];

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.151');
  etcds = await Promise.all(ALL_BARRIERS.map((barrier) => installAndSettle(cluster, { barrier, replicas: 3 })));
});

afterAll(() => cluster?.stop());

function getEtcd(barrier: Barrier): HelmEtcd {
  const etcd = etcds.find((one) => one.barrier === barrier);
  if (etcd === undefined) throw new Error(`no etcd has ${barrier}`);
  return etcd;
}

/** Tries to delete the PVCs, the EtcdGuard and the namespace. Returns how many were denied, and the PVCs that stay. */
async function deleteEverything(etcd: HelmEtcd) {
  const output = await cluster.kubectl(etcd, 'delete pvc,etcdguards --all --wait=false');
  const ofNamespace = await cluster.admin.delete(getNamespacePath(etcd)).then(() => '', String);
  const denials = `${output}\n${ofNamespace}`.split('\n').filter((line) => PROTECTED.test(line));
  return { denials: denials.length, claims: await cluster.listIntactClaims(etcd) };
}

/** The others need the label: for the webhooks, or because a NetworkPolicy may admit etcd-guard only with it. */
const WITHOUT_LABEL: readonly Barrier[] = ['a password and TLS', 'client certificates'];
const NOTHING_DELETED = { denials: 5, claims: ['data-etcd-0', 'data-etcd-1', 'data-etcd-2'] };

describe('while etcd and etcd-guard run', () => {
  test.concurrent.for(ALL_BARRIERS)('the namespace and the PVCs of etcd with %s stay', async (barrier, { expect }) => {
    const etcd = getEtcd(barrier);
    await expect.poll(() => cluster.judgeData(etcd), POLL).toEqual(Array(4).fill(expect.stringMatching(PROTECTED)));
    expect(await deleteEverything(etcd)).toEqual(NOTHING_DELETED);
  });
});

describe('after helm uninstall', () => {
  test.concurrent.for(ALL_BARRIERS)(
    'they stay with %s, and a new release has the data',
    async (barrier, { expect }) => {
      const etcd = getEtcd(barrier);
      await etcd.uninstall();
      expect(await deleteEverything(etcd)).toEqual(NOTHING_DELETED);
      await cluster.awaitNewStatus(etcd);
      expect(await deleteEverything(etcd)).toEqual(NOTHING_DELETED);

      await etcd.install();
      expect(await etcd.hasData()).toBe(true);
      await cluster.awaitNewStatus(etcd);
      await cluster.awaitProtection(etcd);
    },
  );
});

describe('while etcd-guard is down', () => {
  beforeAll(() => cluster.guard.stopReplica());

  test.concurrent.for(ALL_BARRIERS)('the namespace and the PVCs of etcd with %s stay', async (barrier, { expect }) => {
    expect(await deleteEverything(getEtcd(barrier))).toEqual(NOTHING_DELETED);
  });

  test.for(WITHOUT_LABEL)(
    'the namespace of etcd with %s has no label, so its members and its other pods can be evicted',
    async (barrier, { expect }) => {
      const etcd = getEtcd(barrier);
      const namespace = getNamespacePath(etcd);
      const spec = { nodeName: 'elsewhere', containers: [{ name: 'postgres', image: 'postgres:test' }] };
      await cluster.admin.create(`${namespace}/pods`, { metadata: { name: 'postgres-0' }, spec });
      await cluster.admin.patch(`${namespace}/pods/postgres-0/status`, { status: { phase: 'Succeeded' } });

      expect((await cluster.admin.get(namespace)).metadata.labels).not.toHaveProperty(['etcd-guard.io/protect']);
      for (const name of [...etcd.pods, 'postgres-0']) {
        const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
        const answer = await cluster.admin.requestText('POST', `${namespace}/pods/${name}/eviction`, eviction);
        expect(answer).toContain('"status":"Success"');
      }
      await etcd.awaitRollout();
    },
  );

  test.concurrent.for(ALL_BARRIERS)('they also stay after helm uninstall, with %s', async (barrier, { expect }) => {
    const etcd = getEtcd(barrier);
    // In a labelled namespace, the deletion of the pods waits for etcd-guard.
    await etcd.uninstall({ wait: WITHOUT_LABEL.includes(barrier) });
    expect(await deleteEverything(etcd)).toEqual(NOTHING_DELETED);
  });
});

describe('when etcd-guard is back', () => {
  beforeAll(() => cluster.guard.startReplica());

  test.concurrent.for(ALL_BARRIERS)(
    'each member of a new release has the data, with %s',
    async (barrier, { expect }) => {
      const etcd = getEtcd(barrier);
      await etcd.awaitPodsGone();
      await etcd.install();
      expect(await Promise.all(etcd.pods.map((pod) => etcd.hasData(pod)))).toEqual([true, true, true]);
    },
  );
});

describe('to delete the data on purpose', () => {
  test.concurrent.for(ALL_BARRIERS)(
    'the printed command lets the namespace go, with %s',
    async (barrier, { expect }) => {
      const etcd = getEtcd(barrier);
      const denial = await cluster.kubectl(etcd, `delete namespace ${etcd.namespace} --wait=false`);
      await cluster.checkout.paste(findPrintedCommand(denial, 'kubectl patch etcdguard'));
      await expect
        .poll(() => cluster.kubectl(etcd, `delete namespace ${etcd.namespace} --wait=false`), POLL)
        .toContain(`"${etcd.namespace}" deleted`);
      await waitUntilGone(cluster, getNamespacePath(etcd), POLL.timeout);
    },
  );
});
