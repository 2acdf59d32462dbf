import { appendFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { CHART } from '../../../scripts/chart/files.ts';
import { ROOT } from '../../deploy/manifests.ts';
import { installChart, startChartReplica } from '../../harness/installations/auto-protected.ts';
import { readEarlierFile, unpackEarlierTree } from '../../harness/programs/earlier-program.ts';
import { readPage } from '../../harness/docs/pages.ts';
import type { KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import type { ManagedProcess } from '../../harness/processes/managed-process.ts';
import type { ServiceNetwork } from '../../harness/network/service-network.ts';

const REPLICAS = 2;
/** Every revision has the off switch on this page. */
const OFF_SWITCH_PAGE = 'docs/operate/refused.md';
const SECRETS = 'autoProtect.secrets=true';

export interface InstallationOptions {
  readonly api: KubeApiserver;
  readonly network: ServiceNetwork;
  readonly program: string;
  /** The chart's directory. */
  readonly chart: string;
  /** The git revision of that chart; null for today's. */
  readonly revision: string | null;
  readonly kubeconfig: string;
  readonly readsSecrets: boolean;
  /** The end of each replica's log is appended to this file when the replica stops. */
  readonly logFile: string;
}

interface Replica {
  readonly process: ManagedProcess;
  readonly reviews: string;
}

/** Unpacks a git revision's chart below `directory`, and returns its path. For null, returns the current chart. */
export async function provideChart(revision: string | null, directory: string): Promise<string> {
  if (revision === null) return join(ROOT, CHART);
  const tree = join(directory, 'revision');
  await mkdir(tree);
  await unpackEarlierTree(revision, CHART, tree);
  return join(tree, CHART);
}

/** The chart, with or without access to Secrets, and its two replicas as processes. */
export class Installation {
  readonly #options: InstallationOptions;
  #replicas: readonly Replica[] = [];

  constructor(options: InstallationOptions) {
    this.#options = options;
  }

  /** Empty until the first rollout. */
  get processes(): ManagedProcess[] {
    return this.#replicas.map(({ process }) => process);
  }

  /** Installs the chart, or undoes the off switch. `rollOut` starts the first replicas. */
  async install(): Promise<void> {
    const { api, chart, readsSecrets } = this.#options;
    await installChart(api, readsSecrets ? [SECRETS] : [], chart);
  }

  /** Runs the off switch as the docs of the installed revision give it. Returns kubectl's output. */
  async switchOff(): Promise<string> {
    const { api, revision } = this.#options;
    const page = revision === null ? readPage(OFF_SWITCH_PAGE) : await readEarlierFile(OFF_SWITCH_PAGE, revision);
    const [, args] = /`kubectl (delete [^`]*validatingwebhookconfiguration[^`]*)`/.exec(page) ?? [];
    if (args === undefined) throw new Error(`${OFF_SWITCH_PAGE} has no off switch`);
    const { exitCode, stdout, stderr } = await api.kubectl(...args.split(' '));
    if (exitCode !== 0 || !stdout.includes('deleted')) throw new Error(`the off switch failed: ${stderr}`);
    return stdout;
  }

  /** Starts new replicas, and stops the old ones once the new ones are ready. */
  async rollOut(): Promise<void> {
    const old = this.#replicas;
    await this.#start(REPLICAS);
    await this.#remove(old);
  }

  /** Kills `count` replicas. Returns a function that starts their replacements. */
  async kill(count: number): Promise<() => Promise<void>> {
    const killed = this.#replicas.slice(0, count);
    await Promise.all(killed.map(({ process }) => process.kill()));
    await this.#remove(killed);
    return () => this.#start(killed.length);
  }

  stop(): Promise<void> {
    return this.#remove(this.#replicas);
  }

  async #start(count: number): Promise<void> {
    const { api, network, program, kubeconfig } = this.#options;
    const replicas = await Promise.all(
      Array.from({ length: count }, () => startChartReplica({ api, program, kubeconfig, logLevel: 'info' })),
    );
    for (const { reviews } of replicas) network.endpoints.add(reviews);
    this.#replicas = [...this.#replicas, ...replicas];
  }

  async #remove(replicas: readonly Replica[]): Promise<void> {
    const { network, logFile } = this.#options;
    this.#replicas = this.#replicas.filter((replica) => !replicas.includes(replica));
    for (const { reviews } of replicas) network.endpoints.delete(reviews);
    for (const { process } of replicas) {
      await process.stop();
      await appendFile(logFile, process.output);
    }
  }
}
