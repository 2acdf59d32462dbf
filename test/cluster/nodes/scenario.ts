import type { Cluster } from '../driver/cluster.ts';
import type { Etcd } from '../driver/etcd.ts';
import type { Writer } from '../driver/writer.ts';
import type { EtcdVariant } from './etcd-manifests.ts';
import type { GuardOnNodes } from './guard.ts';
import type { Nodes } from './nodes.ts';

/**
 * What a scenario begins with: a new, healthy etcd with one member on each active node, a client that is writing, and
 * etcd-guard's replicas on two of those nodes.
 */
export interface Stage {
  readonly cluster: Cluster;
  readonly nodes: Nodes;
  readonly guard: GuardOnNodes;
  readonly etcd: Etcd;
  readonly writer: Writer;
}

export interface Scenario {
  readonly name: string;
  /** How many nodes it needs beyond the three. */
  readonly spareNodes?: number;
  readonly withoutGuard?: boolean;
  readonly etcd?: EtcdVariant;
  /** Installs etcd in another way than by applying that variant. */
  install?(etcd: Etcd, nodes: Nodes): Promise<void>;
  /**
   * Throws if it fails. It has to leave three members that will recover by themselves: the runner then checks that they
   * have every acknowledged write, and are protected. Nodes may stay off, deleted or cordoned.
   */
  run(stage: Stage): Promise<void>;
}
