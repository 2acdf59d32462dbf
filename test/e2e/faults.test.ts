import { rm } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from 'vitest';
import { REFUSED } from '../harness/guard/admission-webhook.ts';
import type { EtcdMember } from '../harness/etcd/etcd-cluster.ts';
import { claim, createMemberRunner } from '../harness/workloads/etcd-pods.ts';
import {
  deleteReview,
  evictionReview,
  type GuardProcess,
  type ReviewResponse,
} from '../harness/guard/guard-process.ts';
import { GuardedCluster, getNode, type GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import { startAlias } from '../harness/network/loopback.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { until } from '../harness/processes/until.ts';

const FORBIDDEN = `Error from server (Forbidden): ${REFUSED}`;
const DRY = { dryRun: true };
/** Matches the part of a denial that differs between runs. */
const FACTS = '\\[member [0-9a-f]+, term \\d+; \\d/3 voters healthy, quorum 2]';

describe('faults around a protected etcd', { timeout: 180_000 }, () => {
  let cluster: GuardedCluster;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  describe('members that are down', () => {
    let etcd: GuardedEtcd;

    beforeAll(async () => {
      etcd = await cluster.addEtcd({ name: 'etcd', firstHost: 61 });
    });

    afterAll(() => cluster.removeEtcds());

    beforeEach(async () => {
      await etcd.makeWhole();
    });

    test('a pod that crash-loops from its first start may be deleted, so that it can be repaired', async () => {
      const { leader, first, second } = await etcd.readRoles();
      etcd.insteadOf.set(first.name, async () => startCrashingProcess(first));
      expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
      await etcd.replace(first);
      await etcd.waitUntilDown(first.name);

      const refused = await etcd.remove(second.name);
      expect(refused.exitCode).toBe(1);
      expect(refused.stderr).toMatch(
        new RegExp(`^${escapeRegExp(FORBIDDEN)}${second.name} ${waitPattern(first.name)}\nReason: QuorumAtRisk$`),
      );
      const leading = await etcd.remove(leader.name);
      expect(leading.stderr).toMatch(
        new RegExp(
          `${leader.name} leads etcd cluster default/etcd and ${waitPattern(first.name)}\nReason: LeaderProtected$`,
        ),
      );

      // The broken pod can be deleted repeatedly, without waiting for a reservation to expire.
      for (const fixed of [false, true]) {
        if (fixed) etcd.insteadOf.clear();
        const since = new Date();
        expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0, stderr: '' });
        expect(await cluster.waitForDecision(first.name, since)).toMatchObject({ reason: 'KnownDown' });
        await etcd.replace(first);
        if (!fixed) await etcd.waitUntilDown(first.name);
      }
      await etcd.bringBack(first);
      expect(await etcd.remove(second.name)).toMatchObject({ exitCode: 0 });
    });

    test('all pods may be deleted when all are down because their image can’t be pulled', async () => {
      const all = etcd.etcd.members;
      const names = all.map(({ name }) => name);
      for (const { name } of all) {
        etcd.insteadOf.set(name, async () => Promise.reject(new Error('ImagePullBackOff')));
      }
      await Promise.all(names.map((name) => etcd.etcd.killMember(name)));
      for (const fixed of [false, true]) {
        await Promise.all(names.map((name) => etcd.waitUntilDown(name)));
        if (fixed) etcd.insteadOf.clear();
        const since = new Date();
        expect(await etcd.remove(...names)).toMatchObject({ exitCode: 0, stderr: '' });
        for (const name of names) {
          expect(await cluster.waitForDecision(name, since)).toMatchObject({ reason: 'KnownDown' });
        }
        await etcd.replace(...all);
      }
      await etcd.bringBack(...all);
      const { leader } = await etcd.readRoles();
      expect((await etcd.remove(leader.name)).stderr).toContain(`${leader.name} leads`);
    });

    test('a member on a NotReady node may be partitioned, so the remaining members decide', async () => {
      const { leader, first, second } = await etcd.readRoles();
      await etcd.etcd.killMember(first.name);
      await etcd.waitUntilDown(first.name);
      await setNodeReady(cluster, first.name, 'False');
      const since = new Date();
      expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
      expect(await cluster.waitForDecision(first.name, since)).toMatchObject({ reason: 'NothingToLose' });
      await etcd.makeWhole();

      await Promise.all([first, second].map(({ name }) => etcd.etcd.killMember(name)));
      await Promise.all([first, second].map(({ name }) => etcd.waitUntilDown(name)));
      const refused = await etcd.remove(first.name);
      expect(refused.exitCode).toBe(1);
      expect(refused.stderr).toMatch(/(Can't tell whether etcd cluster default\/etcd can spare|has no leader: )/);
      expect(refused.stderr).toContain(
        `then delete it again:\n  kubectl annotate pod ${first.name} -n default --overwrite etcd-guard.io/break-glass="REASON"`,
      );
      await setNodeReady(cluster, first.name, 'True');
      expect(await etcd.remove(first.name, second.name)).toMatchObject({ exitCode: 0 });
      expect((await etcd.readPod(leader.name))?.metadata.deletionTimestamp).toBeUndefined();
    });

    test('a member whose pod comes back at another address is queried there at once', async () => {
      const { leader, first } = await etcd.readRoles();
      const formerly = await startAlias('127.0.0.69', first.address);
      const run = createMemberRunner(etcd.etcd);
      etcd.insteadOf.set(first.name, async (pod) => ({
        ...(await run(pod)),
        podIP: formerly.host,
      }));
      const review = await buildReview(etcd, leader.name);
      const expectBothToAdviseEviction = async (): Promise<void> => {
        for (const replica of cluster.replicas) {
          const { message } = await getRefusal(replica, review);
          expect(message).toMatch(/\nNext: evict it, .+ 3\/3 voters healthy, quorum 2]\nReason: LeaderProtected$/s);
        }
      };
      const replaceFirst = async (): Promise<void> => {
        expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
        await etcd.bringBack(first);
        // On a busy machine a member that restarts may start an election.
        await etcd.etcd.moveLeader(leader.name);
        await until('the status has the leader and no entry', async () => {
          const { status } = await cluster.api.admin.get(etcd.guardPath);
          return status?.['leader'] === leader.name && status['disruptedPods'] === undefined;
        });
      };
      await replaceFirst();
      await expectBothToAdviseEviction();
      etcd.insteadOf.clear();
      await formerly.close();
      await replaceFirst();
      await expectBothToAdviseEviction();
    });

    test('a pod without an address is treated like a member that does not answer', async () => {
      const { leader, first, second } = await etcd.readRoles();
      const starting = Promise.withResolvers<never>();
      etcd.insteadOf.set(first.name, () => starting.promise);
      expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
      await etcd.replace(first);
      const refused = await etcd.remove(second.name);
      expect(refused.stderr).toMatch(
        new RegExp(`^${escapeRegExp(FORBIDDEN)}${second.name} ${waitPattern(first.name)}\nReason: QuorumAtRisk$`),
      );
      expect((await etcd.remove(leader.name)).stderr).toContain(`${leader.name} leads`);
      const since = new Date();
      expect(await etcd.remove(first.name, '--wait=false')).toMatchObject({ exitCode: 0 });
      expect(await cluster.waitForDecision(first.name, since)).toMatchObject({ reason: 'NothingToLose' });
      starting.reject(new Error('given up'));
      await etcd.waitUntilGone(first.name);
    });
  });

  describe('hand-offs', () => {
    let etcd: GuardedEtcd;

    beforeAll(async () => {
      // etcd answers MoveLeader after a heartbeat. A long one leaves time to kill a replica during a hand-off.
      etcd = await cluster.addEtcd({ name: 'moving', firstHost: 71, heartbeatMs: 500, electionTimeoutMs: 2_500 });
    });

    afterAll(() => cluster.removeEtcds());

    beforeEach(async () => {
      await etcd.makeWhole();
    });

    test('prefer a node that is not cordoned', async () => {
      for (const spared of [0, 1] as const) {
        await etcd.makeWhole();
        const { leader, first, second } = await etcd.readRoles();
        const [to, cordoned] = spared === 0 ? [first, second] : [second, first];
        await cluster.api.kubectl('cordon', getNode(leader.name), getNode(cordoned.name));
        await etcd.evict(leader.name);
        expect((await etcd.etcd.waitForLeader()).name).toBe(to.name);
        await etcd.waitUntilGone(leader.name);
      }
    });

    /** Returns the leader whose eviction the killed replica was reviewing. Starts over if the kill came too late. */
    async function killReplicaDuringHandOff(attempts = 3): Promise<EtcdMember> {
      const doomed = await cluster.startReplica();
      const { leader } = await etcd.readRoles();
      // Connect to every member first, so that the next review spends its time on the hand-off.
      await doomed.review(evictionReview(leader.name, DRY));
      let answer: ReviewResponse | undefined;
      const answering = doomed.review(evictionReview(leader.name)).then(
        (response) => (answer = response),
        () => 'killed',
      );
      try {
        await until(
          'a hand-off is under way',
          async () => answer ?? Object.values(await etcd.readLedger()).some(({ handOffTo }) => handOffTo),
          { intervalMs: 1 },
        );
      } finally {
        await doomed.stop();
      }
      if ((await answering) === 'killed') return leader;
      expect(answer).toMatchObject({ allowed: true });
      if (attempts === 1) throw new Error('each hand-off was over before the kill');
      await etcd.makeWhole();
      return killReplicaDuringHandOff(attempts - 1);
    }

    test('keep their reservation when the replica is killed, and another replica continues', async () => {
      const [other] = cluster.replicas;
      const leader = await killReplicaDuringHandOff();
      const [entry] = Object.values(await etcd.readLedger());
      expect(entry).toMatchObject({ pod: leader.name, by: 'alice', reason: 'Spared' });
      const candidate = etcd.etcd.members.find(({ id }) => id === entry?.handOffTo);
      if (candidate === undefined) throw new Error('no candidate');

      // The replica may have been killed before or after it sent MoveLeader.
      const { message } = await getRefusal(other, await buildReview(etcd, candidate.name));
      expect(message).toMatch(
        new RegExp(
          `^(${candidate.name} leads|Leadership of) etcd cluster default/moving( is being transferred to ` +
            `${candidate.name})?[^]+${FACTS}\nReason: LeaderProtected$`,
        ),
      );
      await etcd.etcd.moveLeader(candidate.name);
      const third = etcd.etcd.members.find(({ name }) => name !== leader.name && name !== candidate.name);
      const needed = await getRefusal(other, await buildReview(etcd, third?.name ?? ''));
      expect(needed.message).toContain(`Without ${third?.name}, etcd cluster default/moving`);
      await etcd.evict(leader.name);
      await etcd.waitUntilGone(leader.name);
    });

    test('that are abandoned protect their candidate for two minutes, and no longer', async () => {
      const { leader, first, second } = await etcd.readRoles();
      await etcd.reserve(leader.name, 1, { handOffTo: first.id });
      const waiting = await getRefusal(cluster.replicas[0], await buildReview(etcd, first.name));
      expect(waiting.message).toMatch(
        new RegExp(
          `^Leadership of etcd cluster default/moving is being transferred to ${first.name}\\.\nNext: retry in a few seconds\\.\n${FACTS}\nReason: LeaderProtected$`,
        ),
      );
      const late = await getRefusal(cluster.replicas[1], evictionReview(leader.name));
      expect(late).toMatchObject({ code: 429, reason: 'TooManyRequests' });
      expect(late.message).toContain('Moving leadership failed (no new leader was confirmed in time).');

      await etcd.reserve(leader.name, 121, { handOffTo: first.id });
      expect(await cluster.replicas[0].review(await buildReview(etcd, first.name, DRY))).toMatchObject({
        allowed: true,
      });
      await etcd.evict(leader.name);
      expect([first.id, second.id]).toContain((await etcd.etcd.waitForLeader()).id);
      await etcd.waitUntilGone(leader.name);
    });
  });

  describe('reservations', () => {
    let etcd: GuardedEtcd;
    const budgets = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';

    beforeAll(async () => {
      etcd = await cluster.addEtcd({ name: 'slots', firstHost: 81 });
      await cluster.api.startControllerManager(['disruption']);
    });

    afterAll(() => cluster.removeEtcds());

    beforeEach(async () => {
      await etcd.makeWhole();
    });

    test('expire when a PDB keeps refusing the eviction', async () => {
      const { first, second } = await etcd.readRoles();
      await createBudget();
      try {
        const budget = {
          code: 429,
          message: expect.stringMatching(/^Cannot evict pod as it would violate/),
        };
        await expect(etcd.evict(first.name)).rejects.toMatchObject(budget);
        const ledger = await etcd.readLedger();
        expect(Object.values(ledger)).toMatchObject([{ pod: first.name, reason: 'Spared' }]);
        await expect(etcd.evict(first.name)).rejects.toMatchObject(budget);
        expect(await etcd.readLedger()).toStrictEqual(ledger);

        // A pod that has become Ready since would renew the reservation.
        const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: new Date(0).toISOString() }];
        for (const { name } of etcd.etcd.members) {
          await cluster.api.admin.merge(`${etcd.podPath(name)}/status`, { status: { conditions } });
        }
        await etcd.reserve(first.name, 75);
        await expect(etcd.evict(first.name)).rejects.toMatchObject({
          code: 429,
          reason: 'TooManyRequests',
          message: expect.stringMatching(
            new RegExp(
              `^${escapeRegExp(REFUSED)}The deletion of ${first.name} was allowed 7\\d s ago, but ` +
                'a PodDisruptionBudget or another webhook denied it\\.\nNext: look at the PDBs, and retry in 4\\d s:\n  kubectl get pdb -n default\n',
            ),
          ),
        });
        await expect(etcd.evict(second.name)).rejects.toMatchObject({
          message: expect.stringMatching(
            /has to wait: the deletion of \S+ was allowed 7\d s ago\..+ or in 4\d s if it was never deleted/s,
          ),
        });

        await etcd.reserve(first.name, 121);
        // PodDisruptionBudgets don't apply to a DELETE.
        const since = new Date();
        expect(await etcd.remove(second.name)).toMatchObject({ exitCode: 0 });
        expect(await cluster.waitForDecision(second.name, since)).toMatchObject({ reason: 'Spared' });
      } finally {
        await cluster.api.kubectl('delete', 'poddisruptionbudget', 'slots');
      }
    });

    async function createBudget(): Promise<void> {
      const { members } = etcd.etcd;
      await cluster.api.admin.create(budgets, {
        apiVersion: 'policy/v1',
        kind: 'PodDisruptionBudget',
        metadata: { name: 'slots' },
        spec: { minAvailable: members.length, selector: { matchLabels: { app: 'slots' } } },
      });
      await until('the budget counts', async () => {
        const { status } = await cluster.api.admin.get(`${budgets}/slots`);
        return status?.['currentHealthy'] === members.length;
      });
    }

    test('are refused, with the cause, while the API server hangs until the Lease is lost', async () => {
      const { first } = await etcd.readRoles();
      const review = await buildReview(etcd, first.name);
      const eviction = evictionReview(first.name);
      const { process } = cluster.api;
      const countLeaseHolders = async () => {
        const samples = await Promise.all(cluster.replicas.map((one) => one.readSamples('etcdguard_keeps_status')));
        return samples.flatMap((series) => Object.values(series)).filter((value) => value === 1).length;
      };
      await until('a replica holds the Lease', async () => (await countLeaseHolders()) === 1, { timeoutMs: 60_000 });
      process.pause();
      try {
        for (const asked of [review, eviction, review]) {
          const { code, reason, message } = await getRefusal(cluster.replicas[0], asked);
          expect({ code, reason }).toStrictEqual(
            asked === eviction ? { code: 429, reason: 'TooManyRequests' } : { code: 500, reason: 'InternalError' },
          );
          expect(message).toMatch(
            /^etcd-guard can't find out what is guarded: .*the API server.*\. Next: retry once the API server answers\.\n(Like a disruption budget.*\n)?Reason: InternalError$/,
          );
        }
        await until('the Lease is given up', async () => (await countLeaseHolders()) === 0, { timeoutMs: 60_000 });
      } finally {
        process.resume();
      }
      expect(await cluster.replicas[0].review(review)).toMatchObject({ allowed: true });
      expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
    });
  });

  describe('data on an emptyDir', () => {
    let etcd: GuardedEtcd;

    beforeAll(async () => {
      etcd = await cluster.addEtcd({
        name: 'scratch',
        firstHost: 91,
        data: {
          volumes: [{ name: 'data', emptyDir: {} }],
          container: {
            args: ['--data-dir=/var/run/etcd/default.etcd'],
            volumeMounts: [{ name: 'data', mountPath: '/var/run/etcd' }],
          },
        },
      });
    });

    test('is lost with its pod, with a warning, and other deletions are refused until the member is back', async () => {
      const { leader, first, second } = await etcd.readRoles();
      const gone = await etcd.remove(first.name);
      expect(gone).toMatchObject({ exitCode: 0 });
      expect(gone.stderr.split('\n')).toStrictEqual([
        `Warning: Don't delete another member of etcd cluster default/scratch until ${first.name} is healthy again: 2 healthy voters remain, the minimum.`,
        `Warning: ${first.name} keeps its data on an emptyDir: the data is deleted with the pod.`,
      ]);
      // The pod returns without the member's data, so etcd refuses to start.
      await rm(first.dataDir, { recursive: true });
      await etcd.replace(first);
      await etcd.waitUntilDown(first.name);
      const held = await etcd.remove(second.name);
      expect(held.stderr).toMatch(
        new RegExp(`^${escapeRegExp(FORBIDDEN)}${second.name} ${waitPattern(first.name)}\nReason: QuorumAtRisk$`),
      );
      expect((await etcd.remove(leader.name)).stderr).toContain(`${leader.name} leads`);

      // Repair it by replacing first the member and then the pod.
      const { exitCode } = await etcd.etcd.etcdctlAt([leader.name], 'member', 'remove', first.id);
      expect(exitCode).toBe(0);
      await until('the member is added again', async () => {
        const peers = `--peer-urls=${first.peerUrl}`;
        const added = await etcd.etcd.etcdctlAt([leader.name], 'member', 'add', first.name, peers);
        return added.exitCode === 0;
      });
      const since = new Date();
      expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
      expect(await cluster.waitForDecision(first.name, since)).toMatchObject({ reason: 'KnownDown' });
      await rm(first.dataDir, { recursive: true, force: true });
      await etcd.bringBack(first);
      expect(etcd.etcd.member(first.name).id).not.toBe(first.id);
      expect(await etcd.remove(second.name, '--dry-run=server')).toMatchObject({ exitCode: 0 });
    });

    test('keeps the pods from being deleted when all members are down, until break-glass is set', async () => {
      await etcd.makeWhole();
      const names = etcd.etcd.members.map(({ name }) => name);
      await Promise.all(names.map((name) => etcd.etcd.killMember(name)));
      await Promise.all(names.map((name) => etcd.waitUntilDown(name)));
      const refused = await etcd.remove(names[0] ?? '');
      expect(refused.exitCode).toBe(1);
      expect(refused.stderr).toMatch(
        new RegExp(
          `^${escapeRegExp(FORBIDDEN)}etcd-guard can't reach etcd cluster default/scratch \\(.+\\), so ${names[0]} stays\\.\n` +
            'It is down, but its data would be deleted with the pod \\(on an emptyDir\\)\\.\n' +
            `Next: check etcd's pods\\. .+\n${overridePattern(names[0] ?? '')}\n\\[${names.map((name) => `${name} at \\S+:\\d+.*`).join(', ')}]\nReason: Unverifiable$`,
        ),
      );
      const glass = 'etcd-guard.io/break-glass=all data is lost';
      await cluster.api.kubectl('annotate', 'pod', ...names, glass);
      const broken = await etcd.remove(...names);
      expect(broken.exitCode).toBe(0);
      expect(broken.stderr.split('\n')).toStrictEqual(
        names.map(
          (name) => `Warning: etcd-guard allows deleting ${name} without a check: etcd-guard.io/break-glass is set.`,
        ),
      );
    });
  });

  test('dead pods with data on a PVC may be deleted despite other mounts, unless the PVC is being deleted', async () => {
    await cluster.api.apply(claim('data'));
    const etcd = await cluster.addEtcd({
      name: 'kept',
      firstHost: 161,
      data: {
        volumes: [
          { name: 'data', persistentVolumeClaim: { claimName: 'data' } },
          { name: 'scratch', emptyDir: {} },
        ],
        container: {
          env: [{ name: 'ETCD_DATA_DIR', value: '/bitnami/etcd/data' }],
          volumeMounts: [
            { name: 'data', mountPath: '/bitnami/etcd' },
            { name: 'scratch', mountPath: '/opt/bitnami/etcd/conf' },
          ],
        },
      },
    });
    const { leader, first, second } = await etcd.readRoles();
    const dead = [leader.name, first.name];
    await Promise.all(dead.map((name) => etcd.etcd.killMember(name)));
    await Promise.all(dead.map((name) => etcd.waitUntilDown(name)));
    expect(await etcd.remove(second.name)).toMatchObject({ exitCode: 1 });
    for (const name of dead) {
      expect(await etcd.remove(name, '--dry-run=server')).toMatchObject({ exitCode: 0 });
    }
    // The PVC stays Terminating while pods use it, which is easy to miss.
    await cluster.api.kubectl('delete', 'pvc', 'data', '--wait=false');
    for (const name of dead) {
      const { exitCode, stderr } = await etcd.remove(name, '--dry-run=server');
      expect(exitCode).toBe(1);
      expect(stderr).toContain(
        'It is down, but its data would be deleted with the pod (on PVC data, which is being deleted).',
      );
    }
  });

  describe('Secrets', () => {
    const ROLE = fileURLToPath(new URL('../../deploy/webhook/components/secrets/secrets-role.yaml', import.meta.url));

    beforeAll(async () => {
      await cluster.api.kubectl('apply', '-f', ROLE);
    });

    test('for authentication that are wrong each get their own message, and can be rotated without a restart', async () => {
      const auth = { secretName: 'etcd-auth' };
      const locked = await cluster.addEtcd({
        name: 'locked',
        firstHost: 111,
        auth: { username: 'root', password: 'right' },
        guard: { members: { auth } },
      });
      const { leader, first } = await locked.readRoles();
      const title = 'Secret default/etcd-auth \\(spec\\.members\\.auth\\)';
      const mend = 'fix that, then retry';
      await expectBothToSay(
        cluster.replicas,
        locked,
        first.name,
        unverifiablePattern(locked, first.name, `${title} does not exist; it must have the keys .+`, mend),
      );
      await writeSecret(cluster, 'etcd-auth', { username: 'root' });
      await expectBothToSay(
        cluster.replicas,
        locked,
        first.name,
        unverifiablePattern(locked, first.name, `${title} lacks password \\(it has username\\); see docs/.+`, mend),
      );
      await writeSecret(cluster, 'etcd-auth', { username: 'root', password: 'wrong' });
      // Which calls need a login depends on etcd's version. If none does, the wrong password has no effect.
      const wrong = await cluster.replicas[0].review(await buildReview(locked, first.name, DRY));
      const said = wrong.allowed ? 'allowed' : wrong.status?.message;
      expect(said).toMatch(/^allowed$|invalid user ID or password/);
      await writeSecret(cluster, 'etcd-auth', { username: 'root', password: 'right\n' });
      await expectBothToSay(
        cluster.replicas,
        locked,
        leader.name,
        new RegExp(`^${leader.name} leads etcd cluster default/locked\\b`),
      );
      await locked.evict(leader.name);
      await locked.waitUntilGone(leader.name);
      expect((await locked.etcd.waitForLeader()).name).not.toBe(leader.name);
    });
  });
});

/** Ends at once, with an error. */
async function startCrashingProcess({ host }: EtcdMember) {
  const process = await ManagedProcess.start('false', []);
  return { podIP: host, exit: process.exit, stop: () => process.stop(0) };
}

/** Returns the pattern of the refusal that other members get while only this one is unhealthy. */
function waitPattern(name: string): string {
  return [
    `(can't be deleted|has to wait): (the deletion of )?${name} [^;\n]+`,
    'Without .+ would keep 1 healthy voter and needs 2\\.',
    `Next: (bring ${name} back|wait for it|see why ${name} has (ended|not started)|retry once ${name} is healthy)[^]+`,
    FACTS,
  ].join('\n');
}

function overridePattern(pod: string): string {
  return `Override .+:\n  kubectl annotate pod ${pod} -n default --overwrite etcd-guard\\.io/break-glass="REASON" \\S+-until=\\S+`;
}

function escapeRegExp(text: string): string {
  return text.replaceAll(/[.*+?^${}()|[\]\\]/g, String.raw`\$&`);
}

/** The review that the API server would send for a DELETE of this pod as it is now. */
async function buildReview(guarded: GuardedEtcd, name: string, options = {}): Promise<unknown> {
  const pod = await guarded.readPod(name);
  const { uid = '', labels } = pod?.metadata ?? {};
  return deleteReview(name, { uid, metadata: { labels }, ...options });
}

/** Sends a review that the replica must refuse, and returns the refusal. */
async function getRefusal(replica: GuardProcess, review: unknown): Promise<NonNullable<ReviewResponse['status']>> {
  const { allowed, status } = await replica.review(review);
  if (allowed || status === undefined) throw new Error('it was allowed');
  return status;
}

/** Waits until both replicas give the expected answer. Permissions and Secrets take effect with a delay. */
async function expectBothToSay(
  replicas: GuardedCluster['replicas'],
  guarded: GuardedEtcd,
  pod: string,
  words: RegExp,
): Promise<void> {
  const review = await buildReview(guarded, pod, DRY);
  for (const replica of replicas) {
    await until(`a replica says ${words.source}`, async () => {
      const { status } = await replica.review(review);
      if (words.test(status?.message ?? '')) return true;
      throw new Error(status?.message ?? 'allowed');
    });
  }
}

function unverifiablePattern({ guardPath }: GuardedEtcd, pod: string, why: string, then: string): RegExp {
  const name = guardPath.split('/').at(-1) ?? '';
  return new RegExp(
    `^Can't tell whether etcd cluster default/${name} can spare ${pod}: ${why}\\.\nNext: ${then}\\.\n${overridePattern(pod)}\nReason: Unverifiable$`,
  );
}

async function setNodeReady({ api }: GuardedCluster, member: string, status: string): Promise<void> {
  const now = new Date().toISOString();
  const ready = { type: 'Ready', status, lastHeartbeatTime: now, lastTransitionTime: now };
  await api.admin.patch(`/api/v1/nodes/${getNode(member)}/status`, {
    status: { conditions: [{ ...ready, reason: 'Test', message: 'test' }] },
  });
}

/** Recreates the Secret, so that none of its former content stays. */
async function writeSecret({ api }: GuardedCluster, name: string, stringData: Record<string, string>): Promise<void> {
  const metadata = { name, namespace: 'default' };
  await api.kubectl('delete', 'secret', name, '--ignore-not-found');
  await api.apply({ apiVersion: 'v1', kind: 'Secret', metadata, stringData });
}
