// "Add a member" in docs/repair/members.md, for a pod that has run before and has left its PVC.
import type { V1PersistentVolume, V1PersistentVolumeClaim } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { dirname, join } from 'node:path';
import { readPage } from '../../../harness/docs/pages.ts';
import { MEMBERS, type Etcd } from '../../driver/etcd.ts';
import { findMemberRow } from '../../driver/member-table.ts';
import { defer } from '../../driver/scope.ts';
import { waitUntil } from '../../driver/wait.ts';
import { awaitHealthyVoters } from '../protection.ts';
import { RepairTerminal } from '../repair-terminal.ts';
import { findVolume, releaseVolumes } from '../replacement.ts';
import type { Scenario, Stage } from '../scenario.ts';
import { VOLUMES } from '../storage.ts';

const PAGE = 'docs/repair/members.md';
const POD = 'etcd-3';
const VIA = 'etcd-0';

/** Returns the text from the heading with this anchor to the next heading. */
function readSection(page: string, anchor: string): string {
  const sections = readPage(page).split(/^#+ /m);
  const section = sections.find((text) => text.toLowerCase().replaceAll(' ', '-').startsWith(`${anchor}\n`));
  return section ?? assert.fail(`${page} has no section ${anchor}`);
}

/** Follows the link in step 1, and returns the pods that its target names before the block that deletes a PVC. */
function listPodsToEmpty(): string[] {
  const [step = ''] = /^1\. [^]*?(?=^2\. )/m.exec(readSection(PAGE, 'add-a-member')) ?? [];
  const [, page = '', anchor = ''] = /\]\(([\w-]+\.md)#([\w-]+)\)/.exec(step) ?? assert.fail('step 1 has no link');
  const [before = '', block] = readSection(join(dirname(PAGE), page), anchor).split('```sh aside\n');
  assert.ok(block, `${page}#${anchor} lacks the block that deletes a PVC`);
  const words = new Set(before.match(/(?<=`)(POD|NAME-\d+)(?=`)/g));
  return [...words].map((word) => word.replace('POD', POD).replace('NAME', 'etcd'));
}

async function describeClaims({ cluster, path }: Etcd): Promise<object[]> {
  const claims = await Promise.all(
    MEMBERS.map((pod) => cluster.find<V1PersistentVolumeClaim>(`${path}/persistentvolumeclaims/data-${pod}`)),
  );
  return claims.map((claim) => {
    const { name, uid, deletionTimestamp, annotations } = claim?.metadata ?? {};
    return { name, uid, deletionTimestamp, annotations };
  });
}

/** Takes step 1. Checks the other PVCs meanwhile, because the deletion of a PVC that is in use never ends. */
async function giveEmptyVolume({ etcd }: Stage, terminal: RepairTerminal, claims: object[]): Promise<void> {
  await terminal.follow('docs/repair/lost-quorum.md:paths');
  for (const pod of listPodsToEmpty()) {
    const words = { PVC: `data-${pod}`, VOLUME: (await findVolume(etcd, pod)) ?? '' };
    const isDeleted = async (): Promise<boolean> => {
      const path = `${etcd.path}/persistentvolumeclaims/${words.PVC}`;
      const claim = await etcd.cluster.find<V1PersistentVolumeClaim>(path);
      return claim === undefined || claim.metadata?.deletionTimestamp !== undefined;
    };
    const checkOthers = async (): Promise<void> => {
      await waitUntil(`${words.PVC} is deleted`, isDeleted);
      assert.deepEqual(await describeClaims(etcd), claims, "another member's PVC was deleted");
    };
    await Promise.all([terminal.follow('docs/repair/lost-quorum.md:aside', words), checkOthers()]);
  }
}

/** Takes steps 2 to 4. etcd changes its member list only once all members have been connected for five seconds. */
async function addMember(stage: Stage, terminal: RepairTerminal): Promise<void> {
  const words = { VIA, POD, URL: `http://${POD}.etcd.${stage.etcd.namespace}.svc:2380` };
  const printed = await waitUntil(`${POD} is added`, () => terminal.follow('docs/repair/members.md:learner', words));
  const [, members = ''] = /^ETCD_INITIAL_CLUSTER="(.+)"/m.exec(printed) ?? assert.fail(printed);
  const [, ID = ''] = /Member +(\w+) added/.exec(printed) ?? assert.fail(printed);
  await terminal.follow('docs/repair/members.md:join', { MEMBERS: members.split(',').toSorted().join(), COUNT: '4' });
  await waitUntil(`${POD} is promoted`, () => terminal.follow('docs/repair/members.md:promote', { VIA, ID }));
  await awaitHealthyVoters(stage, 4);
  await stage.writer.verify([POD]);
}

/** Takes steps 2 to 4 of "Shrink an etcd cluster", which leave the PVC. */
async function removeMember({ etcd }: Stage, terminal: RepairTerminal): Promise<void> {
  await etcd.moveLeaderTo(VIA);
  const { id } = findMemberRow(await terminal.follow('docs/repair/members.md:list', { VIA }), POD);
  await waitUntil(`${POD} is removed`, () =>
    terminal.follow('docs/repair/members.md:remove-member', { VIA, ID: id, COUNT: '3' }),
  );
  await waitUntil(`${POD} is gone`, () => !etcd.pods.has(POD));
}

async function addMemberAgain(stage: Stage): Promise<void> {
  const { cluster, etcd } = stage;
  const terminal = new RepairTerminal(etcd.namespace);
  defer(() => releaseVolumes(etcd));
  await addMember(stage, terminal);
  await removeMember(stage, terminal);
  const [claims, oldVolume] = [await describeClaims(etcd), await findVolume(etcd, POD)];

  await giveEmptyVolume(stage, terminal, claims);
  await addMember(stage, terminal);

  assert.deepEqual(await describeClaims(etcd), claims);
  const { status } = await cluster.request<V1PersistentVolume>('GET', `${VOLUMES}/${oldVolume}`);
  assert.equal(status?.phase, 'Released', 'the old volume is not retained');
  // The runner expects three members.
  await removeMember(stage, terminal);
}

export const ADD_MEMBER_AGAIN: Scenario = {
  name: 'add-member-again',
  // The fourth member shares a node.
  etcd: { patch: [{ op: 'remove', path: '/spec/template/spec/affinity' }] },
  run: addMemberAgain,
};
