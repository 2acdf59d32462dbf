import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decide } from '../../../src/decision/decide.ts';
import type { Policy, Situation } from '../../../src/decision/situation.ts';
import type { HandOffStep, Verdict } from '../../../src/decision/verdict.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { Metrics } from '../../../src/telemetry/metrics.ts';
import { getDenialCause } from '../../../src/text/denial.ts';
import { getField } from '../../../src/text/json.ts';
import { assumeTransfer } from '../../../src/webhook/admission/assumed-transfer.ts';
import { allowEverything, formatAuditWarning, parseAuditWarning } from '../../../src/webhook/admission/audit-mode.ts';
import type { NewEvent } from '../../../src/webhook/admission/events.ts';
import { GuardSourceError, type GuardSource } from '../../../src/webhook/admission/guard-source.ts';
import type { Mode } from '../../../src/webhook/admission/mode.ts';
import { createPodReviewHandler } from '../../../src/webhook/admission/pod-handler.ts';
import { isReviewResponse, parseDryRunNotice } from '../../../src/webhook/admission/response.ts';
import { scenes, type Scene } from '../../decision/random-situation.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { createSource, loadedGuard } from '../../fakes/guards.ts';
import { deleteReview, evictionReview } from '../../harness/guard/guard-process.ts';
import { PROMISE } from '../../harness/guard/promises.ts';
import { NEVER_BUSY } from '../../fakes/flow-control.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const UNREADABLE: GuardSource = {
  read: () => Promise.reject(new GuardSourceError('The API server is away. Next: kubectl get pods')),
};

/** The webhook for pods in front of three healthy members, of which etcd-0 leads. */
function createWebhook(mode: Mode, options: { readonly policy?: Partial<Policy>; readonly guards?: GuardSource } = {}) {
  const etcd = new FakeEtcd(PODS);
  const source = createSource(etcd, loadedGuard({ pods: PODS, policy: options.policy ?? {} }));
  const metrics = new Metrics('test');
  const events: NewEvent[] = [];
  const lines: unknown[] = [];
  const enforcing = createPodReviewHandler({
    ...NEVER_BUSY,
    mode,
    guards: options.guards ?? source,
    metrics,
    log: createLogger('info', { write: (line) => void lines.push(JSON.parse(line)) }),
    recordEvent: (event) => void events.push(event),
    nowMs: () => Date.now(),
    monotonicMs: () => performance.now(),
  });
  const handle = mode === 'audit' ? allowEverything(enforcing) : enforcing;
  return {
    etcd,
    events,
    lines,
    listReservations: () => source.guards[0]?.clusterFor('').reservations ?? [],
    send: async (review: unknown) => {
      const { body } = await handle(review, { timeoutMs: 30_000, arrivedAtMs: performance.now() });
      if (!isReviewResponse(body)) throw new Error('the reply is no review');
      return body.response;
    },
    /** Returns the series of counters that are above zero. */
    listCounts: async () => {
      const { body } = await metrics.renderExposition('');
      return body.split('\n').filter((line) => /^etcdguard_\w+_total\{.*\} [1-9]/.test(line));
    },
  };
}

describe('in audit mode', () => {
  test('the deletion of the leader is allowed, and reported in five places, none of them as a denial', async () => {
    const { send, events, lines, listCounts, listReservations } = createWebhook('audit');
    expect(await send(deleteReview('etcd-0'))).toStrictEqual({
      uid: expect.any(String),
      allowed: true,
      warnings: [
        'etcd-guard (audit mode) would deny this request (LeaderProtected): etcd-0 leads etcd cluster default/etcd.',
      ],
      auditAnnotations: {
        decision: 'allow',
        reason: 'LeaderProtected',
        'would-deny': 'LeaderProtected',
        guard: 'default/etcd',
        member: 'a1',
      },
    });
    expect(events).toMatchObject([
      { reason: 'WouldDeny', action: 'Allowed', message: expect.stringContaining('(LeaderProtected): etcd-0 leads') },
    ]);
    expect(lines).toMatchObject([{ msg: 'decided', decision: 'allow', wouldDeny: true, reason: 'LeaderProtected' }]);
    expect(await listCounts()).toStrictEqual([
      'etcdguard_admission_requests_total{operation="delete",decision="allow",reason="LeaderProtected",namespace="default",guard="etcd",dry_run="false"} 1',
      'etcdguard_audited_denials_total{kind="Pod",reason="LeaderProtected",namespace="default",guard="etcd"} 1',
    ]);
    expect(listReservations()).toStrictEqual([]);
  });

  test('a dry run gets the warning but not the notice of an allowed one, and is not counted', async () => {
    const { send, events, listCounts } = createWebhook('audit');
    const { warnings = [] } = await send(deleteReview('etcd-0', { dryRun: true }));
    expect(warnings.map((warning) => parseAuditWarning(warning)?.reason)).toStrictEqual(['LeaderProtected']);
    expect(warnings.map(parseDryRunNotice)).toStrictEqual([null]);
    expect(events).toStrictEqual([]);
    expect((await listCounts()).join()).not.toContain('audited');
  });

  test('of two followers that are deleted at once, one is reserved and the other is reported', async () => {
    const { send, events, listReservations } = createWebhook('audit');
    const responses = await Promise.all([send(deleteReview('etcd-1')), send(deleteReview('etcd-2'))]);
    expect(responses.map(({ allowed }) => allowed)).toStrictEqual([true, true]);
    expect(responses.flatMap(({ auditAnnotations }) => auditAnnotations?.['would-deny'] ?? [])).toStrictEqual([
      'QuorumAtRisk',
    ]);
    expect(events).toHaveLength(1);
    expect(listReservations()).toHaveLength(1);
  });

  test('the leader is evicted without a transfer, with an ordinary reservation that a retry reuses', async () => {
    const policy = { handOff: ['Evictions'] };
    const enforcing = createWebhook('enforce', { policy });
    const { send, etcd, events, listCounts, listReservations } = createWebhook('audit', { policy });
    const { uid: _uid, ...expected } = await enforcing.send(evictionReview('etcd-0'));
    expect(enforcing.etcd.moves).toHaveLength(1);
    for (let attempt = 0; attempt < 2; attempt += 1) {
      expect(await send(evictionReview('etcd-0'))).toStrictEqual({ ...expected, uid: expect.any(String) });
      expect(listReservations()).toMatchObject([{ pod: 'etcd-0', reason: 'Spared', handOffTo: null }]);
    }
    expect(etcd.calls).not.toContain('moveLeader');
    expect(events).toStrictEqual([]);
    expect((await listCounts()).join()).not.toMatch(/handoffs|denials/);
  });

  test('the eviction of a leader that the quorum needs is reported, and counts as no refused transfer', async () => {
    const { send, etcd, events, listCounts } = createWebhook('audit', { policy: { handOff: ['Evictions'] } });
    etcd.stop('etcd-2');
    expect(await send(evictionReview('etcd-0'))).toMatchObject({ allowed: true });
    expect(events).toMatchObject([{ reason: 'WouldDeny', variant: 'LeaderProtected' }]);
    expect((await listCounts()).join()).not.toContain('handoffs');
  });

  test.each([
    ['deletion', deleteReview('etcd-1')],
    ['eviction', evictionReview('etcd-1')],
  ])('a %s whose review fails is allowed and reported', async (_operation, review) => {
    const { send, events, lines, listCounts } = createWebhook('audit', { guards: UNREADABLE });
    expect(await send(review)).toMatchObject({
      allowed: true,
      warnings: ['etcd-guard (audit mode) would deny this request (InternalError): The API server is away.'],
      auditAnnotations: { decision: 'allow', 'would-deny': 'InternalError' },
    });
    expect(events).toMatchObject([{ reason: 'WouldDeny', variant: 'InternalError' }]);
    expect(lines).toMatchObject([{ msg: 'could not decide', wouldDeny: true }]);
    expect(await listCounts()).toContain(
      'etcdguard_audited_denials_total{kind="Pod",reason="InternalError",namespace="default",guard=""} 1',
    );
  });

  test('a malformed review is allowed', async () => {
    const request = { ...Object(getField(deleteReview('etcd-0'), 'request')), name: 7, oldObject: null };
    const review = { apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', request };
    expect(await createWebhook('enforce').send(review)).toMatchObject({ allowed: false, status: { code: 400 } });
    expect(await createWebhook('audit').send(review)).toMatchObject({
      allowed: true,
      auditAnnotations: { 'would-deny': 'BadRequest' },
    });
  });
});

/** Gives `decide` the answers and the quorum check that it asks for, until it has a verdict or wants a transfer. */
function evaluate({ situation, answers, proof }: Scene): readonly [Verdict | HandOffStep, Situation] {
  const decision = decide(situation);
  if (decision.kind === 'ask') return evaluate({ situation: { ...situation, answers }, answers, proof });
  if (decision.kind !== 'prove') return [decision, situation];
  const requested = new Map([...proof].filter(([pod]) => decision.pods.includes(pod)));
  return evaluate({ situation: { ...situation, proof: requested }, answers, proof });
}

describe('for random clusters', () => {
  const results = fc.sample(scenes, { numRuns: 3_000, seed: 1 }).map(evaluate);

  test('audit mode changes only the wording of a verdict, which then promises nothing', () => {
    for (const [enforced, situation] of results) {
      if (enforced.kind === 'handOff') continue;
      const audited = decide({ ...situation, isAuditMode: true });
      if (!('message' in audited)) throw new Error('audit mode reached no verdict');
      const { message, warnings } = audited;
      expect(audited).toStrictEqual({ ...enforced, message, warnings });
      expect([getDenialCause(message), ...warnings].join('\n')).not.toMatch(PROMISE);
    }
  });

  test('the warning has the reason and a cause within 256 characters, and no command', () => {
    const denials = results.flatMap(([decision]) => (decision.kind === 'deny' ? [decision] : []));
    expect(denials.length).toBeGreaterThan(300);
    for (const { reason, message } of denials) {
      const warning = formatAuditWarning(reason, message);
      expect(warning.length).toBeLessThanOrEqual(256);
      expect(warning).not.toMatch(/kubectl|etcdctl|Next:|would let|\n/);
      const parsed = parseAuditWarning(warning);
      expect(parsed?.reason).toBe(reason);
      expect(parsed?.cause.slice(0, 20)).toBe(message.slice(0, 20));
    }
  });

  test('a transfer that is only assumed leads to an allow, as a dry run of it does', () => {
    const transfers = results.flatMap(([step, situation]) => (step.kind === 'handOff' ? [{ step, situation }] : []));
    // If the data is lost with the pod, the decision also compares raft indexes, which are arbitrary here.
    const withDataKept = transfers.filter(({ situation }) => situation.target.data.kind === 'retained');
    expect(withDataKept.length).toBeGreaterThan(3);
    for (const { step, situation } of withDataKept) {
      const { reason } = Object(decide({ ...situation, request: { ...situation.request, dryRun: true } }));
      expect(decide(assumeTransfer(situation, step))).toMatchObject({ kind: 'allow', reason });
    }
  });
});
