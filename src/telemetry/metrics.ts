import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from 'prom-client';
import { countAllowedDisruptions, listAlarms, type ClusterView } from '../decision/cluster-view.ts';
import type { Guard, Operation, Reason } from '../decision/situation.ts';
import type { EtcdMethod, EtcdRequestObserver } from '../etcd/types.ts';
import { measureEventLoopLag } from './event-loop-lag.ts';
import { buildExposition, type Exposition } from './exposition.ts';
import {
  BUCKETS,
  formatMetricHelp,
  METRICS,
  OPERATIONS,
  listSeries,
  type MetricDescription,
} from './metric-definitions.ts';

/** The namespace and name of a guard. */
type GuardRef = Pick<Guard, 'namespace' | 'name'>;

/** The metric labels that identify a guard. */
type GuardLabels = typeof NO_GUARD;

/** One answered review. */
export interface AdmissionRecord {
  readonly operation: Operation;
  readonly decision: 'allow' | 'deny' | 'error';
  readonly reason: Reason | 'InternalError' | 'Busy';
  readonly guard: GuardRef | null;
  readonly dryRun: boolean;
  readonly seconds: number;
}

/** The outcome of a hand-off. `refused` means that the request was eligible for a hand-off, but none was attempted. */
export type HandOffOutcome = (typeof METRICS.handOffs.labels.outcome)[number];

/** What a request in audit mode was for, or `ExclusiveLock` if a lock would deny it. */
export type AuditedKind = (typeof METRICS.auditedDenials.labels.kind)[number];

const DAY_MS = 86_400_000;
/** How long a deleted guard's counters are kept, so that every Prometheus scrapes their final values. */
const KEPT_AFTER_REMOVAL_MS = 3_600_000;
/** Default metrics that promtool rejects, because they are gauges that end in _total. */
const MISNAMED_DEFAULT_METRICS = [
  'nodejs_active_handles_total',
  'nodejs_active_requests_total',
  'nodejs_active_resources_total',
];

/** The values of the gauges of one guard. */
export interface GuardGauges extends GuardRef {
  readonly reservations: number;
  readonly pods: number;
  readonly suspended: boolean;
  /** False while unverifiable deletions are allowed because no quorum of this etcd has ever been seen. */
  readonly inForce: boolean;
  /** The number of pods that will lose their data because their claim is terminating, lost or removed. */
  readonly podsLosingData: number;
  readonly hasVolumesOfAnotherCluster: boolean;
  readonly conditionsNotTrue: readonly { readonly type: string; readonly reason: string }[];
}

/** The last observed state of an etcd cluster. */
interface ClusterGauges extends Pick<ClusterView, 'members'> {
  readonly labels: GuardLabels;
  /**
   * The number of voters whose health is reported as `unknown`. It is 0 while a quorum agrees on a member list.
   * Otherwise it is the number of voters in the last agreed list.
   */
  readonly unknownVoters: number;
  readonly disruptionsAllowed: number;
  readonly hasLeader: boolean;
  /** The active alarms, or null if they are unknown because no member list is agreed on. */
  readonly alarms: readonly string[] | null;
  /** The id of the last confirmed leader, or null if there has been none. */
  readonly leader: string | null;
  /** The number of voters in the last agreed member list, or null if there has been none. */
  readonly lastAgreedVoters: number | null;
}

const NO_PREVIOUS_OBSERVATION = { leader: null, lastAgreedVoters: null };

/** Records and exposes the metrics defined in METRICS. */
export class Metrics implements EtcdRequestObserver {
  readonly #registry = new Registry();
  readonly #metrics: MetricsFor<typeof METRICS>;
  /** The counters that have a `guard` label. */
  readonly #guardCounters: Counter<'namespace' | 'guard'>[] = [];
  /** Callbacks that update metrics before each scrape. */
  readonly #beforeScrape: (() => void | Promise<void>)[] = [];
  readonly #guardInitializers: ((labels: GuardLabels) => void)[] = [];
  readonly #monotonicMs: () => number;
  /** The last observed cluster state, by guard key (`namespace/name`). */
  readonly #clusters = new Map<string, ClusterGauges>();
  /** The time of removal of each deleted guard whose counters are still kept, by guard key. */
  readonly #removedAtMs = new Map<string, number>();

  constructor(version: string, monotonicMs: () => number = () => performance.now()) {
    this.#monotonicMs = monotonicMs;
    this.#metrics = this.add(METRICS);
    // `measureEventLoopLag` replaces prom-client's event loop gauges, so let prom-client sample only once a day.
    collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision: DAY_MS });
    for (const name of MISNAMED_DEFAULT_METRICS) this.#registry.removeSingleMetric(name);
    this.#beforeScrape.push(
      measureEventLoopLag(this.#registry),
      () => this.#dropCountersOfDeletedGuards(),
      () => this.#updateClusterGauges(),
      () => this.#updateAlarmGauge(),
    );
    this.#metrics.buildInfo.set({ version, node: process.version }, 1);
    // A value of zero would look like a certificate that expired in 1970.
    this.#metrics.certificateExpiry.remove();
    this.#initializeSeries();
  }

  /** Registers the described metrics and returns them, typed with their label names. */
  add<const D extends MetricDescriptions>(descriptions: D): MetricsFor<D>;
  add(descriptions: MetricDescriptions): MetricsFor<MetricDescriptions> {
    const entries = Object.entries(descriptions).map(([key, description]) => {
      const { name, type, labels } = description;
      const help = formatMetricHelp(description);
      const options = { name, help, labelNames: Object.keys(labels), registers: [this.#registry] };
      if (type === 'histogram') {
        return [key, new Histogram({ ...options, buckets: BUCKETS })] as const;
      }
      if (type === 'gauge') return [key, new Gauge(options)] as const;
      const counter = new Counter(options);
      if ('guard' in labels) this.#guardCounters.push(counter);
      return [key, counter] as const;
    });
    return Object.fromEntries(entries);
  }

  /** Registers a callback that runs before each scrape. */
  onScrape(update: () => void): void {
    this.#beforeScrape.push(update);
  }

  /** Registers a callback that initializes an add-on's series for each guard that is added later. */
  onGuardAdded(initialize: (labels: GuardLabels) => void): void {
    this.#guardInitializers.push(initialize);
  }

  /** Renders the response of `/metrics` for this Accept header. */
  async renderExposition(accept: string): Promise<Exposition> {
    for (const update of this.#beforeScrape) await update();
    return buildExposition(accept, await this.#registry.metrics());
  }

  /** Sets the per-guard gauges from `rows` at each scrape. */
  collectGuardGauges(rows: () => Iterable<GuardGauges>): void {
    const { reservations, guardedPods, suspended, inForce, membersLosingData, volumesOfAnotherCluster } = this.#metrics;
    const { conditionNotTrue } = this.#metrics;
    const gauges = [reservations, guardedPods, suspended, inForce, membersLosingData, volumesOfAnotherCluster];
    this.#beforeScrape.push(() => {
      for (const gauge of [...gauges, conditionNotTrue]) gauge.reset();
      for (const row of rows()) {
        const labels = getGuardLabels(row);
        reservations.set(labels, row.reservations);
        guardedPods.set(labels, row.pods);
        suspended.set(labels, row.suspended ? 1 : 0);
        inForce.set(labels, row.inForce ? 1 : 0);
        membersLosingData.set(labels, row.podsLosingData);
        volumesOfAnotherCluster.set(labels, row.hasVolumesOfAnotherCluster ? 1 : 0);
        for (const { type, reason } of row.conditionsNotTrue) conditionNotTrue.set({ ...labels, type, reason }, 1);
      }
    });
  }

  /** Adds these counts to the gauge of unguarded etcd pods at each scrape. Several sources may be registered. */
  collectUnguardedPods(pods: () => Iterable<readonly [namespace: string, pods: number, reason?: string]>): void {
    const { unguardedPods } = this.#metrics;
    // The reset must run before all sources add their counts.
    this.#beforeScrape.unshift(() => unguardedPods.reset());
    this.#beforeScrape.push(() => {
      for (const [namespace, count, reason] of pods()) {
        unguardedPods.inc({ namespace, ...(reason !== undefined && { reason }) }, count);
      }
    });
  }

  /** Sets the readiness gauge from `ready` at each scrape. */
  collectReadiness(ready: () => boolean): void {
    this.#beforeScrape.push(() => this.#metrics.ready.set(ready() ? 1 : 0));
  }

  /** Initializes a guard's series to zero, so that its first denial shows as an increase. */
  addGuard(guard: GuardRef): void {
    this.#removedAtMs.delete(getGuardKey(guard));
    const labels = getGuardLabels(guard);
    const { denials, requests, handOffs, breakGlass } = this.#metrics;
    for (const series of listSeries(METRICS.denials, labels)) denials.inc(series, 0);
    for (const series of listSeries(METRICS.handOffs, labels)) handOffs.inc(series, 0);
    breakGlass.inc(labels, 0);
    for (const initialize of this.#guardInitializers) initialize(labels);
    for (const operation of OPERATIONS) {
      for (const decision of ['allow', 'deny']) {
        const requestLabels = { operation, decision, reason: 'Unverifiable', ...labels };
        requests.inc({ ...requestLabels, dry_run: 'false' }, 0);
      }
    }
  }

  /** Drops a deleted guard's cluster gauges now, and its counters an hour later. */
  removeGuard(guard: GuardRef): void {
    this.#clusters.delete(getGuardKey(guard));
    this.#removedAtMs.set(getGuardKey(guard), this.#monotonicMs());
  }

  /** Drops all cluster gauges, because another replica now exports them. */
  forgetClusters(): void {
    this.#clusters.clear();
  }

  /** Records whether this replica is the one that writes the status of EtcdGuards. */
  setStatusWriter(isWriter: boolean): void {
    this.#metrics.statusWriter.set(isWriter ? 1 : 0);
  }

  setAuditMode(isOn: boolean): void {
    this.#metrics.auditMode.set(isOn ? 1 : 0);
  }

  recordAuditedDenial(labels: GuardLabels & { readonly kind: AuditedKind; readonly reason: string }): void {
    this.#metrics.auditedDenials.inc(labels);
  }

  recordReviewStarted(): void {
    this.#metrics.inFlight.inc();
  }

  recordReviewEnded({ operation, decision, reason, dryRun, ...record }: AdmissionRecord): void {
    const { inFlight, duration, requests, denials, breakGlass } = this.#metrics;
    const guard = getGuardLabels(record.guard);
    inFlight.dec();
    duration.observe({ operation, decision }, record.seconds);
    requests.inc({ operation, decision, reason, ...guard, dry_run: `${dryRun}` });
    if (dryRun) return;
    if (decision === 'deny') denials.inc({ operation, reason, ...guard });
    if (reason === 'BreakGlass') breakGlass.inc(guard);
  }

  /** Counts a request that was rejected before review, for example as not JSON, too large or too slow. */
  recordBadRequest(): void {
    this.#metrics.requests.inc(BAD_REQUEST);
  }

  recordHandOff(guard: GuardRef | null, outcome: HandOffOutcome): void {
    this.#metrics.handOffs.inc({ ...getGuardLabels(guard), outcome });
  }

  observeEtcdRequest(
    method: EtcdMethod,
    outcome: (typeof METRICS.etcdDuration.labels.outcome)[number],
    seconds: number,
  ): void {
    this.#metrics.etcdDuration.observe({ method, outcome }, seconds);
  }

  /**
   * Records the observed state of a guard's etcd cluster. `lastKnownVoters` is the number of voters in the last agreed
   * member list, or null if that is unknown. It defaults to the number that this replica last saw.
   */
  recordCluster(guard: GuardRef, view: ClusterView, lastKnownVoters?: number | null): void {
    const labels = getGuardLabels(guard);
    const before = this.#clusters.get(getGuardKey(guard)) ?? NO_PREVIOUS_OBSERVATION;
    const leader = view.leader.kind === 'confirmed' ? view.leader.id : null;
    this.#metrics.leaderChanges.inc(labels, countLeaderChange(before.leader, leader));
    const isAgreed = view.memberListState === 'agreed';
    const lastAgreedVoters = isAgreed ? view.voters : before.lastAgreedVoters;
    this.#clusters.set(getGuardKey(guard), {
      labels,
      members: view.members,
      unknownVoters: isAgreed ? 0 : ((lastKnownVoters === undefined ? lastAgreedVoters : lastKnownVoters) ?? 0),
      disruptionsAllowed: countAllowedDisruptions(view),
      hasLeader: leader !== null,
      alarms: isAgreed && view.fromMetrics === undefined ? listAlarms(view) : null,
      leader: leader ?? before.leader,
      lastAgreedVoters,
    });
  }

  #updateClusterGauges(): void {
    const { voters, learnerInSync, hasLeader, disruptionsAllowed } = this.#metrics;
    for (const gauge of [voters, learnerInSync, hasLeader, disruptionsAllowed]) gauge.reset();
    for (const { labels, members, unknownVoters, ...gauges } of this.#clusters.values()) {
      for (const health of METRICS.voters.labels.health) {
        voters.set({ ...labels, health }, health === 'unknown' ? unknownVoters : 0);
      }
      for (const { pods, id, learner, health } of members) {
        const member = pods[0] ?? id;
        if (learner) learnerInSync.set({ ...labels, member }, health === 'Healthy' ? 1 : 0);
        else voters.inc({ ...labels, health: health.toLowerCase() });
      }
      hasLeader.set(labels, gauges.hasLeader ? 1 : 0);
      disruptionsAllowed.set(labels, gauges.disruptionsAllowed);
    }
  }

  #updateAlarmGauge(): void {
    const { alarm: gauge } = this.#metrics;
    gauge.reset();
    for (const { labels, alarms } of this.#clusters.values()) {
      if (alarms === null) continue;
      for (const alarm of METRICS.alarm.labels.alarm) {
        gauge.set({ ...labels, alarm }, alarms.includes(alarm) ? 1 : 0);
      }
    }
  }

  setCertificateExpiry(time: Date): void {
    this.#metrics.certificateExpiry.set(time.getTime() / 1000);
  }

  recordReloadFailure(file: (typeof METRICS.reloadFailures.labels.file)[number]): void {
    this.#metrics.reloadFailures.inc({ file });
  }

  recordDroppedLogLines(lines: number): void {
    this.#metrics.logLinesDropped.inc(lines);
  }

  /** Initializes the series that belong to no guard to zero, so that their first event shows as an increase. */
  #initializeSeries(): void {
    const { requests, duration, etcdDuration, reloadFailures } = this.#metrics;
    for (const series of listSeries(METRICS.duration)) duration.zero(series);
    for (const series of listSeries(METRICS.etcdDuration)) etcdDuration.zero(series);
    for (const series of listSeries(METRICS.reloadFailures)) reloadFailures.inc(series, 0);
    const noGuardLabels = { ...NO_GUARD, dry_run: 'false' };
    for (const operation of OPERATIONS) {
      requests.inc({ ...noGuardLabels, operation, decision: 'allow', reason: 'NotGuarded' }, 0);
      requests.inc({ ...noGuardLabels, operation, decision: 'error', reason: 'InternalError' }, 0);
      requests.inc({ ...noGuardLabels, operation, decision: 'error', reason: 'Busy' }, 0);
    }
    requests.inc(BAD_REQUEST, 0);
  }

  /**
   * Removes the counters of guards deleted over an hour ago. With short-lived namespaces they would pile up
   * forever.
   */
  async #dropCountersOfDeletedGuards(): Promise<void> {
    const cutoffMs = this.#monotonicMs() - KEPT_AFTER_REMOVAL_MS;
    const expiredKeys = new Set([...this.#removedAtMs].filter(([, time]) => time <= cutoffMs).map(([key]) => key));
    if (expiredKeys.size === 0) return;
    for (const key of expiredKeys) this.#removedAtMs.delete(key);
    for (const counter of this.#guardCounters) {
      for (const { labels } of (await counter.get()).values) {
        if (expiredKeys.has(`${labels.namespace}/${labels.guard}`)) counter.remove(labels);
      }
    }
  }
}

type MetricDescriptions = Readonly<Record<string, MetricDescription>>;

interface MetricTypes<Label extends string> {
  readonly counter: Counter<Label>;
  readonly gauge: Gauge<Label>;
  readonly histogram: Histogram<Label>;
}

/** The prom-client metric for each description, typed with its label names. */
export type MetricsFor<D extends MetricDescriptions> = {
  readonly [Name in keyof D]: MetricTypes<keyof D[Name]['labels'] & string>[D[Name]['type']];
};

/** The label values for a request that involves no EtcdGuard. */
const NO_GUARD = { namespace: '', guard: '' };
const BAD_REQUEST = {
  ...NO_GUARD,
  operation: '',
  decision: 'error',
  reason: 'BadRequest',
  dry_run: 'false',
};

/** Returns the label values that identify a guard. */
export function getGuardLabels(guard: GuardRef | null): GuardLabels {
  return guard === null ? NO_GUARD : { namespace: guard.namespace, guard: guard.name };
}

function getGuardKey({ namespace, name }: GuardRef): string {
  return `${namespace}/${name}`;
}

/** Returns 1 if both leaders are known and differ, otherwise 0. */
function countLeaderChange(before: string | null, current: string | null): 0 | 1 {
  return before !== null && current !== null && current !== before ? 1 : 0;
}
