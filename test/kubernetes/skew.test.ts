import { beforeEach, describe, expect, test } from 'vitest';
import { buildStatusWrite } from '../../src/status/status-write.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import { toReservations, ResourceLedger } from '../../src/kubernetes/guards/resource-ledger.ts';
import { parseGuard } from '../../src/kubernetes/guards/guard-resource.ts';
import type { ClusterStatus } from '../../src/status/cluster-status.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { guardObject } from '../fakes/kubernetes-objects.ts';

const NOW_MS = Date.parse('2026-03-04T05:06:07.089Z');
const PODS = ['a', 'b', 'c'].map((uid) => ({ uid, terminating: false }));
/** As a version to come may write it: a reason, and fields, of its own. */
const NEWER = {
  pod: 'etcd-1',
  time: '2026-03-04T05:06:00.000001Z',
  by: 'kate',
  reason: 'Rebalanced',
  until: '2026-03-04T05:16:00Z',
  zones: { from: 'a', to: ['b', 'c'] },
};
/** As the first version wrote it, which named no candidate for a hand-off. */
const OLDER = { pod: 'etcd-2', time: '2026-03-04T05:06:01Z', by: 'joe', reason: 'Spared' };
const STATUS = { leader: 'etcd-0', promises: { x: 1 }, disruptedPods: { b: NEWER, c: OLDER } };
const RESERVATION = {
  reason: 'Spared',
  by: 'ann',
  gracePeriodSeconds: null,
  handOffTo: null,
} as const;

let api: FakeKubernetes;
let ledger: ResourceLedger;

beforeEach(() => {
  api = new FakeKubernetes(guardObject({ status: STATUS }));
  ledger = new ResourceLedger(api, () => NOW_MS, 3_000);
});

function read() {
  const object = api.at('EtcdGuard', 'etcd');
  const { guard, problems } = parseGuard(object);
  if (guard === undefined) throw new Error(JSON.stringify(problems));
  return { object, guard, pods: PODS, readAtMs: NOW_MS };
}

function readEntries(): unknown {
  return read().guard.ledger;
}

describe('beside replicas of another version', () => {
  test('their ledger entries count, whatever other fields they have', () => {
    expect(toReservations(read().guard.ledger, 'a', NOW_MS)).toMatchObject([
      { pod: 'etcd-1', isForTarget: false, ageMs: 7_089, reason: 'Spared', handOffTo: null },
      { pod: 'etcd-2', isForTarget: false, ageMs: 6_089, reason: 'Spared', handOffTo: null },
    ]);
  });

  test('a reservation leaves their entries, and the rest of the status, as they are', async () => {
    await ledger.reserve(read(), { uid: 'a', name: 'etcd-0' }, RESERVATION);
    expect(api.at('EtcdGuard', 'etcd')).toMatchObject({
      status: { leader: 'etcd-0', promises: { x: 1 } },
    });
    expect(readEntries()).toEqual({ a: expect.objectContaining({ by: 'ann' }), b: NEWER, c: OLDER });
  });

  test('releasing a reservation restores their entry completely', async () => {
    const handOff = { ...RESERVATION, handOffTo: parseMemberId('a2') };
    const held = await ledger.reserve(read(), { uid: 'b', name: 'etcd-1' }, handOff);
    if (held === 'conflict') throw new Error('a conflict');
    expect(readEntries()).toMatchObject({ b: { by: 'ann' }, c: OLDER });
    await held.release();
    expect(readEntries()).toEqual({ b: NEWER, c: OLDER });
  });

  test('confirming their entry changes only the last digits of its time', async () => {
    const handedOver = { ...NEWER, handOffTo: 'a2' };
    api.put(guardObject({ status: { ...STATUS, disruptedPods: { b: handedOver } } }));
    expect(await ledger.confirm(read(), 'b')).toBe('persisted');
    expect(readEntries()).toEqual({
      b: { ...handedOver, time: expect.stringMatching(/^2026-03-04T05:06:00\.000\d{6}Z$/) },
    });
  });

  test('writing the status keeps the fields that only they know', () => {
    const { object, ...ledgerRead } = read();
    const status: ClusterStatus = {
      leader: 'etcd-1',
      voters: 3,
      expectedVoters: null,
      healthyVoters: 3,
      health: '3/3',
      quorum: 2,
      disruptionsAllowed: 1,
      reason: null,
      members: [],
      conditions: [],
      lastCheckTime: new Date(NOW_MS).toISOString(),
      quorumSeenTime: null,
      mode: 'Enforce',
    };
    const seen = {
      object,
      status,
      storedStatus: ledgerRead.guard.status,
      snapshot: ledgerRead,
      ignoreMessages: false,
      maxStatusAgeMs: 60_000,
      volumes: {},
    };
    expect(buildStatusWrite(seen)?.object).toMatchObject({
      status: { leader: 'etcd-1', promises: { x: 1 }, disruptedPods: { b: NEWER, c: OLDER } },
    });
  });
});

describe('an EtcdGuard of another version', () => {
  test.each([
    [{ policy: { drain: 'Slowly' } }, ['spec.policy.drain']],
    [{ members: { proxy: { port: 1 } } }, ['spec.members.proxy']],
    [{ members: { tls: { certificate: 'etcd' } } }, ['spec.members.tls.certificate']],
    [{ rollouts: [] }, ['spec.rollouts']],
  ])('with unknown fields still protects its pods, and lists the ignored fields: %j', (spec, ignored) => {
    const { guard } = parseGuard(buildGuard(spec));
    expect(guard?.ignoredFields).toEqual(ignored);
    expect(guard?.spec.selector).toEqual({ matchLabels: { app: 'etcd' } });
  });

  test.each([
    [{ policy: { leader: 'Drain' } }, 'spec.policy.leader'],
    [{ policy: { unknown: 'AllowOnce' } }, 'spec.policy.unknown'],
    [{ members: { auth: { vault: 'etcd' } } }, 'spec.members.auth'],
  ])('with unknown values is invalid, but keeps its selector: %j', (spec, path) => {
    const decoded = parseGuard(buildGuard(spec));
    expect(decoded.problems?.map((problem) => problem.path)).toContain(path);
    expect(decoded).toMatchObject({ selector: { matchLabels: { app: 'etcd' } } });
  });

  test('with an unknown field in its selector has no usable selector', () => {
    const spec = { selector: { matchLabels: { app: 'etcd' }, matchFields: { node: 'a' } } };
    expect(parseGuard(buildGuard(spec))).toMatchObject({ selector: null });
  });
});

/** A guard as an API server with another CRD would hand it on. */
function buildGuard(spec: Readonly<Record<string, unknown>>) {
  return new FakeKubernetes(guardObject({ spec })).at('EtcdGuard', 'etcd');
}
