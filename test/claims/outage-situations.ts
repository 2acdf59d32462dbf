// Random situations of one etcd cluster, each with the status that the reconciler writes and the webhook's verdicts.
import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import { BREAK_GLASS_ANNOTATION, BREAK_GLASS_UNTIL_ANNOTATION } from '../../src/decision/rules/break-glass.ts';
import { ApiError, type KubernetesObject } from '../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { parseGuardStatus } from '../../src/kubernetes/guards/guard-resource.ts';
import { StatusReconciler } from '../../src/status/status-reconciler.ts';
import { watchGuards } from '../../src/status/watched-guards.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import * as objects from '../fakes/kubernetes-objects.ts';
import { CONTEXT, ignore } from '../faults/guarded-stateful-set.ts';
import type { Random } from '../fuzz/random.ts';
import { until } from '../harness/processes/until.ts';
import { reviewClaim } from './reviewing.ts';

export const CALLERS = ['jane', GARBAGE_COLLECTOR];

const DOWN_STATES = ['crashed', 'podGone', 'scaledAway', 'removed'] as const;
const RUNNING_STATES = ['unreachable', 'lagging', 'terminating', 'corrupt', 'alone', 'learner'] as const;
const CLAIM_STATES = ['terminating', 'lost', 'ownerDeleted', 'reserved', 'unreadable'] as const;
/** The record of the PVC before the reconcile. If the member answers, the reconciler overwrites it. */
const RECORDS = {
  current: {},
  newer: { raftIndex: '2000000' },
  ofAnotherCluster: { clusterId: 'c2' },
  withoutMember: { member: undefined, clusterId: undefined, raftIndex: undefined },
  none: null,
};
const BREAK_GLASS = {
  none: {},
  active: { [BREAK_GLASS_ANNOTATION]: 'a repair' },
  blank: { [BREAK_GLASS_ANNOTATION]: ' ' },
  expired: { [BREAK_GLASS_ANNOTATION]: 'a repair', [BREAK_GLASS_UNTIL_ANNOTATION]: '2020-01-01T00:00:00Z' },
};

export interface Member {
  readonly pod: string;
  readonly state: 'healthy' | (typeof DOWN_STATES | typeof RUNNING_STATES)[number];
  readonly claim: 'bound' | (typeof CLAIM_STATES)[number];
  readonly record: keyof typeof RECORDS;
  readonly breakGlass: keyof typeof BREAK_GLASS;
}

export interface Situation {
  readonly members: readonly Member[];
  /** True if the PVCs have a label with the value `etcd`. Their names never contain that word. */
  readonly hasSignOfEtcd: boolean;
  readonly hasCorruptAlarmWithoutMember: boolean;
  readonly isSuspended: boolean;
}

/** Most members are healthy, because without a leader both the policy and the table deny everything. */
export function pickSituation(random: Random): Situation {
  const size = random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5]);
  const sometimes = <T>(n: number, usual: T, others: readonly T[]): T =>
    random.oneIn(n) ? random.pick(others) : usual;
  const faulty = size > 2 ? random.below(size) : -1;
  const members = Array.from({ length: size }, (_, at): Member => {
    const states = random.oneIn(3) ? RUNNING_STATES : DOWN_STATES;
    return {
      pod: `kv-${at}`,
      state: sometimes<Member['state']>(at === faulty ? 1 : 10, 'healthy', states),
      claim: sometimes<Member['claim']>(3, 'bound', CLAIM_STATES),
      record: sometimes<Member['record']>(3, 'current', ['newer', 'ofAnotherCluster', 'withoutMember', 'none']),
      breakGlass: sometimes<Member['breakGlass']>(6, 'none', ['active', 'blank', 'expired']),
    };
  });
  return {
    members,
    hasSignOfEtcd: random.oneIn(5),
    hasCorruptAlarmWithoutMember: random.oneIn(12),
    isSuspended: random.oneIn(8),
  };
}

export function buildClaim({ pod, claim, breakGlass }: Member, { hasSignOfEtcd }: Situation) {
  const object = objects.claimObject(`data-${pod}`, {
    labels: hasSignOfEtcd ? { app: 'etcd' } : {},
    terminating: claim === 'terminating',
    phase: claim === 'lost' ? 'Lost' : 'Bound',
    ...(claim === 'ownerDeleted' && { owner: { kind: 'StatefulSet', name: 'earlier', uid: 'gone' } }),
  });
  return { ...object, metadata: { ...object.metadata, annotations: BREAK_GLASS[breakGlass] } };
}

function isDown({ state }: Member): boolean {
  return DOWN_STATES.some((one) => one === state);
}

function buildEtcd({ members, hasCorruptAlarmWithoutMember }: Situation): FakeEtcd {
  const listed = members.filter(({ state }) => state !== 'removed');
  const [voters, learners] = [false, true].map((isLearner) =>
    listed.filter(({ state }) => (state === 'learner') === isLearner).map(({ pod }) => pod),
  );
  const etcd = new FakeEtcd(voters ?? [], learners);
  for (const member of listed) {
    const fake = etcd.member(member.pod);
    fake.running = !isDown(member);
    if (member.state === 'unreachable') fake.reach = 'forbids';
    if (member.state === 'lagging') fake.lagEntries = 500_000;
    if (member.state === 'learner') fake.laterEntries = 1;
    if (member.state === 'alone') fake.isAlone = true;
  }
  const corrupt = listed.filter(({ state }) => state === 'corrupt').map(({ pod }) => etcd.member(pod).id);
  etcd.alarms = { corrupt, ...(hasCorruptAlarmWithoutMember && { hasCorruptAlarmWithoutMember }) };
  return etcd;
}

function buildGuard({ members, isSuspended }: Situation, etcd: FakeEtcd) {
  const records = members.flatMap(({ pod, record }, at) => {
    const member = etcd.members.find((one) => one.pod === pod)?.id ?? `f${at}`;
    const current = { pod, claim: `data-${pod}`, member, clusterId: 'c1', raftIndex: '5' };
    return RECORDS[record] === null ? [] : [[`uid-of-data-${pod}`, { ...current, ...RECORDS[record] }]];
  });
  const reservation = { time: new Date().toISOString(), by: 'another', reason: 'NothingToLose' };
  const reservations = members
    .filter(({ claim }) => claim === 'reserved')
    .map(({ pod }) => [`uid-of-data-${pod}`, { ...reservation, pod, claim: `data-${pod}` }]);
  return objects.guardObject({
    spec: { suspend: isSuspended },
    status: {
      quorumSeenTime: '2020-01-01T00:00:00Z',
      volumes: Object.fromEntries(records),
      disruptedPods: Object.fromEntries(reservations),
    },
  });
}

function buildKubernetes(situation: Situation, etcd: FakeEtcd): FakeKubernetes {
  const { members } = situation;
  const pods = members
    .filter(({ state }) => state !== 'podGone' && state !== 'scaledAway')
    .map((member) =>
      objects.podObject(member.pod, {
        spec: objects.claimingSpec(member.pod),
        terminating: member.state === 'terminating',
        status: { conditions: [{ type: 'Ready', status: isDown(member) ? 'False' : 'True' }] },
      }),
    );
  // A StatefulSet for one ordinal is about to create the pod again.
  const sets = members
    .filter(({ state }) => state === 'podGone')
    .map(({ pod }) => ({
      ...objects.statefulSetObject('kv', 1),
      spec: {
        ordinals: { start: Number(pod.at(-1)) },
        template: { metadata: { labels: { app: 'etcd' } }, spec: { containers: objects.claimingSpec('').containers } },
        volumeClaimTemplates: [{ metadata: { name: 'data' } }],
      },
    }));
  const claims = members.map((member) => buildClaim(member, situation));
  const installation = [objects.namespaceObject('default'), objects.webhookObject()];
  const api = new FakeKubernetes(...installation, buildGuard(situation, etcd), ...pods, ...sets, ...claims);
  const unreadable = members.filter(({ claim }) => claim === 'unreadable').map(({ pod }) => `data-${pod}`);
  api.fault = ({ verb, plural, name }) =>
    plural === 'persistentvolumeclaims' && unreadable.some((claim) => verb === 'list' || claim === name)
      ? new ApiError('forbidden', 'forbidden')
      : null;
  return api;
}

async function reconcile(api: FakeKubernetes, reader: ClusterReader): Promise<void> {
  const guards = watchGuards(api, {
    onChanged: (guard, before) => reconciler.onGuardChanged(guard, before),
    onDeleted: ignore,
    onFailed: ignore,
  });
  const reconciler = new StatusReconciler({
    ...CONTEXT,
    api,
    reader,
    guards,
    readMinorVersion: () => Promise.resolve(34),
    webhookConfiguration: 'etcd-guard',
    roleLabels: false,
    isInjectionInstalled: false,
    hooks: [],
    onObserved: ignore,
  });
  guards.start();
  reconciler.start();
  await until('the status is written', () => parseGuardStatus(api.at('EtcdGuard', 'etcd')).lastCheckTime);
  reconciler.stop();
  guards.stop();
}

export interface Verdict {
  readonly member: Member;
  readonly caller: string;
  /** `allowed`, or the reason of the denial. */
  readonly outcome: string;
}

/** Returns the EtcdGuard after a reconcile, and then the webhook's verdict on each PVC for each caller. */
export async function observe(
  situation: Situation,
): Promise<{ guard: KubernetesObject; verdicts: readonly Verdict[] }> {
  const etcd = buildEtcd(situation);
  const api = buildKubernetes(situation, etcd);
  const reader = new ClusterReader({ ...CONTEXT, api, connect: () => etcd, onView: ignore });
  await reconcile(api, reader);
  const guard = api.at('EtcdGuard', 'etcd');
  const verdicts = await Promise.all(
    situation.members.flatMap((member) =>
      CALLERS.map(async (caller) => {
        const request = { oldObject: buildClaim(member, situation), userInfo: { username: caller }, dryRun: true };
        return { member, caller, outcome: await reviewClaim(reader, request, 30_000) };
      }),
    ),
  );
  reader.close();
  return { guard, verdicts };
}
