import { randomBytes } from 'node:crypto';
import type { Cluster } from '../driver/cluster.ts';
import { Etcd } from '../driver/etcd.ts';
import { kubectl } from '../driver/programs.ts';
import { defer } from '../driver/scope.ts';
import type { Task } from '../driver/suite.ts';
import { Writer } from '../driver/writer.ts';
import { writeEtcdManifests } from './etcd-manifests.ts';
import { GuardOnNodes } from './guard.ts';
import type { Nodes } from './nodes.ts';
import { awaitProtection } from './protection.ts';
import type { Scenario, Stage } from './scenario.ts';

/** Sets the stage for one scenario at a time, makes the checks that all have in common, and cleans up. */
export class Runner {
  readonly #cluster: Cluster;
  readonly #nodes: Nodes;
  readonly #guard: GuardOnNodes;
  /** The latest scenario's. */
  #etcd: Etcd | undefined;

  constructor(cluster: Cluster, nodes: Nodes) {
    this.#cluster = cluster;
    this.#nodes = nodes;
    this.#guard = new GuardOnNodes(cluster, nodes);
    defer(() => this.#etcd?.awaitPodsGone());
  }

  createTask(scenario: Scenario): Task {
    return { name: scenario.name, run: () => this.#run(scenario) };
  }

  async #run(scenario: Scenario): Promise<string> {
    const previous = this.#etcd;
    const etcd = new Etcd(this.#cluster, `nodes-${randomBytes(3).toString('hex')}`);
    this.#etcd = etcd;
    // etcd-guard stays.
    defer(() => etcd.remove());
    defer(() => this.#nodes.reset());
    const stage = { cluster: this.#cluster, nodes: this.#nodes, guard: this.#guard, etcd, writer: new Writer(etcd) };
    return etcd.logStateOnFailure(async () => {
      await prepare(stage, scenario);
      // Only now, so that the old pods stop while the new ones start.
      await previous?.awaitPodsGone();
      await scenario.run(stage);
      await etcd.awaitMembers();
      if (!scenario.withoutGuard) await awaitProtection(stage);
      return stage.writer.finish();
    });
  }
}

async function prepare(stage: Stage, scenario: Scenario): Promise<void> {
  const { withoutGuard, etcd: variant = {} } = scenario;
  const { nodes, guard, etcd, writer } = stage;
  await nodes.scheduleOnlyOn(nodes.active);
  if (withoutGuard) {
    await guard.uninstall();
  } else {
    await guard.install();
    await guard.spreadReplicas();
  }
  await (scenario.install?.(etcd, nodes) ?? kubectl('apply', '-k', writeEtcdManifests(etcd.namespace, variant)));
  await etcd.admitApiServer();
  await etcd.awaitMembers();
  writer.start();
  await writer.awaitWrite();
  if (!withoutGuard) await awaitProtection(stage);
}
