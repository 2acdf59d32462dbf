import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { PROTECTED } from '../harness/guard/admission-webhook.ts';
import { DELETION_PROTECTION, FAIL_FOR_ETCD, type AutoProtected } from '../harness/installations/auto-protected.ts';
import { buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { LATEST_RELEASE, RELEASES } from '../harness/programs/releases.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import { listPageBlocks, readBlock } from '../harness/docs/blocks.ts';
import { casesNightly, testNightly } from '../harness/runner/once.ts';
import { UpgradedCluster } from '../harness/installations/upgraded-cluster.ts';

const POLL = { timeout: 60_000, interval: 200 };
const LEADER_DENIED = /denied the request: .*\blead/;
/** Auto-protect labels the first namespace `auto`. The second is labelled `enabled`. */
const [AUTO, ENABLED] = ['shop', 'bank'];
const UPGRADE = readBlock('docs/install/upgrading.md:helm-upgrade');
const UPGRADE_AGAIN = listPageBlocks('CHANGELOG.md').find(({ name }) => name === 'upgrade-again')?.text ?? 'false';

let upgraded: UpgradedCluster;
let cluster: AutoProtected;

beforeAll(async () => {
  const program = inject('program');
  upgraded = await UpgradedCluster.start({ program, revision: RELEASES['0.1.0+2'], firstHost: 195 });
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

testNightly(
  'a rollback to the release before auto-protect, and the next upgrade, do what CHANGELOG.md says',
  async () => {
    await upgraded.runEtcd(AUTO);
    await upgraded.runEtcd(ENABLED, PROTECTED);
    for (const namespace of [AUTO, ENABLED]) {
      await expect.poll(() => tryDelete(namespace, 'etcd-0'), POLL).toMatch(LEADER_DENIED);
      await expect.poll(() => readGuard(namespace), POLL).toHaveProperty('status.quorumSeenTime');
    }
    const { spec } = await readGuard(AUTO);
    expect(spec).toHaveProperty('policy.shutdown', 'Allow');

    await upgraded.rollBack(await buildEarlierProgram(RELEASES['0.1.0+2']));
    await expect.poll(() => tryDelete(AUTO, 'etcd-0'), POLL).toBe('allowed');
    await expect.poll(() => tryDelete(ENABLED, 'etcd-1'), POLL).toContain('policy.unknown');
    await expect.poll(() => readGuard(AUTO), POLL).not.toHaveProperty('spec.policy.shutdown');
    // The field is only hidden until the next write of the object.
    await cluster.api.admin.patch(getGuardPath(AUTO), { metadata: { labels: { written: 'yes' } } });
    await cluster.api.admin.patch(getGuardPath(ENABLED), { spec: { policy: { unknown: 'Deny' } } });
    await expect.poll(() => tryDelete(ENABLED, 'etcd-1'), POLL).toBe('allowed');
    expect(await tryDelete(ENABLED, 'etcd-0')).toMatch(LEADER_DENIED);

    await upgraded.changeVersion(UPGRADE_AGAIN, inject('program'));
    await expect.poll(() => tryDelete(AUTO, 'etcd-0'), POLL).toMatch(LEADER_DENIED);
    await expect.poll(async () => (await readGuard(AUTO)).spec, POLL).toEqual(spec);
    await expect.poll(() => readGuard(ENABLED), POLL).toHaveProperty('spec.policy.shutdown', 'Allow');
  },
);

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

/** Returns what a change of version must keep of an EtcdGuard, and what it changes. */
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

/** Deletes the StatefulSet, and ends its pods as their kubelets would. */
async function deleteStatefulSet(namespace: string): Promise<void> {
  const { admin } = cluster.api;
  await admin.delete(`/apis/apps/v1/namespaces/${namespace}/statefulsets/etcd`);
  for (const { name } of upgraded.etcd.members) {
    const pod = `/api/v1/namespaces/${namespace}/pods/${name}`;
    await expect.poll(() => admin.get(pod), POLL).toHaveProperty('metadata.deletionTimestamp');
    await admin.delete(pod, { gracePeriodSeconds: 0 });
  }
}

const tryRemove = (path: string, options?: unknown) =>
  cluster.api.admin.delete(path, options).then(() => 'allowed', String);
const getClaimsPath = (namespace: string) => `/api/v1/namespaces/${namespace}/persistentvolumeclaims`;

testNightly(
  'the upgrade from the release before deletion protection, and its rollback, lose nothing and orphan no EtcdGuard',
  async () => {
    const { api } = cluster;
    const earlier = await buildEarlierProgram(RELEASES['0.2.0']);
    const chart = await upgraded.unpackChart(RELEASES['0.2.0']);
    const install = `helm upgrade etcd-guard ${chart} -n etcd-guard --reset-values --set autoProtect.enabled=true`;
    const upgrade = `${UPGRADE.trim()} --set ${DELETION_PROTECTION}`;
    const claimOwners = Array.from({ length: 3 }, () => 'PersistentVolumeClaim');
    const owners = [...claimOwners, 'StatefulSet'];
    const dryRun = { dryRun: ['All'] };
    /** One etcd stays. The others are uninstalled before and after the rollback. */
    const namespaces = ['stays', 'before', 'after'];

    await upgraded.changeVersion(install, earlier);
    for (const namespace of namespaces) await upgraded.runEtcd(namespace);
    for (const namespace of namespaces) {
      await expect
        .poll(() => readStored(namespace), POLL)
        .toMatchObject({ claims: 3, owners: ['StatefulSet'], deletionProtection: undefined });
    }
    await api.admin.patch(getGuardPath('stays'), { spec: { policy: { maxRaftLag: 77 } } });
    const { kept } = await readStored('stays');
    const isProtected = { kept, claims: 3, owners, deletionProtection: true };

    await upgraded.changeVersion(upgrade, inject('program'));
    await expect.poll(() => readStored('stays'), POLL).toEqual(isProtected);
    for (const namespace of namespaces) {
      await expect.poll(() => readStored(namespace), POLL).toMatchObject({ owners, deletionProtection: true });
    }
    await deleteStatefulSet('before');
    await expect.poll(() => readStored('before'), POLL).toMatchObject({ owners: claimOwners });
    expect(await tryRemove(getClaimsPath('before'))).toMatch(/deletion protection/i);

    await upgraded.rollBack(earlier);
    await expect.poll(() => tryDelete('stays', 'etcd-0'), POLL).toMatch(LEADER_DENIED);
    // The field is only hidden until the next write of the object.
    await api.admin.patch(getGuardPath('stays'), { metadata: { labels: { written: 'yes' } } });
    expect(await readStored('stays')).toEqual({ ...isProtected, deletionProtection: undefined });
    await deleteStatefulSet('after');
    for (const namespace of ['before', 'after']) {
      await expect.poll(() => readStored(namespace), POLL).toMatchObject({ claims: 3, owners: claimOwners });
      await expect.poll(() => tryRemove(getClaimsPath(namespace)), POLL).toBe('allowed');
      await waitUntilGone(api, getGuardPath(namespace), POLL.timeout);
    }

    await upgraded.changeVersion(upgrade, inject('program'));
    await expect.poll(() => readStored('stays'), POLL).toEqual(isProtected);
    await expect.poll(() => tryRemove('/api/v1/namespaces/stays', dryRun), POLL).toContain('has deletion protection');
  },
  300_000,
);

/** With each change of the CRD, the API server takes longer to show a new EtcdGuard to the admission policy. */
async function runProtectedEtcd(namespace: string): Promise<void> {
  await upgraded.runEtcd(namespace);
  await expect.poll(async () => (await readStored(namespace)).owners, POLL).toHaveLength(4);
  await expect
    .poll(() => tryRemove(`/api/v1/namespaces/${namespace}`, { dryRun: ['All'] }), { ...POLL, timeout: 120_000 })
    .toContain('has deletion protection');
}

const readCertificate = () => cluster.api.admin.list('/api/v1/namespaces/etcd-guard/secrets?labelSelector=!owner');

testNightly(
  'the upgrade from 0.3.0 loses nothing, nor does its rollback, which goes past a later change of values',
  async () => {
    const { admin } = cluster.api;
    const earlier = await buildEarlierProgram(RELEASES['0.3.0']);
    const chart = await upgraded.unpackChart(RELEASES['0.3.0']);
    const values = `--set autoProtect.enabled=true,${DELETION_PROTECTION}`;
    const listPolicies = () =>
      admin.requestText('GET', '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies');

    await upgraded.changeVersion(`helm upgrade etcd-guard ${chart} -n etcd-guard --reset-values ${values}`, earlier);
    await runProtectedEtcd('kept');
    const stored = await readStored('kept');
    const certificate = await readCertificate();
    expect([stored.claims, stored.deletionProtection, certificate.length]).toEqual([3, true, 1]);

    await upgraded.changeVersion(UPGRADE, inject('program'));
    await upgraded.paste(`${UPGRADE.trim()} --set ${FAIL_FOR_ETCD}`);
    await expect.poll(() => tryDelete('kept', 'etcd-0'), POLL).toMatch(LEADER_DENIED);
    expect(await readStored('kept')).toEqual(stored);
    expect(await listPolicies()).toContain('deletion-protection-or-missing-crd');

    // A member that etcd does not list, so that the earlier version finds a record with the new mark.
    await upgraded.createClaim('/api/v1/namespaces/kept', { name: 'data-etcd-3' });
    const { uid = '' } = (await admin.get(`${getClaimsPath('kept')}/data-etcd-3`)).metadata;
    const [record] = Object.values(Object((await readGuard('kept')).status?.['volumes']));
    const volumes = { [uid]: { ...Object(record), pod: 'etcd-3', claim: 'data-etcd-3', member: 'a3' } };
    await admin.patch(`${getGuardPath('kept')}/status`, { status: { volumes } });
    await expect.poll(() => readGuard('kept'), POLL).toHaveProperty(['status', 'volumes', uid, 'removed'], true);
    await expect.poll(async () => (await readStored('kept')).owners, POLL).toHaveLength(5);
    const marked = await readStored('kept');

    await upgraded.rollBack(earlier);
    expect(await listPolicies()).not.toContain('deletion-protection-or-missing-crd');
    await expect.poll(() => tryDelete('kept', 'etcd-0'), POLL).toMatch(LEADER_DENIED);
    await admin.patch(getGuardPath('kept'), { spec: { suspend: true } });
    await expect.poll(() => readGuard('kept'), POLL).toHaveProperty('status.reason', 'Suspended');
    const suspended = { ...marked.kept, spec: { ...marked.kept.spec, suspend: true } };
    expect(await readStored('kept')).toEqual({ ...marked, kept: suspended });
    expect(await readCertificate()).toEqual(certificate);
    expect(await tryRemove('/api/v1/namespaces/kept', { dryRun: ['All'] })).toContain('has deletion protection');
  },
  300_000,
);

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

test.each([...casesNightly([['0.4.1', RELEASES['0.4.1']] as const]), ['the latest release', LATEST_RELEASE] as const])(
  'the upgrade from %s, and its rollback, lose nothing',
  async (_, revision) => {
    const earlier = await buildEarlierProgram(revision);
    const chart = await upgraded.unpackChart(revision);
    const values = `--set autoProtect.enabled=true,${FAIL_FOR_ETCD},${DELETION_PROTECTION}`;
    await upgraded.changeVersion(`helm upgrade etcd-guard ${chart} -n etcd-guard --reset-values ${values}`, earlier);

    const suffix = revision.slice(0, 8);
    await expectNothingLost(`upgraded-${suffix}`, () => upgraded.changeVersion(UPGRADE, inject('program')));
    await expectNothingLost(`rolled-back-${suffix}`, () => upgraded.rollBack(earlier));
    expect(await readStored(`upgraded-${suffix}`)).toMatchObject({ claims: 3, deletionProtection: true });
  },
);
