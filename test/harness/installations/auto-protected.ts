import { execa } from 'execa';
import { join } from 'node:path';
import { z } from 'zod';
import { CHART } from '../../../scripts/chart/files.ts';
import { ROOT } from '../../deploy/manifests.ts';
import { CLAIM_PROTECTION } from '../kubernetes/claims.ts';
import { readContainerEnvironment, readContainerNodeFlags } from '../processes/container-environment.ts';
import { GUARD_USER } from './guarded-cluster.ts';
import { findHelmBinary } from '../programs/helm.ts';
import { startKubeApiserver, type KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import type { CertificateAuthority } from '../network/certificates.ts';
import { findFreePort } from '../network/loopback.ts';
import { ManagedProcess } from '../processes/managed-process.ts';
import { until } from '../processes/until.ts';
import { startServiceNetwork, type ServiceNetwork } from '../network/service-network.ts';

const DEPLOYMENT = '/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard';
const workloadSchema = z.object({
  serviceName: z.string().optional(),
  volumeClaimTemplates: z.array(z.object({ metadata: z.object({ name: z.string() }) })).default([]),
  template: z.object({
    metadata: z.object({ labels: z.record(z.string(), z.string()) }),
    spec: z.looseObject({
      volumes: z.array(z.unknown()).default([]),
      containers: z.array(z.looseObject({ name: z.string(), args: z.array(z.string()).default([]) })),
    }),
  }),
});

export const NO_DELETION_PROTECTION = 'autoProtect.deletionProtection=false';

/** Installs or upgrades the chart with these values, and the defaults of all others. */
export async function installChart(
  api: KubeApiserver,
  values: readonly string[] = [],
  chart = join(ROOT, CHART),
): Promise<void> {
  await execa(await findHelmBinary(), [
    ...'upgrade --install etcd-guard -n etcd-guard --create-namespace'.split(' '),
    chart,
    `--kubeconfig=${api.kubeconfig}`,
    '--reset-values',
    ...values.map((value) => `--set=${value}`),
  ]);
}

/** Starts a replica with the arguments of the installed Deployment. Returns it with its two addresses (host:port). */
export async function startChartReplica(options: {
  readonly api: KubeApiserver;
  readonly program: string;
  readonly kubeconfig: string;
  readonly logLevel: 'debug' | 'info';
}): Promise<{ process: ManagedProcess; reviews: string; metrics: string }> {
  const { template } = workloadSchema.parse((await options.api.admin.get(DEPLOYMENT)).spec);
  const chartArgs = template.spec.containers.flatMap(({ args }) => args);
  const [reviews, metrics] = [`127.0.0.1:${await findFreePort()}`, `127.0.0.1:${await findFreePort()}`];
  const args = [
    ...chartArgs.filter((arg) => !/^--(?:listen|metrics-listen|shutdown-delay)=/.test(arg)),
    `--kubeconfig=${options.kubeconfig}`,
    `--listen=${reviews}`,
    `--metrics-listen=${metrics}`,
    '--shutdown-delay=0s',
    `--log-level=${options.logLevel}`,
  ];
  const command = [...readContainerNodeFlags(), options.program, ...args];
  const replica = await ManagedProcess.start(process.execPath, command, {
    env: { ...process.env, ...readContainerEnvironment(), POD_NAMESPACE: 'etcd-guard' },
    ready: async () => (await fetch(`http://${metrics}/readyz`)).ok,
    readyTimeoutMs: 60_000,
  });
  return { process: replica, reviews, metrics };
}

/**
 * An API server with the chart installed as the README does, and one replica with the chart's arguments and rights.
 * Pods are made here and not by their controller, which takes minutes for hundreds.
 */
export class AutoProtected {
  readonly api: KubeApiserver;
  readonly #program: string;
  readonly #network: ServiceNetwork;
  readonly #replicas: ManagedProcess[] = [];
  #controllers: ManagedProcess | undefined;
  /** How many concurrent tests need the controllers paused. */
  #pauseCount = 0;
  #url = '';

  private constructor(program: string, api: KubeApiserver, network: ServiceNetwork) {
    this.#program = program;
    this.api = api;
    this.#network = network;
  }

  /** `prepare` runs before the controller manager starts, which notices later CRDs only after half a minute. */
  static async start(
    program: string,
    {
      prepare,
      values = [],
      controllers = [],
      apiArgs = [],
      authority,
    }: {
      readonly prepare?: (api: KubeApiserver) => Promise<void>;
      /** Chart values that differ from the defaults. */
      readonly values?: readonly string[];
      readonly controllers?: readonly string[];
      readonly apiArgs?: readonly string[];
      readonly authority?: CertificateAuthority;
    } = {},
  ): Promise<AutoProtected> {
    const network = await startServiceNetwork();
    const api = await startKubeApiserver({ args: [...network.args, ...apiArgs], authority });
    const cluster = new AutoProtected(program, api, network);
    await prepare?.(api);
    await cluster.install(...values);
    cluster.#controllers = await api.startControllerManager(['garbagecollector', CLAIM_PROTECTION, ...controllers]);
    return cluster;
  }

  /** Installs or upgrades the chart with these values, and restarts the replica. */
  async install(...values: readonly string[]): Promise<void> {
    await this.stopReplica();
    await this.upgrade(...values);
    await this.startReplica();
  }

  /** As `install`, but leaves the replica as it is. */
  async upgrade(...values: readonly string[]): Promise<void> {
    await installChart(this.api, values);
  }

  async startReplica(program = this.#program): Promise<void> {
    const { process, reviews, metrics } = await startChartReplica({
      api: this.api,
      program,
      kubeconfig: await this.api.writeKubeconfig({ user: GUARD_USER }),
      logLevel: 'debug',
    });
    this.#url = `http://${metrics}`;
    this.#replicas.push(process);
    this.#network.endpoints.add(reviews);
  }

  /** Runs an action while the garbage collector does nothing, as if it were busy. */
  async withControllersPaused(action: () => Promise<void>): Promise<void> {
    this.#pauseCount += 1;
    this.#controllers?.pause();
    try {
      await action();
    } finally {
      this.#pauseCount -= 1;
      if (this.#pauseCount === 0) this.#controllers?.resume();
    }
  }

  /** Runs an action while the replica accepts connections and answers nothing. */
  async withReplicaPaused(action: () => Promise<void>): Promise<void> {
    this.#replicas.at(-1)?.pause();
    try {
      await action();
    } finally {
      this.#replicas.at(-1)?.resume();
    }
  }

  get log(): string {
    return this.#replicas.map(({ output }) => output).join('\n');
  }

  /** The host:port at which the replica serves its metrics. */
  get metricsAddress(): string {
    return new URL(this.#url).host;
  }

  async readMetrics(): Promise<string> {
    return (await fetch(`${this.#url}/metrics`)).text();
  }

  /** Creates a StatefulSet, and a Ready pod of it at the address of each member. */
  async run(
    namespace: string,
    manifest: unknown,
    { members }: { readonly members: readonly { readonly host: string }[] },
  ): Promise<void> {
    const { admin } = this.api;
    const sets = `/apis/apps/v1/namespaces/${namespace}/statefulsets`;
    const set = await admin.create(sets, manifest);
    for (const [ordinal, { host }] of members.entries()) await this.runPod(set, ordinal, host);
    const status = { replicas: members.length, readyReplicas: members.length };
    await admin.patch(`${sets}/${set.metadata.name}/status`, { status });
  }

  /** Creates a Ready pod of a StatefulSet, with a volume for each of its claim templates. */
  async runPod(set: KubeObject, ordinal: number, podIP: string): Promise<void> {
    const { admin } = this.api;
    const { namespace, name, uid } = set.metadata;
    const pods = `/api/v1/namespaces/${namespace}/pods`;
    const { template, serviceName: subdomain, volumeClaimTemplates } = workloadSchema.parse(set.spec);
    const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid, controller: true }];
    const hostname = `${name}-${ordinal}`;
    const labels = {
      ...template.metadata.labels,
      'statefulset.kubernetes.io/pod-name': hostname,
    };
    const claims = volumeClaimTemplates.map(({ metadata }) => ({
      name: metadata.name,
      persistentVolumeClaim: { claimName: `${metadata.name}-${hostname}` },
    }));
    const volumes = [...template.spec.volumes, ...claims];
    await admin.create(pods, {
      metadata: { name: hostname, labels, ownerReferences },
      spec: { ...template.spec, volumes, hostname, subdomain, nodeName: `node-${ordinal}` },
    });
    const containerStatuses = template.spec.containers.map((container) => ({
      name: container.name,
      ready: true,
      state: { running: {} },
    }));
    const conditions = [{ type: 'Ready', status: 'True' }];
    const status = { phase: 'Running', podIP, conditions, containerStatuses };
    await admin.patch(`${pods}/${hostname}/status`, { status });
  }

  /** Opts a namespace out and deletes its EtcdGuards, so that reconciling them takes no CPU time from later tests. */
  async removeGuards(namespace: string): Promise<void> {
    const { admin } = this.api;
    const guards = `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards`;
    const labels = { 'etcd-guard.io/protect': 'disabled' };
    await admin.patch(`/api/v1/namespaces/${namespace}`, { metadata: { labels } });
    // The admission policy sees the label with a delay.
    await until(`the EtcdGuards of ${namespace} are deleted`, () => admin.delete(guards).then(() => true));
  }

  async stopReplica(): Promise<void> {
    this.#network.endpoints.clear();
    await this.#replicas.at(-1)?.stop();
  }

  async stop(): Promise<void> {
    await this.stopReplica();
    await this.#network.close();
    await this.api.stop();
  }
}
