import type { PodSnapshot } from '../../pods/pod.ts';
import type { ConfigOf } from '../options.ts';
import { ApiError } from '../../kubernetes/api/api.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { getLastKnownVoters, parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import { hasNoAnswers, overrideIfUnprotected, type DryRunResult } from '../../status/dry-run.ts';
import { describeNoAnswers, observe, type GuardSnapshot, type Observation } from '../../status/observation.ts';
import { describeDeletionProtection, describeMissingDeletionProtection } from '../../status/deletion-protection.ts';
import { describeLeftovers } from '../../status/leftovers/leftovers.ts';
import { describeMetricsAccess } from '../../status/metrics-condition.ts';
import { getRecordedMode, MODE_NAMES, toAuditCondition } from '../../status/mode.ts';
import { describeProblems } from '../../status/problems.ts';
import { describeWeaknesses } from '../../status/weaknesses.ts';
import { Semaphore } from '../../concurrency/semaphore.ts';
import { toSentence } from '../../text/sentence.ts';
import { dryRunViaApiServer } from '../check/dry-run.ts';
import { describeError } from '../command.ts';
import { isGuarding } from '../guards/guards.ts';
import type { CommandApi, GuardAccess } from '../guards/access.ts';
import { AUDIT_MODE_NOTE, withRecordedMode } from './mode.ts';
import { describeNotInForce } from './not-in-force.ts';
import {
  describePodsWithoutVerdict,
  haveVerdicts,
  listSpecNotes,
  toPodReport,
  buildGuardReport,
  buildDocument,
  type StatusReport,
  type PodReport,
  type GuardReport,
} from './report.ts';
import {
  describeLastKnownVoters,
  getLastStatusWrite,
  describeRecordedStatus,
  describeStaleStatus,
} from './recorded-status.ts';
import { readRecoveryNotes } from './recovery-notes.ts';
import { buildTrialReport } from './trial.ts';
import { readSkippedClusters, withUnguardedClusters } from './unprotected.ts';

/** Limits concurrent requests: queries of etcd clusters, or server-side dry runs for pods. */
const MAX_CONCURRENCY = 8;

/** Selects the guards to show. A null namespace means all namespaces. */
export type StatusQuery = Pick<ConfigOf<'status'>, 'name' | 'selector' | 'namespace' | 'via'>;

/**
 * Reads the status of the guards. Without a name or selector, also lists the add-ons' objects and the skipped
 * clusters. `timeoutMs` is the webhook timeout from which each member's timeout is derived. It defaults to the API
 * server's default for webhooks.
 */
export async function readStatusReport(
  guardAccess: GuardAccess,
  { name, selector, namespace, via }: StatusQuery,
  timeoutMs?: number,
): Promise<StatusReport> {
  const context = { guardAccess, via, semaphore: new Semaphore(MAX_CONCURRENCY), timeoutMs };
  const showsAll = name === null && selector === undefined;
  const [reports, addOnObjects = [], skipped] = await Promise.all([
    guardAccess
      .find(namespace, name, selector)
      .then((snapshots) =>
        Promise.all(snapshots.map((snapshot) => readGuardReport(snapshot, snapshots.length, context))),
      ),
    showsAll ? guardAccess.listAddOnObjects?.(namespace) : [],
    showsAll ? readSkippedClusters(guardAccess, namespace) : {},
  ]);
  const report = { guards: reports, addOnObjects, ...skipped };
  // The search comes last, because parsing thousands of pods could make the members' answers look late.
  return showsAll ? withUnguardedClusters(report, guardAccess, namespace) : report;
}

interface ReadContext extends Pick<StatusQuery, 'via'> {
  readonly guardAccess: GuardAccess;
  readonly semaphore: Semaphore;
  readonly timeoutMs: number | undefined;
}

async function readGuardReport(
  snapshot: GuardSnapshot,
  guardCount: number,
  context: ReadContext,
): Promise<GuardReport> {
  const { guardAccess, via, semaphore } = context;
  const report =
    via === 'webhook' && guardAccess.api !== null
      ? await readViaWebhook(snapshot, guardAccess.api, semaphore)
      : await semaphore.run(() => readFromEtcd(snapshot, context));
  const deletionNote = 'This EtcdGuard is being deleted, and protects nothing.';
  const isAuditMode = report.item.status.mode === MODE_NAMES.audit;
  const notes = [
    ...(isAuditMode ? [AUDIT_MODE_NOTE] : []),
    ...(isGuarding(snapshot) ? [] : [deletionNote]),
    ...describeStaleStatus(snapshot.object, Date.now()),
    ...describeNotInForce(snapshot, report.item.status),
    ...describeLeftovers(snapshot.leftovers),
    ...report.notes,
    ...(await semaphore.run(() => readRecoveryNotes(snapshot, report.item.status))),
    ...describeProblems(report.item.status),
    ...listSpecNotes(isAuditMode ? toAuditCondition(snapshot.accepted) : snapshot.accepted),
    ...describeMetricsAccess(report.item.status),
    ...describeDeletionProtection(report.item.status),
    ...describeMissingDeletionProtection(snapshot),
  ];
  const trial = buildTrialReport(snapshot.object, { isAuditMode, guardCount });
  return { ...report, item: { ...report.item, ...(trial !== null && { trial }) }, notes };
}

/**
 * Asks etcd directly. With `--via=auto`, falls back to the recorded status if no member answers.
 */
async function readFromEtcd(
  snapshot: GuardSnapshot,
  { guardAccess, via, timeoutMs }: ReadContext,
): Promise<GuardReport> {
  const mode = getRecordedMode(parseGuardStatus(snapshot.object)) ?? 'enforce';
  const observation = await observe(snapshot, { source: guardAccess.source, timeoutMs, mode, judgesPodsAlone: true });
  if (via !== 'auto' || !isUnreachable(observation) || !hasRecordedStatus(snapshot))
    return buildGuardReport(withRecordedMode(observation));
  // The members may be healthy and just unreachable from this machine, so hide the verdicts that depend on their
  // answers. If there is a protection gap, keep all verdicts.
  const pods = observation.pods.map((pod) =>
    pod.conclusive || observation.protectionGap !== null
      ? toPodReport(pod)
      : { ...toPodReport(pod), decision: null, reason: 'Unverifiable' as const },
  );
  return buildRecordedReport(snapshot, observation.failure ?? describeNoAnswers(observation.answers), pods, [
    VIA_WEBHOOK_HINT,
  ]);
}

const VIA_WEBHOOK_HINT =
  'To check through the API server instead, run etcd-guard status --via=webhook, or etcd-guard check POD.';

/** True if no member answered or none could be asked. */
function isUnreachable({ view, answers }: Observation): boolean {
  return view === null || (answers.size > 0 && hasNoAnswers(view));
}

async function readViaWebhook(snapshot: GuardSnapshot, api: CommandApi, semaphore: Semaphore): Promise<GuardReport> {
  const results = await Promise.all(
    snapshot.pods.map((pod) => semaphore.run(() => checkPodViaWebhook(pod, snapshot, api))),
  );
  const pods = results.map(toPodReport);
  const why = 'etcd was not queried (--via=webhook)';
  // If the namespace is unprotected, one note already covers all pods.
  const hint = snapshot.protectionGap === null ? describePodsWithoutVerdict(pods) : [];
  const report = buildRecordedReport(snapshot, why, pods, hint);
  if (!results.some(({ isAuditMode }) => isAuditMode)) return report;
  // The webhook's answer is more recent than the stored status.
  return { ...report, item: { ...report.item, status: { ...report.item.status, mode: MODE_NAMES.audit } } };
}

/** Builds a report from the status stored in the EtcdGuard. `why` says why there is no live status. */
function buildRecordedReport(
  snapshot: GuardSnapshot,
  why: string,
  pods: readonly PodReport[],
  hint: readonly string[],
): GuardReport {
  const { object } = snapshot;
  const stored = parseGuardStatus(object);
  const mode = getRecordedMode(stored);
  const status = mode === null ? stored : { ...stored, mode: MODE_NAMES[mode] };
  const reachable = status.conditions?.find(({ type }) => type === 'Reachable');
  const voterNotes = reachable?.status === 'True' ? [] : describeLastKnownVoters(object, Date.now());
  const unhealthy = status.conditions?.find(({ reason }) => reason === 'NotAllVotersHealthy');
  const healthNotes = unhealthy === undefined ? [] : [`Not all voters are healthy: ${unhealthy.message}.`];
  const notes = hasRecordedStatus(snapshot)
    ? [describeRecordedStatus(object, why, Date.now()), ...voterNotes, ...healthNotes, ...describeWeaknesses(status)]
    : [`${toSentence(why)} etcd-guard has recorded nothing about the cluster yet, either.`];
  return {
    title: toObjectKey(snapshot.cluster.guard),
    item: {
      ...buildDocument('EtcdGuard', object),
      pods,
      status,
      recorded: { lastWritten: getLastStatusWrite(object), why },
    },
    memberAnswers: null,
    leaderless: false,
    notes: [...notes, ...hint],
    isConclusive: haveVerdicts(pods, snapshot.cluster.guard),
  };
}

/** True if the stored status describes the cluster, and not just reservations or a failure to reach it. */
function hasRecordedStatus({ object }: GuardSnapshot): boolean {
  return getLastKnownVoters(parseGuardStatus(object)) !== undefined;
}

async function checkPodViaWebhook(
  pod: PodSnapshot,
  { cluster: { guard }, protectionGap }: GuardSnapshot,
  api: CommandApi,
): Promise<PodReport & Pick<DryRunResult, 'isAuditMode'>> {
  const { name } = pod;
  const undecided = { pod: name, decision: null, reason: null };
  try {
    const result = await dryRunViaApiServer(api, { pod, operation: 'delete' }, guard);
    if (result === null) return { ...undecided, message: `${name} was just deleted.` };
    return { pod: name, ...overrideIfUnprotected(result, name, protectionGap) };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return { ...undecided, message: describeError(error) };
  }
}
