// Everyday operations work as before on an etcd cluster that etcd-guard can't log in to.
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import {
  ALLOWED,
  DataOnlyCluster,
  findPrintedCommand,
  getClaimPath,
  getGuardPath,
  POLL,
  PROTECTED,
  withTitles,
  type Setup,
} from '../../harness/installations/data-only-cluster.ts';
import { waitUntilGone } from '../../harness/kubernetes/gone.ts';
import type { KubeClient } from '../../harness/kubernetes/kube-client.ts';
import { findLoginEtcd } from '../../harness/programs/login-etcd.ts';
import type { HelmEtcd } from '../../harness/workloads/helm-etcd.ts';
import { ALL_BARRIERS, ALL_SETUPS, awaitMetrics, installAndSettle, servesMetrics } from './setups.ts';

const IN_ORDER = { concurrent: false };
const REPLACEMENTS = [
  ['a user', 'etcd-1'],
  ['an operator', 'etcd-2'],
] as const;

let cluster: DataOnlyCluster;
let operator: KubeClient;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.152');
  const user = 'system:serviceaccount:operators:etcd-operator';
  await cluster.checkout.paste(`kubectl create clusterrolebinding operator --clusterrole=cluster-admin --user=${user}`);
  operator = await cluster.guard.api.createClient({ user });
});

afterAll(async () => {
  operator?.close();
  await cluster?.stop();
});

const readUid = async (path: string) => (await cluster.admin.get(path)).metadata.uid ?? '';

/** Waits until the members run again after a disruption, and their PVCs are protected. */
async function awaitReturn(etcd: HelmEtcd): Promise<void> {
  await etcd.awaitRollout();
  await cluster.awaitNewStatus(etcd);
  await cluster.awaitProtection(etcd);
  if (servesMetrics(etcd)) await awaitMetrics(cluster, etcd);
}

describe.concurrent.each(withTitles(ALL_SETUPS))('%s', (_, setup) => {
  /** By the metrics, the members of a cluster that can spare one are deleted one at a time. */
  const isPaced = servesMetrics(setup) && setup.replicas > 1;
  let etcd: HelmEtcd;

  beforeAll(async () => {
    etcd = await installAndSettle(cluster, setup);
  });

  afterAll(() => cluster.remove(etcd));

  test(`a drain evicts each member ${isPaced ? 'in turn' : 'at the first attempt'}`, IN_ORDER, async ({ expect }) => {
    const output = await cluster.kubectl(etcd, `drain ${etcd.nodeName} --timeout=2m`);
    expect(output).toContain(`node/${etcd.nodeName} drained`);
    expect(/error/i.test(output), output).toBe(isPaced);
    await awaitReturn(etcd);
    expect(await etcd.hasData()).toBe(true);
  });

  // With a password, the first etcd would answer without it, and the second would not. If the EtcdGuard had connected
  // to the first, it would stop this rollout.
  test('a rollout finishes, also to an etcd that requires a login', IN_ORDER, async ({ expect }) => {
    await etcd.install({ state: 'existing', binaries: await findLoginEtcd() });
    if (!isPaced)
      expect(await cluster.kubectl(etcd, 'get events --field-selector=reason=FailedDelete -o name')).toBe('');
    expect((await cluster.admin.get(getGuardPath(etcd))).status).not.toHaveProperty('quorumSeenTime');
  });

  test('helm uninstall finishes, and a new release starts on the kept PVCs', IN_ORDER, async ({ expect }) => {
    await awaitReturn(etcd);
    await etcd.uninstall();
    await cluster.awaitNewStatus(etcd);
    for (const verdict of await cluster.judgeData(etcd)) expect(verdict).toMatch(PROTECTED);

    await etcd.install();
    expect(await etcd.hasData()).toBe(true);
    await awaitReturn(etcd);
  });

  test('opting out ends the protection, and opting in brings it back', IN_ORDER, async ({ expect }) => {
    await cluster.kubectl(etcd, 'label statefulset etcd etcd-guard.io/protect=disabled');
    await waitUntilGone(cluster, getGuardPath(etcd), POLL.timeout);
    const ofNamespace = setup.hasNeighbour ? expect.stringContaining('/neighbour, ') : ALLOWED;
    await expect.poll(() => cluster.judgeData(etcd), POLL).toEqual([ofNamespace, ...etcd.claims.map(() => ALLOWED)]);

    await cluster.kubectl(etcd, 'label statefulset etcd etcd-guard.io/protect-');
    await cluster.awaitProtection(etcd);
    if (servesMetrics(setup)) await awaitMetrics(cluster, etcd);
  });

  test.for(setup.replicas > 1 ? REPLACEMENTS : [])(
    "%s can delete a dead member's PVC",
    IN_ORDER,
    async ([caller, pod], { expect }) => {
      const client = caller === 'a user' ? cluster.admin : operator;
      const claim = getClaimPath(etcd, `data-${pod}`);
      await etcd.getProcess(pod).kill();
      await expect.poll(() => cluster.judge(claim, client), POLL).toBe(ALLOWED);
      expect(await cluster.judge(getClaimPath(etcd, 'data-etcd-0'), client)).toMatch(PROTECTED);
      await etcd.removeMember(pod);
      await client.delete(claim);

      await etcd.rejoin(pod);
      expect(await etcd.hasData(pod)).toBe(true);
      const volumes = { [await readUid(claim)]: { pod } };
      await expect.poll(() => cluster.admin.get(getGuardPath(etcd)), POLL).toMatchObject({ status: { volumes } });
      await cluster.awaitProtection(etcd);
    },
  );

  test('once every member is dead, a PVC needs the printed override', IN_ORDER, async ({ expect }) => {
    const claim = getClaimPath(etcd, 'data-etcd-0');
    await Promise.all(etcd.pods.map((pod) => etcd.getProcess(pod).kill()));
    const listPods = () => cluster.kubectl(etcd, `get pods ${etcd.pods.join(' ')}`);
    await expect.poll(listPods, POLL).not.toContain(' 1/1 ');
    await cluster.awaitNewStatus(etcd);
    const denial = await cluster.judge(claim, operator);
    expect(denial).toMatch(PROTECTED);

    await cluster.checkout.paste(findPrintedCommand(denial, 'kubectl annotate'));
    expect([await cluster.judge(claim), await cluster.judge(claim, operator)]).toEqual([ALLOWED, ALLOWED]);
    await cluster.admin.patch(claim, { metadata: { annotations: null } });
  });

  test('after the printed command, a teardown leaves no PVC and no EtcdGuard', IN_ORDER, async ({ expect }) => {
    await etcd.uninstall();
    const denial = await cluster.judge(getClaimPath(etcd, 'data-etcd-0'));
    await cluster.checkout.paste(findPrintedCommand(denial, 'kubectl patch etcdguard'));
    const deleteClaims = () => cluster.kubectl(etcd, `delete pvc ${etcd.claims.join(' ')} --ignore-not-found`);
    await expect.poll(deleteClaims, POLL).not.toContain('Error');
    expect(await cluster.listIntactClaims(etcd)).toEqual([]);
    await waitUntilGone(cluster, getGuardPath(etcd), POLL.timeout);
  });
});

const LARGE_SETUPS: readonly Setup[] = [
  ...ALL_BARRIERS.map((barrier) => ({ barrier, replicas: 5 })),
  { barrier: 'a password', replicas: 5, hasNeighbour: true },
];

describe.each(['Retain', 'Delete'] as const)('a scale-down to three with whenScaled: %s', (whenScaled) => {
  test.concurrent.for(withTitles(LARGE_SETUPS))('frees two PVCs of %s', async ([, setup], context) => {
    const { expect, onTestFinished } = context;
    const etcd = await installAndSettle(cluster, { ...setup, whenScaled });
    onTestFinished(() => cluster.remove(etcd));
    const [kept, freed] = [etcd.claims.slice(0, 3), etcd.claims.slice(3)];

    for (const pod of ['etcd-4', 'etcd-3']) await etcd.removeMember(pod);
    await etcd.scale(3);
    for (const claim of freed.map((name) => getClaimPath(etcd, name))) {
      if (whenScaled === 'Retain') await expect.poll(() => cluster.admin.delete(claim), POLL).toBeUndefined();
      await waitUntilGone(cluster, claim, POLL.timeout);
    }
    await cluster.awaitRecords(etcd, kept);
    for (const claim of kept) expect(await cluster.judge(getClaimPath(etcd, claim))).toMatch(PROTECTED);
    expect(await etcd.hasData()).toBe(true);
  });
});
