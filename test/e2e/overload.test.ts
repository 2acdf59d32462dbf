import { expect, inject, onTestFinished, test } from 'vitest';
import { createEtcd, createOtherPod } from '../../bench/tenants.ts';
import { LASTING_LEADER, startEtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { deleteReview } from '../harness/guard/guard-process.ts';
import { AutoProtected } from '../harness/installations/auto-protected.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import { findFreePort } from '../harness/network/loopback.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const HOSTS = ['127.0.0.231', '127.0.0.232', '127.0.0.233'];
/** Most of these wait for a seat and then for a member that hangs. On any machine, that uses up their timeout of 5 s. */
const EVICTIONS = 130;
/** If each of these kept its seat while it waits for a member that hangs, they would fill the queue for 20 s. */
const DELETIONS = 30;

test('a replica with too many evictions turns some away, and still gives other requests their verdicts', async () => {
  const cluster = await AutoProtected.start(inject('program'), { values: ['webhook.timeoutSeconds=30'] });
  onTestFinished(() => cluster.stop());
  const clientPort = await findFreePort(HOSTS[0]);
  const etcd = await startEtcdCluster({ ...LASTING_LEADER, members: 3, hosts: HOSTS, clientPort });
  onTestFinished(() => etcd.stop());
  await etcd.moveLeader('etcd-0');
  const { admin } = cluster.api;
  await createEtcd(admin, etcd, { namespace: 'default', name: 'etcd' });
  await createOtherPod(admin, { namespace: 'default', name: 'shop-0' });
  await expect
    .poll(() => admin.list('/apis/etcd-guard.io/v1alpha1/etcdguards'), { timeout: 60_000 })
    .toMatchObject([{ status: { health: '3/3' } }]);
  const evict = (name: string, query = ''): Promise<string> =>
    admin.requestText('POST', `${NAMESPACE}/pods/${name}/eviction${query}`, { metadata: { name } }).catch(String);

  etcd.pauseMember('etcd-2');
  const evictions = Array.from({ length: EVICTIONS }, () => evict('etcd-1', '?timeout=5s'));
  await expect.poll(() => cluster.readMetrics(), { timeout: 30_000 }).toMatch(/requests_in_flight \d\d/);
  const [leader, claim, scaleDown] = await Promise.all([
    admin.delete(`${NAMESPACE}/pods/etcd-0`).catch(String),
    admin.delete(`${NAMESPACE}/persistentvolumeclaims/data-etcd-0`).catch(String),
    admin.patch('/apis/apps/v1/namespaces/default/statefulsets/etcd', { spec: { replicas: 1 } }).catch(String),
    evict('shop-0'),
  ]);

  expect(leader).toContain('Reason: LeaderProtected');
  expect(claim).toContain('Reason: QuorumAtRisk');
  expect(scaleDown).toContain('Reason: QuorumAtRisk');
  const answers = await Promise.all(evictions);
  expect(answers).toContainEqual(expect.stringContaining('Reason: Busy'));
  expect(answers).not.toContainEqual(expect.stringContaining('Success'));
  // The other pod could also be evicted without a review.
  expect(await cluster.readMetrics()).toMatch(/^etcdguard_admission_requests_total.*reason="NotGuarded".* 1$/m);
}, 180_000);

test("a burst of deletions in a cluster with a member that hangs does not hold up another cluster's review", async () => {
  const cluster = await GuardedCluster.start(inject('program'));
  onTestFinished(() => cluster.stop());
  const hanging = await cluster.addEtcd({ ...LASTING_LEADER, name: 'hanging', firstHost: 101 });
  const healthy = await cluster.addEtcd({ ...LASTING_LEADER, name: 'healthy', firstHost: 104 });
  await hanging.etcd.moveLeader('hanging-0');
  await healthy.etcd.moveLeader('healthy-0');
  // Only the pods in an EtcdGuard's status wait for a seat.
  await expect
    .poll(() => cluster.api.admin.list('/apis/etcd-guard.io/v1alpha1/etcdguards'), { timeout: 60_000 })
    .toMatchObject([{ status: { health: '3/3' } }, { status: { health: '3/3' } }]);
  const [replica] = cluster.replicas;
  const review = async (app: string, ordinal: number, query?: string): Promise<string> =>
    JSON.stringify(await replica.review(deleteReview(`${app}-${ordinal}`, { metadata: { labels: { app } } }), query));

  hanging.etcd.pauseMember('hanging-2');
  const deletions = Array.from({ length: DELETIONS }, () => review('hanging', 1, '?timeout=30s'));
  await expect.poll(() => replica.readMetrics(), { timeout: 30_000 }).toMatch(/requests_in_flight [23]\d/);
  const leader = await review('healthy', 0);
  const answers = await Promise.all(deletions);

  expect(leader).toContain('Reason: LeaderProtected');
  expect(answers.filter((answer) => !answer.includes('Reason: QuorumAtRisk'))).toEqual([]);
}, 180_000);
