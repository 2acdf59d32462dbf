import { execa } from 'execa';
import { z } from 'zod';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CertificateAuthority,
  type Certificate,
  type CertificateFiles,
  type CertificateRequest,
} from '../network/certificates.ts';
import { askGateway } from './etcd-gateway.ts';
import { findFreePort } from '../network/loopback.ts';
import { ManagedProcess } from '../processes/managed-process.ts';
import { addMember, promoteMember, removeMember } from './member-list.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { requireBinary } from '../programs/require-binary.ts';
import { findSteadyFlags } from './steady-etcd.ts';
import { HANG_TIMEOUT_MS, until } from '../processes/until.ts';

/** For an etcd whose leader must stay the same for minutes, although a busy machine may stall it for seconds. */
export const LASTING_LEADER = { electionTimeoutMs: 5_000, heartbeatMs: 500 };

export interface EtcdCredentials {
  readonly username: string;
  readonly password: string;
}

export interface EtcdClusterOptions {
  readonly members?: number;
  /** The members' names. The default is etcd-0, etcd-1, ... */
  readonly names?: readonly string[];
  /** A loopback address for each member. The default is 127.0.0.1. */
  readonly hosts?: readonly string[];
  /** The client port of all members. Each member then needs its own address. */
  readonly clientPort?: number;
  /** Clients speak TLS; members among themselves do not. */
  readonly tls?: boolean;
  /** Clients have to show a certificate; implies tls. */
  readonly clientCertAuth?: boolean;
  /** With TLS, the CA of members and clients, and all that their CA bundles hold. By default a new root. */
  readonly authority?: CertificateAuthority;
  /** Each member signs its own certificate (--auto-tls). */
  readonly selfSigned?: boolean;
  /** The names in a member's certificate, instead of all its names and addresses. */
  readonly certificateNames?: (member: string) => readonly string[];
  /** Switches authentication on. The user root gets this password; another name becomes a user without any role. */
  readonly auth?: EtcdCredentials;
  readonly electionTimeoutMs?: number;
  readonly heartbeatMs?: number;
  /** Where etcd is looked for before the PATH. */
  readonly binaries?: string;
  /** More command-line arguments for every member. */
  readonly args?: readonly string[];
  /** The ports on which each member serves /metrics and /health without TLS. Each member then needs its own address. */
  readonly metricsPorts?: readonly number[];
}

export interface EtcdClientCertificates extends CertificateFiles {
  readonly caFile: string;
}

export interface EtcdMember {
  readonly name: string;
  /** The member id in hex, as etcdctl prints it. */
  readonly id: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** host:port of the client URL */
  readonly address: string;
  readonly host: string;
  readonly port: number;
  readonly dataDir: string;
  readonly learner: boolean;
  /** The member's own certificate: localhost, its address, its name and NAME.etcd.default.svc. */
  readonly serverCertificate: CertificateFiles | undefined;
  /** The last process: it may have ended. */
  readonly process: ManagedProcess;
}

export interface EtcdStatus {
  /** hex, like all ids here */
  readonly memberId: string;
  readonly clusterId: string;
  /** Undefined while the member knows no leader. */
  readonly leader: string | undefined;
  readonly term: string;
  readonly index: string;
  readonly learner: boolean;
  readonly version: string;
}

export interface CommandResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

const uint64 = z.union([z.number(), z.string()]).transform(String);
const statusesSchema = z
  .array(
    z
      .object({
        Status: z.object({
          header: z.object({ member_id: uint64, cluster_id: uint64, raft_term: uint64 }),
          leader: uint64.default('0'),
          raftIndex: uint64.default('0'),
          isLearner: z.boolean().default(false),
          version: z.string(),
        }),
      })
      .transform(({ Status: status }): EtcdStatus => ({
        memberId: toHex(status.header.member_id),
        clusterId: toHex(status.header.cluster_id),
        leader: status.leader === '0' ? undefined : toHex(status.leader),
        term: status.header.raft_term,
        index: status.raftIndex,
        learner: status.isLearner,
        version: status.version,
      })),
  )
  .nullable();

function toHex(decimal: string): string {
  return BigInt(decimal).toString(16);
}

/** Parses etcdctl's JSON. Long numbers become strings, because JSON.parse would round them. */
function parseEtcdJson(text: string): unknown {
  return JSON.parse(text.replaceAll(/":(\d{16,})/g, '":"$1"'));
}

/** Returns this process's environment without the ETCD_ and ETCDCTL_ variables that it inherited. */
export function etcdEnvironment(): NodeJS.ProcessEnv {
  const own = Object.entries(process.env).filter(([name]) => !/^ETCD(CTL)?_/.test(name));
  return {
    ...Object.fromEntries(own),
    ETCDCTL_API: '3',
    // etcd before 3.5 asks for this on anything but amd64.
    ...(process.arch === 'x64' ? {} : { ETCD_UNSUPPORTED_ARCH: process.arch }),
  };
}

interface MemberPlan {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly dataDir: string;
  readonly serverCertificate: CertificateFiles | undefined;
}

interface Started extends MemberPlan {
  id: string;
  learner: boolean;
  process: ManagedProcess;
}

const PORT_TAKEN = /address already in use/;
const START_ATTEMPTS = 3;

/** Starts etcd processes on loopback that form one cluster, and waits until they serve. */
export async function startEtcdCluster(options: EtcdClusterOptions = {}): Promise<EtcdCluster> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await EtcdCluster.start(options);
    } catch (error) {
      // Another process can take a free port before the server binds it.
      if (attempt === START_ATTEMPTS || !PORT_TAKEN.test(String(error))) throw error;
    }
  }
}

export class EtcdCluster {
  /** The CA and a client certificate. Undefined without TLS. */
  readonly certificates: EtcdClientCertificates | undefined;
  readonly electionTimeoutMs: number;
  readonly #options: EtcdClusterOptions;
  readonly #directory: TemporaryDirectory;
  readonly #authority: CertificateAuthority | undefined;
  readonly #etcd: string;
  readonly #etcdctl: string;
  readonly #steadyFlags: readonly string[];
  readonly #members = new Map<string, Started>();
  /** The etcd binaries of members that don't use the default one. */
  readonly #programs = new Map<string, string>();
  #rootPassword: string | undefined;

  private constructor(init: {
    options: EtcdClusterOptions;
    directory: TemporaryDirectory;
    authority: CertificateAuthority | undefined;
    certificates: EtcdClientCertificates | undefined;
    etcd: string;
    etcdctl: string;
    steadyFlags: readonly string[];
  }) {
    this.#options = init.options;
    this.#directory = init.directory;
    this.#authority = init.authority;
    this.certificates = init.certificates;
    this.electionTimeoutMs = init.options.electionTimeoutMs ?? 1_000;
    this.#etcd = init.etcd;
    this.#etcdctl = init.etcdctl;
    this.#steadyFlags = init.steadyFlags;
  }

  static async start(options: EtcdClusterOptions): Promise<EtcdCluster> {
    const places = options.binaries === undefined ? [] : [options.binaries];
    const etcd = requireBinary('etcd', ...places);
    const etcdctl = requireBinary('etcdctl', ...places);
    const directory = await createTemporaryDirectory('etcd-cluster');
    const tls = options.tls === true || options.clientCertAuth === true;
    const authority = tls ? (options.authority ?? (await CertificateAuthority.create('etcd authority'))) : undefined;
    const certificates = authority && {
      caFile: await authority.writeTo(directory.path),
      ...(await authority.issueFiles(directory.path, 'client', { commonName: 'client' })),
    };
    const cluster = new EtcdCluster({
      options,
      directory,
      authority,
      certificates,
      etcd,
      etcdctl,
      steadyFlags: await findSteadyFlags(etcd),
    });
    try {
      await cluster.#startAll();
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  get members(): readonly EtcdMember[] {
    return [...this.#members.values()].map((member) => describe(member));
  }

  /** Client URLs of all members, whether they run or not. */
  get endpoints(): readonly string[] {
    return this.members.map((member) => member.clientUrl);
  }

  member(name: string): EtcdMember {
    return describe(this.#find(name));
  }

  /** Returns a member's status, or undefined if it does not answer within two seconds. */
  async readStatus(name: string): Promise<EtcdStatus | undefined> {
    const [status] = await this.#readStatuses([name]);
    return status;
  }

  /**
   * Waits until a quorum, including the leader itself, reports the same leader. The leader must answer too, because the
   * others keep reporting a dead leader until the election is over.
   */
  async waitForLeader(timeoutMs = HANG_TIMEOUT_MS): Promise<EtcdMember> {
    return until('a leader that a quorum agrees on', () => this.#findAgreedLeader(), { timeoutMs });
  }

  /** The voters that run and do not lead. */
  async listFollowers(): Promise<readonly EtcdMember[]> {
    const leader = await this.waitForLeader();
    return this.#listServingVoters().filter(({ id }) => id !== leader.id);
  }

  /** Waits until every running voter serves a linearizable read (learners never do). */
  async waitHealthy(timeoutMs = HANG_TIMEOUT_MS): Promise<void> {
    const names = this.#listServingVoters().map(({ name }) => name);
    const areHealthy = async (): Promise<boolean> => {
      if (!this.#isOpen()) return (await this.etcdctlAt(names, 'endpoint', 'health')).exitCode === 0;
      const answers = await this.#ask(names, 'kv/range', { key: btoa('health') });
      return answers.length > 0 && answers.length === names.length;
    };
    await until('every member healthy', areHealthy, { timeoutMs });
  }

  /** SIGTERM: a leader hands its leadership over first. */
  async stopMember(name: string): Promise<void> {
    await this.#find(name).process.stop();
  }

  /** SIGKILL */
  async killMember(name: string): Promise<void> {
    await this.#find(name).process.kill();
  }

  /** SIGSTOP: connections stay open, nobody answers. */
  pauseMember(name: string): void {
    this.#find(name).process.pause();
  }

  resumeMember(name: string): void {
    this.#find(name).process.resume();
  }

  /** Starts a stopped member again on its own data; resolves when it serves (which takes a quorum). */
  async restartMember(name: string): Promise<EtcdMember> {
    const member = this.#find(name);
    await member.process.stop();
    member.process = await this.#launch(member, 'existing', this.#formatInitialCluster());
    await this.#learnId(member);
    return describe(member);
  }

  /** Ends a member and starts it again on its own data, with the etcd of this directory. */
  async upgradeMember(name: string, binaries: string): Promise<EtcdMember> {
    this.#programs.set(name, requireBinary('etcd', binaries));
    return this.restartMember(name);
  }

  /** Adds a member that does not vote, and starts it. */
  async addLearner(name = `etcd-${this.#members.size}`): Promise<EtcdMember> {
    const member = await this.#plan(name, '127.0.0.1');
    // etcd rejects a new member until the others have been connected for five seconds.
    await until('the learner is added', async () => {
      await addMember((...args) => this.#runCommand(...args), member, '--learner');
      return true;
    });
    const initialCluster = `${this.#formatInitialCluster()},${name}=${member.peerUrl}`;
    const process = await this.#launch(member, 'existing', initialCluster);
    const started = { ...member, id: '', learner: true, process };
    this.#members.set(name, started);
    await this.#learnId(started);
    return describe(started);
  }

  /** `etcdctl member remove`; the member stops, and its data is deleted. */
  async removeMember(name: string): Promise<void> {
    const { id, process, dataDir } = this.#find(name);
    this.#members.delete(name);
    await until('the member is removed', async () => {
      await removeMember((...args) => this.#runCommand(...args), id);
      return true;
    });
    await process.stop();
    await rm(dataDir, { recursive: true });
  }

  /** Makes a learner a voter, as soon as it has caught up. */
  async promote(name: string): Promise<void> {
    const member = this.#find(name);
    await until('the promotion', async () => {
      await promoteMember((...args) => this.#runCommand(...args), member.id);
      return true;
    });
    member.learner = false;
  }

  /** Moves the leadership to this member, and waits until that is agreed on. */
  async moveLeader(name: string): Promise<EtcdMember> {
    const target = this.#find(name);
    return until('the move of the leadership', async () => {
      const leader = await this.waitForLeader();
      if (leader.id === target.id) return leader;
      await this.etcdctlAt([leader.name], 'move-leader', target.id);
      return undefined;
    });
  }

  async put(key: string, value: string): Promise<void> {
    await this.#runCommand('put', '--', key, value);
  }

  /** The value, or undefined if there is none; a linearizable read. */
  async get(key: string): Promise<string | undefined> {
    const stdout = await this.#runCommand('get', '--write-out', 'simple', '--', key);
    return stdout === '' ? undefined : stdout.slice(stdout.indexOf('\n') + 1);
  }

  /** Runs etcdctl against all running voters, as root where authentication is on. Does not throw. */
  async etcdctl(...args: readonly string[]): Promise<CommandResult> {
    return this.etcdctlAt(
      this.#listServingVoters().map(({ name }) => name),
      ...args,
    );
  }

  /** Runs etcdctl against these members. Does not throw. */
  async etcdctlAt(names: readonly string[], ...args: readonly string[]): Promise<CommandResult> {
    const tls = this.certificates;
    const result = await execa(
      this.#etcdctl,
      [
        `--endpoints=${names.map((name) => this.#find(name).clientUrl).join(',')}`,
        '--dial-timeout=2s',
        '--command-timeout=2s',
        ...(tls ? [`--cacert=${tls.caFile}`, `--cert=${tls.certFile}`, `--key=${tls.keyFile}`] : []),
        ...this.#buildTlsFlags(),
        ...(this.#rootPassword === undefined ? [] : [`--user=root:${this.#rootPassword}`]),
        ...args,
      ],
      { reject: false, extendEnv: false, env: etcdEnvironment(), timeout: 20_000 },
    );
    return { exitCode: result.exitCode ?? 1, stdout: result.stdout, stderr: result.stderr };
  }

  /** Adds a user and, where given, a role for it that exists (root is one). */
  async addUser({ username, password }: EtcdCredentials, role?: string): Promise<void> {
    await this.#runCommand('user', 'add', `${username}:${password}`);
    if (role !== undefined) await this.#runCommand('user', 'grant-role', username, role);
  }

  /** Issues another certificate from the CA that members and clients share. */
  async issue(request: CertificateRequest): Promise<Certificate> {
    if (this.#authority === undefined) throw new Error('the cluster has no TLS');
    return this.#authority.issue(request);
  }

  /** Ends every member and removes the data. */
  async stop(): Promise<void> {
    // The data is thrown away, so there is no need to wait for leadership transfers.
    await Promise.all([...this.#members.values()].map((member) => member.process.kill()));
    await this.#directory.remove();
  }

  async #startAll(): Promise<void> {
    const planned = await this.#planAll();
    const initialCluster = planned.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
    for (const member of planned) {
      const process = await this.#launch(member, 'new', initialCluster);
      this.#members.set(member.name, { ...member, id: '', learner: false, process });
    }
    // No member answers until a quorum runs.
    await Promise.all([...this.#members.values()].map((member) => this.#learnId(member)));
    await this.waitHealthy();
    if (this.#options.auth) await this.#enableAuth(this.#options.auth);
  }

  async #planAll(): Promise<readonly MemberPlan[]> {
    const { names, hosts = [], members = names?.length ?? 3 } = this.#options;
    const all = Array.from({ length: members }, (_, ordinal) =>
      this.#plan(names?.[ordinal] ?? `etcd-${ordinal}`, hosts[ordinal] ?? '127.0.0.1'),
    );
    return Promise.all(all);
  }

  async #plan(name: string, host: string): Promise<MemberPlan> {
    const { selfSigned = false, certificateNames } = this.#options;
    const scheme = this.#authority || selfSigned ? 'https' : 'http';
    const port = this.#options.clientPort ?? (await findFreePort(host));
    return {
      name,
      host,
      port,
      clientUrl: `${scheme}://${host}:${port}`,
      peerUrl: `http://${host}:${await findFreePort(host)}`,
      dataDir: join(this.#directory.path, name),
      serverCertificate: await this.#authority?.issueFiles(this.#directory.path, name, {
        commonName: name,
        names: certificateNames?.(name) ?? [
          ...new Set(['localhost', '127.0.0.1', host, name, `${name}.etcd.default.svc`]),
        ],
      }),
    };
  }

  async #launch(member: MemberPlan, state: 'new' | 'existing', initialCluster: string): Promise<ManagedProcess> {
    const { serverCertificate: server } = member;
    const args = [
      `--name=${member.name}`,
      `--data-dir=${member.dataDir}`,
      `--listen-client-urls=${member.clientUrl}`,
      `--advertise-client-urls=${member.clientUrl}`,
      `--listen-peer-urls=${member.peerUrl}`,
      `--initial-advertise-peer-urls=${member.peerUrl}`,
      `--initial-cluster=${initialCluster}`,
      `--initial-cluster-state=${state}`,
      `--election-timeout=${this.electionTimeoutMs}`,
      `--heartbeat-interval=${this.#options.heartbeatMs ?? 100}`,
      ...this.#steadyFlags,
      ...(server ? [`--cert-file=${server.certFile}`, `--key-file=${server.keyFile}`] : []),
      // A trusted CA alone would make etcd require client certificates.
      ...(this.#options.clientCertAuth && this.certificates
        ? ['--client-cert-auth', `--trusted-ca-file=${this.certificates.caFile}`]
        : []),
      ...(this.#options.selfSigned ? ['--auto-tls'] : []),
      ...buildMetricsFlags(member.host, this.#options.metricsPorts),
      ...(this.#options.args ?? []),
    ];
    return ManagedProcess.start(this.#programs.get(member.name) ?? this.#etcd, args, {
      name: `etcd ${member.name}`,
      env: etcdEnvironment(),
    });
  }

  /** A member answers Status only once it has joined: this is also the wait for readiness. */
  async #learnId(member: Started): Promise<void> {
    const status = await member.process.waitOrExplain('no answer to a status request', HANG_TIMEOUT_MS, () =>
      this.readStatus(member.name),
    );
    member.id = status.memberId;
  }

  async #enableAuth({ username, password }: EtcdCredentials): Promise<void> {
    await this.addUser({ username: 'root', password });
    // The role may already exist. If it could not be created, the next command fails.
    await this.etcdctl('role', 'add', 'root');
    await this.#runCommand('user', 'grant-role', 'root', 'root');
    if (username !== 'root') await this.addUser({ username, password });
    await this.#runCommand('auth', 'enable');
    this.#rootPassword = password;
    await this.waitHealthy();
  }

  #listServingVoters(): readonly EtcdMember[] {
    return this.members.filter(({ learner, process }) => !learner && process.active);
  }

  async #findAgreedLeader(): Promise<EtcdMember | undefined> {
    const statuses = await this.#readStatuses(this.#listServingVoters().map(({ name }) => name));
    const own = statuses.find(({ memberId, leader }) => memberId === leader);
    const votes = statuses.filter(({ leader }) => leader === own?.memberId);
    const voters = this.members.filter(({ learner }) => !learner);
    if (own === undefined || votes.length <= voters.length / 2) return undefined;
    return voters.find(({ id }) => id === own.memberId);
  }

  /** Returns the statuses of the members that answer. etcdctl fails if one doesn't, but still prints the others. */
  async #readStatuses(names: readonly string[]): Promise<readonly EtcdStatus[]> {
    if (this.#isOpen()) {
      const answers = await this.#ask(names, 'maintenance/status', {});
      return statusesSchema.parse(answers.map((Status) => ({ Status }))) ?? [];
    }
    const { stdout } = await this.etcdctlAt(names, 'endpoint', 'status', '--write-out', 'json');
    return stdout === '' ? [] : (statusesSchema.parse(parseEtcdJson(stdout)) ?? []);
  }

  /** Without TLS and passwords, polling needs no etcdctl process. */
  #isOpen(): boolean {
    const isPlain = this.endpoints.every((url) => url.startsWith('http:'));
    return isPlain && this.#options.auth === undefined;
  }

  #ask(names: readonly string[], method: string, body: object): Promise<readonly unknown[]> {
    return askGateway(
      names.map((name) => this.#find(name).clientUrl),
      method,
      body,
    );
  }

  /** etcdctl connects by IP address, which not every certificate contains. */
  #buildTlsFlags(): readonly string[] {
    const { selfSigned = false, certificateNames } = this.#options;
    if (!selfSigned && certificateNames === undefined) return [];
    return ['--insecure-transport=false', '--insecure-skip-tls-verify'];
  }

  async #runCommand(...args: readonly string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.etcdctl(...args);
    if (exitCode !== 0) throw new Error(`etcdctl ${args.join(' ')}: ${stderr || stdout}`);
    return stdout;
  }

  #formatInitialCluster(): string {
    return this.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  }

  #find(name: string): Started {
    const member = this.#members.get(name);
    if (member === undefined) throw new Error(`no etcd member ${name}`);
    return member;
  }
}

function buildMetricsFlags(host: string, ports: readonly number[] = []): readonly string[] {
  const urls = ports.map((port) => `http://${host}:${port}`);
  return urls.length === 0 ? [] : [`--listen-metrics-urls=${urls.join(',')}`];
}

function describe(member: Started): EtcdMember {
  return { ...member, address: `${member.host}:${member.port}` };
}
