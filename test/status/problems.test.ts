import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { readStatusReport } from '../../src/cli/status/read-report.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import { ApiError } from '../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { parseGuardStatus } from '../../src/kubernetes/guards/guard-resource.ts';
import { listProtectedClaims, listRecordedClaims } from '../../src/kubernetes/guards/deletion-protection.ts';
import { KubernetesSource } from '../../src/kubernetes/guards/kubernetes-source.ts';
import { parseVolumeRecords } from '../../src/kubernetes/guards/volume-records.ts';
import { buildDeletionProtectedCondition, readUnprotectedClaims } from '../../src/status/deletion-protection.ts';
import { buildGuardSnapshot } from '../../src/status/guard-snapshot.ts';
import { readLeftovers } from '../../src/status/leftovers/read.ts';
import { observe } from '../../src/status/observation.ts';
import { StatusReconciler } from '../../src/status/status-reconciler.ts';
import { toCachedGuard, watchGuards } from '../../src/status/watched-guards.ts';
import { Metrics, type GuardGauges } from '../../src/telemetry/metrics.ts';
import type { NewEvent } from '../../src/webhook/admission/events.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  namespaceObject,
  ON_HOST_PATH,
  podObject,
  statefulSetObject,
  webhookObject,
} from '../fakes/kubernetes-objects.ts';
import type { Mode } from '../../src/webhook/admission/mode.ts';
import { PROMISE } from '../harness/guard/promises.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const SERVICE = { kind: 'Service', metadata: { name: 'peers', namespace: 'default' } };
/** Long enough for the periodic reconcile. */
const INTERVAL_MS = 32_000;
const RETRY = '`kubectl annotate pod etcd-2 -n default --overwrite etcd-guard.io/retry="$(date +%s)"`';

let etcd: FakeEtcd;
let api: FakeKubernetes;
let reader: ClusterReader;
let reconciler: StatusReconciler;
let events: NewEvent[];
let metrics: Metrics;
let minorVersion: number;

beforeEach(async () => {
  vi.useFakeTimers({ now: Date.parse('2026-03-04T05:06:07Z') });
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(namespaceObject('default'), webhookObject(), guardObject(), SERVICE);
  for (const pod of PODS) putPod(pod, 'old');
  putStatefulSet('old');
  events = [];
  minorVersion = 34;
  metrics = new Metrics('1.2.3');
  reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: Date.now,
    onView: () => undefined,
  });
  await start('enforce');
});

async function start(mode: Mode): Promise<void> {
  const gauges = new Map<string, GuardGauges>();
  metrics.collectGuardGauges(() => gauges.values());
  const guards = watchGuards(api, {
    onChanged: (guard, before) => reconciler.onGuardChanged(guard, before),
    onDeleted: (guard) => reconciler.onGuardDeleted(guard),
    onFailed: () => undefined,
  });
  reconciler = new StatusReconciler({
    api,
    reader,
    guards,
    readMinorVersion: () => Promise.resolve(minorVersion),
    webhookConfiguration: 'etcd-guard',
    mayWrite: () => true,
    mode,
    roleLabels: false,
    isInjectionInstalled: false,
    hooks: [],
    recordEvent: (event) => events.push(event),
    onObserved(guard, observed) {
      gauges.set(guard.name, { ...guard, ...observed });
      if (observed.view !== null) metrics.recordCluster(guard, observed.view);
    },
    onFailed: () => undefined,
  });
  guards.start();
  reconciler.start();
  await advance(2 * INTERVAL_MS);
}

afterEach(() => {
  reconciler.stop();
  reader.close();
  vi.useRealTimers();
});

function advance(ms: number): Promise<unknown> {
  return vi.advanceTimersByTimeAsync(ms);
}

function putPod(name: string, revision: string, ready = 'True'): void {
  api.put(
    podObject(name, {
      uid: `${name}-${revision}`,
      owner: 'etcd',
      labels: { app: 'etcd', 'controller-revision-hash': revision },
      spec: { ...ON_HOST_PATH, hostname: name, subdomain: 'peers' },
      status: { conditions: [{ type: 'Ready', status: ready }] },
    }),
  );
}

function putStatefulSet(updateRevision: string, spec: object = {}): void {
  const set = statefulSetObject('etcd', 3);
  api.put({ ...set, spec: { ...set.spec, ...spec }, status: { updateRevision } });
}

function changeSpec(spec: Readonly<Record<string, unknown>>): void {
  api.change('EtcdGuard', 'etcd', (guard) => ({
    ...guard,
    metadata: { ...guard.metadata, generation: (guard.metadata.generation ?? 0) + 1 },
    spec: guardObject({ spec }).spec,
  }));
}

function putOverriddenClaim(pod: string, durationMs: number): void {
  const claim = claimObject(`data-${pod}`);
  const until = new Date(Date.now() + durationMs).toISOString();
  const annotations = { 'etcd-guard.io/break-glass': 'retained', 'etcd-guard.io/break-glass-until': until };
  api.put({ ...claim, metadata: { ...claim.metadata, annotations } });
}

function failReads(plural: string, code: ApiError['code']): void {
  api.fault = (call) => (call.plural === plural ? new ApiError(code, 'it failed') : null);
}

const getStatus = () => parseGuardStatus(api.at('EtcdGuard', 'etcd'));
const findCondition = (name: string) => getStatus().conditions?.find(({ type }) => type === name);

/** Expects the condition's message in `etcd-guard status` and in the observation that the status page shows. */
async function expectShownEverywhere(type: string, text: string): Promise<void> {
  expect(findCondition(type)).toMatchObject({
    status: 'False',
    message: expect.stringContaining(text),
  });
  const object = api.at('EtcdGuard', 'etcd');
  expect(toCachedGuard(object).overallHealth).toBe('trouble');
  expect(await readNotes()).toContain(text);
}

/** Returns the notes of `etcd-guard status`, and expects the status page's observation to have the stored reason. */
async function readNotes(): Promise<string> {
  return (await readReports()).flatMap(({ notes }) => notes).join('\n');
}

async function readReports() {
  const resolved = await reader.resolve(api.at('EtcdGuard', 'etcd'), () => 1_000);
  const unprotectedClaims = await readUnprotectedClaims(resolved, { protectionGap: null });
  const leftovers = await readLeftovers(resolved);
  const snapshot = buildGuardSnapshot({
    ...resolved,
    unprotectedClaims,
    leftovers,
    namespaceGuards: [],
    protectionGap: null,
  });
  const source = new KubernetesSource(reader);
  const observation = await observe(snapshot, { source });
  expect(observation.status.reason).toBe(getStatus().reason ?? null);
  const access = {
    namespace: 'default',
    api: null,
    source,
    find: () => Promise.resolve([snapshot]),
    readPod: () => Promise.resolve(null),
    recordEvent: () => Promise.resolve(null),
    close: () => undefined,
  };
  const { guards } = await readStatusReport(access, { name: 'etcd', namespace: null, via: 'auto' });
  return guards;
}

async function holdRollout(): Promise<void> {
  etcd.stop('etcd-1');
  putStatefulSet('new');
  await advance(2 * INTERVAL_MS);
  expect(getStatus().reason).toBe('RolloutHeldQuorumAtRisk');
}

async function listAlarmSamples(): Promise<readonly string[]> {
  const { body } = await metrics.renderExposition('');
  const samples = body.matchAll(/^etcdguard_cluster_alarm\{.*alarm="(\w+)".* (\d)$/gm);
  return Array.from(samples, ([, alarm, value]) => `${alarm} ${value}`);
}

test('in audit mode, the verdicts in the JSON of status promise nothing', async () => {
  etcd.stop('etcd-1');
  await advance(INTERVAL_MS);
  expect(JSON.stringify(await readReports())).toMatch(PROMISE);
  reconciler.stop();
  await start('audit');
  expect(JSON.stringify(await readReports())).not.toMatch(PROMISE);
});

describe('a rollout', () => {
  test('is no longer reported as held up after a switch to audit mode', async () => {
    await holdRollout();
    reconciler.stop();
    events = [];
    await start('audit');
    expect(findCondition('Progressing')).toBeUndefined();
    expect(getStatus().reason).toBe('NotAllVotersHealthy');
    expect(events).toEqual([]);
  });

  test('that is refused is shown within a minute, with its cause and how to make the controller retry', async () => {
    await holdRollout();
    await expectShownEverywhere('Progressing', 'StatefulSet etcd is held up at etcd-2');
    const { message = '' } = findCondition('Progressing') ?? {};
    expect(message).toMatch(/etcd-1.*Next: /);
    expect(message.endsWith(RETRY)).toBe(true);
    expect(findCondition('Healthy')?.reason).toBe('NotAllVotersHealthy');
    const statefulSet = { kind: 'StatefulSet', apiVersion: 'apps/v1', uid: 'uid-of-set-etcd' };
    expect(events.at(-1)).toMatchObject({
      involvedObjects: [{ ...statefulSet, name: 'etcd', namespace: 'default' }],
      type: 'Warning',
      reason: 'RolloutHeld',
      message: expect.stringContaining(RETRY),
    });
    expect(api.at('EtcdGuard', 'etcd').status).not.toHaveProperty('disruptedPods');
  });

  test.each<[string, () => void]>([
    ['RolloutHeldUnverifiable', () => PODS.forEach((pod) => (etcd.member(pod).reach = 'forbids'))],
    ['RolloutHeldUnverifiable', () => changeSpec({ members: { auth: { secretName: 'gone' } } })],
    ['RolloutHeldQuorumLost', () => ['etcd-0', 'etcd-1'].forEach((pod) => etcd.stop(pod))],
    // The controller is entitled to a hand-off, which evidently fails.
    ['RolloutHeldLeaderProtected', () => etcd.setLeader('etcd-2')],
  ])('is shown as %s, whatever else is wrong', async (reason, breakEtcd) => {
    breakEtcd();
    putStatefulSet('new');
    await advance(2 * INTERVAL_MS);
    expect(getStatus().reason).toBe(reason);
    expect(findCondition('Progressing')?.message.endsWith(RETRY)).toBe(true);
    expect(etcd.moves).toEqual([]);
  });

  test.each([
    [36, 'RolloutHeldQuorumAtRisk'],
    [37, undefined],
  ])('without rollingUpdate and with an unready pod shows on Kubernetes 1.%i as %s', async (minor, reason) => {
    minorVersion = minor;
    etcd.stop('etcd-1');
    putPod('etcd-1', 'new', 'False');
    putStatefulSet('new', { podManagementPolicy: 'Parallel', updateStrategy: { type: 'RollingUpdate' } });
    await advance(2 * INTERVAL_MS);
    expect(findCondition('Progressing')?.reason).toBe(reason);
  });

  test('is judged with the controller as the caller', async () => {
    changeSpec({ policy: { exempt: ['group:system:serviceaccounts:kube-system'] } });
    etcd.stop('etcd-1');
    putStatefulSet('new');
    await advance(3 * INTERVAL_MS);
    expect(events).toEqual([]);
  });

  test('that waits 25 s for each member is not held up', async () => {
    putStatefulSet('new');
    for (const pod of PODS.toReversed()) {
      etcd.stop(pod);
      putPod(pod, 'new');
      await advance(25_000);
      etcd.start(pod);
    }
    await advance(2 * INTERVAL_MS);
    expect(events).toEqual([]);
    expect(getStatus().reason).toBeUndefined();
  });

  test.each<[string, () => void]>([
    ['waits for a pod to become Ready', () => putPod('etcd-1', 'old', 'False')],
    ['waits for minReadySeconds', () => putStatefulSet('new', { minReadySeconds: 300 })],
    ['etcd-guard allows', () => etcd.start('etcd-1')],
    ['etcd-guard is not asked about', () => void api.put(namespaceObject('default', {}))],
    ['etcd-guard has no permission to read', () => failReads('statefulsets', 'forbidden')],
  ])('that %s is not reported as held up', async (_what, change) => {
    etcd.stop('etcd-1');
    putStatefulSet('new');
    change();
    await advance(4 * INTERVAL_MS);
    expect(events).toEqual([]);
    expect(findCondition('Progressing')).toBeUndefined();
  });

  test.each<[string, () => void]>([
    ['the member is back', () => etcd.start('etcd-1')],
    ['the EtcdGuard is suspended', () => changeSpec({ suspend: true })],
    ['the namespace loses its label', () => void api.put(namespaceObject('default', {}))],
  ])('still shows how to make the controller retry after %s, until the pod is replaced', async (_what, mend) => {
    await holdRollout();
    mend();
    await advance(3 * INTERVAL_MS);
    expect(findCondition('Progressing')?.reason).toBe('RolloutNotRetried');
    expect(events.at(-1)?.message).toMatch(/may be deleted now.*kubectl annotate pod etcd-2/);
    putPod('etcd-2', 'new');
    await advance(2_000);
    expect(findCondition('Progressing')).toBeUndefined();
  });

  test('does not keep the rest of the status from being written if its dry run fails', async () => {
    await holdRollout();
    api.fault = ({ verb, plural }) =>
      verb === 'list' && plural === 'etcdguards' ? new ApiError('refused', 'HTTP 429') : null;
    etcd.alarms = { hasCorruptAlarmWithoutMember: true };
    await advance(2 * INTERVAL_MS);
    expect([findCondition('Progressing')?.status, findCondition('Writable')?.status]).toEqual(['False', 'False']);
  });

  test('stays held up when the Lease changes hands, or a read fails', async () => {
    await holdRollout();
    const before = findCondition('Progressing')?.lastTransitionTime;
    reconciler.stop();
    reconciler.start();
    await advance(2_000);
    expect(findCondition('Progressing')?.lastTransitionTime).toBe(before);
    failReads('statefulsets', 'refused');
    await advance(2 * INTERVAL_MS);
    expect(findCondition('Progressing')?.lastTransitionTime).toBe(before);
  });
});

describe('an alarm', () => {
  const [SECOND, REMOVED] = [parseMemberId('a2'), parseMemberId('ff')];

  test.each<[string, string, FakeEtcd['alarms']]>([
    ['etcd-1 has a NOSPACE alarm', 'NoSpaceAlarm', { noSpace: [SECOND] }],
    ['member ff, which was removed, has a NOSPACE alarm', 'NoSpaceAlarm', { noSpace: [REMOVED] }],
    ['etcd-1 has a CORRUPT alarm', 'CorruptAlarm', { corrupt: [SECOND] }],
    ['member ff, which was removed, has a CORRUPT alarm', 'CorruptAlarm', { corrupt: [REMOVED] }],
    ['a CORRUPT alarm names no member', 'CorruptAlarm', { hasCorruptAlarmWithoutMember: true }],
  ])('is shown until it is disarmed: %s', async (text, reason, alarms) => {
    etcd.alarms = alarms;
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBe(reason);
    await expectShownEverywhere('Writable', `are refused: ${text}`);
    const isFull = Number(reason === 'NoSpaceAlarm');
    expect(await listAlarmSamples()).toEqual([`NOSPACE ${isFull}`, `CORRUPT ${1 - isFull}`]);
    etcd.alarms = {};
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBeUndefined();
    expect(await listAlarmSamples()).toEqual(['NOSPACE 0', 'CORRUPT 0']);
  });

  test('of type NOSPACE leaves Healthy and the columns unchanged, and outranks an unhealthy voter', async () => {
    etcd.alarms = { noSpace: [SECOND] };
    await advance(INTERVAL_MS);
    expect(getStatus()).toMatchObject({ health: '3/3', disruptionsAllowed: 1 });
    expect(findCondition('Healthy')?.status).toBe('True');
    etcd.stop('etcd-2');
    await advance(INTERVAL_MS);
    expect(getStatus()).toMatchObject({ health: '2/3', reason: 'NoSpaceAlarm' });
  });

  test('does not hide a lost leader, and is unknown while nobody answers', async () => {
    etcd.alarms = { noSpace: [SECOND] };
    for (const member of etcd.members) member.names = null;
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBe('NoLeader');
    for (const pod of PODS) etcd.stop(pod);
    await advance(INTERVAL_MS);
    expect(await listAlarmSamples()).toEqual([]);
  });
});

describe('authentication without credentials', () => {
  const ADVICE = 'spec.members.auth of EtcdGuard default/etcd, and give etcd-guard a Role';

  test('is shown while etcd still answers Status without a user, until authentication is off', async () => {
    etcd.hasAuthentication = true;
    await advance(INTERVAL_MS);
    expect(getStatus()).toMatchObject({ reason: 'CredentialsMissing', health: '3/3', disruptionsAllowed: 1 });
    await expectShownEverywhere('Authenticated', ADVICE);
    etcd.hasAuthentication = false;
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBeUndefined();
  });

  test('is shown if a member requires a user, and does not hide that the member is not healthy', async () => {
    etcd.member('etcd-2').reach = 'forbids';
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBe('NotAllVotersHealthy');
    await expectShownEverywhere('Authenticated', ADVICE);
  });

  test('stays while no member answers, and ends when the EtcdGuard gets credentials', async () => {
    etcd.hasAuthentication = true;
    await advance(INTERVAL_MS);
    for (const pod of PODS) etcd.stop(pod);
    await advance(2 * INTERVAL_MS);
    expect(findCondition('Authenticated')?.status).toBe('False');
    changeSpec({ members: { auth: { secretName: 'root' } } });
    await advance(INTERVAL_MS);
    expect(findCondition('Authenticated')).toBeUndefined();
  });
});

describe('a missing Service', () => {
  beforeEach(async () => {
    api.remove('Service', 'peers');
    await advance(INTERVAL_MS);
  });

  test('is shown until it is back', async () => {
    expect(getStatus()).toMatchObject({ reason: 'ServiceMissing', health: '3/3' });
    await expectShownEverywhere('ServiceFound', 'missing Service peers');
    api.put(SERVICE);
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBeUndefined();
  });

  test.each([
    ['no URL of its member names', 'peers', true, false],
    ['a URL of its member names', 'etcd', true, true],
    ['its silent member may need', 'peers', false, true],
  ])('of an only pod, which %s', async (_, subdomain, running, isShown) => {
    for (const pod of PODS.slice(1)) api.remove('Pod', pod);
    Object.assign(etcd.member('etcd-0'), { isAlone: true, running });
    api.merge('Pod', 'etcd-0', { spec: { subdomain } });
    await advance(2 * INTERVAL_MS);
    expect(JSON.stringify(getStatus()).includes('ServiceMissing')).toBe(isShown);
  });

  test('takes precedence over an unhealthy voter, but not over a lost leader', async () => {
    etcd.stop('etcd-2');
    await advance(INTERVAL_MS);
    expect(getStatus()).toMatchObject({ reason: 'ServiceMissing', health: '2/3' });
    for (const member of etcd.members) member.names = null;
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBe('NoLeader');
  });

  test('is still shown while reads fail, but not without permission to read Services', async () => {
    failReads('services', 'refused');
    etcd.setLeader('etcd-1');
    await advance(INTERVAL_MS);
    expect(getStatus()).toMatchObject({ reason: 'ServiceMissing', leader: 'etcd-1' });
    failReads('services', 'forbidden');
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBeUndefined();
    failReads('services', 'refused');
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBeUndefined();
  });
});

const listClaims = (guard = 'etcd') => listRecordedClaims(api.at('EtcdGuard', guard)).map(({ name }) => name);

function putMembers(labels = { app: 'etcd' }): void {
  for (const pod of PODS) api.put(podObject(pod, { labels, spec: claimingSpec(pod) }));
}

const toOwner = (kind: string, name: string, uid: string) => ({ apiVersion: 'kv.example/v1', kind, name, uid });

function putPods(uid: string, kind = 'KvMember'): void {
  for (const name of PODS) {
    const pod = podObject(name, { spec: claimingSpec(name) });
    const ownerReferences = [{ ...toOwner(kind, name, `${uid}-${name}`), controller: true }];
    api.put({ ...pod, metadata: { ...pod.metadata, ownerReferences } });
  }
}

describe('PVCs', () => {
  const OWNER = { kind: 'StatefulSet', name: 'etcd', uid: 'uid-of-set-etcd' };
  const REMOVE_OWNERS = `kubectl patch pvc data-etcd-0 data-etcd-1 data-etcd-2 -n default --type=merge -p '{"metadata":{"ownerReferences":null}}'`;

  beforeEach(async () => {
    for (const pod of PODS) api.put(claimObject(`data-${pod}`, { owner: OWNER }));
    putMembers();
    await advance(3_000);
  });

  test('are recorded as soon as a member answers from them, though nothing else changes', async () => {
    api.put(claimObject('other'));
    api.put(podObject('etcd-2', { spec: claimingSpec('etcd-2', 'other') }));
    await advance(3_000);
    expect(listClaims()).toContain('other');
  });

  test('under deletion protection are listed without the command that ends it, and count as healthy', async () => {
    expect(findCondition('DeletionProtected')).toMatchObject({
      status: 'True',
      message: expect.stringMatching(/keeps data-etcd-0, .* stopped or deleted$/),
    });
    expect(toCachedGuard(api.at('EtcdGuard', 'etcd')).overallHealth).toBe('fine');
    changeSpec({ policy: { deletionProtection: false } });
    await advance(3_000);
    expect(findCondition('DeletionProtected')).toBeUndefined();
  });

  test.each([
    [{}, undefined],
    [{ deletionProtection: false }, undefined],
    [{ deletionProtection: true }, 'NoClaimRecorded'],
  ])('are missed by an EtcdGuard that has none only if it asks for their protection: %j', (policy, reason) => {
    const guard = guardObject({ spec: { policy } });
    const metadata = { ...guard.metadata, uid: 'uid', resourceVersion: '1' };
    expect(buildDeletionProtectedCondition({ ...guard, metadata })?.reason).toBe(reason);
  });

  test.each([
    ['is terminating', () => api.put(claimObject('data-etcd-1', { terminating: true }))],
    ['has lost its volume', () => api.put(claimObject('data-etcd-1', { phase: 'Lost' }))],
  ])('are not said to be kept by deletion protection if one %s, with or without its pod', async (_, lose) => {
    lose();
    await advance(INTERVAL_MS);
    const others = 'protection keeps data-etcd-0, data-etcd-2, also';
    expect(findCondition('DeletionProtected')?.message).toContain(others);
    expect(await readNotes()).toContain(others);
    api.remove('Pod', 'etcd-1');
    await advance(INTERVAL_MS);
    expect(findCondition('DeletionProtected')?.message).toContain(others);
  });

  test('that are all terminating make DeletionProtected False', async () => {
    for (const pod of PODS) api.put(claimObject(`data-${pod}`, { terminating: true }));
    await advance(INTERVAL_MS);
    expect(findCondition('DeletionProtected')).toMatchObject({ status: 'False', reason: 'ClaimTerminating' });
    await expectShownEverywhere('DeletionProtected', 'keeps nothing');
  });

  test('make DeletionProtected False while their namespace is labelled disabled, and not without the label', async () => {
    api.put(namespaceObject('default', { 'etcd-guard.io/protect': 'disabled' }));
    await advance(3_000);
    expect(findCondition('DeletionProtected')).toMatchObject({ status: 'False', reason: 'NamespaceOptedOut' });

    api.put(namespaceObject('default', {}));
    await advance(3_000);
    expect(findCondition('DeletionProtected')).toMatchObject({ status: 'True', reason: 'ClaimsProtected' });
  });

  describe('with break-glass', () => {
    test('are not said to be kept by deletion protection until the override expires', async () => {
      putOverriddenClaim('etcd-1', 2 * INTERVAL_MS);
      await advance(INTERVAL_MS);
      const message =
        'protection keeps data-etcd-0, data-etcd-2, also while etcd is stopped or deleted; break-glass allows deleting data-etcd-1';
      expect(findCondition('DeletionProtected')?.message).toContain(message);
      expect(await readNotes()).toContain(message);

      await advance(2 * INTERVAL_MS);
      expect(findCondition('DeletionProtected')?.message).toMatch(/keeps data-etcd-0, data-etcd-1, .* or deleted$/);
    });

    test('make DeletionProtected False if no other is left', async () => {
      for (const pod of PODS) putOverriddenClaim(pod, 2 * INTERVAL_MS);
      await advance(INTERVAL_MS);
      expect(findCondition('DeletionProtected')).toMatchObject({ status: 'False', reason: 'ClaimsOverridden' });
      expect(await readNotes()).toContain('keeps nothing: break-glass allows deleting data-etcd-0, ');
    });
  });

  test.each(['forbidden', 'timeout'] as const)("that can't be read (%s) are reported as just that", async (code) => {
    failReads('persistentvolumeclaims', code);
    await advance(INTERVAL_MS);
    expect(getStatus()).toMatchObject({ reason: 'ClaimNotRead', health: '3/3', disruptionsAllowed: 0 });
    expect(findCondition('DataKept')).toMatchObject({ status: 'Unknown', reason: 'ClaimNotRead' });
    expect(findCondition('Resilient')).toMatchObject({ status: 'False', reason: 'ClaimNotRead' });
    const notes = await readNotes();
    expect(notes).toContain("can't read the PVCs of etcd-0, etcd-1, etcd-2");
    expect(notes + JSON.stringify(getStatus())).not.toMatch(/replace|lose|ClaimTerminating|about to be deleted/i);
    expect((await metrics.renderExposition('')).body).toMatch(/^etcdguard_members_losing_data{.*} 0$/m);
  });

  test("that can't be read don't hide that etcd has lost a member", async () => {
    failReads('persistentvolumeclaims', 'forbidden');
    etcd.stop('etcd-2');
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBe('NotAllVotersHealthy');
  });

  test("that can't be read are still listed under deletion protection", async () => {
    failReads('persistentvolumeclaims', 'timeout');
    await advance(INTERVAL_MS);
    expect(findCondition('DeletionProtected')?.message).toContain('keeps data-etcd-0, data-etcd-1, data-etcd-2');
  });

  test.each([
    [{}, false],
    [{ deletionProtection: false }, true],
    [{ deletionProtection: true }, false],
  ])('with the policy %j get a note that deletion protection is off: %s', async (policy, hasNote) => {
    changeSpec({ policy });
    await advance(3_000);
    const note = `Deletion protection is off in this EtcdGuard. To turn it on: \`kubectl patch etcdguard etcd -n default --type=merge -p '{"spec":{"policy":{"deletionProtection":true}}}'\``;
    expect((await readNotes()).includes(note)).toBe(hasNote);
    expect(getStatus().reason).toBeUndefined();
  });

  test('without deletion protection get no command that a GitOps tool would revert', async () => {
    changeSpec({ policy: { deletionProtection: false } });
    const annotations = { 'argocd.argoproj.io/tracking-id': 'etcd:etcd-guard.io/EtcdGuard:default/etcd' };
    api.change('EtcdGuard', 'etcd', (guard) => ({ ...guard, metadata: { ...guard.metadata, annotations } }));
    const notes = await readNotes();
    expect(notes).toContain('set spec.policy.deletionProtection: true in the manifest that Argo CD applies');
    expect(notes).not.toContain('kubectl patch');
  });

  test('of another cluster than the one with a quorum are reported by a gauge', async () => {
    const gauge = 'etcdguard_volumes_of_another_cluster{namespace="default",guard="etcd"}';
    expect((await metrics.renderExposition('')).body).toContain(`${gauge} 0`);
    etcd.member('etcd-0').isAlone = true;
    etcd.stop('etcd-2');
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBe('VolumesOfAnotherCluster');
    expect((await metrics.renderExposition('')).body).toContain(`${gauge} 1`);
  });

  test.each(['runs again', 'is stopped'])(
    'with a deleted owner are shown with the way to keep them, if etcd %s',
    async (state) => {
      api.remove('StatefulSet', 'etcd');
      if (state === 'is stopped') for (const pod of PODS) api.remove('Pod', pod);
      await advance(INTERVAL_MS);
      expect(getStatus().reason).toBe('ClaimOwnerDeleted');
      await expectShownEverywhere('DataKept', REMOVE_OWNERS);
      await expectShownEverywhere('DataKept', 'docs/operate/remove-etcd.md');
      for (const pod of PODS) api.put(claimObject(`data-${pod}`));
      await advance(INTERVAL_MS);
      expect(findCondition('DataKept')).toBeUndefined();
    },
  );

  test('that belong to a pod are shown once that pod is gone', async () => {
    api.put(claimObject('data-etcd-2', { owner: { kind: 'Pod', name: 'etcd-2', uid: 'uid-of-etcd-2' } }));
    await advance(INTERVAL_MS);
    expect(getStatus().reason).not.toBe('ClaimOwnerDeleted');
    api.remove('Pod', 'etcd-2');
    await advance(INTERVAL_MS);
    await expectShownEverywhere('DataKept', 'kubectl patch pvc data-etcd-2 -n default');
  });

  test('that are terminating take precedence over those with a deleted owner', async () => {
    api.remove('StatefulSet', 'etcd');
    api.put(claimObject('data-etcd-0', { terminating: true }));
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBe('ClaimTerminating');
  });

  test('move from an EtcdGuard without pods to that of their pods', async () => {
    const labels = { app: 'renamed' };
    api.put(guardObject({ name: 'renamed', spec: { selector: { matchLabels: labels } } }));
    putMembers(labels);
    await advance(INTERVAL_MS);
    expect([listClaims().length, listClaims('renamed').length]).toEqual([0, 3]);
    expect(listProtectedClaims(api.at('EtcdGuard', 'renamed'))).toHaveLength(3);
  });

  describe('that two protected EtcdGuards have recorded', () => {
    const policy = { deletionProtection: true };

    beforeEach(async () => {
      changeSpec({ policy });
      api.put(guardObject({ name: 'twin', spec: { policy } }));
      await advance(INTERVAL_MS);
    });

    test('stay with both if the pods are deleted while etcd-guard is down', async () => {
      reconciler.stop();
      for (const name of ['etcd', 'twin']) expect(api.at('EtcdGuard', name)).toHaveProperty('status.leader');
      for (const pod of PODS) api.remove('Pod', pod);
      reconciler.start();
      await advance(INTERVAL_MS);
      expect([listClaims().length, listClaims('twin').length]).toEqual([3, 3]);
    });

    test('stay with the one without pods while the pods of the other can not be read', async () => {
      api.fault = ({ verb, plural, name }) =>
        verb === 'list' && plural === 'pods' && name === 'app=etcd' ? new ApiError('timeout', 'late') : null;
      changeSpec({ policy, selector: { matchLabels: { app: 'none' } } });
      await advance(INTERVAL_MS);
      expect(listClaims()).toHaveLength(3);
    });
  });

  describe('are marked as removed', () => {
    const UID = 'uid-of-data-etcd-2';
    const readRecord = () => parseVolumeRecords(api.at('EtcdGuard', 'etcd'))[UID];

    /** Lets an etcd without etcd-2 answer, after a change of that member's record. */
    async function removeMember(record: object = {}): Promise<void> {
      reconciler.stop();
      reader.close();
      const volumes = { ...parseVolumeRecords(api.at('EtcdGuard', 'etcd')), [UID]: { ...readRecord(), ...record } };
      api.change('EtcdGuard', 'etcd', (guard) => ({ ...guard, status: { ...Object(guard['status']), volumes } }));
      etcd = new FakeEtcd(['etcd-0', 'etcd-1']);
      api.remove('Pod', 'etcd-2');
      reconciler.start();
      await advance(3_000);
    }

    test('once etcd no longer lists their member, and stay so while etcd is stopped', async () => {
      await removeMember();
      expect(readRecord()).toHaveProperty('removed', true);
      for (const pod of ['etcd-0', 'etcd-1']) etcd.stop(pod);
      await advance(INTERVAL_MS);
      expect(readRecord()).toHaveProperty('removed', true);
    });

    test('not while their member is merely down, or etcd is stopped', async () => {
      for (const pod of PODS.toReversed()) {
        etcd.stop(pod);
        await advance(INTERVAL_MS);
        expect(readRecord()).toEqual(expect.not.objectContaining({ removed: true }));
      }
    });

    test.each([
      ['another cluster id', { clusterId: 'c2' }],
      ['more data', { raftIndex: '1000001' }],
      ['a mark from before the others came back empty', { raftIndex: '1000001', removed: true }],
      ['a mark, and a member that is listed again', { member: 'a1', removed: true }],
    ])('not if they have %s', async (_, record) => {
      await removeMember(record);
      expect(readRecord()).toMatchObject({ claim: 'data-etcd-2' });
      expect(readRecord()).not.toHaveProperty('removed');
    });
  });

  describe("that an operator's object owns", () => {
    const CLAIM = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', name: 'data-etcd-0', uid: 'uid-of-data-etcd-0' };

    async function setGuardOwners(...ownerReferences: readonly (typeof CLAIM)[]): Promise<void> {
      const labels = { 'etcd-guard.io/made-by': 'auto-protect' };
      api.change('EtcdGuard', 'etcd', (guard) => ({
        ...guard,
        metadata: { ...guard.metadata, labels, ownerReferences },
      }));
      await advance(INTERVAL_MS);
    }

    beforeEach(() => {
      for (const pod of PODS) api.put(claimObject(`data-${pod}`, { owner: toOwner('KvMember', pod, `old-${pod}`) }));
      putPods('old');
    });

    test('are shown until their owner references are removed, also after that object is applied again', async () => {
      for (const pod of PODS) api.remove('Pod', pod);
      await setGuardOwners(CLAIM);
      putPods('new', 'KvReplica');
      await setGuardOwners(toOwner('KvCluster', 'kv', 'new'), CLAIM);
      expect(getStatus()).toMatchObject({ health: '3/3', reason: 'ClaimOwnerDeleted' });
      api.fault = ({ plural }) => (plural === 'statefulsets' ? new ApiError('timeout', 'late') : null);
      await advance(INTERVAL_MS);
      api.fault = () => null;
      await advance(INTERVAL_MS);
      expect(getStatus().reason).toBe('ClaimOwnerDeleted');
      for (const pod of PODS) api.put(claimObject(`data-${pod}`));
      await advance(INTERVAL_MS);
      expect(findCondition('DataKept')).toBeUndefined();
      expect(JSON.stringify(api.at('EtcdGuard', 'etcd'))).not.toContain('deletedOwners');
    });

    test('are shown if it was deleted and applied again while etcd-guard was down', async () => {
      putPods('new');
      await setGuardOwners(toOwner('KvCluster', 'kv', 'new'), CLAIM);
      expect(getStatus().reason).toBe('ClaimOwnerDeleted');
    });

    test('are not shown while the pods of an orphaned etcd name their owners', async () => {
      await setGuardOwners(CLAIM);
      expect(findCondition('DataKept')).toBeUndefined();
    });

    test('are not shown without pods either, while the Service is left as an orphan', async () => {
      api.put({ kind: 'Service', metadata: { name: 'etcd', namespace: 'default' } });
      for (const pod of PODS) api.remove('Pod', pod);
      await setGuardOwners(CLAIM);
      expect(findCondition('DataKept')).toBeUndefined();
    });

    test('are no longer shown once a new StatefulSet names their owner', async () => {
      const owner = toOwner('KvCluster', 'kv', 'alive');
      for (const pod of PODS) api.put(claimObject(`data-${pod}`, { owner }));
      for (const pod of PODS) api.remove('Pod', pod);
      api.remove('StatefulSet', 'etcd');
      await setGuardOwners(CLAIM);
      expect(getStatus().reason).toBe('ClaimOwnerDeleted');
      const set = statefulSetObject('etcd', 0);
      api.put({ ...set, metadata: { ...set.metadata, ownerReferences: [owner] } });
      await advance(INTERVAL_MS);
      expect(findCondition('DataKept')).toBeUndefined();
    });
  });
});

async function annotate(kind: string, name: string, annotations: object): Promise<void> {
  api.merge(kind, name, { metadata: { annotations } });
  await advance(INTERVAL_MS);
}

const recordRestore = (value: string | null) => annotate('StatefulSet', 'etcd', { 'etcd-guard.io/restore': value });
const recordReplacement = (value: string | null) => annotate('StatefulSet', 'etcd', { 'etcd-guard.io/replace': value });
const removeMember = () => Object.assign(etcd, { members: etcd.members.slice(0, 2) });
const countWrites = () => api.calls.filter(({ verb }) => verb === 'replace').length;

describe('what a repair has left over', () => {
  const PVC = 'PersistentVolumeClaim';
  const OVERRIDE = { 'etcd-guard.io/break-glass': 'lost' };
  const TERMINATING = { metadata: { deletionTimestamp: '2026-03-04T05:06:07Z' } };

  beforeEach(async () => {
    for (const pod of PODS) {
      api.put(claimObject(`data-${pod}`));
      api.put(podObject(pod, { owner: 'etcd', spec: claimingSpec(pod) }));
    }
    await advance(2 * INTERVAL_MS);
  });

  test.each([
    ['Pod', 'etcd-1', 'pod/etcd-1'],
    [PVC, 'data-etcd-1', 'pvc/data-etcd-1'],
  ])(
    'an override on a %s is shown until that terminates, and changes no other condition',
    async (kind, name, shown) => {
      // DeletionProtected would name the overridden PVC.
      changeSpec({ policy: { deletionProtection: false } });
      await advance(3_000);
      const { conditions } = getStatus();
      await annotate(kind, name, OVERRIDE);
      expect(getStatus().reason).toBe('BreakGlassActive');
      expect(getStatus().conditions?.slice(0, -1)).toEqual(conditions);
      await expectShownEverywhere('OverridesEnded', `kubectl annotate ${shown} -n default etcd-guard.io/break-glass- `);
      api.merge(kind, name, TERMINATING);
      await advance(INTERVAL_MS);
      expect(findCondition('OverridesEnded')).toBeUndefined();
      expect(await readNotes()).not.toContain('break-glass');
    },
  );

  test('an override causes no writes while it runs out, and then leaves only a note', async () => {
    putOverriddenClaim('etcd-1', 15 * 60_000);
    await advance(4 * 60_000);
    const before = countWrites();
    await advance(10 * 60_000);
    // lastCheckTime is renewed at most once a minute.
    expect(countWrites() - before).toBeLessThanOrEqual(10);
    expect(getStatus().reason).toBe('BreakGlassActive');
    await advance(60_000 + INTERVAL_MS);
    expect(getStatus().reason).toBeUndefined();
    expect(toCachedGuard(api.at('EtcdGuard', 'etcd')).overallHealth).toBe('fine');
    expect(await readNotes()).toContain('Break-glass on pvc/data-etcd-1 has expired');
  });

  test.each([{ 'etcd-guard.io/break-glass': ' ' }, { ...OVERRIDE, 'etcd-guard.io/break-glass-until': '`reboot`' }])(
    'the invalid override %j gets only the note, which does not quote it',
    async (annotations) => {
      await annotate('Pod', 'etcd-1', annotations);
      expect(getStatus().reason).toBeUndefined();
      expect(await readNotes()).toContain('pod/etcd-1 has expired or is invalid');
      expect(await readNotes()).not.toContain('reboot');
    },
  );

  test('an override ranks above a lasting weakness, and below an unhealthy voter', async () => {
    api.put(
      podObject('etcd-2', { owner: 'etcd', spec: { ...ON_HOST_PATH, volumes: [{ name: 'data', emptyDir: {} }] } }),
    );
    await annotate('Pod', 'etcd-1', OVERRIDE);
    expect(findCondition('Resilient')?.reason).toBe('DataNotPersistent');
    expect(getStatus().reason).toBe('BreakGlassActive');
    etcd.stop('etcd-2');
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBe('NotAllVotersHealthy');
  });

  test('an override ranks above TooFewVoters', async () => {
    Object.assign(etcd, { members: etcd.members.slice(0, 1) });
    for (const pod of PODS.slice(1)) api.remove('Pod', pod);
    putStatefulSet('old', { replicas: 1 });
    await annotate('Pod', 'etcd-0', OVERRIDE);
    expect(findCondition('Resilient')?.reason).toBe('TooFewVoters');
    expect(getStatus().reason).toBe('BreakGlassActive');
  });

  test('a restore ranks above its outage, and below a terminating PVC', async () => {
    for (const pod of PODS) etcd.stop(pod);
    await recordRestore('swap 1 etcd-0');
    expect(getStatus().reason).toBe('RestoreUnfinished');
    api.merge(PVC, 'data-etcd-1', TERMINATING);
    await advance(INTERVAL_MS);
    expect(getStatus().reason).toBe('ClaimTerminating');
  });

  test.each([
    ['swap 1 etcd-2', '`etcd-guard restore etcd -n default --from etcd-2`'],
    ['check 1 sha256:ab', '`etcd-guard restore etcd -n default --snapshot FILE`'],
    ['undo 1 etcd-2', '`etcd-guard restore etcd -n default --undo`'],
    ['swap 1 $(reboot)etcd-2', 'repeat the command that began it'],
  ])('the restore "%s" is shown with its next step until it ends', async (record, step) => {
    await recordRestore(record);
    await expectShownEverywhere('RestoreFinished', step);
    await recordRestore(null);
    expect(getStatus().reason).toBeUndefined();
  });

  test('both are shown while there is no pod, but a terminating StatefulSet is ignored', async () => {
    for (const pod of PODS) api.remove('Pod', pod);
    await recordRestore('swap 1 etcd-0');
    await annotate(PVC, 'data-etcd-1', OVERRIDE);
    expect(getStatus().reason).toBe('RestoreUnfinished');
    await expectShownEverywhere('OverridesEnded', 'pvc/data-etcd-1');
    api.merge('StatefulSet', 'etcd', TERMINATING);
    await advance(INTERVAL_MS);
    expect(findCondition('RestoreFinished')).toBeUndefined();
  });

  test('a terminating PVC is shown with the command that replaces its member, if the others are healthy', async () => {
    api.merge(PVC, 'data-etcd-1', TERMINATING);
    await advance(INTERVAL_MS);
    await expectShownEverywhere('DataKept', '`etcd-guard replace etcd-1 -n default`');
    expect(findCondition('DataKept')?.message).toContain('save a snapshot');
    etcd.stop('etcd-2');
    await advance(INTERVAL_MS);
    await expectShownEverywhere('DataKept', 'explain ClaimTerminating');
  });

  describe('a replacement', () => {
    const RECORD = '{"pod":"etcd-2","clusterId":"1"}';
    const COMMAND = '`etcd-guard replace etcd-2 -n default`';
    const PENDING = { phase: 'Pending', podIP: undefined, conditions: [] };
    const putPendingPod = () =>
      api.put(podObject('etcd-2', { owner: 'etcd', spec: claimingSpec('etcd-2'), status: PENDING }));

    test('is shown with its command until it ends, although etcd is healthy', async () => {
      await recordReplacement(RECORD);
      expect(getStatus().reason).toBe('ReplacementUnfinished');
      await expectShownEverywhere('ReplacementFinished', COMMAND);
      await recordReplacement(null);
      expect(getStatus().reason).toBeUndefined();
    });

    test.each(['{"pod":"$(reboot)etcd-2"}', '{"pod":"other-2"}', '{"pod":["etcd-2"]}', 'null', 'etcd-2'])(
      'with the record %s is shown without a command that replaces a member',
      async (record) => {
        await recordReplacement(record);
        await expectShownEverywhere('ReplacementFinished', 'names none of');
        expect(await readNotes()).not.toContain('etcd-guard replace');
      },
    );

    test("is not hidden by the PVC that it has deleted, but by another member's", async () => {
      removeMember();
      api.merge(PVC, 'data-etcd-2', TERMINATING);
      await recordReplacement(RECORD);
      expect(getStatus().reason).toBe('ReplacementUnfinished');
      api.merge(PVC, 'data-etcd-1', TERMINATING);
      await advance(INTERVAL_MS);
      expect(getStatus().reason).toBe('ClaimTerminating');
      expect(findCondition('DataKept')?.message).not.toContain('etcd-2');
    });

    test('ranks above an unhealthy voter, and below a lost quorum and a restore', async () => {
      etcd.stop('etcd-2');
      await recordReplacement(RECORD);
      expect(getStatus().reason).toBe('ReplacementUnfinished');
      expect(findCondition('Healthy')?.reason).toBe('NotAllVotersHealthy');
      etcd.stop('etcd-1');
      await advance(INTERVAL_MS);
      expect(getStatus().reason).toBe('NoAgreedMemberList');
      expect(JSON.stringify(await readReports())).toContain('restore etcd');
      await recordRestore('swap 1 etcd-0');
      expect(getStatus().reason).toBe('RestoreUnfinished');
    });

    test.each<[string, () => unknown]>([
      ['its member is removed', removeMember],
      ['its member is removed, and its pod is gone', () => [removeMember(), api.remove('Pod', 'etcd-2')]],
      ['its member is removed, and its pod is Pending', () => [removeMember(), putPendingPod()]],
      ['its member is added, and its pod is gone', () => [etcd.stop('etcd-2'), api.remove('Pod', 'etcd-2')]],
    ])('is the only repair that status advises while %s', async (_, interrupt) => {
      const otherRepair = /add (members|the missing)|lower the replicas|undo a scale-down|remove it from etcd/i;
      interrupt();
      // Long enough that the member no longer counts as just deleted.
      await advance(6 * INTERVAL_MS);
      expect(JSON.stringify(await readReports())).toMatch(otherRepair);
      await recordReplacement(RECORD);
      expect(JSON.stringify(await readReports())).not.toMatch(otherRepair);
      expect(await readNotes()).toContain(COMMAND);
    });
  });

  test('a user who may not read the StatefulSet sees the stored condition', async () => {
    await recordRestore('swap 1 etcd-0');
    failReads('statefulsets', 'forbidden');
    expect(await readNotes()).toContain('--from etcd-0');
  });

  test.each([
    ['RestoreFinished', 'statefulsets', () => recordRestore('swap 1 etcd-0')],
    ['ReplacementFinished', 'statefulsets', () => recordReplacement('{"pod":"etcd-2"}')],
    ['OverridesEnded', 'persistentvolumeclaims', () => annotate(PVC, 'data-etcd-1', OVERRIDE)],
  ])('%s outlasts a failed read, but ends if etcd-guard may no longer read %s', async (type, plural, leaveOver) => {
    await leaveOver();
    failReads(plural, 'timeout');
    await advance(2 * INTERVAL_MS);
    expect(findCondition(type)?.status).toBe('False');
    failReads(plural, 'forbidden');
    await advance(2 * INTERVAL_MS);
    expect(findCondition(type)).toBeUndefined();
  });
});

/** Returns the series of the gauge for conditions, each as `TYPE REASON`. */
async function readConditionSeries(): Promise<readonly string[]> {
  const { body } = await metrics.renderExposition('');
  const series = /^etcdguard_condition_not_true\{namespace="default",guard="etcd",type="(\w+)",reason="(\w+)"\} 1$/gm;
  return [...body.matchAll(series)].map(([, type, reason]) => `${type} ${reason}`);
}

async function removeWebhooks(): Promise<void> {
  api.remove('ValidatingWebhookConfiguration', 'etcd-guard');
  await advance(INTERVAL_MS);
}

describe('the gauge for conditions', () => {
  test('has a series while the webhooks are removed, and follows the reason', async () => {
    expect(await readConditionSeries()).toEqual([]);
    api.put(namespaceObject('default', {}));
    await removeWebhooks();
    expect(await readConditionSeries()).toEqual(['Accepted WebhookNotRegistered']);
    api.put(webhookObject());
    await advance(INTERVAL_MS);
    expect(await readConditionSeries()).toEqual(['Accepted NamespaceNotLabelled']);
    api.put(namespaceObject('default'));
    await advance(INTERVAL_MS);
    expect(await readConditionSeries()).toEqual([]);
  });

  test('also has the conditions that REASON hides, and those that are Unknown', async () => {
    for (const pod of PODS) etcd.stop(pod);
    await removeWebhooks();
    await recordReplacement('{"pod":"etcd-2"}');
    await recordRestore('swap 1 etcd-0');
    expect(getStatus().reason).toBe('RestoreUnfinished');
    expect(await readConditionSeries()).toEqual([
      'Reachable NoAgreedMemberList',
      'Healthy NotReachable',
      'Accepted WebhookNotRegistered',
      'Resilient NotReachable',
      'RestoreFinished RestoreUnfinished',
      'ReplacementFinished ReplacementUnfinished',
    ]);
  });

  test('shows missing webhooks although the EtcdGuard overlaps another', async () => {
    api.put(guardObject({ name: 'other' }));
    await advance(INTERVAL_MS);
    expect(await readConditionSeries()).toEqual(['Accepted OverlapsAnotherGuard']);
    await removeWebhooks();
    expect(await readConditionSeries()).toEqual(['Accepted WebhookNotRegistered']);
  });

  test('shows the repair of a suspended EtcdGuard, but not its missing webhooks', async () => {
    changeSpec({ suspend: true });
    await removeWebhooks();
    await recordRestore('swap 1 etcd-0');
    expect(await readConditionSeries()).toEqual(['Accepted Suspended', 'RestoreFinished RestoreUnfinished']);
  });

  test('shows only the missing label if etcd-guard may not read the webhook configuration', async () => {
    failReads('validatingwebhookconfigurations', 'forbidden');
    await removeWebhooks();
    expect(await readConditionSeries()).toEqual([]);
    api.put(namespaceObject('default', {}));
    await advance(INTERVAL_MS);
    expect(await readConditionSeries()).toEqual(['Accepted NamespaceNotLabelled']);
  });
});
