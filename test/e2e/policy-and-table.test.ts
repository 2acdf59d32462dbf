// The admission policy and the PVC table are two implementations of one rule. The table gets a situation through the
// webhook and fakes. A real API server, without etcd-guard, gets the same PVCs and the status that the reconciler wrote.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import type { KubernetesObject } from '../../src/kubernetes/api/api.ts';
import { parseGuardStatus } from '../../src/kubernetes/guards/guard-resource.ts';
import { parseStoredRecords } from '../../src/kubernetes/guards/volume-records.ts';
import { toRecord } from '../../src/text/json.ts';
import {
  buildClaim,
  CALLERS,
  observe,
  pickSituation,
  type Situation,
  type Verdict,
} from '../claims/outage-situations.ts';
import { countCases, getSeed, Random, report, Tally } from '../fuzz/random.ts';
import { installChart } from '../harness/installations/auto-protected.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { startServiceNetwork, type ServiceNetwork } from '../harness/network/service-network.ts';
import { until } from '../harness/processes/until.ts';

const SITUATIONS = countCases(60);
const BATCH = 20;

interface Case extends Verdict {
  readonly situation: Situation;
  readonly guard: KubernetesObject;
}

function findRecord({ guard, member }: Case) {
  return Object.values(parseStoredRecords(guard)).find(({ pod }) => pod === member.pod);
}

function isReportedHealthy({ guard, member }: Case): boolean {
  return (parseGuardStatus(guard).members ?? []).some(({ pod, health }) => pod === member.pod && health === 'Healthy');
}

/** Where the policy allows what the table denies. Each comment names the limit in the manual. */
const EXCEPTIONS: Readonly<Record<string, (one: Case) => boolean>> = {
  // docs/limits.md#data-loss: the PVC is not recorded yet.
  'not recorded': (one) => findRecord(one) === undefined,
  // docs/protect/deletion-protection.md#pvcs-in-phase-lost: only the webhook sees that a member still runs on the disk.
  Lost: ({ member, caller }) => member.claim === 'lost' && caller !== GARBAGE_COLLECTOR,
  // docs/protect/deletion-protection.md#pvcs-whose-member-has-never-answered: only the readiness of the pods counts.
  'spare without member': (one) => one.caller !== GARBAGE_COLLECTOR && toRecord(findRecord(one))['spare'] === true,
  // docs/protect/deletion-protection.md#pvcs-without-etcd-in-their-name-or-labels, for the next two. The table gives
  // DataInUse only if a quorum of the others keeps the data. Under a suspension, DeletionProtected hides that reason.
  'serving, but not healthy': (one) =>
    one.caller !== GARBAGE_COLLECTOR &&
    !isReportedHealthy(one) &&
    one.outcome === (one.situation.isSuspended ? 'DeletionProtected' : 'DataInUse'),
  // The table also considers that the PVC's pod, which does not answer, may run another member by now.
  removed: (one) => one.member.state === 'removed' && toRecord(findRecord(one))['removed'] === true,
};

function findException(one: Case): string | undefined {
  return Object.entries(EXCEPTIONS).find(([, applies]) => applies(one))?.[0];
}

let api: KubeApiserver;
let network: ServiceNetwork;
const clients = new Map<string, KubeApiserver['admin']>();

beforeAll(async () => {
  network = await startServiceNetwork();
  api = await startKubeApiserver({ args: network.args });
  await installChart(api);
  for (const user of CALLERS) clients.set(user, await api.createClient({ user, groups: ['system:masters'] }));
  await waitForCrds(api);
}, 180_000);

afterAll(async () => {
  for (const client of clients.values()) client.close();
  await api?.stop();
  await network?.close();
});

/** Creates the situation's PVCs and its EtcdGuard. The API server picks other uids than those in the status. */
async function store(namespace: string, situation: Situation, guard: KubernetesObject): Promise<void> {
  const { admin } = api;
  await admin.create('/api/v1/namespaces', {
    metadata: { name: namespace, labels: { 'etcd-guard.io/protect': 'auto' } },
  });
  const claims = `/api/v1/namespaces/${namespace}/persistentvolumeclaims`;
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  let status = JSON.stringify(guard['status']);
  for (const member of situation.members) {
    const {
      metadata: { name, uid, labels, annotations, ownerReferences },
      status: claimStatus,
    } = buildClaim(member, situation);
    const { metadata } = await admin.create(claims, { metadata: { name, labels, annotations, ownerReferences }, spec });
    await admin.patch(`${claims}/${name}/status`, { status: claimStatus });
    status = status.replaceAll(uid, metadata.uid ?? '');
  }
  const guards = `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards`;
  await admin.create(guards, { ...guard, metadata: { name: 'etcd' } });
  await admin.patch(`${guards}/etcd/status`, { status: JSON.parse(status) });
}

/** Returns what stops a dry run of the deletion, or `nothing`. */
async function findObstacle(path: string, client = api.admin): Promise<'nothing' | 'policy' | 'outage'> {
  const error = await client.delete(path, { dryRun: ['All'] }).then(() => null, String);
  if (error === null) return 'nothing';
  if (error.includes('Reason: DeletionProtected')) return 'policy';
  if (error.includes('failed calling webhook "claims.etcd-guard.io"')) return 'outage';
  throw new Error(error);
}

/** Returns once the policy knows all EtcdGuards that were stored before. */
async function settle(namespace: string): Promise<void> {
  const member = { pod: 'kv-0', state: 'healthy', claim: 'bound', record: 'current', breakGlass: 'none' } as const;
  const situation = {
    members: [member],
    hasSignOfEtcd: false,
    hasCorruptAlarmWithoutMember: false,
    isSuspended: false,
  };
  await store(namespace, situation, (await observe(situation)).guard);
  const isKept = async () => (await findObstacle(`/api/v1/namespaces/${namespace}`)) === 'policy';
  await until('the policy has seen the last EtcdGuard', isKept, { timeoutMs: 60_000 });
}

async function prepare(index: number): Promise<readonly (Case & { readonly namespace: string })[]> {
  const situation = pickSituation(new Random(getSeed(index)));
  const { guard, verdicts } = await observe(situation);
  const namespace = `case-${index}`;
  await store(namespace, situation, guard);
  return verdicts.map((verdict) => ({ ...verdict, situation, guard, namespace }));
}

test('while etcd-guard is down, no PVC can be deleted that its webhook would keep', async () => {
  const tally = new Tally();
  const wronglyAllowed: (Verdict & { situation: Situation })[] = [];
  for (let start = 0; start < SITUATIONS; start += BATCH) {
    const cases = (await Promise.all(Array.from({ length: BATCH }, (_, at) => prepare(start + at)))).flat();
    await settle(`after-${start}`);
    for (const one of cases.filter(({ outcome }) => outcome !== 'allowed')) {
      const { namespace, member, caller, outcome, situation } = one;
      const path = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/data-${member.pod}`;
      const obstacle = await findObstacle(path, clients.get(caller));
      const exception = obstacle === 'nothing' ? findException(one) : undefined;
      tally.add(exception ?? `${outcome} by ${obstacle}`);
      if (obstacle === 'nothing' && exception === undefined)
        wronglyAllowed.push({ member, caller, outcome, situation });
    }
  }
  report('the policy and the PVC table', tally.counts);
  expect(wronglyAllowed).toEqual([]);
  for (const reason of ['QuorumAtRisk', 'DataInUse', 'Unverifiable', 'DeletionProtected'])
    expect(tally.counts).toHaveProperty([`${reason} by policy`]);
}, 600_000);

test.each([
  { hasCorruptAlarmWithoutMember: false, forLearner: 'nothing' },
  { hasCorruptAlarmWithoutMember: true, forLearner: 'policy' },
])(
  '$forLearner keeps the PVC of a healthy learner that answers last, with a CORRUPT alarm: $hasCorruptAlarmWithoutMember',
  { timeout: 120_000 },
  async ({ hasCorruptAlarmWithoutMember, forLearner }) => {
    const members = (['healthy', 'healthy', 'healthy', 'learner'] as const).map(
      (state, at) => ({ pod: `kv-${at}`, state, claim: 'bound', record: 'current', breakGlass: 'none' }) as const,
    );
    const situation = { members, hasSignOfEtcd: false, hasCorruptAlarmWithoutMember, isSuspended: false };
    const namespace = `learner-${forLearner}`;
    const { guard, verdicts } = await observe(situation);
    await store(namespace, situation, guard);
    await settle(`after-${namespace}`);
    const claims = members.map(({ pod }) => `/api/v1/namespaces/${namespace}/persistentvolumeclaims/data-${pod}`);
    expect(await Promise.all(claims.map((path) => findObstacle(path)))).toEqual([
      'policy',
      'policy',
      'policy',
      forLearner,
    ]);
    expect(verdicts).toContainEqual({ member: members[3], caller: 'jane', outcome: 'allowed' });
  },
);
