import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import { hasQuorum } from '../../src/decision/cluster-view.ts';
import { decide, getClusterView } from '../../src/decision/decide.ts';
import { isInForce } from '../../src/decision/etcd-access.ts';
import { parseMemberId, type MemberId } from '../../src/decision/member-id.ts';
import type {
  Answer,
  Guard,
  HandOffState,
  Operation,
  PodFacts,
  ProofAnswer,
  Reason,
  Reservation,
  Situation,
  StatusAnswer,
} from '../../src/decision/situation.ts';
import type { Allow, HandOffStep } from '../../src/decision/verdict.ts';
import { BY_METRICS } from '../fakes/access.ts';
import { CLUSTER_ID, isReady, type SeededRandom, type Member, type SimulatedCluster } from './simulated-cluster.ts';
import { SimulatedMetrics, type Steps } from './simulated-metrics.ts';

/** What the API server would hold in `status.disruptedPods`. */
export interface LedgerEntry {
  readonly pod: string;
  readonly uid: string;
  /** By its writer's clock. */
  readonly atMs: number;
  readonly reason: Reason;
  readonly handOffTo: MemberId | null;
  /** Somebody was allowed under it: it can't be taken back. */
  readonly reliedOn: boolean;
}

/** Parts of the design that a run can turn off, to show that safety depends on them. */
export interface Design {
  readonly proof: boolean;
  /** By metrics, a member that claims to lead has to pass /health. */
  readonly leaderRead: boolean;
  /** By metrics, the guard learns which followers reach each other. */
  readonly links: boolean;
  /** By metrics, the guard learns which pods may belong to another cluster. */
  readonly foreignPods: boolean;
  readonly ledger: boolean;
  /** A request that is allowed under an existing entry confirms that entry. */
  readonly keep: boolean;
  /** A hand-off that fails puts back the entry that it replaced, which somebody may rely on. */
  readonly restore: boolean;
  readonly candidates: boolean;
  /** An entry that is renewed is written again. */
  readonly rewrite: boolean;
  /** The guard knows whether data outlives its pod. */
  readonly data: boolean;
  /** A pod in which etcd has run has a record in `status.volumes`. */
  readonly records: boolean;
  /** A pod that has never started is reserved like any other. */
  readonly reservesUnstarted: boolean;
  /** The guard tells a pod without an address from one that it has asked in vain. */
  readonly addresses: boolean;
}

export const FULL_DESIGN: Design = {
  proof: true,
  leaderRead: true,
  links: true,
  foreignPods: true,
  ledger: true,
  keep: true,
  restore: true,
  candidates: true,
  rewrite: true,
  data: true,
  records: true,
  reservesUnstarted: true,
  addresses: true,
};

/** Adverse conditions of a run. */
export interface Surroundings {
  /** How far the second guard's clock is ahead of the first one's. */
  readonly clocksApartMs: number;
  /** How long after it was asked for a permitted deletion may still be carried out. */
  readonly requestMs: number;
  /** Silent members hang, so that a review does not ask them again, even if they have come back. */
  readonly hangingMembers?: true;
  /** Members keep their data on emptyDirs. */
  readonly onEmptyDirs?: true;
  /** A pod's status shows whether it has ever started. Now and then all members crash, and a kubelet forgets a start. */
  readonly showsStarts?: true;
  /** The status of a new pod stays as it is, without an address, for long after its member has started. */
  readonly lateStatuses?: true;
  /** Members keep their data on hostPaths. */
  readonly onHostPaths?: true;
  /** Guards see the mounts of a pod, but not its data directory. Each pod also mounts a PVC. */
  readonly hiddenDirectory?: true;
  /** Guards have never seen a quorum, and begin without a way to any member. */
  readonly neverSawQuorum?: true;
  /** Guards have `quorum: Warn`, and know whether their cluster has one voter. */
  readonly acceptsDowntime?: true;
  /** Guards have `deletionProtection: false`. */
  readonly unprotected?: true;
  /** `policy.shutdown`, of a StatefulSet that is scaled to 0 now and then, and up again. */
  readonly shutdown?: 'Deny' | 'Allow';
  /** Some requests come from etcd's own operator. */
  readonly operator?: true;
  /**
   * Custom resources control the pods in place of a StatefulSet, and most requests come from the garbage collector.
   * Pods have readiness probes. Now and then all members crash, or a guard is cut off from all.
   */
  readonly collector?: true;
  /**
   * Nodes become unreachable with one member or two, which stop or run on. Pods have readiness probes, and now and then
   * a guard is cut off from all.
   */
  readonly lostNodes?: true;
  /** All PVCs have a deleted owner, and deletion protection keeps them. */
  readonly deletedOwner?: true;
  /** The guards select one more pod, which is a cluster of its own and does not always answer. */
  readonly secondCluster?: true;
  readonly stalledDisks?: true;
  /** Pods become Ready at any time, whatever their members do, and a PDB refuses most of what is allowed. */
  readonly slowProbes?: true;
  /** etcd refuses each move of leadership, as when etcd-guard lacks that permission. */
  readonly refusedMoves?: true;
  /** The guards ask etcd by its metrics, which have a member list or not. A leader transfers leadership on SIGTERM. */
  readonly metrics?: 'exact' | 'estimated';
  /** Now and then the followers reach only the leader. */
  readonly isolatedFollowers?: true;
  /** Now and then the leader's disk hangs. It still claims to lead after the others have elected a successor. */
  readonly stalledLeaders?: true;
  /** Of five members, followers often hang, and a PDB refuses each eviction of the leader, which stays reserved. */
  readonly heldLeaders?: true;
  /** etcd gets no SIGTERM, and is killed. */
  readonly noSigterm?: true;
}

/** An API request lives 60 s. */
export const DEFAULT_SURROUNDINGS: Surroundings = { clocksApartMs: 0, requestMs: 60_000 };

/** Everything that two guards share, and the clock. */
export interface SharedState {
  readonly cluster: SimulatedCluster;
  readonly random: SeededRandom;
  readonly design: Design;
  readonly surroundings: Surroundings;
  nowMs: number;
  /** How many hand-offs replaced an abandoned one. */
  resumed: number;
  /** How many entries were renewed. */
  renewed: number;
  entries: readonly LedgerEntry[];
  version: number;
  /** `status.quorumSeenTime` is there. */
  quorumSeen: boolean;
  /** Until when the StatefulSet has no replicas. */
  atZeroUntilMs: number;
  /** Which members each guard can't reach. */
  readonly cutOff: readonly Set<number>[];
  /** Pods whose container does not run, as their status says. */
  readonly containersDown: Set<string>;
  /** Uids of the pods whose status shows that nothing has ever run in them. */
  readonly shownUnstarted: Set<string | null>;
  /** Uids of the pods whose status has no address yet. */
  readonly unreported: Set<string | null>;
  /** Uids of the pods on lost nodes. */
  readonly onLostNodes: Set<string | null>;
  /** Called before a guard, which began to ask etcd at that moment, asks for a move of leadership. */
  readonly onMove: (to: Member, askedAt: number) => void;
  /** For the history of a run. */
  readonly record: (text: string) => void;
}

/** A request of a user, an eviction or a delete. */
export interface Ask {
  readonly guard: number;
  readonly pod: string;
  readonly uid: string;
  readonly operation: Operation;
  readonly startedMs: number;
  readonly byOperator: boolean;
  readonly byCollector: boolean;
}

/** A request that was allowed. */
export interface Permit {
  readonly ask: Ask;
  readonly reason: Reason;
  /** The moment at which the guard began to ask etcd, and that of its last read. */
  readonly askedAt: number;
  readonly seenAt: number;
  /** It was allowed beside a confirmed leader, under an entry that stood, whose reason it has. */
  readonly isRepeat: boolean;
}

/** The pods of a lost node stay Ready or don't, whatever their members do. */
function isShownReady(member: Member, { onLostNodes }: SharedState): boolean {
  return onLostNodes.has(member.uid) ? member.index % 2 === 0 : isReady(member);
}

const LIVES_MS = 120_000;
const TIME_ALLOWED_MS = 9_000;
/** A hand-off counts as abandoned after this time. */
const ABANDONED_MS = 35_000;

/** Thrown where a request has no time left. */
class OutOfTime extends Error {}

/**
 * Drives `decide` as the admission layer does; every `yield` lets the world go on in between. Ends
 * with a permit, or with null for a refusal.
 */
export class SimulatedGuard {
  readonly #shared: SharedState;
  readonly #ask: Ask;
  #handOff: HandOffState = { kind: 'not-attempted' };
  /** The entry that this request made for a hand-off, and the one that stood there before. */
  #held: { readonly entry: LedgerEntry; readonly before: LedgerEntry | null } | null = null;
  readonly #timedOut = new Map<string, Answer>();
  #metrics: SimulatedMetrics | null = null;
  #version = 0;
  #askedAt = 0;
  #seenAt = 0;

  constructor(shared: SharedState, ask: Ask) {
    this.#shared = shared;
    this.#ask = ask;
  }

  *run(): Steps<Permit | null> {
    let permit: Permit | null = null;
    try {
      permit = yield* this.#retryUntilDecided();
    } catch (error) {
      if (!(error instanceof OutOfTime)) throw error;
    }
    if (permit === null) yield* this.#release();
    return permit;
  }

  *#retryUntilDecided(): Steps<Permit | null> {
    for (;;) {
      const outcome = yield* this.#attempt();
      if (outcome !== 'again') return outcome;
    }
  }

  *#attempt(): Steps<Permit | null | 'again'> {
    const situation = yield* this.#read();
    return situation === null ? null : yield* this.#pursue(situation);
  }

  *#pursue(situation: Situation): Steps<Permit | null | 'again'> {
    const decision = decide(situation);
    switch (decision.kind) {
      case 'deny':
        return null;
      case 'allow':
        if (this.#skipsReservation(situation)) return this.#permit(decision, situation);
        return (yield* this.#persistReservation(decision, situation)) ? this.#permit(decision, situation) : 'again';
      case 'ask': {
        const answers = yield* this.#askEtcd(situation.pods);
        const asked = { ...situation, answers, proof: null };
        return (yield* this.#sawFirstQuorum(asked)) ? 'again' : yield* this.#pursue(asked);
      }
      case 'prove':
        return yield* this.#pursue({
          ...situation,
          proof: yield* this.#prove(decision.pods),
        });
      case 'handOff':
        if (yield* this.#move(decision)) return 'again';
        return yield* this.#pursue({ ...situation, handOff: this.#handOff });
    }
  }

  #skipsReservation({ target }: Situation): boolean {
    return target.hasNothingEverRun === true && !this.#shared.design.reservesUnstarted;
  }

  /** The ledger first, then the pods; null if the pod is gone. */
  *#read(): Generator<void, Situation | null> {
    const { cluster } = this.#shared;
    this.#version = this.#shared.version;
    const { entries, quorumSeen } = this.#shared;
    yield* this.#pause();
    const target = cluster.getMember(this.#ask.pod);
    if (target.uid !== this.#ask.uid) return null;
    const pods = [...this.#podFacts(), ...(this.#shared.surroundings.secondCluster ? [STRAY_POD] : [])];
    return {
      nowMs: this.#clockMs(),
      request: {
        operation: this.#ask.operation,
        dryRun: false,
        user: { name: this.#userName(), groups: [] },
        preconditionUid: null,
      },
      target: this.#targetFacts(target),
      guards: [this.#guard(quorumSeen)],
      pods,
      reservations: entries.filter((entry) => this.#isLive(entry)).map((e) => this.#toReservation(e)),
      answers: null,
      proof: null,
      handOff: this.#handOff,
      obstacle: null,
      ...(this.#ask.byOperator && { operatorCheck: OPERATOR }),
    };
  }

  #userName(): string {
    if (this.#ask.byCollector) return GARBAGE_COLLECTOR;
    return this.#ask.byOperator ? 'system:serviceaccount:kv:operator' : 'jane';
  }

  #podFacts(): readonly PodFacts[] {
    const { cluster, surroundings } = this.#shared;
    const risk = { dataAtRisk: 'on its PVC, whose owner is deleted', isKeptFromCollector: true } as const;
    const pods = cluster.podFacts().map((pod) => (surroundings.deletedOwner ? { ...pod, ...risk } : pod));
    if (surroundings.lateStatuses) return pods.map((pod) => this.#withLateStatus(pod));
    if (surroundings.showsStarts) return pods.map((pod) => this.#withRecord(pod));
    if (surroundings.slowProbes)
      return pods.map((pod) => ({
        ...pod,
        ready: true,
        readySinceMs: this.#clockMs() - this.#shared.random.below(200_000),
      }));
    if (surroundings.collector !== true && surroundings.lostNodes !== true) return pods;
    return pods.map((pod) =>
      isShownReady(cluster.getMember(pod.name), this.#shared) ? { ...pod, ready: true } : { ...pod, unready: true },
    );
  }

  #withLateStatus(pod: PodFacts): PodFacts {
    const { cluster, design, unreported } = this.#shared;
    if (!unreported.has(cluster.getMember(pod.name).uid)) return this.#withRecord(pod);
    return design.addresses ? { ...pod, address: null } : pod;
  }

  #withRecord(pod: PodFacts): PodFacts {
    const { id, empty } = this.#shared.cluster.getMember(pod.name);
    const dataRecord = { member: id, clusterId: CLUSTER_ID, raftIndex: 100n };
    return empty || !this.#shared.design.records ? pod : { ...pod, dataRecord };
  }

  #dataFacts(): Pick<Situation['target'], 'data' | 'keepsMounts' | 'writesOnlyToClaims'> {
    const { onEmptyDirs, onHostPaths, hiddenDirectory } = this.#shared.surroundings;
    const seesEmptyDir = onEmptyDirs === true && this.#shared.design.data;
    if (hiddenDirectory) {
      const data = { kind: 'unknown', why: 'a script sets it' } as const;
      return { data, keepsMounts: !seesEmptyDir, writesOnlyToClaims: !seesEmptyDir && !onHostPaths };
    }
    if (seesEmptyDir) return { data: { kind: 'lost', where: 'on an emptyDir' } };
    return { data: { kind: 'retained', ...(onHostPaths && { onHostPath: true }) } };
  }

  #targetFacts(target: Member): Situation['target'] {
    return {
      namespace: 'default',
      name: target.pod,
      uid: target.uid,
      terminating: target.terminating,
      mirror: false,
      unscheduled: false,
      finished: false,
      breakGlass: null,
      downCause: this.#shared.containersDown.has(target.pod) ? 'ContainersEnded' : null,
      ...this.#dataFacts(),
      hasNothingEverRun: this.#shared.shownUnstarted.has(target.uid),
      usesOnlyEmptyDirs: this.#shared.surroundings.onEmptyDirs === true,
      hasEtcdLabel: true,
      ...(this.#shared.onLostNodes.has(target.uid) && { onLostNode: true }),
      ...(this.#shared.nowMs < this.#shared.atZeroUntilMs && {
        shutDown: true,
        scaledToZero: { name: 'etcd', firstOrdinal: 0, replicas: 0 },
      }),
      ...(this.#shared.surroundings.collector && { customOwner: OPERATOR.owner }),
    };
  }

  #guard(quorumSeen: boolean): Guard {
    const { shutdown, metrics, unprotected } = this.#shared.surroundings;
    const guard = {
      namespace: 'default',
      name: 'etcd',
      policy: { ...POLICY, shutdown },
      access: { kind: 'client' } as const,
    };
    // Auto-protect writes this policy, which must not allow anything while the metrics are in use.
    if (metrics) return { ...guard, policy: { ...guard.policy, unknown: 'AllowUntilSeen' }, access: BY_METRICS };
    if (this.#shared.surroundings.acceptsDowntime) {
      const isOfOne = this.#shared.cluster.members.length === 1;
      const policy = { ...guard.policy, quorum: 'Warn', deletionProtection: unprotected !== true } as const;
      return { ...guard, policy, ...(isOfOne && { hadOneVoter: true }) };
    }
    if (this.#shared.surroundings.neverSawQuorum !== true) return guard;
    const policy = { ...POLICY, unknown: 'AllowUntilSeen' } as const;
    return { ...guard, policy, ...(!quorumSeen && { access: { kind: 'client', neverSawQuorum: true } }) };
  }

  /** True: it is written down before anything is decided by it. */
  *#sawFirstQuorum(situation: Situation): Generator<void, boolean> {
    const view = getClusterView(situation);
    if (situation.guards.every(isInForce) || view === null || !hasQuorum(view)) return false;
    yield* this.#pause();
    const shared = this.#shared;
    if (shared.version === this.#version) {
      shared.quorumSeen = true;
      shared.version += 1;
      shared.record(`guard ${this.#ask.guard} sees the first quorum`);
    }
    return true;
  }

  /** An entry ends with its time, or when its pod is seen to go. */
  #isLive({ pod, uid, atMs }: LedgerEntry): boolean {
    const member = this.#shared.cluster.getMember(pod);
    return this.#ageMs(atMs) < LIVES_MS && member.uid === uid && !member.terminating;
  }

  #clockMs(): number {
    const { nowMs, surroundings } = this.#shared;
    return nowMs + (this.#ask.guard === 1 ? surroundings.clocksApartMs : 0);
  }

  /** A time in the future counts as now. */
  #ageMs(atMs: number): number {
    return Math.max(0, this.#clockMs() - atMs);
  }

  #toReservation({ pod, uid, atMs, reason, handOffTo }: LedgerEntry): Reservation {
    return {
      pod,
      isForTarget: uid === this.#ask.uid,
      ageMs: this.#ageMs(atMs),
      reason,
      handOffTo: this.#shared.design.candidates ? handOffTo : null,
    };
  }

  #askEtcd(pods: readonly PodFacts[]): Steps<ReadonlyMap<string, Answer>> {
    if (this.#shared.surroundings.metrics === undefined) return this.#askMembers();
    this.#askedAt = this.#shared.cluster.moment;
    this.#seenAt = this.#askedAt;
    const reviewer = { isOutOfReach: (member: Member) => this.#isOutOfReach(member), pause: () => this.#pause() };
    const names = pods.map(({ name }) => name);
    this.#metrics = new SimulatedMetrics(this.#shared, reviewer, names);
    return this.#metrics.ask();
  }

  #prove(pods: readonly string[]): Steps<ReadonlyMap<string, ProofAnswer>> {
    if (this.#metrics === null) return this.#askForProof(pods);
    // Followers don't name their leader, so the metrics show only that it has led at some moment of the proof.
    this.#seenAt = this.#shared.cluster.moment;
    return this.#metrics.prove(pods);
  }

  *#askMembers(): Generator<void, ReadonlyMap<string, Answer>> {
    this.#askedAt = this.#shared.cluster.moment;
    const { cluster, random, surroundings } = this.#shared;
    const answers = new Map(this.#timedOut);
    for (const member of random.shuffle(cluster.members)) {
      if (answers.has(member.pod)) continue;
      yield* this.#pause();
      const answer: Answer = this.#isOutOfReach(member)
        ? { kind: 'silent', cause: { kind: 'NoRoute' } }
        : cluster.status(member);
      answers.set(member.pod, answer);
      if (surroundings.hangingMembers && answer.kind === 'silent') this.#timedOut.set(member.pod, answer);
    }
    if (surroundings.secondCluster && random.oneIn(2)) answers.set(STRAY_POD.name, STRAY_ANSWER);
    this.#seenAt = this.#askedAt;
    return answers;
  }

  #isOutOfReach({ index, uid }: Member): boolean {
    const { cutOff, unreported } = this.#shared;
    return cutOff[this.#ask.guard]?.has(index) === true || uid === null || unreported.has(uid);
  }

  *#askForProof(pods: readonly string[]): Generator<void, ReadonlyMap<string, ProofAnswer>> {
    const { cluster, random, cutOff, design } = this.#shared;
    const order = random.shuffle(pods);
    const proof = new Map<string, ProofAnswer>();
    for (const pod of order) {
      yield* this.#pause();
      if (pod === STRAY_POD.name) {
        proof.set(pod, { served: true, statusAfterRead: STRAY_ANSWER, cause: null });
        continue;
      }
      const member = cluster.getMember(pod);
      const cut = cutOff[this.#ask.guard]?.has(member.index) === true;
      const served = !design.proof || (!cut && cluster.isServing(member));
      if (served) this.#seenAt = cluster.moment;
      yield* this.#pause();
      proof.set(pod, { served, statusAfterRead: cluster.getStatusAfterRead(member), cause: null });
    }
    return proof;
  }

  /** False: the ledger has changed, and all has to be read anew. */
  *#persistReservation({ reserve, reason }: Allow, situation: Situation): Generator<void, boolean> {
    yield* this.#pause();
    if (reserve === 'required' && situation.reservations.some((r) => r.isForTarget)) return this.#renew(reason);
    if (reserve !== 'no') return this.#write(reason, null) !== null;
    const own = this.#shared.entries.find(({ uid }) => uid === this.#ask.uid);
    const relies = situation.answers !== null && situation.reservations.some((r) => r.isForTarget);
    if (!relies || !this.#shared.design.keep) return true;
    if (own === undefined || !this.#isLive(own)) return false;
    this.#replace(own, { ...own, reliedOn: true });
    return true;
  }

  #renew(reason: Reason): boolean {
    if (this.#shared.design.rewrite && this.#write(reason, null) === null) return false;
    this.#shared.renewed += 1;
    return true;
  }

  #write(reason: Reason, handOffTo: MemberId | null): LedgerEntry | null {
    const shared = this.#shared;
    if (shared.version !== this.#version && shared.design.ledger) return null;
    const { pod, uid } = this.#ask;
    const entry = { pod, uid, atMs: this.#clockMs(), reason, handOffTo, reliedOn: false };
    shared.record(`guard ${this.#ask.guard} reserves ${pod} (${reason}) for ${handOffTo ?? 'nobody'}`);
    const others = shared.entries.filter((one) => one.uid !== uid && this.#isLive(one));
    shared.entries = [...others, entry];
    shared.version += 1;
    return entry;
  }

  #replace(before: LedgerEntry, after: LedgerEntry | null): void {
    const rest = this.#shared.entries.filter((entry) => entry !== before);
    this.#shared.entries = after === null ? rest : [...rest, after];
    this.#shared.version += 1;
  }

  /** True: read everything anew. */
  *#move({ from, to, reason }: HandOffStep): Generator<void, boolean> {
    const other = this.#findOtherHandOff();
    yield* this.#pause();
    if (other !== null && this.#ageMs(other.atMs) < ABANDONED_MS) return true;
    const before = this.#findOwnEntry();
    const entry = this.#write(reason, to.id);
    if (entry === null) return true;
    this.#held = { entry, before };
    if (other !== null) this.#shared.resumed += 1;
    yield* this.#pause();
    if (yield* this.#isMoved(from, to)) {
      this.#handOff = { kind: 'moved' };
      return true;
    }
    yield* this.#release();
    this.#handOff = { kind: 'failed', cause: 'not confirmed' };
    return false;
  }

  /** Asks for the move at some moment, and waits for a while until another leads. */
  *#isMoved(from: HandOffStep['from'], to: HandOffStep['to']): Generator<void, boolean> {
    const { cluster, random } = this.#shared;
    if (this.#shared.surroundings.refusedMoves) return false;
    const late = random.below(4);
    this.#shared.onMove(cluster.getMember(to.pod), this.#askedAt);
    for (let wait = 0; wait < 6; wait += 1) {
      if (wait === late && cluster.moveLeader(cluster.getMember(from.pod), cluster.getMember(to.pod)))
        this.#shared.record(`guard ${this.#ask.guard} moved leadership ${from.pod} -> ${to.pod}`);
      yield* this.#pause();
      const leader = cluster.findLeader();
      if (leader !== null && leader.id !== from.id && wait > late) return true;
    }
    return false;
  }

  #findOtherHandOff(): LedgerEntry | null {
    const own = this.#findOwnEntry();
    return own !== null && own.handOffTo !== null && this.#isLive(own) ? own : null;
  }

  #findOwnEntry(): LedgerEntry | null {
    return this.#shared.entries.find(({ uid }) => uid === this.#ask.uid) ?? null;
  }

  *#release(): Generator<void, void> {
    const held = this.#held;
    this.#held = null;
    yield;
    if (held === null || !this.#shared.entries.includes(held.entry)) return;
    this.#shared.record(`guard ${this.#ask.guard} takes back ${held.entry.pod}`);
    this.#replace(held.entry, this.#shared.design.restore ? held.before : null);
  }

  #permit({ reason: given, reserve }: Allow, situation: Situation): Permit {
    const view = getClusterView(situation);
    // Under an entry that stands it keeps the reason of that one, but is judged by now.
    const isUnjudged =
      given === 'Unverifiable' || given === 'Suspended' || (given === 'ExemptCaller' && !this.#ask.byOperator);
    const reason = isUnjudged && reserve === 'no' && view !== null ? 'Spared' : given;
    const isRepeat = reserve === 'no' && view !== null && hasQuorum(view);
    return { ask: this.#ask, reason, askedAt: this.#askedAt, seenAt: this.#seenAt, isRepeat };
  }

  *#pause(): Generator<void, void> {
    yield;
    if (this.#shared.nowMs - this.#ask.startedMs > TIME_ALLOWED_MS) throw new OutOfTime();
  }
}

const STRAY_POD = { name: 'stray', address: 'stray:2379', hosts: ['stray'], terminating: false, cordoned: false };
const STRAY_ID = parseMemberId('5');
const STRAY_ANSWER: StatusAnswer = {
  kind: 'status',
  id: STRAY_ID,
  clusterId: '55',
  memberList: [{ id: STRAY_ID, name: 'stray', learner: false, clientAddresses: ['stray:2379'], hosts: ['stray'] }],
  leader: STRAY_ID,
  term: 1n,
  raftIndex: 1n,
  appliedIndex: 1n,
  corrupt: [],
  noSpace: [],
};

const OPERATOR = {
  kind: 'operator',
  owner: { group: 'etcd.example.com', kind: 'EtcdMember', name: 'kv' },
} as const;

const POLICY = {
  leader: 'Deny',
  handOff: ['Evictions'],
  quorum: 'Enforce',
  unknown: 'Deny',
  maxRaftLag: 1000,
} as const;
