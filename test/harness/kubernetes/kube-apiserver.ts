import { execa } from 'execa';
import { generateKeyPairSync } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { CertificateAuthority, type Certificate, type CertificateFiles } from '../network/certificates.ts';
import { startEtcdCluster, type CommandResult, type EtcdCluster } from '../etcd/etcd-cluster.ts';
import { KubeClient } from './kube-client.ts';
import { findKubernetesBinaries } from '../programs/kubernetes-binaries.ts';
import { findFreePort } from '../network/loopback.ts';
import { ManagedProcess } from '../processes/managed-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { MissingBinary, requireBinary } from '../programs/require-binary.ts';
import { storeEtcd } from './store-etcd.ts';

const START_ATTEMPTS = 3;
/** Collects garbage less often, which trades memory for CPU. */
const RARE_COLLECTION = { GOGC: '400' };
/** kubectl exits before it has much garbage to collect. */
const NO_COLLECTION = { GOGC: 'off' };

/** With these arguments, a call to a webhook whose Service has no endpoints fails at once, and opens no connection. */
export const NO_SERVICE_ADDRESSES = ['--enable-aggregator-routing=true'];

export interface KubeApiserverOptions {
  /** More arguments for kube-apiserver. If a flag is repeated, the last value applies. */
  readonly args?: readonly string[];
  /** An etcd to use as its store, which it does not stop. By default it starts its own. */
  readonly store?: EtcdCluster | undefined;
  /** The CA of the server and its clients, and all that their CA bundles hold. By default a new root. */
  readonly authority?: CertificateAuthority | undefined;
}

export interface Identity {
  readonly user: string;
  readonly groups?: readonly string[];
}

const ADMIN: Identity = { user: 'kubernetes-admin', groups: ['system:masters'] };

/** Starts an API server on loopback with an etcd of its own: empty, without any controller. */
export async function startKubeApiserver(options: KubeApiserverOptions = {}): Promise<KubeApiserver> {
  const binaries = await findKubernetesBinaries();
  if (binaries === undefined) throw new MissingBinary('kube-apiserver');
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await KubeApiserver.start(binaries, options);
    } catch (error) {
      // Another process can take a free port before the server binds it.
      if (attempt === START_ATTEMPTS || !/address already in use/.test(String(error))) throw error;
    }
  }
}

interface Parts {
  readonly binaries: string;
  readonly directory: TemporaryDirectory;
  readonly authority: CertificateAuthority;
  /** Its own etcd, or undefined if it was given one. */
  readonly etcd: EtcdCluster | undefined;
  readonly process: ManagedProcess;
  readonly launch: () => Promise<ManagedProcess>;
  readonly server: string;
}

export class KubeApiserver {
  /** https://127.0.0.1:PORT */
  readonly server: string;
  /** The CA of the server and its clients, in PEM. */
  readonly ca: string;
  /** The kubeconfig of an administrator with all permissions. */
  readonly kubeconfig: string;
  readonly admin: KubeClient;
  /** Where kubectl and kube-controller-manager are. */
  readonly binaries: string;
  readonly #parts: Parts;
  #process: ManagedProcess;
  #controllerManager: ManagedProcess | undefined;
  #scheduler: ManagedProcess | undefined;

  private constructor(parts: Parts, admin: KubeClient) {
    this.server = parts.server;
    this.ca = parts.authority.cert;
    this.#process = parts.process;
    this.binaries = parts.binaries;
    this.kubeconfig = join(parts.directory.path, 'admin.kubeconfig');
    this.admin = admin;
    this.#parts = parts;
  }

  static async start(binaries: string, options: KubeApiserverOptions): Promise<KubeApiserver> {
    const { args = [], store } = options;
    const directory = await createTemporaryDirectory('kube-apiserver');
    let etcd: EtcdCluster | undefined;
    try {
      if (store === undefined) etcd = await startStore(binaries);
      const authority = options.authority ?? (await CertificateAuthority.create('kubernetes'));
      const port = await findFreePort();
      const server = `https://127.0.0.1:${port}`;
      const identity = await issueIdentity(authority, ADMIN);
      const admin = new KubeClient({ server, ca: authority.cert, identity });
      const serving = await buildServerArguments({
        directory: directory.path,
        authority,
        etcd: store ?? etcd,
        port,
      });
      const launch = (): Promise<ManagedProcess> =>
        ManagedProcess.start(requireBinary('kube-apiserver', binaries), [...serving, ...args], {
          env: { ...process.env, ...RARE_COLLECTION },
          ready: () => isReady(admin),
          readyTimeoutMs: 90_000,
        });
      const started = new KubeApiserver(
        { binaries, directory, authority, etcd, process: await launch(), launch, server },
        admin,
      );
      await writeFile(started.kubeconfig, kubeconfigText(started, identity), { mode: 0o600 });
      return started;
    } catch (error) {
      await etcd?.stop();
      await directory.remove();
      throw error;
    }
  }

  get process(): ManagedProcess {
    return this.#process;
  }

  /** Kills the API server and starts it again, at its old address and on what its etcd holds. */
  async restart(whileAway: () => Promise<void> = async () => {}): Promise<void> {
    await this.#process.kill();
    await whileAway();
    this.#process = await this.#parts.launch();
  }

  /** A client that the API server knows by this name. */
  async createClient(identity: Identity): Promise<KubeClient> {
    const certificate = await issueIdentity(this.#parts.authority, identity);
    return new KubeClient({ server: this.server, ca: this.ca, identity: certificate });
  }

  /** Writes a kubeconfig for another user, and returns its path. */
  async writeKubeconfig(identity: Identity): Promise<string> {
    const path = join(this.#parts.directory.path, `${identity.user.replaceAll(/[^\w.-]/g, '-')}.kubeconfig`);
    const certificate = await issueIdentity(this.#parts.authority, identity);
    await writeFile(path, kubeconfigText(this, certificate), { mode: 0o600 });
    return path;
  }

  /** Runs kubectl as the administrator. Does not throw. */
  async kubectl(...args: readonly string[]): Promise<CommandResult> {
    return this.#kubectl(args, '');
  }

  /** Like `kubectl`, with `input` on stdin. */
  async kubectlWith(input: string, ...args: readonly string[]): Promise<CommandResult> {
    return this.#kubectl(args, input);
  }

  /** Applies these objects in this order, without starting kubectl for it. */
  async apply(...objects: readonly unknown[]): Promise<void> {
    for (const object of objects) await this.admin.apply(object);
  }

  /** Starts kube-controller-manager; it ends with the API server at the latest. */
  async startControllerManager(
    controllers: readonly string[] = DEFAULT_CONTROLLERS,
    args: readonly string[] = [],
  ): Promise<ManagedProcess> {
    const { directory, authority } = this.#parts;
    const getOwnPath = (name: string): string => join(directory.path, name);
    const kubeconfig = await this.writeKubeconfig({ user: 'system:kube-controller-manager' });
    const port = await findFreePort();
    const serving = await authority.issueFiles(directory.path, 'kube-controller-manager', {
      commonName: 'kube-controller-manager',
      names: ['127.0.0.1'],
    });
    const health = new KubeClient({
      server: `https://127.0.0.1:${port}`,
      ca: this.ca,
      identity: await issueIdentity(authority, ADMIN),
    });
    await writeFile(getOwnPath('ca.key'), await authority.exportKey(), { mode: 0o600 });
    const program = requireBinary('kube-controller-manager', this.binaries);
    this.#controllerManager = await ManagedProcess.start(
      program,
      [
        `--kubeconfig=${kubeconfig}`,
        `--authentication-kubeconfig=${kubeconfig}`,
        `--authorization-kubeconfig=${kubeconfig}`,
        `--controllers=${controllers.join(',')}`,
        '--bind-address=127.0.0.1',
        `--secure-port=${port}`,
        `--tls-cert-file=${serving.certFile}`,
        `--tls-private-key-file=${serving.keyFile}`,
        '--leader-elect=false',
        '--use-service-account-credentials',
        `--service-account-private-key-file=${getOwnPath('service-account.key')}`,
        `--root-ca-file=${getOwnPath('ca.crt')}`,
        `--cluster-signing-cert-file=${getOwnPath('ca.crt')}`,
        `--cluster-signing-key-file=${getOwnPath('ca.key')}`,
        ...args,
      ],
      {
        env: { ...process.env, ...RARE_COLLECTION },
        ready: async () => (await health.requestText('GET', '/healthz')) === 'ok',
      },
    );
    health.close();
    return this.#controllerManager;
  }

  /** Starts kube-scheduler, which ends with the API server. */
  async startScheduler(): Promise<void> {
    const kubeconfig = await this.writeKubeconfig({ user: 'system:kube-scheduler' });
    const program = requireBinary('kube-scheduler', this.binaries);
    this.#scheduler = await ManagedProcess.start(program, [
      `--kubeconfig=${kubeconfig}`,
      '--secure-port=0',
      '--leader-elect=false',
    ]);
  }

  async stop(): Promise<void> {
    this.admin.close();
    // Its data is thrown away, so there is no need for a graceful stop.
    await this.#controllerManager?.kill();
    await this.#scheduler?.kill();
    await this.#process.kill();
    await this.#parts.etcd?.stop();
    await this.#parts.directory.remove();
  }

  async #kubectl(args: readonly string[], input: string): Promise<CommandResult> {
    const result = await execa(
      requireBinary('kubectl', this.binaries),
      [`--kubeconfig=${this.kubeconfig}`, ...args],
      // kubectl writes its discovery cache below HOME.
      { reject: false, input, env: { HOME: this.#parts.directory.path, KUBERC: 'off', ...NO_COLLECTION } },
    );
    return { exitCode: result.exitCode ?? 1, stdout: result.stdout, stderr: result.stderr };
  }
}

/** Omits the node lifecycle controller, because the stand-in kubelet sends no heartbeats. */
const DEFAULT_CONTROLLERS: readonly string[] = [
  'statefulset',
  'replicaset',
  'deployment',
  'disruption',
  'endpoint',
  'garbagecollector',
  'namespace',
  'podgc',
  'serviceaccount',
];

async function startStore(binaries: string): Promise<EtcdCluster> {
  const own = await storeEtcd(binaries);
  // A single member can't lose an election, so it need not wait long for the first.
  const alone = { members: 1, electionTimeoutMs: 250, heartbeatMs: 50 };
  return startEtcdCluster({ ...alone, ...(own === undefined ? {} : { binaries: own }) });
}

function storeArguments(etcd: EtcdCluster | undefined): readonly string[] {
  if (etcd === undefined) throw new Error('there is no etcd to keep anything in');
  const { endpoints, certificates: files } = etcd;
  return [
    `--etcd-servers=${endpoints.join(',')}`,
    ...(files === undefined
      ? []
      : [`--etcd-cafile=${files.caFile}`, `--etcd-certfile=${files.certFile}`, `--etcd-keyfile=${files.keyFile}`]),
  ];
}

async function isReady(admin: KubeClient): Promise<boolean> {
  // Pods go into a namespace that a start-up hook creates after the server is ready.
  await admin.requestText('GET', '/readyz');
  await admin.get('/api/v1/namespaces/default');
  return true;
}

async function buildServerArguments(init: {
  readonly directory: string;
  readonly authority: CertificateAuthority;
  readonly etcd: EtcdCluster | undefined;
  readonly port: number;
}): Promise<readonly string[]> {
  const { directory, authority, etcd, port } = init;
  const caFile = await authority.writeTo(directory);
  const serving: CertificateFiles = await authority.issueFiles(directory, 'kube-apiserver', {
    commonName: 'kube-apiserver',
    names: ['localhost', '127.0.0.1', 'kubernetes', 'kubernetes.default.svc'],
  });
  const serviceAccountKey = join(directory, 'service-account.key');
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  await writeFile(serviceAccountKey, privateKey.export({ type: 'sec1', format: 'pem' }), {
    mode: 0o600,
  });
  return [
    ...storeArguments(etcd),
    '--bind-address=127.0.0.1',
    // Otherwise it looks for the address of the default route, and does not start without one.
    '--advertise-address=127.0.0.1',
    `--secure-port=${port}`,
    // Endpoints of the service "kubernetes" may not be on loopback.
    '--endpoint-reconciler-type=none',
    '--service-cluster-ip-range=10.0.0.0/24',
    `--cert-dir=${directory}`,
    `--tls-cert-file=${serving.certFile}`,
    `--tls-private-key-file=${serving.keyFile}`,
    `--client-ca-file=${caFile}`,
    `--service-account-key-file=${serviceAccountKey}`,
    `--service-account-signing-key-file=${serviceAccountKey}`,
    '--service-account-issuer=https://kubernetes.default.svc',
    '--authorization-mode=Node,RBAC',
    '--allow-privileged=true',
    '--enable-admission-plugins=NodeRestriction',
    // This plugin would reject pods until a controller has created the service account "default".
    '--disable-admission-plugins=ServiceAccount',
    '--profiling=false',
  ];
}

async function issueIdentity(authority: CertificateAuthority, { user, groups = [] }: Identity): Promise<Certificate> {
  return authority.issue({ commonName: user, organizations: groups });
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}

function kubeconfigText(
  { server, ca }: { readonly server: string; readonly ca: string },
  { cert, key }: Certificate,
): string {
  return stringify({
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster: { server, 'certificate-authority-data': base64(`${ca}\n`) } }],
    users: [
      {
        name: 'test',
        user: {
          'client-certificate-data': base64(`${cert}\n`),
          'client-key-data': base64(`${key}\n`),
        },
      },
    ],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  });
}
