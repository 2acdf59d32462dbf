import { realpathSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { Cluster } from '../driver/cluster.ts';
import { pinKubectl } from '../driver/context.ts';
import { ROOT } from '../driver/programs.ts';
import { choose, parseCount, runSuite, type Plan } from '../driver/suite.ts';
import { installCommand } from './page.ts';
import { Runner } from './runner.ts';
import { SCENARIOS } from './scenarios/all.ts';

const USAGE = `scripts/e2e-repairs.sh [--context NAME] [SCENARIO...]

Breaks etcd in each way that docs/repair/README.md lists, and repairs it with scripts/restore.sh and the commands of the
manual. Then it checks that each member has every key, and that etcd is protected as before.

Scenarios (by default, all). Each creates the namespace e2e-SCENARIO, and deletes it again:
${SCENARIOS.map(({ name, summary }) => `  ${name.padEnd(14)}${summary}`).join('\n')}

Environment:
  KUBECTL       the kubectl command, with optional arguments (default kubectl)
  ETCD_IMAGE    an image on the nodes, instead of that of deploy/etcd
  SNAPSHOT_MB   the size of the database in the scenario snapshot (default 20)
  PARALLEL      how many scenarios run at a time (default: one more than the CPUs, and at most 5)
  CHECKOUT      another checkout, whose scripts/restore.sh is tested
  KEEP_LOG      if set, the logs are also kept after a success

It needs a throwaway cluster with etcd-guard: see test/cluster/repairs/README.md.
Exit code: 0 if all repairs worked, 1 if one did not, 2 for wrong usage.`;

async function plan(args: string[]): Promise<Plan> {
  const { values, positionals } = parseArgs({ args, allowPositionals: true, options: { context: { type: 'string' } } });
  const scenarios = choose(SCENARIOS, positionals);
  const { CHECKOUT, PARALLEL, SNAPSHOT_MB } = process.env;
  const parallel = PARALLEL ? parseCount('PARALLEL', PARALLEL) : Math.min(availableParallelism() + 1, 5);
  const snapshotMegabytes = parseCount('SNAPSHOT_MB', SNAPSHOT_MB || '20');
  const checkout = realpathSync(CHECKOUT || ROOT);

  await pinKubectl(values.context);
  installCommand(checkout);
  const runner = new Runner(await Cluster.connect(), { checkout, snapshotMegabytes });
  // A restore starts kubectl so often that Go's garbage collection slows down a small machine. The proxy, which needs
  // the collector, is already running.
  process.env['GOGC'] = 'off';
  return { tasks: scenarios.map((scenario) => runner.createTask(scenario)), parallel };
}

await runSuite({ usage: USAGE, plan });
