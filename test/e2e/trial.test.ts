import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { CHART } from '../../scripts/chart/files.ts';
import { parseTrialRecord } from '../../src/kubernetes/guards/trial-record.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { runCommand } from '../harness/guard/command-line.ts';
import { startChartReplica } from '../harness/installations/auto-protected.ts';
import { GUARD_USER } from '../harness/installations/guarded-cluster.ts';
import { UpgradedCluster } from '../harness/installations/upgraded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { LATEST_RELEASE } from '../harness/programs/releases.ts';

const POLL = { timeout: 60_000, interval: 300 };
const TIMEOUT_MS = 300_000;
const UPGRADE = readBlock('docs/install/upgrading.md:helm-upgrade');
const JOB = 'system:serviceaccount:shop:cleanup';
const program = inject('program');

let upgraded: UpgradedCluster;
let api: KubeApiserver;

beforeAll(async () => {
  upgraded = await UpgradedCluster.start({ program, firstHost: 210 });
  ({ api } = upgraded.cluster);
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
async function startTrial(namespace: string, version = { chart: CHART, program }): Promise<void> {
  const install = `helm upgrade etcd-guard ${version.chart} -n etcd-guard --reset-values --set mode=audit`;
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

/** Returns the record, except for the fields that a restart changes. */
async function readLastingRecord(namespace: string): Promise<unknown> {
  return JSON.parse(JSON.stringify(await readRecord(namespace)), (key, value) =>
    ['renewTime', 'gaps'].includes(key) ? undefined : value,
  );
}

/** Checks that a change of version keeps all that is stored, and that the trial continues. */
async function expectKeptBy(namespace: string, changeVersion: () => Promise<void>): Promise<void> {
  const before = [await readStored(namespace), await readLastingRecord(namespace)];
  await changeVersion();
  await awaitReviews(namespace);
  expect([await readStored(namespace), await readLastingRecord(namespace)]).toEqual(before);
  expect(await readReport(namespace)).toMatchObject({ state: 'Recording' });
}

test(
  'the report and the Events have each request once, and the report outlasts the replica and the trial',
  async () => {
    await startTrial('shop');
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
    await startTrial('callers');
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
  'a trial of the latest release continues through the upgrade and the rollback',
  async () => {
    const released = {
      program: await buildEarlierProgram(LATEST_RELEASE),
      chart: await upgraded.unpackReleasedChart(),
    };
    await startTrial('running', released);
    await replaceLeader('running', JOB);
    await expect.poll(() => readRows('running'), POLL).toEqual([`deletion 1 ${JOB}`]);

    await expectKeptBy('running', () => upgraded.changeVersion(UPGRADE, program));
    await replaceLeader('running', 'alice');
    await expect.poll(() => readRows('running'), POLL).toEqual([`deletion 2 ${JOB}, alice`]);
    await expectKeptBy('running', () => upgraded.rollBack(released.program));
  },
  TIMEOUT_MS,
);

test(
  'the dry run before the switch reveals an unreachable webhook, which the record does not',
  async ({ onTestFinished }) => {
    await startTrial('blind');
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
