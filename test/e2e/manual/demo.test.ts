import { expect, onTestFinished, test } from 'vitest';
import { ROOT } from '../../deploy/manifests.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { ManagedProcess } from '../../harness/processes/managed-process.ts';
import { requireBinary } from '../../harness/programs/require-binary.ts';

const MINUTES_MS = 600_000;

test("the README's demo keeps running, and prints the status page's address", { timeout: MINUTES_MS }, async () => {
  requireBinary('etcd');
  const demo = await ManagedProcess.start('bash', ['-c', readInlineCode('README.md', 'scripts/demo.sh --keep')], {
    cwd: ROOT,
    ready: ({ output }) => output.includes('To stop the demo'),
    readyTimeoutMs: MINUTES_MS,
  });
  onTestFinished(() => demo.stop().then(() => undefined));

  const [, address = ''] = /status page is (http:\S+)/.exec(demo.output) ?? [];
  expect(await (await fetch(address)).text()).toContain('default/etcd');
});
