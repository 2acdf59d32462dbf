import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { bindClaim, CLAIMS } from '../harness/kubernetes/claims.ts';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { etcdPod, waitUntilReady } from '../harness/workloads/etcd-pods.ts';
import { objectDeleteReview } from '../harness/guard/guard-process.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { startKubelet, type KubeletOptions } from '../harness/kubernetes/kubelet.ts';
import { findFreePort, startResettingListener } from '../harness/network/loopback.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { allocateAddresses, createCommandRunner } from '../harness/kubernetes/pod-processes.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { StatefulEtcd, statefulSet } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

// Messages name the real cause, and give advice that fits it. Here real processes and connections produce the causes.

const PODS = '/api/v1/namespaces/default/pods';
const STATEFUL_SETS = '/apis/apps/v1/namespaces/default/statefulsets';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const PATIENT = { timeout: 30_000, interval: 200 };
/** A single member can't lose an election, so a short timeout only speeds up its start. */
const ALONE = { members: 1, electionTimeoutMs: 250, heartbeatMs: 50 };
const BREAK_GLASS = { metadata: { annotations: { 'etcd-guard.io/break-glass': 'as advised' } } };

const statusSchema = z.object({
  conditions: z.array(z.object({ type: z.string(), reason: z.string(), message: z.string() })),
});

let cluster: GuardedCluster;
let api: KubeApiserver;
/** The API server keeps PVCs in an etcd of their own, so that only their reads hang while it is paused. */
let claimStore: EtcdCluster;
let db: StatefulEtcd;

beforeAll(async () => {
  claimStore = await startEtcdCluster(ALONE);
  const apiArgs = [`--etcd-servers-overrides=/persistentvolumeclaims#${claimStore.endpoints.join()}`];
  cluster = await GuardedCluster.start(inject('program'), { apiArgs });
  ({ api } = cluster);
  await cluster.registerFrom('60-webhook.yaml');
  const guard = { policy: { shutdown: 'Allow' } };
  [db] = await Promise.all([
    StatefulEtcd.start(api, { name: 'db', firstHost: 231, claims: true, podManagementPolicy: 'Parallel', guard }),
    api.startControllerManager(['statefulset']),
  ]);
  await db.apply();
  for (const claim of await api.admin.list(CLAIMS)) await bindClaim(api, claim);
});

afterAll(async () => {
  await db?.stop();
  await cluster?.stop();
  await claimStore?.stop();
});

/** Returns "allowed", or the denial of a dry run. */
function tryDelete(pod: string): Promise<string> {
  return api.admin.delete(`${PODS}/${pod}`, { dryRun: ['All'] }).then(() => 'allowed', String);
}

function applyGuard(name: string, policy: object = {}): Promise<void> {
  return api.apply({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace: 'default' },
    spec: { selector: { matchLabels: { app: name } }, policy },
  });
}

async function startNode(nodeName: string, run: KubeletOptions['run']): Promise<void> {
  const kubelet = await startKubelet({ api, nodeName, run });
  onTestFinished(() => kubelet.stop());
}

/** Creates a pod on the node of this name, and an EtcdGuard for it. */
async function protectPod(name: string, port: number, { isPending = false } = {}): Promise<void> {
  await api.apply(etcdPod({ name, port }, { nodeName: name, labels: { app: name } }));
  // A status that says "no address yet" would keep that message for 30 s.
  if (!isPending) await until('an address', async () => (await api.admin.get(`${PODS}/${name}`)).status?.['podIP']);
  await applyGuard(name, { unknown: 'AllowUntilSeen' });
}

/** Returns the reason and the message of the EtcdGuard's condition InForce. */
async function readInForce(name: string): Promise<string> {
  const { conditions } = statusSchema.parse((await api.admin.get(`${GUARDS}/${name}`)).status);
  const { reason, message } = conditions.find(({ type }) => type === 'InForce') ?? {};
  return `${reason}: ${message}`;
}

describe('a new EtcdGuard that is not in force', () => {
  test('says that nobody answers if a service mesh resets the connection', async () => {
    const mesh = await startResettingListener();
    onTestFinished(() => mesh.close());
    await startNode('meshed', async () => ({ podIP: mesh.host, stop: async () => undefined }));
    await protectPod('meshed', mesh.port);
    await expect.poll(() => readInForce('meshed'), PATIENT).toMatch(/^NotInForceNoAnswer: .*meshed: connection reset/);
  });

  test('says that nobody answers if the pod has no address', async () => {
    await protectPod('pending', 2379, { isPending: true });
    await expect.poll(() => readInForce('pending'), PATIENT).toMatch(/^NotInForceNoAnswer: .*pending: .*no address/);
  });

  test('says that nobody answers if etcd has crashed', async () => {
    await startNode('crashed', async () => {
      const etcd = await ManagedProcess.start(requireBinary('etcd'), ['--no-such-flag']);
      return { podIP: '127.0.0.234', exit: etcd.exit, stop: (graceMs) => etcd.stop(graceMs) };
    });
    await protectPod('crashed', await findFreePort('127.0.0.234'));
    await expect.poll(() => readInForce('crashed'), PATIENT).toMatch(/^NotInForceNoAnswer: .*crashed: .*exit/);
  });

  test('says how to opt out if etcd listens on loopback only', async () => {
    const embedded = await startEtcdCluster(ALONE);
    onTestFinished(() => embedded.stop());
    await startNode('embedded', async () => ({ podIP: '127.0.0.235', stop: async () => undefined }));
    await protectPod('embedded', embedded.member('etcd-0').port);
    await expect
      .poll(() => readInForce('embedded'), PATIENT)
      .toMatch(/^NotInForceConnectionRefused: .*loopback.*etcd-guard.io\/protect=disabled/);
  });
});

/** A StatefulSet of one member that lists no peers. */
function buildLoneSet(name: string, env: readonly object[]): unknown {
  const args = ['listen', 'advertise'].map((verb) => `--${verb}-client-urls=http://0.0.0.0:2379`);
  const spec = {
    nodeName: name,
    containers: [
      {
        name: 'etcd',
        image: 'etcd:test',
        args: [...args, '--data-dir=/data/etcd'],
        env,
        volumeMounts: [{ name: 'data', mountPath: '/data' }],
      },
    ],
  };
  return statefulSet({ name, claims: true }, { replicas: 1, port: 2379, spec });
}

test('advises restarting an only voter that runs with --force-new-cluster before members are added', async () => {
  await startNode('forced', createCommandRunner(api, { getAddress: allocateAddresses('127.0.41') }));
  await applyGuard('forced');
  await api.apply(buildLoneSet('forced', [{ name: 'ETCD_FORCE_NEW_CLUSTER', value: 'true' }]));
  await waitUntilReady(api, `${PODS}/forced-0`);

  const since = new Date();
  await api.admin.patch(`${STATEFUL_SETS}/forced`, buildLoneSet('forced', []));
  expect(await cluster.waitForDecision('forced-0', since)).toMatchObject({ decision: 'deny' });
  expect(await tryDelete('forced-0')).toMatch(/Next: add no members yet: .*--force-new-cluster.*restart the pod first/);

  // The annotation also makes the controller retry. The new pod has neither the annotation nor the variable.
  await api.admin.patch(`${PODS}/forced-0`, BREAK_GLASS);
  await expect.poll(() => tryDelete('forced-0'), PATIENT).toContain('Next: add members until there are three');
});

test.each([
  ['guarded', '127.0.42'],
  ['unguarded', '127.0.43'],
])('a scale from one member to three clusters can be taken back, %s', async (name, network) => {
  await startNode(name, createCommandRunner(api, { getAddress: allocateAddresses(network) }));
  if (name === 'guarded') await applyGuard(name, { quorum: 'Warn' });
  const env = [{ name: 'ETCD_INITIAL_CLUSTER_TOKEN', value: '$(POD_NAME)' }];
  await api.apply(buildLoneSet(name, env));
  const scale = (replicas: number) => api.admin.patch(`${STATEFUL_SETS}/${name}/scale`, { spec: { replicas } });
  await scale(3);
  await waitUntilReady(api, `${PODS}/${name}-2`);
  const warn = async () => (await api.kubectl('delete', 'pod', `${name}-2`, '--dry-run=server')).stderr;
  if (name === 'guarded') await until('three clusters', async () => (await warn()).includes('a cluster of its own'));

  await scale(1);
  await expect.poll(() => api.admin.list(`${PODS}?labelSelector=app%3D${name}`), PATIENT).toHaveLength(1);
});

/** Sends the review of the object's deletion while the API server hangs, and returns the response. */
async function reviewWhileApiHangs(path: string, webhook: string) {
  const review = objectDeleteReview(await api.admin.get(path));
  api.process.pause();
  return cluster.replicas[0].review(review, '?timeout=300ms', webhook).finally(() => api.process.resume());
}

describe('a review that runs out of time', () => {
  test('allows the change of a StatefulSet, and does not say that it has refused it', async () => {
    expect(await reviewWhileApiHangs(`${STATEFUL_SETS}/db`, '/statefulsets')).toMatchObject({
      allowed: true,
      warnings: [expect.stringMatching(/has not checked this change: no answer from the API server/)],
    });
  });

  test("does not say that a StatefulSet's PVCs are being deleted if it could not read them", async () => {
    claimStore.pauseMember('etcd-0');
    onTestFinished(() => claimStore.resumeMember('etcd-0'));
    const { exitCode, stderr } = await api.kubectl('scale', 'statefulset', 'db', '--replicas=0', '--dry-run=server');
    expect(exitCode).toBe(0);
    expect(stderr).toMatch(/could not read the PVCs of db-0, db-1, db-2/);
    expect(stderr).not.toContain('being deleted');
  });

  test('denies the deletion of a PVC, and advises a retry', async () => {
    const claim = `${CLAIMS}/data-db-0`;
    await api.admin.patch(claim, { metadata: { labels: { 'app.kubernetes.io/name': 'etcd' } } });
    // The review and its request to the API server time out in the same millisecond, and either may be first.
    const readDenial = async () => (await reviewWhileApiHangs(claim, '/claims')).status?.message;
    await expect.poll(readDenial, { ...PATIENT, interval: 10 }).toMatch(/ran out of time: .* Next: retry\./);
  });
});

test('advises break-glass on one pod if all pods run, but none is Ready or answers', async () => {
  const status = { conditions: [{ type: 'Ready', status: 'False' }] };
  await until('a quorum was seen', async () => (await api.admin.get(`${GUARDS}/db`)).status?.['voters']);
  for (const { name } of db.etcd.members) {
    db.etcd.pauseMember(name);
    // The stand-in kubelet runs no probes.
    await api.admin.merge(`${PODS}/${name}/status`, { status });
  }
  expect(await tryDelete('db-0')).toMatch(/Next: no pod is Ready.*Override \(its data stays\)/s);
  await api.admin.patch(`${PODS}/db-0`, BREAK_GLASS);
  expect(await tryDelete('db-0')).toBe('allowed');
});
