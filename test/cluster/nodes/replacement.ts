// What must hold whenever `etcd-guard replace` has replaced a member.
import type { V1PersistentVolume, V1PersistentVolumeClaim, V1StatefulSet } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { MEMBERS, type Etcd } from '../driver/etcd.ts';
import type { Outcome } from '../driver/programs.ts';
import { defer } from '../driver/scope.ts';
import { pause, waitUntil } from '../driver/wait.ts';
import { awaitReason, requestDeletion } from './protection.ts';
import { keepingQuorum, QuorumLost } from './quorum.ts';
import type { Stage } from './scenario.ts';
import { VOLUMES } from './storage.ts';

export const UNFINISHED = 'ReplacementUnfinished';

const EXIT_UNCHANGED = 1;

/** Long enough for a rollout to delete a pod. */
const AFTERMATH_MS = 8_000;

export const listOthers = (member: string): string[] => MEMBERS.filter((name) => name !== member);

/** Asks another member for etcd's member list. Returns the IDs by name; a member that has not started has no name. */
export async function listMemberIds(etcd: Etcd, except: string): Promise<Map<string | undefined, string>> {
  const [other = ''] = listOthers(except);
  const { members = [] } = await waitUntil(`${other} lists the members`, () =>
    etcd.ask(other, 'cluster/member/list', {}),
  );
  return new Map(members.map(({ name, ID }) => [name, ID]));
}

async function describeStatefulSet(etcd: Etcd): Promise<object> {
  const { metadata, spec, status } = await etcd.cluster.request<V1StatefulSet>('GET', etcd.statefulSetPath);
  const managers = (metadata?.managedFields ?? []).flatMap(({ manager, operation, fieldsV1 }) => {
    const fields: unknown = fieldsV1?.['f:spec'];
    return fields === undefined ? [] : [[`${manager} ${operation}`, fields] as const];
  });
  const { uid, annotations } = metadata ?? {};
  return { uid, annotations, spec, managers: Object.fromEntries(managers), revision: status?.updateRevision };
}

function describePods(etcd: Etcd, members: readonly string[]): object[] {
  return members.map((member) => {
    const { metadata, status } = etcd.pods.get(member) ?? {};
    const containers = status?.containerStatuses?.map(({ containerID }) => containerID);
    return { member, uid: metadata?.uid, deletion: metadata?.deletionTimestamp, containers };
  });
}

export async function findVolume({ cluster, path }: Etcd, member: string): Promise<string | undefined> {
  const claim = await cluster.find<V1PersistentVolumeClaim>(`${path}/persistentvolumeclaims/data-${member}`);
  return claim?.spec?.volumeName;
}

/** With a fourth voter, or without one of the others, the two healthy members are no quorum. */
async function watchVoters(etcd: Etcd, member: string, signal: AbortSignal): Promise<void> {
  const others = listOthers(member);
  const [other = ''] = others;
  while (!signal.aborted) {
    const { members = [] } = await etcd.ask(other, 'cluster/member/list', {}).catch(() => ({ members: undefined }));
    const names = members.map(({ name }) => name);
    const isSound = names.length <= MEMBERS.length && others.every((name) => names.includes(name));
    if (names.length > 0 && !isSound) throw new QuorumLost(`etcd has the members ${JSON.stringify(members)}`);
    await pause(300);
  }
}

async function expectNewVoter(etcd: Etcd, member: string, old: { id: unknown; clusterId: string }): Promise<void> {
  // No wait: the command has said that the member is healthy.
  const { header, members = [] } = await etcd.ask(member, 'cluster/member/list', {});
  const voters = members.filter(({ isLearner }) => !isLearner).map(({ name = '' }) => name);
  assert.deepEqual(voters.sort(), MEMBERS);
  assert.equal(header.cluster_id, old.clusterId);
  assert.notEqual(header.member_id, old.id, `${member} has its old ID`);
}

async function expectRetained(etcd: Etcd, member: string, volume: string): Promise<void> {
  assert.notEqual(await findVolume(etcd, member), volume, `${member} has its old volume`);
  const { spec } = await etcd.cluster.request<V1PersistentVolume>('GET', `${VOLUMES}/${volume}`);
  assert.equal(spec?.persistentVolumeReclaimPolicy, 'Retain');
}

/** Runs the work, which has to replace this member and change nothing else. Returns the work's result. */
export async function expectNewMember<T>(stage: Stage, member: string, work: () => Promise<T>): Promise<T> {
  const { etcd, writer } = stage;
  const others = listOthers(member);
  const set = await describeStatefulSet(etcd);
  const pods = describePods(etcd, others);
  const id = (await listMemberIds(etcd, member)).get(member);
  const { header } = await etcd.ask(others[0] ?? '', 'maintenance/status', {});

  const result = work();
  await keepingQuorum(stage, (signal) => Promise.race([result, watchVoters(etcd, member, signal)]));
  await expectNewVoter(etcd, member, { id, clusterId: header.cluster_id });
  await writer.verify();
  const newPod = etcd.pods.get(member)?.metadata?.uid;
  await Promise.all([pause(AFTERMATH_MS), awaitReason(stage, UNFINISHED, false)]);

  assert.deepEqual(describePods(etcd, others), pods, 'another member has restarted');
  const { metadata } = etcd.pods.get(member) ?? {};
  assert.deepEqual([metadata?.uid, metadata?.deletionTimestamp], [newPod, undefined], 'the new pod was deleted');
  assert.deepEqual(await describeStatefulSet(etcd), set);
  const { status } = await etcd.cluster.request<V1StatefulSet>('GET', etcd.statefulSetPath);
  assert.equal(status?.updatedReplicas, MEMBERS.length, 'a pod is outdated');
  return result;
}

/** Like `expectNewMember`, but the old PersistentVolume, if any, has to be retained. Returns its name too. */
export async function expectReplacement<T>(
  stage: Stage,
  member: string,
  work: () => Promise<T>,
): Promise<{ volume: string | undefined; result: T }> {
  const { etcd } = stage;
  const volume = await findVolume(etcd, member);
  defer(() => releaseVolumes(etcd));
  const result = await expectNewMember(stage, member, work);
  if (volume !== undefined) await expectRetained(etcd, member, volume);
  return { volume, result };
}

/** Runs the command, which has to refuse to replace this member, and change nothing. Returns its output. */
export async function expectRefusal({ etcd }: Stage, member: string, command: () => Promise<Outcome>): Promise<string> {
  const describe = async (): Promise<object> => ({
    set: await describeStatefulSet(etcd),
    pod: etcd.pods.get(member)?.metadata?.uid,
    members: await listMemberIds(etcd, member),
    volume: await etcd.cluster.request('GET', `${VOLUMES}/${await findVolume(etcd, member)}`),
  });
  const before = await describe();
  const { exitCode, output } = await command();
  assert.equal(exitCode, EXIT_UNCHANGED, output);
  assert.deepEqual(await describe(), before);
  return output;
}

/** Deletes the member's pod. Only with its data can it come back as the same member. */
export async function expectRestart(stage: Stage, member: string): Promise<void> {
  const { etcd, writer } = stage;
  const [other = ''] = listOthers(member);
  const readId = async (): Promise<string> => (await etcd.ask(member, 'maintenance/status', {})).header.member_id;
  const id = await readId();
  const oldPod = etcd.pods.get(member)?.metadata?.uid;
  await etcd.moveLeaderTo(other);
  await waitUntil(`${member} is deleted`, async () => (await requestDeletion(stage, member)) === 'allowed');
  await waitUntil(`${member} has a new pod`, () => (etcd.pods.get(member)?.metadata?.uid ?? oldPod) !== oldPod);
  await etcd.awaitMembers([member]);
  assert.equal(await readId(), id);
  await writer.verify([member]);
}

/** Otherwise they would outlast the scenario. */
export async function releaseVolumes({ cluster, namespace }: Etcd): Promise<void> {
  for (const { metadata, spec } of await cluster.list<V1PersistentVolume>(VOLUMES)) {
    if (spec?.claimRef?.namespace !== namespace || spec.persistentVolumeReclaimPolicy !== 'Retain') continue;
    await cluster.patch(`${VOLUMES}/${metadata?.name}`, { spec: { persistentVolumeReclaimPolicy: 'Delete' } });
  }
}
