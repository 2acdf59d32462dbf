// "No spare node" and "Grow back to three members". test/cluster/nodes runs them after the loss of nodes.
import type { V1PersistentVolume, V1PersistentVolumeClaim } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { readInlineCode } from '../../../harness/docs/inline-code.ts';
import { defer } from '../../driver/scope.ts';
import { waitUntil } from '../../driver/wait.ts';
import { install } from '../install.ts';
import { answerPrompts } from '../page.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';
import { addMember, deleteOldData, resumeUpdates, VIA } from '../steps.ts';

const UNTIL = 'etcd-guard.io/break-glass-until';

/** Returns the output of the restore. */
async function restoreOneMember({ etcd, page }: Site): Promise<string> {
  await page.follow('docs/repair/README.md:save', { POD: VIA, FILE: 'saved.db' });
  await page.follow('docs/repair/lost-quorum.md:shrink');
  await waitUntil('only etcd-0 is left', () => etcd.pods.size === 1);
  const output = await page.follow('docs/repair/lost-quorum.md:other', { FILE: 'saved.db' }, { input: 'yes\n' });
  await etcd.awaitHealthyVoters(1);
  return output;
}

/** Declines the deletion of the PVC, comes back after the override has expired, and then confirms the deletion. */
async function moveAside({ etcd, page }: Site, claim: string): Promise<void> {
  const { cluster } = etcd;
  const claimPath = `${etcd.path}/persistentvolumeclaims/${claim}`;
  const readClaim = () => cluster.request<V1PersistentVolumeClaim>('GET', claimPath);
  const words = { PVC: claim, VOLUME: (await readClaim()).spec?.volumeName ?? '' };
  const volumePath = `/api/v1/persistentvolumes/${words.VOLUME}`;
  defer(() => cluster.patch(volumePath, { spec: { persistentVolumeReclaimPolicy: 'Delete' } }));

  await page.follow('docs/repair/lost-quorum.md:aside', words, answerPrompts('n'));
  const expiresAtMs = Date.parse((await readClaim()).metadata?.annotations?.[UNTIL] ?? '');
  assert.ok(expiresAtMs <= Date.now() + 15 * 60_000, 'the override does not expire within 15 minutes');
  await etcd.kubectl('annotate', 'pvc', claim, '--overwrite', `${UNTIL}=${new Date(0).toISOString()}`);
  await assert.rejects(cluster.request('DELETE', `${claimPath}?dryRun=All`), /Its break-glass is not active/);

  await page.follow('docs/repair/lost-quorum.md:aside', words, answerPrompts('y'));
  assert.equal(await cluster.find(claimPath), undefined);
  await waitUntil(`the volume of ${claim} is retained`, async () => {
    return (await cluster.request<V1PersistentVolume>('GET', volumePath)).status?.phase === 'Released';
  });
}

/** The state is still `new`, so the added pods bootstrap an empty cluster. Follows "After scaling up a single member". */
async function scaleUpByMistake({ etcd, page, terminal }: Site): Promise<void> {
  await etcd.kubectl('scale', 'statefulset/etcd', '--replicas=3');
  await retry('etcd-2 takes a write', () => etcd.etcdctl('etcd-2', ['put', 'kept/stray', 'yes']));
  const list = readInlineCode('docs/repair/members.md', 'kubectl exec NAME-0', { NAME: etcd.name, NS: etcd.namespace });
  assert.equal((await terminal.paste(list)).match(/started/g)?.length, 1);
  await page.follow('docs/operate/overrides.md:suspend');
  await etcd.kubectl('scale', 'statefulset/etcd', '--replicas=1');
  await waitUntil('only etcd-0 is left', () => etcd.pods.size === 1);
  await page.follow('docs/operate/overrides.md:resume');
  for (const claim of ['data-etcd-1', 'data-etcd-2']) {
    await etcd.breakGlass('pvc', claim);
    await etcd.kubectl('delete', 'pvc', claim);
  }
  await etcd.awaitHealthyVoters(1);
}

export const single: Scenario = {
  name: 'single',
  summary: 'etcd is restored as one member and grows back; a flag sets the state, and a deletion is declined',
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await install(etcd, { stateByFlag: true });
    await deleteOldData(site, await restoreOneMember(site), 'restricted');

    await moveAside(site, 'data-etcd-1');
    await moveAside(site, 'data-etcd-2');
    await scaleUpByMistake(site);

    await page.follow('docs/repair/members.md:hold');
    await etcd.setStateFlag('existing');
    await page.follow('docs/repair/lost-quorum.md:scale');
    await page.follow('docs/repair/lost-quorum.md:regrow', {}, { input: 'yes\n' });
    await resumeUpdates(site);
  },
};

export const grow: Scenario = {
  name: 'grow',
  summary: 'etcd is restored as one member, and grows back without downtime',
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await install(etcd);
    await restoreOneMember(site);
    const readFirstMember = async () => (await etcd.readPod(VIA)).status?.containerStatuses?.[0]?.state;
    const before = await readFirstMember();
    for (const pod of ['etcd-1', 'etcd-2']) await moveAside(site, `data-${pod}`);
    for (const pod of ['etcd-1', 'etcd-2']) await addMember(etcd, page, pod);
    assert.deepEqual(await readFirstMember(), before, 'the first member has restarted');
    await resumeUpdates(site);
  },
};
