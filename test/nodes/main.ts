import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { Cluster } from '../restore-judge/cluster.ts';
import { pinContext } from './context.ts';
import { FOLDER, LOG_FILE } from './log.ts';
import { Nodes } from './nodes.ts';
import { parseOptions, USAGE, type Options } from './options.ts';
import { Runner } from './runner.ts';
import type { Scenario } from './scenario.ts';

const EXIT = { passed: 0, failed: 1, usage: 2, interrupted: 130 };

const print = (line: string): unknown => process.stdout.write(`${line}\n`);
const getMessage = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Checks all that can be checked before the cluster is changed. */
async function setUp({ context, nodeCommand, scenarios }: Options): Promise<Runner> {
  await pinContext(context);
  const cluster = await Cluster.connect();
  const nodes = await Nodes.find(cluster, nodeCommand);
  for (const { name, spareNodes = 0 } of scenarios) {
    const needed = 3 + spareNodes;
    if (nodes.all.length < needed)
      throw new Error(`${name} needs ${needed} workers; ${context} has ${nodes.all.length}`);
  }
  return new Runner(cluster, nodes);
}

async function runAll(runner: Runner, scenarios: readonly Scenario[]): Promise<number> {
  let failed = 0;
  for (const scenario of scenarios) {
    const startMs = performance.now();
    const getSeconds = (): number => Math.round((performance.now() - startMs) / 1000);
    try {
      const summary = await runner.run(scenario);
      print(`ok   ${scenario.name} (${getSeconds()} s): ${summary}`);
    } catch (error) {
      failed++;
      print(`FAIL ${scenario.name} (${getSeconds()} s): ${getMessage(error)}`);
    }
  }
  await runner.close();
  print(`${scenarios.length - failed} passed, ${failed} failed in ${Math.round(process.uptime())} s`);
  return failed === 0 ? EXIT.passed : EXIT.failed;
}

async function runUntilInterrupted(runner: Runner, scenarios: readonly Scenario[]): Promise<number> {
  print(`log: ${LOG_FILE}`);
  const interrupts = ['SIGINT', 'SIGTERM', 'SIGHUP'].map((name) => once(process, name).then(() => EXIT.interrupted));
  const code = await Promise.race([runAll(runner, scenarios), ...interrupts]);
  if (code === EXIT.interrupted) await runner.cleanUp();
  return code;
}

async function main(args: string[]): Promise<number> {
  if (args.includes('--help')) {
    print(USAGE);
    return EXIT.passed;
  }
  let options: Options;
  let runner: Runner;
  try {
    options = parseOptions(args, process.env);
    runner = await setUp(options);
  } catch (error) {
    process.stderr.write(`${getMessage(error)}\n\n${USAGE}\n`);
    return EXIT.usage;
  }
  return runUntilInterrupted(runner, options.scenarios);
}

const exitCode = await main(process.argv.slice(2));
const keepsLog = exitCode === EXIT.failed || exitCode === EXIT.interrupted || process.env['KEEP_LOG'];
if (!keepsLog) rmSync(FOLDER, { recursive: true });
process.exit(exitCode);
