import type { Cluster } from '../driver/cluster.ts';
import { defer, runInNestedScope } from '../driver/scope.ts';
import { Writer } from '../driver/writer.ts';
import { Command } from './command.ts';
import { JudgedEtcd } from './etcd.ts';

/** An etcd, its client, and the command that restores it. */
export interface Site {
  readonly etcd: JudgedEtcd;
  readonly writer: Writer;
  readonly command: Command;
}

/** Gives each piece of work a site of its own, and removes it afterwards. */
export class Sites {
  readonly #cluster: Cluster;
  readonly #commandLine: string;

  constructor(cluster: Cluster, commandLine: string) {
    this.#cluster = cluster;
    this.#commandLine = commandLine;
  }

  use<T>(name: string, work: (site: Site) => Promise<T>): Promise<T> {
    return runInNestedScope(name, async () => {
      const etcd = new JudgedEtcd(this.#cluster, name);
      defer(() => etcd.remove().then(() => etcd.awaitPodsGone()));
      await etcd.createNamespace();
      const site = { etcd, command: new Command(this.#commandLine, etcd.namespace), writer: new Writer(etcd) };
      return etcd.logStateOnFailure(() => work(site));
    });
  }
}
