// What the conditions, the commands and the status page say about an EtcdGuard that keeps only the data.
import { describe, expect, test } from 'vitest';
import { renderGuardCard } from '../../src/addons/page/guard-card.ts';
import { checkNode } from '../../src/cli/check/check-nodes.ts';
import { dryRunByName, toCheckResult } from '../../src/cli/check/dry-run.ts';
import type { CommandApi, GuardAccess } from '../../src/cli/guards/access.ts';
import { formatStatusTables } from '../../src/cli/status/output.ts';
import { readStatusReport } from '../../src/cli/status/read-report.ts';
import type { DryRunAnswer } from '../../src/kubernetes/api/dry-run.ts';
import { AUTO_MADE_LABELS, DISCOVERED_ANNOTATION } from '../../src/kubernetes/guards/auto-made.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../src/kubernetes/guards/kubernetes-source.ts';
import { discoverWebhookScope } from '../../src/kubernetes/guards/protection.ts';
import { readProtection } from '../../src/kubernetes/guards/unprotected-pods.ts';
import { parsePodSnapshot } from '../../src/pods/pod.ts';
import { readDeletedOwnerCondition } from '../../src/status/deleted-owners.ts';
import { readUnprotectedClaims } from '../../src/status/deletion-protection.ts';
import { buildGuardSnapshot } from '../../src/status/guard-snapshot.ts';
import { withMode } from '../../src/status/mode.ts';
import { observe } from '../../src/status/observation.ts';
import { toCachedGuard } from '../../src/status/watched-guards.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  namespaceObject,
  podObject,
  webhookObject,
} from '../fakes/kubernetes-objects.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const RECORDS = Object.fromEntries(PODS.map((pod) => [`uid-of-data-${pod}`, { pod, claim: `data-${pod}` }]));
const BOTH_HALVES = 'keeps only the data, and does not protect the leader or the quorum';
const CLAIMS_KEPT_DATA = /keeps only|protection keeps|keeps the/;
const LABELLED = { 'etcd-guard.io/protect': 'enabled' };

function setUp({ volumes = RECORDS, namespaceLabels = {}, dataOnly = true } = {}) {
  const guard = guardObject({ spec: { policy: { unknown: 'AllowUntilSeen', deletionProtection: true } } });
  const annotations = { [DISCOVERED_ANNOTATION]: JSON.stringify({ dataOnly }) };
  const kubernetes = new FakeKubernetes(
    namespaceObject('default', namespaceLabels),
    webhookObject(),
    { ...guard, metadata: { ...guard.metadata, labels: AUTO_MADE_LABELS, annotations }, status: { volumes } },
    ...PODS.flatMap((pod) => [podObject(pod, { spec: claimingSpec(pod) }), claimObject(`data-${pod}`)]),
  );
  const etcd = new FakeEtcd(PODS);
  const reader = new ClusterReader({ api: kubernetes, connect: () => etcd, nowMs: Date.now, onView: () => undefined });
  const server: { answer: DryRunAnswer } = { answer: { kind: 'allowed', reason: null, warnings: [] } };
  const api: CommandApi = {
    get: kubernetes.get.bind(kubernetes),
    list: kubernetes.list.bind(kubernetes),
    dryRun: () => Promise.resolve(server.answer),
    failFast: () => undefined,
    logIn: () => Promise.resolve(),
    isLoggingIn: () => false,
  };
  const resolve = () => reader.resolve(kubernetes.at('EtcdGuard', 'etcd'), () => 10_000);
  const readSnapshot = async () => {
    const resolved = await resolve();
    const other = kubernetes.find('EtcdGuard', 'mine');
    return buildGuardSnapshot({
      ...resolved,
      ...(await readProtection(api, 'default', discoverWebhookScope(api), [])),
      namespaceGuards: other === null ? [] : [toCachedGuard(other)],
      unprotectedClaims: await readUnprotectedClaims(resolved),
    });
  };
  const guards: GuardAccess = {
    namespace: 'default',
    api,
    source: new KubernetesSource(reader),
    find: async () => [await readSnapshot()],
    readPod: (name) => Promise.resolve(parsePodSnapshot(kubernetes.at('Pod', name))),
    recordEvent: () => Promise.resolve(null),
    close: () => undefined,
  };
  const readObservation = async () => observe(await readSnapshot(), guards);
  const readStatus = async (via: 'auto' | 'direct' | 'webhook' = 'auto') => {
    // `--via=webhook` shows the conditions that etcd-guard has stored.
    const { conditions } = (await readObservation()).status;
    kubernetes.merge('EtcdGuard', 'etcd', { status: { conditions } });
    const report = await readStatusReport(guards, { name: 'etcd', namespace: null, via });
    return { ...report.guards[0], text: formatStatusTables(report) };
  };
  return { kubernetes, etcd, server, guards, resolve, readStatus, readObservation };
}

function renderCard(observation: Awaited<ReturnType<typeof observe>>): string {
  const guard = { namespace: 'default', name: 'etcd', overallHealth: 'unknown' } as const;
  return renderGuardCard(guard, { observation, failure: null, atMs: 0 }).toString();
}

describe.each([
  ['without the label', {}],
  ['with the label', LABELLED],
])('in a namespace %s', (_name, namespaceLabels) => {
  test('the conditions say both halves, and how to get full protection', async () => {
    const { status } = await setUp({ namespaceLabels }).readObservation();
    expect(status.reason).toBe('NeedsSecrets');
    const conditions = Object.fromEntries(status.conditions.map((condition) => [condition.type, condition]));
    expect(conditions).toMatchObject({
      Accepted: { status: 'False', message: expect.stringContaining(BOTH_HALVES) },
      DeletionProtected: { status: 'True' },
    });
    expect(conditions['Accepted']?.message).toMatch(
      /autoProtect\.secrets=true.*kubectl etcd-guard init etcd -n default/,
    );
  });

  test.each(['auto', 'direct', 'webhook'] as const)('status --via=%s says both, and asks no member', async (via) => {
    const { etcd, readStatus } = setUp({ namespaceLabels });
    const calls: string[] = [];
    etcd.hold = (call) => void calls.push(call);
    const { text, isConclusive } = await readStatus(via);
    expect(text).toContain(BOTH_HALVES);
    expect(text).toContain('Deletion protection keeps data-etcd-0, data-etcd-1, data-etcd-2');
    expect(text).not.toMatch(/PVCs can be deleted|kubectl label|can't be queried/);
    expect({ isConclusive, calls }).toEqual({ isConclusive: true, calls: [] });
  });

  test.each(['auto', 'direct', 'webhook'] as const)('check --via=%s allows, as without an EtcdGuard', async (via) => {
    const notes: string[] = [];
    const { guards } = setUp({ namespaceLabels });
    const request = { guards, via, operation: 'delete', printNote: (note: string) => void notes.push(note) } as const;
    const result = await dryRunByName('etcd-0', request);
    expect(result).toMatchObject({ reason: 'NotGuarded', message: expect.stringContaining(BOTH_HALVES), warnings: [] });
    expect(result && toCheckResult(result)).toBe('allow');
    expect(notes).toEqual([]);
  });

  test('check allows the drain of a node with several members', async () => {
    const { guards } = setUp({ namespaceLabels });
    const pods = (await guards.find('default')).flatMap((snapshot) =>
      snapshot.pods.map((pod) => ({ pod, guard: 'etcd', standIn: false, isRecordedLeader: false })),
    );
    const context = { guards, via: 'auto', printNote: () => undefined } as const;
    const node = await checkNode('one', { pods, hasMemberWithoutPod: false }, context);
    expect([node.decision, ...node.pods.map(({ dryRun }) => dryRun.reason)]).toEqual([
      'allow',
      ...PODS.map(() => 'NotGuarded'),
    ]);
  });

  test('the status page says both', async () => {
    const card = renderCard(await setUp({ namespaceLabels }).readObservation());
    expect(card).toContain(BOTH_HALVES);
    expect(card).toContain('Deletion protection keeps data-etcd-0');
    expect(card).not.toMatch(/kubectl label|No EtcdGuard selects/);
  });
});

test('check reports a denial of the API server, as while etcd-guard is down in a labelled namespace', async () => {
  const { guards, server } = setUp({ namespaceLabels: LABELLED });
  server.answer = { kind: 'unanswered', message: 'failed calling webhook' };
  const request = { guards, via: 'webhook', operation: 'eviction', printNote: () => undefined } as const;
  expect(await dryRunByName('etcd-0', request)).toMatchObject({ decision: 'deny' });
});

describe('nothing says that the data is kept', () => {
  test('without stored records, as with an outdated CRD', async () => {
    const { guards, readStatus, readObservation } = setUp({ volumes: {} });
    const { text } = await readStatus();
    expect(text).toMatch(/no PVC has deletion protection.*CRD/s);
    const request = { guards, via: 'auto', operation: 'delete', printNote: () => undefined } as const;
    const observation = await readObservation();
    const others = [observation.status, await dryRunByName('etcd-0', request), renderCard(observation)];
    expect(text + JSON.stringify(others)).not.toMatch(CLAIMS_KEPT_DATA);
  });

  test('if every PVC is being deleted', async () => {
    const { kubernetes, readStatus } = setUp();
    for (const pod of PODS) kubernetes.put(claimObject(`data-${pod}`, { terminating: true }));
    expect((await readStatus()).text).not.toMatch(CLAIMS_KEPT_DATA);
  });

  test('in audit mode, except of what enforcing would do', async () => {
    const observation = await setUp().readObservation();
    const card = renderCard({ ...observation, status: withMode(observation.status, 'audit') });
    expect(card).toContain('Not enforced in audit mode. When enforcing: etcd-guard has no credentials');
  });
});

test("the condition Accepted gives way to a user's EtcdGuard, which protects the quorum", async () => {
  const { kubernetes, readObservation } = setUp({ namespaceLabels: LABELLED });
  kubernetes.put(guardObject({ name: 'mine' }));
  expect((await readObservation()).status.reason).toBe('OverlapsAnotherGuard');
});

test.each([
  [RECORDS, 'so its pods can be deleted'],
  [{}, 'so its pods and PVCs can be deleted'],
])("status says what can be deleted of an etcd whose members don't answer", async (volumes, expected) => {
  const { etcd, readStatus } = setUp({ volumes, namespaceLabels: LABELLED, dataOnly: false });
  for (const pod of PODS) etcd.stop(pod);
  expect((await readStatus()).text).toContain(expected);
});

test('the status says why pods wait after a scale-down to 0 with whenScaled: Delete', async () => {
  const { kubernetes, resolve } = setUp();
  for (const pod of PODS) {
    kubernetes.remove('Pod', pod);
    kubernetes.put(claimObject(`data-${pod}`, { owner: { kind: 'Pod', name: pod, uid: 'gone' } }));
  }
  const { snapshot } = await resolve();
  expect(snapshot && (await readDeletedOwnerCondition(snapshot))).toMatchObject({
    reason: 'ClaimOwnerDeleted',
    message: expect.stringMatching(
      /A scale-up waits.*kubectl patch pvc data-etcd-0 .* && kubectl annotate statefulset etcd /,
    ),
  });
});
