import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { z } from 'zod';
import type { AutoProtected } from '../harness/installations/auto-protected.ts';
import { buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { LATEST_RELEASE } from '../harness/programs/releases.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { UpgradedCluster } from '../harness/installations/upgraded-cluster.ts';

const POLL = { timeout: 60_000, interval: 200 };
const UPGRADE = readBlock('docs/install/upgrading.md:helm-upgrade');

let upgraded: UpgradedCluster;
let cluster: AutoProtected;

beforeAll(async () => {
  const program = inject('program');
  upgraded = await UpgradedCluster.start({ program, firstHost: 195 });
  ({ cluster } = upgraded);
});

afterAll(async () => {
  await upgraded?.stop();
});

const getGuardPath = (namespace: string) => `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards/etcd`;
const readGuard = (namespace: string) => cluster.api.admin.get(getGuardPath(namespace));

/** Returns `allowed` or the denial of a dry run. */
function tryDelete(namespace: string, pod: string): Promise<string> {
  const path = `/api/v1/namespaces/${namespace}/pods/${pod}`;
  return cluster.api.admin.delete(path, { dryRun: ['All'] }).then(() => 'allowed', String);
}

const storedSchema = z.object({
  metadata: z.object({
    uid: z.string(),
    ownerReferences: z.array(z.object({ kind: z.string() })).default([]),
  }),
  spec: z.looseObject({ policy: z.looseObject({ deletionProtection: z.boolean().optional() }) }),
  status: z.object({
    quorumSeenTime: z.string(),
    // Omits the raft index, which keeps changing.
    volumes: z.record(z.string(), z.object({ claim: z.string(), member: z.string() })),
  }),
});

/** Returns what a change of version must keep of an EtcdGuard. */
async function readStored(namespace: string) {
  const { metadata, spec, status } = storedSchema.parse(await readGuard(namespace));
  const { deletionProtection, ...policy } = spec.policy;
  return {
    kept: { uid: metadata.uid, spec: { ...spec, policy }, status },
    claims: Object.keys(status.volumes).length,
    owners: metadata.ownerReferences.map(({ kind }) => kind).toSorted(),
    deletionProtection,
  };
}

const tryRemove = (path: string, options?: unknown) =>
  cluster.api.admin.delete(path, options).then(() => 'allowed', String);

/** With each change of the CRD, the API server takes longer to show a new EtcdGuard to the admission policy. */
async function runProtectedEtcd(namespace: string): Promise<void> {
  await upgraded.runEtcd(namespace);
  await expect.poll(async () => (await readStored(namespace)).owners, POLL).toHaveLength(4);
  await expect
    .poll(() => tryRemove(`/api/v1/namespaces/${namespace}`, { dryRun: ['All'] }), { ...POLL, timeout: 120_000 })
    .toContain('has deletion protection');
}

const readCertificate = () => cluster.api.admin.list('/api/v1/namespaces/etcd-guard/secrets?labelSelector=!owner');

const readReservations = async (namespace: string) => (await readGuard(namespace)).status?.['disruptedPods'];

/** Leaves a reservation of etcd-1, by an eviction that etcd-guard allows and a PDB then refuses. */
async function reserveFollower(namespace: string): Promise<unknown> {
  const { admin } = cluster.api;
  const metadata = { name: 'etcd-1' };
  const spec = { maxUnavailable: 0, selector: {} };
  await admin.create(`/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets`, { metadata, spec });
  const evict = () => admin.create(`/api/v1/namespaces/${namespace}/pods/etcd-1/eviction`, { metadata }).catch(String);
  await expect.poll(evict, POLL).toContain("violate the pod's disruption budget");
  const reservations = await readReservations(namespace);
  expect(Object.values(Object(reservations))).toMatchObject([{ pod: 'etcd-1' }]);
  return reservations;
}

/** Creates an etcd, changes etcd-guard's version, and checks that the stored state is kept and still applies. */
async function expectNothingLost(namespace: string, changeVersion: () => Promise<void>): Promise<void> {
  await runProtectedEtcd(namespace);
  const [stored, certificate] = [await readStored(namespace), await readCertificate()];
  expect([stored.claims, stored.deletionProtection, certificate.length]).toEqual([3, true, 1]);
  const reservations = await reserveFollower(namespace);

  await changeVersion();
  await expect.poll(() => tryDelete(namespace, 'etcd-2'), POLL).toMatch(/denied the request: .*etcd-1/s);
  // Makes this version write the status.
  await cluster.api.admin.patch(getGuardPath(namespace), { spec: { suspend: true } });
  await expect.poll(() => readGuard(namespace), POLL).toHaveProperty('status.reason', 'Suspended');
  const kept = { ...stored.kept, spec: { ...stored.kept.spec, suspend: true } };
  expect(await readStored(namespace)).toEqual({ ...stored, kept });
  expect(await readReservations(namespace)).toEqual(reservations);
  expect(await readCertificate()).toEqual(certificate);
  expect(await tryRemove(`/api/v1/namespaces/${namespace}`, { dryRun: ['All'] })).toContain('has deletion protection');
}

test('the upgrade from the latest release, and its rollback, lose nothing', async () => {
  const released = await buildEarlierProgram(LATEST_RELEASE);
  const chart = await upgraded.unpackReleasedChart();
  await upgraded.changeVersion(`helm upgrade etcd-guard ${chart} -n etcd-guard --reset-values`, released);

  await expectNothingLost('upgraded', () => upgraded.changeVersion(UPGRADE, inject('program')));
  await expectNothingLost('rolled-back', () => upgraded.rollBack(released));
  expect(await readStored('upgraded')).toMatchObject({ claims: 3, deletionProtection: true });
});
