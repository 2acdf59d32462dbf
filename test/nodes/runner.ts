import { inspect } from 'node:util';
import type { Cluster } from '../restore-judge/cluster.ts';
import { Etcd } from './etcd.ts';
import { Guard } from './guard.ts';
import { log } from './log.ts';
import type { Nodes } from './nodes.ts';
import { attempt } from './programs.ts';
import { awaitProtection } from './protection.ts';
import { followReplicaLogs } from './replica-logs.ts';
import type { Scenario, Stage } from './scenario.ts';
import { waitUntil } from './wait.ts';
import { Writer } from './writer.ts';

/** Sets the stage for one scenario at a time, makes the checks that all have in common, and cleans up. */
export class Runner {
  readonly #cluster: Cluster;
  readonly #nodes: Nodes;
  readonly #guard: Guard;
  /** The latest scenario's. */
  #stage: Stage | undefined;

  constructor(cluster: Cluster, nodes: Nodes) {
    this.#cluster = cluster;
    this.#nodes = nodes;
    this.#guard = new Guard(cluster, nodes);
    followReplicaLogs(this.#guard.pods);
  }

  /** Returns a summary, or throws if the scenario fails. */
  async run(scenario: Scenario): Promise<string> {
    log(`=== ${scenario.name}`);
    const previous = this.#stage;
    const etcd = new Etcd(this.#cluster);
    const writer = new Writer(etcd);
    const stage = { cluster: this.#cluster, nodes: this.#nodes, guard: this.#guard, etcd, writer };
    this.#stage = stage;
    try {
      await prepare(stage, scenario);
      // Only now, so that the old pods stop while the new ones start.
      await awaitPodsGone(previous);
      await scenario.run(stage);
      await checkRecovery(stage, scenario);
      return `none of ${writer.acknowledged.length} acknowledged writes lost`;
    } catch (error) {
      log(inspect(error));
      await logState(etcd.namespace);
      throw error;
    } finally {
      await this.cleanUp();
    }
  }

  /** Brings all nodes back, and deletes etcd. etcd-guard stays. */
  async cleanUp(): Promise<void> {
    this.#stage?.writer.stop();
    await this.#nodes.reset();
    await this.#stage?.etcd.remove();
  }

  async close(): Promise<void> {
    await awaitPodsGone(this.#stage);
  }
}

async function prepare(stage: Stage, { withoutGuard, etcd: variant = {} }: Scenario): Promise<void> {
  const { nodes, guard, etcd, writer } = stage;
  await nodes.scheduleOnlyOn(nodes.active);
  if (withoutGuard) {
    await guard.uninstall();
  } else {
    await guard.install();
    await guard.spreadReplicas();
  }
  await etcd.install(variant);
  writer.start();
  await writer.awaitWrite();
  if (!withoutGuard) await awaitProtection(stage);
}

async function checkRecovery(stage: Stage, { withoutGuard }: Scenario): Promise<void> {
  const { etcd, writer } = stage;
  await etcd.awaitMembers();
  if (!withoutGuard) await awaitProtection(stage);
  await writer.awaitWrite();
  writer.stop();
  await writer.verify();
}

async function awaitPodsGone(stage: Stage | undefined): Promise<void> {
  if (stage) await waitUntil(`the pods of ${stage.etcd.namespace} are gone`, () => stage.etcd.pods.size === 0);
}

async function logState(namespace: string): Promise<void> {
  await attempt('kubectl', ['get', 'nodes,pods,pvc', '--all-namespaces', '-o', 'wide']);
  await attempt('kubectl', ['get', 'events', '-n', namespace]);
  await attempt('kubectl', ['get', 'etcdguards', '-n', namespace, '-o', 'yaml']);
}
