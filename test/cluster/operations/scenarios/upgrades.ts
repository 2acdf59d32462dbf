// The latest release runs without values, beside one etcd cluster that is protected manually and one that is not.
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { unpackEarlierTree } from '../../../harness/programs/earlier-program.ts';
import { LATEST_RELEASE } from '../../../harness/programs/releases.ts';
import { findProgram } from '../../driver/context.ts';
import { Etcd } from '../../driver/etcd.ts';
import { writeKustomization } from '../../driver/kustomization.ts';
import { attempt, kubectl, ROOT, run } from '../../driver/programs.ts';
import { defer, getScope } from '../../driver/scope.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { Writer } from '../../driver/writer.ts';
import { awaitGuardReady, awaitProtected, deleteFollower, expectLeaderKept } from '../checks.ts';
import { underReviews } from '../reviews.ts';
import type { Scenario, Stage } from '../scenario.ts';

const UNPROTECTED = 'e2e-unprotected';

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

async function startUnprotectedEtcd({ cluster }: Stage): Promise<Etcd> {
  const etcd = new Etcd(cluster, UNPROTECTED);
  defer(() => etcd.remove());
  const resources = ['deploy/overlays/etcd/auto-protect'];
  await kubectl('apply', '-k', writeKustomization({ resources, namespace: UNPROTECTED }));
  await etcd.admitApiServer();
  await etcd.awaitMembers();
  await expectUnprotected(etcd);
  return etcd;
}

async function expectUnprotected(etcd: Etcd): Promise<void> {
  assert.equal(await etcd.readGuard(), undefined, 'there is an EtcdGuard');
  for (const object of [`pod/${await etcd.findLeader()}`, 'pvc/data-etcd-0', `namespace/${UNPROTECTED}`]) {
    await kubectl('delete', object, '-n', UNPROTECTED, '--dry-run=server');
  }
}

async function expectProtected(stage: Stage): Promise<void> {
  await awaitProtected(stage);
  await expectLeaderKept(stage);
  await kubectl('wait', '-n', UNPROTECTED, 'etcdguard/etcd', '--for=condition=DeletionProtected');
  for (const object of ['pvc/data-etcd-0', `namespace/${UNPROTECTED}`]) {
    const { exitCode, output } = await attempt('kubectl', ['delete', object, '-n', UNPROTECTED, '--wait=false']);
    assert.ok(exitCode !== 0 && output.includes('Reason: '), `not denied: delete ${object}: ${output}`);
  }
  await deleteFollower(stage);
}

/** Auto-protect would have had time to find the cluster, since it runs while the old replicas shut down. */
async function expectNothingNew({ etcd }: Stage): Promise<void> {
  const account = '--as=system:serviceaccount:etcd-guard:etcd-guard';
  const { exitCode } = await attempt('kubectl', ['auth', 'can-i', 'patch', 'namespaces', account]);
  assert.equal(exitCode, 1, 'etcd-guard may label namespaces');
  await expectUnprotected(etcd);
}

/** Runs the upgrade while both clusters take writes, and checks the one that had no protection. */
async function upgrade(stage: Stage, command: string, check: (other: Stage) => Promise<void>): Promise<string> {
  const { image } = stage.platform;
  assert.ok(image, 'an upgrade needs the new image');
  const other = { ...stage, etcd: await startUnprotectedEtcd(stage) };
  const writers = [new Writer(stage.etcd), new Writer(other.etcd)];
  for (const writer of writers) writer.start();
  const old = new Set(stage.guard.pods.keys());
  const reviews = await underReviews(stage, async () => {
    await new Terminal({ cwd: ROOT, env: { tag: image.version } }).paste(command);
    await waitUntil('the old replicas are gone', () => [...old].every((name) => !stage.guard.pods.has(name)));
    await awaitGuardReady(stage);
  });
  await check(other);
  await expectLeaderKept(stage);
  return [reviews, ...(await Promise.all(writers.map((writer) => writer.finish())))].join('; ');
}

export const UPGRADES: readonly Scenario[] = [
  {
    name: 'upgrade',
    purpose: "the manual's command alone protects the etcd cluster that had no protection",
    installation: installLatestRelease,
    changesInstallation: true,
    run: (stage) => upgrade(stage, readBlock('docs/install/upgrading.md:helm-upgrade'), expectProtected),
  },
  {
    name: 'upgrade-unchanged',
    purpose: "with the changelog's values, it protects nothing new",
    installation: installLatestRelease,
    changesInstallation: true,
    run: (stage) => upgrade(stage, readBlock('CHANGELOG.md:keep-with-helm'), expectNothingNew),
  },
];
