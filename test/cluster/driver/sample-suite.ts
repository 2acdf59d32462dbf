// A suite without a cluster, for suite.test.ts.
import { parseArgs } from 'node:util';
import { run } from './programs.ts';
import { defer, runInNestedScope } from './scope.ts';
import { choose, print, runSuite, type Task } from './suite.ts';

/** A cleanup has to be able to start programs, also after a signal. */
const deferEcho = (text: string): void => defer(async () => print(await run('echo', [text])));

const TASKS: readonly Task[] = [
  { name: 'passes', run: async () => 'a summary' },
  {
    name: 'fails',
    async run() {
      deferEcho('cleaned up last');
      deferEcho('cleaned up first');
      throw new Error('the cause');
    },
  },
  {
    name: 'fails-to-clean-up',
    async run() {
      deferEcho('cleaned up nevertheless');
      defer(() => run('false', []));
    },
  },
  {
    name: 'crashes',
    async run() {
      deferEcho('cleaned up');
      void Promise.reject(new Error('nobody waits for this'));
      await run('sleep', ['600']);
    },
  },
  {
    name: 'hangs',
    async run() {
      deferEcho('cleaned up');
      await runInNestedScope('part', async () => {
        deferEcho('the part is cleaned up');
        await run('sh', ['-c', 'echo hanging; sleep 600'], { onLine: print });
      });
    },
  },
];

await runSuite({
  usage: 'the usage',
  async plan(args) {
    deferEcho('the suite is cleaned up');
    return { tasks: choose(TASKS, parseArgs({ args, allowPositionals: true }).positionals) };
  },
});
