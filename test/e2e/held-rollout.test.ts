import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { createMemberRunner } from '../harness/workloads/etcd-pods.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import type { KubeObject } from '../harness/kubernetes/kube-client.ts';
import { ImagePullError } from '../harness/kubernetes/kubelet.ts';
import type { ManagedProcess } from '../harness/processes/managed-process.ts';
import { RunbookShell } from '../harness/docs/runbook-shell.ts';
import { hasMaxUnavailable } from '../harness/kubernetes/server-abilities.ts';
import { headlessService, StatefulEtcd } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/db';
const PODS = '/api/v1/namespaces/default/pods';
const EVENTS = '/api/v1/namespaces/default/events';
const PATIENT = { timeout: 90_000, interval: 500 };
/** The pods have no volume. The status shows this reason only if there is no other. */
const AT_REST = { reason: 'DataNotPersistent' };

let cluster: GuardedCluster;
let controllers: ManagedProcess;
let db: StatefulEtcd;
/** Has podManagementPolicy Parallel. The node of kv-0 can't pull the images in `missingImages`. */
let kv: StatefulEtcd;
const missingImages = new Set<string>();
/** True from Kubernetes 1.37 on. */
let replacesUnreadyFirst: boolean;
/** By this time, etcd-guard has waited long enough to report kv's rollout as held up. */
let kvReportDueMs: number;
let shell: RunbookShell;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  const { api } = cluster;
  [db, kv] = await Promise.all([StatefulEtcd.start(api, { name: 'db', firstHost: 214 }), startKv()]);
  controllers = await api.startControllerManager(['statefulset']);
  await Promise.all([db.apply(), kv.apply()]);
  replacesUnreadyFirst = await hasMaxUnavailable(api);
  shell = await RunbookShell.open(api, db.etcd, inject('program'));
  // Reconcile every second instead of every 30.
  await run('kubectl annotate etcdguard db kv etcd-guard.io/watch-until=2100-01-01T00:00:00Z');
  // Start this rollout here, so that its 30 s wait overlaps with that of db's rollout.
  await startStuckRollout();
  kvReportDueMs = Date.now() + 35_000;
}, 300_000);

afterAll(async () => {
  await shell?.close();
  await db?.stop();
  await kv?.stop();
  await cluster?.stop();
});

async function run(command: string): Promise<string> {
  const { exitCode, stdout, stderr } = await shell.run(command, '');
  if (exitCode !== 0) throw new Error(`${command}: ${stderr}`);
  return stdout;
}

function startKv(): Promise<StatefulEtcd> {
  return StatefulEtcd.start(cluster.api, {
    name: 'kv',
    firstHost: 241,
    podManagementPolicy: 'Parallel',
    claims: true,
    run: (etcd) => async (pod) => {
      if (pod.metadata.name === 'kv-0' && missingImages.has(getImage(pod))) throw new ImagePullError();
      return createMemberRunner(etcd)(pod);
    },
  });
}

function getImage({ spec }: KubeObject): string {
  return z.object({ containers: z.tuple([z.object({ image: z.string() })]) }).parse(spec).containers[0].image;
}

/** Leaves kv-0 down with the new template, and the others running with the old one. */
async function startStuckRollout(): Promise<void> {
  const { admin } = cluster.api;
  missingImages.add('etcd:test').add('etcd:missing');
  await kv.etcd.moveLeader('kv-1');
  await until('kv-0 is deleted', () => admin.delete(`${PODS}/kv-0`).then(() => true));
  await until('kv-0 is down', async () =>
    (await admin.requestText('GET', `${PODS}/kv-0`)).includes('ImagePullBackOff'),
  );
  await run('kubectl set image statefulset/kv etcd=etcd:missing');
  await until('kv-0 has the new template', async () => {
    if (getImage(await admin.get(`${PODS}/kv-0`)) === 'etcd:missing') return true;
    if (!replacesUnreadyFirst) await admin.delete(`${PODS}/kv-0`);
    return false;
  });
}

const readStatus = async () => (await cluster.api.admin.get(GUARD)).status;

test('reports a missing Service with the shipped permissions', async () => {
  await run('kubectl delete service db');
  await expect.poll(readStatus, PATIENT).toMatchObject({ reason: 'ServiceMissing', health: '3/3' });
  await cluster.api.apply(headlessService('db'));
  await expect.poll(readStatus, PATIENT).toMatchObject(AT_REST);
}, 200_000);

test("reports a rollout that is held up while etcd can't be reached, and its command makes the controller retry", async () => {
  const { admin } = cluster.api;
  const since = new Date();
  const countDenials = () => cluster.listDecisions('db-2', since).filter(({ decision }) => decision === 'deny').length;
  await admin.patch(GUARD, { spec: { members: { tls: { insecureSkipVerify: true } } } });
  await run('kubectl rollout restart statefulset db');
  // Each refusal doubles the controller's wait. After these it is at its maximum of 1,000 s.
  await until(
    'the controller has been refused 20 times',
    async () => {
      await admin.patch('/api/v1/namespaces/default/pods/db-2', {
        metadata: { annotations: { attempt: `${Date.now()}` } },
      });
      // The API server has a request reviewed twice if the pod changes meanwhile.
      return countDenials() >= 2 * 20;
    },
    { timeoutMs: 90_000 },
  );

  await expect.poll(readStatus, PATIENT).toMatchObject({ reason: 'RolloutHeldUnverifiable' });
  expect(await run('kubectl get etcdguards')).toContain('RolloutHeldUnverifiable');
  const describe = () => run('kubectl describe statefulset db');
  await expect.poll(describe, PATIENT).toMatch(/Warning +RolloutHeld .* held up at db-2: /);
  const [, retry = ''] = /RolloutHeld .*`(.+)`$/m.exec(await describe()) ?? [];

  const readRevision = () => run('kubectl get statefulset db -o jsonpath={.metadata.generation}');
  const generation = await readRevision();
  // Twice, because one retry that an early refusal has scheduled may still be due.
  for (let round = 0; round < 2; round++) {
    const askedAt = new Date();
    await run(retry);
    await cluster.waitForDecision('db-2', askedAt);
    // The command writes the time in seconds, so it changes the pod only once a second.
    await delay(1_000);
  }

  // That scheduled retry would also end the report before it is read.
  controllers.pause();
  try {
    await admin.patch(GUARD, { spec: { members: { tls: null } } });
    await expect.poll(readStatus, PATIENT).toMatchObject({ health: '3/3' });
    // If db-2 leads, a hand-off is still to come.
    expect((await readStatus())?.['reason']).toMatch(/^Rollout/);
    await run(retry);
  } finally {
    controllers.resume();
  }
  await db.waitForRollout();
  expect(await readRevision()).toBe(generation);
  await expect.poll(readStatus, PATIENT).toMatchObject(AT_REST);
}, 400_000);

test('reports a rollout beside a replaced pod that is down only if the controller asks for the next pod', async () => {
  const { admin } = cluster.api;
  const readKvStatus = async () => (await admin.get(GUARD.replace(/db$/, 'kv'))).status;
  // Nothing signals that etcd-guard has decided against a report.
  await delay(Math.max(0, kvReportDueMs - Date.now()));
  const refusals = await admin.list(`${EVENTS}?fieldSelector=involvedObject.name=kv,reason=FailedDelete`);
  expect(JSON.stringify(refusals).includes('kv-2')).toBe(!replacesUnreadyFirst);
  await expect.poll(readKvStatus, PATIENT).toMatchObject({
    health: '2/3',
    reason: replacesUnreadyFirst ? 'NotAllVotersHealthy' : 'RolloutHeldQuorumAtRisk',
  });
});

test('advises deleting a pod that lacks its image if the rollout of a working one does not get to it', async () => {
  const { admin } = cluster.api;
  await run('kubectl set image statefulset/kv etcd=etcd:fixed');
  if (!replacesUnreadyFirst) {
    const command = await until('the advice', async () => {
      const denial = await admin.delete(`${PODS}/kv-2`, { dryRun: ['All'] }).catch(String);
      return /ImagePullBackOff.*Next: if the new template fixes kv-0, delete that pod.*?\n {2}([^\n]+)/s.exec(
        denial ?? '',
      )?.[1];
    });
    await run(command);
  }
  await kv.waitForRollout();
  expect((await kv.listPods()).map(getImage)).toEqual(['etcd:fixed', 'etcd:fixed', 'etcd:fixed']);
});
