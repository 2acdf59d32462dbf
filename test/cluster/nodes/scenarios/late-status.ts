import assert from 'node:assert/strict';
import { findMemberRow } from '../../driver/member-table.ts';
import { kubectl } from '../../driver/programs.ts';
import { waitUntil } from '../../driver/wait.ts';
import { ON_EMPTY_DIRS } from '../etcd-manifests.ts';
import type { Scenario, Stage } from '../scenario.ts';

const HOOK_SECONDS = 90;

/** New pods join the running cluster, and stay in their postStart hook. No other pod restarts. */
async function addSlowHook({ cluster, etcd }: Stage): Promise<void> {
  await cluster.patch(etcd.statefulSetPath, { spec: { updateStrategy: { type: 'OnDelete', rollingUpdate: null } } });
  const container = {
    name: 'etcd',
    env: [{ name: 'ETCD_INITIAL_CLUSTER_STATE', value: 'existing' }],
    lifecycle: { postStart: { sleep: { seconds: HOOK_SECONDS } } },
  };
  const spec = { terminationGracePeriodSeconds: HOOK_SECONDS, containers: [container] };
  await kubectl(
    'patch',
    'statefulset',
    'etcd',
    '-n',
    etcd.namespace,
    '-p',
    JSON.stringify({ spec: { template: { spec } } }),
  );
}

/** Lets etcd-2 join again without its data. */
async function renewMember({ etcd }: Stage): Promise<void> {
  const member = (...words: readonly string[]) =>
    waitUntil(`etcd takes member ${words[0]}`, () =>
      kubectl('exec', 'etcd-0', '-n', etcd.namespace, '--', 'etcdctl', 'member', ...words),
    );
  const { id, peerUrl } = findMemberRow(await member('list', '-w', 'table'), 'etcd-2');
  await member('remove', id);
  await member('add', 'etcd-2', `--peer-urls=${peerUrl}`);
}

async function evictDuringHook(stage: Stage, prepare?: (stage: Stage) => Promise<void>): Promise<void> {
  const { cluster, etcd, writer } = stage;
  const setImage = (image: string) => kubectl('set', 'image', 'pod/etcd-1', '-n', etcd.namespace, `etcd=${image}`);
  const image = etcd.pods.get('etcd-1')?.spec?.containers[0]?.image ?? '';
  await etcd.moveLeaderTo('etcd-0');
  await addSlowHook(stage);
  await prepare?.(stage);
  await kubectl('delete', 'pod', 'etcd-2', '-n', etcd.namespace, '--wait=false');
  await waitUntil('etcd-2 is Pending', () => etcd.pods.get('etcd-2')?.status?.phase === 'Pending');
  await waitUntil('all members have started', async () => {
    const list = await kubectl('exec', 'etcd-0', '-n', etcd.namespace, '--', 'etcdctl', 'member', 'list');
    return !list.includes('unstarted');
  });
  // No registry is asked for an invalid name.
  await setImage('STOPPED');
  await waitUntil('etcd-1 has stopped', () => !etcd.isRunning('etcd-1'));
  await writer.awaitWrite();
  assert.equal(etcd.pods.get('etcd-2')?.status?.podIP, undefined, 'the hook has ended too early');

  const eviction = cluster.request('POST', `${etcd.path}/pods/etcd-2/eviction`, { metadata: { name: 'etcd-2' } });
  await assert.rejects(eviction, /may already vote/, 'a voter that the quorum needs was evicted');
  await writer.awaitWrite();
  await setImage(image);
}

export const LATE_STATUSES: readonly Scenario[] = [
  {
    name: 'slow-hook',
    etcd: { withoutBudget: true, patch: ON_EMPTY_DIRS },
    run: (stage) => evictDuringHook(stage, renewMember),
  },
  { name: 'slow-hook-on-pvc', etcd: { withoutBudget: true }, run: evictDuringHook },
];
