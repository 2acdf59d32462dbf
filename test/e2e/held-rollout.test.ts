import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { deleteReview } from '../harness/guard-process.ts';
import { GuardedCluster } from '../harness/guarded-cluster.ts';
import { RunbookShell } from '../harness/runbook-shell.ts';
import { headlessService, StatefulEtcd } from '../harness/stateful-etcd.ts';
import { until } from '../harness/until.ts';

const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/db';
const PATIENT = { timeout: 90_000, interval: 500 };
/** The pods have no volume, which any other reason outranks. */
const AT_REST = { reason: 'DataNotPersistent' };

let cluster: GuardedCluster;
let db: StatefulEtcd;
let shell: RunbookShell;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  const { api } = cluster;
  db = await StatefulEtcd.start(api, { name: 'db', firstHost: 214 });
  await api.startControllerManager(['statefulset']);
  await db.apply();
  shell = await RunbookShell.open(api, db.etcd, inject('program'));
  // Reconcile every second instead of every 30.
  await run('kubectl annotate etcdguard db etcd-guard.io/watch-until=2100-01-01T00:00:00Z');
}, 300_000);

afterAll(async () => {
  await shell?.close();
  await db?.stop();
  await cluster?.stop();
});

async function run(command: string): Promise<string> {
  const { exitCode, stdout, stderr } = await shell.run(command, '');
  if (exitCode !== 0) throw new Error(`${command}: ${stderr}`);
  return stdout;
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
      return countDenials() >= 20;
    },
    { timeoutMs: 90_000 },
  );

  await expect.poll(readStatus, PATIENT).toMatchObject({ reason: 'RolloutHeldUnverifiable' });
  expect(await run('kubectl get etcdguards')).toContain('RolloutHeldUnverifiable');
  const describe = () => run('kubectl describe statefulset db');
  await expect.poll(describe, PATIENT).toMatch(/Warning +RolloutHeld .* held up at db-2: /);
  const [, retry = ''] = /RolloutHeld .*`(.+)`$/m.exec(await describe()) ?? [];

  await admin.patch(GUARD, { spec: { members: { tls: null } } });
  await expect.poll(readStatus, PATIENT).toMatchObject({ health: '3/3' });
  // If db-2 leads, a hand-off is still to come.
  expect((await readStatus())?.['reason']).toMatch(/^Rollout/);
  const readRevision = () => run('kubectl get statefulset db -o jsonpath={.metadata.generation}');
  const generation = await readRevision();
  await run(retry);
  await db.waitForRollout();
  expect(await readRevision()).toBe(generation);
  await expect.poll(readStatus, PATIENT).toMatchObject(AT_REST);
}, 400_000);

test('shows the denials of all replicas with the command from docs/metrics.md', async () => {
  const page = readFileSync(new URL('../../docs/metrics.md', import.meta.url), 'utf8');
  const [, command = ''] = /## Denials without Prometheus.*?```sh\n(.*?)```/s.exec(page) ?? [];
  const { name } = await db.etcd.waitForLeader();
  const { metadata } = await cluster.api.admin.get(`/api/v1/namespaces/default/pods/${name}`);
  // Each replica denies once. The API server would send all reviews to the same one.
  const review = deleteReview(name, { metadata });
  for (const replica of cluster.replicas) expect(await replica.review(review)).toMatchObject({ allowed: false });
  // The replicas run in no pods. Their addresses stand for pod names, and exec runs on this machine.
  const addresses = cluster.replicas.map(({ url }) => new URL(url).host);
  const kubectl = `kubectl() { if [ "$1" = get ]; then echo ${addresses.join(' ')}; else "$NODE" "$7" "\${8/127.0.0.1:8080/$4}"; fi; }`;
  const lines = (await run(`${kubectl}\n${command}`)).split('\n');
  const samples = await Promise.all(cluster.replicas.map((replica) => replica.readSamples('etcdguard_denials_total')));
  const counts = samples.flatMap((series) => Object.values(series)).filter((count) => count > 0);
  expect(lines.map((line) => Number(line.split(' ').at(-1)))).toEqual(counts);
  const ofLeader = lines.filter((line) => /denials_total\{.*reason="LeaderProtected"/.test(line));
  expect(ofLeader.map((line) => line.split(' ')[0])).toEqual(addresses);
});
