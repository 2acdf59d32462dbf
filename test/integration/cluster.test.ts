import { afterAll, afterEach, beforeAll, describe, expect, inject, test, onTestFinished } from 'vitest';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { leaderRefusal } from '../harness/guard/admission-webhook.ts';
import { startEtcdCluster, type EtcdCluster, type EtcdMember } from '../harness/etcd/etcd-cluster.ts';
import {
  deleteReview,
  evictionReview,
  guardFile,
  guardFor,
  startGuard,
  type GuardProcess,
  type ReviewResponse,
} from '../harness/guard/guard-process.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';

describe('the built program and a real etcd', () => {
  /** Each has a guard of the same etcd, and so a ledger of its own. */
  const NAMESPACES = ['default', ...Array.from({ length: 15 }, (_, at) => `fresh-${at}`)];
  const unused = NAMESPACES.slice(1);
  let cluster: EtcdCluster;
  let guard: GuardProcess;

  beforeAll(async () => {
    cluster = await startEtcdCluster();
    const guards = NAMESPACES.map((namespace) => guardFor(cluster, { namespace }));
    const lenient = guardFor(cluster, { namespace: 'lenient', policy: { unknown: 'Allow' } });
    guard = await startGuard({ program: inject('program'), guards: guardFile(...guards, lenient) });
  });

  afterAll(async () => {
    await guard?.stop();
    await cluster?.stop();
  });

  afterEach(async () => {
    for (const { name, process } of cluster.members) if (process.running) cluster.resumeMember(name);
    const ended = cluster.members.filter(({ process }) => !process.running);
    await Promise.all(ended.map(({ name }) => cluster.restartMember(name)));
    await cluster.waitHealthy();
  });

  /** Makes reviews for a guard whose ledger is empty. */
  function takeFreshNamespace() {
    const namespace = unused.shift();
    if (namespace === undefined) throw new Error('more namespaces are needed');
    return {
      namespace,
      deletion: (pod: string, dryRun = false) => deleteReview(pod, { namespace, dryRun }),
      eviction: (pod: string) => evictionReview(pod, { namespace }),
    };
  }

  test('returns complete AdmissionReview responses', async () => {
    const { leader, first, second } = await readRoles(cluster);
    const { term } = (await cluster.readStatus(leader.name)) ?? {};
    const refused = `${leaderRefusal(leader, term, [first, second])}\nReason: LeaderProtected`;
    const { body, status } = await guard.post(deleteReview(leader.name));
    expect(status).toBe(200);
    expect(body).toStrictEqual({
      apiVersion: 'admission.k8s.io/v1',
      kind: 'AdmissionReview',
      response: {
        uid: expect.any(String),
        allowed: false,
        status: {
          status: 'Failure',
          message: refused,
          reason: 'Forbidden',
          code: 403,
          details: { causes: [{ reason: 'LeaderProtected' }] },
        },
        auditAnnotations: {
          decision: 'deny',
          reason: 'LeaderProtected',
          guard: 'default/etcd',
          member: leader.id,
        },
      },
    });
    expect((await guard.post(deleteReview(first.name))).body).toStrictEqual({
      apiVersion: 'admission.k8s.io/v1',
      kind: 'AdmissionReview',
      response: {
        uid: expect.any(String),
        allowed: true,
        warnings: [
          `Don't delete another member of etcd cluster default/etcd until ${first.name} is healthy again: 2 healthy voters remain, the minimum.`,
          `${first.name} keeps its data in its container, on no volume: the data is deleted with the pod.`,
        ],
        auditAnnotations: {
          decision: 'allow',
          reason: 'Spared',
          guard: 'default/etcd',
          member: first.id,
        },
      },
    });
    const needed = `Without ${second.name}, etcd cluster default/etcd`;
    const { response } = evictionBody(await guard.post(evictionReview(second.name)));
    expect(response).toStrictEqual({
      uid: expect.any(String),
      allowed: false,
      status: {
        status: 'Failure',
        message: expect.stringContaining(needed),
        reason: 'TooManyRequests',
        code: 429,
        details: {
          causes: [
            { reason: 'DisruptionBudget', message: expect.stringContaining(needed) },
            { reason: 'QuorumAtRisk' },
          ],
        },
      },
      auditAnnotations: {
        decision: 'deny',
        reason: 'QuorumAtRisk',
        guard: 'default/etcd',
        member: second.id,
      },
    });
  });

  test('hands leadership over for an eviction', async () => {
    const { deletion, eviction } = takeFreshNamespace();
    const { leader } = await readRoles(cluster);
    expect(await guard.review(eviction(leader.name))).toMatchObject({
      allowed: true,
      auditAnnotations: { decision: 'allow', reason: 'Spared', member: leader.id },
    });
    const next = await cluster.waitForLeader();
    expect(next.id).not.toBe(leader.id);
    expect(getReason(await guard.review(deletion(next.name)))).toBe('deny LeaderProtected');
  });

  test('the protection moves when the leader is killed, and neither survivor may be deleted meanwhile', async () => {
    const { deletion } = takeFreshNamespace();
    const { leader, first, second } = await readRoles(cluster);
    await cluster.killMember(leader.name);
    const allowedOnes: unknown[] = [];
    const protectedOne = await until('one survivor is protected as the leader', async () => {
      const reviews = await Promise.all(
        [first, second].map(async (member) => ({
          member,
          ...(await guard.review(deletion(member.name))),
        })),
      );
      allowedOnes.push(...reviews.filter(({ allowed }) => allowed).map(getReason));
      return reviews.find(
        ({ member, auditAnnotations }) =>
          auditAnnotations?.['reason'] === 'LeaderProtected' && auditAnnotations['member'] === member.id,
      )?.member;
    });
    // Two of three are left: whatever the election is at, both are needed.
    expect(allowedOnes).toStrictEqual([]);
    expect((await cluster.waitForLeader()).id).toBe(protectedOne.id);
    expect(getReason(await guard.review(deletion(leader.name)))).toBe('allow NothingToLose');
  });

  describe('a member that does not answer', () => {
    test('is not counted as healthy while it is paused with its connections open', async () => {
      const { namespace, deletion } = takeFreshNamespace();
      const { leader, first, second } = await readRoles(cluster);
      expect(getReason(await guard.review(deletion(first.name, true)))).toBe('allow Spared');
      cluster.pauseMember(second.name);
      expect(await reviewWithShortTimeout(guard, deletion(first.name))).toBe('deny QuorumAtRisk');
      expect(await reviewWithShortTimeout(guard, deletion(leader.name))).toBe('deny LeaderProtected');
      expect(await reviewWithShortTimeout(guard, deletion(second.name))).toBe('allow NothingToLose');
      const unknown = `etcdguard_cluster_voters{namespace="${namespace}",guard="etcd",health="unknown"} 1`;
      await until('the gauges say so', async () => (await guard.readMetrics()).includes(unknown));
    });

    test('may be deleted if it was paused as leader, and the next leader is protected', async () => {
      const { deletion } = takeFreshNamespace();
      const { leader } = await readRoles(cluster);
      cluster.pauseMember(leader.name);
      const next = await cluster.waitForLeader();
      expect(await reviewWithShortTimeout(guard, deletion(next.name))).toBe('deny LeaderProtected');
      expect(await reviewWithShortTimeout(guard, deletion(leader.name))).toBe('allow NothingToLose');
    });
  });

  test('refuses the last survivor from the start, and with unknown: Allow once it has stepped down', async () => {
    const { deletion } = takeFreshNamespace();
    const { leader, first, second } = await readRoles(cluster);
    await Promise.all([first, second].map(({ name }) => cluster.killMember(name)));
    const allowedOnes: unknown[] = [];
    await until('the last one has given up to lead', async () => {
      const answer = await guard.review(deletion(leader.name));
      if (answer.allowed) allowedOnes.push(answer);
      return getReason(answer) === 'deny QuorumLost';
    });
    expect(allowedOnes).toStrictEqual([]);
    expect(getReason(await guard.review(deleteReview(leader.name, { namespace: 'lenient' })))).toBe('deny QuorumLost');
  });

  test('a learner may be deleted', async () => {
    const learner = await cluster.addLearner();
    const own = await startGuard({
      program: inject('program'),
      guards: guardFile(guardFor(cluster)),
    });
    onTestFinished(() => own.stop());
    const { leader } = await readRoles(cluster);
    expect(await own.review(deleteReview(learner.name))).toMatchObject({
      allowed: true,
      auditAnnotations: { reason: 'Learner', member: learner.id },
    });
    const { status } = await own.review(deleteReview(leader.name));
    expect(status?.message).toContain('3/3 voters healthy, quorum 2');
  });
});

test('works with mutual TLS and an etcd user without permissions, and leaks no secret', async () => {
  const PASSWORD = 'CANARY-password';
  const auth = { username: 'guard', password: PASSWORD };
  const cluster = await startEtcdCluster({ clientCertAuth: true, auth });
  onTestFinished(() => cluster.stop());
  const { certificates } = cluster;
  if (certificates === undefined) throw new Error('no TLS');
  const secrets = await createTemporaryDirectory('secrets');
  onTestFinished(() => secrets.remove());
  const usernameFile = join(secrets.path, 'username');
  const passwordFile = join(secrets.path, 'password');
  await writeFile(usernameFile, 'guard\n');
  await writeFile(passwordFile, `${PASSWORD}\n`);
  const secure = guardFor(cluster, {
    tls: {
      caFile: certificates.caFile,
      serverName: '{pod}.etcd.default.svc',
      certFile: certificates.certFile,
      keyFile: certificates.keyFile,
    },
    auth: { usernameFile, passwordFile },
  });
  const guard = await startGuard({
    program: inject('program'),
    guards: guardFile(secure),
    args: ['--log-level=debug'],
  });
  onTestFinished(() => guard.stop());
  const { leader, first, second } = await readRoles(cluster);
  expect(getReason(await guard.review(deleteReview(leader.name)))).toBe('deny LeaderProtected');
  expect(getReason(await guard.review(deleteReview(first.name)))).toBe('allow Spared');
  expect(getReason(await guard.review(deleteReview(second.name)))).toBe('deny QuorumAtRisk');

  // A new password that is wrong comes in with a reload.
  await writeFile(passwordFile, `${PASSWORD}-wrong\n`);
  await guard.waitForLog('guards reloaded');
  const answer = await guard.review(deleteReview(second.name));
  expect(answer.allowed).toBe(false);
  const allOutput = guard.process.output + JSON.stringify(answer) + (await guard.readMetrics());
  expect(allOutput).not.toContain(PASSWORD);
  const key = await readFile(certificates.keyFile, 'utf8');
  const serving = await readFile(guard.certificate.keyFile, 'utf8');
  const lines = [...key.split('\n'), ...serving.split('\n')].filter((line) => line !== '');
  expect(lines.filter((line) => allOutput.includes(line))).toStrictEqual([]);
});

function evictionBody({ body }: { readonly body: unknown }): { readonly response: unknown } {
  return typeof body === 'object' && body !== null && 'response' in body
    ? { response: body.response }
    : { response: undefined };
}

async function readRoles(cluster: EtcdCluster): Promise<{
  leader: EtcdMember;
  first: EtcdMember;
  second: EtcdMember;
}> {
  const leader = await cluster.waitForLeader();
  const [first, second] = await cluster.listFollowers();
  if (first === undefined || second === undefined) throw new Error('three members are needed');
  return { leader, first, second };
}

function getReason({ auditAnnotations }: ReviewResponse): string {
  return `${auditAnnotations?.['decision']} ${auditAnnotations?.['reason']}`;
}

/** With the three seconds that some clusters allow. */
async function reviewWithShortTimeout(guard: GuardProcess, review: unknown): Promise<string> {
  return getReason(await guard.review(review, '?timeout=3s'));
}
