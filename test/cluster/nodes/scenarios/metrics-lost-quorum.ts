// An etcd cluster like Bitnami's loses its quorum, and its containers restart. No member then serves its client port,
// so etcd-guard, which has no credentials, gets no metrics.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readBlock, type BlockId } from '../../../harness/docs/blocks.ts';
import type { Etcd } from '../../driver/etcd.ts';
import { attempt, kubectl } from '../../driver/programs.ts';
import { pause, waitUntil } from '../../driver/wait.ts';
import { BITNAMI_PROBES } from '../etcd-settings.ts';
import { Prometheus } from '../prometheus.ts';
import { awaitReason } from '../protection.ts';
import { RepairTerminal } from '../repair-terminal.ts';
import type { Scenario, Stage } from '../scenario.ts';
import { ROOT_LOGIN } from '../secured-etcd.ts';
import { expectDataKept, installLikeBitnami } from './without-credentials.ts';

const SURVIVOR = 'etcd-1';
const DAMAGED = ['etcd-0', 'etcd-2'];
const DATABASE = '/proc/1/root/bitnami/etcd/data/member/snap/db';
const OUTAGE_MS = 300_000;
const CHECK_INTERVAL_MS = 15_000;

const getContainer = (etcd: Etcd, member: string) => etcd.pods.get(member)?.status?.containerStatuses?.[0];
const selectLeaderSeries = ({ namespace }: Etcd) => `etcdguard_cluster_has_leader{namespace="${namespace}"}`;
const selectFiringAlert = ({ namespace }: Etcd) =>
  `ALERTS{alertname="EtcdGuardNoLeader",alertstate="firing",namespace="${namespace}"}`;

/** Runs the commands next to etcd's container, ends etcd, and waits until the kubelet has restarted it. */
async function restartContainer(etcd: Etcd, member: string, commands: readonly string[] = []): Promise<void> {
  const countRestarts = (): number => getContainer(etcd, member)?.restartCount ?? 0;
  const restarts = countRestarts();
  const options = ['--target=etcd', '--profile=restricted', '--image=busybox:1.37-musl'];
  const script = [...commands, 'kill 1'].join('; ');
  await kubectl('debug', member, '-n', etcd.namespace, ...options, '--', '/bin/busybox', 'sh', '-ec', script);
  await waitUntil(`${member} has restarted`, () => countRestarts() > restarts);
}

/** The survivor leads until the end, so it has every acknowledged write. */
async function loseQuorum({ etcd, writer }: Stage): Promise<void> {
  await etcd.moveLeaderTo(SURVIVOR);
  // The running etcd keeps the old file open.
  const damage = [`rm ${DATABASE}`, `head -c 65536 /dev/zero >${DATABASE}`];
  await Promise.all(DAMAGED.map((member) => restartContainer(etcd, member, damage)));
  await writer.stop();
  await restartContainer(etcd, SURVIVOR);
}

/** Returns the answers to dry runs of the survivor's deletion and eviction, both from a time when its container ran. */
function askAboutRunningSurvivor({ cluster, etcd }: Stage): Promise<string[]> {
  const path = `${etcd.path}/pods/${SURVIVOR}`;
  const findRunningId = () => etcd.isRunning(SURVIVOR) && getContainer(etcd, SURVIVOR)?.containerID;
  // The liveness probe keeps restarting the container.
  return waitUntil(`${SURVIVOR} runs throughout a review`, async () => {
    const id = findRunningId();
    if (!id) return false;
    const requests = [
      cluster.request('DELETE', `${path}?dryRun=All`),
      cluster.request('POST', `${path}/eviction?dryRun=All`, { metadata: { name: SURVIVOR } }),
    ];
    const answers = await Promise.all(requests.map((request) => request.then(() => 'allowed', String)));
    return findRunningId() === id && answers;
  });
}

async function expectProtectedAndReported(stage: Stage, prometheus: Prometheus): Promise<void> {
  const { etcd } = stage;
  for (const answer of await askAboutRunningSurvivor(stage)) assert.match(answer, /Reason: Unverifiable/);
  const condition = (await etcd.readGuard())?.status?.conditions?.find(({ type }) => type === 'MetricsReachable');
  assert.partialDeepStrictEqual(condition, { status: 'False', reason: 'MetricsSilent' });
  assert.deepEqual(await prometheus.query(selectFiringAlert(etcd)), [1], 'EtcdGuardNoLeader does not fire');
  // The alert would outlast its series by three minutes.
  assert.deepEqual(await prometheus.query(selectLeaderSeries(etcd)), [0], "the alert's series has ended");
}

/** Follows "A survivor has the data", with the option that "Before you begin" asks for. */
async function restoreFromSurvivor({ etcd }: Stage): Promise<void> {
  const terminal = new RepairTerminal(etcd.namespace);
  writeFileSync(join(terminal.directory, 'password.txt'), ROOT_LOGIN.password);
  const readCommand = (block: BlockId, values = {}): string =>
    `${readBlock(block, { NAME: 'etcd', NS: etcd.namespace, ...values }).trimEnd()} --password-file password.txt`;
  const listing = await terminal.paste(readCommand('docs/repair/lost-quorum.md:show'));
  assert.match(listing, new RegExp(`add: --from ${SURVIVOR}`));
  // The page says that --force accepts the risks, and no other member can be chosen.
  const risks = listing
    .match(/^ {2}- .*/gm)
    ?.map((risk) => /(\S+) can't be compared: it can't be read/.exec(risk)?.[1]);
  assert.deepEqual(risks, DAMAGED, listing);
  const restore = readCommand('docs/repair/lost-quorum.md:survivor', { POD: SURVIVOR });
  assert.match(await terminal.paste(`${restore} --force`), /^Restored: /m);
}

async function outlastAndRepairOutage(stage: Stage): Promise<void> {
  const { cluster, etcd, writer } = stage;
  const prometheus = await Prometheus.start(cluster);
  await prometheus.awaitSeries(`${selectLeaderSeries(etcd)} == 1`);

  await loseQuorum(stage);
  const endMs = performance.now() + OUTAGE_MS;
  await awaitReason(stage, 'MetricsSilent');
  await prometheus.awaitSeries(selectFiringAlert(etcd));
  do {
    await pause(CHECK_INTERVAL_MS);
    await expectProtectedAndReported(stage, prometheus);
  } while (performance.now() < endMs);
  await expectDataKept(stage);
  const { output } = await attempt('etcd-guard', ['status', '-n', etcd.namespace]);
  assert.match(output, /MetricsSilent/);
  assert.match(output, /etcd does not answer/);
  assert.doesNotMatch(output, /NeedsSecrets/);

  await restoreFromSurvivor(stage);
  writer.start();
  await etcd.awaitMetricsInUse();
  await prometheus.awaitSeries(`absent(${selectFiringAlert(etcd)})`);
}

export const LOST_QUORUM_WITHOUT_CREDENTIALS: Scenario = {
  name: 'metrics-lost-quorum',
  install: (etcd) => installLikeBitnami(etcd, { patch: BITNAMI_PROBES }),
  run: outlastAndRepairOutage,
};
