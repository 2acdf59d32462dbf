import { execa } from 'execa';
import { join } from 'node:path';
import { z } from 'zod';
import type { CommandResult } from '../etcd/etcd-cluster.ts';
import { until } from '../processes/until.ts';
import { findLoginEtcd } from '../programs/login-etcd.ts';
import type { HelmEtcd } from '../workloads/helm-etcd.ts';
import {
  ALLOWED,
  getGuardPath,
  getNamespacePath,
  POLL,
  type DataOnlyCluster,
  type Setup,
} from './data-only-cluster.ts';

/** The barriers behind which etcd can still serve its metrics. */
export const LOGINS = ['a password', 'client certificates'] as const;
export const IN_ORDER = { concurrent: false };
export const LEADER_PROTECTED = /Reason: LeaderProtected/;
export const QUORUM_AT_RISK = /Reason: QuorumAtRisk/;

const statusSchema = z.looseObject({
  leader: z.string().optional(),
  health: z.string().optional(),
  reservations: z.array(z.unknown()).default([]),
  conditions: z
    .array(z.object({ type: z.string(), status: z.string(), reason: z.string(), message: z.string() }))
    .default([]),
});
type Status = z.infer<typeof statusSchema>;
const eventSchema = z.object({ reason: z.string(), message: z.string() });

/** True if the etcd of these tests lists its members in its metrics, as it does from 3.6 on. */
export async function hasExactMemberList(): Promise<boolean> {
  const { stdout } = await execa(join(await findLoginEtcd(), 'etcd'), ['--version']);
  return !/^etcd Version: 3\.[45]\./.test(stdout);
}

/** An etcd cluster that wants a login and serves its metrics, with a node for each pod, and its automatic EtcdGuard. */
export class SecuredEtcd {
  readonly etcd: HelmEtcd;
  readonly #cluster: DataOnlyCluster;

  private constructor(cluster: DataOnlyCluster, etcd: HelmEtcd) {
    this.#cluster = cluster;
    this.etcd = etcd;
  }

  /** Installs etcd, and waits until its PVCs are recorded. Does not wait for the protection of its pods. */
  static async install(cluster: DataOnlyCluster, setup: Setup): Promise<SecuredEtcd> {
    const metricsUrl = setup.barrier === 'client certificates';
    const etcd = await cluster.install({ binaries: await findLoginEtcd(), metricsUrl, hasNodePerPod: true, ...setup });
    await cluster.awaitRecords(etcd);
    return new SecuredEtcd(cluster, etcd);
  }

  /** Like `install`, but waits until the pods are protected. */
  static async installProtected(cluster: DataOnlyCluster, setup: Setup): Promise<SecuredEtcd> {
    const secured = await SecuredEtcd.install(cluster, setup);
    await secured.awaitProtection();
    return secured;
  }

  /** Waits until all pods run, the status shows their leader and that all voters are healthy, and the webhook is called. */
  async awaitProtection(voters = this.etcd.pods.length): Promise<void> {
    await this.etcd.awaitRollout();
    const isProtected = async () => {
      const status = await this.readStatus();
      const { health, leader = '', reservations } = status;
      if (health !== `${voters}/${voters}` || reservations.length > 0) throw new Error(JSON.stringify(status));
      const verdict = await this.#cluster.admin.tryDelete(this.getPodPath(leader));
      if (!(voters === 1 ? /quorum/ : LEADER_PROTECTED).test(verdict)) throw new Error(`${leader}: ${verdict}`);
      return leader === (await this.etcd.findLeader());
    };
    await until(`the pods of ${this.etcd.nodeName} are protected`, isProtected, { timeoutMs: POLL.timeout });
  }

  /** Returns the roles that etcd itself reports. A cluster with too few members has empty names for its followers. */
  async readRoles(): Promise<Readonly<Record<'leader' | 'follower' | 'otherFollower', string>>> {
    const leader = await this.etcd.findLeader();
    const [follower = '', otherFollower = ''] = (await this.listPods()).filter((pod) => pod !== leader);
    return { leader, follower, otherFollower };
  }

  async listPods(): Promise<readonly string[]> {
    return (await this.#cluster.admin.list(this.getPodPath(''))).map(({ metadata }) => metadata.name);
  }

  getPodPath(pod: string): string {
    return `${getNamespacePath(this.etcd)}/pods/${pod}`;
  }

  /** Sends the dry run of a pod's deletion, and returns ALLOWED or the error. */
  judge(pod: string): Promise<string> {
    return this.#cluster.judge(this.getPodPath(pod));
  }

  /** Deletes the pod, and returns ALLOWED or the error. */
  delete(pod: string): Promise<string> {
    return this.#cluster.admin.delete(this.getPodPath(pod)).then(() => ALLOWED, String);
  }

  /** Sends the dry run of a pod's eviction, and returns ALLOWED or the error. */
  judgeEviction(name: string): Promise<string> {
    const path = `${this.getPodPath(name)}/eviction?dryRun=All`;
    return this.#cluster.admin.requestText('POST', path, { metadata: { name } }).then(() => ALLOWED, String);
  }

  /** While its node is cordoned, a deleted pod does not come back. */
  async setCordoned(pods: readonly string[], unschedulable: boolean): Promise<void> {
    for (const pod of pods) {
      await this.#cluster.admin.patch(`/api/v1/nodes/${this.etcd.getNodeName(pod)}`, { spec: { unschedulable } });
    }
  }

  /** Drains the pod's node, uncordons it, and returns kubectl's output. Throws if the drain does not finish. */
  async drain(pod: string): Promise<string> {
    const output = await this.#cluster.checkout.paste(`kubectl drain ${this.etcd.getNodeName(pod)} --timeout=3m 2>&1`);
    await this.setCordoned([pod], false);
    return output;
  }

  /** Replaces each pod by a rollout. A new member can then join, because the state is `existing`. */
  async rollOut(): Promise<void> {
    await this.etcd.install({ state: 'existing' });
  }

  /** Kills the members, and waits until their pods are not Ready. */
  async kill(...pods: readonly string[]): Promise<void> {
    await Promise.all(pods.map((pod) => this.etcd.getProcess(pod).kill()));
    const areDown = async () => !(await this.kubectl(`get pods ${pods.join(' ')}`)).includes(' 1/1 ');
    await until(`${pods.join()} are not Ready`, areDown);
  }

  /** Writes through the pod's member, which needs a quorum. Returns etcdctl's `OK`. */
  write(pod: string): Promise<string> {
    return until(`${pod} takes a write`, () => this.etcd.etcdctl('put probe 1', pod));
  }

  async readStatus(): Promise<Status> {
    return statusSchema.parse((await this.#cluster.admin.get(getGuardPath(this.etcd))).status);
  }

  async readCondition(type: string): Promise<Status['conditions'][number] | undefined> {
    return (await this.readStatus()).conditions.find((condition) => condition.type === type);
  }

  /** Returns the namespace's Warning Events, each as `Reason: message`. */
  async listWarnings(): Promise<readonly string[]> {
    const path = `${getNamespacePath(this.etcd)}/events?fieldSelector=type=Warning`;
    const list = JSON.parse(await this.#cluster.admin.requestText('GET', path)) as unknown;
    const { items } = z.object({ items: z.array(eventSchema) }).parse(list);
    return items.map(({ reason, message }) => `${reason}: ${message}`);
  }

  /** Returns the lines of etcd-guard's own metrics that are about this namespace. */
  async readGuardMetrics(): Promise<string> {
    const lines = (await this.#cluster.guard.readMetrics()).split('\n');
    return lines.filter((line) => line.includes(`namespace="${this.etcd.namespace}"`)).join('\n');
  }

  kubectl(command: string): Promise<string> {
    return this.#cluster.kubectl(this.etcd, command);
  }

  /** Runs a command of etcd-guard on a user's machine. */
  run(command: string): Promise<CommandResult> {
    return this.#cluster.checkout.attempt(`etcd-guard ${command} -n ${this.etcd.namespace}`);
  }

  remove(): Promise<void> {
    return this.#cluster.remove(this.etcd);
  }
}
