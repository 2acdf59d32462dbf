// The latest release protects an etcd cluster, and is upgraded while a client writes.
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { unpackEarlierTree } from '../../../harness/programs/earlier-program.ts';
import { LATEST_RELEASE } from '../../../harness/programs/releases.ts';
import { findProgram } from '../../driver/context.ts';
import { kubectl, ROOT, run } from '../../driver/programs.ts';
import { getScope } from '../../driver/scope.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { Writer } from '../../driver/writer.ts';
import { awaitGuardReady, awaitProtected, deleteFollower, expectLeaderKept } from '../checks.ts';
import { underReviews } from '../reviews.ts';
import type { Scenario, Stage } from '../scenario.ts';

async function installLatestRelease(stage: Stage): Promise<void> {
  const checkout = join(getScope().directory, 'latest');
  mkdirSync(checkout);
  await unpackEarlierTree(LATEST_RELEASE, 'deploy/chart', checkout);
  // The `helm` in the PATH would set this checkout's image.
  const words = ['install', 'etcd-guard', join(checkout, 'deploy/chart'), '-n', 'etcd-guard', '--create-namespace'];
  await run(await findProgram('helm'), [...words, '--wait']);
  await kubectl('apply', '-k', 'deploy/etcd');
  await stage.etcd.admitApiServer();
  await awaitProtected(stage);
}

async function upgrade(stage: Stage): Promise<string> {
  const { image } = stage.platform;
  assert.ok(image, 'an upgrade needs the new image');
  const writer = new Writer(stage.etcd);
  writer.start();
  const old = new Set(stage.guard.pods.keys());
  const reviews = await underReviews(stage, async () => {
    const terminal = new Terminal({ cwd: ROOT, env: { tag: image.version } });
    await terminal.paste(readBlock('docs/install/upgrading.md:helm-upgrade'));
    await waitUntil('the old replicas are gone', () => [...old].every((name) => !stage.guard.pods.has(name)));
    await awaitGuardReady(stage);
  });
  await expectLeaderKept(stage);
  await deleteFollower(stage);
  return `${reviews}; ${await writer.finish()}`;
}

export const UPGRADES: readonly Scenario[] = [
  {
    name: 'upgrade',
    purpose: "the manual's command upgrades an installation without values",
    installation: installLatestRelease,
    changesInstallation: true,
    run: upgrade,
  },
];
