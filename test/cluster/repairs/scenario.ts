import type { Terminal } from '../driver/terminal.ts';
import type { RepairedEtcd } from './etcd.ts';
import type { Page } from './page.ts';
import type { Restore } from './restore.ts';

export interface Settings {
  /** The checkout whose scripts/restore.sh is tested. */
  readonly checkout: string;
  readonly snapshotMegabytes: number;
}

/** What a scenario works with. The namespace of `etcd` exists, and is empty. */
export interface Site {
  readonly etcd: RepairedEtcd;
  /** `restore` and `page` run their commands in this terminal. */
  readonly terminal: Terminal;
  readonly restore: Restore;
  readonly page: Page;
  readonly settings: Settings;
}

export interface Scenario {
  readonly name: string;
  /** One line for --help. */
  readonly summary: string;
  /** The name of the StatefulSet and its EtcdGuard. By default, etcd. */
  readonly statefulSet?: string;
  /** The number of members. By default, 3. */
  readonly size?: number;
  /** The batches of keys that each member must have at the end. The installation writes the batch `first`. */
  readonly keeps: readonly string[];
  run(site: Site): Promise<void>;
}
