import { parseArgs } from 'node:util';
import { Cluster } from '../driver/cluster.ts';
import { pinContext } from '../driver/context.ts';
import { choose, ExitError, print, runSuite, UsageError, type Plan } from '../driver/suite.ts';
import { addHelm, DEFAULT_IMAGE, parseImage } from './image.ts';
import { requireUnusedCluster } from './inventory.ts';
import { inspectPlatform } from './platform.ts';
import { Runner } from './runner.ts';
import { SCENARIOS } from './scenarios/all.ts';

const EXIT_NO_CLUSTER = 3;

const PREPARATION = `To run it on kind:

  kind create cluster --name e2e --wait 3m
  docker buildx build --load --provenance=false -t ${DEFAULT_IMAGE} .
  kind load docker-image ${DEFAULT_IMAGE} --name e2e
  scripts/e2e-cluster.sh --context kind-e2e`;

const USAGE = `Tests etcd-guard on a whole cluster with real etcd. It installs both, runs the scenarios, and removes everything again.

  scripts/e2e-cluster.sh --context NAME [--image IMAGE] [--tutorial] [--keep] [SCENARIO...]

  --context NAME   a context of your kubeconfig. Use a throwaway cluster, since nodes are drained. It must not have
                   the namespaces etcd, etcd-guard and e2e-injection
  --image IMAGE    etcd-guard's image, with a tag or a digest, if the nodes lack the one that deploy/webhook names
  --tutorial       the same as the scenario tutorial
  --keep           stop at the first failure, and don't clean up after it

Scenarios (by default, all):

${SCENARIOS.map(({ name, purpose }) => `  ${name.padEnd(24)}${purpose}`).join('\n')}

${PREPARATION}

It needs openssl. Exit code: 0 if all scenarios passed, 1 if one failed, 2 for wrong usage, 3 without --context.`;

async function plan(args: string[]): Promise<Plan> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      context: { type: 'string' },
      image: { type: 'string' },
      tutorial: { type: 'boolean', default: false },
      keep: { type: 'boolean', default: false },
    },
  });
  const { context, keep } = values;
  const names = [...positionals, ...(values.tutorial ? ['tutorial'] : [])];
  const chosen = choose(SCENARIOS, names);
  const image = values.image === undefined ? undefined : parseImage(values.image);
  if (context === '') throw new UsageError('--context needs a name');
  if (context === undefined) {
    if (image) throw new UsageError('--image needs --context');
    const cause = 'e2e-cluster.sh: no cluster: this test needs a throwaway Kubernetes cluster, named by --context.';
    throw new ExitError(EXIT_NO_CLUSTER, `${cause}\n${PREPARATION}`);
  }

  await pinContext(context);
  await addHelm(image);
  const cluster = await Cluster.connect();
  await requireUnusedCluster(cluster);
  const platform = await inspectPlatform(cluster, image);
  print(`Kubernetes ${platform.version}, ${platform.nodeCount} node(s)`);

  const runner = await Runner.create(cluster, platform, { keep });
  return { tasks: runner.createTasks(chosen), stopsAtFailure: keep };
}

await runSuite({ usage: USAGE, plan });
