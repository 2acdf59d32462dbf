import { SeededRandom } from '../seeded-random.ts';
import { filterEvents, History, type Fault } from './history.ts';
import type { TokenKind } from './layout.ts';
import { startDataChaosCluster, type DataChaosCluster, type DataChaosOptions } from './data-chaos-cluster.ts';

/** A run of at least this length continues until each fault has occurred, for up to twice its duration. */
const FULL_RUN_SECONDS = 300;

/** The options of the cluster that a setting fixes. */
type FixedOption = 'fsync' | 'losesNodes' | 'byMetrics' | 'firstWrites';

/** A setting that is made of episodes. */
export interface Setting<F extends Fault> extends Pick<DataChaosOptions, FixedOption> {
  readonly faults: readonly F[];
  /** The seed picks one. */
  readonly tokens: readonly TokenKind[];
  /** Resolves to false if the run can't go on. */
  readonly runEpisode: (chaosCluster: DataChaosCluster, fault: F, random: SeededRandom) => Promise<boolean>;
}

export interface SettingOptions extends Omit<DataChaosOptions, 'tokens' | 'labelsClaims' | FixedOption> {
  readonly seed: number;
  readonly seconds: number;
  /** The path of the history file. */
  readonly history: string;
  /** Limits the run to these faults, and requires each at least once. Null selects all faults. */
  readonly faults: readonly string[] | null;
}

/** Runs one episode after the other, until the time is over or one ends the run. */
export async function runSetting<F extends Fault>(
  setting: Setting<F>,
  options: SettingOptions,
  print: (line: string) => void,
): Promise<void> {
  const { seed, seconds } = options;
  const history = new History(options.history);
  const random = SeededRandom.for(seed, 'episodes');
  const tokens = random.pick(setting.tokens);
  const labelsClaims = seed % 2 === 0;
  const faults = setting.faults.filter((fault) => options.faults?.includes(fault) ?? true);
  const required = seconds >= FULL_RUN_SECONDS || options.faults !== null ? faults : [];
  history.add({ kind: 'begin', seed, tokens, required });
  let chaosCluster: DataChaosCluster | undefined;
  try {
    const { fsync, losesNodes, byMetrics, firstWrites } = setting;
    chaosCluster = await startDataChaosCluster(history, {
      ...options,
      tokens,
      labelsClaims,
      fsync,
      losesNodes,
      byMetrics,
      firstWrites,
    });
    const startedAt = Date.now();
    for (const fault of dealFaults(history, random, { faults, required }, seconds * 1_000)) {
      print(`${Math.round((Date.now() - startedAt) / 1_000)} s: ${fault}`);
      history.add({ kind: 'episode', fault });
      if (!(await setting.runEpisode(chaosCluster, fault, random.fork()))) break;
    }
  } finally {
    await chaosCluster?.stop();
    await history.close();
  }
}

/** Yields the faults in random order until the deadline. After it, yields only required faults that are missing. */
function* dealFaults<F extends Fault>(
  history: History,
  random: SeededRandom,
  { faults, required }: { readonly faults: readonly F[]; readonly required: readonly F[] },
  durationMs: number,
): Generator<F> {
  const deadline = Date.now() + durationMs;
  const has = (kind: 'episode' | 'fault', fault: F): boolean =>
    filterEvents(history.events, kind).some((event) => event.fault === fault);
  // Each required fault gets at least one attempt, even after twice the duration.
  const isOwed = (fault: F): boolean =>
    required.includes(fault) && !has(Date.now() < deadline + durationMs ? 'fault' : 'episode', fault);
  while (Date.now() < deadline || required.some(isOwed)) {
    for (const fault of random.shuffle(faults)) if (Date.now() < deadline || isOwed(fault)) yield fault;
  }
}
