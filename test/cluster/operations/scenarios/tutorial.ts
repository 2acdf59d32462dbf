// Each named block of docs/tutorial.md runs as it stands, and has to print the output that the page shows after it.
import assert from 'node:assert/strict';
import { getNode } from '../../driver/pods.ts';
import { kubectl, ROOT } from '../../driver/programs.ts';
import { defer } from '../../driver/scope.ts';
import { readBlock, Terminal } from '../../driver/terminal.ts';
import { expectSurvivors, listLivePods, readRoles } from '../checks.ts';
import type { Scenario, Stage } from '../scenario.ts';
import { findMissingLines } from '../shown-output.ts';
import { underWrites } from './disruptions.ts';

async function follow({ platform }: Stage, name: string, expectedCode = 0): Promise<void> {
  const { commands, shownOutput } = readBlock('docs/tutorial.md', name);
  assert.ok(shownOutput, `docs/tutorial.md shows no output of the block ${name}`);
  const { exitCode, output } = await new Terminal({ cwd: ROOT, timeoutMs: 300_000 }).attempt(commands);
  assert.ok(exitCode === expectedCode, `the block ${name} ended with ${exitCode}:\n${output}`);
  // With several nodes the leader may be alone on its node, and then no eviction has to wait.
  const shown = platform.nodeCount === 1 ? shownOutput : shownOutput.replace(/^error when evicting.*\n/m, '');
  const missing = findMissingLines(shown, output);
  assert.ok(missing.length === 0, `the block ${name} did not print:\n${missing.join('\n')}\nbut:\n${output}`);
}

async function install(stage: Stage): Promise<void> {
  await follow(stage, 'install');
  await follow(stage, 'etcd');
  await stage.etcd.admitApiServer();
}

/** Without a pause between the blocks, as for the fastest reader. */
async function deleteAndDrain(stage: Stage): Promise<void> {
  const members = listLivePods(stage.etcd);
  const node = getNode(stage.etcd.pods.get((await readRoles(stage)).leader));
  const drained = listLivePods(stage.etcd, node);
  defer(() => kubectl('uncordon', node));
  await follow(stage, 'leader', 1);
  await follow(stage, 'followers', 1);
  await expectSurvivors(stage, members, 2);
  await follow(stage, 'drain');
  await follow(stage, 'handoff');
  await follow(stage, 'pvc', 1);
  await follow(stage, 'namespace', 1);
  await follow(stage, 'key');
  await expectSurvivors(stage, drained, 0);
}

export const TUTORIAL: Scenario = {
  name: 'tutorial',
  purpose: 'the commands of docs/tutorial.md print what the page shows, and leave nothing behind',
  needsPolicies: true,
  async run(stage) {
    await install(stage);
    const summary = await underWrites(stage, deleteAndDrain);
    await follow(stage, 'prometheus');
    await follow(stage, 'remove');
    await stage.awaitNothingLeft();
    return summary;
  },
};
