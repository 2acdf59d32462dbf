import {
  CONNECTION_TIMEOUT,
  isActive,
  SeededRandom,
  isReady,
  SimulatedCluster,
  STALLED_GROUP,
  type Member,
} from './simulated-cluster.ts';
import {
  SimulatedGuard,
  DEFAULT_SURROUNDINGS,
  FULL_DESIGN,
  type Ask,
  type Design,
  type LedgerEntry,
  type Permit,
  type Surroundings,
  type SharedState,
} from './simulated-guard.ts';
import type { Steps } from './simulated-metrics.ts';

/** The result of a run. */
export interface Outcome {
  readonly permits: number;
  readonly refusals: number;
  readonly handOffs: number;
  /** Leaders that have transferred leadership on SIGTERM, and those whose pods ended while they led. */
  readonly transfers: number;
  readonly endedLeaders: number;
  readonly resumed: number;
  readonly renewed: number;
  /** Pods that went with their data only because etcd had stopped. */
  readonly collected: number;
  /** Pods that went without a quorum of others, because they had never started. */
  readonly unstarted: number;
  /** Pods that were let go from a lost node while no member led. */
  readonly freed: number;
  /** Pods that were let go from a lost node, without an answer, beside a second cluster. */
  readonly moved: number;
  /** Pods that were let go while they wrongly claimed to lead, and others while the leader was reserved. */
  readonly deposed: number;
  readonly besideReservedLeader: number;
  readonly reasons: ReadonlyMap<string, number>;
}

/** How many things happen in one run. */
const EVENTS = 500;
const CONCURRENT = 4;

/** The design was broken; says how, and by what history. */
export class BrokenError extends Error {
  override readonly name = 'BrokenError';
}

/**
 * A cluster, two guards and their users, for a while. Throws a BrokenError as soon as
 *
 * - a permitted deletion takes the member that leads in truth, unless the cluster itself elected it
 *   after the guard had seen, by its last read, that it did not lead, or it is on a lost node, or it is evicted and
 *   etcd is asked by its metrics; or
 * - a permit leaves fewer than a quorum of voters, where all count but those with a permit that may
 *   still be used or has been and is not made good yet, and those that have been of no use since
 *   before the guard began to ask. What breaks later than that no guard can foresee; or
 * - a permit leaves voters that can't elect a leader, over links that were cut well before the guard began to ask; or
 * - a dead member may go with its data, though fewer than a quorum of the others have been seen with
 *   theirs since the guard began to ask, and its pod had started before the request.
 *   Under `shutdown: Allow` the garbage collector may take it,
 *   unless the pod itself, or another that is Ready or within reach, has run during the whole review; or
 * - a member goes unjudged, though some guard has seen a quorum, unless it keeps its data, downtime is
 *   accepted, and it is the only member, or is beside a second cluster and has answered or can take its data from a
 *   lost node; or
 * - a pod leaves a lost node, though all through the review another member has followed a leader, and has been
 *   within reach; or
 * - a pod without an address goes as down, though all through the review the quorum has needed its member, and another
 *   member has followed a leader and has been within reach; or
 * - leadership is handed to a member whose disk has stalled since before the guard began to ask; or
 * - a member goes unchecked, though its StatefulSet has had replicas ever since it was asked for.
 */
export function simulate(
  seed: number,
  design: Design = FULL_DESIGN,
  surroundings: Surroundings = DEFAULT_SURROUNDINGS,
): Outcome {
  const { done, value } = new Simulation(seed, design, surroundings).run().next();
  if (done !== true) throw new Error('a run by metrics needs simulateAsync');
  return value;
}

/** Like `simulate`, for surroundings with `metrics`, whose client is asynchronous. */
export async function simulateAsync(seed: number, design: Design, surroundings: Surroundings): Promise<Outcome> {
  const run = new Simulation(seed, design, surroundings).run();
  for (;;) {
    const { done, value } = run.next();
    if (done === true) return value;
    await value;
  }
}

interface Pending {
  readonly permit: Permit;
  readonly untilMs: number;
}

interface Running {
  readonly ask: Ask;
  readonly steps: Steps<Permit | null>;
  /** Members that have shown, ever since the request, that etcd has not stopped. */
  witnesses: readonly Member[];
}

class Simulation {
  readonly #random: SeededRandom;
  readonly #cluster: SimulatedCluster;
  readonly #shared: SharedState;
  readonly #history: string[] = [];
  readonly #reasons = new Map<string, number>();
  #running: readonly Running[] = [];
  #pending: readonly Pending[] = [];
  /** Pods that were taken by a permit, until their member is back. */
  readonly #taken = new Set<number>();
  #refusals = 0;
  #collected = 0;
  #unstarted = 0;
  #freed = 0;
  #moved = 0;
  #deposed = 0;
  #besideReservedLeader = 0;
  #transfers = 0;
  #endedLeaders = 0;
  /** What a review waits for before the next event. */
  readonly #awaited: Promise<unknown>[] = [];
  /** Uids of the pods whose status has shown their container down at some time. */
  readonly #everDown = new Set<string | null>();
  /** When each pod that was made anew first ran, by uid. Infinity until then. */
  readonly #firstRunMs = new Map<string | null, number>();
  /** When each pod was last let go whatever the ledger had; kept in runs with shutdowns. */
  readonly #regardlessMs = new Map<string, number>();

  constructor(seed: number, design: Design, surroundings: Surroundings) {
    this.#random = new SeededRandom(seed);
    this.#cluster = new SimulatedCluster(surroundings.heldLeaders ? 5 : this.#random.pick([1, 2, 3, 3, 3, 4, 5, 5]));
    const cutOff = surroundings.neverSawQuorum ? this.#cluster.members.map(({ index }) => index) : [];
    this.#shared = {
      cluster: this.#cluster,
      random: this.#random,
      design,
      surroundings,
      nowMs: 0,
      resumed: 0,
      renewed: 0,
      entries: [],
      version: 0,
      atZeroUntilMs: 0,
      quorumSeen: surroundings.neverSawQuorum !== true,
      cutOff: [new Set(cutOff), new Set(cutOff)],
      containersDown: new Set(),
      shownUnstarted: new Set(),
      unreported: new Set(),
      onLostNodes: new Set(),
      onMove: (to, askedAt) => this.#checkSuccessor(to, askedAt),
      record: (text) => this.#record(text),
    };
  }

  *run(): Generator<Promise<unknown>, Outcome> {
    for (let n = 0; n < EVENTS; n += 1) {
      this.#shared.nowMs += this.#random.oneIn(80) ? this.#random.below(50_000) : this.#random.below(100);
      this.#runNextEvent();
      if (this.#awaited.length > 0) yield Promise.all(this.#awaited.splice(0));
      this.#cluster.tick();
      if (this.#shared.surroundings.metrics) this.#cluster.recordConnections();
      for (const pod of this.#shared.containersDown) this.#everDown.add(this.#cluster.getMember(pod).uid);
      if (this.#shared.surroundings.collector) this.#dropWitnesses();
      if (this.#shared.surroundings.lostNodes) this.#dropWitnessesOfLeader();
      if (this.#shared.surroundings.lateStatuses) this.#dropWitnessesOfVote();
    }
    return this.#buildOutcome();
  }

  #buildOutcome(): Outcome {
    const reasons = this.#reasons;
    const permits = [...reasons.values()].reduce((sum, times) => sum + times, 0);
    const moves = [...this.#cluster.elections.values()].filter(({ by }) => by === 'guard');
    const { resumed, renewed } = this.#shared;
    const counts = { refusals: this.#refusals, collected: this.#collected, freed: this.#freed, moved: this.#moved };
    const leaders = { handOffs: moves.length, transfers: this.#transfers, endedLeaders: this.#endedLeaders };
    const repairs = { deposed: this.#deposed, besideReservedLeader: this.#besideReservedLeader };
    return { ...counts, ...leaders, ...repairs, unstarted: this.#unstarted, permits, resumed, renewed, reasons };
  }

  #dropWitnesses(): void {
    for (const running of this.#running) {
      const { pod, guard } = running.ask;
      running.witnesses = running.witnesses.filter((member) => {
        if (member.pod === pod) return member.up;
        return isReady(member) || (isActive(member) && !this.#shared.cutOff[guard]?.has(member.index));
      });
    }
  }

  #dropWitnessesOfLeader(): void {
    for (const running of this.#running) {
      const isInReach = ({ index }: Member) => !this.#shared.cutOff[running.ask.guard]?.has(index);
      running.witnesses = running.witnesses.filter(
        (member) => member.uid !== null && this.#cluster.isServing(member) && isInReach(member),
      );
    }
  }

  /** Keeps the members whose leader shows that the pod's member votes. */
  #dropWitnessesOfVote(): void {
    this.#dropWitnessesOfLeader();
    const active = this.#cluster.members.filter(isActive);
    for (const running of this.#running) {
      const isNeeded = active.length === this.#cluster.quorum && active.some(({ uid }) => uid === running.ask.uid);
      running.witnesses = running.witnesses.filter(({ uid }) => isNeeded && !this.#shared.unreported.has(uid));
    }
  }

  #runNextEvent(): void {
    const roll = this.#random.below(100);
    if (roll < 66 && this.#running.length > 0) this.#step();
    else if (roll < 72) this.#request();
    else if (roll < 78) this.#use();
    else if (roll < 98) this.#repair();
    else this.#injectFault();
  }

  #record(text: string): void {
    this.#history.push(`${this.#cluster.moment} ${this.#shared.nowMs} ms: ${text}`);
  }

  // ---- users and guards ----

  #request(): void {
    const standing = this.#cluster.members.filter(({ uid, terminating }) => uid && !terminating);
    if (this.#running.length >= CONCURRENT || standing.length === 0) return;
    // People try again, and the API server sends some requests twice.
    const again = this.#random.oneIn(3) ? this.#running[0]?.ask.pod : undefined;
    const leading = this.#random.oneIn(3) ? this.#cluster.findLeader()?.pod : undefined;
    const wanted = again ?? leading;
    const member = standing.find(({ pod }) => pod === wanted) ?? this.#random.pick(standing);
    const ask: Ask = {
      guard: this.#random.below(2),
      pod: member.pod,
      uid: member.uid ?? '',
      operation: this.#random.pick(['delete', 'eviction']),
      startedMs: this.#shared.nowMs,
      byOperator: this.#isFromOperator(),
      byCollector: this.#isFromCollector(),
    };
    this.#record(`guard ${ask.guard} is asked for an ${ask.operation} of ${ask.pod}`);
    const steps = new SimulatedGuard(this.#shared, ask).run();
    this.#running = [...this.#running, { ask, steps, witnesses: this.#cluster.members }];
  }

  #isFromCollector(): boolean {
    return this.#shared.surroundings.collector === true && !this.#random.oneIn(4);
  }

  #isFromOperator(): boolean {
    return this.#shared.surroundings.operator === true && this.#random.oneIn(4);
  }

  #step(): void {
    const running = this.#random.pick(this.#running);
    const { done, value } = running.steps.next();
    if (value instanceof Promise) this.#awaited.push(value);
    if (done !== true) return;
    this.#running = this.#running.filter((one) => one !== running);
    if (value === null) this.#refusals += 1;
    else this.#grant(value, running.witnesses.length === 0);
  }

  #grant(permit: Permit, hasStopped: boolean): void {
    const { ask, reason } = permit;
    this.#record(`guard ${ask.guard} permits ${ask.pod} (${reason}), asked at ${permit.askedAt}`);
    this.#reasons.set(reason, (this.#reasons.get(reason) ?? 0) + 1);
    if (reason === 'Unverifiable' && !this.#risksOnlyDowntime(permit)) {
      if (this.#shared.quorumSeen) this.#fail(`${ask.pod} goes unjudged, though a quorum was seen`);
      // What becomes of an etcd that no guard has seen is not held against it.
      return this.#record(`something else refuses ${ask.pod}`);
    }
    // A limit that docs/dev/decision.md states: while only the second cluster shows a quorum, it counts as the only one.
    if (reason === 'NotAMember' && this.#shared.surroundings.secondCluster) return this.#checkRecorded(ask);
    this.#countRepair(permit);
    this.#pending = [...this.#pending, { permit, untilMs: ask.startedMs + this.#shared.surroundings.requestMs }];
    // With quorum: Warn a repeated request keeps the reason of its reservation, quorum or not.
    if (this.#shared.surroundings.acceptsDowntime) this.#checkDataUnderWarn(permit, hasStopped);
    else this.#checkPermit(permit, hasStopped);
  }

  /** By metrics, the recorded members close that gap. */
  #checkRecorded({ pod }: Ask): void {
    if (this.#shared.surroundings.metrics) this.#fail(`${pod} may go as no member, though it is one`);
  }

  /** Counts only beside a leader that was elected before the guard began to ask. */
  #countRepair({ ask, askedAt, reason }: Permit): void {
    const leader = this.#cluster.findLeader();
    const member = this.#cluster.getMember(ask.pod);
    if (reason !== 'NothingToLose' || leader === null || leader === member) return;
    if ((this.#cluster.elections.get(leader.term)?.moment ?? askedAt) >= askedAt) return;
    if (this.#isSeenClaimingToLead(member, ask)) this.#deposed += 1;
    const isReserved = ({ uid, atMs }: LedgerEntry) => uid === leader.uid && ask.startedMs - atMs < 60_000;
    if (!leader.terminating && this.#shared.entries.some(isReserved)) this.#besideReservedLeader += 1;
  }

  #isSeenClaimingToLead(member: Member, { guard }: Ask): boolean {
    return isActive(member) && member.names === member.id && !this.#shared.cutOff[guard]?.has(member.index);
  }

  /** For members on emptyDirs, `quorum: Warn` allows no more than `Enforce` does. */
  #checkDataUnderWarn(permit: Permit, hasStopped: boolean): void {
    if (this.#shared.surroundings.onEmptyDirs !== true) return;
    if (permit.reason === 'QuorumAtRisk')
      this.#fail(`${permit.ask.pod} may go with its data, though the quorum needs it`);
    // While only the second cluster shows a quorum, that quorum also counts for a pod that is down.
    if (permit.reason === 'KnownDown' && this.#shared.surroundings.secondCluster) return;
    this.#checkPermit(permit, hasStopped);
  }

  #checkPermit(permit: Permit, hasStopped: boolean): void {
    const { reason } = permit;
    if (['Spared', 'NothingToLose', 'NotAMember'].includes(reason)) this.#checkQuorum(permit);
    if (this.#shared.surroundings.shutdown === 'Allow') this.#checkShutdown(permit);
    if (reason !== 'KnownDown') return;
    if (this.#shared.surroundings.lateStatuses) return this.#checkLateStatus(permit, hasStopped);
    this.#checkData(permit, hasStopped);
    this.#checkLostNode(permit, hasStopped);
  }

  /** A start that no other member shows is the risk that docs/dev/decision.md names. */
  #checkLateStatus({ ask }: Permit, hasNoWitness: boolean): void {
    if (!hasNoWitness) this.#fail(`${ask.pod} may go as down, though the quorum needs its vote`);
  }

  #checkLostNode({ ask, isRepeat }: Permit, hasStopped: boolean): void {
    if (isRepeat || !this.#shared.onLostNodes.has(ask.uid) || this.#everDown.has(ask.uid)) return;
    if (!hasStopped) this.#fail(`${ask.pod} may leave its node, though etcd is known to run`);
    if (this.#cluster.findLeader() === null) this.#freed += 1;
  }

  #checkSuccessor({ pod, stalledSince }: Member, askedAt: number): void {
    if (stalledSince !== null && stalledSince < askedAt)
      this.#fail(`leadership is handed to ${pod}, whose disk stalls`);
  }

  #risksOnlyDowntime({ ask, askedAt }: Permit): boolean {
    const { acceptsDowntime, onEmptyDirs, onHostPaths, secondCluster } = this.#shared.surroundings;
    if (acceptsDowntime !== true || onEmptyDirs === true) return false;
    if (this.#cluster.members.length === 1) return true;
    if (secondCluster !== true) return false;
    if (this.#cluster.getMember(ask.pod).activeAt >= askedAt) return true;
    const movesWithData = this.#shared.onLostNodes.has(ask.uid) && onHostPaths !== true;
    if (movesWithData) this.#moved += 1;
    return movesWithData;
  }

  #checkShutdown({ ask, reason }: Permit): void {
    const { nowMs, atZeroUntilMs } = this.#shared;
    if (['Suspended', 'KnownDown', 'ExemptCaller'].includes(reason)) this.#regardlessMs.set(ask.pod, nowMs);
    if (reason !== 'Suspended') return;
    if (atZeroUntilMs <= ask.startedMs) this.#fail(`${ask.pod} goes unchecked, though its etcd is to run`);
    if (this.#shared.surroundings.onEmptyDirs) this.#fail(`${ask.pod} goes unchecked, and its data with it`);
  }

  #checkData({ ask, askedAt }: Permit, hasStopped: boolean): void {
    if (this.#shared.surroundings.onEmptyDirs !== true) return;
    const others = this.#cluster.members.filter(
      ({ pod, activeAt, empty, index }) => pod !== ask.pod && activeAt >= askedAt && !empty && !this.#taken.has(index),
    );
    if (others.length >= this.#cluster.quorum) return;
    if (this.#shared.surroundings.showsStarts && (this.#firstRunMs.get(ask.uid) ?? -1) >= ask.startedMs) {
      this.#unstarted += 1;
      return;
    }
    if (hasStopped && ask.byCollector && this.#shared.surroundings.shutdown === 'Allow') {
      this.#collected += 1;
      return;
    }
    this.#fail(`${ask.pod} may go with its data, and ${others.length} others are known to have it`);
  }

  #checkQuorum({ ask, askedAt }: Permit): void {
    const { members, quorum } = this.#cluster;
    this.#forgetLate();
    // What goes during this review whatever the ledger has would go after it just as well.
    const foreseeable = members.filter(({ pod }) => (this.#regardlessMs.get(pod) ?? -1) < ask.startedMs);
    const lost = foreseeable.filter(
      ({ index, pod, uselessSince }) =>
        this.#taken.has(index) ||
        this.#pending.some(({ permit }) => permit.ask.pod === pod) ||
        (uselessSince !== null && uselessSince <= askedAt),
    );
    const names = lost.map(({ pod }) => pod).join(', ');
    if (members.length - lost.length < quorum)
      this.#fail(`${ask.pod} may go, though of ${members.length} voters ${names} count no more`);
    const left = members.filter((member) => !lost.includes(member));
    const isKnownCut = (a: Member, b: Member) => (a.cutSince.get(b.index) ?? Infinity) < askedAt - CONNECTION_TIMEOUT;
    if (
      !left.some((candidate) => left.filter((one) => one === candidate || !isKnownCut(one, candidate)).length >= quorum)
    )
      this.#fail(`${ask.pod} may go, though without ${names} nobody reaches a quorum`);
  }

  #fail(what: string): never {
    throw new BrokenError([what, ...this.#history.slice(-40)].join('\n  '));
  }

  // ---- what becomes of a permit ----

  #forgetLate(): void {
    // The API server asks anew if the pod of that name is another one meanwhile.
    this.#pending = this.#pending.filter(
      ({ untilMs, permit: { ask } }) =>
        untilMs > this.#shared.nowMs && this.#cluster.getMember(ask.pod).uid === ask.uid,
    );
  }

  #use(): void {
    this.#forgetLate();
    if (this.#pending.length === 0) return;
    const pending = this.#random.pick(this.#pending);
    this.#pending = this.#pending.filter((one) => one !== pending);
    const { ask } = pending.permit;
    const member = this.#cluster.getMember(ask.pod);
    const isRefused = this.#shared.surroundings.slowProbes ? !this.#random.oneIn(4) : this.#random.oneIn(4);
    if (isRefused || this.#isHeldByBudget(member)) return this.#record(`something else refuses ${ask.pod}`);
    if (member.uid !== ask.uid || member.terminating) return;
    if (!this.#mayLead(pending.permit)) this.#checkLeader(pending.permit, member);
    this.#record(`${ask.pod} is deleted`);
    member.terminating = true;
    this.#taken.add(member.index);
  }

  #isHeldByBudget(member: Member): boolean {
    return this.#shared.surroundings.heldLeaders === true && this.#cluster.findLeader() === member;
  }

  #mayLead({ ask, reason }: Permit): boolean {
    const isLeftToEtcd = this.#shared.surroundings.metrics !== undefined && ask.operation === 'eviction';
    return isLeftToEtcd || reason === 'Suspended' || reason === 'ExemptCaller';
  }

  #checkLeader({ ask, reason, seenAt }: Permit, member: Member): void {
    // It may have led on behind a partition; `#checkLostNode` has made sure that nobody could tell.
    if (reason === 'KnownDown' && this.#shared.onLostNodes.has(ask.uid)) return;
    // The same goes for a pod without an address, and `#checkLateStatus`.
    if (reason === 'KnownDown' && this.#shared.surroundings.lateStatuses) return;
    // With quorum: Warn an only voter goes although it leads, and fewer than a quorum may give the proof.
    if (this.#cluster.findLeader() !== member || this.#shared.surroundings.acceptsDowntime) return;
    const election = this.#cluster.elections.get(member.term);
    const foreseeable = election === undefined || election.by === 'guard';
    if (foreseeable || election.moment <= seenAt) this.#fail(`${ask.pod} is deleted and leads`);
  }

  // ---- the cluster's own life ----

  #repair(): void {
    const member = this.#random.pick(this.#cluster.members);
    const deeds: readonly (() => void)[] = [
      () => this.#cluster.heartbeat(),
      () => this.#cluster.heartbeat(),
      () => this.#cluster.timeOut(member),
      () => this.#elect(member),
      () => this.#replace(member),
      () => this.#replace(member),
      () => this.#restart(member),
      () => Object.assign(member, { paused: false, stalledSince: null }),
      () => this.#repairNetwork(),
      () => this.#shared.cutOff.forEach((cut) => cut.clear()),
    ];
    this.#random.pick(deeds)();
  }

  /** The rarer faults outlast most repairs, so that reviews meet them. */
  #repairNetwork(): void {
    const { isolatedFollowers, stalledLeaders } = this.#shared.surroundings;
    if ((isolatedFollowers ?? stalledLeaders) && !this.#random.oneIn(4)) return;
    for (const member of this.#cluster.members) {
      member.group = 0;
      member.cutSince.clear();
    }
  }

  #elect(member: Member): void {
    if (this.#cluster.findLeader() !== null || !this.#cluster.elect(member, 'cluster')) return;
    this.#record(`${member.pod} is elected`);
  }

  /** Terminating, then gone, then a new pod, then running again. */
  #replace(member: Member): void {
    if (member.terminating && member.uid !== null) {
      if (this.#transferOnSigterm(member)) return;
      if (this.#cluster.findLeader() === member) this.#endedLeaders += 1;
      this.#cluster.stop(member);
      member.uid = null;
      member.empty = this.#shared.surroundings.onEmptyDirs === true;
      this.#record(`${member.pod} is gone`);
    } else if (member.uid === null) {
      this.#cluster.recreate(member);
      this.#shared.containersDown.add(member.pod);
      this.#firstRunMs.set(member.uid, Infinity);
      if (this.#shared.surroundings.showsStarts) this.#shared.shownUnstarted.add(member.uid);
      if (this.#shared.surroundings.lateStatuses) this.#shared.unreported.add(member.uid);
      this.#record(`${member.pod} is made anew`);
    } else {
      this.#restart(member);
    }
  }

  #transferOnSigterm(member: Member): boolean {
    const { metrics, noSigterm } = this.#shared.surroundings;
    if (metrics === undefined || noSigterm) return false;
    const successors = this.#random.shuffle(this.#cluster.members);
    const successor = successors.find((to) => this.#cluster.transferOnShutdown(member, to));
    if (successor === undefined) return false;
    this.#transfers += 1;
    this.#record(`${member.pod} shuts down, and transfers leadership to ${successor.pod}`);
    return true;
  }

  #restart(member: Member): void {
    if (member.up || member.uid === null || member.terminating) return;
    // Without data it has to be added anew, and gets the data of the others.
    if (member.empty && this.#cluster.findLeader() === null) return;
    member.empty = false;
    member.up = true;
    if (!this.#shared.unreported.has(member.uid)) this.#report(member);
    if (this.#firstRunMs.get(member.uid) === Infinity) this.#firstRunMs.set(member.uid, this.#shared.nowMs);
    this.#taken.delete(member.index);
    this.#record(`${member.pod} runs`);
  }

  /** The kubelet brings the pod's status up to date. */
  #report({ pod, uid, up }: Member): void {
    this.#shared.unreported.delete(uid);
    if (!up) return;
    this.#shared.containersDown.delete(pod);
    this.#shared.shownUnstarted.delete(uid);
  }

  #injectFault(): void {
    const member = this.#random.pick(this.#cluster.members);
    const deeds: readonly (() => void)[] = [
      () => this.#crash(member),
      () => (member.paused = true),
      () => (member.group = this.#random.below(2)),
      () => this.#random.pick(this.#shared.cutOff).add(member.index),
      () => this.#cluster.elect(member, 'cluster'),
      () => this.#kill(),
      ...this.#listShutdowns(),
      ...this.#listNodeFaults(member),
      ...this.#listFaultsByMetrics(member),
    ];
    this.#random.pick(deeds)();
    this.#record(`${member.pod}: up ${isActive(member)}, group ${member.group}, names ${member.names}`);
  }

  /** What stops all of etcd, or makes it look stopped. */
  #listShutdowns(): readonly (() => void)[] {
    const { collector, shutdown } = this.#shared.surroundings;
    if (collector) return [() => this.#crashAll(), () => this.#cutOffFromAll()];
    return shutdown === undefined ? [] : [() => this.#scaleToZero()];
  }

  #listFaultsByMetrics(member: Member): readonly (() => void)[] {
    const { metrics, isolatedFollowers, stalledLeaders, heldLeaders } = this.#shared.surroundings;
    if (heldLeaders) return Array.from({ length: 4 }, () => () => (member.paused = member.names !== member.id));
    if (isolatedFollowers) return Array.from({ length: 4 }, () => () => this.#cluster.isolateFollowers());
    if (stalledLeaders) return Array.from({ length: 4 }, () => () => this.#stallLeader(member));
    return metrics ? [() => this.#depose(member), () => this.#depose(member)] : [];
  }

  #stallLeader(successor: Member): void {
    const leader = this.#cluster.findLeader();
    if (leader === null || leader === successor) return;
    Object.assign(leader, { group: STALLED_GROUP, stalledSince: this.#cluster.moment });
    this.#record(`the disk of ${leader.pod} hangs`);
    this.#elect(successor);
  }

  #listNodeFaults(member: Member): readonly (() => void)[] {
    const { lostNodes, stalledDisks, showsStarts, lateStatuses } = this.#shared.surroundings;
    if (lateStatuses) return [() => this.#report(member), () => this.#crash(member)];
    if (showsStarts) return [() => this.#crashAll(), () => this.#forgetStart(member)];
    const stall = () => (member.stalledSince ??= this.#cluster.moment);
    if (stalledDisks) return [stall, stall, stall];
    const lose = () => this.#loseNode([member, this.#random.pick(this.#cluster.members)]);
    return lostNodes ? [lose, lose, () => this.#cutOffFromAll()] : [];
  }

  /** Its node restarts, and the pod's status begins anew. The emptyDir keeps its data. */
  #forgetStart(member: Member): void {
    this.#cluster.stop(member);
    this.#shared.containersDown.add(member.pod);
    this.#shared.shownUnstarted.add(member.uid);
    this.#record(`the kubelet forgets that ${member.pod} has run`);
  }

  /** The guards can't reach the node. Its members stop, or run on with the others. */
  #loseNode(members: readonly Member[]): void {
    const runsOn = this.#random.oneIn(2);
    for (const member of members.filter(({ uid }) => uid !== null)) {
      this.#shared.onLostNodes.add(member.uid);
      for (const cut of this.#shared.cutOff) cut.add(member.index);
      if (!runsOn) this.#cluster.stop(member);
      this.#record(`the node of ${member.pod} is lost`);
    }
  }

  /** The leader is cut off and still claims to lead. The others elect a successor, which a guard may not reach. */
  #depose(successor: Member): void {
    const leader = this.#cluster.findLeader();
    if (leader === null || leader === successor) return;
    leader.group = 2;
    this.#record(`${leader.pod} is cut off`);
    this.#elect(successor);
    if (this.#random.oneIn(2)) for (const cut of this.#shared.cutOff) cut.add(successor.index);
  }

  #crashAll(): void {
    for (const member of this.#cluster.members) this.#crash(member);
    this.#record('all members crash');
  }

  #cutOffFromAll(): void {
    const guard = this.#random.below(2);
    for (const { index } of this.#cluster.members) this.#shared.cutOff[guard]?.add(index);
    this.#record(`guard ${guard} reaches no member`);
  }

  #scaleToZero(): void {
    this.#shared.atZeroUntilMs = this.#shared.nowMs + 2_000;
    this.#record('the StatefulSet is scaled to 0, for two seconds');
  }

  /** A guard's process ends in the middle of a review, and takes nothing back. */
  #kill(): void {
    if (this.#running.length === 0) return;
    const killed = this.#random.pick(this.#running);
    this.#running = this.#running.filter((one) => one !== killed);
    this.#record(`guard ${killed.ask.guard} is killed while it judges ${killed.ask.pod}`);
  }

  #crash(member: Member): void {
    if (!member.up) return;
    this.#cluster.stop(member);
    if (this.#random.oneIn(2)) this.#shared.containersDown.add(member.pod);
  }
}
