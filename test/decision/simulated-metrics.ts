import { parseMemberId } from '../../src/decision/member-id.ts';
import type { Answer, ProofAnswer } from '../../src/decision/situation.ts';
import { askByMetrics, type MetricsClient } from '../../src/etcd/metrics/cluster.ts';
import type { MemberMetrics } from '../../src/decision/metrics/member-metrics.ts';
import type { EtcdCluster, MemberEndpoint } from '../../src/etcd/types.ts';
import { buildStrayMetrics, MEMBER_TIMEOUT_MS, REFUSED, UNHEALTHY, type Reading } from './metrics-review.ts';
import { isActive, type Member } from './simulated-cluster.ts';
import type { SharedState } from './simulated-guard.ts';

/** The steps of a review. After a promise, the simulation must wait for it before anything else happens. */
export type Steps<T> = Generator<Promise<unknown> | void, T>;

/** What the simulated review does for its reads. */
interface Reviewer {
  readonly isOutOfReach: (member: Member) => boolean;
  readonly pause: () => Steps<void>;
}

/** A round that `askByMetrics` waits for. */
interface Round {
  readonly kind: keyof MetricsClient;
  readonly pods: readonly string[];
  readonly resolve: (readings: ReadonlyMap<string, Reading>) => void;
}

/** Runs the real `askByMetrics` on the simulated members. The world goes on between any two of its requests. */
export class SimulatedMetrics {
  readonly #shared: SharedState;
  readonly #reviewer: Reviewer;
  readonly #pods: readonly string[];
  readonly #etcd: EtcdCluster;
  readonly #rounds: Round[] = [];
  #onRound = (): void => undefined;

  constructor(shared: SharedState, reviewer: Reviewer, pods: readonly string[]) {
    this.#shared = shared;
    this.#reviewer = reviewer;
    this.#pods = pods;
    const { members } = shared.cluster;
    const runRound = (kind: Round['kind']) => (endpoints: readonly MemberEndpoint[]) =>
      new Promise<ReadonlyMap<string, Reading>>((resolve) => {
        this.#rounds.push({ kind, pods: endpoints.map(({ pod }) => pod), resolve });
        this.#onRound();
      });
    // The status does not always name the pods of the members. Beside a second cluster, their protection depends on it.
    const named = members.filter(() => shared.surroundings.secondCluster ?? !shared.random.oneIn(4));
    this.#etcd = askByMetrics(
      { read: runRound('read'), readIfHealthy: runRound('readIfHealthy') },
      { pods, lastPods: new Map(named.map(({ id, pod }) => [id, pod])), readSize: async () => members.length },
    );
  }

  *ask(): Steps<ReadonlyMap<string, Answer>> {
    const answers = yield* this.#serveRounds(this.#etcd.ask(this.#pods.map(toEndpoint), MEMBER_TIMEOUT_MS));
    if (this.#shared.design.foreignPods) return answers;
    return new Map(Array.from(answers, ([pod, answer]) => [pod, { ...answer, foreignPods: [] }]));
  }

  *prove(pods: readonly string[]): Steps<ReadonlyMap<string, ProofAnswer>> {
    const proof = yield* this.#serveRounds(this.#etcd.prove(pods.map(toEndpoint), MEMBER_TIMEOUT_MS));
    if (this.#shared.design.links) return proof;
    const connectedPeers = this.#shared.cluster.members.map(({ id }) => id);
    return new Map(Array.from(proof, ([pod, answer]) => [pod, { ...answer, connectedPeers }]));
  }

  *#serveRounds<T>(call: Promise<T>): Steps<T> {
    const results: T[] = [];
    const finished = call.then((value) => results.push(value));
    for (;;) {
      const [result] = results;
      if (result !== undefined) return result;
      const round = this.#rounds.shift();
      if (round === undefined) yield Promise.race([finished, this.#awaitRound()]);
      else round.resolve(yield* this.#serve(round));
    }
  }

  #awaitRound(): Promise<void> {
    return new Promise((resolve) => (this.#onRound = resolve));
  }

  *#serve({ kind, pods }: Round): Steps<ReadonlyMap<string, Reading>> {
    const readings = new Map<string, Reading>();
    for (const pod of this.#shared.random.shuffle(pods)) {
      const member = this.#shared.cluster.members.find((one) => one.pod === pod);
      yield* this.#reviewer.pause();
      if (member === undefined) readings.set(pod, this.#readSecondCluster());
      else readings.set(pod, kind === 'read' ? this.#readMetrics(member) : yield* this.#readIfHealthy(member));
    }
    return readings;
  }

  #readSecondCluster(): Reading {
    const { random, surroundings } = this.#shared;
    if (random.oneIn(2)) return REFUSED;
    return { ok: true, value: buildStrayMetrics(parseMemberId('5'), surroundings.metrics === 'exact') };
  }

  *#readIfHealthy(member: Member): Steps<Reading> {
    if (!this.#answers(member)) return REFUSED;
    const { cluster, design } = this.#shared;
    const isChecked = design.proof && (design.leaderRead || member.names !== member.id);
    if (isChecked && !cluster.isServing(member)) return UNHEALTHY;
    yield* this.#reviewer.pause();
    return this.#readMetrics(member);
  }

  #answers(member: Member): boolean {
    return isActive(member) && !this.#reviewer.isOutOfReach(member);
  }

  #readMetrics(member: Member): Reading {
    if (!this.#answers(member)) return REFUSED;
    const { cluster, surroundings } = this.#shared;
    const peers = cluster.members.filter((peer) => peer !== member);
    const value: MemberMetrics = {
      id: member.id,
      isLeader: member.names === member.id,
      hasLeader: member.names !== null,
      isLearner: false,
      raftIndex: 100n,
      appliedIndex: 100n,
      members: surroundings.metrics === 'exact' ? cluster.members.map(({ id }) => id) : null,
      connectedPeers: peers.flatMap((peer) => (cluster.seemsConnected(member, peer) ? peer.id : [])),
      disconnectedPeers: peers.flatMap((peer) => (cluster.seemsConnected(member, peer) ? [] : peer.id)),
    };
    return { ok: true, value };
  }
}

function toEndpoint(pod: string): MemberEndpoint {
  return { pod, address: `${pod}:2381` };
}
