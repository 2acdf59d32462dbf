import { Etcd3 } from 'etcd3';
import { execa } from 'execa';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { z } from 'zod';
import { etcdEnvironment } from '../etcd/etcd-cluster.ts';
import { bindClaim, getClaimName } from '../kubernetes/claims.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import { startKubelet, type RunningPod } from '../kubernetes/kubelet.ts';
import { createCommandRunner, type PodProcessesOptions } from '../kubernetes/pod-processes.ts';
import { CertificateAuthority } from '../network/certificates.ts';
import { startAlias, startSilentListener, type Listener } from '../network/loopback.ts';
import type { ManagedProcess } from '../processes/managed-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { until } from '../processes/until.ts';
import { findHelmBinary } from '../programs/helm.ts';
import { requireBinary } from '../programs/require-binary.ts';
import {
  buildChartObjects,
  hasPassword,
  hasTls,
  listPodNames,
  METRICS_PORT,
  ROOT_PASSWORD,
  type Barrier,
  type ChartValues,
} from './helm-etcd-chart.ts';
import { startNodePerPod } from './helm-etcd-nodes.ts';

const CLIENT_PORT = 2379;
const SLOW = { timeoutMs: 180_000, intervalMs: 500 };
const ENABLE_AUTHENTICATION = [`user add root:${ROOT_PASSWORD}`, 'user grant-role root root', 'auth enable'];

const statefulSetSchema = z.object({
  metadata: z.object({ generation: z.number() }),
  spec: z.object({ replicas: z.number() }),
  status: z.object({ observedGeneration: z.number(), updateRevision: z.string() }),
});
const podStatusSchema = z.object({ conditions: z.array(z.object({ type: z.string(), status: z.string() })) });

export interface HelmEtcdOptions extends ChartValues, Pick<PodProcessesOptions, 'getAddress'> {
  /** It must exist. */
  readonly namespace: string;
  /** The name of the release and of its objects. By default, `etcd`. */
  readonly name?: string;
  readonly barrier: Barrier;
  /** Each pod gets a node of its own, and stays Pending while that is cordoned. */
  readonly hasNodePerPod?: boolean;
  /** `blockPort` can be used, although the ports are open at first. */
  readonly hasFirewall?: boolean;
  /** The firewall blocks the client port at first, and no other. */
  readonly isClientPortBlocked?: boolean;
}

/**
 * An etcd cluster that Helm has installed, with a node of its own. A pod is Ready while its etcd runs, and each PVC is
 * a directory that outlives the pods. Needs the StatefulSet controller.
 */
export class HelmEtcd {
  readonly name: string;
  readonly namespace: string;
  readonly nodeName: string;
  readonly barrier: Barrier;
  /** The pods that it was installed with, and their PVCs. */
  readonly pods: readonly string[];
  readonly claims: readonly string[];
  readonly #api: KubeApiserver;
  readonly #options: HelmEtcdOptions;
  readonly #directory: TemporaryDirectory;
  readonly #processes = new Map<string, ManagedProcess>();
  readonly #firewall: Listener[] = [];
  #secret: Readonly<Record<string, string>> = { password: ROOT_PASSWORD };
  #values: ChartValues;
  #nodes: { stop(): Promise<void> } | undefined;
  #needsLogin = false;
  readonly #running = new Set<string>();
  #fewestRunning = 0;
  #exitsAreShown: Promise<unknown> = Promise.resolve();

  private constructor(api: KubeApiserver, options: HelmEtcdOptions, directory: TemporaryDirectory) {
    this.name = options.name ?? 'etcd';
    this.namespace = options.namespace;
    this.nodeName = `${this.namespace}-${this.name}`;
    this.barrier = options.barrier;
    this.pods = listPodNames(this.name, options.replicas);
    this.claims = this.pods.map(getClaimName);
    this.#api = api;
    this.#options = options;
    this.#values = options;
    this.#directory = directory;
  }

  /** Installs the chart, and waits until etcd is Ready and has stored the key that `hasData` reads. */
  static async start(api: KubeApiserver, options: HelmEtcdOptions): Promise<HelmEtcd> {
    const etcd = new HelmEtcd(api, options, await createTemporaryDirectory('helm-etcd'));
    if (hasTls(etcd.barrier)) await etcd.#issueCertificate();
    if (etcd.barrier === 'a blocked port') await etcd.blockPort();
    else if (options.hasFirewall) await etcd.#setFirewall(options.isClientPortBlocked ? [CLIENT_PORT] : []);
    const run = (pod: KubeObject) => etcd.#run(pod);
    etcd.#nodes = options.hasNodePerPod
      ? startNodePerPod({ api, podsPath: etcd.#podsPath, getNodeName: (pod) => etcd.getNodeName(pod), run })
      : await startKubelet({ api, nodeName: etcd.nodeName, run });
    await etcd.install();
    if (hasPassword(etcd.barrier)) await etcd.enableAuthentication();
    await until('etcd takes a write', () => etcd.etcdctl(`put owner ${etcd.nodeName}`));
    return etcd;
  }

  /** Installs or upgrades the release with these changes to its last values, and waits for the rollout. */
  async install(changes: Partial<ChartValues> = {}): Promise<void> {
    await this.runHelmUpgrade(changes);
    await this.awaitRollout();
  }

  /** Like `install`, but does not wait for the rollout. */
  async runHelmUpgrade(changes: Partial<ChartValues>): Promise<void> {
    this.#values = { ...this.#values, ...changes };
    const { name, barrier } = this;
    const nodeName = this.#options.hasNodePerPod ? undefined : this.nodeName;
    const objects = buildChartObjects({ name, nodeName, barrier, secret: this.#secret }, this.#values);
    const chart = this.#getPath('chart');
    await mkdir(join(chart, 'templates'), { recursive: true });
    await writeFile(join(chart, 'Chart.yaml'), stringify({ apiVersion: 'v2', name: 'etcd', version: '1.0.0' }));
    await writeFile(join(chart, 'templates/all.yaml'), objects.map((object) => stringify(object)).join('---\n'));
    await this.#helm('upgrade', '--install', name, chart);
  }

  /** Runs `helm uninstall`, and by default waits until the pods are gone. */
  async uninstall({ wait = true } = {}): Promise<void> {
    await this.#helm('uninstall', this.name);
    if (wait) await this.awaitPodsGone();
  }

  async awaitPodsGone(): Promise<void> {
    await until(`the pods of ${this.nodeName} are gone`, async () => (await this.#listPods()).length === 0, SLOW);
  }

  /** Waits until the StatefulSet has exactly its pods, all up to date and Ready. */
  async awaitRollout(): Promise<void> {
    const isRolledOut = async () => {
      const { metadata, spec, status } = statefulSetSchema.parse(await this.#api.admin.get(this.#statefulSetPath));
      const pods = await this.#listPods();
      const isDone = (pod: KubeObject) =>
        pod.metadata.labels?.['controller-revision-hash'] === status.updateRevision && isReady(pod);
      return status.observedGeneration === metadata.generation && pods.length === spec.replicas && pods.every(isDone);
    };
    await until(`${this.nodeName} is rolled out`, isRolledOut, SLOW);
  }

  /** Scales the StatefulSet without changing etcd's member list, and waits for the pods. */
  async scale(replicas: number): Promise<void> {
    await this.#api.admin.patch(`${this.#statefulSetPath}/scale`, { spec: { replicas } });
    await this.awaitRollout();
  }

  /** True if the pod's member has the key that was stored after the installation. */
  async hasData(pod = `${this.name}-0`): Promise<boolean> {
    return (await until(`${pod} is read`, () => this.etcdctl('get owner --print-value-only', pod))) === this.nodeName;
  }

  async enableAuthentication(): Promise<void> {
    for (const command of ENABLE_AUTHENTICATION) await this.etcdctl(command);
    this.#needsLogin = true;
  }

  async disableAuthentication(): Promise<void> {
    await this.etcdctl('auth disable');
    this.#needsLogin = false;
  }

  /** Returns the pod whose member leads, as etcd tells a client that has logged in. */
  findLeader(): Promise<string> {
    return until(`${this.nodeName} has a leader`, async () => {
      for (const pod of this.#running) {
        // The fifth column is "is leader".
        if ((await this.etcdctl('endpoint status', pod)).split(', ')[4] === 'true') return pod;
      }
      return undefined;
    });
  }

  async moveLeader(pod: string): Promise<void> {
    await until(`${pod} leads`, async () => {
      const leader = await this.findLeader();
      if (leader !== pod) await this.etcdctl(`move-leader ${await this.#findMemberId(pod)}`, leader);
      return leader === pod;
    });
  }

  /** Raises an alarm for the pod's member by etcd's API, for which etcdctl has no command. */
  async raiseAlarm(alarm: 'Corrupt' | 'Nospace', pod: string): Promise<void> {
    const memberID = BigInt(`0x${await this.#findMemberId(pod)}`).toString();
    const read = (file: string) => Buffer.from(this.#secret[file] ?? '');
    const client = new Etcd3({
      hosts: this.#getClientUrl(pod),
      ...(this.#needsLogin && { auth: { username: 'root', password: ROOT_PASSWORD } }),
      ...(hasTls(this.barrier) && {
        credentials: { rootCertificate: read('ca.crt'), certChain: read('tls.crt'), privateKey: read('tls.key') },
        // TLS does not allow an IP address as the server's name.
        grpcOptions: { 'grpc.ssl_target_name_override': `${pod}.${this.name}` },
      }),
    });
    await client.maintenance.alarm({ action: 'Activate', alarm, memberID }).finally(() => client.close());
  }

  /** Runs the work, and returns the lowest number of members that ran at any moment of it. */
  async countFewestRunning(work: () => Promise<unknown>): Promise<number> {
    this.#fewestRunning = this.#running.size;
    await work();
    return this.#fewestRunning;
  }

  /** Runs the work. Meanwhile a container whose etcd ends shows as running, as it does once a kubelet has restarted it. */
  async hideExits(work: () => Promise<unknown>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#exitsAreShown = promise;
    await work().finally(resolve);
  }

  async addMember(pod: string, { isLearner = false } = {}): Promise<void> {
    const command = `member add ${pod} --peer-urls=http://${this.getHost(pod)}:2380 --learner=${isLearner}`;
    await until(`${pod} is added to etcd`, () => this.etcdctl(command));
  }

  async promoteMember(pod: string): Promise<void> {
    await until(`${pod} is promoted`, async () => this.etcdctl(`member promote ${await this.#findMemberId(pod)}`));
  }

  async removeMember(pod: string): Promise<void> {
    // etcd rejects a change of its members until they have been connected for five seconds.
    await until(`${pod} is removed from etcd`, async () => {
      const id = await this.#findMemberId(pod);
      return id === undefined || this.etcdctl(`member remove ${id}`);
    });
  }

  /** Adds the pod's member to etcd, and deletes the pod, so that a new one joins. Needs the state `existing`. */
  async rejoin(pod: string, options: { readonly isLearner?: boolean } = {}): Promise<void> {
    await this.addMember(pod, options);
    await this.#api.admin.delete(`/api/v1/namespaces/${this.namespace}/pods/${pod}`);
    await this.awaitRollout();
  }

  /** Lets etcd-guard's connections through. Needs a firewall, or the barrier `a blocked port`. */
  async openPort(): Promise<void> {
    await this.#setFirewall([]);
  }

  /** Drops etcd-guard's connections, as a NetworkPolicy does. */
  async blockPort(): Promise<void> {
    await this.#setFirewall([CLIENT_PORT, METRICS_PORT]);
  }

  getNodeName(pod: string): string {
    return this.#options.hasNodePerPod ? `${this.namespace}-${pod}` : this.nodeName;
  }

  /** Returns the pod's latest etcd. */
  getProcess(pod: string): ManagedProcess {
    const process = this.#processes.get(pod);
    if (process === undefined) throw new Error(`${pod} has never run`);
    return process;
  }

  /** Returns the address at which the pod's etcd listens. */
  getHost(pod: string): string {
    return this.#options.getAddress(this.namespace, pod);
  }

  /** Runs etcdctl against the pod's member, with the credentials that it needs. */
  async etcdctl(command: string, pod = `${this.name}-0`): Promise<string> {
    const args = [
      `--endpoints=${this.#getClientUrl(pod)}`,
      ...(hasTls(this.barrier) ? ['--cacert=ca.crt'] : []),
      ...(this.barrier === 'client certificates' ? ['--cert=tls.crt', '--key=tls.key'] : []),
      ...(this.#needsLogin ? [`--user=root:${ROOT_PASSWORD}`] : []),
      ...command.split(' '),
    ];
    const options = { cwd: this.#directory.path, extendEnv: false, env: etcdEnvironment() };
    return (await execa(requireBinary('etcdctl'), args, options)).stdout;
  }

  async stop(): Promise<void> {
    await this.#nodes?.stop();
    await this.#removeFirewall();
    await this.#directory.remove();
  }

  get #statefulSetPath(): string {
    return `/apis/apps/v1/namespaces/${this.namespace}/statefulsets/${this.name}`;
  }

  get #podsPath(): string {
    return `/api/v1/namespaces/${this.namespace}/pods?labelSelector=app.kubernetes.io/instance=${this.name}`;
  }

  #getClientUrl(pod: string): string {
    return `${hasTls(this.barrier) ? 'https' : 'http'}://${this.getHost(pod)}:${CLIENT_PORT}`;
  }

  async #findMemberId(pod: string): Promise<string | undefined> {
    const lines = (await this.etcdctl('member list')).split('\n');
    return lines.find((line) => line.includes(` ${pod}, `))?.split(',')[0];
  }

  #markStopped(pod: string): void {
    this.#running.delete(pod);
    this.#fewestRunning = Math.min(this.#fewestRunning, this.#running.size);
  }

  #getPath(name: string): string {
    return join(this.#directory.path, name);
  }

  /** Behind a firewall, the pod reports another address than etcd's, so only the peers and etcdctl reach etcd. */
  #getPodIp(pod: string): string {
    const hasFirewall = this.barrier === 'a blocked port' || this.#options.hasFirewall;
    return this.getHost(hasFirewall ? `firewall of ${pod}` : pod);
  }

  async #setFirewall(blockedPorts: readonly number[]): Promise<void> {
    await this.#removeFirewall();
    for (const pod of this.pods) {
      const ip = this.#getPodIp(pod);
      for (const port of [CLIENT_PORT, METRICS_PORT]) {
        const isBlocked = blockedPorts.includes(port);
        this.#firewall.push(
          await (isBlocked ? startSilentListener(ip, port) : startAlias(ip, `${this.getHost(pod)}:${port}`)),
        );
      }
    }
  }

  async #removeFirewall(): Promise<void> {
    for (const listener of this.#firewall.splice(0)) await listener.close();
  }

  async #issueCertificate(): Promise<void> {
    const authority = await CertificateAuthority.create();
    // The cluster may grow.
    const pods = listPodNames(this.name, Math.max(this.pods.length, 5));
    const names = pods.flatMap((pod) => [`${pod}.${this.name}`, this.getHost(pod)]);
    const { cert, key } = await authority.issue({ commonName: 'etcd', names });
    const files = { 'ca.crt': authority.cert, 'tls.crt': cert, 'tls.key': key };
    this.#secret = { ...(hasPassword(this.barrier) && this.#secret), ...files };
    for (const [file, text] of Object.entries(files)) await writeFile(this.#getPath(file), text);
  }

  async #run(pod: KubeObject): Promise<RunningPod> {
    const { name } = pod.metadata;
    const claim = `/api/v1/namespaces/${this.namespace}/persistentvolumeclaims/${getClaimName(name)}`;
    if (!this.#values.onEmptyDirs) await bindClaim(this.#api, await this.#api.admin.get(claim));
    const { getAddress } = this.#options;
    const running = await createCommandRunner(this.#api, { getAddress, claimsDirectory: this.#getPath('claims') })(pod);
    this.#processes.set(name, running.process);
    this.#running.add(name);
    void running.process.exit.then(() => this.#markStopped(name));
    const stop = (graceMs: number) => {
      this.#markStopped(name);
      return running.stop(graceMs);
    };
    const exit = running.process.exit.then((ended) => this.#exitsAreShown.then(() => ended));
    return { ...running, exit, stop, podIP: this.#getPodIp(name) };
  }

  #listPods(): Promise<readonly KubeObject[]> {
    return this.#api.admin.list(this.#podsPath);
  }

  async #helm(...args: readonly string[]): Promise<void> {
    await execa(await findHelmBinary(), [...args, '-n', this.namespace, `--kubeconfig=${this.#api.kubeconfig}`]);
  }
}

function isReady({ metadata, status }: KubeObject): boolean {
  const ready = podStatusSchema.parse(status).conditions.find(({ type }) => type === 'Ready');
  return metadata.deletionTimestamp === undefined && ready?.status === 'True';
}
