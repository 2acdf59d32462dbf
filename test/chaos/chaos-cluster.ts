import { z } from 'zod';
import { PROTECTED } from '../harness/guard/admission-webhook.ts';
import { buildProgram } from '../harness/runner/built-program.ts';
import { CLAIM_PROTECTION } from '../harness/kubernetes/claims.ts';
import { GUARD_USER, install, readShippedWebhooks } from '../harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { statefulSet } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';
import { Claims } from './claims.ts';
import { EtcdClients } from './clients.ts';
import { RecordingProxy } from './recording-proxy.ts';
import type { History } from './history.ts';
import { Member } from './member.ts';
import { Membership } from './membership.ts';
import { makeNetwork, canUseNamespaces, type Network } from './network.ts';
import type { Breakage } from './options.ts';
import { NAMESPACE, Pods } from './pods.ts';
import { Replicas } from './replicas.ts';

const GUARDS = `/apis/etcd-guard.io/v1alpha1/namespaces/${NAMESPACE}/etcdguards`;
const REPLICAS = 2;
/** Webhooks whose reviews are checked. */
const JUDGED = /^(?:other-)?(?:pods|claims)\.etcd-guard\.io$/;
const READ_LOGS_MS = 40;

export interface ChaosClusterOptions {
  readonly members: number;
  readonly broken: Breakage | null;
  readonly history: History;
  /** The path of a built main.js. With null, the sources are built. */
  readonly program: string | null;
  /** If true, Linux namespaces are not used even if they are available. */
  readonly plain: boolean;
}

/** Everything that is real here: an API server, replicas of the guard, an etcd cluster as pods. */
export class ChaosCluster {
  readonly api: KubeApiserver;
  readonly members: readonly Member[];
  readonly replicas: Replicas;
  readonly proxy: RecordingProxy;
  readonly pods: Pods;
  readonly claims: Claims;
  readonly clients: EtcdClients;
  readonly membership: Membership;
  readonly namespaces: boolean;
  readonly #everyMember: Member[];
  readonly #over = new AbortController();
  readonly #work: Promise<void>[];
  readonly #removals: readonly (() => Promise<void>)[];

  private constructor(init: Parts) {
    this.api = init.api;
    this.members = init.members;
    this.replicas = init.replicas;
    this.proxy = init.proxy;
    this.pods = init.pods;
    this.claims = init.claims;
    this.clients = init.clients;
    this.membership = init.membership;
    this.namespaces = init.network.namespaces;
    this.#everyMember = init.everyMember;
    this.#removals = init.removals;
    this.#work = [this.#readLogs(), this.#watchLedger(init.history)];
  }

  static async start(options: ChaosClusterOptions): Promise<ChaosCluster> {
    const { history, broken, program } = options;
    const directory = await createTemporaryDirectory('chaos');
    const [built, api, namespaces] = await Promise.all([
      program === null ? buildProgram() : { program, remove: () => Promise.resolve() },
      startKubeApiserver(),
      options.plain ? false : canUseNamespaces(),
    ]);
    const network = await makeNetwork({ directory: directory.path, namespaces });
    await api.admin.patch(`/api/v1/namespaces/${NAMESPACE}`, { metadata: { labels: PROTECTED } });
    await install(api, []);
    await api.startControllerManager([CLAIM_PROTECTION]);
    const names = new Map<string, string>();
    const everyMember: Member[] = [];
    const addMember = async (): Promise<Member> => {
      const place = await network.add();
      const name = `etcd-${everyMember.length}`;
      const member = new Member({ name, place, history, directory: directory.path, names });
      everyMember.push(member);
      return member;
    };
    while (everyMember.length < options.members) await addMember();
    const members = [...everyMember];
    const claims = new Claims(api, history);
    const pods = new Pods(api, history, claims);
    const replicas = new Replicas({
      program: built.program,
      kubeconfig: await api.writeKubeconfig({ user: GUARD_USER }),
      directory: directory.path,
      history,
    });
    for (let replica = 0; replica < REPLICAS; replica += 1) await replicas.start(replica);
    const proxy = await RecordingProxy.start({
      history,
      replicas,
      broken,
      getUid: (pod) => pods.find(pod)?.metadata.uid ?? '',
    });
    const { webhooks, ...shipped } = await readShippedWebhooks('60-webhook.yaml', proxy.port, proxy.ca);
    await api.apply({ ...shipped, webhooks: webhooks.filter(({ name }) => JUDGED.test(name)) });
    const clients = new EtcdClients();
    const membership = new Membership({ members, history, pods, clients, getSpare: addMember });
    const chaosCluster = new ChaosCluster({
      api,
      network,
      members,
      everyMember,
      replicas,
      proxy,
      pods,
      claims,
      clients,
      membership,
      history,
      removals: [() => directory.remove(), () => built.remove()],
    });
    await chaosCluster.#bringUp();
    return chaosCluster;
  }

  /** Returns the leader according to a quorum of the running members. */
  getLeader(): string | null {
    const votes = this.members.map(({ leader }) => leader).filter((name) => name !== null);
    const quorum = Math.floor(this.members.length / 2) + 1;
    const hasMajority = (name: string): boolean => votes.filter((v) => v === name).length >= quorum;
    return votes.find(hasMajority) ?? null;
  }

  /** Whether every member's pod is there, is not terminating, and its member serves reads. */
  async isWhole(): Promise<boolean> {
    const trouble = await this.#findMissing();
    // `until` repeats the last cause when it gives up.
    if (trouble !== null) throw new Error(trouble);
    return true;
  }

  async #findMissing(): Promise<string | null> {
    const names = this.members.map(({ name }) => name);
    if (this.pods.names.join() !== names.toSorted().join()) return 'a pod is missing';
    if (names.some((name) => this.pods.isTerminating(name))) return 'a pod is terminating';
    const serving = await Promise.all(this.members.map((member) => this.clients.isServing(member)));
    const silent = names.filter((_, index) => serving[index] !== true);
    if (silent.length > 0) return `no linearizable read from ${silent.join(', ')}`;
    return this.getLeader() === null ? 'nobody leads' : null;
  }

  async stop(): Promise<void> {
    this.#over.abort();
    await Promise.all(this.#work);
    await this.pods.stop();
    await this.proxy.close();
    await this.replicas.stop();
    this.clients.close();
    await Promise.all(this.#everyMember.map((member) => member.end()));
    await this.api.stop();
    for (const remove of this.#removals) await remove();
  }

  async #bringUp(): Promise<void> {
    this.pods.begin();
    for (const member of this.members) {
      await this.pods.add(member, () => this.membership.replace(member));
    }
    const [first] = this.members;
    // No controller acts on the StatefulSet, but it marks a PVC as in use between two pods.
    const replicas = this.members.length;
    await this.api.apply(statefulSet({ name: 'etcd', claims: true }, { replicas, port: first?.port }));
    await this.api.apply({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace: NAMESPACE },
      spec: {
        selector: { matchLabels: { app: 'etcd' } },
        members: { port: first?.port },
      },
    });
    await until('the cluster is whole', () => this.isWhole(), { timeoutMs: 60_000 });
  }

  async #readLogs(): Promise<void> {
    while (!this.#over.signal.aborted) {
      for (const member of this.#everyMember) await member.readLogs();
      await sleep(READ_LOGS_MS);
    }
  }

  /** Records the reservations in the history, for diagnosis. */
  async #watchLedger(history: History): Promise<void> {
    let known = '{}';
    const onGuardChanged = ({ status }: { readonly status?: Readonly<Record<string, unknown>> }): void => {
      const entries = ledgerSchema.parse(status?.['disruptedPods'] ?? {});
      const text = JSON.stringify(entries);
      if (text !== known) history.add({ kind: 'ledger', entries });
      known = text;
    };
    const handlers = {
      synced: (guards: readonly object[]) => guards.forEach(onGuardChanged),
      changed: onGuardChanged,
      deleted: () => undefined,
    };
    const { signal } = this.#over;
    while (!signal.aborted) {
      try {
        await this.api.admin.watch(GUARDS, handlers, signal);
      } catch {
        await sleep(READ_LOGS_MS);
      }
    }
  }
}

const ledgerSchema = z.record(z.string(), z.unknown());

interface Parts {
  readonly api: KubeApiserver;
  readonly network: Network;
  readonly members: readonly Member[];
  readonly everyMember: Member[];
  readonly replicas: Replicas;
  readonly proxy: RecordingProxy;
  readonly pods: Pods;
  readonly claims: Claims;
  readonly clients: EtcdClients;
  readonly membership: Membership;
  readonly history: History;
  readonly removals: readonly (() => Promise<void>)[];
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}
