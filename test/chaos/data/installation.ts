import { appendFile } from 'node:fs/promises';
import { installChart, startChartReplica } from '../../harness/auto-protected.ts';
import type { KubeApiserver } from '../../harness/kube-apiserver.ts';
import type { ManagedProcess } from '../../harness/managed-process.ts';
import type { ServiceNetwork } from '../../harness/service-network.ts';

const REPLICAS = 2;

export interface InstallationOptions {
  readonly api: KubeApiserver;
  readonly network: ServiceNetwork;
  readonly program: string;
  readonly kubeconfig: string;
  /** The end of each replica's log is appended to this file when the replica stops. */
  readonly logFile: string;
}

/** The README's installation: the chart with auto-protect, and its two replicas as processes. */
export class Installation {
  readonly #options: InstallationOptions;
  #replicas: readonly { readonly process: ManagedProcess; readonly reviews: string }[] = [];

  constructor(options: InstallationOptions) {
    this.#options = options;
  }

  async install(): Promise<void> {
    await installChart(this.#options.api, ['autoProtect.secrets=true']);
    await this.rollOut();
  }

  /** Starts new replicas, and stops the old ones once the new ones are ready. */
  async rollOut(): Promise<void> {
    const { api, network, program, kubeconfig } = this.#options;
    const replicas = await Promise.all(
      Array.from({ length: REPLICAS }, () =>
        startChartReplica({ api, program, kubeconfig, logLevel: 'info' }),
      ),
    );
    for (const { reviews } of replicas) network.endpoints.add(reviews);
    await this.stop();
    this.#replicas = replicas;
  }

  async stop(): Promise<void> {
    const { network, logFile } = this.#options;
    for (const { reviews } of this.#replicas) network.endpoints.delete(reviews);
    for (const { process } of this.#replicas) {
      await process.stop();
      await appendFile(logFile, process.output);
    }
    this.#replicas = [];
  }
}
