import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { etcdEnvironment } from '../../test/harness/etcd/etcd-cluster.ts';
import type { RunningPod } from '../../test/harness/kubernetes/kubelet.ts';
import { ManagedProcess } from '../../test/harness/processes/managed-process.ts';
import { stallDisk, type StalledDisk } from '../../test/harness/processes/stalled-disk.ts';
import { until } from '../../test/harness/processes/until.ts';
import { callEtcd } from './gateway.ts';
import { PODS } from './manifests.ts';

/** Stands for scheduling, mounting the volume and starting the container. */
const POD_START_MS = 2_000;
/** Without SIGTERM a member runs on through its grace period. Its length changes nothing that is counted. */
const GRACE_WITHOUT_SIGTERM_MS = 500;
const PROBE = { intervalMs: 200, timeoutMs: 60_000 };

const statusSchema = z.object({ header: z.object({ member_id: z.string() }), leader: z.string() });
const rangeSchema = z.object({ kvs: z.array(z.object({ key: z.string() })).default([]) });

export interface MembersOptions {
  /** The path of etcd. */
  readonly program: string;
  /** The first three bytes of their loopback addresses. */
  readonly network: string;
  readonly clientPort: number;
  readonly peerPort: number;
  /** For their volumes and their log. */
  readonly directory: string;
  /** The pod whose member really syncs, so that its disk can stall. */
  readonly withFsync: string | undefined;
}

/** The etcd processes behind the pods of one StatefulSet. */
export class Members {
  /** False stands for a shell as process 1, which does not pass SIGTERM on. */
  getsSigterm = true;
  readonly #options: MembersOptions;
  readonly #ready = new Set<string>();
  readonly #processes = new Map<string, ManagedProcess>();
  readonly #volumes = new Map<string, string>();
  readonly #frozen = new Set<ManagedProcess>();
  readonly #stopped = new AbortController();
  #stalledDisk: StalledDisk | undefined;

  constructor(options: MembersOptions) {
    this.#options = options;
  }

  get clientPort(): number {
    return this.#options.clientPort;
  }

  /** Returns the client URLs of the pods that are Ready and not terminating. */
  listReadyUrls(): string[] {
    return [...this.#ready].map((pod) => this.#getClientUrl(pod));
  }

  /** Runs a pod's member on a volume, and restarts it until it serves a linearizable read. */
  async run(pod: string, volume: string): Promise<RunningPod> {
    const { signal } = this.#stopped;
    this.#volumes.set(pod, volume);
    let member: ManagedProcess | undefined;
    const probe = async (): Promise<ManagedProcess> => {
      if (member?.running !== true) {
        await sleep(POD_START_MS, undefined, { signal });
        member = await this.#start(pod, volume);
      }
      await this.#probe(pod);
      return member;
    };
    const running = await until(`${pod} is ready`, probe, { ...PROBE, signal });
    this.#ready.add(pod);
    const stop = async (graceMs: number): Promise<unknown> => {
      if (this.#frozen.has(running)) return undefined;
      this.#ready.delete(pod);
      if (this.getsSigterm) return running.stop(graceMs);
      await sleep(GRACE_WITHOUT_SIGTERM_MS);
      return running.kill();
    };
    return { podIP: this.#getHost(pod), stop };
  }

  /** Stops a member where it is, as when its node is lost: nothing answers, and its kubelet can't end it. */
  freeze(pod: string): void {
    const member = this.#takeOutOfService(pod);
    member.pause();
    this.#frozen.add(member);
  }

  /** Lets the frozen members that have no successor run on. */
  thaw(): void {
    for (const member of this.#frozen) member.resume();
  }

  /** Makes a member's fsync hang. */
  async stallDisk(pod: string): Promise<void> {
    this.#stalledDisk = await stallDisk(this.#takeOutOfService(pod).pid);
  }

  /** Ends the stall, and resolves once the member serves again. */
  async repairDisk(pod: string): Promise<void> {
    await this.#stalledDisk?.end();
    await until(`${pod} is ready`, () => this.#probe(pod), PROBE);
    this.#ready.add(pod);
  }

  async kill(pod: string): Promise<void> {
    await this.#takeOutOfService(pod).kill();
  }

  /** Runs a member that was killed again, in the same pod. */
  async restart(pod: string): Promise<void> {
    const volume = this.#volumes.get(pod);
    if (volume === undefined) throw new Error(`${pod} has never run`);
    await this.run(pod, volume);
  }

  /** Resolves once all members name this pod's as their leader. */
  async makeLeader(pod: string): Promise<void> {
    const move = async (): Promise<boolean> => {
      const statuses = await Promise.all(PODS.map((one) => this.#readStatus(one)));
      const targetID = statuses.find((status) => status.pod === pod)?.id;
      const leader = statuses.find((status) => status.id === status.leader);
      if (leader === undefined || leader.pod === pod) {
        return statuses.every((status) => status.leader === targetID);
      }
      await callEtcd(this.#getClientUrl(leader.pod), 'maintenance/transfer-leadership', {
        targetID,
      });
      return false;
    };
    await until(`${pod} leads`, move);
  }

  /** Returns the keys that begin with a prefix, by a linearizable read. */
  async readKeys(prefix: string): Promise<Set<string>> {
    const range = { key: btoa(prefix), range_end: btoa(`${prefix}\xff`), keys_only: true };
    const read = () => callEtcd(this.#getClientUrl(PODS[0]), 'kv/range', range);
    const { kvs } = rangeSchema.parse(await until('etcd lists its keys', read));
    return new Set(kvs.map(({ key }) => atob(key)));
  }

  /** Returns the complete lines that all members have logged so far. */
  async readLog(): Promise<string> {
    const log = await readFile(join(this.#options.directory, 'log'), 'utf8');
    return log.slice(0, log.lastIndexOf('\n') + 1);
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all([...this.#processes.values()].map((member) => member.kill()));
  }

  #takeOutOfService(pod: string): ManagedProcess {
    const member = this.#processes.get(pod);
    if (member === undefined) throw new Error(`${pod} has never run`);
    this.#ready.delete(pod);
    return member;
  }

  #probe(pod: string): Promise<unknown> {
    return callEtcd(this.#getClientUrl(pod), 'kv/range', { key: btoa('health') });
  }

  async #start(pod: string, volume: string): Promise<ManagedProcess> {
    const { program, directory, peerPort, withFsync } = this.#options;
    // A frozen predecessor still holds the volume and the ports.
    await this.#processes.get(pod)?.kill();
    const getPeerUrl = (name: string): string => `http://${this.#getHost(name)}:${peerPort}`;
    const args = [
      `--name=${pod}`,
      `--data-dir=${join(directory, volume)}`,
      `--listen-client-urls=${this.#getClientUrl(pod)}`,
      `--advertise-client-urls=${this.#getClientUrl(pod)}`,
      `--listen-peer-urls=${getPeerUrl(pod)}`,
      `--initial-advertise-peer-urls=${getPeerUrl(pod)}`,
      `--initial-cluster=${PODS.map((name) => `${name}=${getPeerUrl(name)}`).join(',')}`,
      // The default from 3.5 on: a member that comes back does not unseat the leader.
      '--pre-vote',
      // The etcds that run side by side would otherwise wait for each other at the disk.
      `--unsafe-no-fsync=${pod !== withFsync}`,
      '--logger=zap',
      `--log-outputs=${join(directory, 'log')}`,
    ];
    const env = { ...etcdEnvironment(), GOMAXPROCS: '1' };
    const member = await ManagedProcess.start(program, args, { env });
    this.#processes.set(pod, member);
    return member;
  }

  async #readStatus(pod: string): Promise<{ pod: string; id: string; leader: string }> {
    const status = statusSchema.parse(await callEtcd(this.#getClientUrl(pod), 'maintenance/status'));
    return { pod, id: status.header.member_id, leader: status.leader };
  }

  #getHost(pod: string): string {
    return `${this.#options.network}.${PODS.findIndex((name) => name === pod) + 1}`;
  }

  #getClientUrl(pod: string): string {
    return `http://${this.#getHost(pod)}:${this.#options.clientPort}`;
  }
}
