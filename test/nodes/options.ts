import { parseArgs } from 'node:util';
import type { Scenario } from './scenario.ts';
import { SCENARIOS } from './scenarios/all.ts';

export const USAGE = `npm run nodes -- --context NAME [--times N] [SCENARIO...]

It drains and powers off the nodes of that cluster, so use a throwaway one.
NODE_COMMAND names the command that stops and starts a node: see test/nodes/README.md.

Scenarios (by default, all):
${SCENARIOS.map(({ name }) => `  ${name}`).join('\n')}`;

export interface Options {
  readonly context: string;
  readonly nodeCommand: string;
  /** In the order in which they run, with their repetitions. */
  readonly scenarios: readonly Scenario[];
}

/** Throws an error that says what is wrong with them. */
export function parseOptions(args: string[], environment: NodeJS.ProcessEnv): Options {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { context: { type: 'string' }, times: { type: 'string', default: '1' } },
  });
  const { context, times } = values;
  const nodeCommand = environment['NODE_COMMAND'];
  const chosen = positionals.length > 0 ? positionals.map(findScenario) : SCENARIOS;
  if (!/^[1-9]\d*$/.test(times)) throw new Error('--times takes a number of runs');
  if (!context) throw new Error('--context is missing');
  if (!nodeCommand) throw new Error('NODE_COMMAND is not set');
  const scenarios = chosen.flatMap((scenario) => Array.from({ length: Number(times) }, () => scenario));
  return { context, nodeCommand, scenarios };
}

function findScenario(name: string): Scenario {
  const scenario = SCENARIOS.find((candidate) => candidate.name === name);
  if (scenario === undefined) throw new Error(`"${name}" is no scenario`);
  return scenario;
}
