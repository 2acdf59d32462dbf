import { parseArgs } from 'node:util';
import { Cluster } from '../driver/cluster.ts';
import { pinKubectl } from '../driver/context.ts';
import { parseCount, runSuite, UsageError, type Plan } from '../driver/suite.ts';
import { MEASUREMENTS } from './measure.ts';
import { buildPlan } from './plan.ts';
import { Run } from './run.ts';
import { Sites } from './site.ts';

const USAGE = `npm run judge -- [--context NAME] --seeds 1-30 [--parallel 2] [--command 'scripts/restore.sh NS NAME']
npm run judge -- [--context NAME] --measure ${[...MEASUREMENTS.keys()].join(',')} [--command ...]
It needs a throwaway cluster: see test/cluster/restore-judge/README.md.`;

interface Scenario {
  readonly name: string;
  readonly run: (sites: Sites) => Promise<string>;
}

function parseSeeds(range: string): Scenario[] {
  const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(range) ?? [];
  const length = Number(last) - Number(first) + 1;
  if (!(length > 0)) throw new UsageError(`"${range}" is neither a seed nor a range of seeds`);
  return Array.from({ length }, (_, index) => Number(first) + index).map((seed) => ({
    name: `seed ${seed}`,
    run: (sites) => sites.use(String(seed), (site) => new Run(site, buildPlan(seed)).judge()),
  }));
}

function parseMeasurement(name: string): Scenario {
  const run = MEASUREMENTS.get(name);
  if (run === undefined) throw new UsageError(`"${name}" is no measurement`);
  return { name, run };
}

function parseScenarios(seeds: string | undefined, measure: string | undefined): Scenario[] {
  if (seeds && !measure) return seeds.split(',').flatMap(parseSeeds);
  if (measure && !seeds) return measure.split(',').map(parseMeasurement);
  throw new UsageError('give either --seeds or --measure');
}

async function plan(args: string[]): Promise<Plan> {
  const { values } = parseArgs({
    args,
    options: {
      context: { type: 'string' },
      seeds: { type: 'string' },
      measure: { type: 'string' },
      parallel: { type: 'string', default: '2' },
      command: { type: 'string', default: 'scripts/restore.sh' },
    },
  });
  const parallel = parseCount('--parallel', values.parallel);
  const scenarios = parseScenarios(values.seeds, values.measure);
  await pinKubectl(values.context);
  const sites = new Sites(await Cluster.connect(), values.command);
  return {
    tasks: scenarios.map(({ name, run }) => ({ name, run: () => run(sites) })),
    parallel: values.measure ? 1 : parallel,
  };
}

await runSuite({ usage: USAGE, exitCodeAfterSignal: 130, plan });
