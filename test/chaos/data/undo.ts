import { z } from 'zod';
import { KubeError, type KubeObject } from '../../harness/kubernetes/kube-client.ts';
import { until } from '../../harness/processes/until.ts';
import { isFulfilled } from './actor.ts';
import { buildStatefulSet } from './manifests.ts';
import {
  CLAIMS_PATH,
  CLUSTERS_PATH,
  GUARD_PATH,
  GUARDS_PATH,
  NAMESPACE_PATH,
  POD_PATH,
  STATEFULSET_PATH,
  STATEFULSETS_PATH,
} from './objects.ts';
import { FIRST_POD, PODS } from './pod-names.ts';
import { repair, REPAIR_MS } from './repair.ts';
import { hasLabel, NEW_NAME } from './mistakes.ts';
import type { DataChaosCluster } from './data-chaos-cluster.ts';

export const WAIT = { timeoutMs: REPAIR_MS, intervalMs: 700 };

const ownersSchema = z.object({
  ownerReferences: z.array(z.object({ kind: z.string(), uid: z.string() })).default([]),
});
const conditionsSchema = z.array(z.object({ message: z.string() })).default([]);

/**
 * Reverts the commit, runs the commands that the EtcdGuard prints, and reads all writes back. Nothing is restored or
 * written again. Returns null if etcd is whole and protected as before, or else what is wrong.
 */
export async function undoMistakes(chaosCluster: DataChaosCluster): Promise<string | null> {
  const { writer, history } = chaosCluster;
  try {
    await until('the mistakes are undone', () => revert(chaosCluster), WAIT);
    const problem = await repair(chaosCluster, { mayRestore: false });
    if (problem !== null) return problem;
    const missing = await until('the writes are read', () => writer.listMissing(FIRST_POD), WAIT);
    history.addNote(`${writer.acknowledged.size - missing.length} writes read back`);
    if (missing.length > 0) return `${missing.length} acknowledged writes were not read back`;
    await waitForProtection(chaosCluster);
    return null;
  } catch (error) {
    return describeTimeout(error);
  }
}

/**
 * Waits until the EtcdGuard sees a leader, and the namespace has its label and, with deletion protection, can't be
 * deleted.
 */
export async function waitForProtection({ admin }: DataChaosCluster): Promise<void> {
  const seesLeader = async (): Promise<boolean> => (await admin.get(GUARD_PATH)).status?.['leader'] !== undefined;
  await until('the EtcdGuard sees a leader', seesLeader, WAIT);
  await until('the namespace has its label', () => hasLabel(admin), WAIT);
  const isRefused = (): Promise<boolean> =>
    admin.delete(NAMESPACE_PATH, { dryRun: ['All'] }).then(
      () => false,
      (error: unknown) => error instanceof KubeError && error.message.includes('denied request'),
    );
  await until('the namespace is protected', isRefused, WAIT);
}

/** Runs the commands that the EtcdGuard prints until no PVC has an owner. */
export async function releaseClaimsAsPrinted(chaosCluster: DataChaosCluster): Promise<void> {
  const areReleased = async (): Promise<boolean> => {
    await runPrintedCommands(chaosCluster, await chaosCluster.admin.get(GUARD_PATH));
    return (await chaosCluster.admin.list(CLAIMS_PATH)).every(({ metadata }) => listOwners(metadata).length === 0);
  };
  await until('the EtcdGuard names each claim whose owner is deleted', areReleased, WAIT);
}

/** Formats an error of `until` with what its last try threw. */
export function describeTimeout(error: unknown): string {
  return error instanceof Error && error.cause instanceof Error
    ? `${error.message}: ${error.cause.message}`
    : String(error);
}

/** Takes the steps that are possible now. Throws as long as something is left. */
async function revert(chaosCluster: DataChaosCluster): Promise<true> {
  const { admin, layout } = chaosCluster;
  for (const guard of await admin.list(GUARDS_PATH)) {
    if (guard.spec?.['suspend'] === true) await admin.patch(GUARD_PATH, { spec: { suspend: null } });
    await runPrintedCommands(chaosCluster, guard);
  }
  await isFulfilled(admin.delete(`${STATEFULSETS_PATH}/${NEW_NAME}`));
  for (const { metadata } of await admin.list(CLAIMS_PATH)) {
    const path = `${CLAIMS_PATH}/${metadata.name}`;
    if (metadata.name.includes(NEW_NAME)) await admin.delete(path);
    // A slip added this owner. etcd-guard can't read an operator's objects, so only its denials may mention it.
    else if (listOwners(metadata).some(({ kind }) => kind === 'EtcdCluster'))
      await admin.patch(path, { metadata: { ownerReferences: null } });
  }
  await isFulfilled(admin.create(STATEFULSETS_PATH, buildStatefulSet(layout)));
  const persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Retain', whenScaled: 'Retain' };
  const set = await admin.patch(STATEFULSET_PATH, {
    spec: { replicas: PODS.length, persistentVolumeClaimRetentionPolicy },
  });
  // A StatefulSet goes with its owner: removing the reference would not stop a deletion that is under way.
  await admin.delete(CLUSTERS_PATH);
  const paths = [STATEFULSETS_PATH, CLUSTERS_PATH, POD_PATH, CLAIMS_PATH];
  const objects = (await Promise.all(paths.map((path) => admin.list(path)))).flat();
  const isBeingCollected = ({ metadata }: KubeObject): boolean =>
    listOwners(metadata).some(({ uid }) => uid !== set.metadata.uid);
  if (set.metadata.deletionTimestamp !== undefined) throw new Error('the StatefulSet is Terminating');
  const left = objects.filter((object) => object.kind === 'EtcdCluster' || isBeingCollected(object));
  if (left.length > 0) throw new Error(`still being deleted: ${left.map(({ metadata }) => metadata.name).join(', ')}`);
  return true;
}

function listOwners(metadata: KubeObject['metadata']): readonly { kind: string; uid: string }[] {
  return ownersSchema.parse(metadata).ownerReferences;
}

/** Runs what the EtcdGuard's conditions say about keeping claims whose owner is deleted. */
async function runPrintedCommands({ api, history }: DataChaosCluster, guard: KubeObject): Promise<void> {
  for (const { message } of conditionsSchema.parse(guard.status?.['conditions'])) {
    const [command, args = '', patch = ''] = /kubectl (patch pvc [^']+) '([^']+)'/.exec(message) ?? [];
    if (command === undefined) continue;
    const { stdout, stderr } = await api.kubectl(...args.split(' '), patch);
    history.addNote(command, stdout + stderr);
  }
}
