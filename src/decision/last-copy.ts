import type { Advice } from '../text/denial.ts';
import { isLeader, type ViewForRules } from './cluster-view.ts';
import type { AnswerForRules, DataRecord, SituationForRules, Guard, StatusForRules } from './situation.ts';
import { buildSuspendWithWarning } from './messages/guard-command.ts';
import { formatRepairLink } from './messages/repair-page.ts';

/** A volume that is about to be deleted. */
export interface Volume {
  /** The names of the pods that store data on the volume. The pods might not exist. */
  readonly pods: readonly string[];
  /** The last recorded state of the volume's data, if there is a record. */
  readonly dataRecord?: DataRecord | undefined;
}

/** Why a volume may hold the last good copy of some data, although a quorum of voters answers. */
export interface LastCopyRisk {
  readonly cause: string;
  /** `isProtected` is true for a claim under deletion protection, which `spec.suspend` does not let go. */
  readonly buildAdvice: (guard: Guard, isProtected?: boolean) => readonly Advice[];
}

/**
 * Returns a risk if the voters that answer have another cluster id or a lower raft index than the volume's data.
 * Members that restarted with empty data directories can form a quorum under their old ids, so a quorum alone does not
 * prove that the data still exists.
 */
export function findNewerData(
  volume: Volume,
  view: ViewForRules,
  answers: ReadonlyMap<string, AnswerForRules>,
  proof: SituationForRules['proof'] = null,
): LastCopyRisk | null {
  // Require only an agreed member list, not a confirmed leader. Otherwise a deletion that is normally denied would be
  // allowed during an election.
  if (view.memberListState !== 'agreed') return null;
  if (volume.pods.some((pod) => view.foreignPods?.includes(pod))) return UNLISTED_MEMBER;
  // Several pods may share a volume, and any of them may have the newer data.
  const ownAnswers = volume.pods.map((pod) => answers.get(pod)).filter((answer) => answer?.kind === 'status');
  if (ownAnswers.length === 0 && volume.dataRecord !== undefined)
    return compareWithVoters(volume.dataRecord, volume, view, answers);
  // A follower may have a higher index than the others just because it answered a moment later. The leader's Status
  // after the proof comes later still.
  const risks = ownAnswers.map((answer) =>
    followsAgreedCluster(answer, view)
      ? compareIndexes(answer.raftIndex, findLeaderIndexAfterRead(view, proof))
      : compareWithVoters(answer, volume, view, answers),
  );
  return risks.find((risk) => risk !== null) ?? null;
}

function compareWithVoters(
  record: DataRecord | StatusForRules,
  volume: Volume,
  view: ViewForRules,
  answers: ReadonlyMap<string, AnswerForRules>,
): LastCopyRisk | null {
  if (record.clusterId !== view.clusterId) {
    const cause = `its data is of cluster id ${record.clusterId}, and the members that answer have ${view.clusterId}`;
    return { cause, buildAdvice: buildNewerDataAdvice };
  }
  const indexes = [...answers].flatMap(([pod, answer]) => {
    if (answer.kind !== 'status' || !followsAgreedCluster(answer, view)) return [];
    const isVoter = view.members.some(({ id, learner }) => id === answer.id && !learner);
    return isVoter && !volume.pods.includes(pod) ? [answer.raftIndex] : [];
  });
  const highestIndex = indexes.reduce((a, b) => (a > b ? a : b), 0n);
  return compareIndexes(record.raftIndex, highestIndex);
}

function compareIndexes(own: bigint, others: bigint | null): LastCopyRisk | null {
  if (others === null || others >= own) return null;
  const cause = `its data had reached raft index ${own}, and the other voters only ${others}`;
  return { cause, buildAdvice: buildNewerDataAdvice };
}

/**
 * Returns the leader's raft index after it has served a linearizable read, or null if it has served none. No member of
 * the same history can have reported a higher index before that read.
 */
export function findLeaderIndexAfterRead(view: ViewForRules, proof: SituationForRules['proof']): bigint | null {
  for (const { served, statusAfterRead: status } of proof?.values() ?? []) {
    if (served && status?.clusterId === view.clusterId && isLeader(view, status.id)) return status.raftIndex;
  }
  return null;
}

/** True if the member belongs to the agreed cluster, and follows the confirmed leader if there is one. */
function followsAgreedCluster({ clusterId, leader }: StatusForRules, view: ViewForRules): boolean {
  return clusterId === view.clusterId && (view.leader.kind !== 'confirmed' || isLeader(view, leader));
}

function buildNewerDataAdvice(guard: Guard, isProtected = false): readonly Advice[] {
  const restore: Advice = [
    `if the others came back empty, keep this data and restore etcd from it: see ${formatRepairLink('a-survivor-has-the-data')}`,
  ];
  if (isProtected) return [restore];
  return [
    restore,
    buildSuspendWithWarning(
      'if you restored etcd or created it anew on purpose, suspend its EtcdGuard, retry, then resume it',
      guard,
    ),
  ];
}

/** By metrics, a foreign pod stands for a volume with another cluster id. */
const UNLISTED_MEMBER: LastCopyRisk = {
  cause: 'its data may be of another cluster than the one with a quorum, which may have started empty',
  buildAdvice: buildNewerDataAdvice,
};

/** While a CORRUPT alarm names no member, any voter may hold the last good copy. */
export const CORRUPT_ALARM_WITHOUT_MEMBER: LastCopyRisk = {
  cause: 'etcd has a CORRUPT alarm that names no member, so the others may be the damaged ones',
  buildAdvice: () => [[`find the damaged member, and replace it: see ${formatRepairLink('an-alarm-is-raised')}`]],
};
