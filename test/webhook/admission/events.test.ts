import { describe, expect, test } from 'vitest';
import { createPodReviewHandler } from '../../../src/webhook/admission/pod-handler.ts';
import { buildPodEvents, type NewEvent } from '../../../src/webhook/admission/events.ts';
import {
  GuardSourceError,
  type GuardSource,
  type ObjectReference,
} from '../../../src/webhook/admission/guard-source.ts';
import type { ReviewResult } from '../../../src/webhook/admission/review.ts';
import type { Policy } from '../../../src/decision/situation.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { Metrics } from '../../../src/telemetry/metrics.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from '../../fakes/guards.ts';
import { deletion } from '../../fakes/requests.ts';
import { deleteReview, evictionReview, imageReview, type DeletionOptions } from '../../harness/guard/guard-process.ts';
import { NEVER_BUSY } from '../../fakes/flow-control.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const POD = { kind: 'Pod', namespace: 'default', name: 'etcd-0', uid: 'uid-etcd-0' };
const GUARD = { kind: 'EtcdGuard', namespace: 'default', name: 'etcd', uid: null };

interface Setup {
  readonly etcd: FakeEtcd;
  readonly source: GuardSource;
}

function cluster(policy: Partial<Policy> = {}): Setup {
  const etcd = new FakeEtcd(PODS);
  return { etcd, source: createSource(etcd, loadedGuard({ pods: PODS, policy })) };
}

/** What is announced about one review, and whether that was allowed. */
async function reviewWithEvents(
  source: GuardSource,
  review: unknown,
): Promise<{ readonly told: readonly NewEvent[]; readonly body: unknown }> {
  const told: NewEvent[] = [];
  const { body } = await handler(source, (one) => void told.push(one))(review, {
    timeoutMs: 30_000,
    arrivedAtMs: performance.now(),
  });
  return { told, body };
}

function handler(source: GuardSource, recordEvent: (one: NewEvent) => void) {
  return createPodReviewHandler({
    ...NEVER_BUSY,
    guards: source,
    metrics: new Metrics('test'),
    log: createLogger('error', { write: () => undefined }),
    recordEvent,
    nowMs: () => Date.now(),
    monotonicMs: () => performance.now(),
  });
}

function failingSource(error: Error): GuardSource {
  return {
    read() {
      throw error;
    },
  };
}

function breakGlassReview(options: DeletionOptions = {}): unknown {
  const annotations = { 'etcd-guard.io/break-glass': 'disk on fire' };
  return deleteReview('etcd-0', { metadata: { annotations }, ...options });
}

describe('a review records an Event', () => {
  test("for a refusal, on the pod and its EtcdGuard, with the caller's name", async () => {
    const { source } = cluster();
    const { told } = await reviewWithEvents(source, deleteReview('etcd-0'));
    expect(told).toStrictEqual([
      {
        involvedObjects: [POD, GUARD],
        type: 'Warning',
        reason: 'LeaderProtected',
        action: 'Refused',
        message: expect.stringMatching(
          /^Delete of etcd-0 by alice denied: etcd-0 leads etcd cluster default\/etcd\..*Or delete a follower: etcd-1, etcd-2\./s,
        ),
      },
    ]);
  });

  test('for a refusal by two EtcdGuards, on both', async () => {
    const [one, two] = ['one', 'two'].map((name) => loadedGuard({ name, pods: PODS }));
    if (one === undefined || two === undefined) throw new Error('two guards are needed');
    const source = createSource(new FakeEtcd(PODS), one, two);
    const { told } = await reviewWithEvents(source, deleteReview('etcd-0'));
    expect(told).toMatchObject([{ reason: 'AmbiguousGuard', action: 'Refused' }]);
    expect(told[0]?.involvedObjects).toStrictEqual([POD, { ...GUARD, name: 'one' }, { ...GUARD, name: 'two' }]);
  });

  test("for a hand-off, with the new leader's name", async () => {
    const { source } = cluster();
    const { told } = await reviewWithEvents(source, evictionReview('etcd-0'));
    expect(told).toStrictEqual([
      {
        involvedObjects: [{ ...POD, uid: null }, GUARD],
        type: 'Normal',
        reason: 'LeadershipMoved',
        action: 'MovedLeadership',
        message:
          'Eviction of etcd-0 by alice: leadership of etcd cluster default/etcd was moved from etcd-0 to etcd-1 first.',
      },
    ]);
  });

  test('for a hand-off that failed, and for one that was refused', async () => {
    const { etcd, source } = cluster();
    etcd.whenMoved = 'fails';
    expect((await reviewWithEvents(source, evictionReview('etcd-0'))).told).toMatchObject([
      {
        type: 'Warning',
        reason: 'HandOffFailed',
        action: 'Refused',
        message: expect.stringContaining('Eviction of etcd-0 by alice denied: '),
      },
    ]);
    etcd.stop('etcd-1');
    expect((await reviewWithEvents(source, evictionReview('etcd-0'))).told).toMatchObject([
      { type: 'Warning', reason: 'HandOffRefused', action: 'Refused' },
    ]);
  });

  test('for break-glass', async () => {
    const { source } = cluster();
    expect((await reviewWithEvents(source, breakGlassReview())).told).toMatchObject([
      {
        involvedObjects: [POD, GUARD],
        type: 'Warning',
        reason: 'BreakGlass',
        action: 'Allowed',
        message: 'Delete of etcd-0 by alice allowed: Break-glass on etcd-0: "disk on fire". etcd was not asked.',
      },
    ]);
  });

  test('for an exempt caller', async () => {
    const { source } = cluster({ exempt: ['alice'] });
    expect((await reviewWithEvents(source, deleteReview('etcd-0'))).told).toMatchObject([
      { involvedObjects: [POD, GUARD], type: 'Normal', reason: 'ExemptCaller', action: 'Allowed' },
    ]);
  });

  test('for a refused in-place restart of a member', async () => {
    const { etcd, source } = cluster();
    etcd.stop('etcd-2');
    expect((await reviewWithEvents(source, imageReview('etcd-1'))).told).toMatchObject([
      {
        reason: 'QuorumAtRisk',
        message: expect.stringMatching(/^Restart of etcd-1 by alice denied: /),
      },
    ]);
  });

  test('for a pod whose EtcdGuard is suspended', async () => {
    const source = createSource(new FakeEtcd(PODS), loadedGuard({ pods: PODS, suspend: true }));
    expect((await reviewWithEvents(source, deleteReview('etcd-0'))).told).toMatchObject([
      { involvedObjects: [POD, GUARD], type: 'Normal', reason: 'Suspended', action: 'Allowed' },
    ]);
  });

  test('for a deletion that only the policy allows, under a reason that no refusal uses', async () => {
    const unknown = cluster({ unknown: 'Allow' });
    for (const pod of PODS) unknown.etcd.stop(pod);
    expect((await reviewWithEvents(unknown.source, deleteReview('etcd-0'))).told).toMatchObject([
      { type: 'Warning', reason: 'UnverifiableAllowed', action: 'Allowed' },
    ]);
    const short = cluster({ quorum: 'Warn', deletionProtection: false });
    short.etcd.stop('etcd-2');
    expect((await reviewWithEvents(short.source, deleteReview('etcd-1'))).told).toMatchObject([
      { type: 'Warning', reason: 'QuorumAtRiskAllowed', action: 'Allowed' },
    ]);
  });

  test('on the pod when the EtcdGuards could not be read', async () => {
    const source = failingSource(new GuardSourceError('Denied, since the API server is away.'));
    expect((await reviewWithEvents(source, deleteReview('etcd-0'))).told).toStrictEqual([
      {
        involvedObjects: [POD],
        type: 'Warning',
        reason: 'InternalError',
        action: 'Refused',
        message: 'Delete of etcd-0 by alice denied: Denied, since the API server is away.',
      },
    ]);
  });

  test('without the text of an internal error', async () => {
    const { told } = await reviewWithEvents(failingSource(new Error('secret')), deleteReview('etcd-0'));
    expect(told).toHaveLength(1);
    expect(told[0]?.message).not.toContain('secret');
  });

  test("with the caller's name sanitized and truncated to one line", async () => {
    const { source } = cluster();
    const user = `eve\n\u202E${'x'.repeat(300)}`;
    const { told } = await reviewWithEvents(source, deleteReview('etcd-0', { user }));
    expect(told[0]?.message).toMatch(/^Delete of etcd-0 by eve x{95}… denied: etcd-0 leads /);
  });
});

test('the deletion of a member that is known to be down records a Normal Event', () => {
  const involvedObjects: readonly ObjectReference[] = [{ ...POD, kind: 'Pod' }];
  const { policy } = loadedGuard({ pods: PODS }).guard;
  const verdict = { kind: 'allow', reason: 'KnownDown', message: 'It is down.' } as const;
  const result: ReviewResult = {
    verdict: { ...verdict, member: null, warnings: [], reserve: 'ifPossible' },
    guard: { namespace: 'default', name: 'etcd', policy, access: { kind: 'client' } },
    view: null,
    handOff: { kind: 'not-attempted' },
    involvedObjects,
  };
  expect(buildPodEvents(deletion('etcd-0'), result, null)).toStrictEqual([
    {
      involvedObjects,
      type: 'Normal',
      reason: 'KnownDown',
      action: 'Allowed',
      message: 'Delete of etcd-0 by alice allowed: It is down.',
    },
  ]);
});

describe('a review records no Event', () => {
  test('for a dry run', async () => {
    const { source } = cluster();
    const dry = { dryRun: true };
    for (const review of [deleteReview('etcd-0', dry), evictionReview('etcd-0', dry), breakGlassReview(dry)]) {
      expect((await reviewWithEvents(source, review)).told).toStrictEqual([]);
    }
    const failing = failingSource(new GuardSourceError('away'));
    expect((await reviewWithEvents(failing, deleteReview('etcd-0', dry))).told).toStrictEqual([]);
  });

  test('for a spare follower, a terminating pod or an unprotected pod', async () => {
    const { source } = cluster();
    const metadata = { deletionTimestamp: '2026-03-04T05:06:07Z' };
    for (const review of [
      deleteReview('etcd-1'),
      deleteReview('etcd-0', { metadata }),
      deleteReview('web-0', { metadata: { labels: { app: 'etcd' } } }),
    ]) {
      expect((await reviewWithEvents(source, review)).told).toStrictEqual([]);
    }
  });
});

function fail(): never {
  throw new Error('no room');
}

test('a failure to record an Event does not change the answer', async () => {
  const at = { timeoutMs: 30_000, arrivedAtMs: performance.now() };
  const review = deleteReview('etcd-0');
  const { source } = cluster();
  const expected = await reviewWithEvents(source, review);
  expect((await handler(source, fail)(review, at)).body).toStrictEqual(expected.body);
  const failing = failingSource(new GuardSourceError('away'));
  const failed = await reviewWithEvents(failing, review);
  expect((await handler(failing, fail)(review, at)).body).toStrictEqual(failed.body);
});
