import type { V1Pod, V1StatefulSetUpdateStrategy } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import type { Cluster } from '../driver/cluster.ts';
import { Etcd } from '../driver/etcd.ts';
import { kubectl, run, type RunOptions } from '../driver/programs.ts';
import { waitUntil } from '../driver/wait.ts';

/** In a merge patch, null removes a field. */
type MergePatch<T> = { readonly [Field in keyof T]?: T[Field] | null } | null;

/** A StatefulSet of etcd members. It is reached through etcdctl in its pods, which also works with TLS. */
export class RepairedEtcd extends Etcd {
  /** Of the StatefulSet and its EtcdGuard. */
  readonly name: string;
  readonly members: readonly string[];
  /** What the test's own etcdctl needs. A scenario adds to them when it turns on TLS or authentication. */
  readonly etcdctlFlags: string[] = [];

  constructor(cluster: Cluster, namespace: string, name: string, size: number) {
    super(cluster, namespace);
    this.name = name;
    this.members = Array.from({ length: size }, (_, ordinal) => `${name}-${ordinal}`);
  }

  kubectl(...words: readonly string[]): Promise<string> {
    return kubectl('-n', this.namespace, ...words);
  }

  etcdctl(pod: string, words: readonly string[], options?: RunOptions): Promise<string> {
    const exec = ['-n', this.namespace, 'exec', '-i', pod, '--'];
    return run('kubectl', [...exec, 'etcdctl', ...this.etcdctlFlags, ...words], options);
  }

  /** Returns a number of etcdctl's answer. It stays text, since ids have 64 bits. */
  async readField(pod: string, words: readonly string[], field: string): Promise<string> {
    const output = await this.etcdctl(pod, [...words, '-w', 'fields']);
    const value = new RegExp(String.raw`^"${field}" : (\d+)$`, 'm').exec(output)?.[1];
    assert.ok(value, `etcdctl ${words.join(' ')} has not printed ${field}`);
    return value;
  }

  readStatus(pod: string, field: 'MemberID' | 'Revision'): Promise<string> {
    return this.readField(pod, ['endpoint', 'status'], field);
  }

  /** In hexadecimal, as etcdctl takes it. */
  async readMemberId(pod: string): Promise<string> {
    return BigInt(await this.readStatus(pod, 'MemberID')).toString(16);
  }

  getPeerUrl(pod: string): string {
    return `http://${pod}.etcd.${this.namespace}.svc:2380`;
  }

  formatInitialCluster(members: readonly string[]): string {
    return members.map((member) => `${member}=${this.getPeerUrl(member)}`).join(',');
  }

  async setInitialCluster(members: readonly string[]): Promise<void> {
    const variable = `ETCD_INITIAL_CLUSTER=${this.formatInitialCluster(members)}`;
    await this.kubectl('set', 'env', `statefulset/${this.name}`, '-c', 'etcd', variable);
  }

  /** For a StatefulSet with `Variant.stateByFlag`. */
  async setStateFlag(state: string): Promise<void> {
    const containers = [{ name: 'etcd', args: [`--initial-cluster-state=${state}`] }];
    const patch = JSON.stringify({ spec: { template: { spec: { containers } } } });
    await this.kubectl('patch', 'statefulset', this.name, '-p', patch);
  }

  /** Waits until the EtcdGuard shows this many voters, and all of them as healthy. */
  async awaitHealthyVoters(count: number): Promise<void> {
    await waitUntil(`${count} voters are healthy`, async () => {
      const { voters, healthyVoters } = (await this.readGuard())?.status ?? {};
      return voters === count && healthyVoters === count;
    });
  }

  /** Asks the API server, since `pods` may lag behind a change that was just made. */
  readPod(pod: string): Promise<V1Pod> {
    return this.cluster.request('GET', `${this.path}/pods/${pod}`);
  }

  readMemberPods(): Promise<V1Pod[]> {
    return Promise.all(this.members.map((member) => this.readPod(member)));
  }

  async patchGuard(spec: object): Promise<void> {
    await this.cluster.patch(`${this.guardsPath}/${this.name}`, { spec });
  }

  async setStrategy(updateStrategy: MergePatch<V1StatefulSetUpdateStrategy>): Promise<void> {
    const patch = JSON.stringify({ spec: { updateStrategy } });
    await this.kubectl('patch', 'statefulset', this.name, '--type=merge', '-p', patch);
  }

  async breakGlass(kind: 'pod' | 'pvc', name: string): Promise<void> {
    await this.kubectl('annotate', kind, name, 'etcd-guard.io/break-glass=test');
  }
}
