/* Chooses the next step of a replacement from the record and a fresh observation. A resumed run does the same. */
import { isLeader, type MemberView } from '../../decision/cluster-view.ts';
import type { MemberId } from '../../decision/member-id.ts';
import { chooseSuccessor } from '../../decision/successor.ts';
import type { LeaderRef } from '../../decision/verdict.ts';
import { getPodFacts } from '../../kubernetes/members/live-pod.ts';
import type { Claim, Pod } from '../../repair/objects.ts';
import {
  checkQuorum,
  checkReplacement,
  checkRolloutKeepsQuorum,
  checkVolumesCanBeRetained,
  findProblem,
  listOthers,
  listPodsThatRolloutWipes,
} from './checks.ts';
import {
  findNextEdit,
  findNextRevert,
  findStepToPreventRollout,
  isObserved,
  recordEdits,
  recordStrategy,
  type EditStep,
} from './edits.ts';
import { findPod, isScheduled, isTerminating, type Observation } from './observation.ts';
import { readLivePod } from './pod.ts';
import {
  findPodToDelete,
  getProgress,
  isOldMemberListed,
  listOldClaims,
  recordProgress,
  type Progress,
} from './progress.ts';
import type { ReplaceRecord } from './record.ts';
import { readTemplate, type MemberTemplate } from './template.ts';

export type Step =
  | EditStep
  | { readonly kind: 'save'; readonly record: ReplaceRecord }
  | { readonly kind: 'transfer-leadership'; readonly to: LeaderRef }
  | { readonly kind: 'retain'; readonly volume: string }
  /** `via` is the pod of another, healthy voter. */
  | { readonly kind: 'remove-member'; readonly id: MemberId; readonly via: string; readonly deletion?: Deletion }
  | { readonly kind: 'add-member'; readonly via: string }
  | Deletion
  | { readonly kind: 'wait'; readonly for: Wait }
  | { readonly kind: 'end' };

/** The PVCs are deleted first, or the next pod would get them again. */
export interface Deletion {
  readonly kind: 'delete';
  readonly claims: readonly Claim[];
  readonly pod: Pod | null;
}

export type Wait =
  | { readonly kind: 'controller' | 'old-pod' | 'new-pod' | 'script' }
  | { readonly kind: 'old-claim'; readonly claim: string }
  | { readonly kind: 'node'; readonly detail: string | undefined }
  | { readonly kind: 'member'; readonly problem: string };

export interface Options {
  readonly force: boolean;
  /** How many calls that change the member list have failed in this run. */
  readonly failedMemberChanges: number;
}

/** Throws a RefusalError if the replacement can't go on. */
export function findNextStep(record: ReplaceRecord, observation: Observation, options: Options): Step {
  const statefulSetStep = findStatefulSetStep(record, observation);
  if (statefulSetStep !== null) return statefulSetStep;
  checkQuorum(observation);
  const progress = getProgress(record, observation);
  if (progress.kind === 'removed' || progress.kind === 'to-remove') {
    checkReplacement(record, observation);
    checkVolumesCanBeRetained(record, observation, options);
  }
  const updated = recordProgress(record, progress, observation);
  if (progress.kind === 'obsolete' || progress.kind === 'joined')
    return saveIfChanged(record, updated) ?? finish(record, progress, observation);
  return prepare(record, updated, observation) ?? replace(record, progress, observation, options);
}

/**
 * Returns the next step that aborts the replacement. Returns null once the old member is removed, because the new
 * member needs the edits to join.
 */
export function findNextAbortStep(record: ReplaceRecord, observation: Observation): Step | null {
  if (!isOldMemberListed(record, observation)) return null;
  return findStatefulSetStep(record, observation) ?? revertEdits(record, observation);
}

/** Returns the step that precedes all others: to prevent a rollout of our edit, or to wait until the controller has seen it. */
function findStatefulSetStep(record: ReplaceRecord, { statefulSet }: Observation): Step | null {
  const edit = findStepToPreventRollout(record, statefulSet);
  if (edit !== null) return saveIfChanged(record, recordStrategy(record, statefulSet)) ?? edit;
  return isObserved(statefulSet) ? null : wait({ kind: 'controller' });
}

function prepare(stored: ReplaceRecord, updated: ReplaceRecord, observation: Observation) {
  const template = readTemplate(observation);
  const pod = findPod(observation);
  const needsPod = pod === undefined || isTerminating(pod) || findPodToDelete(updated, observation, template) === pod;
  if (!needsPod) return saveIfChanged(stored, updated);
  const save = saveIfChanged(stored, recordEdits(updated, observation, template));
  return save ?? findNextEdit(stored, observation.statefulSet, template);
}

function replace(record: ReplaceRecord, progress: Progress, observation: Observation, options: Options): Step {
  if (progress.kind === 'added') return waitForMember(progress.member, observation) ?? wait({ kind: 'script' });
  const template = readTemplate(observation);
  const others = listOthers(record, observation);
  const via = chooseVoter(others, observation, options);
  if (via === undefined) return transferLeadership(others, observation);
  // Retain the volume before any pod is deleted: a Terminating PVC is deleted with its pod, and the volume with the PVC.
  const volume = listOldClaims(record, observation)
    .map(({ spec }) => spec?.volumeName ?? '')
    .find((name) => observation.volumes.get(name)?.kind === 'retainable');
  if (volume !== undefined) return { kind: 'retain', volume };
  // The member is removed first. Under its old ID, an empty member crashes, or makes etcd lose acknowledged writes.
  if (progress.kind === 'to-remove')
    return {
      kind: 'remove-member',
      id: progress.member.id,
      via,
      ...findDeletionAfterRemoval(record, observation, template),
    };
  // It is added last. Otherwise a restarting container could join on the volume that is being deleted.
  const step = deleteOld(record, observation, template) ?? waitForNewPod(observation);
  return step ?? (template.scriptAddsMember ? wait({ kind: 'script' }) : { kind: 'add-member', via });
}

/**
 * Returns the pod through which the member list is changed, or undefined if the leader is not among these voters. It is
 * the leader at first, and the next voter after each failure: a member can keep counting a restarted peer as
 * disconnected, and then rejects every change as `unhealthy cluster` (etcd issue 14523).
 */
function chooseVoter(voters: readonly MemberView[], { view }: Observation, options: Options): string | undefined {
  const leader = voters.findIndex(({ id }) => isLeader(view, id));
  return leader === -1 ? undefined : voters[(leader + options.failedMemberChanges) % voters.length]?.pods[0];
}

function transferLeadership(others: readonly MemberView[], { pods, guard }: Observation): Step {
  const to = chooseSuccessor(
    others,
    pods.map((pod) => getPodFacts(readLivePod(pod), guard.spec)),
  );
  if (to === null) throw new Error('a healthy voter has no pod');
  return { kind: 'transfer-leadership', to };
}

/**
 * With Bitnami's script, returns the deletion that has to follow the member's removal in the same step. Within seconds
 * of the removal, that script erases the old volume and adds a member on it, and an observation can take longer.
 */
function findDeletionAfterRemoval(record: ReplaceRecord, observation: Observation, template: MemberTemplate) {
  const deletion = template.scriptAddsMember ? deleteOld(record, observation, template) : null;
  return deletion?.kind === 'delete' ? { deletion } : {};
}

function deleteOld(record: ReplaceRecord, observation: Observation, template: MemberTemplate): Step | null {
  const oldClaims = listOldClaims(record, observation);
  const claims = oldClaims.filter((claim) => !isTerminating(claim));
  const pod = findPodToDelete(record, observation, template);
  if (pod !== undefined) return deletePod(pod, claims, observation);
  if (claims.length > 0) return { kind: 'delete', claims, pod: null };
  const claim = oldClaims[0]?.metadata?.name;
  return claim === undefined ? null : wait({ kind: 'old-claim', claim });
}

function deletePod(pod: Pod, claims: readonly Claim[], { lostNode }: Observation): Step {
  // A pod without a node does not hold its PVC, and would start on the new one with its old template.
  if (!isScheduled(pod)) return { kind: 'delete', claims: [], pod };
  // No kubelet finishes the deletion of a pod on a lost node.
  if (!isTerminating(pod) || lostNode !== null) return { kind: 'delete', claims, pod };
  return claims.length > 0 ? { kind: 'delete', claims, pod: null } : wait({ kind: 'old-pod' });
}

function waitForNewPod(observation: Observation): Step | null {
  const pod = findPod(observation);
  if (pod === undefined || isTerminating(pod)) return wait({ kind: 'new-pod' });
  if (isScheduled(pod)) return null;
  return wait({ kind: 'node', detail: pod.status?.conditions?.find(({ type }) => type === 'PodScheduled')?.message });
}

function waitForMember(member: MemberView, observation: Observation): Step | null {
  const problem = member.learner ? 'it is a learner' : findProblem(member, observation);
  return problem === null ? null : wait({ kind: 'member', problem });
}

function finish(record: ReplaceRecord, progress: Progress, observation: Observation): Step {
  const unverified = progress.kind === 'joined' ? waitForMember(progress.member, observation) : null;
  return unverified ?? revertEdits(record, observation);
}

function revertEdits(record: ReplaceRecord, observation: Observation): Step {
  // If a rollout would delete data, end with OnDelete instead of waiting. The members at risk may need replacements of
  // their own, and an unfinished record would block those.
  const keepsOnDelete = listPodsThatRolloutWipes(record, observation).length > 0;
  const step = findNextRevert(record, observation, { keepsOnDelete }) ?? { kind: 'end' };
  if (step.kind === 'resume-rolling-updates') checkRolloutKeepsQuorum(record, observation);
  return step;
}

function saveIfChanged(record: ReplaceRecord, next: ReplaceRecord): Step | null {
  return JSON.stringify(next) === JSON.stringify(record) ? null : { kind: 'save', record: next };
}

function wait(reason: Wait): Step {
  return { kind: 'wait', for: reason };
}
