import { execa } from 'execa';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { CHART } from '../../../scripts/chart/files.ts';
import { ROOT } from '../../deploy/manifests.ts';
import { AutoProtected } from './auto-protected.ts';
import { unpackEarlierTree } from '../programs/earlier-program.ts';
import { LATEST_RELEASE } from '../programs/releases.ts';
import { LASTING_LEADER, startEtcdCluster, type EtcdCluster } from '../etcd/etcd-cluster.ts';
import { findHelmBinary } from '../programs/helm.ts';
import { readBlock } from '../docs/blocks.ts';
import { runInShell } from '../docs/shell.ts';
import { findFreePort } from '../network/loopback.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { statefulSet } from '../workloads/stateful-etcd.ts';

const historySchema = z.array(z.object({ revision: z.number(), app_version: z.string() }));

/** A cluster whose chart can be upgraded and rolled back, and a real etcd that etcd-0 leads. */
export class UpgradedCluster {
  readonly cluster: AutoProtected;
  readonly etcd: EtcdCluster;
  readonly #directory: TemporaryDirectory;

  private constructor(cluster: AutoProtected, etcd: EtcdCluster, directory: TemporaryDirectory) {
    this.cluster = cluster;
    this.etcd = etcd;
    this.#directory = directory;
  }

  static async start(options: {
    readonly program: string;
    /** More values for the chart. */
    readonly values?: readonly string[];
    /** The last byte of etcd-0's loopback address. */
    readonly firstHost: number;
    /** Controllers to run besides the garbage collector. */
    readonly controllers?: readonly string[];
    readonly apiArgs?: readonly string[];
  }): Promise<UpgradedCluster> {
    const { program, values = [], firstHost, controllers = [], apiArgs = [] } = options;
    const directory = await createTemporaryDirectory('upgraded');
    const hosts = [0, 1, 2].map((ordinal) => `127.0.0.${firstHost + ordinal}`);
    const clientPort = await findFreePort(hosts[0]);
    const [cluster, etcd] = await Promise.all([
      AutoProtected.start(program, { values, controllers, apiArgs }),
      startEtcdCluster({ members: 3, hosts, clientPort, ...LASTING_LEADER }),
    ]);
    await etcd.moveLeader('etcd-0');
    return new UpgradedCluster(cluster, etcd, directory);
  }

  /** Returns the directory of the latest release's chart. */
  async unpackReleasedChart(): Promise<string> {
    const checkout = join(this.#directory.path, 'released');
    await mkdir(checkout, { recursive: true });
    await unpackEarlierTree(LATEST_RELEASE, CHART, checkout);
    return join(checkout, CHART);
  }

  /** Runs Helm's commands, and replaces the replica by one of this program. */
  async changeVersion(commands: string, program: string): Promise<void> {
    await this.cluster.stopReplica();
    await this.paste(commands);
    await this.cluster.startReplica(program);
  }

  /** Rolls back as docs/install/upgrading.md says: to the last revision of another version than the one that runs. */
  async rollBack(program: string): Promise<void> {
    const args = ['history', 'etcd-guard', '-n=etcd-guard', '-o=json', `--kubeconfig=${this.cluster.api.kubeconfig}`];
    const history = historySchema.parse(JSON.parse((await execa(await findHelmBinary(), args)).stdout));
    const earlier = history.findLast(({ app_version: version }) => version !== history.at(-1)?.app_version);
    const commands = readBlock('docs/install/upgrading.md:helm-rollback', { REVISION: String(earlier?.revision) });
    await this.changeVersion(commands, program);
  }

  /** Runs Helm's commands in this checkout, without `--wait`: no controller runs the Deployment. */
  async paste(commands: string): Promise<void> {
    const script = `helm() { "$HELM" "$@"; }\n${commands.replaceAll(' --wait', '')}`;
    const { kubeconfig } = this.cluster.api;
    const env = { KUBECONFIG: kubeconfig, HOME: this.#directory.path, HELM: await findHelmBinary(), tag: 'new' };
    await runInShell(script, { cwd: ROOT, env });
  }

  /** Creates a namespace with the StatefulSet `etcd`, its claims, and a Ready pod for each member. */
  async runEtcd(name: string, labels: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.cluster.api.admin.create('/api/v1/namespaces', { metadata: { name, labels } });
    for (const member of this.etcd.members) {
      await this.createClaim(`/api/v1/namespaces/${name}`, { name: `data-${member.name}` });
    }
    await this.cluster.run(name, this.#buildStatefulSet(), this.etcd);
  }

  /** Creates a bound claim in the namespace at this path. */
  async createClaim(namespace: string, metadata: { readonly name: string }): Promise<void> {
    const { admin } = this.cluster.api;
    const claims = `${namespace}/persistentvolumeclaims`;
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
    await admin.create(claims, { metadata, spec });
    await admin.patch(`${claims}/${metadata.name}/status`, { status: { phase: 'Bound' } });
  }

  async stop(): Promise<void> {
    await this.cluster.stop();
    await this.etcd.stop();
    await this.#directory.remove();
  }

  #buildStatefulSet(): unknown {
    const { port } = this.etcd.member('etcd-0');
    const peers = this.etcd.members.map(({ name }) => `${name}=http://${name}.etcd:2380`);
    const command = [
      'etcd',
      '--data-dir=/data/etcd',
      `--listen-client-urls=http://0.0.0.0:${port}`,
      `--initial-cluster=${peers.join(',')}`,
    ];
    const ports = [{ name: 'client', containerPort: port }];
    const volumeMounts = [{ name: 'data', mountPath: '/data' }];
    const containers = [{ name: 'etcd', image: 'etcd:test', command, ports, volumeMounts }];
    const pods = { replicas: 3, port, spec: { containers } };
    const manifest = statefulSet({ name: 'etcd', claims: true }, pods);
    return { ...Object(manifest), metadata: { name: 'etcd' } };
  }
}
