import { execa } from 'execa';
import { realpath, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { bindClaim, getClaimName, CLAIMS } from '../kubernetes/claims.ts';
import { etcdEnvironment } from '../etcd/etcd-cluster.ts';
import { askGateway } from '../etcd/etcd-gateway.ts';
import { waitUntilReady } from './etcd-pods.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import { startKubelet, type Kubelet, type RunningPod } from '../kubernetes/kubelet.ts';
import { findFreePort } from '../network/loopback.ts';
import { ManagedProcess } from '../processes/managed-process.ts';
import { addMember, readMemberList, removeMember } from '../etcd/member-list.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { isExecutable, requireBinary } from '../programs/require-binary.ts';
import { statefulSet } from './stateful-etcd.ts';
import { STEADY_VARIABLES } from '../etcd/steady-etcd.ts';
import { until } from '../processes/until.ts';

const PODS = '/api/v1/namespaces/default/pods';
const WAIT = { timeoutMs: 60_000 };

const statusSchema = z.object({
  header: z.object({ cluster_id: z.string() }),
  raftTerm: z.string(),
  raftIndex: z.string(),
  version: z.string(),
});

export interface RecoverableEtcdOptions {
  /** The name of the StatefulSet, and the pods' label `app`. */
  readonly name: string;
  /** The last byte of the first member's loopback address; the others follow. */
  readonly firstHost: number;
  readonly volumes: 'claims' | 'emptyDirs';
}

interface Resources {
  readonly clientPort: number;
  readonly peerPort: number;
  readonly directory: TemporaryDirectory;
}

/**
 * An etcd StatefulSet for tests of outages and recoveries. Each claim or emptyDir is a directory, so a member
 * starts empty on a new volume. Members are addressed by ordinal. Needs the StatefulSet controller.
 */
export class RecoverableEtcd {
  readonly name: string;
  /** The bootstrap flags of members that start from now on. */
  bootstrap: { readonly ordinals: readonly number[]; readonly state: 'new' | 'existing' } = {
    ordinals: [0, 1, 2],
    state: 'new',
  };
  readonly #api: KubeApiserver;
  readonly #options: RecoverableEtcdOptions;
  readonly #resources: Resources;
  readonly #processes = new Map<number, ManagedProcess>();
  readonly #dataDirs = new Map<number, string>();
  #kubelet: Kubelet | undefined;

  private constructor(api: KubeApiserver, options: RecoverableEtcdOptions, resources: Resources) {
    this.name = options.name;
    this.#api = api;
    this.#options = options;
    this.#resources = resources;
  }

  /** Starts the node that will run the pods; `install` creates them. */
  static async start(api: KubeApiserver, options: RecoverableEtcdOptions): Promise<RecoverableEtcd> {
    const host = `127.0.0.${options.firstHost}`;
    const etcd = new RecoverableEtcd(api, options, {
      clientPort: await findFreePort(host),
      peerPort: await findFreePort(host),
      directory: await createTemporaryDirectory('recoverable-etcd'),
    });
    const run = (pod: KubeObject): Promise<RunningPod> => etcd.#runPod(pod);
    etcd.#kubelet = await startKubelet({ api, nodeName: options.name, run });
    return etcd;
  }

  /** Creates the StatefulSet and waits until its three members serve. */
  async install(): Promise<void> {
    const { name, volumes } = this.#options;
    const port = this.#resources.clientPort;
    const claims = volumes === 'claims';
    const container = {
      name: 'etcd',
      image: 'etcd:test',
      command: ['etcd', '--data-dir=/data/etcd', `--listen-client-urls=http://0.0.0.0:${port}`],
      ports: [{ name: 'client', containerPort: port }],
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
    };
    const spec = {
      nodeName: name,
      containers: [container],
      ...(!claims && { volumes: [{ name: 'data', emptyDir: {} }] }),
    };
    await this.#api.apply(statefulSet({ name, claims, podManagementPolicy: 'Parallel' }, { replicas: 3, port, spec }));
    await this.waitServing(0, 1, 2);
    // A member can serve before its kubelet has reported the pod's address.
    await waitUntilReady(this.#api, ...[0, 1, 2].map((ordinal) => `${PODS}/${this.getPodName(ordinal)}`));
  }

  /** Waits until each of these members serves a linearizable read. */
  async waitServing(...ordinals: readonly number[]): Promise<void> {
    for (const ordinal of ordinals) {
      await this.#call(ordinal, 'kv/range', { key: btoa('health') });
    }
  }

  async writeKeys(count: number): Promise<void> {
    for (let index = 0; index < count; index += 1) {
      await this.#call(0, 'kv/put', { key: btoa(`key-${index}`), value: btoa('value') });
    }
  }

  async readStatus(ordinal: number) {
    const status = statusSchema.parse(await this.#call(ordinal, 'maintenance/status', {}));
    const clusterId = BigInt(status.header.cluster_id).toString(16);
    const minorVersion = Number(status.version.split('.')[1]);
    return { clusterId, raftIndex: Number(status.raftIndex), term: Number(status.raftTerm), minorVersion };
  }

  /** Kills these members at once. Their pods stay, with terminated containers. */
  async crash(...ordinals: readonly number[]): Promise<void> {
    await Promise.all(ordinals.map(async (ordinal) => this.#processes.get(ordinal)?.kill()));
    for (const ordinal of ordinals) await this.#reportContainer(ordinal, false);
  }

  /** Starts crashed members again in their pods, and waits until they serve. */
  async restart(ordinals: readonly number[], ...flags: readonly string[]): Promise<void> {
    await Promise.all(ordinals.map((ordinal) => this.#launch(ordinal, flags)));
    await this.waitServing(...ordinals);
    for (const ordinal of ordinals) await this.#reportContainer(ordinal, true);
  }

  /** Stops a member's process with SIGSTOP, and returns the function that lets it go on. */
  freeze(ordinal: number): () => void {
    const process = this.#processes.get(ordinal);
    process?.pause();
    return () => process?.resume();
  }

  /** Empties the volumes of crashed members. */
  async wipe(...ordinals: readonly number[]): Promise<void> {
    for (const ordinal of ordinals) await rm(this.#getDataDir(ordinal), { recursive: true });
  }

  /** Saves a snapshot and returns its path. */
  async saveSnapshot(): Promise<string> {
    const file = join(this.#resources.directory.path, 'snapshot.db');
    await this.#etcdctl('snapshot', 'save', file);
    return file;
  }

  /** Replaces the data of crashed members with a snapshot, and starts them as a cluster of their own. */
  async restore(file: string, ordinals: readonly number[]): Promise<void> {
    this.bootstrap = { ordinals, state: 'new' };
    await this.wipe(...ordinals);
    const program = await findRestoreProgram();
    for (const ordinal of ordinals) {
      await runEtcdTool(program, ['snapshot', 'restore', file, ...this.#buildMemberFlags(ordinal)]);
    }
    await this.restart(ordinals);
  }

  /** Runs `member add` for the next ordinal, so that its pod joins when it starts. */
  async addMember(ordinal: number): Promise<void> {
    const member = { name: this.getPodName(ordinal), peerUrl: this.#getPeerUrl(ordinal) };
    await until(`${member.name} is added`, () => addMember(this.#etcdctl, member), WAIT);
    const ordinals = Array.from({ length: ordinal + 1 }, (_, index) => index);
    this.bootstrap = { ordinals, state: 'existing' };
  }

  /** Runs `member remove`, which etcd refuses until its members have been connected for five seconds. */
  async removeMember(ordinal: number): Promise<void> {
    const name = this.getPodName(ordinal);
    const isRemoved = async (): Promise<boolean> => {
      const member = (await readMemberList(this.#etcdctl)).find((listed) => listed.name === name);
      if (member !== undefined) await removeMember(this.#etcdctl, member.id);
      return member === undefined;
    };
    await until(`${name} is removed`, isRemoved, WAIT);
  }

  getPodName(ordinal: number): string {
    return `${this.name}-${ordinal}`;
  }

  async stop(): Promise<void> {
    await this.#kubelet?.stop();
    await Promise.all([...this.#processes.values()].map((process) => process.kill()));
    await this.#resources.directory.remove();
  }

  async #runPod(pod: KubeObject): Promise<RunningPod> {
    const { name } = pod.metadata;
    const ordinal = Number(name.split('-').at(-1));
    let volume = pod;
    if (this.#options.volumes === 'claims') {
      volume = await this.#api.admin.get(`${CLAIMS}/${getClaimName(name)}`);
      await bindClaim(this.#api, volume);
    }
    this.#dataDirs.set(ordinal, join(this.#resources.directory.path, `${volume.metadata.uid}`));
    await this.#launch(ordinal, []);
    // The kubelet stops a pod once more after it is gone, when the next one may be running.
    let stopping: Promise<unknown> | undefined;
    const stop = async (graceMs: number): Promise<unknown> =>
      (stopping ??= this.#processes.get(ordinal)?.stop(graceMs));
    return { podIP: this.#getHost(ordinal), stop };
  }

  async #launch(ordinal: number, flags: readonly string[]): Promise<void> {
    const args = [
      ...this.#buildMemberFlags(ordinal),
      `--initial-cluster-state=${this.bootstrap.state}`,
      `--listen-client-urls=${this.#getClientUrl(ordinal)}`,
      `--advertise-client-urls=${this.#getClientUrl(ordinal)}`,
      `--listen-peer-urls=${this.#getPeerUrl(ordinal)}`,
      ...flags,
    ];
    const options = { name: `etcd ${this.getPodName(ordinal)}`, env: { ...etcdEnvironment(), ...STEADY_VARIABLES } };
    this.#processes.set(ordinal, await ManagedProcess.start(requireBinary('etcd'), args, options));
  }

  /** Returns the flags that etcd and `snapshot restore` have in common. */
  #buildMemberFlags(ordinal: number): readonly string[] {
    const peers = this.bootstrap.ordinals.map((peer) => `${this.getPodName(peer)}=${this.#getPeerUrl(peer)}`);
    return [
      `--name=${this.getPodName(ordinal)}`,
      `--data-dir=${this.#getDataDir(ordinal)}`,
      `--initial-advertise-peer-urls=${this.#getPeerUrl(ordinal)}`,
      `--initial-cluster=${peers.join(',')}`,
    ];
  }

  /** Writes the pod's status, since the stand-in kubelet does not restart containers. */
  async #reportContainer(ordinal: number, ready: boolean): Promise<void> {
    const state = ready ? { running: {} } : { terminated: { exitCode: 137, reason: 'Error' } };
    const container = { name: 'etcd', image: 'etcd:test', imageID: '', restartCount: 0 };
    const status = {
      conditions: ['ContainersReady', 'Ready'].map((type) => ({
        type,
        status: ready ? 'True' : 'False',
      })),
      containerStatuses: [{ ...container, ready, started: ready, state }],
    };
    await this.#api.admin.merge(`${PODS}/${this.getPodName(ordinal)}/status`, { status });
  }

  /** Calls a method of the member's JSON gateway until it succeeds. */
  #call(ordinal: number, method: string, body: object): Promise<unknown> {
    const call = async (): Promise<unknown> => (await askGateway([this.#getClientUrl(ordinal)], method, body))[0];
    return until(`${this.getPodName(ordinal)} answers ${method}`, call, WAIT);
  }

  readonly #etcdctl = (...args: readonly string[]): Promise<string> =>
    runEtcdTool(requireBinary('etcdctl'), [`--endpoints=${this.#getClientUrl(0)}`, ...args]);

  #getDataDir(ordinal: number): string {
    const dataDir = this.#dataDirs.get(ordinal);
    if (dataDir === undefined) throw new Error(`${this.getPodName(ordinal)} has never run`);
    return dataDir;
  }

  #getHost(ordinal: number): string {
    return `127.0.0.${this.#options.firstHost + ordinal}`;
  }

  #getClientUrl(ordinal: number): string {
    return `http://${this.#getHost(ordinal)}:${this.#resources.clientPort}`;
  }

  #getPeerUrl(ordinal: number): string {
    return `http://${this.#getHost(ordinal)}:${this.#resources.peerPort}`;
  }
}

async function runEtcdTool(program: string, args: readonly string[]): Promise<string> {
  return (await execa(program, args, { extendEnv: false, env: etcdEnvironment() })).stdout;
}

/** Returns the program that has `snapshot restore`. etcdutl came with etcd 3.5, and etcdctl lost the command in 3.6. */
async function findRestoreProgram(): Promise<string> {
  const etcdctl = await realpath(requireBinary('etcdctl'));
  const etcdutl = join(dirname(etcdctl), 'etcdutl');
  return isExecutable(etcdutl) ? etcdutl : etcdctl;
}
