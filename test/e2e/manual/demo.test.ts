import { expect, onTestFinished, test } from 'vitest';
import { findMissingLines } from '../../cluster/operations/shown-output.ts';
import { ROOT } from '../../deploy/manifests.ts';
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { ManagedProcess } from '../../harness/processes/managed-process.ts';
import { requireBinary } from '../../harness/programs/require-binary.ts';

const MINUTES_MS = 600_000;

test("the demo prints the README's query and result, and serves the status page", { timeout: MINUTES_MS }, async () => {
  requireBinary('etcd');
  requireBinary('prometheus');
  const demo = await ManagedProcess.start('bash', ['-c', readInlineCode('README.md', 'scripts/demo.sh --keep')], {
    cwd: ROOT,
    ready: ({ output }) => output.includes('To stop the demo'),
    readyTimeoutMs: MINUTES_MS,
  });
  onTestFinished(() => demo.stop().then(() => undefined));

  // The loser of two simultaneous deletions is denied as QuorumAtRisk or as Unverifiable, so that count is 2 or 1.
  const output = demo.output.replace('reason="QuorumAtRisk"} 1\n', 'reason="QuorumAtRisk"} 2\n');
  expect(findMissingLines(readBlock('README.md:denials'), output)).toEqual([]);
  const [, address = ''] = /status page is (http:\S+)/.exec(demo.output) ?? [];
  expect(await (await fetch(address)).text()).toContain('default/etcd');
});
