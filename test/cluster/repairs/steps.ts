// Steps of the pages that several scenarios take.
import assert from 'node:assert/strict';
import { readBlock } from '../../harness/docs/blocks.ts';
import { findMemberRow } from '../driver/member-table.ts';
import { kubectl } from '../driver/programs.ts';
import type { RepairedEtcd } from './etcd.ts';
import { checkKeys } from './keys.ts';
import type { Page } from './page.ts';
import { awaitGuarded } from './protection.ts';
import { retry } from './retry.ts';
import type { Site } from './scenario.ts';

/** The healthy member in whose pod the pages' etcdctl runs. */
export const VIA = 'etcd-0';

export async function transferLeadership(etcd: RepairedEtcd, pod: string): Promise<void> {
  const handoff = ['etcd-guard', 'handoff', '--to', pod, '-n', etcd.namespace, '--yes'];
  await retry(`${pod} leads`, () => kubectl('exec', '-n', 'etcd-guard', 'deploy/etcd-guard', '--', ...handoff));
}

/** Takes steps 4 and 5 of "Replace a member by hand". Returns the words for step 6. */
export async function removeMember({ page }: Site, pod: string, via = VIA): Promise<Readonly<Record<string, string>>> {
  const { id, peerUrl } = findMemberRow(await page.repeat('docs/repair/members.md:list', { VIA: via }), pod);
  await page.repeat('docs/repair/members.md:remove', { VIA: via, ID: id });
  return { VIA: via, POD: pod, PVC: `data-${pod}`, URL: peerUrl };
}

/** The line of "Bitnami's image" must print this denial, and leave the member, its pod and its PVC as they are. */
export async function expectBitnamiLineToStop(
  { etcd, page }: Site,
  words: Readonly<Record<'VIA' | 'ID' | 'POD' | 'PVC', string>>,
  denial: RegExp,
): Promise<void> {
  const readState = () =>
    Promise.all([
      etcd.etcdctl(words.VIA, ['member', 'list']),
      etcd.kubectl('get', 'pvc', words.PVC, '-o', 'jsonpath={.metadata.resourceVersion}'),
      etcd.kubectl('get', 'pod', words.POD, '-o', 'jsonpath={.metadata.uid} {.metadata.deletionTimestamp}'),
    ]);
  const before = await readState();
  const { exitCode, output } = await page.attempt('docs/repair/members.md:bitnami', words);
  assert.notEqual(exitCode, 0, output);
  assert.match(output, denial);
  assert.deepEqual(await readState(), before);
}

/** Takes steps 2 to 4 of "Add a member" in docs/repair/members.md. The pod must have the next ordinal. */
export async function addMember(etcd: RepairedEtcd, page: Page, pod: string, scheme = 'http'): Promise<void> {
  const words = { VIA, POD: pod, URL: etcd.getPeerUrl(pod).replace('http', scheme) };
  const printed = await page.repeat('docs/repair/members.md:learner', words);
  const [, members = ''] = /^ETCD_INITIAL_CLUSTER="(.+)"/m.exec(printed) ?? assert.fail(printed);
  const count = Number(pod.split('-').at(-1)) + 1;
  await page.follow('docs/repair/members.md:join', {
    MEMBERS: members.split(',').toSorted().join(','),
    COUNT: String(count),
  });
  await page.repeat('docs/repair/members.md:promote', { VIA, ID: /Member +(\w+) added/.exec(printed)?.[1] ?? '' });
  await etcd.awaitHealthyVoters(count);
}

export async function resumeUpdates({ etcd, page }: Site): Promise<void> {
  await awaitGuarded(etcd);
  await page.watch('docs/repair/members.md:status', {}, / (\d)\/\1 /);
  await page.follow('docs/repair/members.md:resume');
  await checkKeys(etcd, ['first']);
}

/** Follows "Delete the old data" in etcd-0, after a restore that has printed this output. */
export async function deleteOldData({ page }: Site, restoreOutput: string, profile: string): Promise<void> {
  const [suffix] = /\.before-[\d-]+/.exec(restoreOutput) ?? assert.fail('the restore has named no directory');
  const deletion = readBlock('docs/repair/lost-quorum.md:delete-old', { DIRECTORY: `var/lib/etcd/data${suffix}` });
  const list = 'echo "has: $(cd /proc/1/root/var/lib/etcd && echo data*)"\n';
  const shown = await page.typeInShell(
    'docs/repair/lost-quorum.md:debug',
    { POD: 'etcd-0', PROFILE: profile },
    list + deletion + list,
  );
  assert.deepEqual(shown.match(/has: data.*/g), [`has: data data${suffix}`, 'has: data']);
}
