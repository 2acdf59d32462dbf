import { formatNames } from '../../text/names.ts';
import type { Evidence, VolumeFacts } from '../situation.ts';

/**
 * Completes "The data …" for a volume whose member was removed from etcd. Returns null unless another member answers
 * that has all of that data: without one, the volume may really hold the last copy.
 */
export function describeRemovedMember(record: VolumeFacts | undefined, { answers }: Evidence): string | null {
  if (record?.isRemoved !== true) return null;
  const survivors = [...(answers ?? [])].filter(
    ([, answer]) =>
      answer.kind === 'status' &&
      answer.clusterId === record.clusterId &&
      answer.raftIndex >= record.raftIndex &&
      answer.memberList?.every(({ id }) => id !== record.member) === true,
  );
  if (survivors.length === 0) return null;
  const names = formatNames(survivors.map(([pod]) => pod));
  return `belongs to a removed member (${record.member}), which can't rejoin. It would be the last copy only if ${names} failed`;
}

/** Returns the step that gives a pod a new volume, so that a member that was added for it can start. */
export function formatStartEmptyStep(pod: string): string {
  return `if you added ${pod} to etcd again, it has to start empty. Delete its PVC with --wait=false, and then its pod. The PVC and the pod each need the override`;
}
