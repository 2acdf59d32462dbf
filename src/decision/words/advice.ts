import {
  hasTooFewVoters,
  isBelowExpectedQuorum,
  losesVolume,
  neededWithout,
  type Case,
} from '../case.ts';
import { leads, memberName, type MemberView } from '../cluster-view.ts';
import { breakGlassCommand, whyBreakGlassIsInactive } from '../rules/break-glass.ts';
import { CONNECTION_REFUSED, NODE_CORDONED, type SilentAnswer } from '../situation.ts';
import { guardCommand } from './guard-command.ts';
import {
  addressOf,
  guardName,
  names,
  quorumNeeded,
  sharedAddress,
  suspendCommand,
} from './wording.ts';

/** An annotation that does not count is told of at the end of every refusal, with what makes it count. */
export function whyGlassDoesNotCount(c: Case): string {
  const why = whyBreakGlassIsInactive(c.situation);
  return why === '' ? '' : `${why} ${toLetItGo(c)}`;
}

/** How to let it go unchecked; empty where `whyGlassDoesNotCount` says it. */
export function breakGlassAdvice(c: Case): string {
  return whyBreakGlassIsInactive(c.situation) === '' ? toLetItGo(c) : '';
}

function toLetItGo(c: Case): string {
  const { situation } = c;
  const { namespace, name, uid } = situation.target;
  // An eviction of a pod that is known by name alone can't show its annotations; a DELETE brings them.
  const unseen = situation.request.operation === 'eviction' && uid === null;
  const andThen = unseen ? `, and then kubectl delete pod ${name} -n ${namespace}` : '';
  return `To delete it anyway${priceOf(c)}: ${breakGlassCommand(situation)}${andThen}`;
}

/** What letting it go costs a cluster that runs and needs it; empty where neither is known. */
function priceOf(c: Case): string {
  if (c.view?.leader.kind !== 'confirmed' || !hasTooFewVoters(c) || isBelowExpectedQuorum(c))
    return '';
  // The others can't take it back without a quorum, which two voters don't have without its data.
  const forGood = c.view.voters <= 2 && c.situation.target.data.kind === 'goes';
  return forGood
    ? ' (etcd stops for good, as its data goes with it)'
    : ' (etcd stops until it is back)';
}

export function cannotSpare(voters: number): string {
  return voters === 1
    ? 'A cluster of one voter can spare none: add members first.'
    : 'A cluster of two voters can spare none: add a third member first.';
}

/** The end of a sentence on how many would be left, and what to do about it. */
export function whatIsMissing(c: Case, dead = ''): string {
  const back = bringBack(c);
  if (!isBelowExpectedQuorum(c)) return `. ${dead}${back || breakGlassAdvice(c)}`;
  const add = `Add the missing voters to etcd, or, if there are to be fewer, lower the replicas of the StatefulSet or spec.members.voters of EtcdGuard ${guardName(c)}.`;
  return `, fewer than ${quorumNeeded(c)}. ${dead}${back === '' ? '' : `${back} `}${add} ${breakGlassAdvice(c)}`;
}

/** Says why a pod that is down, or not needed for the quorum alone, stays: its data goes with it, or may. */
export function whyDeadStays(c: Case): string {
  const { answer, situation } = c;
  const { down, data } = situation.target;
  if (down === null || answer?.kind !== 'silent') return whyVolumeStays(c);
  if (data.kind === 'goes') return `It is down, but its data would go with it (${data.where}). `;
  if (data.kind === 'unknown')
    return `It is down, but it can't be told whether its data outlives it: ${data.why}. `;
  return '';
}

/** The same of one whose claim goes as well. */
export function whyVolumeStays(c: Case): string {
  const { data } = c.situation.target;
  if (!losesVolume(c) || data.kind === 'stays') return '';
  if (data.kind === 'goes') return `Its data would go with it (${data.where}). `;
  return `It can't be told whether its data outlives it: ${data.why}. `;
}

/** Which voters are missing and how to get them back; empty if none but the target's is. */
function bringBack(c: Case): string {
  const missing = (c.view?.members ?? []).filter(
    (member) => !member.learner && member.health !== 'Healthy' && member.id !== c.memberId,
  );
  const without = missing.filter((member) => podsPerhaps(member, c).length === 0);
  const sick = missing.filter((member) => !without.includes(member));
  const podless = without.filter((member) => !leads(c.view, member.id));
  return [losing(c), unhealthy(sick, c), leaderWithoutPod(c), withoutPods(podless, c)]
    .filter((sentence) => sentence !== '')
    .join(' ');
}

/** Those that are healthy, and don't count all the same. */
function losing({ guard, view, memberId }: Case): string {
  const healthy = (view?.members ?? []).filter(
    ({ id, learner, health }) => !learner && health === 'Healthy' && id !== memberId,
  );
  const found = healthy.flatMap((member) =>
    member.losing === null ? [] : `${memberName(member)} (${member.losing})`,
  );
  if (found.length === 0) return '';
  return `Not to be relied on, since their data would go with their pods: ${names(found)}. Replace them first: ${guardCommand('explain ClaimTerminating', guard)}.`;
}

/** Its pod is there, most likely, but no guard selects it; empty if all is well with the leader's pod. */
export function leaderWithoutPod(c: Case): string {
  const leader = c.view?.members.find(({ id }) => leads(c.view, id));
  if (leader === undefined || podsPerhaps(leader, c).length > 0) return '';
  return `The leader ${memberName(leader)} runs in no pod that ${guarding(c)}: check its ${whatMakesPods(c)}.`;
}

function unhealthy(sick: readonly MemberView[], c: Case): string {
  if (sick.length === 0) return '';
  const told = names(sick.map((member) => `${memberName(member)} (${causeOf(member, c)})`));
  return `Not healthy: ${told}. ${whatHelps(sick, c)}`;
}

function whatHelps(sick: readonly MemberView[], c: Case): string {
  if (sick.some((member) => clashOf(member, c) !== null)) {
    return 'Give each pod an address of its own, then try again.';
  }
  if (sick.some(({ why }) => why === NODE_CORDONED)) return whatEndsWaiting(c);
  const [member] = sick;
  const instead = sick.length === 1 && member !== undefined ? insteadOf(member, c) : '';
  const wait = `Wait until ${whoIs(sick, c)} healthy, then try again${instead}.`;
  return [whyEnded(sick, c), wait, replacement(sick, c)].filter((text) => text !== '').join(' ');
}

/** As in a drain of the only node. */
function whatEndsWaiting({ guard }: Case): string {
  const suspend = guard === null ? '' : `: ${suspendCommand(guard)}`;
  return `Waiting does not help: uncordon that node (kubectl uncordon NODE). To drain it all the same, which stops etcd until it is back, suspend the guard${suspend}`;
}

/** Not always all of them are needed. */
function whoIs(sick: readonly MemberView[], c: Case): string {
  const [member] = sick;
  if (sick.length === 1 && member !== undefined) return `${memberName(member)} is`;
  const needed = neededWithout(c) - c.remainingHealthyVoters.length;
  if (needed < sick.length) return needed === 1 ? 'one of them is' : `${needed} of them are`;
  return sick.length === 2 ? 'both are' : 'all of them are';
}

/** A member that refuses connections may have ended for good. */
function insteadOf(member: MemberView, c: Case): string {
  const [pod] = member.pods;
  const isDown = member.why === CONNECTION_REFUSED || endedOf(member, c) !== null;
  if (pod === undefined || !isDown || whyGoing(member) !== null) return '';
  const check = guardCommand(`check ${pod} -n ${c.situation.target.namespace}`, c.guard);
  return ` (${check} says whether its pod may be deleted instead)`;
}

/** A deleted pod stays a voter; whether another one comes in its place only people know. */
function withoutPods(without: readonly MemberView[], c: Case): string {
  const [member] = without;
  if (member === undefined) return '';
  if (c.guard?.membersRunOnNodes === true) return withoutStandIns(without);
  const one = without.length === 1;
  const who = one
    ? `${memberName(member)} has no pod`
    : `${names(without.map(memberName))} have no pods`;
  const wait = one ? 'wait until its pod is back' : 'wait until their pods are back';
  const unless = isAddressed(c)
    ? ''
    : ' (a StatefulSet that was scaled down has to be scaled up again)';
  // No command with an id: copied while a pod is only being replaced, it would cost the member.
  return `${who} that ${guarding(c)}: ${wait}${unless}, or check the guard's ${whatMakesPods(c)}. Only a member that is gone for good has to be removed from etcd: ${stepsFor(c)}.`;
}

/** A drain has taken it, and the node is to come back. */
function withoutStandIns(without: readonly MemberView[]): string {
  const who = names(without.map(memberName));
  return without.length === 1
    ? `${who} has no stand-in: most likely its node is being drained. Uncordon that node once it is back, then try again.`
    : `${who} have no stand-ins: most likely their nodes are being drained. Uncordon these nodes once they are back, then try again.`;
}

function guarding(c: Case): string {
  return `EtcdGuard ${guardName(c)} ${isAddressed(c) ? 'names' : 'selects'}`;
}

function whatMakesPods(c: Case): string {
  return isAddressed(c) ? 'addresses' : "selector and the pods' labels";
}

function isAddressed({ guard }: Case): boolean {
  return guard?.podsFrom === 'addresses';
}

/** A silent pod that matches nothing may run any member that no other pod runs. */
function podsPerhaps({ id, pods }: MemberView, { situation, view }: Case): readonly string[] {
  if (pods.length > 0) return pods;
  const all = situation.pods.map(({ name }) => name);
  return all.filter((name) => view?.readingsOf(name).includes(id));
}

function causeOf(member: MemberView, c: Case): string {
  const clash = clashOf(member, c) ?? whyGoing(member);
  if (clash !== null) return clash;
  const [pod] = member.pods;
  if (pod === undefined) return `perhaps ${names(podsPerhaps(member, c))}: no answer`;
  const isAsked = member.health === 'Unknown' && endedOf(member, c) === null;
  const address = isAsked ? addressOf(c, pod) : null;
  return address === null ? member.why : `${address}: ${member.why}`;
}

/** Why its own pod can't be told; null if that is not because others answer there. */
function clashOf(member: MemberView, c: Case): string | null {
  if (member.pods.length > 0) return null;
  const perhaps = podsPerhaps(member, c);
  return sharedAddress(c.situation.pods.filter(({ name }) => perhaps.includes(name)));
}

/** The silence of a pod that is being replaced needs no other explanation. */
function whyGoing({ health, leavingBecause }: MemberView): string | null {
  return health === 'Unknown' ? leavingBecause : null;
}

/** The container that has ended, of a member that is silent for that reason; else null. */
function endedOf({ pods }: MemberView, { situation }: Case): SilentAnswer['ended'] | null {
  const [pod = ''] = pods;
  const answer = situation.answers?.get(pod);
  return answer?.kind === 'silent' ? (answer.ended ?? null) : null;
}

/** The command that shows why the first of them has ended; empty if none has. */
function whyEnded(sick: readonly MemberView[], c: Case): string {
  for (const member of sick) {
    const ended = endedOf(member, c);
    if (!ended) continue;
    const { namespace } = c.situation.target;
    return `See why: kubectl logs ${memberName(member)} -c ${ended.container} -n ${namespace}.`;
  }
  return '';
}

/** The steps to replace members, one at a time: etcd adds no member while another is away. */
function stepsFor({ guard }: Case): string {
  return guardCommand('explain QuorumAtRisk', guard);
}

/** How those are replaced that have been down for minutes, since some never come back; empty if none has. */
function replacement(sick: readonly MemberView[], c: Case): string {
  const lasting = sick.filter((member) => endedOf(member, c)?.isLasting === true);
  const [member] = lasting;
  if (member === undefined) return '';
  const commands = commandsFor(member, c);
  const rejoin = `If ${names(lasting.map(memberName))} can't rejoin`;
  if (commands === null) return `${rejoin}: ${stepsFor(c)}.`;
  return `${rejoin}, replace the member: ${commands} ; then start it with an empty data directory and --initial-cluster-state=existing (${stepsFor(c)}).`;
}

/** The command that adds the member again by its former name and URL, so that nothing else has to be changed; null: that needs more steps. */
function commandsFor({ id, name, peerUrls }: MemberView, c: Case): string | null {
  const well = podOfOthers(id, c);
  // Both go into a shell.
  if (well === null || !/^[\w.-]{1,253}$/.test(name) || peerUrls.length === 0) return null;
  const etcdctl = `kubectl -n ${c.situation.target.namespace} exec ${well} -- etcdctl`;
  return `${etcdctl} member remove ${id} && ${etcdctl} member add ${name} --peer-urls=${peerUrls.join(',')}`;
}

/** The pod in which etcdctl can be run; null: another voter is away too, or this one is named leader, so it runs. */
function podOfOthers(id: MemberView['id'], { view }: Case): string | null {
  if (view === null || leads(view, id)) return null;
  const others = view.members.filter((one) => !one.learner && one.id !== id);
  if (others.some(({ health }) => health !== 'Healthy')) return null;
  return others.flatMap(({ pods }) => pods)[0] ?? null;
}
