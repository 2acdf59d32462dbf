import type { V1Pod } from '@kubernetes/client-node';
import type { Cluster } from '../driver/cluster.ts';
import { Etcd } from '../driver/etcd.ts';
import { Guard } from '../driver/guard.ts';
import { getName } from '../driver/pods.ts';
import { attempt } from '../driver/programs.ts';
import { defer } from '../driver/scope.ts';
import { print, type Task } from '../driver/suite.ts';
import { pause } from '../driver/wait.ts';
import { removeAll } from './installations.ts';
import { awaitNothingLeft, takeInventory } from './inventory.ts';
import type { Platform } from './platform.ts';
import type { Scenario, Stage } from './scenario.ts';

interface Options {
  /** Leaves the installation after a failure or a signal. */
  readonly keep: boolean;
}

/** Installs what each scenario needs, and removes it unless the next scenario can use it. */
export class Runner {
  readonly #shared: Omit<Stage, 'etcd'>;
  readonly #options: Options;
  /** `reusable` is an installation that the next scenario asks for. */
  #state: 'empty' | 'used' | 'reusable' = 'empty';

  private constructor(shared: Omit<Stage, 'etcd'>, options: Options) {
    this.#shared = shared;
    this.#options = options;
    // After a cleanup that failed, or a signal between two scenarios that share an installation.
    defer(() => this.#state !== 'empty' && !options.keep && removeAll());
  }

  static async create(cluster: Cluster, platform: Platform, options: Options): Promise<Runner> {
    const before = await takeInventory();
    const shared = { cluster, platform, guard: new Guard(cluster), awaitNothingLeft: () => awaitNothingLeft(before) };
    return new Runner(shared, options);
  }

  createTasks(scenarios: readonly Scenario[]): Task[] {
    return scenarios.map((scenario, index) => ({
      name: scenario.name,
      run: () => this.#run(scenario, scenarios[index + 1]),
    }));
  }

  async #run(scenario: Scenario, next: Scenario | undefined): Promise<string | void> {
    const stage = { ...this.#shared, etcd: new Etcd(this.#shared.cluster, 'etcd') };
    const isReusable = scenario.installation && !scenario.changesInstallation;
    let hasPassed = false;
    defer(async () => {
      if (hasPassed && isReusable && scenario.installation === next?.installation) this.#state = 'reusable';
      else if (this.#options.keep && !hasPassed) print(`the installation of ${scenario.name} is kept`);
      else await this.#remove();
    });

    const play = async (): Promise<string | void> => {
      if (this.#state === 'used') await this.#remove();
      const isFresh = this.#state === 'empty';
      this.#state = 'used';
      if (isFresh) await scenario.installation?.(stage);
      return scenario.run(stage);
    };
    const summary = await stage.etcd.logStateOnFailure(() => Promise.race([play(), rejectAtCrashLoop(stage)]));
    hasPassed = true;
    return summary;
  }

  async #remove(): Promise<void> {
    await removeAll();
    this.#state = 'empty';
    await this.#shared.awaitNothingLeft();
  }
}

function isInCrashLoop({ status }: V1Pod): boolean {
  const containers = status?.containerStatuses ?? [];
  return containers.some(
    ({ state, restartCount }) => state?.waiting?.reason === 'CrashLoopBackOff' && restartCount > 1,
  );
}

/** No scenario expects a crash loop, and a wait would only report it after minutes. */
async function rejectAtCrashLoop({ guard, etcd }: Stage): Promise<never> {
  for (;;) {
    const pod = [...guard.pods.values(), ...etcd.pods.values()].find(isInCrashLoop);
    if (pod !== undefined) {
      const logs = ['logs', getName(pod), '-n', pod.metadata?.namespace ?? '', '--previous', '--tail=20'];
      throw new Error(`${getName(pod)} is in a crash loop:\n${(await attempt('kubectl', logs)).output}`);
    }
    await pause(1_000);
  }
}
