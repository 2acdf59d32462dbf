// The latest release protects one etcd cluster in a namespace labelled `enabled`, and one that auto-protect has found.
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import packageJson from '../../../../package.json' with { type: 'json' };
import { readBlock } from '../../../harness/docs/blocks.ts';
import { unpackEarlierTree } from '../../../harness/programs/earlier-program.ts';
import { LATEST_RELEASE, LATEST_VERSION } from '../../../harness/programs/releases.ts';
import { Etcd } from '../../driver/etcd.ts';
import { writeKustomization } from '../../driver/kustomization.ts';
import { kubectl, ROOT, run } from '../../driver/programs.ts';
import { defer, getScope } from '../../driver/scope.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { Writer } from '../../driver/writer.ts';
import { awaitGuardReady, awaitProtected, deleteFollower, expectLeaderKept } from '../checks.ts';
import { underReviews } from '../reviews.ts';
import type { Scenario, Stage } from '../scenario.ts';

const FOUND = 'e2e-found';

async function expectVersion(version: string): Promise<void> {
  const printed = await kubectl('exec', '-n', 'etcd-guard', 'deploy/etcd-guard', '--', 'etcd-guard', '--version');
  assert.ok(printed.includes(`etcd-guard ${version}`), `${version} does not run: ${printed}`);
}

async function installLatestRelease(stage: Stage): Promise<void> {
  const checkout = join(getScope().directory, 'latest');
  mkdirSync(checkout);
  await unpackEarlierTree(LATEST_RELEASE, 'deploy/chart', checkout);
  const chart = join(checkout, 'deploy/chart');
  await run('helm', ['install', 'etcd-guard', chart, '-n', 'etcd-guard', '--create-namespace', '--wait']);
  await expectVersion(LATEST_VERSION);
  await kubectl('apply', '-k', 'deploy/etcd');
  await stage.etcd.admitApiServer();
  await awaitProtected(stage);
}

async function startFoundEtcd(stage: Stage): Promise<Stage> {
  const etcd = new Etcd(stage.cluster, FOUND);
  defer(() => etcd.remove());
  const resources = ['deploy/overlays/etcd/auto-protect'];
  await kubectl('apply', '-k', writeKustomization({ resources, namespace: FOUND }));
  await etcd.admitApiServer();
  const found = { ...stage, etcd };
  await awaitProtected(found);
  return found;
}

function openTerminal({ platform: { image } }: Stage): Terminal {
  assert.ok(image, 'an upgrade needs the new image');
  return new Terminal({ cwd: ROOT, env: { tag: image.version } });
}

async function replaceReplicas(stage: Stage, terminal: Terminal, commands: string): Promise<void> {
  const old = [...stage.guard.pods.keys()];
  await terminal.paste(commands);
  await waitUntil('the old replicas are gone', () => old.every((name) => !stage.guard.pods.has(name)));
  await awaitGuardReady(stage);
}

async function expectProtected(stage: Stage): Promise<void> {
  await awaitProtected(stage);
  await expectLeaderKept(stage);
  await deleteFollower(stage);
}

/** Upgrades and rolls back as the manual says, while both etcd clusters take writes and reviews. */
async function upgradeAndRollBack(stage: Stage): Promise<string> {
  const found = await startFoundEtcd(stage);
  const terminal = openTerminal(stage);
  const writers = [new Writer(stage.etcd), new Writer(found.etcd)];
  for (const writer of writers) writer.start();
  const summaries: string[] = [];

  const changeVersion = async (commands: string, version: string): Promise<void> => {
    const change = async (): Promise<void> => {
      summaries.push(await underReviews(found, () => replaceReplicas(stage, terminal, commands)));
    };
    summaries.push(await underReviews(stage, change));
    await expectVersion(version);
    for (const one of [stage, found]) await expectProtected(one);
  };
  await changeVersion(readBlock('docs/install/upgrading.md:helm-upgrade'), packageJson.version);
  await changeVersion(readBlock('docs/install/upgrading.md:helm-rollback', { REVISION: '1' }), LATEST_VERSION);
  return [...summaries, ...(await Promise.all(writers.map((writer) => writer.finish())))].join('; ');
}

export const UPGRADES: readonly Scenario[] = [
  {
    name: 'upgrade',
    purpose: "the manual's command upgrades an installation without values, and a rollback undoes it",
    installation: installLatestRelease,
    changesInstallation: true,
    run: upgradeAndRollBack,
  },
];
