// What the conditions and the commands say about an EtcdGuard that keeps only the data.
import { describe, expect, test } from 'vitest';
import { checkNode, planDrainOrder } from '../../src/cli/check/check-nodes.ts';
import { dryRunByName, toCheckResult } from '../../src/cli/check/dry-run.ts';
import { readDeletedOwnerCondition } from '../../src/status/deleted-owners.ts';
import { claimObject, guardObject } from '../fakes/kubernetes-objects.ts';
import { BOTH_HALVES, CLAIMS_KEPT_DATA, LABELLED, PODS, RECORDS, setUp } from './data-only-guard.ts';

describe.each([
  ['without the label', {}],
  ['with the label', LABELLED],
])('in a namespace %s', (_name, namespaceLabels) => {
  test('the conditions say both halves, and how to get full protection', async () => {
    const { status } = await setUp({ namespaceLabels }).readObservation();
    expect(status).toMatchObject({ reason: 'NeedsSecrets', disruptionsAllowed: null });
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

  test.each(['auto', 'direct', 'webhook'] as const)(
    "check --via=%s does not approve what etcd-guard can't see",
    async (via) => {
      const notes: string[] = [];
      const { guards } = setUp({ namespaceLabels });
      const request = { guards, via, operation: 'delete', printNote: (note: string) => void notes.push(note) } as const;
      const result = await dryRunByName('etcd-0', request);
      expect(result).toMatchObject({
        decision: 'allow',
        reason: 'Unverifiable',
        message: expect.stringContaining(BOTH_HALVES),
        warnings: [],
      });
      expect(result && toCheckResult(result)).toBe('unknown');
      expect(notes).toEqual([]);
    },
  );

  test('status and check agree on a suspended EtcdGuard', async () => {
    const { kubernetes, guards, readStatus } = setUp({ namespaceLabels });
    kubernetes.merge('EtcdGuard', 'etcd', { spec: { suspend: true } });
    const { item, isConclusive, text } = await readStatus();
    expect(item?.pods.map(({ reason }) => reason)).toEqual(PODS.map(() => 'Suspended'));
    expect(isConclusive).toBe(true);
    expect(text).not.toContain("can't be queried");
    const request = { guards, via: 'auto', operation: 'delete', printNote: () => undefined } as const;
    expect(await dryRunByName('etcd-0', request)).toMatchObject({ decision: 'allow', reason: 'Suspended' });
  });

  test('check approves no drain of its nodes, and advises no order', async () => {
    const { guards } = setUp({ namespaceLabels });
    const pods = (await guards.find('default')).flatMap((snapshot) =>
      snapshot.pods.map((pod) => ({ pod, guard: 'etcd', standIn: false, isRecordedLeader: false })),
    );
    const context = { guards, via: 'auto', printNote: () => undefined } as const;
    const node = await checkNode('one', { pods, hasMemberWithoutPod: false }, context);
    expect([node.decision, ...node.pods.map(({ dryRun }) => dryRun.reason)]).toEqual([
      'unknown',
      ...PODS.map(() => 'Unverifiable'),
    ]);
    expect(await planDrainOrder([node], context)).toEqual([]);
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
    const others = [observation.status, await dryRunByName('etcd-0', request)];
    expect(text + JSON.stringify(others)).not.toMatch(CLAIMS_KEPT_DATA);
  });

  test('in a namespace labelled disabled, which the admission policy ignores', async () => {
    const { readStatus, readObservation } = setUp({ namespaceLabels: { 'etcd-guard.io/protect': 'disabled' } });
    const { status } = await readObservation();
    expect(status.conditions).toContainEqual(expect.objectContaining({ type: 'DeletionProtected', status: 'False' }));
    expect((await readStatus()).text + JSON.stringify(status)).not.toMatch(CLAIMS_KEPT_DATA);
  });

  test('if every PVC is being deleted', async () => {
    const { kubernetes, readStatus } = setUp();
    for (const pod of PODS) kubernetes.put(claimObject(`data-${pod}`, { terminating: true }));
    expect((await readStatus()).text).not.toMatch(CLAIMS_KEPT_DATA);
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
