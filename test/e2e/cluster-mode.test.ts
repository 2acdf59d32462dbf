import { readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { PROTECTED, REFUSED, WEBHOOK } from '../harness/guard/admission-webhook.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { LASTING_LEADER, type EtcdCluster, type EtcdMember } from '../harness/etcd/etcd-cluster.ts';
import { createMemberRunner } from '../harness/workloads/etcd-pods.ts';
import {
  deleteReview,
  evictionReview,
  type DeletionOptions,
  type ReviewResponse,
  type GuardProcess,
  type LogLine,
} from '../harness/guard/guard-process.ts';
import { GuardedCluster, parseLedger, type Entry, type GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { KubeError, type KubeObject } from '../harness/kubernetes/kube-client.ts';
import type { KubeletOptions } from '../harness/kubernetes/kubelet.ts';
import { StatefulEtcd } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';
import { testLong } from '../harness/runner/once.ts';

const MANIFESTS = fileURLToPath(new URL('../../deploy/webhook/', import.meta.url));
/** The user in the shipped ClusterRoleBinding. */
const GUARD_USER = 'system:serviceaccount:etcd-guard:etcd-guard';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const DRY = { dryRun: true };
/** The longest timeout that a webhook may have. A slow machine can't review a burst within the usual ten seconds. */
const TIMEOUT_SECONDS = 30;
/** Metadata that every write of a status changes, too. */
const CHANGED_BY_STATUS_WRITES: ReadonlySet<string> = new Set(['resourceVersion', 'managedFields']);

const EVENTS = '/api/v1/namespaces/default/events';
const WEBHOOK_CONFIGURATION = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard';
const ROLE = '/apis/rbac.authorization.k8s.io/v1/clusterroles/etcd-guard';

const eventSchema = z.looseObject({
  metadata: z.looseObject({ name: z.string(), resourceVersion: z.string() }),
  involvedObject: z.looseObject({ kind: z.string(), name: z.string(), uid: z.string() }),
  type: z.string(),
  reason: z.string(),
  message: z.string(),
  count: z.number(),
  source: z.looseObject({ component: z.string().optional() }),
});
type Event = z.infer<typeof eventSchema>;

const roleSchema = z.looseObject({
  rules: z.array(z.looseObject({ resources: z.array(z.string()) })),
});

async function holdsLease(replica: GuardProcess): Promise<boolean> {
  const samples = await replica.readSamples('etcdguard_keeps_status');
  return samples['etcdguard_keeps_status'] === 1;
}

/** Counts the replica's Status requests that etcd has answered. */
async function countStatusRequests(replica: GuardProcess): Promise<number> {
  const samples = await replica.readSamples('etcdguard_etcd_request_duration_seconds_count');
  return samples['etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="ok"}'] ?? 0;
}

describe('cluster mode, with two replicas and the shipped permissions', () => {
  let cluster: GuardedCluster;
  let api: KubeApiserver;
  let replicas: GuardedCluster['replicas'];
  let etcd: GuardedEtcd;
  /** Every reservation that was ever written, by pod uid. The status may drop a finished one at any time. */
  const written = new Map<string, Entry>();
  const watching = new AbortController();

  function recordEntries(object: KubeObject): void {
    for (const [uid, entry] of Object.entries(parseLedger(object))) written.set(uid, entry);
  }

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    ({ api, replicas } = cluster);
    await api.admin.merge(WEBHOOK_CONFIGURATION, { webhooks: [{ name: WEBHOOK, timeoutSeconds: TIMEOUT_SECONDS }] });
    etcd = await cluster.addEtcd({ name: 'etcd', firstHost: 11, ...LASTING_LEADER });
    const handlers = { synced: () => undefined, changed: recordEntries, deleted: () => undefined };
    void api.admin.watch(GUARDS, handlers, watching.signal).catch(() => undefined);
  });

  afterAll(async () => {
    watching.abort();
    await cluster?.stop();
  });

  beforeEach(async () => {
    await etcd.makeWhole();
  });

  async function expectToStay({ name }: EtcdMember): Promise<void> {
    const pod = await etcd.readPod(name);
    expect(pod?.metadata.name).toBe(name);
    expect(pod?.metadata.deletionTimestamp).toBeUndefined();
    expect(etcd.etcd.member(name).process.running).toBe(true);
  }

  async function readEntries(): Promise<readonly Entry[]> {
    return Object.values(await etcd.readLedger());
  }

  /** Reads the parts of the EtcdGuard and the pods that only requests change. The status changes all the time. */
  async function readStanding(): Promise<unknown> {
    const paths = [etcd.guardPath, ...etcd.etcd.members.map(({ name }) => etcd.podPath(name))];
    const objects = await Promise.all(paths.map((path) => api.admin.get(path)));
    const kept = objects.map(({ metadata, spec }) => ({
      spec,
      metadata: Object.entries(metadata).filter(([key]) => !CHANGED_BY_STATUS_WRITES.has(key)),
    }));
    return { kept, ledger: await etcd.readLedger() };
  }

  /** Whether the guard may do this to any object of any namespace. */
  async function isAllowed(verb: string, what: string): Promise<boolean> {
    const [resource, subresource] = what.split('/');
    const group = resource === 'etcdguards' ? 'etcd-guard.io' : '';
    const { status } = await api.admin.create('/apis/authorization.k8s.io/v1/subjectaccessreviews', {
      apiVersion: 'authorization.k8s.io/v1',
      kind: 'SubjectAccessReview',
      spec: { user: GUARD_USER, resourceAttributes: { verb, group, resource, subresource } },
    });
    return status?.['allowed'] === true;
  }

  /** The review that the API server would send for a DELETE of this pod as it is now. */
  async function buildReview({ name }: EtcdMember, options: DeletionOptions = {}): Promise<unknown> {
    const { metadata } = await api.admin.get(etcd.podPath(name));
    const { uid = '', labels } = metadata;
    return deleteReview(name, { uid, metadata: { labels }, ...options });
  }

  /** Returns etcd-guard's Events about the object with this uid. */
  async function listEvents(uid: string): Promise<readonly Event[]> {
    const text = await api.admin.requestText('GET', EVENTS);
    const { items } = z.object({ items: z.array(z.unknown()) }).parse(JSON.parse(text));
    return items
      .flatMap((item) => eventSchema.safeParse(item).data ?? [])
      .filter(({ source }) => source.component === 'etcd-guard')
      .filter(({ involvedObject }) => involvedObject.uid === uid);
  }

  /** Returns a function that lists the object's Events that were created after this call. */
  async function watchNewEvents(uid: string): Promise<() => Promise<readonly Event[]>> {
    const old = new Set((await listEvents(uid)).map(({ metadata }) => metadata.name));
    return async () => (await listEvents(uid)).filter(({ metadata }) => !old.has(metadata.name));
  }

  async function readUid(path: string): Promise<string> {
    const { metadata } = await api.admin.get(path);
    return metadata.uid ?? '';
  }

  async function readUids({ name }: Pick<EtcdMember, 'name'>): Promise<{ pod: string; guard: string }> {
    const [pod, guard] = await Promise.all([readUid(etcd.podPath(name)), readUid(etcd.guardPath)]);
    return { pod, guard };
  }

  /** Waits for an Event of this reason on the object. */
  function waitForEvent(uid: string, reason: string): Promise<Event> {
    return until(`an Event ${reason}`, async () => (await listEvents(uid)).find((one) => one.reason === reason));
  }

  test('grants the permissions that etcd-guard uses, and no others', async () => {
    const asked = [
      ['list', 'etcdguards'],
      ['get', 'etcdguards'],
      ['update', 'etcdguards/status'],
      ['list', 'pods'],
      ['get', 'pods'],
      ['get', 'nodes'],
      ['list', 'nodes'],
      ['get', 'namespaces'],
      ['create', 'events'],
      ['patch', 'events'],
      ['watch', 'etcdguards'],
      ['watch', 'pods'],
      ['list', 'namespaces'],
      ['watch', 'namespaces'],
      ['get', 'events'],
      ['delete', 'events'],
      ['update', 'etcdguards'],
      ['delete', 'etcdguards'],
      ['delete', 'pods'],
      ['patch', 'pods'],
      ['create', 'pods/eviction'],
      ['get', 'secrets'],
      ['list', 'secrets'],
      ['watch', 'nodes'],
    ] as const;
    const answers = await Promise.all(
      asked.map(async ([verb, what]) => ((await isAllowed(verb, what)) ? [`${verb} ${what}`] : [])),
    );
    expect(answers.flat()).toStrictEqual(asked.slice(0, 14).map(([verb, what]) => `${verb} ${what}`));
  });

  describe('Events', () => {
    test('report a refusal, and kubectl describe shows it', async () => {
      const { leader } = await etcd.readRoles();
      const { pod, guard } = await readUids(leader);
      expect(await etcd.remove(leader.name)).toMatchObject({ exitCode: 1 });
      const said = `Delete of ${leader.name} by kubernetes-admin denied: ${leader.name} leads etcd cluster default/etcd`;
      expect(await waitForEvent(pod, 'LeaderProtected')).toMatchObject({
        type: 'Warning',
        message: expect.stringContaining(said),
        action: 'Refused',
        reportingComponent: 'etcd-guard',
      });
      expect(await waitForEvent(guard, 'LeaderProtected')).toMatchObject({
        type: 'Warning',
        message: expect.stringContaining(said),
      });
      const row = /Warning +LeaderProtected +\S.* +etcd-guard +Delete of etcd-\d by/;
      expect((await api.kubectl('describe', `pod/${leader.name}`)).stdout).toMatch(row);
      expect((await api.kubectl('describe', 'etcdguard/etcd')).stdout).toMatch(row);
      const { stdout } = await api.kubectl('get', 'events', '--field-selector', 'source=etcd-guard');
      expect(stdout).toMatch(new RegExp(`Warning +LeaderProtected +pod/${leader.name} +Delete of`));
      expect(stdout).toMatch(/Warning +LeaderProtected +etcdguard\/etcd +Delete of/);
    });

    test('are flushed before a replica exits', async () => {
      const { leader } = await etcd.readRoles();
      const { pod } = await readUids(leader);
      const review = await buildReview(leader);
      const other = await cluster.startReplica();
      try {
        const ofPod = await watchNewEvents(pod);
        for (let turn = 0; turn < 7; turn += 1) await other.review(review);
        other.process.sendSignal('SIGTERM');
        await other.process.exit;
        expect(await ofPod()).toMatchObject([{ reason: 'LeaderProtected', count: 7 }]);
      } finally {
        await other.stop();
      }
    });

    test("that can't be written change no decision, and one warning is logged", async () => {
      const { rules } = roleSchema.parse(await api.admin.get(ROLE));
      const without = rules.filter(({ resources }) => !resources.includes('events'));
      expect(without).toHaveLength(rules.length - 1);
      await api.admin.patch(ROLE, { rules: without });
      const other = await cluster.startReplica();
      try {
        const { leader, first } = await etcd.readRoles();
        const [refused, allowed] = await Promise.all([buildReview(leader), buildReview(first)]);
        const expected = await other.review(refused);
        expect(expected).toMatchObject({ allowed: false, status: { code: 403 } });
        await other.waitForLog('could not write Events; no answer depends on them');
        for (let turn = 0; turn < 3; turn += 1) {
          const { status } = await other.review(refused);
          // The message varies, depending on which members answered in time.
          expect(status).toStrictEqual({ ...expected.status, message: status?.message });
        }
        expect(await other.review(allowed)).toMatchObject({ allowed: true });
        other.process.sendSignal('SIGTERM');
        await other.process.exit;
        const lines = listLogLines(other);
        expect(lines).toMatchObject([{ level: 'warn', msg: 'could not write Events; no answer depends on them' }]);
        expect(JSON.stringify(lines)).toMatch(/missing permission .*\\"create\\" on \\"events\\"/);
      } finally {
        await other.stop();
        await api.admin.patch(ROLE, { rules });
      }
    });
  });

  describe('kubectl delete pod', () => {
    test('refuses the leader, and says why and what to do', async () => {
      const { leader, first, second } = await etcd.readRoles();
      const refusal = await etcd.remove(leader.name);
      expect(refusal).toMatchObject({ exitCode: 1, stdout: '' });
      expect(refusal.stderr).toContain(
        `Error from server (Forbidden): ${REFUSED}${leader.name} leads etcd cluster default/etcd.\nNext: evict it, `,
      );
      expect(refusal.stderr).toMatch(
        new RegExp(`\\[member ${leader.id}, term \\d+; 3/3 voters healthy, quorum 2]\nReason: LeaderProtected$`),
      );
      expect(refusal.stderr).toContain(`Or delete a follower: ${first.name}, ${second.name}.`);
      expect(await readEntries()).toStrictEqual([]);
      await expectToStay(leader);
    });

    test('allows deleting one follower, and no other member until it is back', async () => {
      const { leader, first, second } = await etcd.readRoles();
      const { metadata } = await api.admin.get(etcd.podPath(first.name));
      const startedMs = Date.now();
      expect(await etcd.remove(first.name, '--timeout=30s')).toMatchObject({
        exitCode: 0,
        stderr: `Warning: Don't delete another member of etcd cluster default/etcd until ${first.name} is healthy again: 2 healthy voters remain, the minimum.`,
      });
      const entry = await until('its reservation', () => written.get(metadata.uid ?? ''));
      expect(entry).toMatchObject({ pod: first.name, by: 'kubernetes-admin', reason: 'Spared' });
      expect(Date.parse(entry.time)).toBeGreaterThanOrEqual(startedMs);

      const refused = await etcd.remove(second.name);
      expect(refused).toMatchObject({ exitCode: 1, stdout: '' });
      expect(refused.stderr).toContain(`Error from server (Forbidden): ${REFUSED}${second.name} `);
      expect(refused.stderr).toContain(`Without ${second.name}, etcd cluster default/etcd would keep 1 `);
      expect((await etcd.remove(leader.name)).stderr).toContain(`${leader.name} leads`);
      await expectToStay(second);
      await expectToStay(leader);

      await etcd.bringBack(first);
      expect(await etcd.remove(second.name, '--timeout=30s')).toMatchObject({ exitCode: 0 });
      // The reservation is removed once its pod is gone.
      await until('no entry', async () => (await readEntries()).length === 0);
      expect(etcd.refusals).toStrictEqual([]);
    });

    test('reserves nothing in a dry run, and changes neither the EtcdGuard nor the pods', async () => {
      const { leader, first, second } = await etcd.readRoles();
      const before = await readStanding();
      expect(await etcd.remove(leader.name, '--dry-run=server')).toMatchObject({ exitCode: 1 });
      for (const { name } of [first, second]) {
        expect(await etcd.remove(name, '--dry-run=server')).toMatchObject({ exitCode: 0 });
      }
      for (const { name } of [leader, first]) {
        await etcd.evict(name, {}, '?dryRun=All');
        await etcd.evict(name, { dryRun: ['All'] });
        await etcd.evict(name, { dryRun: ['All'] }, '?dryRun=All');
      }
      expect((await etcd.etcd.waitForLeader()).id).toBe(leader.id);
      expect(await readStanding()).toStrictEqual(before);
      await Promise.all([leader, first, second].map((member) => expectToStay(member)));
    });

    test('leaves a stale precondition to the API server, and reviews a deletion whose precondition holds', async () => {
      const { leader } = await etcd.readRoles();
      const path = etcd.podPath(leader.name);
      const since = new Date();
      const stale = { preconditions: { uid: 'of-another-pod' } };
      // The API server checks the precondition before the review for a DELETE, and after it for an eviction.
      await expect(api.admin.delete(path, stale)).rejects.toMatchObject({ code: 409 });
      await expect(etcd.evict(leader.name, stale)).rejects.toMatchObject({ code: 409 });
      expect(await cluster.waitForDecision(leader.name, since)).toMatchObject({
        operation: 'eviction',
        reason: 'PreconditionStale',
      });
      const { metadata } = await api.admin.get(path);
      await expect(api.admin.delete(path, { preconditions: { uid: metadata.uid } })).rejects.toMatchObject({
        code: 403,
        reason: 'Forbidden',
      });
      expect(await readEntries()).toStrictEqual([]);
      await expectToStay(leader);
    });
  });

  describe('eviction', () => {
    test('of the leader hands leadership over', async () => {
      const { leader } = await etcd.readRoles();
      const { metadata } = await api.admin.get(etcd.podPath(leader.name));
      const since = new Date();
      await etcd.evict(leader.name);
      await etcd.waitUntilGone(leader.name);
      const next = await etcd.etcd.waitForLeader();
      expect(next.id).not.toBe(leader.id);
      const entry = await until('its reservation', () => written.get(metadata.uid ?? ''));
      expect(entry).toMatchObject({ pod: leader.name, by: 'kubernetes-admin', reason: 'Spared' });
      expect(await cluster.waitForDecision(leader.name, since)).toMatchObject({
        reason: 'Spared',
        handOff: 'moved',
      });
      const moved = {
        type: 'Normal',
        action: 'MovedLeadership',
        message: `Eviction of ${leader.name} by kubernetes-admin: leadership of etcd cluster default/etcd was moved from ${leader.name} to ${next.name} first.`,
      };
      expect(await waitForEvent(metadata.uid ?? '', 'LeadershipMoved')).toMatchObject(moved);
      expect(await waitForEvent(await readUid(etcd.guardPath), 'LeadershipMoved')).toMatchObject(moved);
    });
  });

  describe('bursts', () => {
    const ROUNDS = 3;

    testLong('of 60 deletions over several rounds remove one follower per round, never the leader', async () => {
      for (let round = 1; round <= ROUNDS; round += 1) {
        const { leader, first, second } = await etcd.readRoles();
        const targets = Array.from({ length: 20 }, (_, at) => {
          if (at % 10 === 9) return leader;
          return at % 2 === 0 ? first : second;
        });
        const deletions = targets.map(async ({ name }) => ((await wasDeleted(name)) ? [name] : []));
        // If one fails, the others must not run on: they would delete the pod that the next test recreates.
        await Promise.allSettled(deletions);
        const granted = await Promise.all(deletions);
        const gone = [...new Set(granted.flat())];
        expect(gone, `round ${round}`).toHaveLength(1);
        expect(gone).not.toContain(leader.name);
        await etcd.waitUntilGone(gone[0] ?? '');
        const kept = etcd.etcd.members.filter(({ name }) => name !== gone[0]);
        await Promise.all(kept.map((member) => expectToStay(member)));
        await etcd.makeWhole();
      }
      // The API server sent reviews to both replicas.
      for (const { log } of replicas) expect(log.length).toBeGreaterThan(ROUNDS);
    });

    test('of 50 reviews to both replicas allow exactly one follower', async () => {
      const { first, second } = await etcd.readRoles();
      const reviews = await Promise.all([buildReview(first), buildReview(second)]);
      const names = [first.name, second.name];
      const answers = await Promise.all(Array.from({ length: 50 }, (_, at) => ask(at >> 1, reviews[at % 2])));
      const granted = names.filter((_, which) => answers.some(({ allowed }, at) => at % 2 === which && allowed));
      expect(granted).toHaveLength(1);
      expect(await readEntries()).toMatchObject([{ pod: granted[0], reason: 'Spared' }]);
    });

    test.each([1, 2])(
      'of evictions of the leader and deletions of followers allow at most one (round %i)',
      async () => {
        const { leader, first, second } = await etcd.readRoles();
        const reviews = [
          evictionReview(leader.name),
          ...(await Promise.all([buildReview(first), buildReview(second)])),
        ];
        const answers = await Promise.all(
          Array.from({ length: 30 }, (_, at) => ask(Math.floor(at / 3), reviews[at % 3])),
        );
        const granted = [leader, first, second].filter((_, which) =>
          answers.some(({ allowed }, at) => at % 3 === which && allowed),
        );
        expect(granted.length).toBeLessThanOrEqual(1);
        const reserved = await readEntries();
        expect(reserved.map(({ pod }) => pod)).toStrictEqual(granted.map(({ name }) => name));
      },
    );
  });

  /** Sends the review to the two replicas in turn. */
  function ask(turn: number, review: unknown): Promise<ReviewResponse> {
    return replicas[turn % 2 === 0 ? 0 : 1].review(review, `?timeout=${TIMEOUT_SECONDS}s`);
  }

  /** Repeats a deletion that was denied as Busy, as kubectl does, so that each deletion gets a verdict. */
  async function wasDeleted(name: string, retriesLeft = 10): Promise<boolean> {
    try {
      await api.admin.delete(etcd.podPath(name));
      return true;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      // 404: a concurrent request deleted the pod first. 409: the pod changed during the deletion.
      if ([403, 404, 409].includes(error.code)) return false;
      if (error.code !== 429 || error.retryAfterSeconds === undefined || retriesLeft === 0) throw error;
      await delay(error.retryAfterSeconds * 1_000);
      return wasDeleted(name, retriesLeft - 1);
    }
  }

  describe('when the API server stops responding', () => {
    test('between the read and the reservation, the deletion is refused in time with the cause', async () => {
      const { first, second } = await etcd.readRoles();
      const review = await buildReview(first);
      const replica = await findReplicaWithoutLease();
      // Opens a connection to every member, so that a paused one is waited for.
      await replica.review(evictionReview(first.name, DRY));
      const asked = await countStatusRequests(replica);
      etcd.etcd.pauseMember(second.name);
      const answering = replica.review(review);
      try {
        // The others have answered, so guards and pods have been read.
        await until('etcd is asked', async () => (await countStatusRequests(replica)) >= asked + 2);
        api.process.pause();
        etcd.etcd.resumeMember(second.name);
        const { allowed, status } = await answering;
        expect(allowed).toBe(false);
        expect(status?.message).toContain('the API server');
        expect(status?.message).toContain(first.name);
      } finally {
        etcd.etcd.resumeMember(second.name);
        api.process.resume();
      }
      expect(await etcd.remove(first.name, '--timeout=30s')).toMatchObject({ exitCode: 0 });
    });
  });

  /** Returns the replica that asks etcd only for reviews. The Lease holder also does so to keep the status. */
  function findReplicaWithoutLease(): Promise<GuardProcess> {
    return until('exactly one replica holds the Lease', async () => {
      const [first, second] = await Promise.all(replicas.map(holdsLease));
      return first !== second && replicas[first ? 1 : 0];
    });
  }

  /** Waits until both replicas refuse this deletion with these words. Permissions take effect with a delay. */
  async function expectBothToSay(member: EtcdMember, words: string): Promise<void> {
    const review = await buildReview(member, DRY);
    for (const turn of [0, 1]) {
      await until(`replica ${turn} says ${words}`, async () => {
        const { allowed, status, warnings } = await ask(turn, review);
        if (!allowed && status?.message.includes(words) === true) return true;
        throw new Error(`it says ${JSON.stringify({ allowed, status, warnings })}`);
      });
    }
  }

  describe('an etcd that uses TLS', () => {
    const SECRET = 'etcd-client-tls';
    let secure: GuardedEtcd;
    let leader: EtcdMember;
    let follower: EtcdMember;

    beforeAll(async () => {
      const tls = { secretName: SECRET, serverName: '{pod}.etcd.default.svc' };
      secure = await cluster.addEtcd({
        name: 'secure',
        firstHost: 21,
        clientCertAuth: true,
        ...LASTING_LEADER,
        guard: { members: { tls } },
      });
      ({ leader, first: follower } = await secure.readRoles());
    });

    async function writeSecret(files: Readonly<Record<string, string>>): Promise<void> {
      const metadata = { name: SECRET, namespace: 'default' };
      await api.apply({ apiVersion: 'v1', kind: 'Secret', metadata, stringData: files });
    }

    test("has its deletions refused while its Secret can't be read or does not exist", async () => {
      await expectBothToSay(follower, `Secret default/${SECRET} (spec.members.tls) can't be read`);
      const { exitCode } = await api.kubectl('apply', '-f', `${MANIFESTS}components/secrets/secrets-role.yaml`);
      expect(exitCode).toBe(0);
      await expectBothToSay(follower, `Secret default/${SECRET} (spec.members.tls) does not exist`);
    });

    test('is queried with the current Secret, however often that is rotated', async () => {
      const { caFile, certFile, keyFile } = secure.etcd.certificates ?? {};
      if (!caFile || !certFile || !keyFile) throw new Error('no certificates');
      const [ca, crt, key] = await Promise.all([caFile, certFile, keyFile].map((file) => readFile(file, 'utf8')));
      const right = { 'ca.crt': ca ?? '', 'tls.crt': crt ?? '', 'tls.key': key ?? '' };
      const stranger = await CertificateAuthority.create('stranger');
      const strange = await stranger.issue({ commonName: 'client' });
      const expired = await secure.etcd.issue({
        commonName: 'client',
        notBefore: new Date(Date.now() - 7_200_000),
        notAfter: new Date(Date.now() - 3_600_000),
      });

      await writeSecret({ ...right, 'tls.crt': 'no certificate' });
      await expectBothToSay(follower, 'tls.crt');
      await writeSecret({ ...right, 'ca.crt': stranger.cert });
      await expectBothToSay(follower, `etcd-guard can't reach etcd cluster default/secure`);
      await writeSecret(right);
      await expectBothToSay(leader, `${leader.name} leads etcd cluster default/secure`);
      expect(await ask(0, await buildReview(follower, DRY))).toMatchObject({ allowed: true });
      await writeSecret({ ...right, 'tls.crt': expired.cert, 'tls.key': expired.key });
      await expectBothToSay(follower, `can't reach etcd cluster default/secure (TLS: it rejected the handshake (`);
      await writeSecret({ ...right, 'tls.crt': strange.cert, 'tls.key': strange.key });
      await expectBothToSay(follower, `etcd-guard can't reach etcd cluster default/secure`);
      await writeSecret(right);
      expect(await etcd.remove(leader.name)).toMatchObject({ exitCode: 1 });
      expect(await etcd.remove(follower.name, '--timeout=30s')).toMatchObject({ exitCode: 0 });
    });
  });

  describe('controllers', () => {
    let db: StatefulEtcd;
    let watchStops = true;
    const stopped: { readonly pod: string; readonly left: number }[] = [];

    beforeAll(async () => {
      db = await StatefulEtcd.start(api, { name: 'db', firstHost: 31, etcd: LASTING_LEADER, run: runDb });
      await api.startControllerManager();
      await db.apply();
    });

    afterAll(async () => {
      watchStops = false;
      await db?.stop();
    });

    /** After each member stops, records which members still run, and that they accept a write. */
    function runDb(members: EtcdCluster): KubeletOptions['run'] {
      const run = createMemberRunner(members);
      return async (pod) => {
        const running = await run(pod);
        let ended = false;
        return {
          ...running,
          async stop(graceMs) {
            await running.stop(graceMs);
            if (ended || !watchStops) return;
            ended = true;
            const left = members.members.filter(({ process }) => process.running).length;
            stopped.push({ pod: pod.metadata.name, left });
            await until('a write without it', async () => {
              await members.put('without', pod.metadata.name);
              return true;
            });
          },
        };
      };
    }

    test('replace all members of a StatefulSet one at a time, and leadership is handed over', async () => {
      await db.etcd.moveLeader('db-1');
      stopped.length = 0;
      const since = new Date();
      const { exitCode } = await api.kubectl('rollout', 'restart', 'statefulset/db');
      expect(exitCode).toBe(0);
      await db.waitForRollout();
      expect(stopped).toStrictEqual([
        { pod: 'db-2', left: 2 },
        { pod: 'db-1', left: 2 },
        { pod: 'db-0', left: 2 },
      ]);
      expect(cluster.listDecisions('db-1', since)).toContainEqual(
        expect.objectContaining({
          user: 'system:serviceaccount:kube-system:statefulset-controller',
          reason: 'Spared',
          handOff: 'moved',
        }),
      );
    });

    test('can’t scale a StatefulSet down below the quorum of the member list', async () => {
      await db.etcd.moveLeader('db-0');
      await api.kubectl('scale', 'statefulset/db', '--replicas=1');
      await until('db-2 is gone and db-1 refused', async () => {
        const { stdout } = await api.kubectl('get', 'events', '-o', 'yaml');
        const gone = (await etcd.readPod('db-2')) === undefined;
        return gone && stdout.includes('Without db-1, etcd cluster default/db');
      });
      expect(await etcd.readPod('db-1')).toMatchObject({ metadata: { name: 'db-1' } });
      await api.kubectl('scale', 'statefulset/db', '--replicas=3');
      await db.waitForRollout();
    });

    testLong('can delete a namespace together with its EtcdGuard and its etcd', async () => {
      const namespace = 'doomed';
      await api.apply({
        apiVersion: 'v1',
        kind: 'Namespace',
        metadata: { name: namespace, labels: PROTECTED },
      });
      const doomed = await cluster.addEtcd({ name: 'doomed', firstHost: 41, namespace });
      const { leader } = await doomed.readRoles();
      const refused = await doomed.remove(leader.name);
      expect(refused.stderr).toContain(`${leader.name} leads etcd cluster doomed/doomed`);
      const deleted = await api.kubectl('delete', 'namespace', namespace, '--timeout=60s');
      expect(deleted).toMatchObject({ exitCode: 0 });
      expect(doomed.refusals).toStrictEqual([]);
    });
  });
});

/** What a replica has logged about Events. */
function listLogLines({ log }: GuardProcess): readonly LogLine[] {
  return log.filter(({ msg }) => /Events/.test(String(msg)));
}
