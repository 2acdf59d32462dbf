// States in which a PVC looks unused although it is needed, and in which an EtcdGuard must stay out of the way.
import { once } from 'node:events';
import { connect } from 'node:tls';
import { afterAll, beforeAll, inject, test, type TestContext } from 'vitest';
import { GARBAGE_COLLECTOR } from '../../../src/decision/callers.ts';
import {
  ALLOWED,
  DataOnlyCluster,
  getClaimPath,
  getGuardPath,
  getNamespacePath,
  POLL,
  PROTECTED,
  type Setup,
} from '../../harness/installations/data-only-cluster.ts';
import { waitUntilGone } from '../../harness/kubernetes/gone.ts';
import type { HelmEtcd } from '../../harness/workloads/helm-etcd.ts';
import { ALL_BARRIERS, installAndSettle, servesMetrics } from './setups.ts';

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.153');
});

afterAll(() => cluster?.stop());

async function install({ onTestFinished }: TestContext, setup: Setup): Promise<HelmEtcd> {
  const etcd = await installAndSettle(cluster, setup);
  onTestFinished(() => cluster.remove(etcd));
  return etcd;
}

const PASSWORDS = ['a password', 'a password and TLS'] as const;

test.concurrent.for([
  ...ALL_BARRIERS.map((barrier) => [barrier, 'Retain'] as const),
  ...PASSWORDS.map((barrier) => [barrier, 'Delete'] as const),
])(
  'a scale-down from three to one keeps all PVCs, although each pod is Ready (%s, whenScaled: %s)',
  async ([barrier, whenScaled], context) => {
    const { expect } = context;
    const etcd = await install(context, { barrier, replicas: 3, whenScaled });
    if (servesMetrics({ barrier })) {
      await expect
        .poll(() => cluster.kubectl(etcd, 'scale sts/etcd --replicas=1 --dry-run=server'), POLL)
        .toContain('denied');
      await cluster.admin.patch(getGuardPath(etcd), { spec: { suspend: true } });
    }
    await etcd.scale(1);
    await cluster.awaitNewStatus(etcd);
    await cluster.kubectl(etcd, 'delete pvc --all --wait=false');
    expect(await cluster.listIntactClaims(etcd)).toEqual(etcd.claims);
  },
);

test.concurrent.for(PASSWORDS)('the PVCs of two dead members out of three stay, with %s', async (barrier, context) => {
  const { expect } = context;
  const etcd = await install(context, { barrier, replicas: 3 });
  await etcd.getProcess('etcd-2').kill();
  await expect.poll(() => cluster.judge(getClaimPath(etcd, 'data-etcd-2')), POLL).toBe(ALLOWED);
  await etcd.getProcess('etcd-1').kill();
  await expect.poll(() => cluster.judge(getClaimPath(etcd, 'data-etcd-2')), POLL).toMatch(PROTECTED);
  await cluster.kubectl(etcd, 'delete pvc --all --wait=false');
  expect(await cluster.listIntactClaims(etcd)).toEqual(etcd.claims);
});

test.concurrent.for([false, true])(
  "the garbage collector can't take a crashed member's PVC whose owner is deleted (metrics URL: %s)",
  async (metricsUrl, context) => {
    const { expect, onTestFinished } = context;
    const { admin } = cluster;
    const etcd = await install(context, { barrier: 'client certificates', replicas: 3, metricsUrl });
    const collector = await cluster.guard.api.createClient({ user: GARBAGE_COLLECTOR });
    onTestFinished(() => collector.close());
    // It stands for an operator's custom resource.
    const configMaps = `${getNamespacePath(etcd)}/configmaps`;
    const { name, uid } = (await admin.create(configMaps, { metadata: { name: 'owner' } })).metadata;
    const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name, uid }];
    for (const claim of etcd.claims) await admin.patch(getClaimPath(etcd, claim), { metadata: { ownerReferences } });
    await admin.create(configMaps, { metadata: { name: 'unprotected', ownerReferences } });

    const claim = getClaimPath(etcd, 'data-etcd-2');
    await etcd.getProcess('etcd-2').kill();
    await expect.poll(() => cluster.judge(claim), POLL).toBe(ALLOWED);
    await admin.delete(`${configMaps}/owner`);
    await waitUntilGone(cluster, `${configMaps}/unprotected`, POLL.timeout);
    await cluster.awaitNewStatus(etcd);
    expect(await cluster.judge(claim, collector)).toMatch(PROTECTED);
    expect(await cluster.listIntactClaims(etcd)).toEqual(etcd.claims);
  },
);

test.concurrent.for([false, true])(
  'etcd logs no rejected connection from etcd-guard (metrics URL: %s)',
  async (metricsUrl, context) => {
    const { expect } = context;
    const etcd = await install(context, { barrier: 'client certificates', replicas: 1, metricsUrl });
    const readLog = () => etcd.getProcess('etcd-0').output;
    // A member's own health checks reset connections, so look only for this cause.
    const rejection = /rejected connection.*certificate/;
    await cluster.awaitNewStatus(etcd);
    await cluster.checkout.show(
      `kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard status -n ${etcd.namespace}`,
    );
    await cluster.awaitNewStatus(etcd);
    expect(readLog()).not.toMatch(rejection);

    const socket = connect({ host: etcd.getHost('etcd-0'), port: 2379, rejectUnauthorized: false }).resume();
    await once(socket, 'error');
    await expect.poll(readLog, POLL).toMatch(rejection);
  },
);

test.concurrent("an EtcdGuard does not use etcd's API without the password, although this etcd would answer", async (context) => {
  const { expect } = context;
  const etcd = await install(context, { barrier: 'a password', replicas: 3 });
  await cluster.awaitNewStatus(etcd);
  expect((await cluster.admin.get(getGuardPath(etcd))).status).not.toHaveProperty('quorumSeenTime');
});

test.concurrent.for(ALL_BARRIERS)(
  'helm uninstall finishes if the chart has an EtcdGuard that never reached etcd with %s',
  async (barrier, { expect, onTestFinished }) => {
    const guard = {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd' },
      spec: {
        selector: { matchLabels: { 'app.kubernetes.io/instance': 'etcd' } },
        members: { auth: { secretName: 'not-granted' } },
        // As init writes it. The EtcdGuard brings its namespace the label, so Deny would keep the StatefulSet.
        policy: { unknown: 'AllowUntilSeen' },
      },
    };
    const etcd = await cluster.install({ barrier, replicas: 1, extraObjects: [guard] });
    onTestFinished(() => cluster.remove(etcd));
    await cluster.awaitNewStatus(etcd);
    expect(await cluster.listRecords(etcd)).toEqual([]);
    await etcd.uninstall();
    await waitUntilGone(cluster, getGuardPath(etcd));
  },
);
