import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import type { EtcdMember } from '../harness/etcd/etcd-cluster.ts';
import {
  deleteReview,
  evictionReview,
  sortLabels,
  type GuardProcess,
  type ReviewResponse,
} from '../harness/guard/guard-process.ts';
import type { Entry, GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import type { KubeObject } from '../harness/kubernetes/kube-client.ts';
import { MixedCluster, type Age } from '../harness/installations/mixed-cluster.ts';
import { buildNewerCrd } from '../harness/guard/newer-crd.ts';
import { ReviewStream } from '../harness/guard/review-stream.ts';
import { until } from '../harness/processes/until.ts';

const ADMISSIONS = 'etcdguard_admission_requests_total';
const CRD = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions/etcdguards.etcd-guard.io';
const LEASE = '/apis/coordination.k8s.io/v1/namespaces/etcd-guard/leases/etcd-guard-status';
const DRY = { dryRun: true };
const BOTH_WAYS: readonly (readonly [Age, Age])[] = [
  ['old', 'new'],
  ['new', 'old'],
];

const statusSchema = z.looseObject({
  health: z.string().optional(),
  conditions: z.array(z.record(z.string(), z.unknown())).default([]),
});
/** Removes messages, whose wording may differ between versions, and what changes by itself. */
function stripMessages(status: z.infer<typeof statusSchema>): unknown {
  return JSON.parse(JSON.stringify(status), (key, value) =>
    ['message', 'lastCheckTime', 'raftIndex'].includes(key) ? undefined : value,
  );
}

const leaseSchema = z.looseObject({ holderIdentity: z.string().default('') });

function getRefusal({ allowed, status }: ReviewResponse): string {
  expect(allowed).toBe(false);
  return status?.message ?? '';
}

/** Counts all decisions, and the errors among them. */
async function countDecisions(guard: GuardProcess): Promise<{ all: number; errors: number }> {
  const samples = Object.entries(await guard.readSamples(`${ADMISSIONS}{`));
  const sum = (counted: typeof samples): number => counted.reduce((all, [, one]) => all + one, 0);
  return {
    all: sum(samples),
    errors: sum(samples.filter(([series]) => series.includes('decision="error"'))),
  };
}

interface Shape {
  readonly type: string;
  /** The label names of each kind of series. A histogram has three kinds: _bucket, _sum and _count. */
  readonly labels: readonly string[];
}

/** Returns the shape of each metric, by name. */
async function readShapes(guard: GuardProcess): Promise<ReadonlyMap<string, Shape>> {
  const text = await guard.readMetrics();
  const types = [...text.matchAll(/^# TYPE (etcdguard_\w+) (\w+)$/gm)];
  return new Map(
    types.map(([, name = '', type = '']) => {
      const ofIt = new RegExp(`^${name}(?<kind>_bucket|_sum|_count)?(?<series>\\{.*\\}) \\S+$`, 'gm');
      const labels = [...text.matchAll(ofIt)].map(({ groups }) => {
        const names = [...sortLabels(groups?.['series'] ?? '').matchAll(/(\w+)="/g)];
        return `${groups?.['kind'] ?? ''}{${names.map(([, label]) => label).join()}}`;
      });
      return [name, { type, labels: [...new Set(labels)].sort() }];
    }),
  );
}

async function waitForKeeper(guard: GuardProcess): Promise<void> {
  await until(
    'it keeps the status',
    async () => (await guard.readSamples('etcdguard_keeps_status'))['etcdguard_keeps_status'] === 1,
    { timeoutMs: 40_000 },
  );
}

describe('the latest release running next to this version', () => {
  let cluster: MixedCluster;
  let etcd: GuardedEtcd;

  beforeAll(async () => {
    cluster = await MixedCluster.start(inject('program'));
    await cluster.run('old', 'old');
    etcd = await cluster.addEtcd({ name: 'etcd', firstHost: 91 });
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  beforeEach(async () => {
    await etcd.makeWhole();
  });

  /** The review that the API server would send for a DELETE of this pod as it is now. */
  async function buildReview({ name }: EtcdMember, options = {}): Promise<unknown> {
    const { metadata } = await cluster.api.admin.get(etcd.podPath(name));
    const { uid = '', labels } = metadata;
    return deleteReview(name, { uid, metadata: { labels }, ...options });
  }

  async function startPair(): Promise<Readonly<Record<Age, GuardProcess>>> {
    const [old, fresh] = await cluster.run('old', 'new');
    if (old === undefined || fresh === undefined) throw new Error('two replicas are needed');
    return { old, new: fresh };
  }

  async function readGuardObject(): Promise<KubeObject> {
    return cluster.api.admin.get(etcd.guardPath);
  }

  async function readStatus(): Promise<z.infer<typeof statusSchema>> {
    return statusSchema.parse((await readGuardObject()).status ?? {});
  }

  /** Kills a follower and brings it back, and checks that the status shows both changes. */
  async function expectStatusKept(): Promise<void> {
    const [follower] = await etcd.etcd.listFollowers();
    const name = follower?.name ?? '';
    await etcd.etcd.killMember(name);
    await until('2/3', async () => (await readStatus()).health === '2/3', { timeoutMs: 40_000 });
    await cluster.api.kubectl('delete', 'pod', name, '--force', '--grace-period=0');
    await etcd.bringBack(etcd.etcd.member(name));
    await until('3/3', async () => (await readStatus()).health === '3/3', { timeoutMs: 40_000 });
  }

  /** Returns the pod's reservation. Throws if there is none. */
  async function readEntry(name: string): Promise<Entry> {
    const entry = Object.values(await etcd.readLedger()).find(({ pod }) => pod === name);
    if (entry === undefined) throw new Error(`${name} is not reserved`);
    return entry;
  }

  // These tests come first, because they need replicas with the shipped shutdown delay.
  describe('a rolling replacement of two replicas', () => {
    afterAll(() => {
      cluster.shutdownDelay = 'short';
    });

    test.each(BOTH_WAYS)(
      'from %s to %s decides every deletion in a stream, and never allows two voters at once',
      async (from, to) => {
        await cluster.run(from, from);
        const stream = ReviewStream.start(cluster.api, etcd);
        try {
          await stream.waitForProgress({ asked: 10, deleted: 1, evicted: 1 });
          while (cluster.rotation.some(({ age }) => age === from)) {
            const leaving = cluster.rotation.find(({ age }) => age === from);
            if (leaving === undefined) throw new Error('nobody is left to be replaced');
            await cluster.add(to);
            await stream.waitForProgress({ asked: 10 });
            expect(await countDecisions(leaving.guard)).toMatchObject({ errors: 0 });
            expect(await cluster.remove(leaving)).toStrictEqual({ code: 0, signal: null });
            const guards = cluster.rotation.map(({ guard }) => guard);
            const before = await Promise.all(guards.map(countDecisions));
            await stream.waitForProgress({ asked: 10, deleted: 2, evicted: 2 });
            for (const [at, guard] of guards.entries()) {
              const isAsked = async (): Promise<boolean> => {
                if ((await countDecisions(guard)).all > (before[at]?.all ?? Infinity)) return true;
                await stream.openConnections();
                return false;
              };
              await until('each replica is asked', isAsked, { timeoutMs: 60_000 });
              expect(await countDecisions(guard)).toMatchObject({ errors: 0 });
            }
          }
          expect(cluster.rotation.map(({ age }) => age)).toStrictEqual([to, to]);
        } finally {
          await stream.stop();
        }
        expect(stream.faults).toStrictEqual([]);
        expect(etcd.refusals).toStrictEqual([]);
        expect(stream.counts.refused).toBeGreaterThan(0);
        expect(Number(await etcd.etcd.get('stream'))).toBe(stream.counts.written - 1);
      },
      300_000,
    );
  });

  describe.each(BOTH_WAYS)('what the %s version writes is honoured by the %s one', (writer, reader) => {
    test('a reservation', async () => {
      const guards = await startPair();
      const { first, second } = await etcd.readRoles();
      expect(await guards[writer].review(await buildReview(first))).toMatchObject({
        allowed: true,
        auditAnnotations: { reason: 'Spared' },
      });
      const entry = await readEntry(first.name);
      expect(getRefusal(await guards[reader].review(await buildReview(second)))).toMatch(quorumPattern(second));
      // The API server may send a second review of the same deletion to another replica.
      expect(await guards[reader].review(await buildReview(first))).toMatchObject({
        allowed: true,
        auditAnnotations: { reason: 'Spared' },
      });
      expect(await readEntry(first.name)).toStrictEqual(entry);
    });

    test('a hand-off', async () => {
      const guards = await startPair();
      const { leader } = await etcd.readRoles();
      expect(await guards[writer].review(evictionReview(leader.name))).toMatchObject({
        allowed: true,
        auditAnnotations: { reason: 'Spared' },
      });
      const next = await etcd.etcd.waitForLeader();
      expect(await readEntry(leader.name)).toMatchObject({ handOffTo: next.id });
      const third = etcd.etcd.members.find(({ id }) => id !== leader.id && id !== next.id);
      if (third === undefined) throw new Error('three members are needed');
      const ask = async (member: EtcdMember): Promise<ReviewResponse> =>
        guards[reader].review(await buildReview(member));
      expect(getRefusal(await ask(next))).toContain(`${next.name} leads etcd cluster default/etcd`);
      expect(getRefusal(await ask(third))).toMatch(quorumPattern(third));
      expect(await guards[reader].review(evictionReview(leader.name))).toMatchObject({
        allowed: true,
      });
      expect((await etcd.etcd.waitForLeader()).id).toBe(next.id);
    });

    test('a hand-off that was interrupted by a kill, which the other version starts again', async () => {
      const guards = await startPair();
      const { leader } = await etcd.readRoles();
      const doomed = await cluster.startReplica(writer);
      // Connect to every member first, so that the next review spends its time on the hand-off.
      await doomed.review(evictionReview(leader.name, DRY));
      const answering = doomed.review(evictionReview(leader.name)).catch(() => 'killed');
      try {
        await until(
          'a hand-off is under way',
          async () => Object.values(await etcd.readLedger()).some(({ handOffTo }) => handOffTo),
          { intervalMs: 1 },
        );
      } finally {
        await doomed.process.kill();
      }
      expect(await answering).toBe('killed');
      const { handOffTo } = await readEntry(leader.name);
      const candidate = etcd.etcd.members.find(({ id }) => id === handOffTo);
      if (candidate === undefined) throw new Error('no candidate');
      expect(getRefusal(await guards[reader].review(await buildReview(candidate)))).toMatch(
        new RegExp(`^(${candidate.name} leads|Leadership of) etcd cluster default/etcd `),
      );

      // Pretend that MoveLeader was never sent, and that more than 35 s have passed.
      await etcd.etcd.moveLeader(leader.name);
      const [uid = ''] = Object.keys(await etcd.readLedger());
      const time = new Date(Date.now() - 36_000).toISOString();
      await cluster.api.admin.patch(`${etcd.guardPath}/status`, {
        status: { disruptedPods: { [uid]: { time } } },
      });
      expect(await guards[reader].review(evictionReview(leader.name))).toMatchObject({
        allowed: true,
        auditAnnotations: { reason: 'Spared' },
      });
      expect(await readEntry(leader.name)).toMatchObject({
        handOffTo: (await etcd.etcd.waitForLeader()).id,
      });
    });
  });

  describe('metrics', () => {
    test('of both versions have the same names, types and labels, so dashboards and alerts keep working', async () => {
      // Only the replica that writes the status exports some of the metrics, so each version gets that role in turn.
      const [alone] = await cluster.run('old');
      if (alone === undefined) throw new Error('a replica is needed');
      await waitForKeeper(alone);
      const guards = await startPair();
      const { leader, first } = await etcd.readRoles();
      const series: Record<Age, readonly string[]> = { old: [], new: [] };
      for (const age of ['old', 'new'] as const) {
        const guard = guards[age];
        await guard.review(await buildReview(leader));
        await guard.review(await buildReview(first, DRY));
        await guard.review(evictionReview(first.name, DRY));
        const counted = await Promise.all(
          [`${ADMISSIONS}{`, 'etcdguard_denials_total{', 'etcdguard_handoffs_total{'].map((prefix) =>
            guard.readSamples(prefix),
          ),
        );
        series[age] = counted.flatMap((samples) => Object.keys(samples).filter((one) => one.includes('guard="etcd"')));
      }
      const decided = [
        'decision="deny",dry_run="false",guard="etcd",namespace="default",operation="delete",reason="LeaderProtected"',
        'decision="allow",dry_run="true",guard="etcd",namespace="default",operation="delete",reason="Spared"',
        'decision="allow",dry_run="true",guard="etcd",namespace="default",operation="eviction",reason="Spared"',
      ].map((labels) => `${ADMISSIONS}{${labels}}`);
      for (const age of ['old', 'new'] as const) {
        expect(series[age]).toEqual(expect.arrayContaining(decided));
      }
      await until('the older one has counted voters', async () => {
        const voters = await guards.old.readSamples('etcdguard_cluster_voters{');
        return Object.keys(voters).length > 0;
      });
      const before = await readShapes(guards.old);
      expect([...before.keys()]).toEqual(
        expect.arrayContaining([
          ADMISSIONS,
          'etcdguard_denials_total',
          'etcdguard_admission_duration_seconds',
          'etcdguard_handoffs_total',
          'etcdguard_cluster_voters',
        ]),
      );
      expect(before.get('etcdguard_cluster_voters')?.labels).toStrictEqual(['{guard,health,namespace}']);
      expect(before.get('etcdguard_admission_duration_seconds')).toStrictEqual({
        type: 'histogram',
        labels: ['_bucket{decision,le,operation}', '_count{decision,operation}', '_sum{decision,operation}'],
      });
      await cluster.run('new');
      await waitForKeeper(guards.new);
      await until(
        'the newer one has them all',
        async () => {
          const now = await readShapes(guards.new);
          const same = [...before.keys()].map((name) => [name, now.get(name)]);
          expect(Object.fromEntries(same)).toStrictEqual(Object.fromEntries(before));
          return true;
        },
        { timeoutMs: 40_000 },
      );
    });
  });

  describe('with a CRD that allows fields that neither version knows', () => {
    const MARK = { promises: { x: [1, 2] } };

    beforeAll(async () => {
      const { metadata } = await cluster.api.admin.get(CRD);
      const crd = z.looseObject({ metadata: z.looseObject({}) }).parse(await buildNewerCrd());
      await cluster.api.admin.request('PUT', CRD, {
        ...crd,
        metadata: { ...crd.metadata, resourceVersion: metadata.resourceVersion },
      });
      await until('it is in force', async () => {
        await cluster.api.admin.patch(`${etcd.guardPath}/status`, { status: MARK });
        return (await readGuardObject()).status?.['promises'] !== undefined;
      });
      // kubectl learns about the CRD's new fields with a delay.
      await until(
        'kubectl knows it',
        async () => {
          await etcd.applyGuard({ policy: { drain: 'Slowly' } });
          return true;
        },
        { timeoutMs: 60_000, intervalMs: 500 },
      );
    });

    test.each(BOTH_WAYS)(
      'the status passes from the %s replica to the %s one without losing anything',
      async (from, to) => {
        const [leaving] = await cluster.run(from);
        if (leaving === undefined) throw new Error('a replica is needed');
        await waitForKeeper(leaving);
        await cluster.add(to);
        await cluster.api.admin.patch(`${etcd.guardPath}/status`, { status: MARK });
        await expectStatusKept();
        // Add a future version's fields to a reservation. Its pod exists, so the reservation stays.
        const { first } = await etcd.readRoles();
        await etcd.reserve(first.name, 1);
        const [uid = ''] = Object.keys(await etcd.readLedger());
        await cluster.api.admin.patch(`${etcd.guardPath}/status`, {
          status: { disruptedPods: { [uid]: { zones: { from: 'a', to: ['b'] } } } },
        });
        await until('it is counted', async () => (await readStatus()).health === '2/3', {
          timeoutMs: 40_000,
        });
        const before = await readStatus();
        expect(before).toMatchObject(MARK);
        expect(JSON.stringify(before['disruptedPods'])).toContain('"zones":{"from":"a","to":["b"]}');

        const { spec: held } = await cluster.api.admin.get(LEASE);
        const last = cluster.rotation.find(({ guard }) => guard === leaving);
        const next = cluster.rotation.find(({ guard }) => guard !== leaving);
        if (last === undefined || next === undefined) throw new Error('two replicas are needed');
        await cluster.remove(last);
        await waitForKeeper(next.guard);
        const { spec: holds } = await cluster.api.admin.get(LEASE);
        expect(leaseSchema.parse(holds).holderIdentity).not.toBe(leaseSchema.parse(held).holderIdentity);
        // The new Lease holder continues from the status that the previous one wrote.
        await next.guard.review(await buildReview(first, DRY));
        await until('it has looked', async () => {
          const seen = await next.guard.readSamples('etcdguard_cluster_has_leader{');
          return Object.values(seen).includes(1);
        });
        expect(stripMessages(await readStatus())).toStrictEqual(stripMessages(before));
        await etcd.clearLedger();
        await expectStatusKept();
        expect(await readStatus()).toMatchObject(MARK);
      },
      240_000,
    );

    test('the new version ignores unknown fields of an EtcdGuard, and decides by the known ones', async () => {
      const [guard] = await cluster.run('new');
      if (guard === undefined) throw new Error('a replica is needed');
      await etcd.applyGuard({
        policy: { drain: 'Slowly' },
        inject: { readinessGate: true, terminationGracePeriodSeconds: 60 },
        backups: { before: ['Delete'] },
      });
      const { leader, first, second } = await etcd.readRoles();
      expect(getRefusal(await guard.review(await buildReview(leader)))).toContain(
        `${leader.name} leads etcd cluster default/etcd`,
      );
      expect(await guard.review(await buildReview(first))).toMatchObject({ allowed: true });
      expect(getRefusal(await guard.review(await buildReview(second)))).toMatch(quorumPattern(second));
      expect((await readGuardObject()).spec).toMatchObject({
        policy: { drain: 'Slowly' },
        backups: { before: ['Delete'] },
      });
      await until(
        'the status says so',
        async () => JSON.stringify((await readStatus()).conditions).includes('"FieldsIgnored"'),
        { timeoutMs: 40_000 },
      );
      expect(guard.process.running).toBe(true);
    });

    test('the new version refuses deletions if a known field has an unknown value', async () => {
      const [guard] = await cluster.run('new');
      if (guard === undefined) throw new Error('a replica is needed');
      const { leader, first } = await etcd.readRoles();
      await etcd.applyGuard({ policy: { quorum: 'Ask' } });
      for (const member of [leader, first]) {
        const said = getRefusal(await guard.review(await buildReview(member)));
        expect(said).toContain('policy.quorum');
      }
      // Once the unknown value is removed, the EtcdGuard works as before.
      await cluster.api.admin.patch(etcd.guardPath, { spec: { policy: { quorum: null } } });
      expect(await guard.review(await buildReview(first))).toMatchObject({ allowed: true });
      expect(guard.process.running).toBe(true);
    });
  });
});

function quorumPattern({ name }: EtcdMember): RegExp {
  return new RegExp(`Without ${name}, etcd cluster default/etcd`);
}
