// After the cluster's creation, each block of docs/tutorial.md runs as printed, and must print what the page shows.
import assert from 'node:assert/strict';
import { readBlock, readShownOutput, type BlockId } from '../../../harness/docs/blocks.ts';
import { getNode } from '../../driver/pods.ts';
import { kubectl, ROOT } from '../../driver/programs.ts';
import { defer } from '../../driver/scope.ts';
import { Terminal } from '../../driver/terminal.ts';
import { expectSurvivors, listLivePods, readRoles } from '../checks.ts';
import type { Scenario, Stage } from '../scenario.ts';
import { findMissingLines } from '../shown-output.ts';
import { underWrites } from './disruptions.ts';

async function follow({ platform }: Stage, id: BlockId, expectedCode = 0): Promise<void> {
  const shownOutput = readShownOutput(id);
  assert.ok(shownOutput, `the page shows no output of ${id}`);
  const { exitCode, output } = await new Terminal({ cwd: ROOT, timeoutMs: 300_000 }).attempt(readBlock(id));
  assert.ok(exitCode === expectedCode, `${id} ended with ${exitCode}:\n${output}`);
  // With several nodes the leader may be alone on its node, and then no eviction has to wait.
  const shown = platform.nodeCount === 1 ? shownOutput : shownOutput.replace(/^error when evicting.*\n/m, '');
  const missing = findMissingLines(shown, output);
  assert.ok(missing.length === 0, `${id} did not print:\n${missing.join('\n')}\nbut:\n${output}`);
}

async function install(stage: Stage): Promise<void> {
  await follow(stage, 'docs/tutorial.md:install');
  await follow(stage, 'docs/tutorial.md:etcd');
  await stage.etcd.admitApiServer();
}

/** Without a pause between the blocks, as for the fastest reader. */
async function deleteAndDrain(stage: Stage): Promise<void> {
  const members = listLivePods(stage.etcd);
  const node = getNode(stage.etcd.pods.get((await readRoles(stage)).leader));
  const drained = listLivePods(stage.etcd, node);
  defer(() => kubectl('uncordon', node));
  await follow(stage, 'docs/tutorial.md:leader', 1);
  await follow(stage, 'docs/tutorial.md:followers', 1);
  await expectSurvivors(stage, members, 2);
  await follow(stage, 'docs/tutorial.md:drain');
  await follow(stage, 'docs/tutorial.md:handoff');
  await follow(stage, 'docs/tutorial.md:pvc', 1);
  await follow(stage, 'docs/tutorial.md:namespace', 1);
  await follow(stage, 'docs/tutorial.md:key');
  await expectSurvivors(stage, drained, 0);
}

export const TUTORIAL: Scenario = {
  name: 'tutorial',
  purpose: 'the commands of docs/tutorial.md print what the page shows, and leave nothing behind',
  async run(stage) {
    await install(stage);
    const summary = await underWrites(stage, deleteAndDrain);
    await follow(stage, 'docs/tutorial.md:prometheus');
    await follow(stage, 'docs/tutorial.md:remove');
    await stage.awaitNothingLeft();
    return summary;
  },
};
