import type { Advice } from '../../text/denial.ts';
import { formatNames } from '../../text/names.ts';
import type { Cause } from '../cause.ts';
import { getQuorumSize, type ClusterView } from '../cluster-view.ts';
import { isInForce } from '../etcd-access.ts';
import { findNewerData } from '../last-copy.ts';
import { findCause, type Evidence, type PodFacts, type TargetFacts } from '../situation.ts';
import { formatRepairLink, RESTORE_ADVICE } from './repair-page.ts';
import { buildReplaceAdvice } from './replace-command.ts';
import { describeVolumesOfAnotherCluster } from './several-clusters.ts';

// A review reads no Node but that of its target, and nobody can tell a lost node from one that reboots. So the repairs
// come after the steps that lose no data, name their condition, and are not offered during the first minutes.

/** The evidence of any review. That of a pod's review may also say whether the target's Node is Ready. */
type NodeEvidence = Evidence & { readonly target?: Pick<TargetFacts, 'name' | 'onLostNode'> };

/** The member is out of reach, or its new pod finds no node because its volume is on the lost one. */
const LOST_NODE_CAUSES: ReadonlySet<Cause['kind']> = new Set([
  'Timeout',
  'ConnectionTimedOut',
  'NoRoute',
  'NameNotFound',
  'Unscheduled',
  'NodeCordoned',
]);

/**
 * Returns the steps of a denial, followed by the repair for voters that may have lost their nodes, if there are any.
 * That repair takes the place of the general advice to restore etcd, which is also left out while waiting may suffice.
 */
export function withLostNodeRepair(
  steps: readonly Advice[],
  evidence: NodeEvidence,
  view: ClusterView | null,
): readonly Advice[] {
  const repair = findLostNodeRepair(evidence, view);
  const withoutRestore = steps.filter((step) => step !== RESTORE_ADVICE);
  if (repair !== null) return [...withoutRestore, repair];
  return view !== null && mayRegainQuorum(evidence, view) ? withoutRestore : steps;
}

/** True if the members that answer, and those that may soon answer again, are a quorum. */
function mayRegainQuorum(evidence: NodeEvidence, view: ClusterView): boolean {
  const voters = evidence.pods.filter((pod) => mayRunVoter(pod, view));
  const silent = voters.filter(({ name }) => evidence.answers?.get(name)?.kind !== 'status');
  const awaited = silent.filter((pod) => mayAnswerSoon(pod, evidence));
  const count = voters.length - silent.length + awaited.length;
  return awaited.length > 0 && count >= getQuorumSize(countVoters(evidence, view));
}

/** True if nothing shows yet that the pod's silence will last. A Ready pod may only have missed one timeout. */
export function mayAnswerSoon({ name, ready, isExpectedBack }: PodFacts, evidence: NodeEvidence): boolean {
  const { answers, guards, target } = evidence;
  if (isExpectedBack === true || findCause(answers?.get(name))?.kind === 'NodeCordoned') return true;
  // A stand-in stays Ready however long its member is down.
  if (guards[0]?.membersRunOnNodes === true) return false;
  return ready === true && !(target?.name === name && target.onLostNode === true);
}

/** Returns the step that leads to "Replace a member", or to "Nodes are lost" if those nodes cost the quorum. */
export function findLostNodeRepair(evidence: NodeEvidence, view: ClusterView | null): Advice | null {
  if (view === null || evidence.obstacle !== null) return null;
  // With several clusters, either repair may keep the one that is empty.
  if (view.memberListState === 'conflicting' || describeVolumesOfAnotherCluster(view, evidence) !== null) return null;
  const suspects = listPodsThatMayHaveLostNodes(evidence, view);
  const pods = evidence.pods
    .filter((pod) => suspects.includes(pod.name) && !mayAnswerSoon(pod, evidence))
    .map(({ name }) => name);
  if (pods.length === 0) return null;
  if (view.leader.kind === 'confirmed')
    return haveNewerData(suspects, evidence, view) ? null : buildReplacementStep(pods, evidence, view);
  const voters = countVoters(evidence, view);
  if (voters - pods.length >= getQuorumSize(voters)) return null;
  return [`${formatCondition(pods)}, restore etcd, which may lose data: see ${formatRepairLink('nodes-are-lost')}`];
}

function buildReplacementStep(pods: readonly string[], situation: Evidence, view: ClusterView): Advice {
  const members = pods.length === 1 ? 'that member, which deletes its data' : 'those members, which deletes their data';
  return buildReplaceAdvice(`${formatCondition(pods)}, replace ${members}`, pods[0], { situation, view });
}

function formatCondition(pods: readonly string[]): string {
  const hasLost = pods.length === 1 ? 'has lost its node' : 'have lost their nodes';
  return `if a node is only rebooting, wait for it. Only if ${formatNames(pods)} ${hasLost} permanently`;
}

/** True if one of these pods has data that the quorum lacks, which may have come back empty. */
function haveNewerData(names: readonly string[], { pods, answers }: Evidence, view: ClusterView): boolean {
  return pods
    .filter(({ name }) => names.includes(name))
    .some(({ name, dataRecord }) => findNewerData({ pods: [name], dataRecord }, view, answers ?? new Map()) !== null);
}

/** Without an agreed member list, takes the highest number that anything suggests. */
function countVoters({ guards, pods, answers }: Evidence, view: ClusterView): number {
  if (view.memberListState === 'agreed') return view.voters;
  const lists = [...(answers?.values() ?? [])].map((answer) => (answer.kind === 'status' && answer.memberList) || []);
  const counts = lists.map((list) => list.filter(({ learner }) => !learner).length);
  return Math.max(...counts, guards[0]?.voters ?? 0) || pods.length;
}

/** Returns the names of the voters' pods that may be on a lost node. The repairs are only for pods of a StatefulSet. */
export function listPodsThatMayHaveLostNodes(evidence: NodeEvidence, view: ClusterView): readonly string[] {
  if (evidence.guards[0]?.membersRunOnNodes === true || isCutOff(evidence)) return [];
  return evidence.pods
    .filter((pod) => Boolean(pod.setup?.statefulSet) && mayRunVoter(pod, view) && mayHaveLostNode(pod, evidence))
    .map(({ name }) => name);
}

/** True if no member answers, and the fault is more likely in the network or in the EtcdGuard. */
function isCutOff({ guards: [guard], pods, answers, target }: NodeEvidence): boolean {
  if (target?.onLostNode === true || pods.some(({ name }) => answers?.get(name)?.kind !== 'silent')) return false;
  return (guard !== undefined && !isInForce(guard)) || pods.every(({ ready }) => ready === true);
}

function mayRunVoter({ name }: PodFacts, view: ClusterView): boolean {
  if (view.memberListState !== 'agreed') return true;
  return view.members.some(({ id, learner }) => !learner && view.candidateMemberIds(name).includes(id));
}

function mayHaveLostNode({ name, terminating, unready }: PodFacts, { answers, target }: NodeEvidence): boolean {
  const answer = answers?.get(name);
  if (answer?.kind !== 'silent') return false;
  const isTargetLost = target?.onLostNode;
  if (target?.name === name && isTargetLost !== undefined) return isTargetLost;
  // A machine that is up again without its kubelet refuses connections. So does a member that is shutting down.
  if (answer.cause.kind === 'ConnectionRefused') return !terminating && [unready, isTargetLost].includes(true);
  return LOST_NODE_CAUSES.has(answer.cause.kind);
}
