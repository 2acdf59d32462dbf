import type { Cluster } from '../driver/cluster.ts';
import type { Etcd } from '../driver/etcd.ts';
import type { Guard } from '../driver/guard.ts';
import type { Platform } from './platform.ts';

export interface Stage {
  readonly cluster: Cluster;
  readonly platform: Platform;
  readonly guard: Guard;
  /** In the namespace `etcd`. */
  readonly etcd: Etcd;
  /** Waits until the cluster has no object that it did not have before the first scenario. */
  awaitNothingLeft(): Promise<void>;
}

/** Installs what a scenario begins with. See installations.ts. */
export type Installation = (stage: Stage) => Promise<void>;

export interface Scenario {
  readonly name: string;
  /** One line for --help. */
  readonly purpose: string;
  /** Without one, it begins with an empty cluster. */
  readonly installation?: Installation;
  /** Otherwise it leaves the installation as it found it, and the next scenario may use that. */
  readonly changesInstallation?: boolean;
  /** Throws if it fails. May return a summary. */
  run(stage: Stage): Promise<string | void>;
}
