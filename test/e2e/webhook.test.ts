import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import {
  leaderRefusal,
  PROTECTED,
  REFUSED,
  WEBHOOK,
  webhookConfiguration,
} from '../harness/guard/admission-webhook.ts';
import {
  startEtcdCluster,
  type CommandResult,
  type EtcdCluster,
  type EtcdMember,
} from '../harness/etcd/etcd-cluster.ts';
import { waitUntilReady, etcdPod, createMemberRunner } from '../harness/workloads/etcd-pods.ts';
import {
  guardFile,
  guardFor,
  startGuard,
  type GuardOptions,
  type GuardProcess,
} from '../harness/guard/guard-process.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import { uncordon } from '../harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { KubeError, type KubeObject } from '../harness/kubernetes/kube-client.ts';
import { startKubelet, type Kubelet } from '../harness/kubernetes/kubelet.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { describeOnce } from '../harness/runner/once.ts';
import { startPrometheus } from '../harness/programs/prometheus.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';

/** A log line may arrive after the response that it is about. */
const POLL = { timeout: 15_000 };
const PODS = '/api/v1/namespaces/default/pods';

const AUDIT_POLICY = `
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived, ResponseStarted]
rules:
- level: Metadata
  verbs: [delete, create]
  resources: [{group: "", resources: [pods, pods/eviction]}]
- level: None
`;

const auditSchema = z.looseObject({
  verb: z.string(),
  user: z.looseObject({ username: z.string() }),
  objectRef: z.looseObject({ name: z.string().optional(), subresource: z.string().optional() }),
  responseStatus: z.looseObject({ code: z.number() }).optional(),
  annotations: z.record(z.string(), z.string()).optional(),
});

describe('behind a real API server', () => {
  let directory: TemporaryDirectory;
  let etcd: EtcdCluster;
  let api: KubeApiserver;
  let kubelets: readonly Kubelet[];
  let guard: GuardProcess;
  let port: number;
  let auditLog: string;
  /** The number of log lines that belong to earlier tests. */
  let logged: number;

  beforeAll(async () => {
    directory = await createTemporaryDirectory('webhook-test');
    const auditPolicy = join(directory.path, 'audit-policy.yaml');
    auditLog = join(directory.path, 'audit.log');
    await writeFile(auditPolicy, AUDIT_POLICY);
    etcd = await startEtcdCluster();
    api = await startKubeApiserver({
      args: [`--audit-policy-file=${auditPolicy}`, `--audit-log-path=${auditLog}`, '--audit-log-mode=blocking-strict'],
    });
    kubelets = await Promise.all(
      etcd.members.map(({ name }) => startKubelet({ api, nodeName: getNode(name), run: createMemberRunner(etcd) })),
    );
    port = await findFreePort();
    await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
    guard = await startGuardWith();
    await makeWhole();
    await registerWebhook();
  });

  afterAll(async () => {
    await Promise.all((kubelets ?? []).map((kubelet) => kubelet.stop()));
    await guard?.stop();
    await api?.stop();
    await etcd?.stop();
    await directory?.remove();
  });

  beforeEach(async () => {
    await makeWhole();
    if ((await guard.countReservations()) > 0) await restartGuard();
    logged = guard.log.length;
  });

  /** Restores each member's pod, and waits until the cluster is healthy. */
  async function makeWhole(): Promise<void> {
    const kept = await api.admin.list(PODS);
    for (const { metadata } of kept) {
      const broken = await isBroken(metadata.name);
      if (broken) await deletePastTheGuard(metadata.name);
    }
    await api.apply(...etcd.members.map((member) => buildPod(member)));
    await waitUntilReady(api, ...etcd.members.map(({ name }) => `${PODS}/${name}`));
    await etcd.waitHealthy();
    await etcd.waitForLeader();
    for (const { name } of etcd.members) await uncordon(api, getNode(name));
  }

  /** A pod whose process has ended stays down: the stand-in kubelet restarts nothing. */
  async function isBroken(name: string): Promise<boolean> {
    const member = etcd.members.find((one) => one.name === name);
    return member === undefined || !member.process.running;
  }

  async function deletePastTheGuard(name: string): Promise<void> {
    const path = `${PODS}/${name}`;
    await api.admin.patch(path, {
      metadata: { annotations: { 'etcd-guard.io/break-glass': 'the test clears up' } },
    });
    await api.admin.delete(path, { gracePeriodSeconds: 0 });
    await waitUntilGone(api, `${PODS}/${name}`);
  }

  /** Recreates the pod as a controller would, and waits until its member is a healthy voter. */
  async function bringBack(name: string): Promise<void> {
    await api.apply(buildPod(etcd.member(name)));
    await waitUntilReady(api, `${PODS}/${name}`);
    await etcd.waitHealthy();
  }

  function startGuardWith(options: GuardOptions = {}): Promise<GuardProcess> {
    return startGuard({
      program: inject('program'),
      port,
      guards: guardFile(guardFor(etcd, { selector: { matchLabels: { app: 'etcd' } }, ...options })),
    });
  }

  /** Starts a new process, which has no reservations and whose metrics begin at zero. */
  async function restartGuard(options: GuardOptions = {}): Promise<void> {
    await guard.stop();
    guard = await startGuardWith(options);
    await registerWebhook();
    logged = guard.log.length;
  }

  async function registerWebhook(): Promise<void> {
    await api.apply(webhookConfiguration(port, guard.ca));
    // The API server applies webhook configurations with a delay. The first denial shows that this one is active.
    const leader = await etcd.waitForLeader();
    await until('the webhook is in force', async () => {
      const probe = await remove(leader.name, '--dry-run=server');
      return probe.stderr.includes(REFUSED);
    });
  }

  function remove(...args: readonly string[]): Promise<CommandResult> {
    return api.kubectl('delete', 'pod', ...args);
  }

  function drain(member: EtcdMember, ...args: readonly string[]): Promise<CommandResult> {
    return api.kubectl('drain', getNode(member.name), '--force', '--ignore-daemonsets', ...args);
  }

  /** Returns how much a metric grew during an action. The same process may have served earlier tests. */
  async function countDuring(
    metric: string,
    meanwhile: () => Promise<void>,
  ): Promise<Readonly<Record<string, number>>> {
    const before = await guard.readSamples(metric);
    await meanwhile();
    const after = Object.entries(await guard.readSamples(metric));
    return Object.fromEntries(after.map(([series, value]) => [series, value - (before[series] ?? 0)]));
  }

  async function countRefusedEvictions(): Promise<number> {
    const series =
      'etcdguard_denials_total{guard="etcd",namespace="default",operation="eviction",reason="LeaderProtected"}';
    return (await guard.readSamples('etcdguard_denials_total'))[series] ?? 0;
  }

  async function evict(name: string, deleteOptions: unknown = {}): Promise<void> {
    await api.admin.requestText('POST', `${PODS}/${name}/eviction`, {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name, namespace: 'default' },
      deleteOptions,
    });
  }

  function deleteCollection(): Promise<void> {
    return api.admin.delete(`${PODS}?labelSelector=app%3Detcd`);
  }

  async function get(name: string): Promise<KubeObject | undefined> {
    try {
      return await api.admin.get(`${PODS}/${name}`);
    } catch (error) {
      if (error instanceof KubeError && error.code === 404) return undefined;
      throw error;
    }
  }

  async function expectToStay(member: EtcdMember): Promise<void> {
    expect((await get(member.name))?.metadata.deletionTimestamp).toBeUndefined();
    expect(etcd.member(member.name).process.running).toBe(true);
  }

  async function readRoles(): Promise<{
    leader: EtcdMember;
    first: EtcdMember;
    second: EtcdMember;
  }> {
    const leader = await etcd.waitForLeader();
    const [first, second] = etcd.members.filter(({ id }) => id !== leader.id);
    if (first === undefined || second === undefined) throw new Error('three members are needed');
    return { leader, first, second };
  }

  async function readAuditEvents(pod: string): Promise<readonly z.infer<typeof auditSchema>[]> {
    const lines = (await readFile(auditLog, 'utf8')).split('\n').filter((line) => line !== '');
    return lines.map((line) => auditSchema.parse(JSON.parse(line))).filter(({ objectRef }) => objectRef.name === pod);
  }

  describe('kubectl delete pod', () => {
    test('refuses the leader, and says why and what to do', async () => {
      const { leader, first, second } = await readRoles();
      const { term } = (await etcd.readStatus(leader.name)) ?? {};
      const before = (await readAuditEvents(leader.name)).length;
      const refusal = await remove(leader.name);
      const sentence = `Error from server (Forbidden): ${REFUSED}${leaderRefusal(leader, term, [first, second])}\nReason: LeaderProtected`;
      expect(refusal).toMatchObject({ exitCode: 1, stdout: '', stderr: sentence });
      await expectToStay(leader);

      const events = (await readAuditEvents(leader.name)).slice(before);
      expect(events).toHaveLength(1);
      expect(events[0]).toMatchObject({
        verb: 'delete',
        responseStatus: { code: 403 },
        annotations: {
          [`${WEBHOOK}/decision`]: 'deny',
          [`${WEBHOOK}/reason`]: 'LeaderProtected',
          [`${WEBHOOK}/guard`]: 'default/etcd',
          [`${WEBHOOK}/member`]: leader.id,
        },
      });
    });

    test('refuses the leader with a command that moves leadership and needs only permissions on pods', async () => {
      const user = 'pods-alone';
      await api.apply(...grantOnPods(user));
      const KUBECONFIG = await api.writeKubeconfig({ user });
      const { leader } = await readRoles();
      const refusal = await remove(leader.name);
      const [command = ''] = /^ {2}echo .+$/m.exec(refusal.stderr) ?? [];
      await expectToStay(leader);

      const PATH = `${api.binaries}:${process.env['PATH'] ?? ''}`;
      const evicted = await execa('sh', ['-c', command], {
        reject: false,
        env: { KUBECONFIG, PATH, HOME: directory.path },
      });
      expect(evicted).toMatchObject({ exitCode: 0 });
      await waitUntilGone(api, `${PODS}/${leader.name}`);
      expect((await etcd.waitForLeader()).id).not.toBe(leader.id);
      await expect.poll(readDecisions, POLL).toContainEqual({
        user,
        pod: leader.name,
        reason: 'Spared',
        handOff: 'moved',
      });
    });

    test('refuses a forced deletion of the leader', async () => {
      const { leader } = await readRoles();
      const refusal = await remove(leader.name, '--grace-period=0', '--force');
      expect(refusal).toMatchObject({ exitCode: 1 });
      expect(refusal.stderr).toContain(`${REFUSED}${leader.name} leads etcd cluster default/etcd`);
      await expectToStay(leader);
    });

    test('allows deleting one follower, and no other member until it is back', async () => {
      const { leader, first, second } = await readRoles();
      const allowed = await remove(first.name, '--timeout=30s');
      expect(allowed).toMatchObject({
        exitCode: 0,
        stderr: `Warning: Don't delete another member of etcd cluster default/etcd until ${first.name} is healthy again: 2 healthy voters remain, the minimum.`,
      });
      expect(allowed.stdout).toMatch(new RegExp(`^pod "${first.name}" deleted`));
      // kubectl waited for the kubelet's own DELETE, which the guard lets pass.
      expect(await get(first.name)).toBeUndefined();
      expect(etcd.member(first.name).process.exited).toStrictEqual({
        code: null,
        signal: 'SIGTERM',
      });
      expect(kubelets.flatMap(({ refusals }) => refusals)).toStrictEqual([]);
      await expect.poll(readDecisions, POLL).toContainEqual({
        user: `system:node:${getNode(first.name)}`,
        pod: first.name,
        reason: 'AlreadyGoing',
      });

      const refused = await remove(second.name);
      expect(refused).toMatchObject({ exitCode: 1, stdout: '' });
      expect(refused.stderr).toContain(`Error from server (Forbidden): ${REFUSED}${second.name} `);
      expect(refused.stderr).toContain(`would keep 1 healthy voter and needs 2.`);
      expect(refused.stderr).toContain(`[member ${second.id}, `);
      expect(refused.stderr).toContain('2/3 voters healthy, quorum 2]');
      await expectToStay(second);
      expect((await remove(leader.name)).stderr).toContain(`${leader.name} leads`);
      await expectToStay(leader);

      await bringBack(first.name);
      await until('the reservation has ended', async () => (await guard.countReservations()) === 0);
      expect(await remove(second.name, '--timeout=30s')).toMatchObject({ exitCode: 0 });
      await bringBack(second.name);
    });

    test('in a dry run reserves nothing', async () => {
      const { leader, first, second } = await readRoles();
      const denials = await countDuring('etcdguard_denials_total', async () => {
        expect(await remove(leader.name, '--dry-run=server')).toMatchObject({ exitCode: 1 });
        for (const { name } of [first, second]) {
          expect(await remove(name, '--dry-run=server')).toMatchObject({ exitCode: 0 });
        }
      });
      expect(await guard.countReservations()).toBe(0);
      await Promise.all([leader, first, second].map((member) => expectToStay(member)));
      expect(Object.keys(denials)).toContain(
        'etcdguard_denials_total{guard="etcd",namespace="default",operation="delete",reason="LeaderProtected"}',
      );
      expect(Object.values(denials).every((count) => count === 0)).toBe(true);
    });

    test('leaves a stale precondition to the API server, and reviews a deletion whose precondition holds', async () => {
      const { leader } = await readRoles();
      const path = `${PODS}/${leader.name}`;
      await expect(api.admin.delete(path, { preconditions: { uid: 'of-another-pod' } })).rejects.toMatchObject({
        code: 409,
        reason: 'Conflict',
      });
      const { metadata } = await api.admin.get(path);
      await expect(api.admin.delete(path, { preconditions: { uid: metadata.uid } })).rejects.toMatchObject({
        code: 403,
        reason: 'Forbidden',
      });
      await expectToStay(leader);
    });
  });

  test('a collection is deleted up to the first refusal', async () => {
    const [zero, one, two] = etcd.members;
    if (zero === undefined || one === undefined || two === undefined) throw new Error('three');

    await etcd.moveLeader(zero.name);
    await expect(deleteCollection()).rejects.toMatchObject({ code: 403, reason: 'Forbidden' });
    await Promise.all([zero, one, two].map((member) => expectToStay(member)));

    await etcd.moveLeader(one.name);
    await expect(deleteCollection()).rejects.toMatchObject({ code: 403, reason: 'Forbidden' });
    await waitUntilGone(api, `${PODS}/${zero.name}`);
    await Promise.all([one, two].map((member) => expectToStay(member)));
  });

  describe('eviction', () => {
    test('hands leadership over, so that a drain of the leader’s node completes', async () => {
      const { leader } = await readRoles();
      const handOffs = await countDuring('etcdguard_handoffs_total{', async () => {
        expect(await drain(leader, '--timeout=60s')).toMatchObject({ exitCode: 0 });
      });
      await waitUntilGone(api, `${PODS}/${leader.name}`);
      const next = await etcd.waitForLeader();
      expect(next.id).not.toBe(leader.id);
      expect(handOffs).toStrictEqual({
        'etcdguard_handoffs_total{guard="etcd",namespace="default",outcome="moved"}': 1,
        'etcdguard_handoffs_total{guard="etcd",namespace="default",outcome="failed"}': 0,
        'etcdguard_handoffs_total{guard="etcd",namespace="default",outcome="refused"}': 0,
      });
      // etcd also transfers leadership on SIGTERM, so check that etcd-guard did it first.
      await expect
        .poll(() => readDecisions().filter(({ handOff }) => handOff !== undefined), POLL)
        .toStrictEqual([{ user: 'kubernetes-admin', pod: leader.name, reason: 'Spared', handOff: 'moved' }]);
    });

    // Sets dryRun only in deleteOptions, as `kubectl drain --dry-run=server` does. Some versions reject that command
    // itself ("doesn't support dry-run").
    test('in a dry run neither moves leadership nor reserves anything', async () => {
      const { leader, first } = await readRoles();
      await evict(leader.name, { dryRun: ['All'] });
      await evict(first.name, { dryRun: ['All'] });
      await expect
        .poll(() => guard.log.findLast(({ pod }) => pod === leader.name), POLL)
        .toMatchObject({
          operation: 'eviction',
          dryRun: true,
          decision: 'allow',
          reason: 'Spared',
        });
      expect((await etcd.waitForLeader()).id).toBe(leader.id);
      expect(await guard.countReservations()).toBe(0);
      await expectToStay(leader);
      await expectToStay(first);
    });

    test('of the leader without a hand-off gets 429, and a drain retries until it is allowed', async () => {
      await restartGuard({ policy: { handOff: [] } });
      const { leader, first } = await readRoles();
      await expect(evict(leader.name)).rejects.toMatchObject({
        code: 429,
        reason: 'TooManyRequests',
      });
      await expectToStay(leader);

      const hasty = await drain(leader, '--timeout=1s');
      expect(hasty.exitCode).toBe(1);
      expect(hasty.stderr).toContain(`${REFUSED}${leader.name} leads etcd cluster default/etcd`);
      await expectToStay(leader);

      const before = await countRefusedEvictions();
      const patient = drain(leader, '--timeout=60s');
      await until('the drain was refused', async () => (await countRefusedEvictions()) > before);
      await etcd.moveLeader(first.name);
      const { exitCode, stderr } = await patient;
      expect(stderr).toContain('will retry after 5s');
      expect(exitCode).toBe(0);
      await waitUntilGone(api, `${PODS}/${leader.name}`);
      await restartGuard();
    });
  });

  describe('pods that are not protected members', () => {
    test('a pod in an unprotected namespace is not reviewed', async () => {
      const { leader } = await readRoles();
      await api.kubectl('create', 'namespace', 'elsewhere');
      const manifest = etcdPod(leader, { nodeName: 'nowhere', namespace: 'elsewhere' });
      await api.apply(manifest);
      const deleted = await remove(leader.name, '--namespace=elsewhere', '--wait=false');
      expect(deleted).toMatchObject({ exitCode: 0, stderr: '' });
      expect(guard.log.filter(({ namespace }) => namespace === 'elsewhere')).toStrictEqual([]);
      await api.kubectl('delete', 'pod', leader.name, '--namespace=elsewhere', '--force', '--grace-period=0');
    });

    test.each([
      ['is deleted', { app: 'web' }, ''],
      [
        'is deleted with a warning if it looks like etcd',
        { 'app.kubernetes.io/name': 'etcd' },
        'Warning: other looks like etcd, but no EtcdGuard selects it: it is not protected.',
      ],
    ])('an unprotected pod %s', async (_, labels, stderr) => {
      await api.apply({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: 'other', namespace: 'default', labels },
        spec: { containers: [{ name: 'main', image: 'none' }] },
      });
      expect(await remove('other')).toMatchObject({ exitCode: 0, stderr });
    });
  });

  describeOnce('break-glass', () => {
    test('has no effect once it has expired, and the refusal says so and how to renew it', async () => {
      const { leader } = await readRoles();
      await api.kubectl(
        'annotate',
        'pod',
        leader.name,
        'etcd-guard.io/break-glass=disk is dying',
        'etcd-guard.io/break-glass-until=2026-01-01T00:00:00Z',
      );
      const refusal = await remove(leader.name);
      expect(refusal).toMatchObject({ exitCode: 1 });
      expect(refusal.stderr).toContain(`${REFUSED}${leader.name} leads etcd cluster default/etcd`);
      const [, command = ''] =
        /^.*break-glass.* 2026-01-01T00:00:00Z\.$[^]+^Override .+:\n {2}kubectl (.+)$/m.exec(refusal.stderr) ?? [];
      await expectToStay(leader);

      const words = command.replace('"REASON"', 'again').split(' ');
      expect(await api.kubectl(...words)).toMatchObject({ exitCode: 0 });
      expect(await remove(leader.name, '--timeout=30s')).toMatchObject({ exitCode: 0 });
    });
  });

  test('no pod can be deleted or evicted while etcd-guard is down', async () => {
    const { first } = await readRoles();
    await guard.stop();
    const refusal = await remove(first.name);
    expect(refusal).toMatchObject({ exitCode: 1 });
    // The API server's own words.
    expect(refusal.stderr).toMatch(
      new RegExp(
        `^Error from server \\(InternalError\\): Internal error occurred: failed (calling|to call) webhook "${WEBHOOK}": ` +
          `.*connect: connection refused$`,
      ),
    );
    await expectToStay(first);
    const drained = await drain(first, '--timeout=5s');
    expect(drained.exitCode).toBe(1);
    await expectToStay(first);
    guard = await startGuardWith();
    await registerWebhook();
  });

  test('Prometheus counts the refusals', async () => {
    await restartGuard();
    const { leader } = await readRoles();
    const prometheus = await startPrometheus({
      scrapeConfigs: [
        {
          job_name: 'etcd-guard',
          static_configs: [{ targets: [guard.url.slice('http://'.length)] }],
        },
      ],
    });
    const ofLeader = 'etcdguard_denials_total{operation="delete",reason="LeaderProtected"}';
    await prometheus.waitFor(ofLeader, (samples) => samples[0]?.value === 0);
    await remove(leader.name);
    // Some versions of the API server ask twice before they pass a refusal on, and a scrape may come between.
    const [sample] = await prometheus.waitFor(ofLeader, (samples) => {
      const asked = guard.log.filter(({ pod, dryRun }) => pod === leader.name && dryRun !== true);
      return asked.length > 0 && samples[0]?.value === asked.length;
    });
    expect(sample?.labels).toMatchObject({ namespace: 'default', guard: 'etcd' });
    await prometheus.stop();
  });

  /** Returns the logged decisions of this test, without dry runs. */
  function readDecisions(): readonly Readonly<Record<string, unknown>>[] {
    return guard.log
      .slice(logged)
      .filter(({ msg, dryRun }) => msg === 'decided' && dryRun !== true)
      .map(({ user, pod, reason, handOff }) => ({
        user,
        pod,
        reason,
        ...(handOff !== undefined && { handOff }),
      }));
  }
});

function getNode(member: string): string {
  return `node-of-${member}`;
}

function buildPod(member: EtcdMember): Record<string, unknown> {
  return etcdPod(member, { nodeName: getNode(member.name) });
}

/** Returns RBAC objects that let the user only read, delete and evict pods. */
function grantOnPods(user: string): readonly unknown[] {
  const rbac = 'rbac.authorization.k8s.io';
  const metadata = { name: user, namespace: 'default' };
  return [
    {
      apiVersion: `${rbac}/v1`,
      kind: 'Role',
      metadata,
      rules: [
        { apiGroups: [''], resources: ['pods'], verbs: ['get', 'list', 'delete'] },
        { apiGroups: [''], resources: ['pods/eviction'], verbs: ['create'] },
      ],
    },
    {
      apiVersion: `${rbac}/v1`,
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup: rbac, kind: 'Role', name: user },
      subjects: [{ apiGroup: rbac, kind: 'User', name: user }],
    },
  ];
}
