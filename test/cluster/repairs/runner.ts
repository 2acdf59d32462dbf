import type { Cluster } from '../driver/cluster.ts';
import { defer } from '../driver/scope.ts';
import type { Task } from '../driver/suite.ts';
import { Terminal } from '../driver/terminal.ts';
import { waitUntil } from '../driver/wait.ts';
import { RepairedEtcd } from './etcd.ts';
import { checkKeys, writeKeys } from './keys.ts';
import { Page } from './page.ts';
import { awaitDeletionProtection, settle } from './protection.ts';
import { Restore } from './restore.ts';
import type { Scenario, Settings } from './scenario.ts';

/** Gives each scenario a namespace, and checks what must hold after every repair. */
export class Runner {
  readonly #cluster: Cluster;
  readonly #settings: Settings;
  readonly #deletedPaths: string[] = [];

  constructor(cluster: Cluster, settings: Settings) {
    this.#cluster = cluster;
    this.#settings = settings;
    // The next run needs the names, but the next scenario need not wait.
    defer(() => Promise.all(this.#deletedPaths.map((path) => this.#awaitGone(path))));
  }

  createTask(scenario: Scenario): Task {
    return {
      name: scenario.name,
      run: async () => {
        const { name, statefulSet = 'etcd', size = 3 } = scenario;
        const etcd = new RepairedEtcd(this.#cluster, `e2e-${name}`, statefulSet, size);
        await this.#createNamespace(etcd);
        await etcd.logStateOnFailure(() => this.#play(scenario, etcd));
      },
    };
  }

  async #play(scenario: Scenario, etcd: RepairedEtcd): Promise<void> {
    const settings = this.#settings;
    const terminal = new Terminal();
    const restore = new Restore(etcd, terminal, settings.checkout);
    await scenario.run({ etcd, terminal, restore, page: new Page(etcd, terminal), settings });
    await settle(etcd);
    await writeKeys(etcd, 'last');
    await checkKeys(etcd, [...scenario.keeps, 'last']);
    await awaitDeletionProtection(etcd);
  }

  /** Fails if the namespace exists, so that only what was created here is deleted. */
  async #createNamespace(etcd: RepairedEtcd): Promise<void> {
    const creation = this.#cluster.request('POST', '/api/v1/namespaces', { metadata: { name: etcd.namespace } });
    // Deferred before the answer, since a signal may arrive first.
    defer(async () => {
      const [{ status }] = await Promise.allSettled([creation]);
      if (status === 'rejected') return;
      await etcd.remove();
      this.#deletedPaths.push(etcd.path);
    });
    await creation;
  }

  async #awaitGone(path: string): Promise<void> {
    await waitUntil(`${path} is gone`, async () => (await this.#cluster.find(path)) === undefined);
  }
}
