import { DENIAL_REASONS } from '../decision/denial-reasons.ts';
import { REASONS, type Operation } from '../decision/situation.ts';
import type { EtcdMethod } from '../etcd/types.ts';

export interface MetricDescription {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  /** What the metric measures and in which unit, in whole sentences. */
  readonly summary: string;
  /** When the metric or one of its series is absent. Omitted if it is always present. */
  readonly absent?: string;
  /** For each label, its possible values, or a description of them. */
  readonly labels: Readonly<Record<string, readonly string[] | string>>;
  /** Which replica exports the metric. Omitted if all do. */
  readonly exportedBy?: 'the replica that writes the status';
}

export const OPERATIONS: readonly Operation[] = ['delete', 'eviction'];
export const DECISIONS = ['allow', 'deny', 'error'] as const;
const METHODS: readonly EtcdMethod[] = ['Status', 'MemberList', 'Range', 'MoveLeader', 'Alarm', 'Metrics', 'Health'];

/** Histogram buckets in seconds, from a local response up to the webhook's timeout. */
export const BUCKETS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/** The labels that identify a guard. */
export const GUARD_LABELS = {
  namespace: 'namespace of the EtcdGuard; empty where there is none',
  guard: 'name of the EtcdGuard; empty where there is none',
} as const;
const STATUS_REPLICA = 'the replica that writes the status' as const;
const ABSENT_UNTIL_CHECKED = 'Absent until the cluster has been checked.';
const ABSENT_UNLESS_ASKED = 'Absent until the cluster has been checked, and if its EtcdGuard keeps only the data.';

/** All core metrics. Add-ons define their own. */
export const METRICS = {
  requests: {
    name: 'etcdguard_admission_requests_total',
    type: 'counter',
    summary: 'Reviews of pod deletions and evictions that were answered. One request may cause two reviews.',
    absent: 'Each series is absent until its first review, except for reason Unverifiable.',
    labels: {
      operation: [...OPERATIONS, ''],
      decision: DECISIONS,
      reason: [...REASONS, 'BadRequest', 'InternalError', 'Busy'],
      ...GUARD_LABELS,
      dry_run: ['true', 'false'],
    },
  },
  denials: {
    name: 'etcdguard_denials_total',
    type: 'counter',
    summary: 'Reviews of deletions and evictions of protected pods that were denied; dry runs are not counted.',
    absent: 'Absent while there is no EtcdGuard.',
    labels: { operation: OPERATIONS, reason: DENIAL_REASONS, ...GUARD_LABELS },
  },
  auditedDenials: {
    name: 'etcdguard_audited_denials_total',
    type: 'counter',
    summary:
      'Reviews that were allowed in audit mode, and that enforcing would deny; dry runs are not counted. One request may cause two reviews. Each retry counts, also if a PodDisruptionBudget then rejects the eviction.',
    absent: 'Each series is absent until its first review.',
    labels: {
      kind: ['Pod', 'PersistentVolumeClaim', 'StatefulSet', 'ExclusiveLock'],
      reason: [...DENIAL_REASONS, 'DataInUse', 'DeletionProtected', 'Locked', 'InternalError'],
      namespace: 'namespace of the request',
      guard: 'name of the EtcdGuard or the ExclusiveLock; empty if the review failed',
    },
  },
  auditMode: {
    name: 'etcdguard_audit_mode',
    type: 'gauge',
    summary: '1 if this replica runs in audit mode, in which it denies nothing, else 0.',
    labels: {},
  },
  duration: {
    name: 'etcdguard_admission_duration_seconds',
    type: 'histogram',
    summary: 'Seconds from the arrival of a review to its answer, including any leadership transfer.',
    labels: { operation: OPERATIONS, decision: DECISIONS },
  },
  inFlight: {
    name: 'etcdguard_admission_requests_in_flight',
    type: 'gauge',
    summary: 'Reviews that are not answered yet.',
    labels: {},
  },
  etcdDuration: {
    name: 'etcdguard_etcd_request_duration_seconds',
    type: 'histogram',
    summary: 'Seconds that a request to an etcd member took, for all clusters together.',
    labels: { method: METHODS, outcome: ['ok', 'error', 'timeout'] },
  },
  handOffs: {
    name: 'etcdguard_handoffs_total',
    type: 'counter',
    summary:
      'Reviews that required a leadership transfer, by outcome: moved, failed, or refused (the quorum needs the member even as a follower). Dry runs are not counted.',
    absent: 'Absent while there is no EtcdGuard.',
    labels: { ...GUARD_LABELS, outcome: ['moved', 'failed', 'refused'] },
  },
  breakGlass: {
    name: 'etcdguard_break_glass_total',
    type: 'counter',
    summary:
      'Reviews of pods that were allowed without a check because of a break-glass annotation; dry runs are not counted.',
    absent: 'Absent while there is no EtcdGuard.',
    labels: GUARD_LABELS,
  },
  reservations: {
    name: 'etcdguard_reservations',
    type: 'gauge',
    summary: 'Pods whose deletion was allowed, but that still exist. Each counts as unavailable in quorum checks.',
    absent: ABSENT_UNTIL_CHECKED,
    labels: GUARD_LABELS,
    exportedBy: STATUS_REPLICA,
  },
  guardedPods: {
    name: 'etcdguard_guarded_pods',
    type: 'gauge',
    summary: 'Pods that the EtcdGuard selects.',
    absent: ABSENT_UNTIL_CHECKED,
    labels: GUARD_LABELS,
    exportedBy: STATUS_REPLICA,
  },
  membersLosingData: {
    name: 'etcdguard_members_losing_data',
    type: 'gauge',
    summary:
      'Pods that will lose their data when they terminate, because their PersistentVolumeClaim is being deleted, is lost or is gone.',
    absent: ABSENT_UNTIL_CHECKED,
    labels: GUARD_LABELS,
    exportedBy: STATUS_REPLICA,
  },
  volumesOfAnotherCluster: {
    name: 'etcdguard_volumes_of_another_cluster',
    type: 'gauge',
    summary: '1 if a pod has the data of another etcd cluster than the one with a quorum, else 0.',
    absent: ABSENT_UNTIL_CHECKED,
    labels: GUARD_LABELS,
    exportedBy: STATUS_REPLICA,
  },
  suspended: {
    name: 'etcdguard_suspended',
    type: 'gauge',
    summary: '1 while spec.suspend of the EtcdGuard allows deleting any of its pods, else 0.',
    absent: ABSENT_UNTIL_CHECKED,
    labels: GUARD_LABELS,
    exportedBy: STATUS_REPLICA,
  },
  inForce: {
    name: 'etcdguard_in_force',
    type: 'gauge',
    summary:
      '0 while the EtcdGuard allows deletions that it cannot verify, because it has never seen a quorum of its etcd cluster (policy.unknown AllowUntilSeen) or keeps only the data, else 1.',
    absent: ABSENT_UNTIL_CHECKED,
    labels: GUARD_LABELS,
    exportedBy: STATUS_REPLICA,
  },
  conditionNotTrue: {
    name: 'etcdguard_condition_not_true',
    type: 'gauge',
    summary:
      '1 for each condition of the EtcdGuard that is False or Unknown, also if the column REASON shows a more severe one.',
    absent: 'Absent for conditions that are True, and with EtcdGuards from files.',
    labels: { ...GUARD_LABELS, type: 'type of the condition', reason: 'reason of the condition' },
    exportedBy: STATUS_REPLICA,
  },
  unguardedPods: {
    name: 'etcdguard_unguarded_pods',
    type: 'gauge',
    summary:
      'Running pods with label app or app.kubernetes.io/name "etcd" that no EtcdGuard selects (in protected namespaces only), plus selected pods that show no sign of etcd. Pods of Jobs are not counted. Series with a reason label are a separate count: the etcd pods, in any namespace, that auto-protect does not protect.',
    absent: 'Absent for namespaces without such pods, and with EtcdGuards from files.',
    labels: {
      namespace: 'namespaces that have such pods',
      reason: 'why auto-protect leaves them out; absent otherwise',
    },
    exportedBy: STATUS_REPLICA,
  },
  voters: {
    name: 'etcdguard_cluster_voters',
    type: 'gauge',
    summary:
      'Voting members in the member list, by health as last seen. Learners are not counted. While no quorum reports a member list, the voters of the last known list count as unknown.',
    absent: ABSENT_UNLESS_ASKED,
    labels: { ...GUARD_LABELS, health: ['healthy', 'unhealthy', 'unknown'] },
    exportedBy: STATUS_REPLICA,
  },
  learnerInSync: {
    name: 'etcdguard_cluster_learner_in_sync',
    type: 'gauge',
    summary:
      '1 if the learner had caught up with the leader when last asked, 0 if it was behind or did not answer. A learner has no vote until it is promoted.',
    absent: 'Absent without a learner, and until the cluster has been checked.',
    labels: {
      ...GUARD_LABELS,
      member: "the learner's pod, or its id in etcd where no pod is known",
    },
    exportedBy: STATUS_REPLICA,
  },
  hasLeader: {
    name: 'etcdguard_cluster_has_leader',
    type: 'gauge',
    summary: '1 if a quorum of voters agreed on a leader when last asked, else 0.',
    absent: ABSENT_UNLESS_ASKED,
    labels: GUARD_LABELS,
    exportedBy: STATUS_REPLICA,
  },
  alarm: {
    name: 'etcdguard_cluster_alarm',
    type: 'gauge',
    summary:
      '1 if etcd had this alarm when last asked, for any member, even a removed one, else 0. etcd refuses writes until the alarm is disarmed.',
    absent:
      'Absent while no quorum gives a member list or etcd is checked by its metrics, and until the cluster has been checked.',
    labels: { ...GUARD_LABELS, alarm: ['NOSPACE', 'CORRUPT'] },
    exportedBy: STATUS_REPLICA,
  },
  leaderChanges: {
    name: 'etcdguard_cluster_leader_changes_total',
    type: 'counter',
    summary: 'Leader changes. Several changes between two checks count as one.',
    absent: 'Absent until the cluster has been checked. Stays on a replica that no longer writes the status.',
    labels: GUARD_LABELS,
    exportedBy: STATUS_REPLICA,
  },
  disruptionsAllowed: {
    name: 'etcdguard_cluster_disruptions_allowed',
    type: 'gauge',
    summary:
      'Healthy voters beyond the quorum when last asked, without those whose PVCs are being deleted; 0 while no leader is confirmed.',
    absent: ABSENT_UNLESS_ASKED,
    labels: GUARD_LABELS,
    exportedBy: STATUS_REPLICA,
  },
  statusWriter: {
    name: 'etcdguard_keeps_status',
    type: 'gauge',
    summary:
      '1 on the replica that checks the clusters, writes their status and exports the etcdguard_cluster metrics, else 0. With EtcdGuards from files always 1.',
    labels: {},
  },
  ready: {
    name: 'etcdguard_ready',
    type: 'gauge',
    summary: '1 if this replica is ready to answer reviews, as reported by /readyz, else 0.',
    labels: {},
  },
  certificateExpiry: {
    name: 'etcdguard_certificate_expiry_timestamp_seconds',
    type: 'gauge',
    summary: 'When the serving certificate expires, in seconds since the epoch.',
    absent: 'Absent until there is a certificate.',
    labels: {},
  },
  reloadFailures: {
    name: 'etcdguard_reload_failures_total',
    type: 'counter',
    summary:
      'New versions of files, or of the Secret with the certificate, that could not be used. The old version stays in use.',
    labels: { file: ['guards', 'certificate', 'access'] },
  },
  logLinesDropped: {
    name: 'etcdguard_log_lines_dropped_total',
    type: 'counter',
    summary: 'Log lines that were dropped because stdout was not read in time.',
    labels: {},
  },
  buildInfo: {
    name: 'etcdguard_build_info',
    type: 'gauge',
    summary: 'Always 1; the labels are the versions of etcd-guard and Node.',
    labels: { version: 'version of etcd-guard', node: 'version of Node' },
  },
} as const satisfies Readonly<Record<string, MetricDescription>>;

/** Returns the text of `# HELP`. */
export function formatMetricHelp({ summary, absent, exportedBy }: MetricDescription): string {
  const origin = exportedBy === undefined ? undefined : `From ${exportedBy}.`;
  return [summary, absent, origin].filter((sentence) => sentence !== undefined).join(' ');
}

/**
 * Lists the label sets of all series of a metric. Labels without a fixed list of values take their
 * value from `fixedValues`.
 */
export function listSeries(
  { labels }: MetricDescription,
  fixedValues: Readonly<Record<string, string>> = {},
): readonly Readonly<Record<string, string>>[] {
  let series = [{}];
  for (const [label, allowedValues] of Object.entries(labels)) {
    const values = typeof allowedValues === 'string' ? [fixedValues[label] ?? ''] : allowedValues;
    series = series.flatMap((labelSet) => values.map((value) => ({ ...labelSet, [label]: value })));
  }
  return series;
}
