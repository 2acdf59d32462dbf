/* Carries out one step, and says so. */
import { REVISION_LABEL } from '../plan/edits.ts';
import type { Deletion, Step } from '../plan/next-step.ts';
import { isVolumeTerminating, type Observation } from '../plan/observation.ts';
import type { ReplaceRecord } from '../plan/record.ts';
import type { Ports } from './ports.ts';

export type Action = Exclude<Step, { kind: 'wait' | 'save' | 'end' }>;

const PATCH_LINES = {
  'turn-rolling-updates-off': 'Turned rolling updates off, so that no other pod restarts',
  'set-state': 'Set initial-cluster-state to existing in the template',
  'revert-state': 'Reverted the edit of initial-cluster-state',
  'resume-rolling-updates': 'Turned rolling updates back on',
  'restore-managers': 'Restored the managedFields, so that the next Helm upgrade has no conflict',
};

export async function perform(step: Action, record: ReplaceRecord, observation: Observation, ports: Ports) {
  const { kubernetes, etcd } = ports;
  switch (step.kind) {
    case 'relabel':
      await kubernetes.labelPod(step.pod, REVISION_LABEL, step.revision);
      return ports.say(`Marked the pod ${step.pod.metadata?.name} as up to date, so that no rollout restarts it`);
    case 'transfer-leadership':
      await etcd.moveLeader(record.pod, step.to.id);
      return ports.say(`Transferred the leadership to ${step.to.pod}`);
    case 'retain':
      await kubernetes.retainVolume(step.volume);
      return ports.say(
        isVolumeTerminating(observation, step.volume)
          ? `Set the reclaim policy of ${step.volume} to Retain, so that its storage is not deleted with it`
          : `Retained the PersistentVolume ${step.volume}`,
      );
    case 'remove-member':
      await etcd.removeMember(step.via, step.id);
      ports.say(`Removed the member ${step.id}`);
      return step.deletion && deleteObjects(step.deletion, observation, ports);
    case 'delete':
      return deleteObjects(step, observation, ports);
    case 'add-member':
      await etcd.addMember(step.via, record.peerUrls);
      ports.say(`Added a member with the peer URL ${record.peerUrls.join(',')}`);
      return ports.say(
        '  The pod is expected to crash until now. If its volume is empty, it joins at its next restart, within 5 minutes.',
      );
    default:
      await kubernetes.patchStatefulSet(step.patch);
      return ports.say(PATCH_LINES[step.kind]);
  }
}

async function deleteObjects({ claims, pod }: Deletion, { lostNode }: Observation, ports: Ports) {
  for (const claim of claims) {
    await ports.kubernetes.deleteClaim(claim);
    ports.say(`Deleted the PVC ${claim.metadata?.name}`);
  }
  if (pod === null) return;
  // The shortest grace period: a restarted container's start script could add the member again, on the old volume.
  await ports.kubernetes.deletePod(pod, lostNode === null ? 1 : 0);
  ports.say(
    `Deleted the pod ${pod.metadata?.name}${lostNode === null ? '' : ` by force, because ${lostNode} is lost`}`,
  );
}
