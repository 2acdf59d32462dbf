import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from 'prom-client';
import { disruptionsAllowed, type ClusterView } from '../decision/cluster-view.ts';
import { REASONS, type Guard, type Operation, type Reason } from '../decision/situation.ts';
import type { EtcdMethod, EtcdRequestObserver } from '../etcd/port.ts';
import { measureEventLoopLag } from './event-loop-lag.ts';
import { expositionFor, type Exposition } from './exposition.ts';
import {
  BUCKETS,
  helpOf,
  METRICS,
  OPERATIONS,
  seriesOf,
  type MetricDescription,
} from './metric-definitions.ts';

/** The namespace and name of a guard. */
type Named = Pick<Guard, 'namespace' | 'name'>;

/** One answered review. */
interface AdmissionRecord {
  readonly operation: Operation;
  readonly decision: 'allow' | 'deny' | 'error';
  readonly reason: Reason | 'InternalError';
  readonly guard: Named | null;
  readonly dryRun: boolean;
  readonly seconds: number;
}

/** The outcome of a leadership hand-off that the caller was entitled to. */
export type HandOffOutcome = (typeof METRICS.handOffs.labels.outcome)[number];

const DAY_MS = 86_400_000;
/** How long a deleted guard's counters are kept, so that every Prometheus scrapes their final values. */
const KEPT_AFTER_REMOVAL_MS = 3_600_000;
/** Default metrics that promtool rejects, because they are gauges that end in _total. */
const MISNAMED = [
  'nodejs_active_handles_total',
  'nodejs_active_requests_total',
  'nodejs_active_resources_total',
];

export interface GuardRow extends Named {
  readonly reservations: number;
  readonly pods: number;
  readonly suspended: boolean;
  /** False while the guard allows unverifiable deletions because it has never seen a quorum of its etcd. */
  readonly inForce: boolean;
  /** The number of pods that will lose their data because their claim is terminating, lost or removed. */
  readonly losing: number;
}

/** The last observed state of an etcd cluster. */
interface ClusterGauges extends Pick<ClusterView, 'members'> {
  readonly labels: typeof NO_GUARD;
  /** While no member list is agreed on, the number of voters in the last agreed list; otherwise 0. */
  readonly former: number;
  readonly disruptionsAllowed: number;
  readonly hasLeader: boolean;
  /** The id of the last confirmed leader, or null if there has been none. */
  readonly leader: string | null;
  /** The number of voters in the last agreed member list, or null if there has been none. */
  readonly listed: number | null;
}

const UNSEEN = { leader: null, listed: null };

/** Records and exposes the metrics defined in METRICS. */
export class Metrics implements EtcdRequestObserver {
  readonly #registry = new Registry();
  readonly #metrics: MetricsOf<typeof METRICS>;
  /** The counters that have a `guard` label. */
  readonly #countersOfGuards: Counter<'namespace' | 'guard'>[] = [];
  /** Callbacks that update metrics before each scrape. */
  readonly #beforeScrape: (() => void | Promise<void>)[] = [];
  readonly #monotonicMs: () => number;
  /** The last observed cluster state, by guard key. */
  readonly #seen = new Map<string, ClusterGauges>();
  /** When each deleted guard was removed, as long as its counters are kept. */
  readonly #removed = new Map<string, number>();

  constructor(version: string, monotonicMs: () => number = () => performance.now()) {
    this.#monotonicMs = monotonicMs;
    this.#metrics = this.add(METRICS);
    // We replace prom-client's event loop gauges, so make its own sampling as rare as possible.
    collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision: DAY_MS });
    for (const name of MISNAMED) this.#registry.removeSingleMetric(name);
    this.#beforeScrape.push(
      measureEventLoopLag(this.#registry),
      () => this.#forgetRemoved(),
      () => this.#showClusters(),
    );
    this.#metrics.buildInfo.set({ version, node: process.version }, 1);
    // A value of zero would look like a certificate that expired in 1970.
    this.#metrics.certificateExpiry.remove();
    this.#createKnownSeries();
  }

  /** Registers the described metrics and returns them, typed with their label names. */
  add<const D extends MetricDescriptions>(described: D): MetricsOf<D>;
  add(described: MetricDescriptions): MetricsOf<MetricDescriptions> {
    const all = Object.entries(described).map(([key, description]) => {
      const { name, type, labels } = description;
      const help = helpOf(description);
      const options = { name, help, labelNames: Object.keys(labels), registers: [this.#registry] };
      if (type === 'histogram') {
        return [key, new Histogram({ ...options, buckets: BUCKETS })] as const;
      }
      if (type === 'gauge') return [key, new Gauge(options)] as const;
      const counter = new Counter(options);
      if ('guard' in labels) this.#countersOfGuards.push(counter);
      return [key, counter] as const;
    });
    return Object.fromEntries(all);
  }

  /** Registers a callback that runs before each scrape. */
  atScrape(update: () => void): void {
    this.#beforeScrape.push(update);
  }

  /** Renders the response of `/metrics` for this Accept header. */
  async exposition(accept: string): Promise<Exposition> {
    for (const update of this.#beforeScrape) await update();
    return expositionFor(accept, await this.#registry.metrics());
  }

  /** Sets the per-guard gauges from `rows` at each scrape. */
  readAtScrape(rows: () => Iterable<GuardRow>): void {
    const { reservations, guardedPods, suspended, inForce, losing } = this.#metrics;
    this.#beforeScrape.push(() => {
      for (const gauge of [reservations, guardedPods, suspended, inForce, losing]) gauge.reset();
      for (const row of rows()) {
        const labels = labelsOf(row);
        reservations.set(labels, row.reservations);
        guardedPods.set(labels, row.pods);
        suspended.set(labels, row.suspended ? 1 : 0);
        inForce.set(labels, row.inForce ? 1 : 0);
        losing.set(labels, row.losing);
      }
    });
  }

  /** Adds to the gauge of unguarded etcd pods at each scrape. Several sources may be registered. */
  unguardedAtScrape(
    pods: () => Iterable<readonly [namespace: string, pods: number, reason?: string]>,
  ): void {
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
  readyAtScrape(ready: () => boolean): void {
    this.#beforeScrape.push(() => this.#metrics.ready.set(ready() ? 1 : 0));
  }

  /** Creates a guard's series at zero, so that its first denial shows as an increase. */
  addGuard(guard: Named): void {
    this.#removed.delete(keyOf(guard));
    const labels = labelsOf(guard);
    const { denials, requests, handOffs, breakGlass } = this.#metrics;
    for (const one of seriesOf(METRICS.denials, labels)) denials.inc(one, 0);
    for (const one of seriesOf(METRICS.handOffs, labels)) handOffs.inc(one, 0);
    breakGlass.inc(labels, 0);
    for (const operation of OPERATIONS) {
      for (const decision of ['allow', 'deny']) {
        const answer = { operation, decision, reason: 'Unverifiable', ...labels };
        requests.inc({ ...answer, dry_run: 'false' }, 0);
      }
    }
  }

  /** Drops a deleted guard's cluster gauges now, and its counters an hour later. */
  removeGuard(guard: Named): void {
    this.#seen.delete(keyOf(guard));
    this.#removed.set(keyOf(guard), this.#monotonicMs());
  }

  /** Drops all cluster gauges, because another replica now exports them. */
  forgetClusters(): void {
    this.#seen.clear();
  }

  /** Records whether this replica is the one that maintains the status of guards. */
  keepsStatus(keeps: boolean): void {
    this.#metrics.keepsStatus.set(keeps ? 1 : 0);
  }

  reviewStarted(): void {
    this.#metrics.inFlight.inc();
  }

  reviewEnded({ operation, decision, reason, dryRun, ...record }: AdmissionRecord): void {
    const { inFlight, duration, requests, denials, breakGlass } = this.#metrics;
    const guard = labelsOf(record.guard);
    inFlight.dec();
    duration.observe({ operation, decision }, record.seconds);
    requests.inc({ operation, decision, reason, ...guard, dry_run: `${dryRun}` });
    if (dryRun) return;
    if (decision === 'deny') denials.inc({ operation, reason, ...guard });
    if (reason === 'BreakGlass') breakGlass.inc(guard);
  }

  /** Counts a request that was rejected before review, for example as not JSON, too large or too slow. */
  badRequest(): void {
    this.#metrics.requests.inc(BAD_REQUEST);
  }

  handOff(guard: Named | null, outcome: HandOffOutcome): void {
    this.#metrics.handOffs.inc({ ...labelsOf(guard), outcome });
  }

  etcdRequest(
    method: EtcdMethod,
    outcome: (typeof METRICS.etcdDuration.labels.outcome)[number],
    seconds: number,
  ): void {
    this.#metrics.etcdDuration.observe({ method, outcome }, seconds);
  }

  /**
   * Records a cluster view. `lastKnown` is the number of voters in the last agreed member list; it defaults to
   * the number that this replica last saw.
   */
  cluster(guard: Named, view: ClusterView, lastKnown?: number | null): void {
    const labels = labelsOf(guard);
    const before = this.#seen.get(keyOf(guard)) ?? UNSEEN;
    const leader = view.leader.kind === 'confirmed' ? view.leader.id : null;
    this.#metrics.leaderChanges.inc(labels, changes(before.leader, leader));
    const isAgreed = view.list === 'agreed';
    const listed = isAgreed ? view.voters : before.listed;
    this.#seen.set(keyOf(guard), {
      labels,
      members: view.members,
      former: isAgreed ? 0 : ((lastKnown === undefined ? listed : lastKnown) ?? 0),
      disruptionsAllowed: disruptionsAllowed(view),
      hasLeader: leader !== null,
      leader: leader ?? before.leader,
      listed,
    });
  }

  #showClusters(): void {
    const { voters, learnerInSync, hasLeader, disruptionsAllowed: allowed } = this.#metrics;
    for (const gauge of [voters, learnerInSync, hasLeader, allowed]) gauge.reset();
    for (const { labels, members, former, ...seen } of this.#seen.values()) {
      for (const health of METRICS.voters.labels.health) {
        voters.set({ ...labels, health }, health === 'unknown' ? former : 0);
      }
      for (const { pods, id, learner, health } of members) {
        const member = pods[0] ?? id;
        if (learner) learnerInSync.set({ ...labels, member }, health === 'Healthy' ? 1 : 0);
        else voters.inc({ ...labels, health: health.toLowerCase() });
      }
      hasLeader.set(labels, seen.hasLeader ? 1 : 0);
      allowed.set(labels, seen.disruptionsAllowed);
    }
  }

  certificateExpires(at: Date): void {
    this.#metrics.certificateExpiry.set(at.getTime() / 1000);
  }

  reloadFailed(file: (typeof METRICS.reloadFailures.labels.file)[number]): void {
    this.#metrics.reloadFailures.inc({ file });
  }

  logLinesDropped(lines: number): void {
    this.#metrics.logLinesDropped.inc(lines);
  }

  #createKnownSeries(): void {
    const { requests, duration, etcdDuration, reloadFailures } = this.#metrics;
    for (const one of seriesOf(METRICS.duration)) duration.zero(one);
    for (const one of seriesOf(METRICS.etcdDuration)) etcdDuration.zero(one);
    for (const one of seriesOf(METRICS.reloadFailures)) reloadFailures.inc(one, 0);
    const none = { ...NO_GUARD, dry_run: 'false' };
    for (const operation of OPERATIONS) {
      requests.inc({ ...none, operation, decision: 'allow', reason: REASONS[0] }, 0);
      requests.inc({ ...none, operation, decision: 'error', reason: 'InternalError' }, 0);
    }
    requests.inc(BAD_REQUEST, 0);
  }

  /**
   * Removes the counters of guards deleted over an hour ago. With short-lived namespaces they would pile up
   * forever.
   */
  async #forgetRemoved(): Promise<void> {
    const over = this.#monotonicMs() - KEPT_AFTER_REMOVAL_MS;
    const forgotten = new Set(
      [...this.#removed].filter(([, at]) => at <= over).map(([key]) => key),
    );
    if (forgotten.size === 0) return;
    for (const key of forgotten) this.#removed.delete(key);
    for (const counter of this.#countersOfGuards) {
      for (const { labels } of (await counter.get()).values) {
        if (forgotten.has(`${labels.namespace}/${labels.guard}`)) counter.remove(labels);
      }
    }
  }
}

type MetricDescriptions = Readonly<Record<string, MetricDescription>>;

interface Kinds<Label extends string> {
  readonly counter: Counter<Label>;
  readonly gauge: Gauge<Label>;
  readonly histogram: Histogram<Label>;
}

/** The prom-client metric for each description, typed with its label names. */
export type MetricsOf<D extends MetricDescriptions> = {
  readonly [Name in keyof D]: Kinds<keyof D[Name]['labels'] & string>[D[Name]['type']];
};

const NO_GUARD = { namespace: '', guard: '' };
const BAD_REQUEST = {
  ...NO_GUARD,
  operation: '',
  decision: 'error',
  reason: 'BadRequest',
  dry_run: 'false',
};

/** Returns the label values that identify a guard. */
export function labelsOf(guard: Named | null): typeof NO_GUARD {
  return guard === null ? NO_GUARD : { namespace: guard.namespace, guard: guard.name };
}

function keyOf({ namespace, name }: Named): string {
  return `${namespace}/${name}`;
}

/** Returns 1 if both leaders are known and differ, otherwise 0. */
function changes(before: string | null, now: string | null): 0 | 1 {
  return before !== null && now !== null && now !== before ? 1 : 0;
}
