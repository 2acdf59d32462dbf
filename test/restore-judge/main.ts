import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { Cluster } from './cluster.ts';
import { MEASUREMENTS } from './measure.ts';
import { buildPlan } from './plan.ts';
import { Run } from './run.ts';
import { Sites } from './site.ts';

const USAGE = `npm run judge -- --seeds 1-30 [--parallel 2] [--command 'scripts/restore.sh NS NAME']
npm run judge -- --measure ${[...MEASUREMENTS.keys()].join(',')} [--command ...]
It needs a throwaway cluster: see test/restore-judge/README.md.`;
const EXIT = { kept: 0, broken: 1, usage: 2, interrupted: 130 };

interface Task {
  readonly name: string;
  readonly run: (sites: Sites) => Promise<string>;
}

const print = (line: string): unknown => process.stdout.write(`${line}\n`);
const getMessage = (error: unknown): string => (error instanceof Error ? error.message : String(error));

function parseSeeds(range: string): Task[] {
  const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(range) ?? [];
  const length = Number(last) - Number(first) + 1;
  if (!(length > 0)) throw new Error(`"${range}" is neither a seed nor a range of seeds`);
  return Array.from({ length }, (_, index) => Number(first) + index).map((seed) => ({
    name: `seed ${seed}`,
    run: (sites) => sites.use(String(seed), (site) => new Run(site, buildPlan(seed)).judge()),
  }));
}

function parseMeasurement(name: string): Task {
  const run = MEASUREMENTS.get(name);
  if (run === undefined) throw new Error(`"${name}" is no measurement`);
  return { name, run };
}

function parseOptions(): { tasks: Task[]; parallel: number; command: string } {
  try {
    const { seeds, measure, parallel, command } = parseArgs({
      options: {
        seeds: { type: 'string' },
        measure: { type: 'string' },
        parallel: { type: 'string', default: '2' },
        command: { type: 'string', default: 'scripts/restore.sh' },
      },
    }).values;
    if (!/^[1-9]\d*$/.test(parallel)) throw new Error('--parallel takes a number of runs');
    if (seeds && !measure) return { tasks: seeds.split(',').flatMap(parseSeeds), parallel: Number(parallel), command };
    if (measure && !seeds) return { tasks: measure.split(',').map(parseMeasurement), parallel: 1, command };
    throw new Error('give either --seeds or --measure');
  } catch (error) {
    process.stderr.write(`${getMessage(error)}\n${USAGE}\n`);
    process.exit(EXIT.usage);
  }
}

async function runAll(tasks: readonly Task[], parallel: number, sites: Sites): Promise<number> {
  const queue = tasks.values();
  let failed = 0;
  const work = async (): Promise<void> => {
    for (const { name, run } of queue) {
      try {
        print(`ok   ${name}: ${await run(sites)}`);
      } catch (error) {
        failed++;
        print(`FAIL ${name}: ${getMessage(error)}`);
      }
    }
  };
  await Promise.all(Array.from({ length: parallel }, work));
  print(`${tasks.length - failed} passed, ${failed} failed in ${Math.round(process.uptime())} s`);
  return failed === 0 ? EXIT.kept : EXIT.broken;
}

const options = parseOptions();
const allSites = new Sites(await Cluster.connect(), options.command);
const interrupts = ['SIGINT', 'SIGTERM', 'SIGHUP'].map((signal) => once(process, signal).then(() => EXIT.interrupted));
const code = await Promise.race([runAll(options.tasks, options.parallel, allSites), ...interrupts]);
await allSites.close();
process.exit(code);
