import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { CHART } from '../../scripts/chart/files.ts';
import { parseTrialRecord } from '../../src/kubernetes/guards/trial-record.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { runCommand } from '../harness/guard/command-line.ts';
import { DELETION_PROTECTION, FAIL_FOR_ETCD, startChartReplica } from '../harness/installations/auto-protected.ts';
import { GUARD_USER } from '../harness/installations/guarded-cluster.ts';
import { UpgradedCluster } from '../harness/installations/upgraded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { RELEASES } from '../harness/programs/releases.ts';

const POLL = { timeout: 60_000, interval: 300 };
const TIMEOUT_MS = 300_000;
const VALUES = `--set mode=audit,autoProtect.enabled=true,${FAIL_FOR_ETCD},${DELETION_PROTECTION}`;
const UPGRADE = readBlock('docs/install/upgrading.md:helm-upgrade');
const JOB = 'system:serviceaccount:shop:cleanup';
const program = inject('program');

let upgraded: UpgradedCluster;
let api: KubeApiserver;
let earlier: { readonly program: string; readonly chart: string };
/** The version whose record has no `operations`. */
let totalsOnly: typeof earlier;

beforeAll(async () => {
  upgraded = await UpgradedCluster.start({ program, revision: RELEASES['0.5.0'], flags: VALUES, firstHost: 210 });
  ({ api } = upgraded.cluster);
  earlier = {
    program: await buildEarlierProgram(RELEASES['0.5.0']),
    chart: await upgraded.unpackChart(RELEASES['0.5.0']),
  };
  totalsOnly = {
    program: await buildEarlierProgram(RELEASES['0.6.0']),
    chart: await upgraded.unpackChart(RELEASES['0.6.0']),
  };
}, TIMEOUT_MS);

afterAll(async () => {
  await upgraded?.stop();
});

const getGuardPath = (namespace: string) => `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards/etcd`;
const readGuard = (namespace: string) => api.admin.get(getGuardPath(namespace));
const readRecord = async (namespace: string) => parseTrialRecord(await readGuard(namespace));
const runStatus = async (...args: string[]) =>
  (await runCommand(['status', ...args], { KUBECONFIG: api.kubeconfig })).stdout;

async function readReport(namespace: string, ...args: string[]): Promise<unknown> {
  return JSON.parse(await runStatus('-n', namespace, '-o', 'json', ...args)).items[0].trial;
}

async function pasteKubectl(command: string): Promise<string> {
  const { exitCode, stdout, stderr } = await api.kubectl(...command.trim().replaceAll("'", '').split(' ').slice(1));
  expect({ exitCode, stderr }).toMatchObject({ exitCode: 0 });
  return stdout;
}

/** Installs a chart in audit mode, and runs a program with it and a new etcd. */
async function startTrial(namespace: string, version: typeof earlier): Promise<void> {
  const install = `helm upgrade etcd-guard ${version.chart} -n etcd-guard --reset-values ${VALUES}`;
  await upgraded.changeVersion(install, version.program);
  await upgraded.runEtcd(namespace);
  await expect.poll(() => readGuard(namespace), POLL).toHaveProperty('metadata.ownerReferences.length', 4);
  await awaitReviews(namespace);
}

/** In audit mode, the API server silently skips a webhook that it can't call yet. */
async function awaitReviews(namespace: string): Promise<void> {
  const dryRun = async () => (await api.kubectl('delete', 'pod/etcd-0', '-n', namespace, '--dry-run=server')).stderr;
  await expect.poll(dryRun, POLL).toContain('would deny this request (LeaderProtected)');
}

/** Creates a PDB that rejects each eviction after etcd-guard has reviewed it, so that the pod stays. */
async function forbidEvictions(namespace: string): Promise<void> {
  await api.apply({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'etcd', namespace },
    spec: { maxUnavailable: 0, selector: {} },
  });
  // Until a PDB has been observed, kubectl silently retries its rejections for 100 s.
  const path = `/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets/etcd/status`;
  await api.admin.patch(path, { status: { observedGeneration: 1 } });
}

async function evictInVain(namespace: string, name: string): Promise<void> {
  await forbidEvictions(namespace);
  const eviction = api.admin.create(`/api/v1/namespaces/${namespace}/pods/${name}/eviction`, { metadata: { name } });
  await expect(eviction).rejects.toThrow('disruption budget');
}

/** Runs kubectl as a user who may do anything. */
function kubectlAs(user: string, command: string) {
  return api.kubectl(...command.split(' '), `--as=${user}`, '--as-group=system:masters');
}

/** Deletes etcd-0 as this user, and starts it again as its controller and kubelet would. */
async function replaceLeader(namespace: string, user: string): Promise<void> {
  const { stderr } = await kubectlAs(user, `delete pod etcd-0 -n ${namespace} --wait=false`);
  expect(stderr).toContain('would deny this request (LeaderProtected)');
  await api.admin.delete(`/api/v1/namespaces/${namespace}/pods/etcd-0`, { gracePeriodSeconds: 0 });
  const set = await api.admin.get(`/apis/apps/v1/namespaces/${namespace}/statefulsets/etcd`);
  await upgraded.cluster.runPod(set, 0, upgraded.etcd.member('etcd-0').host);
  await awaitReviews(namespace);
}

/** Drains etcd-0 from its node as this user, until the drain gives up at the PDB. */
async function drainLeaderInVain(namespace: string, user: string): Promise<void> {
  await forbidEvictions(namespace);
  await api.apply({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'node-0' } });
  // The pods of the other tests are on that node too.
  await api.admin.patch(`/api/v1/namespaces/${namespace}/pods/etcd-0`, { metadata: { labels: { drain: namespace } } });
  const { stderr } = await kubectlAs(user, `drain node-0 --pod-selector=drain=${namespace} --timeout=3s`);
  expect(stderr).toContain('disruption budget');
}

/** Makes enforcing deny each eviction of the leader, instead of transferring leadership. */
async function forbidTransfers(namespace: string): Promise<void> {
  await api.admin.patch(getGuardPath(namespace), { spec: { policy: { handOff: [] } } });
}

/** Returns the REQUEST, COUNT and CALLERS of each row that `status -A` prints for LeaderProtected. */
async function readRows(namespace: string): Promise<readonly string[]> {
  const report = (await runStatus('-A'))
    .split('\n\n')
    .find((block) => block.startsWith(`${namespace}/etcd: The trial`));
  const rows = (report ?? '').matchAll(/^deny \(LeaderProtected\) +(\w+) +(\d+) +\S+Z +pod\/etcd-0 +(.*)$/gm);
  return Array.from(rows, (row) => row.slice(1).join(' '));
}

/** Makes the running version write the status, by a change of the spec. */
async function rewriteStatus(namespace: string): Promise<void> {
  await api.admin.patch(getGuardPath(namespace), { spec: { policy: { maxRaftLag: 76 } } });
  const { metadata } = await api.admin.patch(getGuardPath(namespace), { spec: { policy: { maxRaftLag: 77 } } });
  const { generation } = z.object({ generation: z.number() }).parse(metadata);
  await expect.poll(() => readGuard(namespace), POLL).toHaveProperty('status.observedGeneration', generation);
}

const CHANGING_FIELDS = /^(managedFields|resourceVersion|(observedG|g)eneration|lastCheckTime|raftIndex|lag|message)$/;

/** Returns all that is stored besides the trial, once the running version has written the status. */
async function readStored(namespace: string): Promise<unknown> {
  await rewriteStatus(namespace);
  const stored = {
    guard: await readGuard(namespace),
    namespace: await api.admin.get(`/api/v1/namespaces/${namespace}`),
    certificate: await api.admin.list('/api/v1/namespaces/etcd-guard/secrets?labelSelector=!owner'),
  };
  return JSON.parse(JSON.stringify(stored), (key, value) =>
    key === 'trial' || CHANGING_FIELDS.test(key) ? undefined : value,
  );
}

/** Returns the fields of the record that 0.6.0 knows, except for those that a restart changes. */
async function readTotals(namespace: string): Promise<unknown> {
  return JSON.parse(JSON.stringify(await readRecord(namespace)), (key, value) =>
    ['operations', 'renewTime', 'gaps'].includes(key) ? undefined : value,
  );
}

/** Checks that a change of version keeps all that 0.6.0 stores, and that the trial continues. */
async function expectKeptBy(namespace: string, changeVersion: () => Promise<void>): Promise<void> {
  const before = [await readStored(namespace), await readTotals(namespace)];
  await changeVersion();
  await awaitReviews(namespace);
  expect([await readStored(namespace), await readTotals(namespace)]).toEqual(before);
  expect(await readReport(namespace)).toMatchObject({ state: 'Recording' });
}

/** Counts the requests for single EtcdGuards, as the API server sees them. */
async function countRequests(verb: 'GET' | 'PUT'): Promise<number> {
  const series = new RegExp(`^apiserver_request_total.*resource="etcdguards".*verb="${verb}"`);
  const lines = (await api.admin.requestText('GET', '/metrics')).split('\n').filter((line) => series.test(line));
  return lines.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

// The tests that count writes come first, because the API server counts those of all EtcdGuards.

test(
  'with the CRD of 0.5.0, the report says that there is no record, and nothing is written in a loop',
  async () => {
    await startTrial('old-crd', { ...earlier, program });
    await api.admin.delete('/api/v1/namespaces/old-crd/pods/etcd-0');
    await expect.poll(() => readGuard('old-crd'), POLL).toHaveProperty('status.healthyVoters', 2);
    expect(await readReport('old-crd')).toMatchObject({ state: 'NotRecorded', record: null });
    expect(await runStatus('-A')).toContain('old-crd/etcd: There is no record of this trial');

    // The annotation causes a reconcile every second, which begins with a GET.
    const watchUntil = (time: string | null) =>
      api.admin.patch(getGuardPath('old-crd'), { metadata: { annotations: { 'etcd-guard.io/watch-until': time } } });
    await watchUntil('2100-01-01T00:00:00Z');
    const [reads, writes] = [await countRequests('GET'), await countRequests('PUT')];
    await expect.poll(() => countRequests('GET'), { ...POLL, interval: 2_000 }).toBeGreaterThan(reads + 12);
    expect(writes).toBeGreaterThan(0);
    expect((await countRequests('PUT')) - writes).toBeLessThanOrEqual(2);
    await watchUntil(null);
  },
  TIMEOUT_MS,
);

test(
  'with the CRD of 0.6.0, the requests are of an unknown kind, and retries are neither counted nor written',
  async () => {
    await startTrial('pruned', { ...totalsOnly, program });
    await forbidTransfers('pruned');
    await replaceLeader('pruned', JOB);
    await evictInVain('pruned', 'etcd-0');
    await expect.poll(() => readRows('pruned'), POLL).toEqual(['unknown 2 kubernetes-admin']);

    const writes = await countRequests('PUT');
    let retries = 0;
    const retry = () => evictInVain('pruned', 'etcd-0').then(() => (retries += 1));
    // The recorder may write every 2 s.
    await expect.poll(retry, { ...POLL, interval: 2_500 }).toBe(10);
    // The recorder may renew a time, and the Lease holder the status of each of the two EtcdGuards.
    expect((await countRequests('PUT')) - writes).toBeLessThanOrEqual(3);
    expect(await readRows('pruned')).toEqual(['unknown 2 kubernetes-admin']);
  },
  TIMEOUT_MS,
);

test(
  '0.5.0 in audit mode upgrades and rolls back, and keeps all that it stored',
  async () => {
    await startTrial('kept', earlier);
    await evictInVain('kept', 'etcd-1');
    const stored = await readStored('kept');
    expect(stored).toMatchObject({
      guard: { status: { mode: 'Audit', disruptedPods: expect.any(Object), volumes: expect.any(Object) } },
      certificate: { length: 1 },
    });
    expect(await readReport('kept')).toMatchObject({ state: 'NotRecorded' });

    await upgraded.changeVersion(UPGRADE, program);
    await awaitReviews('kept');
    await evictInVain('kept', 'etcd-2');
    await expect.poll(() => readRecord('kept'), POLL).toMatchObject({ wouldDeny: [{ reason: 'QuorumAtRisk' }] });
    expect(await readStored('kept')).toEqual(stored);

    await upgraded.rollBack(earlier.program);
    expect(await readStored('kept')).toEqual(stored);
    await awaitReviews('kept');
    expect(await readReport('kept')).toMatchObject({ state: 'NotRecorded' });
  },
  TIMEOUT_MS,
);

test(
  '0.5.0 keeps the record if the new CRD stays, and its time is reported as a gap',
  async () => {
    await startTrial('gap', { chart: CHART, program });
    await evictInVain('gap', 'etcd-0');
    await upgraded.changeVersion('', earlier.program);
    await rewriteStatus('gap');
    const record = { wouldTransfer: { count: 1 } };
    expect(await readReport('gap')).toMatchObject({ state: 'Interrupted', record });
    await upgraded.changeVersion('', program);
    await expect
      .poll(() => readReport('gap'), POLL)
      .toMatchObject({ state: 'Recording', record: { ...record, gaps: { length: 1 } } });
  },
  TIMEOUT_MS,
);

test(
  'the report and the Events have each request once, and the report outlasts the replica and the trial',
  async () => {
    await startTrial('shop', { chart: CHART, program });
    expect(await runStatus('-A')).toMatch(/shop\/etcd: The trial has recorded no would-be denials .* since 2/);
    await api.admin.delete('/api/v1/namespaces/shop/persistentvolumeclaims/data-etcd-1');
    await api.admin.patch('/apis/apps/v1/namespaces/shop/statefulsets/etcd/scale', { spec: { replicas: 1 } });
    await api.admin.delete('/api/v1/namespaces/shop/pods/etcd-0');
    await upgraded.cluster.stopReplica();

    const wouldDeny = [
      { kind: 'PersistentVolumeClaim', lastObject: 'data-etcd-1', count: 1 },
      { kind: 'StatefulSet', lastObject: 'etcd', count: 1 },
      { kind: 'Pod', lastObject: 'etcd-0', count: 1, reason: 'LeaderProtected' },
    ];
    expect(await readReport('shop')).toMatchObject({ record: { wouldDeny } });
    const events = await pasteKubectl(readBlock('docs/install/audit-mode.md:events'));
    const objects = Array.from(events.matchAll(/^shop .* WouldDeny +(\S+)/gm), ([, object = '']) => object);
    expect(objects.toSorted()).toEqual(['persistentvolumeclaim/data-etcd-1', 'pod/etcd-0', 'statefulset/etcd']);

    await upgraded.changeVersion(readBlock('docs/install/audit-mode.md:enforce', { CHART }), program);
    await expect.poll(() => readReport('shop'), POLL).toMatchObject({ state: 'Ended', record: { wouldDeny } });
    expect(await readReport('shop', '--via=webhook')).toEqual(await readReport('shop'));
    expect(await runStatus('-A')).toMatch(/^deny \(LeaderProtected\) +deletion +1 +\S+Z +pod\/etcd-0 +\S+$/m);

    expect(await runStatus('-A')).toMatch(/^deny \(\w+\) +update +1 +\S+Z +statefulset\/etcd +\S+$/m);
    expect(await runStatus('-A')).toMatch(
      /^deny \(\w+\) +deletion +1 +\S+Z +persistentvolumeclaim\/data-etcd-1 +\S+$/m,
    );

    await pasteKubectl(readBlock('docs/install/audit-mode.md:remove-report', { NAME: 'etcd', NS: 'shop' }));
    await rewriteStatus('shop');
    expect(await readReport('shop')).toBeUndefined();
  },
  TIMEOUT_MS,
);

test(
  "a job's deletion and a later drain that would be denied for the same reason have a row each",
  async () => {
    await startTrial('callers', { chart: CHART, program });
    await replaceLeader('callers', JOB);
    // Another drain has reserved a follower, so etcd can't spare the leader even after a transfer.
    await evictInVain('callers', 'etcd-1');
    await drainLeaderInVain('callers', 'alice');
    await expect.poll(() => readRows('callers'), POLL).toEqual([`deletion 1 ${JOB}`, 'eviction 1 alice']);
    expect(await readRecord('callers')).toMatchObject({
      wouldDeny: [{ kind: 'Pod', reason: 'LeaderProtected', count: 2, lastCaller: 'alice' }],
    });
  },
  TIMEOUT_MS,
);

test(
  'a trial of 0.6.0 continues through the upgrade and the rollback, which loses only the operations',
  async () => {
    await startTrial('running', totalsOnly);
    await forbidTransfers('running');
    await replaceLeader('running', JOB);
    await expect.poll(() => readRows('running'), POLL).toEqual([`unknown 1 ${JOB}`]);

    await expectKeptBy('running', () => upgraded.changeVersion(UPGRADE, program));
    await replaceLeader('running', 'alice');
    await expect.poll(() => readRows('running'), POLL).toEqual([`unknown 1 ${JOB}`, 'deletion 1 alice']);

    // An old replica with the new CRD, as during the rollout.
    await expectKeptBy('running', () => upgraded.changeVersion('', totalsOnly.program));
    await replaceLeader('running', 'bob');
    await expect.poll(() => readRows('running'), POLL).toEqual([`unknown 2 ${JOB}, bob`, 'deletion 1 alice']);
    await expectKeptBy('running', () => upgraded.changeVersion('', program));
    await drainLeaderInVain('running', 'carol');
    await expect
      .poll(() => readRows('running'), POLL)
      .toEqual([`unknown 2 ${JOB}, bob`, 'deletion 1 alice', 'eviction 1 carol']);

    await expectKeptBy('running', () => upgraded.rollBack(totalsOnly.program));
    await expect.poll(() => readRows('running'), POLL).toEqual(['unknown 4 carol']);
    await expectKeptBy('running', () => upgraded.changeVersion(UPGRADE, program));
    await expect.poll(() => readRows('running'), POLL).toEqual(['unknown 4 carol']);
  },
  TIMEOUT_MS,
);

test(
  'the dry run before the switch reveals an unreachable webhook, which the record does not',
  async ({ onTestFinished }) => {
    await startTrial('blind', { chart: CHART, program });
    const command = readBlock('docs/install/audit-mode.md:dry-run', { NS: 'blind' }).trim();
    const dryRun = () => api.kubectl(...command.split(' ').slice(1));
    expect((await dryRun()).stderr).toContain('would deny this request (LeaderProtected)');

    // This replica is no endpoint of the Service.
    await upgraded.cluster.stopReplica();
    const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
    const replica = await startChartReplica({ api, program, kubeconfig, logLevel: 'info' });
    onTestFinished(async () => void (await replica.process.stop()));
    expect(await dryRun()).toMatchObject({ exitCode: 0, stderr: '' });
    await api.admin.delete('/api/v1/namespaces/blind/pods/etcd-0');
    await rewriteStatus('blind');
    expect(await readReport('blind')).toMatchObject({
      state: 'Recording',
      message: expect.stringContaining('no would-be denials'),
      note: expect.stringContaining("can't reach the webhook"),
    });
  },
  TIMEOUT_MS,
);
