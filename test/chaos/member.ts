import { execa } from 'execa';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import type { History } from './history.ts';
import type { Place } from './network.ts';
import { parseBelief, Tail } from './raft-log.ts';

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
/** The delay before an exited container is restarted. A real kubelet waits longer. */
const RESTART_MS = 700;

export interface MemberInit {
  readonly name: string;
  readonly place: Place;
  readonly history: History;
  /** Where its logs go. */
  readonly directory: string;
  /** Member names by id, filled in as the ids become known. */
  readonly names: Map<string, string>;
}

/** One etcd member with its pod's container: it runs while the pod does, unless it is held down. */
export class Member {
  readonly name: string;
  readonly place: Place;
  /** `--initial-cluster` of the next start. */
  initialCluster = '';
  initialState: 'new' | 'existing' = 'new';
  /** Down for as long as this is set, as in a crash back-off. */
  held = false;
  readonly #history: History;
  readonly #directory: string;
  readonly #names: Map<string, string>;
  readonly #tails = new Set<Tail>();
  #process: ManagedProcess | undefined;
  /** The uid of the member's current pod. */
  #owner: string | undefined;
  #starts = 0;
  #over = false;
  #id: string | undefined;
  #leader: string | null = null;
  /** Serializes starts and stops. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(init: MemberInit) {
    this.name = init.name;
    this.place = init.place;
    this.#history = init.history;
    this.#directory = init.directory;
    this.#names = init.names;
  }

  /** host:port */
  get address(): string {
    return `${this.place.host}:${CLIENT_PORT}`;
  }

  get port(): number {
    return CLIENT_PORT;
  }

  get peerUrl(): string {
    return `http://${this.place.host}:${PEER_PORT}`;
  }

  /** In hex. Undefined until the member has logged it. */
  get id(): string | undefined {
    return this.#id;
  }

  /** The name of the leader according to this member. */
  get leader(): string | null {
    return this.#leader;
  }

  get running(): boolean {
    return this.#process?.running === true;
  }

  get active(): boolean {
    return this.#process?.active === true;
  }

  /** Starts the container for this pod. A new pod has no back-off. */
  runFor(uid: string): Promise<void> {
    return this.#enqueue(async () => {
      if (this.#owner !== undefined && this.#owner !== uid) await this.#stop(0);
      this.#owner = uid;
      this.held = false;
      await this.#start();
    });
  }

  /** Stops the container, but only if it belongs to the pod with this uid. */
  stopFor(uid: string, graceMs: number): Promise<void> {
    return this.#enqueue(async () => {
      if (this.#owner !== uid) return;
      this.#owner = undefined;
      await this.#stop(graceMs);
    });
  }

  /** Gives the member a new volume: it stops, and starts empty the next time. */
  wipe(): Promise<void> {
    return this.#enqueue(async () => {
      this.#owner = undefined;
      await this.#process?.kill();
      const [command, args] = this.place.wrapCommand('rm', ['-rf', this.place.dataDir]);
      await execa(command, args);
      this.initialState = 'existing';
    });
  }

  /** Sends SIGKILL. The member stays down while `held` is set. */
  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  /** Sends SIGTERM, as a kubelet does after a failed liveness probe. */
  async restart(): Promise<void> {
    await this.#stop();
  }

  pause(): void {
    if (!this.running) return;
    this.#process?.pause();
    this.#history.add({ kind: 'process', member: this.name, state: 'paused' });
  }

  resume(): void {
    if (!this.running) return;
    this.#history.add({ kind: 'process', member: this.name, state: 'resumed' });
    this.#process?.resume();
  }

  /** Starts the member if its pod exists and nothing holds it down. */
  wake(): Promise<void> {
    this.held = false;
    return this.#enqueue(() => this.#start());
  }

  /** Reads the new lines of its logs. */
  async readLogs(): Promise<void> {
    for (const tail of this.#tails) {
      for (const line of await tail.readLines()) this.#onLogLine(line);
    }
  }

  async end(): Promise<void> {
    this.#over = true;
    await this.#process?.kill();
    for (const tail of this.#tails) await tail.close();
  }

  async #stop(graceMs?: number): Promise<void> {
    if (this.running) this.#history.add({ kind: 'process', member: this.name, state: 'ending' });
    await this.#process?.stop(graceMs);
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#turn.then(work);
    this.#turn = done.catch(() => undefined);
    return done;
  }

  async #start(): Promise<void> {
    if (this.running || this.held || this.#over || this.#owner === undefined) return;
    const { host, dataDir } = this.place;
    this.#starts += 1;
    const log = join(this.#directory, `${this.name}-${this.#starts}.log`);
    const client = `http://${this.address}`;
    const [command, args] = this.place.wrapCommand(requireBinary('etcd'), [
      `--name=${this.name}`,
      `--data-dir=${dataDir}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=http://${host}:${PEER_PORT}`,
      `--initial-advertise-peer-urls=${this.peerUrl}`,
      `--initial-cluster=${this.initialCluster}`,
      `--initial-cluster-state=${this.initialState}`,
      '--logger=zap',
      `--log-outputs=${log}`,
    ]);
    this.#history.add({ kind: 'process', member: this.name, state: 'started' });
    this.#leader = null;
    const started = await ManagedProcess.start(command, args, { name: `etcd ${this.name}` });
    this.#process = started;
    this.#tails.add(new Tail(log));
    void started.exit.then(() => this.#onExit(started));
  }

  async #onExit(process: ManagedProcess): Promise<void> {
    this.#history.add({ kind: 'process', member: this.name, state: 'ended' });
    this.#leader = null;
    await delay(RESTART_MS);
    if (this.#process === process) await this.#enqueue(() => this.#start());
  }

  #onLogLine(line: string): void {
    const belief = parseBelief(line);
    if (belief === undefined) return;
    const { t, id, leader, term } = belief;
    this.#id = id;
    this.#names.set(id, this.name);
    const name = leader === null ? null : (this.#names.get(leader) ?? leader);
    this.#leader = this.running ? name : null;
    this.#history.add({ kind: 'belief', member: this.name, leader: name, term }, t);
  }
}
