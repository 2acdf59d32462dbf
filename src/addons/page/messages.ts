import { isDataOnly } from '../../decision/etcd-access.ts';
import { capitalize } from '../../text/sentence.ts';
import { describeSeveralClusters } from '../../decision/messages/several-clusters.ts';
import { compareNames } from '../../text/compare-names.ts';
import { getQuorumSize } from '../../decision/cluster-view.ts';
import { formatNames } from '../../decision/messages/format.ts';
import { formatRepairLink } from '../../decision/messages/repair-page.ts';
import type { Reason } from '../../decision/situation.ts';
import type { Observation, PodVerdict } from '../../status/observation.ts';
import type { PodRow } from './rows.ts';

/** The status page's short explanation of each verdict reason, for readers who are new to etcd. */
export const SHORT_REASONS: Readonly<Record<Reason, string>> = {
  NotGuarded: 'No EtcdGuard selects it.',
  AlreadyGoing: 'It is being deleted already.',
  Suspended: 'Its etcd is being shut down (spec.suspend or policy.shutdown), so nothing is checked.',
  NotRunningHere: 'No etcd member runs in it.',
  PreconditionStale: 'The request is for an earlier pod of that name.',
  BreakGlass: 'It has the break-glass annotation, so nothing is checked.',
  ExemptCaller: 'The caller is exempt, so nothing is checked.',
  AmbiguousGuard: 'More than one EtcdGuard selects it: only one may.',
  KnownDown: 'It is down already, or its node is lost.',
  Unverifiable: 'It is not known whether the others work without it.',
  NotAMember: 'It is not a member of this cluster.',
  Learner: 'It is a learner: it has no vote, so the quorum does not need it.',
  LeaderProtected: 'It leads the cluster, or is about to. Another member has to lead first.',
  QuorumLost: 'The cluster has no leader, and this pod may hold the last copy of its data.',
  NothingToLose: 'It is not healthy, and enough others are.',
  QuorumAtRisk: 'Without it too few healthy voters would be left.',
  Spared: 'It is a follower, and enough healthy voters would be left.',
};

/** Returns one short sentence on why deleting the pod now would be allowed or denied. */
export function describeReason(
  { decision, reason, terminating, reserved }: PodVerdict,
  { guard, protectionGap }: Pick<Observation, 'guard' | 'protectionGap'>,
): string {
  if (isDataOnly(guard) && reason === 'Unverifiable')
    return 'etcd-guard has no connection to its etcd, so it would be deleted even if etcd needs it.';
  if (protectionGap !== null && reason === 'Unverifiable')
    return 'etcd-guard is not asked about it, so it would be deleted even if etcd needs it.';
  if (decision === 'allow' && reserved && !terminating)
    return 'Its deletion was allowed a moment ago. The other pods are evaluated as if it were gone.';
  return SHORT_REASONS[reason];
}

const HEALTH_LABELS = { Healthy: 'Healthy', Unhealthy: 'Not healthy', Unknown: 'Not known' };

/** Returns `Healthy`, or the health state with its cause. */
export function formatHealth({ health, unhealthyReason }: PodRow): string {
  return unhealthyReason === null ? HEALTH_LABELS[health] : `${HEALTH_LABELS[health]}: ${unhealthyReason}`;
}

/** Returns the member's role for display. */
export function formatRole({ role, isPod }: PodRow): string {
  return isPod ? (role ?? 'No known member') : `${role}, in no known pod`;
}

/** A member whose lag is below this is shown as up to date, because every write makes followers lag briefly. */
const NOTABLE_LAG = 10n;

/**
 * Returns for example `about 1,200 behind`. Returns '' if the lag is unknown, or is already shown as
 * the reason why the member is unhealthy.
 */
export function formatLag({ lag, isOnlyLagging }: PodRow): string {
  if (lag === null || isOnlyLagging) return '';
  return lag < NOTABLE_LAG ? 'up to date' : `about ${formatRounded(lag)} behind`;
}

/**
 * Rounds to two significant digits, so that the text does not change constantly. Avoids
 * `Intl.NumberFormat`, whose tables would stay in memory.
 */
function formatRounded(count: bigint): string {
  const unit = 10n ** BigInt(Math.max(0, String(count).length - 2));
  const rounded = ((count + unit / 2n) / unit) * unit;
  return String(rounded).replaceAll(/\B(?=(?:\d{3})+$)/g, ',');
}

/** Returns two sentences: the cluster's state, and which pods may be deleted or where the repair is. */
export function buildHeadline(
  observation: Observation,
  rows: readonly PodRow[],
): readonly [stateText: string, deletableText: string] {
  return [
    describeOutage(observation.view, rows) ?? describeCluster(observation, rows),
    describeDeletablePods(observation, rows),
  ];
}

function describeOutage(view: Observation['view'], rows: readonly PodRow[]): string | null {
  const leaderless = view?.leader.kind === 'leaderless' ? 'No leader: the members that answer report none.' : null;
  if (view?.memberListState !== 'no-quorum' || rows.length === 0) return leaderless;
  const mayRun = rows.filter(({ verdict }) => verdict?.reason !== 'KnownDown');
  if (mayRun.length < getQuorumSize(rows.length)) return 'etcd is down: too few of its members run.';
  return leaderless ?? "Too few members answer: etcd is down, or etcd-guard can't reach them.";
}

function describeCluster({ guard, failure, view, answers }: Observation, rows: readonly PodRow[]): string {
  if (isDataOnly(guard)) return 'etcd-guard has no connection to its etcd.';
  if (failure !== null) return `Its etcd can't be asked: ${failure}.`;
  if (view === null) return 'Its etcd was not asked.';
  if (rows.length === 0) return 'No pod matches its selector.';
  if (view.memberListState === 'conflicting') return `${capitalize(describeSeveralClusters(answers).cause)}.`;
  const counts = `${view.healthyVoters} of ${view.voters} voters are healthy, ${getQuorumSize(view.expectedVoters)} are needed.`;
  if (view.leader.kind === 'unclear') return `There is no confirmed leader. ${counts}`;
  const leader = rows.find(({ role }) => role === 'Leader')?.name ?? 'A member in no known pod';
  return `${leader} leads. ${counts}`;
}

function describeDeletablePods({ guard, protectionGap, view }: Observation, rows: readonly PodRow[]): string {
  if (guard.suspended === true) {
    return 'It is being shut down (spec.suspend): any of its pods may be deleted.';
  }
  if (protectionGap !== null) {
    return 'These pods are not protected now: each of them would be deleted, even if etcd needs it.';
  }
  if (describeOutage(view, rows) !== null) return `If etcd stays down, see ${formatRepairLink('the-quorum-is-lost')}.`;
  const leavingRows = rows.filter(isTerminatingOrReserved);
  const deletable = rows.filter((row) => row.verdict?.decision === 'allow' && !isTerminatingOrReserved(row));
  const terminatingNote =
    leavingRows.length === 0 ? '' : ` Being deleted already, or about to be: ${formatPodNames(leavingRows)}.`;
  if (deletable.length === 0)
    return `No ${leavingRows.length === 0 ? '' : 'other '}pod may be deleted now.${terminatingNote}`;
  if (deletable.length === 1) return `Only ${formatPodNames(deletable)} may be deleted now.${terminatingNote}`;
  return `One of these may be deleted now: ${formatPodNames(deletable)}. Then check again.${terminatingNote}`;
}

/** True if the pod is being deleted, or its deletion was just allowed. */
function isTerminatingOrReserved({ verdict }: PodRow): boolean {
  return verdict !== null && (verdict.terminating || verdict.reserved);
}

const MAX_NAMES = 8;

function formatPodNames(rows: readonly PodRow[]): string {
  return formatNames(rows.map(({ name }) => name).sort(compareNames), MAX_NAMES);
}
