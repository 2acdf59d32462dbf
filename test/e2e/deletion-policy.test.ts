import { execa } from 'execa';
import { basename, delimiter, dirname } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import { BREAK_GLASS_ANNOTATION, BREAK_GLASS_UNTIL_ANNOTATION } from '../../src/decision/rules/break-glass.ts';
import { installChart, NO_DELETION_PROTECTION } from '../harness/installations/auto-protected.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import { GUARD_USER } from '../harness/installations/guarded-cluster.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { readOffSwitchArguments } from '../harness/docs/off-switch.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { startServiceNetwork, type ServiceNetwork } from '../harness/network/service-network.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { until } from '../harness/processes/until.ts';
import { isSpare, type Reported } from '../model/spare-claims.ts';

const POLICY = 'deletion-protection.etcd-guard.io';
const FAIL_CLOSED_COPY = 'deletion-protection-or-missing-crd.etcd-guard.io';
const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
/** A refusal by the rules of that policy or of its copy. */
const DENIED = /Policy 'deletion-protection[^']*' with binding '[^']+' denied request: (?!failed to configure)/;
const LABEL = 'etcd-guard.io/protect';
const CONTROLLER_MANAGER = 'system:kube-controller-manager';
const LAST_CHECK = '2030-01-01T12:00:00Z';
/** Owners that are gone. No garbage collector runs here. */
const SET = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'etcd', uid: 'gone' };
const CLAIM = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', name: 'data', uid: 'gone-too' };
/** The API server sees changes to policies, namespaces and EtcdGuards with a delay. New kinds take up to 30 s. */
const POLL = { timeout: 60_000, interval: 50 };

type Fields = Readonly<Record<string, unknown>>;

/** Overrides the default: a stopped etcd with deletion protection and one recorded PVC, in an `auto` namespace. */
interface Setup {
  readonly labels?: Fields;
  readonly guard?: Fields;
  readonly policy?: Fields;
  readonly status?: Fields;
  readonly claim?: Fields;
  readonly phase?: string;
  readonly record?: Fields;
  /** More entries of `status.volumes`. */
  readonly otherRecords?: Fields;
}

/** The paths of an etcd's objects. */
type Etcd = Readonly<Record<'namespace' | 'guard' | 'claim', string>>;
const KINDS = ['namespace', 'guard', 'claim'] as const;

let api: KubeApiserver;
/** Has no endpoints, so a call to a webhook fails on this machine. */
let network: ServiceNetwork;
let count = 0;

beforeAll(async () => {
  network = await startServiceNetwork();
  api = await startKubeApiserver({ args: network.args });
  // This value leaves out the policy's fail-closed copy, which has its own tests below.
  await installChart(api, [NO_DELETION_PROTECTION]);
  // etcd-guard does not run. Remove its webhooks, so that only the admission policy decides.
  await api.admin.delete(`${ADMISSION}/validatingwebhookconfigurations/etcd-guard`);
  await waitForCrds(api);
}, 180_000);

afterAll(async () => {
  await api?.stop();
  await network?.close();
});

async function createEtcd(setup: Setup = {}): Promise<Etcd> {
  count += 1;
  const metadata = { name: `shop-${count}`, labels: setup.labels ?? { [LABEL]: 'auto' } };
  await api.admin.create('/api/v1/namespaces', { metadata });
  return addEtcd(metadata.name, 'etcd', setup);
}

async function addEtcd(namespace: string, name: string, setup: Setup): Promise<Etcd> {
  const { admin } = api;
  const claims = `/api/v1/namespaces/${namespace}/persistentvolumeclaims`;
  const guards = `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards`;
  const { metadata } = await admin.create(claims, {
    metadata: { name: `data-${name}-0`, ...setup.claim },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  const claim = `${claims}/${metadata.name}`;
  await admin.patch(`${claim}/status`, { status: { phase: setup.phase ?? 'Bound' } });
  await admin.create(guards, {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, ...setup.guard },
    spec: {
      selector: { matchLabels: { app: name } },
      policy: { deletionProtection: true, ...setup.policy },
    },
  });
  const volumes = { [metadata.uid ?? '']: { ...RECORD, claim: metadata.name, ...setup.record }, ...setup.otherRecords };
  const status = { volumes, lastCheckTime: LAST_CHECK, ...setup.status };
  await admin.patch(`${guards}/${name}/status`, { status });
  return { namespace: `/api/v1/namespaces/${namespace}`, guard: `${guards}/${name}`, claim };
}

const RECORD = { pod: 'etcd-0', member: 'a1', clusterId: 'c1', raftIndex: '7' };
/** Turns a record into that of a member which has never answered. */
const NO_MEMBER = { member: undefined, clusterId: undefined, raftIndex: undefined };

/** Returns the policy's refusal of a dry run, or an empty string. */
async function tryDelete(path: string, client = api.admin): Promise<string> {
  const refusal = await client.delete(path, { dryRun: ['All'] }).then(() => '', String);
  if (refusal !== '' && !DENIED.test(refusal)) throw new Error(refusal);
  return refusal.split(DENIED).at(-1) ?? '';
}

async function tryDeleteAs(user: string, path: string): Promise<string> {
  const client = await api.createClient({ user, groups: ['system:masters'] });
  return tryDelete(path, client).finally(() => client.close());
}

async function listRefused(etcd: Etcd, client = api.admin): Promise<readonly string[]> {
  const refusals = await Promise.all(KINDS.map((kind) => tryDelete(etcd[kind], client)));
  return KINDS.filter((_, index) => refusals[index] !== '');
}

async function expectRefused(etcd: Etcd, kinds: readonly string[] = KINDS): Promise<void> {
  await expect.poll(() => listRefused(etcd), POLL).toEqual(kinds);
}

/** Returns once the API server knows of all earlier changes. Before that, anything would be allowed. */
async function settle(): Promise<void> {
  await expectRefused(await createEtcd());
}

/** Runs the command of a refusal that begins with these words. */
async function paste(refusal: string, words: string): Promise<void> {
  const command = refusal.slice(refusal.indexOf(words)).split(' ; ')[0] ?? '';
  expect(command).toContain(words);
  const kubectl = dirname(requireBinary('kubectl', api.binaries));
  const env = { KUBECONFIG: api.kubeconfig, PATH: `${kubectl}${delimiter}${process.env['PATH']}` };
  await execa('sh', ['-c', command], { env });
}

function breakGlass(reason: string, end?: string): Setup {
  const annotations = { [BREAK_GLASS_ANNOTATION]: reason, [BREAK_GLASS_UNTIL_ANNOTATION]: end };
  return { claim: { annotations } };
}

function withCondition(type: string, reason: string, status = 'False'): Fields {
  return { conditions: [{ type, status, reason, message: '', lastTransitionTime: LAST_CHECK }] };
}

const HEALTHY: Reported = { isHealthy: true, raftIndex: 7 };
const DOWN: Reported = { isHealthy: false, raftIndex: 7 };
/** A member that runs on a Terminating PVC. */
const AT_RISK: Reported = { ...HEALTHY, isDataAtRisk: true };
const LEADER: Reported = { ...HEALTHY, role: 'Leader' };
const LEARNER: Reported = { ...HEALTHY, role: 'Learner' };

/** A member in the status, and the record of its PVC. */
type Voter = Reported & { readonly member?: Fields; readonly record?: Fields };

/** An etcd with a leader, whose first voter has the PVC. That PVC has no "etcd" in its name. */
function withVoters(voters: readonly Voter[], claim: Fields = {}): Setup {
  const members = voters.map(({ isHealthy, isDataAtRisk, role = 'Follower', member }, at) => ({
    id: `a${at}`,
    role,
    health: isHealthy ? 'Healthy' : 'Unknown',
    dataAtRisk: isDataAtRisk,
    ...member,
  }));
  const [own, ...others] = voters.map(({ raftIndex, record }, at) => ({
    ...RECORD,
    claim: `data-kv-${at}`,
    member: `a${at}`,
    raftIndex: String(raftIndex),
    ...record,
  }));
  return {
    claim: { name: 'data-kv-0', ...claim },
    record: own ?? {},
    otherRecords: Object.fromEntries(others.map((record, at) => [`uid-${at}`, record])),
    status: { leader: 'kv-1', members, voters: members.filter(({ role }) => role !== 'Learner').length },
  };
}

describe('the deletion protection policy, for a PVC of an etcd that has a leader', { timeout: 120_000 }, () => {
  const ALL_HEALTHY = [HEALTHY, HEALTHY, HEALTHY];
  const LABELLED = { labels: { 'app.kubernetes.io/name': 'my-etcd' } };
  const EXPIRED = breakGlass('x', '2020-01-01T00:00:00Z').claim;
  const PASSES = /^$/;
  const RETRY = /was healthy at etcd-guard's last check.* retry for a minute.* Reason: DeletionProtected/;
  const LAST_COPY = /may hold the last good copy.* Reason: DeletionProtected/;
  const TOO_FEW = /too few other members were healthy.* Reason: DeletionProtected/;
  const downBeside = (other: Voter): Setup => withVoters([DOWN, other, other]);
  const withCorruptAlarm = (own: Voter): Setup => {
    const setup = withVoters([own, LEADER, HEALTHY]);
    return { ...setup, status: { ...setup.status, ...withCondition('Writable', 'CorruptAlarm') } };
  };
  const LATE_LEARNER: Voter = { ...LEARNER, raftIndex: 8 };
  const MOVED: Voter = { ...HEALTHY, record: { member: 'a0', raftIndex: '8' } };
  const withIndexes = (own: string, others: string): Setup => {
    const other = { ...HEALTHY, record: { raftIndex: others } };
    return withVoters([{ ...DOWN, record: { raftIndex: own } }, other, other]);
  };

  test.each<[string, Setup, RegExp]>([
    ['of a healthy member', withVoters(ALL_HEALTHY), RETRY],
    ['with "etcd" in the value of a label', withVoters(ALL_HEALTHY, LABELLED), PASSES],
    ['with "etcd" only in the key of a label', withVoters(ALL_HEALTHY, { labels: { etcd: 'yes' } }), RETRY],
    ['with break-glass', withVoters(ALL_HEALTHY, breakGlass('x').claim), PASSES],
    // Each of the next three makes the PVC's webhook fail open.
    [
      'with that label, and an expired break-glass',
      withVoters(ALL_HEALTHY, { ...LABELLED, ...EXPIRED }),
      /retry.*it ended at/,
    ],
    [
      'with that label, and a blank break-glass',
      withVoters(ALL_HEALTHY, { ...LABELLED, ...breakGlass(' ').claim }),
      RETRY,
    ],
    ['labelled disabled', withVoters(ALL_HEALTHY, { name: 'data-etcd-0', labels: { [LABEL]: 'disabled' } }), RETRY],
    ['in a namespace labelled disabled', { ...withVoters(ALL_HEALTHY), labels: { [LABEL]: 'disabled' } }, PASSES],
    [
      'with that label, in a namespace whose label control-plane has a value that AKS ignores',
      { ...withVoters(ALL_HEALTHY, LABELLED), labels: { [LABEL]: 'auto', 'control-plane': 'controller-manager' } },
      PASSES,
    ],
    ['without deletion protection', { ...withVoters(ALL_HEALTHY), policy: { deletionProtection: false } }, PASSES],
    ['that is Lost', { ...withVoters(ALL_HEALTHY), phase: 'Lost' }, PASSES],
    ['of a member that is down', downBeside(HEALTHY), PASSES],
    ['of an unhealthy member', withVoters([{ ...DOWN, member: { health: 'Unhealthy' } }, HEALTHY, HEALTHY]), PASSES],
    ['of a learner', withVoters([LEARNER, HEALTHY]), PASSES],
    ['of a removed member', withVoters([{ ...DOWN, record: { removed: true } }, DOWN, HEALTHY]), PASSES],
    ['of a learner that has answered after a write', withVoters([LATE_LEARNER, LEADER, HEALTHY, HEALTHY]), PASSES],
    ['of that learner during a CORRUPT alarm', withCorruptAlarm(LATE_LEARNER), /etcd has a CORRUPT/],
    ['of that learner if it is down', withVoters([{ ...LATE_LEARNER, isHealthy: false }, LEADER, HEALTHY]), LAST_COPY],
    [
      "of that learner if the leader's data is at risk",
      withVoters([LATE_LEARNER, { ...LEADER, isDataAtRisk: true }, HEALTHY, HEALTHY]),
      LAST_COPY,
    ],
    [
      "of that learner if the leader's data is on no PVC",
      withVoters([LATE_LEARNER, { ...LEADER, record: { claim: undefined } }, HEALTHY, HEALTHY]),
      LAST_COPY,
    ],
    ['of a voter beside that learner', withVoters([HEALTHY, LEADER, HEALTHY, LATE_LEARNER]), RETRY],
    ['of the second of two members that are down', withVoters([DOWN, DOWN, HEALTHY]), TOO_FEW],
    ['of one of two members that are down among five', withVoters([DOWN, DOWN, ...ALL_HEALTHY]), PASSES],
    ['beside a member whose data is at risk', withVoters([DOWN, AT_RISK, HEALTHY]), /too few other.* DataKept says/],
    [
      'whose only copy is at risk',
      withVoters([{ ...DOWN, raftIndex: 8 }, { ...AT_RISK, raftIndex: 8 }, ...ALL_HEALTHY]),
      LAST_COPY,
    ],
    ['of a healthy member whose data is at risk', withVoters([AT_RISK, HEALTHY, HEALTHY]), RETRY],
    [
      'of a dead member whose other PVC is Terminating',
      withVoters([{ ...DOWN, isDataAtRisk: true }, HEALTHY, HEALTHY]),
      PASSES,
    ],
    [
      'of a removed member, beside data that is at risk',
      withVoters([{ ...DOWN, record: { removed: true } }, AT_RISK, HEALTHY]),
      PASSES,
    ],
    ['of a member that is down during a CORRUPT alarm', withCorruptAlarm(DOWN), /last good copy: etcd has a CORRUPT/],
    ['of a removed member during a CORRUPT alarm', withCorruptAlarm({ ...DOWN, record: { removed: true } }), PASSES],
    ['beside a voter and a learner', withVoters([DOWN, HEALTHY, LEARNER]), TOO_FEW],
    ['beside members of another cluster', downBeside({ ...HEALTHY, record: { clusterId: 'c2' } }), LAST_COPY],
    ['beside members without a PVC', downBeside({ ...HEALTHY, record: { claim: undefined } }), LAST_COPY],
    // An expression that reads a missing field fails, and the policy then allows the request.
    [
      'that has the last good copy, beside a record without member',
      withVoters([{ ...DOWN, raftIndex: 8 }, HEALTHY, { ...HEALTHY, record: NO_MEMBER }]),
      LAST_COPY,
    ],
    [
      'of a member that is down, beside a record without member',
      withVoters([DOWN, HEALTHY, { ...HEALTHY, record: NO_MEMBER }]),
      PASSES,
    ],
    ['of a healthy member, with the mark spare', withVoters([{ ...HEALTHY, record: { spare: true } }, HEALTHY]), RETRY],
    ['beside a raft index with more digits', downBeside({ ...HEALTHY, raftIndex: 10 }), PASSES],
    ['with the highest raft index that can be stored', withIndexes('9'.repeat(20), '7'), LAST_COPY],
    [
      'beside a raft index that is lower by one in 2^53',
      withIndexes('9007199254740993', '9007199254740992'),
      LAST_COPY,
    ],
    ['beside a raft index with fewer digits', withIndexes('10', '9'), LAST_COPY],
    ['beside members without an id', downBeside({ ...HEALTHY, member: { id: undefined } }), TOO_FEW],
    // The status does not show which of a member's PVCs is in use. After a restore, it is the one with the lower index.
    [
      'of a member that has a newer record on another PVC',
      withVoters([HEALTHY, HEALTHY, MOVED]),
      /moved to another PVC/,
    ],
    ['whose status lists no members', { claim: { name: 'data-kv-0' }, status: { leader: 'kv-1' } }, TOO_FEW],
  ])('decides about one %s', async (_what, setup, answer) => {
    const etcd = await createEtcd(setup);
    await settle();
    expect(await tryDelete(etcd.claim)).toMatch(answer);
  });

  describe.each<[string, Setup]>([
    ['by the label control-plane, as on AKS', { labels: { [LABEL]: 'auto', 'control-plane': 'true' } }],
    ['as managed by AKS', { labels: { [LABEL]: 'enabled', 'kubernetes.azure.com/managedby': 'aks' } }],
    ['according to the status', { status: withCondition('Accepted', 'NamespaceNotLabelled') }],
  ])('in a namespace that the webhooks exclude %s', (_how, exclusion) => {
    const NAMED = { name: 'data-etcd-0' };
    const BY_STATUS = /was healthy.* may exclude this namespace.* Reason: DeletionProtected/;

    test.each<[string, Setup, RegExp]>([
      ['of a healthy member', withVoters(ALL_HEALTHY, NAMED), BY_STATUS],
      ['of the second of two members that are down', withVoters([DOWN, DOWN, HEALTHY], NAMED), TOO_FEW],
      ['of a member that is down', withVoters([DOWN, HEALTHY, HEALTHY], NAMED), PASSES],
      ['with break-glass', withVoters(ALL_HEALTHY, { ...NAMED, ...breakGlass('x').claim }), PASSES],
    ])('decides about one with "etcd" in its name, %s', async (_what, setup, answer) => {
      const etcd = await createEtcd({ ...setup, ...exclusion, status: { ...setup.status, ...exclusion.status } });
      await settle();
      const refusal = await tryDelete(etcd.claim);
      expect(refusal).toMatch(answer);
      expect(refusal).not.toContain('etcd-guard.io/runs');
    });
  });

  test('agrees with the model on each status of three voters, and of a learner', async () => {
    const kinds = [
      AT_RISK,
      ...[HEALTHY, DOWN].flatMap((kind) => [6, 7, 8].map((raftIndex) => ({ ...kind, raftIndex }))),
    ];
    const pairs = kinds.flatMap((first, at) => kinds.slice(at).map((second) => [first, second]));
    const cases = [
      ...[HEALTHY, DOWN].flatMap((own) => pairs.map((others) => ({ own, others }))),
      ...[HEALTHY, DOWN].flatMap((kind) =>
        kinds.map((leader) => ({
          own: { ...kind, role: 'Learner' } as const,
          others: [{ ...leader, role: 'Leader' } as const, ...[6, 6].map((raftIndex) => ({ ...HEALTHY, raftIndex }))],
        })),
      ),
    ];
    const claims: string[] = [];
    for (const { own, others } of cases) claims.push((await createEtcd(withVoters([own, ...others]))).claim);
    await settle();
    const answers = await Promise.all(claims.map((claim) => tryDelete(claim)));
    expect(cases.map((one, at) => ({ ...one, passes: answers[at] === '' }))).toEqual(
      cases.map(({ own, others }) => ({ own, others, passes: isSpare(own, others) })),
    );
  });

  // An expression that exceeds the limit is an error, which the policy ignores.
  test("stays within CEL's cost limit with 3,000 old PVCs, nine voters and 1,000 labels", async () => {
    const labels = Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`key-${at}`, 'x'.repeat(63)]));
    const setup = withVoters([DOWN, ...Array.from({ length: 8 }, () => ({ ...HEALTHY, raftIndex: 6 }))], { labels });
    const old = Array.from({ length: 3_000 }, (_, at) => [
      `old-${at}`,
      { ...RECORD, raftIndex: '1', claim: `old-${at}` },
    ]);
    const etcd = await createEtcd({ ...setup, otherRecords: { ...setup.otherRecords, ...Object.fromEntries(old) } });
    await settle();
    expect(await tryDelete(etcd.claim)).toMatch(LAST_COPY);
    await api.admin.patch(`${etcd.guard}/status`, { status: { volumes: null } });
  });
});

const NEEDS_SECRETS = withCondition('Accepted', 'NeedsSecrets');
/** The PVC of an etcd cluster for which etcd-guard has no credentials. Its namespace has no label. */
const IN_USE: Setup = { labels: {}, status: NEEDS_SECRETS, record: NO_MEMBER };

describe('the deletion protection policy, for a PVC whose record has no member', { timeout: 120_000 }, () => {
  const SPARE: Setup = { ...IN_USE, record: { ...NO_MEMBER, spare: true } };
  const LOST: Setup = { ...IN_USE, phase: 'Lost' };
  const OF_POD = { ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'etcd-0', uid: 'scaled-away' }] };
  const PASSES = /^$/;
  const NOT_SPARE =
    /no credentials that work for this etcd cluster\. .*no Ready pod uses it.* retry for a minute.* Reason: Del/;
  const NO_SCALE_DOWN =
    /no credentials that work for this etcd cluster\. The garbage collector .* after a scale-down.* Reason: Del/;
  const NEVER_ANSWERED = /member has never answered it\. .* Reason: DeletionProtected/;

  test.each<[string, Setup, user: RegExp, collector: RegExp]>([
    ['that is in use', IN_USE, NOT_SPARE, NO_SCALE_DOWN],
    ['that is in use, in a labelled namespace', { ...IN_USE, labels: { [LABEL]: 'auto' } }, NOT_SPARE, NO_SCALE_DOWN],
    ['that is spare', SPARE, PASSES, NO_SCALE_DOWN],
    [
      'that is spare, and whose owner is deleted',
      { ...SPARE, claim: { ownerReferences: [SET] } },
      PASSES,
      NO_SCALE_DOWN,
    ],
    ['that is spare after a scale-down', { ...SPARE, claim: OF_POD }, PASSES, PASSES],
    ['that is not spare after a scale-down', { ...IN_USE, claim: OF_POD }, NOT_SPARE, NOT_SPARE],
    ['that is Lost', LOST, PASSES, NO_SCALE_DOWN],
    ['that is Lost after a scale-down', { ...LOST, claim: OF_POD }, PASSES, PASSES],
    ['with break-glass', { ...IN_USE, ...breakGlass('x') }, PASSES, PASSES],
    ['with an expired break-glass', { ...IN_USE, ...breakGlass('x', '2020-01-01T00:00:00Z') }, /ended at/, /ended at/],
    ['without deletion protection', { ...IN_USE, policy: { deletionProtection: false } }, PASSES, PASSES],
    ['in a namespace labelled disabled', { ...IN_USE, labels: { [LABEL]: 'disabled' } }, PASSES, PASSES],
    ['behind a blocked port', { record: NO_MEMBER }, NEVER_ANSWERED, NEVER_ANSWERED],
    [
      'with "etcd" in its name, beside members that answer and have a leader',
      withVoters([{ ...DOWN, record: NO_MEMBER }, HEALTHY, HEALTHY], { name: 'data-etcd-0' }),
      NEVER_ANSWERED,
      NEVER_ANSWERED,
    ],
  ])('decides about one %s, for a user and for the garbage collector', async (_what, setup, user, collector) => {
    const etcd = await createEtcd(setup);
    await settle();
    expect(await tryDelete(etcd.claim)).toMatch(user);
    expect(await tryDeleteAs(GARBAGE_COLLECTOR, etcd.claim)).toMatch(collector);
    expect(await tryDeleteAs(CONTROLLER_MANAGER, etcd.claim)).toMatch(collector);
  });

  test.each([
    ['kubectl annotate', ['namespace', 'guard']],
    ['kubectl patch etcdguard', []],
  ])('keeps the namespace and the EtcdGuard too, and after its "%s" refuses only %j', async (command, kinds) => {
    const etcd = await createEtcd({ ...IN_USE, status: { ...NEEDS_SECRETS, lastCheckTime: new Date().toISOString() } });
    await expectRefused(etcd);
    await paste(await tryDelete(etcd.claim), command);
    await expect.poll(() => listRefused(etcd), POLL).toEqual(kinds);
  });
});

const METRICS_ANSWER = withCondition('MetricsReachable', 'MetricsAnswer', 'True');
const byMetrics = (setup: Setup, status = METRICS_ANSWER): Setup => ({
  ...setup,
  status: { ...setup.status, ...status },
});
/** The PVC of an etcd cluster that etcd-guard has only ever asked by its metrics. */
const ALWAYS_BY_METRICS = byMetrics(withVoters([{ ...HEALTHY, record: NO_MEMBER }]));
/** The PVC of an etcd cluster whose authentication was turned on later. */
const LATER_BY_METRICS = byMetrics(withVoters([HEALTHY]), { ...METRICS_ANSWER, quorumSeenTime: LAST_CHECK });

describe(
  'the deletion protection policy, for a PVC of an etcd that is asked by its metrics',
  { timeout: 120_000 },
  () => {
    const NO_CREDENTIALS = /no credentials that work for this etcd cluster\. To let etcd-guard ask etcd.* Reason: Del/;
    const ONE_DOWN = withVoters([DOWN, HEALTHY, HEALTHY]);

    test.each<[string, Setup, Fields?]>([
      ['with "etcd" in its name', withVoters([HEALTHY, HEALTHY, HEALTHY], { name: 'data-etcd-0' })],
      ['of a member that is down', ONE_DOWN],
      ['of a removed member', withVoters([{ ...DOWN, record: { removed: true } }, HEALTHY, HEALTHY])],
      ['while the metrics are silent', ONE_DOWN, withCondition('MetricsReachable', 'MetricsSilent')],
    ])('keeps one %s, although the same leader would release it without the metrics', async (_what, setup, status?) => {
      const [withClient, withMetrics] = [await createEtcd(setup), await createEtcd(byMetrics(setup, status))];
      await settle();
      expect(await tryDelete(withClient.claim)).toBe('');
      expect(await tryDelete(withMetrics.claim)).toMatch(NO_CREDENTIALS);
      expect(await tryDeleteAs(GARBAGE_COLLECTOR, withMetrics.claim)).toMatch(NO_CREDENTIALS);
    });

    test.each<[string, Setup, RegExp]>([
      ['with break-glass', byMetrics(withVoters([HEALTHY], breakGlass('x').claim)), /^$/],
      ['that is Lost', { ...LATER_BY_METRICS, phase: 'Lost' }, /^$/],
      ['whose record has no member', ALWAYS_BY_METRICS, /no credentials that work .*no Ready pod uses it/],
      [
        'whose record has no member, and is spare',
        { ...ALWAYS_BY_METRICS, record: { ...NO_MEMBER, spare: true } },
        /^$/,
      ],
    ])('decides about one %s as it does without the metrics', async (_what, setup, answer) => {
      const etcd = await createEtcd(setup);
      await settle();
      expect(await tryDelete(etcd.claim)).toMatch(answer);
    });
  },
);

describe('the deletion protection policy, while etcd-guard is not running', { timeout: 120_000 }, () => {
  const LEADS = { leader: 'etcd-0' };
  const NOT_THE_CLAIM = ['namespace', 'guard'];

  test('is in force after a first helm install, which creates it together with the CRD', async () => {
    const etcd = await createEtcd();
    await expectRefused(etcd);
    for (const kind of KINDS) {
      await expect(api.admin.delete(etcd[kind])).rejects.toMatchObject({ code: 403 });
    }
  });

  test.each<[string, Setup, readonly string[]]>([
    ['that has a leader', { status: LEADS }, NOT_THE_CLAIM],
    [
      'that has a leader, in a namespace labelled enabled',
      { status: LEADS, labels: { [LABEL]: 'enabled' } },
      NOT_THE_CLAIM,
    ],
    ['that has a leader, in a namespace that lost its label', { status: LEADS, labels: {} }, KINDS],
    [
      'that has a leader, in a namespace with a misspelt label',
      { status: LEADS, labels: { [LABEL]: 'enable' } },
      KINDS,
    ],
    ['in a namespace labelled disabled', { labels: { [LABEL]: 'disabled' } }, []],
    ['whose protection is lifted', { policy: { deletionProtection: false } }, []],
    ['without the field deletionProtection', { policy: { deletionProtection: undefined } }, KINDS],
    ['without recorded volumes', { status: { volumes: undefined } }, []],
    ['whose data is not on a PVC', { status: { volumes: { 'uid-of-a-pod': RECORD } } }, []],
    [
      'whose recorded PVC was an earlier one of the same name',
      { status: { volumes: { earlier: { ...RECORD, claim: 'data-etcd-0' } } } },
      NOT_THE_CLAIM,
    ],
    ['whose PVC is Lost', { phase: 'Lost' }, NOT_THE_CLAIM],
    ['with break-glass on the PVC', breakGlass('disk is gone'), NOT_THE_CLAIM],
    ['with a blank break-glass reason', breakGlass(' \t'), KINDS],
    ['with break-glass that ends after the last check', breakGlass('x', '2030-01-01t12:00:01z'), NOT_THE_CLAIM],
    ['with break-glass that ended before the last check', breakGlass('x', '2030-01-01T13:00:00+02:00'), KINDS],
    ['with a break-glass end that is not a time', breakGlass('x', 'tomorrow'), KINDS],
  ])('for an etcd %s, refuses to delete $2', async (_what, setup, kinds) => {
    const etcd = await createEtcd(setup);
    await settle();
    expect(await listRefused(etcd)).toEqual(kinds);
  });

  test("keeps the PVCs in etcd-guard's own namespace, which the webhooks exclude, unless they have break-glass", async () => {
    await api.admin.patch('/api/v1/namespaces/etcd-guard', { metadata: { labels: { [LABEL]: 'enabled' } } });
    const etcd = await addEtcd('etcd-guard', 'etcd', { status: { ...LEADS, lastCheckTime: new Date().toISOString() } });
    await settle();
    const refusal = await tryDelete(etcd.claim);
    expect(refusal).toContain('etcd-guard is never asked about its own namespace');
    await paste(refusal, 'kubectl annotate');
    await expectRefused(etcd, NOT_THE_CLAIM);
  });

  test('is not lifted by suspend', async () => {
    const etcd = await createEtcd();
    await api.admin.patch(etcd.guard, { spec: { suspend: true, policy: { shutdown: 'Allow' } } });
    await settle();
    expect(await listRefused(etcd)).toEqual(KINDS);
  });

  test.each<[string, readonly string[], readonly string[]]>([
    ['alice', [], []],
    ['bob', ['storage'], []],
    ['storage', ['alice'], KINDS],
    ['group:storage', [], KINDS],
    [GARBAGE_COLLECTOR, [], ['namespace', 'claim']],
    [CONTROLLER_MANAGER, [], ['namespace', 'claim']],
    [GUARD_USER, [], ['namespace', 'claim']],
  ])('with alice and group:storage exempt, does not let %s in groups %j delete %j', async (user, groups, kinds) => {
    const etcd = await createEtcd({
      policy: { exempt: ['alice', 'group:storage'] },
      // Another admission policy limits etcd-guard's service account to EtcdGuards like this one.
      guard: { labels: { 'etcd-guard.io/made-by': 'auto-protect' }, ownerReferences: [SET, CLAIM] },
    });
    await expectRefused(etcd);
    const client = await api.createClient({ user, groups: [...groups, 'system:masters'] });
    const refused = await listRefused(etcd, client).finally(() => client.close());
    expect(refused).toEqual(kinds);
  });

  test.each<[string, Setup, boolean]>([
    ['that is merely down', { status: LEADS }, true],
    ['whose volume is lost', { status: LEADS, phase: 'Lost' }, true],
    ['that is marked as removed', { status: LEADS, record: { removed: true } }, false],
    ['with break-glass', breakGlass('not needed'), false],
  ])('for the garbage collector and a member %s, keeping the PVC is $2', async (_what, setup, isKept) => {
    const etcd = await createEtcd(setup);
    await settle();
    for (const user of [GARBAGE_COLLECTOR, CONTROLLER_MANAGER]) {
      const refusal = await tryDeleteAs(user, etcd.claim);
      expect(refusal).toMatch(isKept ? /its member is not known to be removed from etcd/ : /^$/);
    }
  });

  test('tells Argo CD, whose refused prune holds up a revert, how to start etcd again', async () => {
    const etcd = await createEtcd();
    await expectRefused(etcd);
    const refusal = await tryDeleteAs('system:serviceaccount:argocd:argocd-application-controller', etcd.claim);
    expect(refusal).toMatch(/sync once without pruning.* To delete only this PVC/);
    expect(await tryDelete(etcd.claim)).not.toContain('Argo CD');
  });

  test('does not let the garbage collector delete an EtcdGuard that its PVCs do not own yet', async () => {
    const etcd = await createEtcd({ guard: { ownerReferences: [SET] } });
    await expectRefused(etcd);
    const collector = await api.createClient({ user: GARBAGE_COLLECTOR, groups: ['system:masters'] });
    expect(await listRefused(etcd, collector).finally(() => collector.close())).toEqual(KINDS);
  });

  test('judges each etcd of a namespace by its own EtcdGuard, also in a collection', async () => {
    const open = await createEtcd({ policy: { deletionProtection: false } });
    const kept = await addEtcd(`shop-${count}`, 'kv', {});
    await expectRefused(kept);
    expect(await listRefused(open)).toEqual(['namespace']);
    for (const path of [kept.claim, kept.guard]) {
      await expect(api.admin.delete(dirname(path))).rejects.toThrow(`shop-${count}/kv`);
      expect((await api.admin.get(path)).metadata.deletionTimestamp).toBeUndefined();
    }
  });

  test('allows deleting objects that are already terminating, and everything in a terminating namespace', async () => {
    const etcd = await createEtcd({
      ...breakGlass('x'),
      guard: { finalizers: ['example.com/a'], ownerReferences: [CLAIM] },
    });
    await api.admin.delete(etcd.claim);
    await api.admin.patch(etcd.claim, { metadata: { annotations: null } });
    const collector = await api.createClient({ user: GARBAGE_COLLECTOR, groups: ['system:masters'] });
    await collector.delete(etcd.guard).finally(() => collector.close());
    await settle();
    expect(await listRefused(etcd)).toEqual(['namespace']);
    // The finalizer would block the deletion of the CRD.
    await api.admin.patch(etcd.guard, { metadata: { finalizers: null } });

    const leaving = await createEtcd({ policy: { deletionProtection: false } });
    await api.admin.delete(leaving.namespace);
    await api.admin.patch(leaving.guard, { spec: { policy: { deletionProtection: true } } });
    await settle();
    expect(await listRefused(leaving)).toEqual([]);
  });

  test.each(KINDS)('refuses to delete the %s in one line, with a command that lifts the protection', async (kind) => {
    const etcd = await createEtcd();
    await expectRefused(etcd);
    const refusal = await tryDelete(etcd[kind]);
    expect(refusal).toContain(`etcd cluster shop-${count}/etcd, which has deletion protection`);
    expect(refusal).toContain('. Reason: DeletionProtected. ');
    expect(refusal).toContain('undo that afterwards if you keep this etcd');
    expect(refusal).not.toMatch(/\n|commit|owner/);
    await paste(refusal, 'kubectl patch etcdguard');
    await expectRefused(etcd, []);
  });

  test.each<[string, Setup, (typeof KINDS)[number], boolean]>([
    ['a PVC of a running etcd', withVoters([HEALTHY]), 'claim', true],
    ['a PVC of an etcd without a quorum', { status: withCondition('Reachable', 'NoAgreedMemberList') }, 'claim', true],
    ['a PVC of a stopped etcd', { status: withCondition('Reachable', 'NoPodSelected') }, 'claim', false],
    ['a PVC of an etcd without credentials', IN_USE, 'claim', false],
    ['a PVC of an etcd that was only ever asked by its metrics', ALWAYS_BY_METRICS, 'claim', false],
    // The webhook of the PVC needs the etcd client, and denies what it can't check once a quorum was seen.
    ['a PVC of an etcd that is asked by its metrics since it got a password', LATER_BY_METRICS, 'claim', true],
    ['the namespace of that etcd', LATER_BY_METRICS, 'namespace', false],
    ['the namespace of a running etcd', withVoters([HEALTHY]), 'namespace', false],
  ])('for %s, prints a command whose suspension of the EtcdGuard is $3', async (_what, setup, kind, isSuspended) => {
    const etcd = await createEtcd(setup);
    await expectRefused(etcd);
    await paste(await tryDelete(etcd[kind]), 'kubectl patch etcdguard');
    const { spec } = await api.admin.get(etcd.guard);
    expect(spec).toHaveProperty('policy.deletionProtection', false);
    expect(spec?.['suspend'] === true).toBe(isSuspended);
  });

  test.each<Fields>([
    { annotations: { 'meta.helm.sh/release-name': 'shop' } },
    { annotations: { 'argocd.argoproj.io/tracking-id': 'shop' } },
    { labels: { 'app.kubernetes.io/instance': 'shop' } },
    { labels: { 'kustomize.toolkit.fluxcd.io/name': 'shop' } },
  ])('asks for an earlier commit if the EtcdGuard has %j', async (guard) => {
    const etcd = await createEtcd({ guard });
    await expectRefused(etcd);
    for (const kind of KINDS) expect(await tryDelete(etcd[kind])).toContain('in an earlier commit');
  });

  test('says why it keeps a PVC, and how to renew break-glass', async () => {
    // The printed override ends 15 minutes from now, which has to be after the last check.
    const status = { lastCheckTime: new Date().toISOString() };
    const etcd = await createEtcd({ ...breakGlass('x', '2020-01-01T00:00:00Z'), labels: {}, status });
    await expectRefused(etcd);
    expect(await tryDelete(etcd.claim)).toMatch(
      /is stopped or has no leader.* docs\/repair\/lost-quorum\.md .*lose its data/,
    );
    await api.admin.patch(`${etcd.guard}/status`, { status: LEADS });
    await expect.poll(() => tryDelete(etcd.claim), POLL).toContain('namespace lacks the label');
    await paste(await tryDelete(etcd.claim), 'kubectl annotate');
    await expectRefused(etcd, NOT_THE_CLAIM);
  });

  test('says when the printed override has ended, if the clock of its machine is 20 minutes late', async () => {
    const lastCheckTime = new Date(Date.now() + 20 * 60_000).toISOString();
    const etcd = await createEtcd({ status: { lastCheckTime } });
    await expectRefused(etcd);
    const first = await tryDelete(etcd.claim);
    expect(first).toContain('follow docs/repair/lost-quorum.md instead. Reason: DeletionProtected. To delete only');
    await paste(first, 'kubectl annotate');
    const end = (await api.admin.get(etcd.claim)).metadata.annotations?.[BREAK_GLASS_UNTIL_ANNOTATION];
    const second = await tryDelete(etcd.claim);
    expect(second).toContain(`it ended at ${end}, and etcd-guard's last check was at ${lastCheckTime}. `);
    expect(second).toContain("check your machine's clock");
  });

  test.each([
    [' ', '2040-01-01T00:00:00Z', 'etcd-guard.io/break-glass is blank'],
    ['x', 'tomorrow\n`reboot`', 'etcd-guard.io/break-glass-until is not an RFC 3339 time'],
  ])('says why the override %j until %j is not active, and does not quote it', async (reason, end, problem) => {
    const etcd = await createEtcd(breakGlass(reason, end));
    await expectRefused(etcd);
    const refusal = await tryDelete(etcd.claim);
    expect(refusal).toContain(`Its break-glass is not active: ${problem}`);
    expect(refusal).not.toContain('reboot');
  });

  test('tells the garbage collector how to remove the owner of a PVC', async () => {
    const etcd = await createEtcd({ claim: { ownerReferences: [SET] } });
    await expectRefused(etcd);
    await paste(await tryDeleteAs(GARBAGE_COLLECTOR, etcd.claim), 'kubectl patch pvc');
    expect((await api.admin.get(etcd.claim)).metadata).not.toHaveProperty('ownerReferences');
  });

  test('passes the type check of Kubernetes', async () => {
    const manager = await api.startControllerManager(['validatingadmissionpolicy-status-controller']);
    const readCheck = async () =>
      (await api.admin.get(`${ADMISSION}/validatingadmissionpolicies/${POLICY}`)).status?.['typeChecking'];
    await expect.poll(readCheck, POLL).toBeDefined();
    await manager.kill();
    expect(await readCheck()).toEqual({});
  });

  test('only warns in audit mode, and says if etcd-guard has no credentials', async () => {
    const etcds = [await createEtcd(), await createEtcd(IN_USE)];
    await settle();
    await installChart(api, ['mode=audit']);
    await api.admin.delete(`${ADMISSION}/validatingwebhookconfigurations/etcd-guard`);
    const readWarnings = () =>
      Promise.all(
        etcds.map(async ({ namespace }) => {
          const args = ['delete', 'pvc', 'data-etcd-0', '-n', basename(namespace), '--dry-run=server'];
          return (await api.kubectl(...args)).stderr.trim();
        }),
      );
    await expect
      .poll(readWarnings, POLL)
      .toEqual([
        expect.stringMatching(/^Warning: .*would deny this request \(DeletionProtected\): .* shop-\d+\/etcd\.$/),
        expect.stringMatching(
          /^Warning: .*would deny .* because it has no credentials that work for this etcd cluster\.$/,
        ),
      ]);
    for (const etcd of etcds) await expectRefused(etcd, []);
  });

  test('stays through the off switch, and ends with helm uninstall', async () => {
    await installChart(api, [NO_DELETION_PROTECTION, 'crds.keep=false']);
    const etcd = await createEtcd();
    await expect.poll(() => tryDelete(etcd.namespace), POLL).not.toBe('');
    expect(await api.kubectl(...readOffSwitchArguments())).toMatchObject({ exitCode: 0 });
    // A deleted binding would still refuse for a second.
    await expect(api.admin.get(`${ADMISSION}/validatingadmissionpolicybindings/${POLICY}`)).resolves.toBeDefined();
    expect(await listRefused(etcd)).toEqual(KINDS);

    const uninstall = ['uninstall', 'etcd-guard', '-n=etcd-guard', '--wait', '--timeout=60s'];
    await execa(await findHelmBinary(), [...uninstall, `--kubeconfig=${api.kubeconfig}`]);
    await expect.poll(() => tryDelete(etcd.namespace), POLL).toBe('');
  });
});

const tryDryRun = (path: string) => api.admin.delete(path, { dryRun: ['All'] }).then(() => 'allowed', String);

async function setServed(value: boolean): Promise<void> {
  const patch = JSON.stringify([{ op: 'replace', path: '/spec/versions/0/served', value }]);
  const result = await api.kubectl('patch', 'crd', 'etcdguards.etcd-guard.io', '--type=json', '-p', patch);
  expect(result).toMatchObject({ exitCode: 0 });
}

describe('while the API server does not know the kind EtcdGuard', { timeout: 180_000 }, () => {
  const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
  const FAIL_CLOSED = new RegExp(`Policy '${FAIL_CLOSED_COPY}'.* failed to configure`);
  let labelled: Etcd;
  let unlabelled: Etcd;

  beforeAll(async () => {
    await api.stop();
    api = await startKubeApiserver({ args: network.args });
    await installChart(api);
    await api.admin.delete(`${ADMISSION}/validatingwebhookconfigurations/etcd-guard`);
    await waitForCrds(api);
    labelled = await createEtcd({ labels: { [LABEL]: 'enabled' } });
    unlabelled = await createEtcd({ labels: {}, policy: { deletionProtection: false } });
  }, 180_000);

  // EtcdGuards are served only after the restart, so the API server is certain to start without that kind.
  test('lets no retried deletion through during a restart', async () => {
    await expectRefused(labelled);
    const answers = new Set<string>();
    const retry = async (path: string): Promise<boolean> => {
      const answer = await tryDryRun(path);
      answers.add(answer);
      return DENIED.test(answer);
    };
    await setServed(false);
    await api.restart();
    const retries = KINDS.map((kind) =>
      until('the policy is back', () => retry(labelled[kind]), { timeoutMs: 120_000 }),
    );
    await Promise.all([setServed(true), ...retries]);
    expect(answers).not.toContain('allowed');
    expect([...answers]).toContainEqual(expect.stringMatching(FAIL_CLOSED));
  });

  // This happens if the API server finishes loading the EtcdGuards in the middle of a request.
  test('keeps the data if the first policy is skipped and its copy is not', async () => {
    const witness = await createEtcd({ labels: {} });
    await expectRefused(witness);
    await api.admin.delete(`${ADMISSION}/validatingadmissionpolicybindings/${POLICY}`);
    await expectRefused(witness, []);
    expect(await listRefused(labelled)).toEqual(KINDS);
    await expectRefused(await createEtcd({ status: { leader: 'etcd-0' } }), ['namespace', 'guard']);
  });

  // After a normal start, the kind EtcdGuard is unknown only briefly, if at all. Deleting the CRD keeps it unknown.
  test('refuses in labelled namespaces only, until the command in the docs removes the policy', async () => {
    const open = await createEtcd({ policy: { deletionProtection: false } });
    await expect.poll(() => tryDryRun(labelled.namespace), POLL).toMatch(DENIED);
    await expectRefused(open, []);

    await api.admin.delete(`${CRDS}/etcdguards.etcd-guard.io`);
    await waitUntilGone(api, `${CRDS}/etcdguards.etcd-guard.io`, POLL.timeout);
    await api.restart();
    for (const path of [labelled.namespace, labelled.claim, open.namespace]) {
      expect(await tryDryRun(path)).toMatch(FAIL_CLOSED);
    }
    for (const path of [unlabelled.namespace, unlabelled.claim]) expect(await tryDryRun(path)).toBe('allowed');

    await paste(readBlock('docs/protect/deletion-protection.md:remove-policy-copy'), 'kubectl delete');
    await expect.poll(() => tryDryRun(labelled.namespace), POLL).toBe('allowed');
  });
});
