import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import type { Bench } from '../bench.ts';
import type { Control } from '../clients/control.ts';
import { chooseRepeat, type Run } from '../clients/discards.ts';
import { FAULT_SCENARIOS, STARVED_GUARD, type FaultScenario } from '../clients/faults.ts';
import { SETTINGS, type Setting } from '../clients/manifests.ts';
import { findNewestEtcd } from '../clients/newest-etcd.ts';
import { runScenario } from '../clients/run.ts';
import { SCENARIOS, type Scenario } from '../clients/scenarios.ts';
import { judge } from '../clients/targets.ts';
import { BenchCluster, type Etcd, type Layout } from '../clients/bench-cluster.ts';
import { buildFailedRow, type PartResult, type Row } from '../result.ts';

/** Between the starts of the etcds that run side by side, so that their members don't all start at once. */
const STAGGER_MS = 700;
/** After so many errors a new etcd is unlikely to do better. */
const MAX_FAILURES = 5;

/** What all etcds share, and add their results to. */
interface Session {
  readonly bench: Bench;
  readonly benchCluster: BenchCluster;
  readonly control: Control;
  readonly runs: Run[];
  readonly failures: Row[];
}

/**
 * What etcd's clients go through while pods come and go. Scenarios are mostly waiting, so several etcds of each setting
 * run side by side.
 */
export async function measureClients(bench: Bench): Promise<PartResult> {
  const program = await bench.getProgram();
  const etcd = await findNewestEtcd();
  const runs: Run[] = [];
  const failures: Row[] = [];
  const figures = { clients: { runs, etcdVersion: etcd.version, kubernetesVersion: 'unknown' } };
  bench.reportProgress(`starting an API server; the comparison uses etcd ${etcd.version}`);
  await BenchCluster.use(program, etcd.path, async (benchCluster) => {
    figures.clients.kubernetesVersion = await benchCluster.readKubernetesVersion();
    await benchCluster.useControl((control) => playAll({ bench, benchCluster, control, runs, failures }));
  }).catch((error: unknown) => {
    // The runs so far are still valid.
    bench.reportProgress(inspect(error));
    failures.push(buildFailedRow('The `clients` part', error));
  });
  return { rows: [...judge(runs), ...failures], tables: [], figures, data: null };
}

async function playAll(session: Session): Promise<void> {
  const { etcdsAtOnce, faultRounds, starvedRounds, scenariosMs, repeatsMs } = session.bench.options.lengths;
  // Alone, as all etcds share the guard; and first, before its code is warm.
  await runSideBySide(1, (setting) => repeatFaults(session, setting, [STARVED_GUARD], starvedRounds));
  const otherFaults = FAULT_SCENARIOS.filter((scenario) => scenario !== STARVED_GUARD);
  await runSideBySide(etcdsAtOnce, (setting) => repeatFaults(session, setting, otherFaults, faultRounds));
  const endMs = performance.now() + scenariosMs + repeatsMs;
  await runSideBySide(etcdsAtOnce, (setting) => repeatScenarios(session, setting));
  // With fewer clusters at a time the machine is less likely to stall again.
  await runSideBySide(1, (setting) => repeatDiscarded(session, setting, endMs));
}

async function runSideBySide(etcdsOfEachSetting: number, work: (setting: Setting) => Promise<void>): Promise<void> {
  const settings = Array.from({ length: etcdsOfEachSetting }, () => SETTINGS).flat();
  await Promise.all(settings.map((setting, index) => sleep(index * STAGGER_MS).then(() => work(setting))));
}

async function repeatFaults(
  session: Session,
  setting: Setting,
  scenarios: readonly FaultScenario[],
  rounds: number,
): Promise<void> {
  for (const scenario of Array.from({ length: rounds }, () => scenarios).flat()) {
    await useEtcd(session, setting, scenario.layout, (etcd) => record(session, setting, scenario, etcd));
  }
}

/** Takes one new etcd after the other through all scenarios, until the time is over. The first always goes through all. */
async function repeatScenarios(session: Session, setting: Setting): Promise<void> {
  const { bench, failures } = session;
  const endMs = performance.now() + bench.options.lengths.scenariosMs;
  const maxFailures = failures.length + MAX_FAILURES;
  let isFirst = true;
  const hasTime = (): boolean => isFirst || performance.now() < endMs;
  while (hasTime() && failures.length < maxFailures) {
    await useEtcd(session, setting, { onOwnNode: [] }, async (etcd) => {
      for (const scenario of SCENARIOS) if (hasTime()) await record(session, setting, scenario, etcd);
    });
    isFirst = false;
  }
}

/** Replaces discarded runs, each on a new etcd cluster. Starts none after `endMs`. */
async function repeatDiscarded(session: Session, setting: Setting, endMs: number): Promise<void> {
  const { runs, failures } = session;
  const maxFailures = failures.length + MAX_FAILURES;
  while (performance.now() < endMs && failures.length < maxFailures) {
    const scenario = chooseRepeat([...FAULT_SCENARIOS, ...SCENARIOS], runs, setting);
    if (scenario === undefined) return;
    const layout = FAULT_SCENARIOS.find((fault) => fault === scenario)?.layout ?? { onOwnNode: [] };
    await useEtcd(session, setting, layout, (etcd) => record(session, setting, scenario, etcd));
  }
}

/** Never throws: an error becomes a row. */
async function useEtcd(
  { bench, benchCluster, failures }: Session,
  setting: Setting,
  layout: Layout,
  work: (etcd: Etcd) => Promise<void>,
): Promise<void> {
  await benchCluster.useEtcd(setting, layout, work).catch((error: unknown) => {
    bench.reportProgress(inspect(error));
    failures.push(buildFailedRow(`A run with the setting "${setting}"`, error));
  });
}

async function record(
  { bench, control, runs }: Session,
  setting: Setting,
  scenario: Scenario,
  etcd: Etcd,
): Promise<void> {
  const startMs = performance.now();
  const counts = await runScenario(scenario, etcd, control);
  const seconds = (performance.now() - startMs) / 1_000;
  runs.push({ scenario: scenario.title, setting, seconds, ...counts });
  bench.reportProgress(
    `${setting}: ${scenario.title} (${seconds.toFixed(0)} s${counts.isDiscarded ? ', discarded: the machine stalled' : ''})`,
  );
}
