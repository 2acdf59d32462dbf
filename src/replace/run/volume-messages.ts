/* What the user can do with the old volumes, during a replacement and after it. */
import { posix } from 'node:path';
import { toSingleLine } from '../../text/sanitize.ts';
import { quoteForShell } from '../../text/shell.ts';
import type { Observation } from '../plan/observation.ts';
import {
  canLocateOldData,
  isRecycledByProvisioner,
  listBlockingVolumes,
  listOldVolumes,
  listUsedStorage,
  mayShareStorage,
  type OldVolume,
  type UsedStorage,
} from '../plan/old-volumes.ts';
import { listOldClaims } from '../plan/progress.ts';
import type { ReplaceRecord } from '../plan/record.ts';
import { formatMoveAside } from './move-aside.ts';
import type { Request } from './request.ts';

const POLICY_PATH = '/spec/persistentVolumeReclaimPolicy';
const SET_POLICY_DELETE = { op: 'replace', path: POLICY_PATH, value: 'Delete' };

/** Returns what the user has to do before the new member can join. */
export function listUserSteps(record: ReplaceRecord, observation: Observation, request: Request): readonly string[] {
  return [
    ...listBlockingVolumes(record, observation).map((volume) => describeFreeing(volume, observation, request)),
    ...listUsedStorage(record, observation).map((storage) => describeMove(storage, request)),
  ];
}

function describeFreeing(volume: OldVolume, observation: Observation, request: Request): string {
  const intro = `The new PVC may lack a free volume, because the old disk is retained as the PersistentVolume ${volume.name}. Add a volume, or, if that disk still works,`;
  if (isRecycledByProvisioner(volume))
    return `${intro} let its provisioner erase it and offer it again. This DELETES THE OLD MEMBER'S DATA:\n  ${formatPatch(volume, SET_POLICY_DELETE, request)}`;
  const data = canLocateOldData(volume, observation)
    ? 'This run then prints how to move the old data aside'
    : "FIRST MOVE ETCD'S DATA AND WAL OFF THAT DISK, because the new member can't join on them";
  // Release the volume only while the new PVC is Pending. Later, it could go to any other PVC, with the old data.
  const isPending = `${request.kubectl} get pvc ${quoteForShell(volume.claim.name)} -o 'jsonpath={.status.phase}' | grep -q Pending`;
  const release = formatPatch(volume, { op: 'remove', path: '/spec/claimRef' }, request);
  return `${intro} offer it to the new PVC. ${data}:\n  ${isPending} && ${release}`;
}

function describeMove(storage: UsedStorage, { pod }: Request): string {
  const where = `the ${storage.host.kind} ${toSingleLine(storage.host.name)}`;
  const fact = storage.kind === 'somewhere' ? 'may have the same storage' : 'has the same directory';
  const intro = `The new ${pod} ${fact} as the old member, and joins only once no old data is in it.`;
  if (storage.kind === 'identified')
    return `${intro} To move that data aside, run this as root on ${where}. It leaves the new member's data alone:\n  ${formatMoveAside(storage.data)}`;
  // Without a check of the IDs, a command that is pasted late would move the new member's data.
  const check = `Do nothing if ${pod} has joined by now, which \`etcdctl member list\` shows as "started": the data is then the new member's.`;
  return `${intro} ${check} Otherwise, as root on ${where}, ${toSingleLine(describeContents(storage))} Leave the data directory itself in place, with its owner and mode.`;
}

function describeContents(storage: Exclude<UsedStorage, { kind: 'identified' }>): string {
  const order = 'to a place outside it, and move `member` last.';
  if (storage.kind === 'somewhere') {
    const { directory, volume } = storage;
    const place = directory === null ? `on the PersistentVolume ${volume}` : `under ${directory}`;
    return `look ${place} for etcd's data directory. Move its contents ${order} If etcd has a separate WAL directory there, move that aside after \`member\`.`;
  }
  const { dataDirectory, walPath } = storage;
  const move = `move the contents of ${dataDirectory} ${order}`;
  if (walPath.startsWith('member/')) return move;
  return `${move} Only after \`member\`, move the WAL directory ${posix.join(dataDirectory, walPath)} aside too.`;
}

/** Returns the text for each volume that the replacement has retained. */
export function describeRetainedVolumes(record: ReplaceRecord, observation: Observation, request: Request): string[] {
  const inUse = new Set(listOldClaims(record, observation).map(({ metadata }) => metadata?.uid));
  const changed = record.claims.filter(
    ({ uid, volume = '', reclaimPolicy }) =>
      inUse.has(uid) && observation.volumes.get(volume)?.kind === 'retained' && reclaimPolicy !== 'Retain',
  );
  return [
    ...changed.map(({ volume }) => `The PersistentVolume ${volume} keeps the reclaim policy Retain.`),
    ...listOldVolumes(record, observation).map((volume) => {
      const isFirst = record.claims.find(({ name }) => name === volume.claim.name) === volume.claim;
      const subject = isFirst ? 'The old volume' : 'The volume of a failed attempt to join';
      return `${subject} is retained as the PersistentVolume ${volume.name}. ${describeCleanup(volume, observation, request)}`;
    }),
  ];
}

function describeCleanup(volume: OldVolume, observation: Observation, request: Request): string {
  const isRetained = { op: 'test', path: POLICY_PATH, value: 'Retain' };
  const deleteObject = `${formatPatch(volume, isRetained, request)} && ${request.kubectl} delete pv ${volume.name}`;
  if (mayShareStorage(volume, observation))
    return `The new member may use the same storage, so NEVER set this volume's reclaim policy to Delete, and don't delete that storage. Old data that you have moved aside stays there until you delete it. This deletes only the PersistentVolume object:\n  ${deleteObject}`;
  return volume.claim.reclaimPolicy === 'Delete'
    ? `When you no longer need it, delete it with its data:\n  ${formatPatch(volume, SET_POLICY_DELETE, request)}`
    : `When you no longer need its data, delete the PersistentVolume with this command, and then its disk:\n  ${deleteObject}`;
}

/** The patch fails if the volume has been bound to another PVC since, which may be the new member's. */
function formatPatch({ name, claim }: OldVolume, operation: object, { kubectl }: Request): string {
  const patch = [{ op: 'test', path: '/spec/claimRef/uid', value: claim.uid }, operation];
  return `${kubectl} patch pv ${name} --type=json -p ${quoteForShell(JSON.stringify(patch))}`;
}
