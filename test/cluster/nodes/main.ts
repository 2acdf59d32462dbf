import { parseArgs } from 'node:util';
import { Cluster } from '../driver/cluster.ts';
import { addToPath, findProgram, pinContext, quote } from '../driver/context.ts';
import { choose, parseCount, runSuite, UsageError, type Plan } from '../driver/suite.ts';
import { Nodes } from './nodes.ts';
import { installCommand } from './repair-terminal.ts';
import { Runner } from './runner.ts';
import type { Scenario } from './scenario.ts';
import { SCENARIOS } from './scenarios/all.ts';

const USAGE = `npm run nodes -- --context NAME [--times N] [SCENARIO...]

It drains and powers off the nodes of that cluster, so use a throwaway one.
NODE_COMMAND names the command that stops and starts a node: see test/cluster/nodes/README.md.

Scenarios (by default, all):
${SCENARIOS.map(({ name }) => `  ${name}`).join('\n')}`;

/** Checks all that can be checked before the cluster is changed. */
async function connect(context: string, nodeCommand: string, scenarios: readonly Scenario[]): Promise<Runner> {
  await pinContext(context);
  addToPath('helm', `exec ${quote(await findProgram('helm'))} "$@"`);
  const cluster = await Cluster.connect();
  const nodes = await Nodes.find(cluster, nodeCommand);
  for (const { name, spareNodes = 0 } of scenarios) {
    const needed = 3 + spareNodes;
    if (nodes.all.length < needed)
      throw new Error(`${name} needs ${needed} workers; ${context} has ${nodes.all.length}`);
  }
  return new Runner(cluster, nodes);
}

async function plan(args: string[]): Promise<Plan> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { context: { type: 'string' }, times: { type: 'string', default: '1' } },
  });
  const nodeCommand = process.env['NODE_COMMAND'];
  const scenarios = choose(SCENARIOS, positionals);
  const length = parseCount('--times', values.times);
  if (!values.context) throw new UsageError('--context is missing');
  if (!nodeCommand) throw new UsageError('NODE_COMMAND is not set');
  const runner = await connect(values.context, nodeCommand, scenarios).catch((error: unknown) => {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  });
  await installCommand();
  return { tasks: scenarios.flatMap((scenario) => Array.from({ length }, () => runner.createTask(scenario))) };
}

await runSuite({ usage: USAGE, exitCodeAfterSignal: 130, plan });
