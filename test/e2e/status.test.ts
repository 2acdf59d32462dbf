import { rm } from 'node:fs/promises';
import { execa } from 'execa';
import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { deleteReview, type GuardProcess } from '../harness/guard/guard-process.ts';
import { GuardedCluster, type GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { until } from '../harness/processes/until.ts';

const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/etcd';
const PODS = '/api/v1/namespaces/default/pods';
const LEASE = '/apis/coordination.k8s.io/v1/namespaces/etcd-guard/leases/etcd-guard-status';
const NAMESPACE = '/api/v1/namespaces/default';
const KEEPS = 'keeping the status of EtcdGuards';

const statusSchema = z.looseObject({
  reason: z.string().optional(),
  leader: z.string().optional(),
  health: z.string().optional(),
  disruptionsAllowed: z.number().optional(),
  lastCheckTime: z.string().optional(),
  disruptedPods: z.record(z.string(), z.unknown()).optional(),
  conditions: z
    .array(
      z
        .object({
          type: z.string(),
          status: z.string(),
          reason: z.string(),
          message: z.string(),
        })
        .loose(),
    )
    .default([]),
});

const pageSchema = z.object({ items: z.array(z.looseObject({ status: z.unknown() })) });
const podSchema = z.looseObject({ containerStatuses: z.array(z.looseObject({})) });

let cluster: GuardedCluster;
let api: KubeApiserver;
let etcd: GuardedEtcd;

beforeAll(async () => {
  const roleLabels = { args: ['--role-labels'], manifests: ['components/role-floor/rbac.yaml'] };
  cluster = await GuardedCluster.start(inject('program'), roleLabels);
  ({ api } = cluster);
  etcd = await cluster.addEtcd({ name: 'etcd', firstHost: 131 });
});

afterAll(async () => {
  await cluster?.stop();
});

async function read() {
  const { status } = await api.admin.get(GUARD);
  return statusSchema.parse(status ?? {});
}

async function waitForStatus(expected: Readonly<Record<string, unknown>>): Promise<void> {
  const matches = async () => {
    expect(await read()).toMatchObject(expected);
    return true;
  };
  // Shorter than the interval of an unchanged cluster, so that the change itself must cause the reconcile.
  await until(`status ${JSON.stringify(expected)}`, matches, { timeoutMs: 15_000 });
}

/** Returns the replica that holds the Lease, and the other replica. */
async function findHolder(): Promise<{ holds: GuardProcess; waits: GuardProcess }> {
  const alive = cluster.replicas.filter(({ process }) => process.running);
  const [holds] = await until('one replica holds the Lease', () => {
    const holding = alive.filter(({ log }) => log.some(({ msg }) => msg === KEEPS));
    return holding.length === 1 && holding;
  });
  const waits = alive.find((replica) => replica !== holds);
  if (holds === undefined || waits === undefined) throw new Error('two replicas are needed');
  return { holds, waits };
}

/** The row of `kubectl get eg etcd`. */
async function readRow(): Promise<string> {
  return (await api.kubectl('get', 'eg', 'etcd', '--no-headers')).stdout;
}

/** What `etcd-guard status etcd` prints. */
async function readPrinted(): Promise<string> {
  const args = [inject('program'), 'status', 'etcd', `--kubeconfig=${api.kubeconfig}`];
  return (await execa(process.execPath, args, { reject: false })).stdout;
}

/** Merges the samples of both replicas, because either may be the one that writes the status. */
async function readSamples(prefix: string): Promise<Readonly<Record<string, number>>> {
  const all = await Promise.all(cluster.replicas.map((one) => one.readSamples(prefix)));
  return Object.assign({}, ...all);
}

async function readInForce(): Promise<readonly number[]> {
  const all = Object.entries(await readSamples('etcdguard_in_force{'));
  return all.flatMap(([series, value]) => (series.includes('guard="etcd"') ? [value] : []));
}

async function makeWhole(): Promise<void> {
  await etcd.makeWhole();
  await waitForStatus({ health: '3/3' });
}

describe('the status of an EtcdGuard, with two replicas', () => {
  beforeEach(makeWhole);

  test('shows the leader and the number of healthy voters in kubectl', async () => {
    const { name } = await etcd.etcd.waitForLeader();
    await waitForStatus({ leader: name, disruptionsAllowed: 1 });
    const { stdout } = await api.kubectl('get', 'etcdguards');
    const [head = '', line = ''] = stdout.split('\n');
    expect(head.split(/ {2,}/)).toStrictEqual([
      'NAME',
      'LEADER',
      'HEALTHY',
      'QUORUM',
      'DISRUPTIONS ALLOWED',
      'AGE',
      'REASON',
      'LAST CHECK',
      'MODE',
    ]);
    // The REASON column is empty for a healthy cluster.
    expect(line.trimEnd().split(/ +/)).toStrictEqual([
      'etcd',
      name,
      '3/3',
      '2',
      '1',
      expect.stringMatching(/^\d+m?\d*s?$/),
      expect.stringMatching(/^\d+s$/),
      'Enforce',
    ]);
    const status = await read();
    expect(status.conditions).toMatchObject([
      { type: 'Reachable', status: 'True', reason: 'QuorumAnswers' },
      { type: 'Healthy', status: 'True', reason: 'AllVotersHealthy' },
      { type: 'Accepted', status: 'True', reason: 'Accepted' },
      { type: 'Resilient', status: 'True', reason: 'LossTolerated' },
    ]);
  });

  test('names the new leader, as the role labels do, once a review has seen it', async () => {
    const [follower] = await etcd.etcd.listFollowers();
    await etcd.etcd.moveLeader(follower?.name ?? '');
    for (const replica of cluster.replicas) {
      await replica.review(deleteReview('etcd-0', { dryRun: true, metadata: { labels: { app: 'etcd' } } }));
    }
    await waitForStatus({ leader: follower?.name });
    await until('the labels follow', async () => {
      const pods = await api.admin.list(PODS);
      const roles = pods.map(({ metadata }) => [metadata.name, metadata.labels?.['etcd-guard.io/role']]);
      expect(roles).toStrictEqual(
        etcd.etcd.members.map(({ name }) => [name, name === follower?.name ? 'leader' : 'follower']),
      );
      return true;
    });
  });

  test('counts a reservation, whichever replica wrote it, and drops one that has ended', async () => {
    const [follower] = await etcd.etcd.listFollowers();
    const name = follower?.name ?? '';
    const { waits } = await findHolder();
    const { metadata } = await api.admin.get(`${PODS}/${name}`);
    const review = deleteReview(name, {
      uid: metadata.uid ?? '',
      metadata: { labels: { app: 'etcd' } },
    });
    expect((await waits.review(review)).allowed).toBe(true);
    await waitForStatus({ health: '2/3', disruptionsAllowed: 0 });
    expect(Object.keys((await read()).disruptedPods ?? {})).toStrictEqual([metadata.uid]);
    await api.admin.delete(`${PODS}/${name}`);
    await until('its entry is gone', async () => {
      const status = await read();
      return Object.keys(status.disruptedPods ?? {}).length === 0;
    });
  });

  test('reports an unlabelled namespace, with the command that labels it', async () => {
    await api.admin.patch(NAMESPACE, { metadata: { labels: { 'etcd-guard.io/protect': null } } });
    await waitForStatus({ reason: 'NamespaceNotLabelled', health: '3/3' });
    const { stdout } = await api.kubectl('get', 'etcdguards');
    expect(stdout).toMatch(/^etcd +etcd-\d +3\/3 +2 +1 +\S+ +NamespaceNotLabelled +\S+ +Enforce$/m);
    const status = await read();
    const accepted = status.conditions.find(({ type }) => type === 'Accepted');
    expect(accepted).toMatchObject({ status: 'False', reason: 'NamespaceNotLabelled' });
    const command = accepted?.message.split(': kubectl ')[1] ?? '';
    expect(command).toBe('label namespace default etcd-guard.io/protect=enabled');
    expect(await api.kubectl(...command.split(' '))).toMatchObject({ exitCode: 0 });
    await until('it is accepted', async () => (await read()).reason === undefined);
  });

  test('names a selector that matches no pod, and its gauges are removed with the EtcdGuard', async () => {
    await api.apply({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'empty', namespace: 'default' },
      spec: { selector: { matchLabels: { app: 'nothing' } } },
    });
    await until('its reason', async () => {
      const { status } = await api.admin.get(GUARD.replace(/etcd$/, 'empty'));
      const { reason, conditions } = statusSchema.parse(status ?? {});
      expect(reason).toBe('NoPodSelected');
      expect(conditions.map(({ message }) => message)).toContain(
        'no pod of this namespace matches spec.selector (app=nothing)',
      );
      return true;
    });
    const { holds } = await findHolder();
    const gauges = [
      'etcdguard_cluster_voters{',
      'etcdguard_cluster_has_leader{',
      'etcdguard_cluster_disruptions_allowed{',
      'etcdguard_reservations{',
      'etcdguard_guarded_pods{',
    ];
    const readEmptyGuardSamples = async (gauge: string): Promise<readonly string[]> =>
      Object.keys(await holds.readSamples(gauge)).filter((series) => series.includes('"empty"'));
    for (const gauge of gauges) expect(await readEmptyGuardSamples(gauge)).not.toStrictEqual([]);
    await api.admin.delete(GUARD.replace(/etcd$/, 'empty'));
    for (const gauge of gauges) {
      await until(`${gauge} is gone`, async () => (await readEmptyGuardSamples(gauge)).length === 0);
    }
  });
});

describe('problems that the count of healthy voters does not show, or that waiting does not fix', () => {
  beforeEach(makeWhole);

  test('a learner that never starts is named by kubectl, status, the status page and a metric', async () => {
    // Reconcile every second. Otherwise the test would twice wait 30 s for the status.
    const annotations = {
      'etcd-guard.io/watch-until': new Date(Date.now() + 60_000).toISOString(),
    };
    await api.admin.patch(etcd.guardPath, { metadata: { annotations } });
    const url = `http://127.0.0.104:${await findFreePort('127.0.0.104')}`;
    const added = await until('the learner is added', async () => {
      const { exitCode, stdout } = await etcd.etcd.etcdctl('member', 'add', 'late', '--learner', `--peer-urls=${url}`);
      return exitCode === 0 && stdout;
    });
    const [, id = ''] = /^Member +([0-9a-f]+) added/.exec(added) ?? [];
    await waitForStatus({ health: '3/3', disruptionsAllowed: 1, reason: 'LearnerNotInSync' });
    expect(await readRow()).toMatch(/^etcd +etcd-\d +3\/3 +2 +1 +\S+ +LearnerNotInSync +\S+ +Enforce$/);
    const said = `learner ${id} has never started: it has no pod`;
    expect((await read()).conditions.find(({ type }) => type === 'Resilient')?.message).toBe(said);
    expect(await readSamples('etcdguard_cluster_learner_in_sync{')).toStrictEqual({
      [`etcdguard_cluster_learner_in_sync{guard="etcd",member="${id}",namespace="default"}`]: 0,
    });
    expect(await readPrinted()).toContain(`default/etcd: L${said.slice(1)}.`);
    const [{ url: page }] = cluster.replicas;
    await until('the page says so', async () => {
      const response = await fetch(`${page}/api/status?guard=default%2Fetcd`);
      const { items } = pageSchema.parse(await response.json());
      return JSON.stringify(items[0]?.status).includes(said);
    });
    expect(await (await fetch(`${page}/?guard=default%2Fetcd`)).text()).toContain(`L${said.slice(1)}.`);

    expect(await etcd.etcd.etcdctl('member', 'remove', id)).toMatchObject({ exitCode: 0 });
    await until('all is well', async () => (await read()).reason === undefined);
    await api.admin.patch(GUARD, { metadata: { annotations: null } });
  });

  test('the refusal says that a member has exited and, after many restarts, how to replace it', async () => {
    const { first, second } = await etcd.readRoles();
    await etcd.etcd.killMember(first.name);
    await etcd.waitUntilDown(first.name);
    const ended = `${first.name} is down (its container has ended with exit code 137).`;
    const early = await etcd.remove(second.name);
    expect(early.stderr).toContain(ended);
    expect(early.stderr).toContain(`\n  kubectl logs ${first.name} -c etcd -n default\n`);
    expect(early.stderr).not.toContain('replace it');

    // Simulate a member that has lost its data and has been crash-looping for minutes.
    await rm(first.dataDir, { recursive: true });
    const pod = await etcd.readPod(first.name);
    const { containerStatuses } = podSchema.parse(pod?.status);
    await api.admin.patch(`${etcd.podPath(first.name)}/status`, {
      status: { containerStatuses: containerStatuses.map((one) => ({ ...one, restartCount: 7 })) },
    });
    const late = await etcd.remove(second.name);
    expect(late.stderr).toContain('has ended with exit code 137, after 7 restarts');
    // No StatefulSet would make its pod again, so the refusal has no command.
    expect(late.stderr).toContain("can't rejoin, replace it: see docs/repair/members.md");
    const steps = [
      ['remove', first.id],
      ['add', first.name, `--peer-urls=${first.peerUrl}`],
    ];
    for (const step of steps) {
      const run = async () => (await etcd.etcd.etcdctl('member', ...step)).exitCode === 0;
      await until(`member ${step.join(' ')}`, run);
    }
    // The pod may go, as that page says, and its successor joins.
    expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
    await etcd.waitUntilGone(first.name);
    await etcd.bringBack(first);
    await waitForStatus({ health: '3/3' });
    expect(await etcd.remove(second.name, '--dry-run=server')).toMatchObject({ exitCode: 0 });
  });
});

describe('an EtcdGuard with unknown: AllowUntilSeen', () => {
  const policy = { unknown: 'AllowUntilSeen' };
  /** Settings with a port on which nothing listens. */
  let wrong: Readonly<Record<string, unknown>>;

  beforeAll(async () => {
    await makeWhole();
    wrong = { members: { port: await findFreePort('127.0.0.131') }, policy };
  });

  test('blocks nothing before it has reached its etcd, and says why', async () => {
    await api.admin.delete(GUARD);
    await etcd.applyGuard(wrong);
    await waitForStatus({ reason: 'NotInForceConnectionRefused' });
    expect(await readRow()).toContain(' NotInForceConnectionRefused ');
    expect(await readInForce()).toEqual([0]);

    const { leader, first } = await etcd.readRoles();
    const removed = await etcd.remove(leader.name, '--dry-run=server');
    expect(removed.exitCode).toBe(0);
    expect(removed.stderr).toContain(
      `EtcdGuard default/etcd is not enforcing yet: it has never reached a quorum, so ${leader.name} is deleted without a check.`,
    );
    await etcd.evict(first.name);
    await etcd.waitUntilGone(first.name);
    await etcd.bringBack(first);
  });

  test('blocks no ordinary pod that is selected only for injection, whatever the policy', async () => {
    const labels = { app: 'web' };
    await api.apply(
      {
        apiVersion: 'etcd-guard.io/v1alpha1',
        kind: 'EtcdGuard',
        metadata: { name: 'web', namespace: 'default' },
        spec: { selector: { matchLabels: labels }, inject: { readinessGate: true } },
      },
      {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: 'web-0', namespace: 'default', labels },
        spec: { nodeName: 'none', containers: [{ name: 'web', image: 'web:1' }] },
      },
    );
    const removed = await etcd.remove('web-0', '--wait=false');
    expect(removed).toMatchObject({ exitCode: 0 });
    expect(removed.stderr).not.toContain('etcd');
  });

  test('is in force once it has reached its etcd, and stays so when etcd is unreachable', async () => {
    await etcd.applyGuard({ policy });
    const waited = await api.kubectl('wait', '--for=condition=InForce', 'eg/etcd', '--timeout=60s');
    expect(waited).toMatchObject({ exitCode: 0 });
    await until('the metric says so', async () => (await readInForce()).join() === '1');

    await etcd.applyGuard(wrong);
    const { leader, second } = await etcd.readRoles();
    expect((await etcd.remove(leader.name)).stderr).toContain("etcd-guard can't reach etcd cluster");
    await expect(etcd.evict(second.name)).rejects.toThrow(/etcd-guard can't reach etcd cluster/);
    await waitForStatus({ health: '0/3', quorum: 2, voters: 3, reason: 'NoAgreedMemberList' });
    expect(await readRow()).toMatch(/^etcd +0\/3 +2 +0 +\S+ +NoAgreedMemberList +\S+ +Enforce$/);
    expect(await readSamples('etcdguard_cluster_voters{')).toMatchObject({
      'etcdguard_cluster_voters{guard="etcd",health="healthy",namespace="default"}': 0,
      'etcdguard_cluster_voters{guard="etcd",health="unhealthy",namespace="default"}': 0,
      'etcdguard_cluster_voters{guard="etcd",health="unknown",namespace="default"}': 3,
    });
  });
});

describe('when replicas stop', () => {
  beforeAll(makeWhole);

  test('a graceful stop releases the Lease, and the other replica takes over the status', async () => {
    const { holds, waits } = await findHolder();
    // Pause the other replica, or it could take the Lease before the test has seen it released.
    waits.process.pause();
    await holds.process.stop();
    const released = await api.admin.get(LEASE);
    waits.process.resume();
    expect(released.spec?.['holderIdentity']).toBe('');
    await until('the other keeps it', () => waits.log.some(({ msg }) => msg === KEEPS));
    const { first } = await etcd.readRoles();
    await etcd.etcd.moveLeader(first.name);
    await waits.review(deleteReview('etcd-0', { dryRun: true, metadata: { labels: { app: 'etcd' } } }));
    await waitForStatus({ leader: first.name, health: '3/3', disruptionsAllowed: 1 });
    const { spec } = await api.admin.get(LEASE);
    expect(spec?.['holderIdentity']).not.toBe('');
  });

  test('kubectl and the status command show how long ago the last check was', async () => {
    await Promise.all(cluster.replicas.map((replica) => replica.stop()));
    // Write a status whose last check was more than ten minutes ago.
    const lastCheckTime = new Date(Date.now() - 11 * 60_000).toISOString();
    await api.admin.patch(`${GUARD}/status`, { status: { lastCheckTime, health: '2/3' } });
    expect(await readRow()).toMatch(/^etcd +etcd-\d +2\/3 +2 +1 +\S+ +11m +Enforce$/);
    expect(await readPrinted()).toContain('default/etcd: It has not been checked for 11 min: ');
  });
});
