import { z } from 'zod';
import type { KubeClient } from '../kubernetes/kube-client.ts';
import { allocateAddresses, type PodProcessesOptions } from '../kubernetes/pod-processes.ts';
import { until } from '../processes/until.ts';
import type { Barrier, ChartValues } from '../workloads/helm-etcd-chart.ts';
import { HelmEtcd, type HelmEtcdOptions } from '../workloads/helm-etcd.ts';
import { AutoProtected } from './auto-protected.ts';
import { Checkout } from './checkout.ts';

export const POLL = { timeout: 120_000, interval: 500 };
export const ALLOWED = 'allowed';
export const PROTECTED = /Reason: DeletionProtected/;
export const BARRIERS = ['a password', 'client certificates', 'a blocked port'] as const;

export interface Setup
  extends ChartValues, Pick<HelmEtcdOptions, 'hasNodePerPod' | 'hasFirewall' | 'isClientPortBlocked'> {
  readonly barrier: Barrier;
  /** The namespace also has an etcd cluster with full protection, so the webhooks are called. */
  readonly hasNeighbour?: boolean;
}

/** Each barrier with one member and with three, and two of them next to a fully protected etcd cluster. */
export const SETUPS: readonly Setup[] = [
  ...BARRIERS.flatMap((barrier) => [1, 3].map((replicas) => ({ barrier, replicas }))),
  { barrier: 'a password', replicas: 3, hasNeighbour: true },
  { barrier: 'client certificates', replicas: 1, hasNeighbour: true },
];

/** Returns cases for `each`, with a title for `%s`. */
export function withTitles(setups: readonly Setup[]): (readonly [string, Setup])[] {
  return setups.map((setup) => {
    const members = setup.replicas === 1 ? 'one member' : `${setup.replicas} members`;
    return [`${members} with ${setup.barrier}${setup.hasNeighbour ? ', next to a protected etcd' : ''}`, setup];
  });
}

export const getNamespacePath = ({ namespace }: HelmEtcd) => `/api/v1/namespaces/${namespace}`;
export const getClaimPath = (etcd: HelmEtcd, claim: string) =>
  `${getNamespacePath(etcd)}/persistentvolumeclaims/${claim}`;
export const getGuardPath = ({ namespace, name }: HelmEtcd, guard = name) =>
  `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards/${guard}`;

/** Returns the paths of the namespace and of the PVCs: deleting them would destroy the data. */
export function listDataPaths(etcd: HelmEtcd): readonly string[] {
  return [getNamespacePath(etcd), ...etcd.claims.map((claim) => getClaimPath(etcd, claim))];
}

const withGeneration = z.object({ generation: z.number() });
const withVolumes = z.object({ volumes: z.record(z.string(), z.object({ claim: z.string() })).default({}) });

/** The chart without values, real controllers, and etcd clusters that etcd-guard can't query. Each has a namespace. */
export class DataOnlyCluster {
  readonly guard: AutoProtected;
  readonly checkout: Checkout;
  readonly admin: KubeClient;
  readonly #getAddress: PodProcessesOptions['getAddress'];
  readonly #etcds = new Set<HelmEtcd>();
  #namespaceCount = 0;

  private constructor(guard: AutoProtected, checkout: Checkout, network: string) {
    this.guard = guard;
    this.checkout = checkout;
    this.admin = guard.api.admin;
    this.#getAddress = allocateAddresses(network);
  }

  /** The pods' addresses begin with the three bytes of `network`, which no other file may use. */
  static async start(program: string, network: string): Promise<DataOnlyCluster> {
    const guard = await AutoProtected.start(program, { controllers: ['statefulset', 'namespace'] });
    return new DataOnlyCluster(guard, await Checkout.create(guard.api, { program }), network);
  }

  /** Installs etcd in a new namespace. Does not wait for its EtcdGuard. */
  async install({ hasNeighbour, ...options }: Setup): Promise<HelmEtcd> {
    this.#namespaceCount += 1;
    const namespace = `shop-${this.#namespaceCount}`;
    await this.admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
    const start = async (setup: Setup & { readonly name?: string }) => {
      const etcd = await HelmEtcd.start(this.guard.api, { ...setup, namespace, getAddress: this.#getAddress });
      this.#etcds.add(etcd);
      return etcd;
    };
    if (hasNeighbour) await this.awaitRecords(await start({ name: 'neighbour', barrier: 'nothing', replicas: 1 }));
    return start(options);
  }

  /** Like `install`, but waits until the PVCs are protected. */
  async installProtected(setup: Setup): Promise<HelmEtcd> {
    const etcd = await this.install(setup);
    await this.awaitProtection(etcd);
    return etcd;
  }

  /** Waits until the namespace and each PVC are denied. */
  async awaitProtection(etcd: HelmEtcd): Promise<void> {
    await this.awaitRecords(etcd);
    const isProtected = async () => (await this.judgeData(etcd)).every((verdict) => PROTECTED.test(verdict));
    await until(`the data of ${etcd.nodeName} is protected`, isProtected, { timeoutMs: POLL.timeout });
  }

  /** Waits until an EtcdGuard has recorded exactly these PVCs. */
  async awaitRecords(etcd: HelmEtcd, claims = etcd.claims, guard = etcd.name): Promise<void> {
    const areRecorded = async () => (await this.listRecords(etcd, guard)).join() === claims.join();
    await until(`${etcd.namespace}/${guard} records ${claims.join()}`, areRecorded, { timeoutMs: POLL.timeout });
  }

  async listRecords(etcd: HelmEtcd, guard = etcd.name): Promise<readonly string[]> {
    const { volumes } = withVolumes.parse((await this.admin.get(getGuardPath(etcd, guard))).status);
    return Object.values(volumes)
      .map(({ claim }) => claim)
      .sort();
  }

  /**
   * Waits for a status that was computed after this call, so that a denial afterwards is not due to an outdated one.
   * To get it, this changes a field that has no effect on PVCs.
   */
  async awaitNewStatus(etcd: HelmEtcd, guard = etcd.name): Promise<void> {
    const path = getGuardPath(etcd, guard);
    const { generation } = withGeneration.parse((await this.admin.get(path)).metadata);
    await this.admin.patch(path, { spec: { policy: { maxRaftLag: 5_000 + generation } } });
    const isNew = async () => Number((await this.admin.get(path)).status?.['observedGeneration']) > generation;
    await until(`${etcd.namespace}/${guard} has a new status`, isNew, { timeoutMs: POLL.timeout });
  }

  /** Sends the dry run of a deletion, and returns ALLOWED or the error. */
  judge(path: string, client = this.admin): Promise<string> {
    return client.delete(path, { dryRun: ['All'] }).then(() => ALLOWED, String);
  }

  /** Returns the verdicts for the namespace and for each PVC. */
  judgeData(etcd: HelmEtcd): Promise<string[]> {
    return Promise.all(listDataPaths(etcd).map((path) => this.judge(path)));
  }

  /** Returns the names of etcd's PVCs that exist and are not Terminating. */
  async listIntactClaims(etcd: HelmEtcd): Promise<readonly string[]> {
    const claims = await this.admin.list(`${getNamespacePath(etcd)}/persistentvolumeclaims`);
    return claims
      .filter(({ metadata }) => etcd.claims.includes(metadata.name) && metadata.deletionTimestamp === undefined)
      .map(({ metadata }) => metadata.name);
  }

  /** Runs kubectl in etcd's namespace, and returns what a terminal would show. */
  async kubectl({ namespace }: HelmEtcd, command: string): Promise<string> {
    const { stdout, stderr } = await this.guard.api.kubectl(...command.split(' '), '-n', namespace);
    return `${stdout}\n${stderr}`.trim();
  }

  /** Stops the members and deletes the EtcdGuards of etcd's namespace, so that they take no CPU time from later tests. */
  async remove({ namespace }: HelmEtcd): Promise<void> {
    await this.guard.removeGuards(namespace);
    for (const etcd of [...this.#etcds].filter((one) => one.namespace === namespace)) {
      this.#etcds.delete(etcd);
      await etcd.stop();
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#etcds].map((etcd) => etcd.stop()));
    await this.checkout.remove();
    await this.guard.stop();
  }
}

/** Returns the command that a message prints, from these first words to its end. Throws if there is none. */
export function findPrintedCommand(message: string, start: string): string {
  const index = message.indexOf(start);
  if (index < 0) throw new Error(`no "${start}" in: ${message}`);
  return message
    .slice(index)
    .split(/ ; |[`\n]/, 1)
    .join();
}
