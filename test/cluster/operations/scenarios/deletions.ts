import assert from 'node:assert/strict';
import { kubectl } from '../../driver/programs.ts';
import { waitUntil } from '../../driver/wait.ts';
import {
  awaitEvent,
  awaitOtherLeader,
  awaitSteady,
  deleteFollower,
  expectKept,
  expectLeaderKept,
  putThroughService,
  readLiveUid,
  readRoles,
  replacePod,
} from '../checks.ts';
import { KUSTOMIZE } from '../installations.ts';
import type { Scenario, Stage } from '../scenario.ts';

async function deleteBothFollowers(stage: Stage): Promise<void> {
  const [first, second] = (await readRoles(stage)).followers;
  await replacePod(stage, first, async () => {
    const output = await expectKept(stage, second, `denied the request: ${second}`, [first, second, '--wait=false']);
    assert.match(output, new RegExp(`pod "${first}".*deleted`));
  });
}

/** Evicts one pod as drains and autoscalers do. Like them, it retries while the PDB has not caught up. */
async function evictLeader(stage: Stage): Promise<void> {
  const { cluster, etcd } = stage;
  const { leader } = await readRoles(stage);
  const metadata = { name: leader, namespace: etcd.namespace };
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata };
  await replacePod(stage, leader, async () => {
    const answer = await waitUntil('the PDB allows the eviction', async () => {
      const request = cluster.request('POST', `${etcd.path}/pods/${leader}/eviction`, eviction);
      const text = await request.then(() => 'evicted', String);
      return !text.includes('Cannot evict pod') && text;
    });
    assert.equal(answer, 'evicted');
    await awaitOtherLeader(stage, leader);
  });
}

/** Each replica counts for itself, so they are added up, as Prometheus would. */
async function countLeaderDenials({ guard }: Stage): Promise<number> {
  const pages = await Promise.all((await guard.awaitReplicas()).map((pod) => guard.readMetrics(pod)));
  return pages
    .flatMap((page) => page.split('\n'))
    .filter((line) => line.startsWith('etcdguard_denials_total{') && line.includes('reason="LeaderProtected"'))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

export const DELETIONS: Scenario = {
  name: 'deletions',
  purpose: 'deletions and an eviction of members, with their Events and metrics',
  installation: KUSTOMIZE,
  async run(stage) {
    const value = `written ${new Date().toISOString()}`;
    await awaitSteady(stage);
    await putThroughService('story', value);

    const counted = await countLeaderDenials(stage);
    await expectLeaderKept(stage);
    assert.ok((await countLeaderDenials(stage)) > counted, 'the denial of the leader was not counted');
    const uid = await readLiveUid(stage, (await readRoles(stage)).leader);
    await awaitEvent(stage, `involvedObject.uid=${uid},reason=LeaderProtected`);

    await deleteFollower(stage);
    await deleteBothFollowers(stage);
    await evictLeader(stage);
    assert.equal(
      await kubectl('exec', '-n', 'etcd', 'etcd-1', '--', 'etcdctl', 'get', 'story', '--print-value-only'),
      value,
    );
  },
};
