import { requireBinary } from '../harness/programs/require-binary.ts';
import { Actor } from './actor.ts';
import { runLivenessPhase } from './liveness-phase.ts';
import { check, type Violation } from './check.ts';
import { write } from './clients.ts';
import { SeededRandom } from './seeded-random.ts';
import { Faults } from './faults.ts';
import { formatCounts } from './figures.ts';
import { now, type Event, type History } from './history.ts';
import type { RunOptions } from './options.ts';
import { buildSchedule } from './schedule.ts';
import { ChaosCluster } from './chaos-cluster.ts';
import { readEtcdVersion } from './etcd-version.ts';

const ROUND_MS = 60_000;
const WRITERS = 3;
const PROGRESS_MS = 5_000;
const CHECK_MS = 15_000;
/** The identities of the actors: users, and a controller that gets hand-offs. */
const IDENTITIES = ['alice', 'bob', 'system:serviceaccount:kube-system:statefulset-controller'];

export class Run {
  readonly #options: RunOptions;
  readonly #history: History;
  readonly #say: (line: string) => void;
  readonly #over = new AbortController();
  #chaosCluster: ChaosCluster | undefined;

  constructor(options: RunOptions, history: History, say: (line: string) => void) {
    this.#options = options;
    this.#history = history;
    this.#say = say;
  }

  /** The end of what the guards have logged. */
  get logs(): readonly string[] {
    return this.#chaosCluster?.replicas.logs ?? [];
  }

  /** Runs until the time is up, a promise is broken, or the run is interrupted. */
  async run(): Promise<void> {
    const { members, broken, seed, seconds, actors, program, plain } = this.#options;
    this.#say(`seed ${seed}: starting an API server, two guards and ${members} members`);
    const chaosCluster = await ChaosCluster.start({ members, broken, program, plain, history: this.#history });
    this.#chaosCluster = chaosCluster;
    this.#history.add({
      kind: 'begin',
      seed,
      seconds,
      members: chaosCluster.members.map(({ name }) => name),
      actors,
      namespaces: chaosCluster.namespaces,
      broken,
      etcd: await readEtcdVersion(requireBinary('etcd')),
    });
    if (!chaosCluster.namespaces) this.#say('no network namespaces here: nobody is cut off or slowed');
    const stopTalking = this.#startProgressOutput(chaosCluster);
    try {
      await this.#runRounds(chaosCluster);
    } finally {
      stopTalking();
      this.#history.add({ kind: 'end', interrupted: this.#over.signal.aborted });
      await chaosCluster.stop();
    }
  }

  async #runRounds(chaosCluster: ChaosCluster): Promise<void> {
    const { seed, seconds } = this.#options;
    const endsAt = now() + seconds * 1_000;
    const writing = new AbortController();
    const writers = this.#runWriters(chaosCluster, writing.signal);
    const livenessActor = await this.#createActor(chaosCluster, 'liveness', 0);
    let round = 0;
    do {
      const lengthMs = Math.min(ROUND_MS, Math.max(5_000, endsAt - now()));
      await this.#runRound(chaosCluster, round, lengthMs);
      this.#history.add({ kind: 'phase', round, phase: 'liveness' });
      const over = this.#over.signal;
      await runLivenessPhase({ chaosCluster, history: this.#history, actor: livenessActor, round, over });
      round += 1;
    } while (now() < endsAt - 5_000 && !this.#over.signal.aborted);
    writing.abort();
    await writers;
    for (const refusal of chaosCluster.pods.refusals) {
      this.#history.add({ kind: 'trouble', message: `final DELETE refused: ${refusal}` });
    }
    if (this.#options.broken === 'forget') await this.#forget(chaosCluster);
    await this.#readBack(chaosCluster);
    this.#say(`seed ${seed}: ${round} rounds are over`);
  }

  async #runRound(chaosCluster: ChaosCluster, number: number, lengthMs: number): Promise<void> {
    const { seed, members, actors } = this.#options;
    const { namespaces } = chaosCluster;
    this.#history.add({ kind: 'phase', round: number, phase: 'faults' });
    const careless = await this.#createActor(chaosCluster, `somebody ${actors}`, number);
    const faults = new Faults({ ...getParts(chaosCluster), careless, history: this.#history });
    faults.begin(buildSchedule({ seed, number, members, lengthMs, namespaces }));
    const over = new AbortController();
    const acting = Array.from({ length: actors }, async (_, index) => {
      const actor = await this.#createActor(chaosCluster, `actor ${index}`, number);
      await actor.act(over.signal);
    });
    await this.#sleep(lengthMs);
    over.abort();
    await faults.heal();
    await Promise.all(acting);
  }

  async #createActor(chaosCluster: ChaosCluster, name: string, round: number): Promise<Actor> {
    const index = Number(/\d+/.exec(name)?.[0] ?? 0);
    // Each actor has its own user name, so that reviews can be matched to requests.
    const user = IDENTITIES[index] ?? `user-${index}`;
    const groups = ['system:masters'];
    return new Actor({
      name: `${name} (${user})`,
      client: await chaosCluster.api.createClient({ user, groups }),
      pods: chaosCluster.pods,
      history: this.#history,
      random: SeededRandom.for(this.#options.seed, `round ${round} ${name}`),
      leader: () => chaosCluster.getLeader(),
      shouldHold: () => chaosCluster.membership.adding,
    });
  }

  #runWriters(chaosCluster: ChaosCluster, over: AbortSignal): Promise<unknown> {
    const { clients } = chaosCluster;
    return Promise.all(
      Array.from({ length: WRITERS }, (_, index) =>
        write(`writer-${index}`, {
          clients,
          listMembers: () => chaosCluster.members,
          history: this.#history,
          random: SeededRandom.for(this.#options.seed, `writer ${index}`),
          over,
        }),
      ),
    );
  }

  /** Deletes acknowledged writes, to simulate data loss. */
  async #forget(chaosCluster: ChaosCluster): Promise<void> {
    const [member] = chaosCluster.members;
    if (member !== undefined) await chaosCluster.clients.forget(member, 'chaos/writer-1/0000000');
  }

  async #readBack(chaosCluster: ChaosCluster): Promise<void> {
    if (this.#over.signal.aborted) return;
    for (const member of chaosCluster.members) {
      if (!(await chaosCluster.clients.isServing(member))) continue;
      for await (const page of chaosCluster.clients.readAll(member)) {
        this.#history.add({ kind: 'found', pairs: page.map(([key, value]) => [key, value]) });
      }
      return;
    }
    this.#history.add({ kind: 'trouble', message: 'nobody serves a read at the end' });
  }

  #sleep(ms: number): Promise<void> {
    const { signal } = this.#over;
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      signal.addEventListener('abort', () => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  /** Prints progress every few seconds, and ends the run once a promise is broken. */
  #startProgressOutput(chaosCluster: ChaosCluster): () => void {
    const startedAt = now();
    const telling = setInterval(() => {
      const seconds = Math.round((now() - startedAt) / 1_000);
      this.#say(`${String(seconds).padStart(4)} s  ${formatProgress(this.#history.events, chaosCluster)}`);
    }, PROGRESS_MS);
    const checking = setInterval(() => {
      const [first] = this.#listViolations();
      if (first === undefined) return;
      this.#say(`broken: ${first.what}`);
      this.#over.abort();
    }, CHECK_MS);
    return () => {
      clearInterval(telling);
      clearInterval(checking);
    };
  }

  /** Lists the violations that are old enough for all logs about them to have been read. */
  #listViolations(): readonly Violation[] {
    const settled = now() - 3_000;
    return check(
      this.#history.events.filter(({ t }) => t < settled),
      false,
    ).violations;
  }
}

function getParts(chaosCluster: ChaosCluster) {
  const { members, replicas, api, pods, membership } = chaosCluster;
  return { members, replicas, api, pods, membership };
}

function formatProgress(events: readonly Event[], chaosCluster: ChaosCluster): string {
  const writes = events.filter(({ kind }) => kind === 'write').length;
  const faults = events.filter(({ kind }) => kind === 'fault').length;
  const answers = events.flatMap((event) =>
    event.kind === 'review' && event.reason !== 'AlreadyGoing' && !event.dryRun
      ? [`${event.outcome} ${event.reason}`.trim()]
      : [],
  );
  const leader = chaosCluster.getLeader() ?? 'nobody';
  return `${leader} leads, ${writes} writes, ${faults} faults; ${formatCounts(answers)}`;
}
