import { parseArgs } from 'node:util';
import { Cluster } from '../driver/cluster.ts';
import { pinContext } from '../driver/context.ts';
import { choose, runSuite, UsageError, type Plan } from '../driver/suite.ts';
import { addHelm, parseImage } from './image.ts';
import { requireUnusedCluster } from './inventory.ts';
import { inspectPlatform } from './platform.ts';
import { Runner } from './runner.ts';
import { UPGRADES } from './scenarios/upgrades.ts';

const USAGE = `Upgrades the latest release on a throwaway cluster, while a client writes to etcd.

  node test/cluster/operations/upgrades.ts --context NAME --image IMAGE [SCENARIO...]

The nodes need IMAGE, built from this checkout, and the image of the latest release. scripts/e2e-release.sh builds both,
and then runs this program.

${UPGRADES.map(({ name, purpose }) => `  ${name.padEnd(24)}${purpose}`).join('\n')}`;

async function plan(args: string[]): Promise<Plan> {
  const options = { context: { type: 'string' }, image: { type: 'string' } } as const;
  const { values, positionals } = parseArgs({ args, allowPositionals: true, options });
  if (!values.context || !values.image) throw new UsageError('--context and --image are required');
  const chosen = choose(UPGRADES, positionals);
  const image = parseImage(values.image);
  await pinContext(values.context);
  // The installation is the release's, with its own image.
  await addHelm(image, ['upgrade']);
  const cluster = await Cluster.connect();
  await requireUnusedCluster(cluster);
  const runner = await Runner.create(cluster, await inspectPlatform(cluster, image), { keep: false });
  return { tasks: runner.createTasks(chosen) };
}

await runSuite({ usage: USAGE, plan });
