// For context.test.ts. It pins kubectl and starts itself again, as the operations suite starts the repairs.
import { addKubectlPlugin, pinKubectl } from './context.ts';
import { kubectl, run } from './programs.ts';
import { runSuite, type Plan } from './suite.ts';

async function plan(args: string[]): Promise<Plan> {
  await pinKubectl(undefined);
  if (!args.includes('inner')) {
    return { tasks: [{ name: 'outer', run: () => run(process.execPath, [import.meta.filename, 'inner']) }] };
  }
  addKubectlPlugin('echo "the plugin ran"');
  return { tasks: [{ name: 'inner', run: () => kubectl('etcd-guard') }] };
}

await runSuite({ usage: 'nested-suite.ts [inner]', plan });
