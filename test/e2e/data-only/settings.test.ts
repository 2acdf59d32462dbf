// The installations that keep nothing of an etcd cluster which etcd-guard can't log in to. The tests run in sequence.
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import { parse } from 'yaml';
import { NO_DELETION_PROTECTION } from '../../harness/installations/auto-protected.ts';
import {
  ALLOWED,
  DataOnlyCluster,
  getClaimPath,
  getGuardPath,
  getNamespacePath,
  listDataPaths,
  POLL,
  withTitles,
  type Setup,
} from '../../harness/installations/data-only-cluster.ts';
import { waitUntilGone } from '../../harness/kubernetes/gone.ts';
import { readEarlierFile } from '../../harness/programs/earlier-program.ts';
import { RELEASES } from '../../harness/programs/releases.ts';
import type { HelmEtcd } from '../../harness/workloads/helm-etcd.ts';
import { ALL_SETUPS, awaitMetrics, installAndSettle } from './setups.ts';

const CASES = withTitles(ALL_SETUPS);
const SAYS_KEPT = /keeps (only the data|data-etcd-0)/;
const CRD = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions/etcdguards.etcd-guard.io';
const IN_POD = 'kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard';

let cluster: DataOnlyCluster;
const etcds = new Map<Setup, HelmEtcd>();

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.155');
});

afterAll(() => cluster?.stop());

function getEtcd(setup: Setup): HelmEtcd {
  const etcd = etcds.get(setup);
  if (etcd === undefined) throw new Error('it is not installed');
  return etcd;
}

const readEvents = (etcd: HelmEtcd) => cluster.kubectl(etcd, 'get events');

/** Returns the Events, the EtcdGuard with its status, and the output of `status`. */
function readReports(etcd: HelmEtcd): Promise<string[]> {
  return Promise.all([
    readEvents(etcd),
    cluster.admin.requestText('GET', getGuardPath(etcd)),
    cluster.checkout.show(`${IN_POD} status -n ${etcd.namespace}`),
  ]);
}

/** Gives the installed CRD the schema of this manifest, as whoever manages the CRD separately would. */
async function replaceSchema(manifest: string): Promise<void> {
  const { spec }: { spec: unknown } = parse(manifest);
  await cluster.admin.patch(CRD, { spec });
}

describe('with the CRD of 0.10.0, which rejects a record without member', () => {
  let etcd: HelmEtcd;

  afterAll(() => cluster.remove(etcd));

  test('nothing is kept, and nothing says otherwise', async ({ expect }) => {
    await replaceSchema(await readEarlierFile('deploy/webhook/10-crd.yaml', RELEASES['0.10.0']));
    etcd = await cluster.install({ barrier: 'a password and TLS', replicas: 1 });
    await expect.poll(() => readEvents(etcd), POLL).toContain('NeedsSecrets');
    await expect.poll(() => cluster.guard.log, POLL).toMatch(/member: Required value/);

    expect(await cluster.judgeData(etcd)).toEqual([ALLOWED, ALLOWED]);
    for (const report of await readReports(etcd)) expect(report).not.toMatch(SAYS_KEPT);
  });

  test("today's CRD brings the protection, and each report says so", async ({ expect }) => {
    await replaceSchema(await cluster.checkout.read('deploy/webhook/10-crd.yaml'));
    await cluster.awaitProtection(etcd);
    await expect.poll(() => readReports(etcd), POLL).toEqual(Array(3).fill(expect.stringMatching(SAYS_KEPT)));
  });
});

describe('mode=audit', () => {
  beforeAll(async () => {
    await Promise.all(ALL_SETUPS.map(async (setup) => etcds.set(setup, await installAndSettle(cluster, setup))));
    await cluster.guard.install('mode=audit');
  });

  test.for(CASES)('denies nothing of %s, and warns', async ([, setup], { expect }) => {
    const etcd = getEtcd(setup);
    await cluster.awaitNewStatus(etcd);
    for (const path of [...listDataPaths(etcd), getGuardPath(etcd)]) {
      await expect.poll(() => cluster.judge(path), POLL).toBe(ALLOWED);
      expect(await cluster.admin.tryDelete(path)).toContain('would deny this request (DeletionProtected)');
    }
    for (const pod of etcd.pods) expect(await cluster.judge(`${getNamespacePath(etcd)}/pods/${pod}`)).toBe(ALLOWED);
  });
});

describe('autoProtect.deletionProtection=false', () => {
  beforeAll(() => cluster.guard.install(NO_DELETION_PROTECTION));

  test.concurrent.for(CASES)('lets a teardown of %s finish', async ([, setup], { expect }) => {
    const etcd = getEtcd(setup);
    const off = { spec: { policy: { deletionProtection: false } } };
    await expect.poll(() => cluster.admin.get(getGuardPath(etcd)), POLL).toMatchObject(off);
    await expect.poll(() => cluster.judgeData(etcd), POLL).toEqual(listDataPaths(etcd).map(() => ALLOWED));

    await etcd.uninstall();
    for (const claim of etcd.claims) await cluster.admin.delete(getClaimPath(etcd, claim));
    await waitUntilGone(cluster, getGuardPath(etcd), POLL.timeout);
  });

  test.concurrent.for(['a password and TLS', 'client certificates'] as const)(
    'gives a new etcd cluster with %s no EtcdGuard',
    async (barrier, { expect }) => {
      const etcd = await cluster.install({ barrier, replicas: 1 });
      await expect.poll(() => readEvents(etcd), POLL).toMatch(/NeedsSecrets .* This etcd is not protected/);
      expect(await cluster.kubectl(etcd, 'get etcdguards -o name')).toBe('');
      expect(await cluster.judgeData(etcd)).toEqual([ALLOWED, ALLOWED]);
    },
  );

  test.concurrent.for<Setup>([
    { barrier: 'a password', replicas: 3 },
    { barrier: 'client certificates', replicas: 3, metricsUrl: true },
  ])(
    'protects the leader of a new etcd cluster with $barrier by its metrics, and not its data',
    async (setup, { expect }) => {
      const etcd = await cluster.install(setup);
      await awaitMetrics(cluster, etcd);
      const judgePods = () =>
        Promise.all(etcd.pods.map((pod) => cluster.judge(`${getNamespacePath(etcd)}/pods/${pod}`)));
      await expect.poll(judgePods, POLL).toContainEqual(expect.stringContaining('Reason: LeaderProtected'));
      expect(await cluster.judgeData(etcd)).toEqual(listDataPaths(etcd).map(() => ALLOWED));
    },
  );
});
