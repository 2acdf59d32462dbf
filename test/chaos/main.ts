import { randomInt } from 'node:crypto';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeFile } from 'node:fs/promises';
import { buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { findKubernetesBinaries } from '../harness/programs/kubernetes-binaries.ts';
import { reapEverything } from '../harness/processes/reaper.ts';
import { MissingBinary, requireBinary } from '../harness/programs/require-binary.ts';
import { check, PROMISES, type Findings } from './check.ts';
import { reportDataHistory } from './data/report.ts';
import { DATA_SETTING } from './data/run.ts';
import { runSetting } from './data/setting.ts';
import { formatFigures } from './figures.ts';
import { History, readHistory } from './history.ts';
import { reportMetricsHistory } from './metrics/report.ts';
import { METRICS_SETTING } from './metrics/run.ts';
import { parseOptions, USAGE, type RunOptions, type Setting } from './options.ts';
import { reportOutageHistory } from './outage/report.ts';
import { OUTAGE_SETTING } from './outage/run.ts';
import { Run } from './run.ts';
import { buildSchedule } from './schedule.ts';

const EXIT = { kept: 0, broken: 1, usage: 2, missing: 3 } as const;
/** How many violations of each promise are printed. */
const SHOWN = 3;

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Checks the history in this file and prints the result. */
function judge(path: string): number {
  const events = readHistory(path);
  const findings = check(
    events,
    events.some(({ kind }) => kind === 'found'),
  );
  for (const line of formatFigures(events, findings)) print(line);
  return reportVerdict(findings, path);
}

function reportVerdict({ violations }: Findings, path: string): number {
  if (violations.length === 0) {
    print(`all promises kept; history: ${path}`);
    return EXIT.kept;
  }
  for (const [promise, all] of Map.groupBy(violations, (one) => one.promise)) {
    print(`BROKEN, ${all.length} times: ${PROMISES[promise]}`);
    for (const { what } of all.slice(0, SHOWN)) print(`  ${what}`);
  }
  print(`history: ${path}`);
  return EXIT.broken;
}

async function run(options: RunOptions): Promise<number> {
  const path = options.history ?? join(tmpdir(), `chaos-${options.seed}-${Date.now()}.jsonl`);
  // Printed first, so that it is known even if the run is interrupted.
  print(`history: ${path}`);
  const { revision } = options;
  const program = revision === null ? options.program : await buildEarlierProgram(revision);
  if (options.setting === 'quorum') return runQuorumSetting({ ...options, program }, path);
  const chosen = { ...options, program, history: path };
  if (options.setting === 'data') await runSetting(DATA_SETTING, chosen, print);
  else if (options.setting === 'outage') await runSetting(OUTAGE_SETTING, chosen, print);
  else await runSetting(METRICS_SETTING, chosen, print);
  return judgeEpisodes(options.setting, path);
}

function judgeEpisodes(setting: Exclude<Setting, 'quorum'>, path: string): number {
  const report = { data: reportDataHistory, outage: reportOutageHistory, metrics: reportMetricsHistory }[setting];
  return report(path, print) ? EXIT.kept : EXIT.broken;
}

async function runQuorumSetting(options: RunOptions, path: string): Promise<number> {
  const history = new History(path);
  const one = new Run(options, history, print);
  await one.run();
  await history.close();
  const code = judge(path);
  if (code === EXIT.broken) {
    await Promise.all(one.logs.map((log, index) => writeFile(`${path}.guard-${index}.log`, log)));
    print(`once more: npm run chaos -- --seed ${options.seed} --members ${options.members}`);
  }
  return code;
}

async function main(): Promise<number> {
  const options = parseOptions(process.argv.slice(2), () => randomInt(2 ** 31));
  if (options === null) {
    process.stderr.write(USAGE);
    return EXIT.usage;
  }
  switch (options.command) {
    case 'check':
      return options.setting === 'quorum' ? judge(options.file) : judgeEpisodes(options.setting, options.file);
    case 'schedule': {
      const { seed, members } = options;
      const round = { seed, number: 0, members, lengthMs: 60_000, namespaces: true };
      for (const fault of buildSchedule(round)) print(JSON.stringify(fault));
      return EXIT.kept;
    }
    case 'run':
      requireBinary('etcd');
      requireBinary('etcdctl');
      if ((await findKubernetesBinaries('--quick')) === undefined) throw new MissingBinary('kube-apiserver');
      return run(options);
  }
}

/** Child processes end with this process, and networks and disks disappear with their last process. */
function waitForInterrupt(): Promise<number> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.once(signal, () => resolve(128 + constants.signals[signal]));
    }
  });
}

let code: number = EXIT.broken;
try {
  code = await Promise.race([main(), waitForInterrupt()]);
} catch (error) {
  const missing = error instanceof MissingBinary;
  process.stderr.write(`chaos: ${missing ? error.message : String(error instanceof Error ? error.stack : error)}\n`);
  if (missing) code = EXIT.missing;
}
await reapEverything();
process.exit(code);
