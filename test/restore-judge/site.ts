import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { until } from '../harness/processes/until.ts';
import { PATIENT, type Cluster } from './cluster.ts';
import { Command } from './command.ts';
import { Etcd } from './etcd.ts';
import { BrokenPromise } from './promises.ts';
import { Writer } from './writer.ts';

/** An etcd, its client, and the command that restores it. */
export interface Site {
  readonly etcd: Etcd;
  readonly writer: Writer;
  readonly command: Command;
}

/** Gives each piece of work a site of its own, and removes it afterwards. */
export class Sites {
  readonly #cluster: Cluster;
  readonly #commandLine: string;
  readonly #open = new Set<Site>();
  readonly #removals: Promise<void>[] = [];
  #isClosed = false;

  constructor(cluster: Cluster, commandLine: string) {
    this.#cluster = cluster;
    this.#commandLine = commandLine;
  }

  /** If the work fails, the log is kept, and the error names it. */
  async use<T>(name: string, work: (site: Site) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new Error('interrupted');
    const etcd = new Etcd(this.#cluster, name);
    await etcd.createNamespace();
    const command = new Command(this.#commandLine, etcd.namespace, join(tmpdir(), etcd.namespace));
    const site = { etcd, command, writer: new Writer(etcd) };
    this.#open.add(site);
    try {
      const result = await work(site);
      command.close();
      await rm(command.folder, { recursive: true });
      return result;
    } catch (error) {
      if (this.#isClosed) throw new Error('interrupted', { cause: error });
      command.log(inspect(error));
      for (const [pod, { status }] of etcd.pods) command.log(`${pod}: ${JSON.stringify(status?.containerStatuses)}`);
      const what = error instanceof BrokenPromise ? `BROKEN ${error.message}` : String(error);
      throw new Error(`${what}\n  log: ${command.folder}/log`, { cause: error });
    } finally {
      this.#close(site);
    }
  }

  /** Starts etcd-guard if a fault has stopped it, and waits until all pods are gone. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const site of this.#open) this.#close(site);
    await this.#cluster.startGuard();
    await Promise.all(this.#removals);
  }

  #close(site: Site): void {
    if (!this.#open.delete(site)) return;
    const removal = remove(site);
    // `close` reports a failure, once the other runs have ended.
    removal.catch(() => {});
    this.#removals.push(removal);
  }
}

async function remove({ etcd, writer, command }: Site): Promise<void> {
  command.close();
  await Promise.all([writer.stop(), etcd.remove()]);
  await until(`the pods of ${etcd.namespace} are gone`, () => etcd.pods.size === 0, PATIENT);
}
