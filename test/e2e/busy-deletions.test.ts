import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { LASTING_LEADER } from '../harness/etcd/etcd-cluster.ts';
import { PROTECTED } from '../harness/guard/admission-webhook.ts';
import { deleteReview, type GuardProcess } from '../harness/guard/guard-process.ts';
import { GuardedCluster, readShippedWebhooks, type GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import { bindClaim, CLAIM_PROTECTION, CLAIMS } from '../harness/kubernetes/claims.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { until } from '../harness/processes/until.ts';
import { StatefulEtcd } from '../harness/workloads/stateful-etcd.ts';

const KUBE_SYSTEM = 'system:serviceaccount:kube-system:';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
/** A request of the API server waits for half of this. */
const TIMEOUT_SECONDS = 6;
/**
 * These wait up to 4 s for a member that hangs, so a replica starts at most 120 a second, however fast the machine is.
 * That leaves more than 3 s of them in the queue.
 */
const QUEUE_LENGTH = 900;
/** All at once would overflow the listen queue of 511, and some connections would fail on a loaded machine. */
const CONNECTIONS_AT_ONCE = 150;
const WAIT = { timeoutMs: 60_000 };

describe('after a deletion was denied as Busy', () => {
  let cluster: GuardedCluster;
  let api: KubeApiserver;
  let replica: GuardProcess;
  let hanging: GuardedEtcd;
  let db: StatefulEtcd;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    ({ api } = cluster);
    [replica] = cluster.replicas;
    const shipped = await readShippedWebhooks('60-webhook.yaml', Number(replica.https.split(':')[1]), replica.ca);
    await api.apply({
      ...shipped,
      webhooks: shipped.webhooks.map((one) => ({ ...one, timeoutSeconds: TIMEOUT_SECONDS })),
    });
    await api.startControllerManager(['statefulset', 'garbagecollector', 'namespace', CLAIM_PROTECTION]);
    hanging = await cluster.addEtcd({ ...LASTING_LEADER, name: 'hanging', firstHost: 101 });
    const guard = { policy: { shutdown: 'Allow', handOff: ['Controllers'] } };
    db = await StatefulEtcd.start(api, { name: 'db', firstHost: 104, claims: true, guard });
    await db.apply();
    for (const claim of await api.admin.list(CLAIMS)) await bindClaim(api, claim);
    await Promise.all([waitForStatus(hanging.guardPath), waitForStatus(`${GUARDS}/db`)]);
    await hanging.etcd.moveLeader('hanging-0');
    hanging.etcd.pauseMember('hanging-2');
  });

  afterAll(async () => {
    await db?.stop();
    await cluster?.stop();
  });

  async function waitForStatus(path: string): Promise<void> {
    await until(
      `${path} names its members`,
      async () => (await api.admin.get(path)).status?.['health'] === '3/3',
      WAIT,
    );
  }

  /** Keeps the queue of deletions full during the action, with requests that may wait longer than the API server's. */
  async function whileBusy<T>(action: () => Promise<T>): Promise<T> {
    const review = deleteReview('hanging-1', { dryRun: true, metadata: { labels: { app: 'hanging' } } });
    const ended = new AbortController();
    const keepDeleting = async (): Promise<void> => {
      while (!ended.signal.aborted) await replica.post(review, '?timeout=30s');
    };
    const flood: Promise<void>[] = [];
    const haveArrived = async (): Promise<boolean> =>
      Math.max(...Object.values(await replica.readSamples('etcdguard_admission_requests_in_flight'))) >
      flood.length * 0.9;
    try {
      while (flood.length < QUEUE_LENGTH) {
        flood.push(...Array.from({ length: CONNECTIONS_AT_ONCE }, keepDeleting));
        await until(`${flood.length} deletions have arrived`, haveArrived, WAIT);
      }
      return await action();
    } finally {
      ended.abort();
      await Promise.all(flood);
    }
  }

  async function waitForBusy(field: 'pod' | 'claim' | 'user', value: string): Promise<void> {
    const isLogged = (): boolean =>
      replica.log.some((line) => line['msg'] === 'too busy to review a deletion' && line[field] === value);
    await until(`${value} is turned away`, isLogged, WAIT);
  }

  test('kubectl retries, and gets the verdicts on a pod and a PVC; a StatefulSet never waits', async () => {
    await db.etcd.moveLeader('db-0');
    const { pod, claim, scaleDown } = await whileBusy(async () => {
      const deletions = { pod: api.kubectl('delete', 'pod', 'db-0'), claim: api.kubectl('delete', 'pvc', 'data-db-1') };
      await waitForBusy('pod', 'db-0');
      await waitForBusy('claim', 'data-db-1');
      return { ...deletions, scaleDown: await api.kubectl('scale', 'statefulset/db', '--replicas=1') };
    });
    expect((await pod).stderr).toMatch(/\(Forbidden\).*Reason: LeaderProtected/s);
    expect((await claim).stderr).toMatch(/\(Forbidden\).*Reason: DataInUse/s);
    expect(scaleDown.stderr).toContain('Reason: QuorumAtRisk');
  });

  test('a rollout finishes', async () => {
    const listUids = async () => (await db.listPods()).map(({ metadata }) => metadata.uid);
    const before = await listUids();
    await whileBusy(async () => {
      await api.kubectl('rollout', 'restart', 'statefulset/db');
      await waitForBusy('user', `${KUBE_SYSTEM}statefulset-controller`);
    });
    await db.waitForRollout();
    expect((await listUids()).map((uid) => before.includes(uid))).toEqual([false, false, false]);
  });

  test('a cascading deletion finishes', async () => {
    await waitForStatus(`${GUARDS}/db`);
    await whileBusy(async () => {
      await api.kubectl('delete', 'statefulset/db', '--cascade=foreground', '--wait=false');
      await waitForBusy('user', `${KUBE_SYSTEM}generic-garbage-collector`);
    });
    await waitUntilGone(api, '/apis/apps/v1/namespaces/default/statefulsets/db', WAIT.timeoutMs);
    expect(await db.listPods()).toEqual([]);
  });

  test("a namespace's deletion finishes", async () => {
    const namespace = 'doomed';
    await api.admin.create('/api/v1/namespaces', { metadata: { name: namespace, labels: PROTECTED } });
    await waitForStatus((await cluster.addEtcd({ name: 'etcd', firstHost: 107, namespace })).guardPath);
    await whileBusy(async () => {
      await api.kubectl('delete', 'namespace', namespace, '--wait=false');
      await waitForBusy('user', `${KUBE_SYSTEM}namespace-controller`);
    });
    await waitUntilGone(api, `/api/v1/namespaces/${namespace}`, WAIT.timeoutMs);
    expect(await api.admin.list(`/api/v1/namespaces/${namespace}/pods`)).toEqual([]);
  });
});
