/* The conditions for a replacement. They are checked before the plan is shown, and again before each step. */
import type { Cause } from '../../decision/cause.ts';
import {
  MIN_FAULT_TOLERANT_SIZE,
  getMemberName,
  hasQuorum,
  isLeader,
  listAlarms,
  type MemberView,
} from '../../decision/cluster-view.ts';
import { findNewerData } from '../../decision/last-copy.ts';
import { describeCause, summarizeHealthProblem } from '../../decision/messages/causes.ts';
import { toDataRecord } from '../../kubernetes/guards/volume-records.ts';
import { PHASE_ANNOTATION } from '../../objects/restore-annotation.ts';
import { listPodNames, type Pod, type StatefulSet } from '../../repair/objects.ts';
import { getOwn } from '../../text/json.ts';
import { areRollingUpdatesOff, listOutdatedPods } from './edits.ts';
import { findClaim, findPod, isReady, isTerminating, type Objects, type Observation } from './observation.ts';
import { findMember, listOldClaims } from './progress.ts';
import type { ReplaceRecord } from './record.ts';
import { refuse } from './refusals.ts';
import { readTemplate, type MemberTemplate } from './template.ts';

/** Refuses a StatefulSet that an operator owns, or that an unfinished restore is changing. */
export function checkOwnership({ metadata = {} }: StatefulSet): void {
  const [owner] = metadata.ownerReferences ?? [];
  if (owner !== undefined) refuse({ kind: 'operator', owner: `${owner.kind} ${owner.name}` });
  if (metadata.annotations?.[PHASE_ANNOTATION]) refuse({ kind: 'restore-unfinished' });
}

export function checkQuorum(observation: Observation): void {
  const { view, answers, pods } = observation;
  if (hasQuorum(view)) return;
  checkPortForwards(observation);
  const failures = [...answers].flatMap(([pod, answer]) => (answer.kind === 'status' ? [] : { pod, ...answer }));
  const rejection = failures.find(({ cause }) => isLoginProblem(cause));
  if (rejection !== undefined) refuse({ kind: 'login', detail: describeCause(rejection.cause) });
  const problems = failures.map(({ pod, cause }) => `${pod}: ${describeCause(cause)}`);
  // If most pods are Ready and no member answers, the port-forwards have probably failed, and etcd is fine.
  const isOurFault = failures.length === answers.size && pods.filter(isReady).length > pods.length / 2;
  refuse({ kind: isOurFault ? 'unreachable' : 'no-quorum', problems });
}

/** Refuses unless the member can be removed, its volume is not needed, and a new member can join. */
export function checkReplacement(record: ReplaceRecord, observation: Observation): void {
  checkQuorum(observation);
  checkPortForwards(observation);
  if (listAlarms(observation.view).includes('CORRUPT')) refuse({ kind: 'corrupt-alarm' });
  checkStatefulSet(observation);
  const template = readTemplate(observation);
  const others = checkOthers(record, observation);
  checkOthersHaveData(observation, template);
  checkPeerUrls(record, observation, others, template);
  checkLowerOrdinalsAreReady(observation);
  const doomed = areRollingUpdatesOff(observation.statefulSet) ? [] : listPodsThatRolloutWipes(record, observation);
  if (doomed.length > 0) refuse({ kind: 'rollout-deletes-data', pods: doomed });
}

export function listOthers(record: ReplaceRecord, observation: Observation): readonly MemberView[] {
  const member = findMember(record, observation);
  return observation.view.members.filter((other) => other !== member);
}

/** Returns the other pods that restart once the member is replaced. */
export function listPodsToRoll(record: ReplaceRecord, objects: Objects): readonly Pod[] {
  if (areRollingUpdatesOff(objects.statefulSet) && record.strategy === undefined) return [];
  return listOutdatedPods(record, objects).filter(({ metadata }) => metadata?.name !== objects.podName);
}

export function listPodsThatRolloutWipes(record: ReplaceRecord, objects: Objects): readonly string[] {
  return listPodsToRoll(record, objects)
    .filter((pod) => readTemplate(objects).usesEmptyDir || hasDoomedClaim(pod, objects))
    .map(({ metadata }) => metadata?.name ?? '');
}

/** In audit mode, nothing stops a rollout that restarts one member while another is down. */
export function checkRolloutKeepsQuorum(record: ReplaceRecord, observation: Observation): void {
  if (listPodsToRoll(record, observation).length === 0) return;
  const problems = listProblems(observation.view.members, observation);
  if (problems.length > 0) refuse({ kind: 'rollout-needs-health', problems });
}

/** True if the pod runs on a PVC that is Terminating or Lost, so that its next pod would not have its data. */
export function hasDoomedClaim({ spec }: Pod, objects: Objects): boolean {
  return (spec?.volumes ?? [])
    .flatMap(({ persistentVolumeClaim }) => findClaim(objects, persistentVolumeClaim?.claimName ?? '') ?? [])
    .some((claim) => isTerminating(claim) || claim.status?.phase === 'Lost');
}

/** Returns the other members, if all are healthy voters that have just served a linearizable read. */
function checkOthers(record: ReplaceRecord, observation: Observation): readonly MemberView[] {
  const { view } = observation;
  const others = listOthers(record, observation);
  const learner = view.members.find((member) => member.learner);
  if (learner !== undefined) refuse({ kind: 'learner', member: getMemberName(learner) });
  if (others.length + 1 < MIN_FAULT_TOLERANT_SIZE) refuse({ kind: 'too-few-voters', voters: others.length + 1 });
  const problems = listProblems(others, observation);
  const member = findMember(record, observation);
  if (problems.length > 0) refuse({ kind: 'others-unhealthy', problems, isHealthy: member?.health === 'Healthy' });
  if (member?.lag === null && isLeader(view, member.id)) refuse({ kind: 'silent-leader' });
  return others;
}

function listProblems(members: readonly MemberView[], observation: Observation): readonly string[] {
  return members.flatMap((member) => {
    const problem = findProblem(member, observation);
    return problem === null ? [] : `${getMemberName(member)}: ${problem}`;
  });
}

/** Returns why the member is not healthy, or has not caught up. */
export function findProblem(member: MemberView, { proof, view }: Observation): string | null {
  if (member.health !== 'Healthy') return summarizeHealthProblem(member);
  const { served = false, statusAfterRead, cause } = proof.get(member.pods[0] ?? '') ?? {};
  if (!served || !statusAfterRead) return describeCause({ kind: 'NoReads', cause: cause ?? { kind: 'NoAnswer' } });
  return isLeader(view, statusAfterRead.leader) ? null : describeCause({ kind: 'OtherLeader' });
}

/** A login that only times out shows a lost quorum, not wrong credentials. */
export function isLoginProblem(cause: Cause): boolean {
  if (cause.kind === 'LoginFailed') return isLoginProblem(cause.cause);
  return ['LoginRejected', 'UserMissing', 'UserUnknown', 'RoleMissing'].includes(cause.kind);
}

/** A Ready pod that we could not ask may be a healthy member, or have the last good copy. */
function checkPortForwards(observation: Observation): void {
  const problems = [...observation.answers].flatMap(([pod, answer]) => {
    const isUnasked = answer.kind === 'silent' && answer.cause.kind === 'NoPortForward';
    return isUnasked && isReady(findPod(observation, pod)) ? `${pod}: ${describeCause(answer.cause)}` : [];
  });
  if (problems.length > 0) refuse({ kind: 'no-port-forward', problems });
}

export function checkStatefulSet({ statefulSet, podName }: Objects): void {
  const pods = listPodNames(statefulSet);
  if (!pods.includes(podName) || statefulSet.metadata?.deletionTimestamp) refuse({ kind: 'not-recreated' });
  const { type, rollingUpdate } = statefulSet.spec?.updateStrategy ?? {};
  if (type === 'Recreate') refuse({ kind: 'strategy', strategy: 'Recreate' });
  const partition = rollingUpdate?.partition ?? 0;
  if (partition > 0) refuse({ kind: 'strategy', strategy: `RollingUpdate with the partition ${partition}` });
}

/** Applies the webhook's rule for the last good copy, so that it also holds in audit mode. */
function checkOthersHaveData(observation: Observation, template: MemberTemplate): void {
  const { view, answers, proof, podName, volumeRecords } = observation;
  const pod = findPod(observation);
  const uids = [pod, ...template.claims.map((name) => findClaim(observation, name))].map((one) => one?.metadata?.uid);
  const records = uids.flatMap((uid) => getOwn(volumeRecords, uid ?? '') ?? []).map(toDataRecord);
  for (const dataRecord of [undefined, ...records]) {
    const risk = findNewerData({ pods: [podName], dataRecord }, view, answers, proof);
    if (risk !== null) refuse({ kind: 'last-copy', cause: risk.cause });
  }
}

/** A new member exits with "member count is unequal" unless its `initial-cluster` matches the member list. */
function checkPeerUrls(
  record: ReplaceRecord,
  observation: Observation,
  others: readonly MemberView[],
  { peerUrls, scriptAddsMember, initialPeerUrls }: MemberTemplate,
): void {
  const member = findMember(record, observation);
  const otherPod = member?.pods.find((pod) => pod !== observation.podName);
  if (otherPod !== undefined) refuse({ kind: 'runs-elsewhere', pod: otherPod });
  const otherUrls = others.flatMap((other) => other.peerUrls);
  const listed = [...otherUrls, ...(member?.peerUrls ?? record.peerUrls)].toSorted();
  for (const urls of [[...otherUrls, ...peerUrls], scriptAddsMember ? listed : initialPeerUrls]) {
    if (urls.toSorted().join() !== listed.join()) refuse({ kind: 'peer-urls', listed, configured: urls.toSorted() });
  }
}

/** Any other pod that mounts a PVC keeps it from being deleted, even once that pod has completed. */
export function checkClaimsAreOwn(objects: Objects, pods: readonly Pod[]): void {
  const { podName } = objects;
  const { claims } = readTemplate(objects);
  for (const { metadata: { name: pod = '' } = {}, spec } of pods) {
    const claim = claims.find((name) =>
      spec?.volumes?.some((volume) => volume.persistentVolumeClaim?.claimName === name),
    );
    if (claim !== undefined && pod !== podName) refuse({ kind: 'shared-claim', claim, pod });
  }
}

function checkLowerOrdinalsAreReady(objects: Objects): void {
  if (objects.statefulSet.spec?.podManagementPolicy === 'Parallel') return;
  const names = listPodNames(objects.statefulSet);
  const pod = names.slice(0, names.indexOf(objects.podName)).find((name) => !isReady(findPod(objects, name)));
  if (pod !== undefined) refuse({ kind: 'lower-pod-not-ready', pod });
}

export function checkVolumesCanBeRetained(
  record: ReplaceRecord,
  objects: Objects,
  { force }: { force: boolean },
): void {
  if (force) return;
  for (const { spec: { volumeName: volume = '' } = {} } of listOldClaims(record, objects)) {
    const state = objects.volumes.get(volume);
    if (state?.kind === 'not-retainable') refuse({ kind: 'not-retainable', volume, detail: state.detail });
  }
}
