import { ManagedProcess } from '../../harness/processes/managed-process.ts';
import { stallDisk, type StalledDisk } from '../../harness/processes/stalled-disk.ts';
import type { EtcdClient } from './etcd-client.ts';
import type { History } from './history.ts';
import { type Layout } from './layout.ts';
import { PODS } from './pod-names.ts';
import type { Volumes } from './volumes.ts';

const RESTART_MS = 2_000;
/** Members join one after the other, or two would see the same list and both add themselves. */
let lastJoin: Promise<unknown> = Promise.resolve();

/**
 * How a member starts. On an empty volume, `join` replaces its entry in the member list, `bootstrap` takes itself
 * for one of three new members, and `alone` founds a cluster of one. `restore` is `--force-new-cluster`.
 */
export type StartMode = 'join' | 'bootstrap' | 'alone' | 'restore';

export interface MemberContext {
  readonly layout: Layout;
  readonly etcd: EtcdClient;
  readonly volumes: Volumes;
  readonly history: History;
}

/** The etcd container of one pod name, with a start script like those of charts. */
export class Member {
  readonly name: string;
  /** Applies to the next start; later ones join. */
  startMode: StartMode = 'bootstrap';
  /** Keeps the member down: `crash` is a crash back-off, and `pending` leaves a new pod unscheduled. */
  hold: 'crash' | 'pending' | null = null;
  /** Without a readiness probe, a pod is Ready while its container runs. */
  hasProbe = true;
  /** The pod that the member runs for. */
  podUid: string | undefined;
  readonly #context: MemberContext;
  #process: ManagedProcess | undefined;
  /** The last process that has passed the readiness probe. */
  #servingProcess: ManagedProcess | undefined;
  #startedAt = 0;
  #stall: StalledDisk | undefined;

  constructor(name: string, context: MemberContext) {
    this.name = name;
    this.#context = context;
  }

  get running(): boolean {
    return this.#process?.running === true;
  }

  /** Starts etcd unless it runs, is held or is backing off. Throws if it can't join yet. */
  async start(): Promise<void> {
    if (this.running || this.hold !== null || Date.now() < this.#startedAt + RESTART_MS) return;
    const { layout, volumes, history } = this.#context;
    const volume = volumes.find(this.name);
    if (volume === undefined) return;
    this.#startedAt = Date.now();
    const mode = this.startMode;
    const flags = await this.#prepareStart();
    // `hold` or `startMode` may have changed while the member was joining.
    if (this.hold !== null || mode !== this.startMode) return;
    this.startMode = 'join';
    this.#record(true, `starts (${volumes.hasData(this.name) ? 'with data' : 'empty'}, ${mode})`);
    const args = [...layout.getFlags(this.name), `--data-dir=${volume.directory}`, ...flags];
    const started = await ManagedProcess.start(layout.program, args, {
      env: { PATH: process.env['PATH'], GOMAXPROCS: '1' },
    });
    this.#process = started;
    void started.exit.then(({ code, signal }) => {
      this.#record(false, `ended (${signal ?? code})`);
      if (signal === null) history.addNote(`the log of ${this.name}`, started.output.slice(-600));
      return undefined;
    });
  }

  async stop(graceMs: number): Promise<void> {
    await (graceMs === 0 ? this.#process?.kill() : this.#process?.stop(graceMs));
    this.#startedAt = 0;
  }

  /** Freezes the process: its connections stay open and it answers nobody. */
  freeze(): void {
    this.#process?.pause();
    this.#record(false, 'is frozen');
  }

  /** Makes its fsync hang, for as long as this process runs. */
  async stallDisk(): Promise<void> {
    if (this.#process === undefined) throw new Error(`${this.name} does not run`);
    this.#stall = await stallDisk(this.#process.pid);
    this.#record(false, 'has a stalled disk');
  }

  /** Ends a freeze, a stall and a hold. */
  async recover(): Promise<void> {
    this.hold = null;
    if (this.running) this.#record(true, 'runs');
    this.#process?.resume();
    await this.#stall?.end();
  }

  /** The readiness probe: true if the member serves a linearizable read and no CORRUPT alarm is raised. */
  async isReady(): Promise<boolean> {
    if (!this.running || !this.hasProbe) return this.running;
    const { layout } = this.#context;
    const url = `http://${layout.getHost(this.name)}:${layout.healthPort}/health?exclude=NOSPACE`;
    try {
      const response = await fetch(url, { signal: AbortSignal.timeout(2_000) });
      await response.text();
      if (response.ok) this.#recordServing();
      return response.ok;
    } catch {
      return false;
    }
  }

  #record(up: boolean, detail: string): void {
    this.#context.history.add({ kind: 'member', name: this.name, up, detail, podUid: this.podUid });
  }

  #recordServing(): void {
    if (!this.running || this.#servingProcess === this.#process) return;
    this.#servingProcess = this.#process;
    this.#context.history.add({ kind: 'serves', name: this.name, podUid: this.podUid });
  }

  /** Changes the member list if the start mode requires it, and returns etcd's flags for that mode. */
  async #prepareStart(): Promise<string[]> {
    const { layout, volumes } = this.#context;
    const formatPeers = (pods: readonly string[]): string =>
      `--initial-cluster=${pods.map((pod) => `${pod}=${layout.getPeerUrl(pod)}`).join(',')}`;
    if (this.startMode === 'restore') return [formatPeers([this.name]), '--force-new-cluster'];
    if (this.startMode === 'alone') return [formatPeers([this.name])];
    if (this.startMode === 'bootstrap' || volumes.hasData(this.name)) return [formatPeers(PODS)];
    const joining = lastJoin.then(() => this.#join());
    lastJoin = joining.catch(() => undefined);
    return [formatPeers(await joining), '--initial-cluster-state=existing'];
  }

  /** Replaces this pod's entry in the member list. Returns the pods that are listed then. */
  async #join(): Promise<string[]> {
    const { layout, etcd } = this.#context;
    const others = PODS.filter((pod) => pod !== this.name);
    const { peer, members } = await Promise.any(
      others.map(async (pod) => ({ peer: pod, members: await etcd.listMembers(pod) })),
    );
    // Two new members at once would wait for each other's vote.
    if (members.some(({ pod, started }) => !started && pod !== this.name)) {
      throw new Error('another member is joining');
    }
    const entry = members.find(({ pod }) => pod === this.name);
    if (entry?.started === true) await etcd.call(peer, 'cluster/member/remove', { ID: entry.id });
    if (entry?.started !== false) {
      await etcd.call(peer, 'cluster/member/add', { peerURLs: [layout.getPeerUrl(this.name)] });
    }
    return [...new Set([...members.map(({ pod }) => pod), this.name])];
  }
}
